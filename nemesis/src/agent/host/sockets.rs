//! Reads a node's sockets from `/proc`, in its own network namespace.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::{fs, io};

use crate::agent::protocol::{Process, Sockets};
use crate::agent::traffic::{Connection, OwnSockets, Port};

const ESTABLISHED: u8 = 1;
/// With `TCP_DEFER_ACCEPT`, an idle connection stays in this state.
const SYN_RECEIVED: u8 = 3;
const LISTENING: u8 = 10;

/// A line of `/proc/PID/net/tcp` or `udp`.
struct Socket {
    local: SocketAddr,
    remote: SocketAddr,
    state: u8,
    inode: u64,
}

impl Socket {
    fn parse(line: &str) -> Option<Self> {
        let fields: Vec<_> = line.split_whitespace().collect();
        Some(Self {
            local: parse_address(fields.get(1)?)?,
            remote: parse_address(fields.get(2)?)?,
            state: u8::from_str_radix(fields.get(3)?, 16).ok()?,
            inode: fields.get(9)?.parse().ok()?,
        })
    }

    /// By address, since a connection has no inode until it is accepted.
    fn is_connected_to(&self, listener: &Self) -> bool {
        matches!(self.state, ESTABLISHED | SYN_RECEIVED)
            && self.local.port() == listener.local.port()
            && (listener.local.ip().is_unspecified() || self.local.ip() == listener.local.ip())
    }
}

/// The sockets of a node's processes.
pub(super) fn list(main: Process, processes: &[Process]) -> Result<Sockets, String> {
    let mut inodes = BTreeSet::new();
    let mut is_denied = false;
    for &process in processes {
        let added = add_inodes(process, &mut inodes);
        is_denied |= added.is_err_and(|e| e.kind() == io::ErrorKind::PermissionDenied);
    }

    let mut sockets = Sockets::default();
    for name in ["tcp", "tcp6"] {
        let table = read_table(main, name);

        for listener in
            table.iter().filter(|socket| socket.state == LISTENING && inodes.contains(&socket.inode))
        {
            let connections = table.iter().filter(|socket| socket.is_connected_to(listener));
            sockets.ports.insert(listener.local.port());
            sockets.clients.extend(connections.map(|socket| socket.remote));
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
        let _ = add_inodes(process, &mut inodes);
    }

    let mut own = OwnSockets::default();
    for name in ["tcp", "tcp6", "udp", "udp6"] {
        let is_tcp = name.starts_with("tcp");
        for socket in read_table(main, name).iter().filter(|socket| inodes.contains(&socket.inode)) {
            let port = socket.local.port();
            own.ports.insert(if is_tcp { Port::Tcp(port) } else { Port::Udp(port) });
            if is_tcp && socket.state == ESTABLISHED {
                own.connections.insert(Connection { local: socket.local, remote: socket.remote });
            }
        }
    }
    own
}

fn read_table(main: Process, name: &str) -> Vec<Socket> {
    let text = fs::read_to_string(format!("/proc/{}/net/{name}", main.pid)).unwrap_or_default();
    text.lines().filter_map(Socket::parse).collect()
}

fn add_inodes(process: Process, inodes: &mut BTreeSet<u64>) -> io::Result<()> {
    for file in fs::read_dir(format!("/proc/{}/fd", process.pid))? {
        match fs::read_link(file?.path()) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => (),
            target => inodes.extend(target?.to_str().and_then(parse_inode)),
        }
    }
    Ok(())
}

fn parse_inode(target: &str) -> Option<u64> {
    target.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
}

/// The kernel prints an IP address as 32-bit words in the host's byte order.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (words, port) = text.split_once(':')?;

    let mut bytes = Vec::new();
    for start in (0..words.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(words.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }

    let ip = match bytes[..] {
        [a, b, c, d] => IpAddr::from([a, b, c, d]),
        _ => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
    };
    Some(SocketAddr::new(ip.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}
