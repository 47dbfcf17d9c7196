//! What the store does differently on Linux and on macOS.

use std::io;

use tokio::net::TcpStream;

/// Ends the connection once the other side has left data unread for this long.
#[cfg(target_os = "linux")]
pub(super) fn limit_unread(stream: &TcpStream, milliseconds: u32) -> io::Result<()> {
    use nix::sys::socket::{setsockopt, sockopt::TcpUserTimeout};
    Ok(setsockopt(stream, TcpUserTimeout, &milliseconds)?)
}

/// macOS has no such limit.
#[cfg(target_os = "macos")]
pub(super) fn limit_unread(_stream: &TcpStream, _milliseconds: u32) -> io::Result<()> {
    Ok(())
}
