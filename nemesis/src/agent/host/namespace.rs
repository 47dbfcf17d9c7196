//! The network namespace of a node: the agent's own for a service, another for a container.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use nix::sched::{CloneFlags, setns};
use nix::sys::socket::SockaddrStorage;
use tokio::process::Command;

#[derive(Debug, Clone)]
pub(super) enum Namespace {
    Own,
    /// The file keeps the namespace alive, so do not hold it longer than needed.
    Other {
        file: Arc<File>,
        inode: u64,
    },
}

impl Namespace {
    pub(super) fn of(pid: u32) -> io::Result<Self> {
        let file = File::open(format!("/proc/{pid}/ns/net"))?;
        let inode = file.metadata()?.ino();
        let is_own = inode == fs::metadata("/proc/self/ns/net")?.ino();
        Ok(if is_own { Self::Own } else { Self::Other { file: Arc::new(file), inode } })
    }

    /// None for the agent's own.
    pub(super) fn inode(&self) -> Option<u64> {
        match self {
            Self::Own => None,
            Self::Other { inode, .. } => Some(*inode),
        }
    }

    /// Moves the calling thread into it.
    fn enter(&self) -> io::Result<()> {
        match self {
            Self::Own => Ok(()),
            Self::Other { file, .. } => Ok(setns(file, CloneFlags::CLONE_NEWNET)?),
        }
    }

    /// Makes the command run in it, with the host's files.
    #[allow(unsafe_code)]
    pub(super) fn apply_to(&self, command: &mut Command) {
        let namespace = self.clone();
        // SAFETY: between fork and exec, the hook makes at most one system call, and does not allocate.
        unsafe {
            command.pre_exec(move || namespace.enter());
        }
    }

    /// Its addresses, except for loopback and IPv6 link-local ones.
    pub(super) fn addresses(self) -> io::Result<BTreeSet<IpAddr>> {
        let thread = std::thread::Builder::new().spawn(move || {
            self.enter()?;
            let interfaces = nix::ifaddrs::getifaddrs()?;
            Ok(interfaces.filter_map(|interface| routable(&interface.address?)).collect())
        });
        thread?.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

fn routable(address: &SockaddrStorage) -> Option<IpAddr> {
    let ip = match address.as_sockaddr_in6() {
        Some(address) if address.ip().is_unicast_link_local() => return None,
        Some(address) => IpAddr::V6(address.ip()),
        None => IpAddr::V4(address.as_sockaddr_in()?.ip()),
    };
    (!ip.is_loopback()).then_some(ip)
}
