//! Loopback ports that no other test can take. Test binaries include this file with `#[path]`.
#![allow(dead_code, reason = "each test binary uses its own part")]

use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::TcpSocket;

/// An address that refuses connections until the caller's server listens on it, and again after that server has stopped.
///
/// A port that was bound and closed may go to another test at any time. This one stays bound until the process ends, by a
/// socket that never listens. Linux lets a server with `SO_REUSEADDR` bind it too; on other systems the port is released.
pub(crate) fn reserve_address() -> SocketAddr {
    let socket = bind_without_listening(0).expect("a free port");
    let address = socket.local_addr().expect("a bound socket");
    if cfg!(target_os = "linux") {
        std::mem::forget(socket);
    }
    address
}

/// Fails if a server listens on the port. Unlike a listener, it blocks no server if a forked child inherits it.
pub(crate) fn bind_without_listening(port: u16) -> std::io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, port).into())?;
    Ok(socket)
}
