//! What the kernel says about processes, and how they die with growler, on Linux and on macOS.
//!
//! Namespaces, the switch, patched clocks and FUSE disks exist only on Linux. On macOS, `stand_ins` take their places.

#![allow(unsafe_code)]

#[cfg(target_os = "linux")]
mod linux;
#[cfg(target_os = "macos")]
mod macos;
pub mod mark;
pub mod proc_net;
pub mod proc_stat;
pub mod server_watch;
#[cfg(target_os = "macos")]
pub(crate) mod stand_ins;

use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

#[cfg(target_os = "linux")]
use self::linux as system;
#[cfg(target_os = "macos")]
use self::macos as system;
pub use self::system::die_with_parent;
pub(crate) use self::system::{ExitWatch, Tripwire, all_processes};
use crate::cluster::ProcessState;

pub(crate) const IS_LINUX: bool = cfg!(target_os = "linux");

/// An entry of the kernel's table of processes.
#[derive(Debug)]
pub(crate) struct Stat {
    pub(crate) pid: Pid,
    pub(crate) parent: Pid,
    pub(crate) group: Pid,
    /// Only a zombie is left of all its threads.
    pub(crate) exited: bool,
    /// In the system's own unit. It tells the process from a later one with its id.
    pub(crate) started: u64,
    /// The minor page faults of all its descendants that were reaped. Only Linux counts them. None if it ignores SIGCHLD, so
    /// that the kernel reaps its children without a count.
    pub(crate) reaped_faults: Option<u64>,
}

/// The members of a process group, and all their descendants.
#[must_use]
pub fn descendants(group: Pid) -> Vec<Pid> {
    let mut rest = all_processes();
    let members: Vec<Pid> = rest.extract_if(.., |stat| stat.group == group).map(|stat| stat.pid).collect();

    let others = descendants_among(rest, &members);
    members.into_iter().chain(others.iter().map(|stat| stat.pid)).collect()
}

/// The candidates that descend from one of the ancestors, with parents before their children.
pub(crate) fn descendants_among(mut candidates: Vec<Stat>, ancestors: &[Pid]) -> Vec<Stat> {
    let mut found: Vec<Stat> = candidates.extract_if(.., |stat| ancestors.contains(&stat.parent)).collect();

    let mut next = 0;
    while let Some(parent) = found.get(next).map(|stat| stat.pid) {
        found.extend(candidates.extract_if(.., |stat| stat.parent == parent));
        next += 1;
    }
    found
}

/// Signals the group of a child that has not been reaped.
pub(crate) fn signal_group(group: Pid, signal: Signal) -> Result<(), Errno> {
    match killpg(group, signal) {
        // macOS says so if all its members have exited.
        Err(Errno::EPERM) if !IS_LINUX => Ok(()),
        sent => sent,
    }
}

/// The kernel's state of this child. Uses a system call that needs no resources: with `/proc`, a lack of file descriptors would
/// look like a crash.
pub(crate) fn child_state(pid: Pid) -> ProcessState {
    wait(pid, libc::WSTOPPED | libc::WNOHANG)
}

/// Blocks until this child has ended, and does not reap it.
pub(crate) fn wait_for_exit(pid: Pid) {
    // The wait also returns for the ptrace stops of a clock skew.
    while wait(pid, 0) != ProcessState::Dead {
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Nix has no `waitid` on macOS, and cannot represent a real-time signal on Linux.
fn wait(pid: Pid, flags: libc::c_int) -> ProcessState {
    let (id, flags) = (pid.as_raw().cast_unsigned(), flags | libc::WEXITED | libc::WNOWAIT);
    loop {
        // SAFETY: zeros are a valid `siginfo_t`, and it outlives the call.
        let code = unsafe {
            let mut info: libc::siginfo_t = std::mem::zeroed();
            Errno::result(libc::waitid(libc::P_PID, id, &raw mut info, flags)).map(|_| info.si_code)
        };
        match code {
            Err(Errno::EINTR) => (),
            Ok(libc::CLD_EXITED | libc::CLD_KILLED | libc::CLD_DUMPED) | Err(Errno::ECHILD) => {
                return ProcessState::Dead;
            }
            Ok(libc::CLD_STOPPED) => return ProcessState::Stopped,
            Ok(_) | Err(_) => return ProcessState::Running,
        }
    }
}
