//! Reads sockets from Linux's `/proc`. Other systems seem to have none.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use procfs_core::net::{TcpNetEntries, TcpNetEntry, TcpState};
use procfs_core::process::FDTarget;
use procfs_core::{ExplicitSystemInfo, FromReadSI};

/// The parser of socket tables uses only the byte order.
const SYSTEM: ExplicitSystemInfo = ExplicitSystemInfo {
    boot_time_secs: 0,
    ticks_per_second: 0,
    page_size: 0,
    is_little_endian: cfg!(target_endian = "little"),
};

/// The directory of a process in `/proc`.
pub(crate) fn directory_of(pid: u32) -> PathBuf {
    format!("/proc/{pid}").into()
}

/// The sockets of one protocol, such as `tcp6`, in the network namespace of the process with this `directory`. The tables of UDP
/// have the columns of TCP's. An IPv4 address is given as such, also for an IPv6 socket.
#[must_use]
pub fn read_table(directory: &Path, name: &str) -> Vec<TcpNetEntry> {
    let canonical = |address: SocketAddr| SocketAddr::new(address.ip().to_canonical(), address.port());
    let table = TcpNetEntries::from_file(directory.join("net").join(name), &SYSTEM);
    let mut sockets = table.map(|table| table.0).unwrap_or_default();
    for socket in &mut sockets {
        socket.local_address = canonical(socket.local_address);
        socket.remote_address = canonical(socket.remote_address);
    }
    sockets
}

/// Whether one side has closed the connection. The kernel keeps it for a while, also after its process has ended.
pub(crate) fn is_closed(socket: &TcpNetEntry) -> bool {
    !matches!(socket.state, TcpState::Established | TcpState::SynRecv | TcpState::Listen)
}

/// By address, since a connection has no inode until it is accepted.
pub(crate) fn is_connected_to(socket: &TcpNetEntry, listener: &TcpNetEntry) -> bool {
    let (local, bound) = (socket.local_address, listener.local_address);
    // With `TCP_DEFER_ACCEPT`, an idle connection stays in `SynRecv`.
    matches!(socket.state, TcpState::Established | TcpState::SynRecv)
        && local.port() == bound.port()
        && (bound.ip().is_unspecified() || local.ip() == bound.ip())
}

/// Adds the inodes of the sockets that the process with this `directory` has open.
pub fn add_inodes(directory: &Path, inodes: &mut BTreeSet<u64>) -> io::Result<()> {
    for file in fs::read_dir(directory.join("fd"))? {
        let target = match fs::read_link(file?.path()) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => continue,
            target => target?,
        };
        if let Ok(FDTarget::Socket(inode)) = target.to_string_lossy().parse() {
            inodes.insert(inode);
        }
    }
    Ok(())
}
