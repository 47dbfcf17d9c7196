//! Reads sockets from Linux's `/proc`. Other systems seem to have none.

#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only agents list connections"))]

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::{fs, io};

pub(crate) const ESTABLISHED: u8 = 1;
/// With `TCP_DEFER_ACCEPT`, an idle connection stays in this state.
const SYN_RECEIVED: u8 = 3;
pub(crate) const LISTENING: u8 = 10;

/// A line of `/proc/PID/net/tcp` or `udp`.
pub(crate) struct Socket {
    pub(crate) local: SocketAddr,
    pub(crate) remote: SocketAddr,
    pub(crate) state: u8,
    pub(crate) inode: u64,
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

    /// Whether it is a connection that one side has closed. The kernel keeps it for a while, also after its process has ended.
    pub(crate) fn is_closed(&self) -> bool {
        !matches!(self.state, ESTABLISHED | SYN_RECEIVED | LISTENING)
    }

    /// By address, since a connection has no inode until it is accepted.
    pub(crate) fn is_connected_to(&self, listener: &Self) -> bool {
        matches!(self.state, ESTABLISHED | SYN_RECEIVED)
            && self.local.port() == listener.local.port()
            && (listener.local.ip().is_unspecified() || self.local.ip() == listener.local.ip())
    }
}

/// The sockets of one protocol, such as `tcp6`, in the network namespace of this process.
pub(crate) fn read_table(pid: u32, name: &str) -> Vec<Socket> {
    let text = fs::read_to_string(format!("/proc/{pid}/net/{name}")).unwrap_or_default();
    text.lines().filter_map(Socket::parse).collect()
}

/// Adds the inodes of the sockets that this process has open.
pub(crate) fn add_inodes(pid: u32, inodes: &mut BTreeSet<u64>) -> io::Result<()> {
    for file in fs::read_dir(format!("/proc/{pid}/fd"))? {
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
