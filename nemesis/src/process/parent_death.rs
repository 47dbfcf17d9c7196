//! Makes children die with this process, however it dies.
//!
//! Linux sends a child its `PR_SET_PDEATHSIG` signal when the *thread* that forked it ends. So one long-lived thread forks all
//! children ([`super::spawner`]). SIGKILL also ends a stopped process. On other systems, children are killed only when their owner
//! is dropped.

use std::os::fd::OwnedFd;
use std::process::Command;

use nix::unistd::Pid;

/// Makes the command's process get a SIGKILL once the thread that spawns it is gone. So spawn it on a thread that
/// lives as long as the process may.
#[cfg(target_os = "linux")]
#[allow(unsafe_code)]
pub fn die_with_parent(command: &mut Command) {
    use std::os::unix::process::CommandExt;

    use nix::errno::Errno;
    use nix::sys::{prctl, signal::Signal};
    use nix::unistd::{getpid, getppid};

    let parent = getpid();
    let hook = move || {
        prctl::set_pdeathsig(Signal::SIGKILL)?;
        // Had the parent died before the line above, no signal would ever come.
        if getppid() == parent { Ok(()) } else { Err(Errno::ESRCH.into()) }
    };
    // SAFETY: between fork and exec, the hook makes two system calls that are async-signal-safe; it does not
    // allocate, take a lock or touch memory that another thread may have left half-written.
    unsafe {
        command.pre_exec(hook);
    }
}

/// Nothing: this system has no such signal.
#[cfg(not(target_os = "linux"))]
pub fn die_with_parent(_command: &mut Command) {}

/// Kills a process group when it is dropped or this process dies. Unlike [`die_with_parent`], it reaches what a shell has started.
///
/// It is a pipe of which both ends ask for SIGKILL in place of SIGIO. Whichever is closed first, the other signals the group.
#[derive(Debug)]
pub(super) struct Tripwire {
    _ends: [OwnedFd; 2],
}

impl Tripwire {
    #[cfg(target_os = "linux")]
    #[allow(unsafe_code)]
    pub(super) fn arm(group: Pid) -> Option<Self> {
        use std::os::fd::AsRawFd;

        use nix::errno::Errno;
        use nix::libc;

        const F_SETSIG: libc::c_int = 10;
        let settings =
            [(libc::F_SETOWN, -group.as_raw()), (F_SETSIG, libc::SIGKILL), (libc::F_SETFL, libc::O_ASYNC)];
        let arm = || -> std::io::Result<Self> {
            let (reader, writer) = std::io::pipe()?;
            let ends: [OwnedFd; 2] = [reader.into(), writer.into()];
            for end in &ends {
                for (command, value) in settings {
                    // SAFETY: each of these commands takes an integer, and the descriptor is open.
                    Errno::result(unsafe { libc::fcntl(end.as_raw_fd(), command, value) })?;
                }
            }
            Ok(Self { _ends: ends })
        };
        arm().inspect_err(|e| tracing::warn!("the children of process {group} may outlive growler: {e}")).ok()
    }

    /// None: this system cannot choose the signal.
    #[cfg(not(target_os = "linux"))]
    pub(super) fn arm(_group: Pid) -> Option<Self> {
        None
    }
}
