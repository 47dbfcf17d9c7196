//! Private namespaces for growler and the nodes that it starts.
//!
//! An ordinary user gets the right to mount and to create links from a user namespace. The user id stays the same inside, so programs
//! that refuse to run as root still start, and lose those rights when they do.

use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io};

use nix::errno::Errno;
use nix::libc;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socket};
use nix::unistd::{getegid, geteuid};

use crate::cluster::Unavailable;

static HAS_MOUNTS: AtomicBool = AtomicBool::new(false);
static HAS_NETWORK: AtomicBool = AtomicBool::new(false);

/// Sysctls that forbid namespaces: the name, the value that forbids them, and one that allows them.
const SYSCTLS: [(&str, &str, &str); 6] = [
    ("user.max_user_namespaces", "0", "15000"),
    ("user.max_mnt_namespaces", "0", "15000"),
    ("user.max_net_namespaces", "0", "15000"),
    ("user.max_pid_namespaces", "0", "15000"),
    ("kernel.unprivileged_userns_clone", "0", "1"),
    ("kernel.apparmor_restrict_unprivileged_userns", "1", "0"),
];

/// Moves this process into a private mount namespace, and with `network` into a private network namespace whose loopback is up. An
/// ordinary user also gets a user namespace, in which the user and group ids stay the same. The process must have a single thread.
/// A later call adds what is still missing.
///
/// # Errors
/// When the machine forbids it. The process may then be left in a namespace without rights, and should exit.
pub fn enter(network: bool) -> Result<(), Unavailable> {
    if !HAS_MOUNTS.load(Ordering::SeqCst) {
        single_thread()?;
        enter_mounts()?;
        HAS_MOUNTS.store(true, Ordering::SeqCst);
    }
    if network && !has_network() {
        single_thread()?;
        unshare(CloneFlags::CLONE_NEWNET).map_err(|e| refused("create a network namespace", e))?;
        loopback_up().map_err(|e| refused("bring up the loopback of a network namespace", e))?;
        // System V shared memory, such as PostgreSQL's, would outlive a killed node on the host.
        unshare(CloneFlags::CLONE_NEWIPC).map_err(|e| refused("create an IPC namespace", e))?;
        HAS_NETWORK.store(true, Ordering::SeqCst);
    }
    Ok(())
}

/// Whether this process has left the host's network.
pub(crate) fn has_network() -> bool {
    HAS_NETWORK.load(Ordering::SeqCst)
}

/// The kernel moves only the calling thread, so any other would stay on the host.
///
/// # Errors
/// When this process has several threads.
pub fn single_thread() -> Result<(), Unavailable> {
    let threads = fs::read_dir("/proc/self/task").map_err(|e| {
        Unavailable::new(format!("cannot read /proc/self/task: {e}")).with_remedy("mount /proc")
    })?;
    match threads.count() {
        1 => Ok(()),
        n => Err(Unavailable::new(format!("cannot enter a namespace while {n} threads are running"))),
    }
}

fn enter_mounts() -> Result<(), Unavailable> {
    match unshare(CloneFlags::CLONE_NEWNS) {
        Err(Errno::EPERM) => {
            enter_user()?;
            unshare(CloneFlags::CLONE_NEWNS)
        }
        privileged => privileged,
    }
    .map_err(|e| refused("create a mount namespace", e))?;
    // Private cuts the ties to the host. Shared then lets later mounts reach nodes that have a copy of this namespace.
    for propagation in [MsFlags::MS_PRIVATE, MsFlags::MS_SHARED] {
        mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | propagation, None::<&str>)
            .map_err(|e| refused("make the mounts of a namespace private", e))?;
    }
    Ok(())
}

fn enter_user() -> Result<(), Unavailable> {
    let (uid, gid) = (geteuid(), getegid());
    unshare(CloneFlags::CLONE_NEWUSER).map_err(|e| refused("create a user namespace", e))?;
    let maps = [
        ("uid_map", format!("{uid} {uid} 1")),
        ("setgroups", "deny".to_owned()),
        ("gid_map", format!("{gid} {gid} 1")),
    ];
    maps.into_iter().try_for_each(|(file, text)| {
        fs::write(format!("/proc/self/{file}"), text)
            .map_err(|e| refused(&format!("write {file} of a user namespace"), e))
    })
}

