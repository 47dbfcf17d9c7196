//! Reads a node's sockets from `/proc`, in its own network namespace.

use std::collections::BTreeSet;
use std::io;

use procfs_core::net::TcpState;

use crate::agent::protocol::{Process, Sockets};
use crate::agent::traffic::{Connection, OwnSockets, Port};
use crate::platform::proc_net::{add_inodes, directory_of, is_connected_to, read_table};

/// The sockets of a node's processes.
pub(super) fn list(main: Process, processes: &[Process]) -> Result<Sockets, String> {
    let mut inodes = BTreeSet::new();
    let mut is_denied = false;
    for &process in processes {
        let added = add_inodes(&directory_of(process.pid), &mut inodes);
        is_denied |= added.is_err_and(|e| e.kind() == io::ErrorKind::PermissionDenied);
    }

    let mut sockets = Sockets::default();
    for name in ["tcp", "tcp6"] {
        let table = read_table(&directory_of(main.pid), name);

        for listener in
            table.iter().filter(|socket| socket.state == TcpState::Listen && inodes.contains(&socket.inode))
        {
            let connections = table.iter().filter(|socket| is_connected_to(socket, listener));
            sockets.ports.insert(listener.local_address.port());
            sockets.clients.extend(connections.map(|socket| socket.remote_address));
        }
    }

    if is_denied && sockets.ports.is_empty() {
        return Err(format!("cannot read the sockets of process {}; run the agent as root", main.pid));
    }
    Ok(sockets)
}

/// All ports and connections of a node's processes, as far as they can be read.
pub(super) fn own(main: Process, processes: &[Process]) -> OwnSockets {
    let mut inodes = BTreeSet::new();
    for &process in processes {
        let _ = add_inodes(&directory_of(process.pid), &mut inodes);
    }

    let mut own = OwnSockets::default();
    for name in ["tcp", "tcp6", "udp", "udp6"] {
        let is_tcp = name.starts_with("tcp");
        for socket in
            read_table(&directory_of(main.pid), name).iter().filter(|socket| inodes.contains(&socket.inode))
        {
            let port = socket.local_address.port();
            own.ports.insert(if is_tcp { Port::Tcp(port) } else { Port::Udp(port) });
            if is_tcp && socket.state == TcpState::Established {
                own.connections
                    .insert(Connection { local: socket.local_address, remote: socket.remote_address });
            }
        }
    }
    own
}