/// Brings up the loopback of the calling thread's network namespace.
#[allow(unsafe_code)]
pub(crate) fn loopback_up() -> io::Result<()> {
    let flags = libc::__c_anonymous_ifr_ifru { ifru_flags: libc::IFF_UP as libc::c_short };
    // SAFETY: SIOCSIFFLAGS takes flags, and follows no pointer.
    unsafe { configure("lo", libc::SIOCSIFFLAGS as libc::Ioctl, flags) }
}

/// Sends an ioctl to a network interface in the calling thread's namespace.
///
/// # Safety
/// `argument` must be what `request` takes, and a pointer in it must be valid.
#[allow(unsafe_code)]
pub(crate) unsafe fn configure(
    interface: &str,
    request: libc::Ioctl,
    argument: libc::__c_anonymous_ifr_ifru,
) -> io::Result<()> {
    let socket = socket(AddressFamily::Inet, SockType::Datagram, SockFlag::SOCK_CLOEXEC, None)?;
    let mut message = libc::ifreq { ifr_name: [0; libc::IFNAMSIZ], ifr_ifru: argument };
    for (to, byte) in message.ifr_name[..libc::IFNAMSIZ - 1].iter_mut().zip(interface.bytes()) {
        *to = byte as libc::c_char;
    }
    // SAFETY: the message outlives the call, and the caller vouches for its argument.
    Errno::result(unsafe { libc::ioctl(socket.as_raw_fd(), request, &raw mut message) })?;
    Ok(())
}

/// Says that the kernel refused `action`, and what would allow it.
pub(crate) fn refused(action: &str, error: impl Into<io::Error>) -> Unavailable {
    let error = error.into();
    let sysctl = |name: &str| fs::read_to_string(format!("/proc/sys/{}", name.replace('.', "/"))).ok();
    let remedy = error.raw_os_error().and_then(|code| remedy(Errno::from_raw(code), sysctl));
    Unavailable { reason: format!("cannot {action}: {error}"), remedy }
}

/// AppArmor lets a user namespace be created and denies its use, so any step may be the one that shows a sysctl's effect.
fn remedy(errno: Errno, sysctl: impl Fn(&str) -> Option<String>) -> Option<String> {
    let forbids = |(name, value, _): &&(&str, &str, &str)| {
        name.starts_with("user.") == (errno == Errno::ENOSPC)
            && sysctl(name).is_some_and(|is| is.trim() == *value)
    };
    let advice = match errno {
        Errno::ENOSPC => "raise the limits that `sysctl user` shows: too many namespaces are in use",
        Errno::EPERM | Errno::EACCES => {
            "a sandbox forbids it; start a Docker container with `--security-opt seccomp=unconfined \
             --security-opt apparmor=unconfined`, or with `--privileged`"
        }
        Errno::EINVAL | Errno::ENOSYS | Errno::EOPNOTSUPP | Errno::EAFNOSUPPORT => {
            return Some("use a kernel that has namespaces, veth and packet sockets".to_owned());
        }
        _ => return None,
    };
    Some(match SYSCTLS.iter().find(forbids) {
        Some((name, _, allows)) => format!("run `sudo sysctl -w {name}={allows}`"),
        None => advice.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remedy_names_the_sysctl_that_is_in_the_way() {
        let with =
            |errno, set: &str, value: &str| remedy(errno, |name| (name == set).then(|| format!("{value}\n")));
        let apparmor = "kernel.apparmor_restrict_unprivileged_userns";
        for errno in [Errno::EPERM, Errno::EACCES] {
            assert_eq!(with(errno, apparmor, "1"), Some(format!("run `sudo sysctl -w {apparmor}=0`")));
        }
        assert!(with(Errno::EPERM, apparmor, "0").unwrap().contains("seccomp=unconfined"));
        assert!(with(Errno::EPERM, "kernel.unprivileged_userns_clone", "0").unwrap().contains("clone=1"));
        assert!(with(Errno::ENOSPC, "user.max_user_namespaces", "0").unwrap().contains("namespaces=15000"));
        assert!(with(Errno::ENOSPC, apparmor, "1").unwrap().contains("too many"));
        assert_eq!(with(Errno::EMFILE, apparmor, "1"), None);
    }
}
