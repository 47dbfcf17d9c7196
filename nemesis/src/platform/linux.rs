//! Processes on Linux: the parent-death signal, and `/proc`.

use std::fs;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus};

use nix::errno::Errno;
use nix::libc;
use nix::sys::{prctl, signal::Signal};
use nix::unistd::{Pid, getpid, getppid};

use super::Stat;
use super::proc_stat::ProcStat;

/// Makes the command's process get a SIGKILL once the thread that spawns it is gone. So spawn it on a thread that
/// lives as long as the process may. SIGKILL also ends a stopped process.
pub fn die_with_parent(command: &mut Command) {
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

/// Kills a process group when it is dropped or this process dies. Unlike [`die_with_parent`], it reaches what a shell has started.
///
/// It is a pipe of which both ends ask for SIGKILL in place of SIGIO. Whichever is closed first, the other signals the group.
#[derive(Debug)]
pub(crate) struct Tripwire {
    _ends: [OwnedFd; 2],
}

impl Tripwire {
    pub(crate) fn arm(group: Pid) -> Option<Self> {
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
}

/// Learns the exit status of a process that is not our child. It holds a pidfd, for which Linux 6.15 and later keep that status.
#[derive(Debug)]
pub(crate) struct ExitWatch {
    pid: Pid,
    /// Tells the process from a later one with the same id.
    started: u64,
    pidfd: OwnedFd,
}

/// The first version of the kernel's `struct pidfd_info`.
#[repr(C)]
#[derive(Default)]
struct PidfdInfo {
    mask: u64,
    cgroup: u64,
    ids: [u32; 11],
    exit_code: i32,
}

impl ExitWatch {
    pub(crate) fn open(pid: Pid) -> Option<Self> {
        // SAFETY: the call takes two integers.
        let file = Errno::result(unsafe { libc::syscall(libc::SYS_pidfd_open, pid.as_raw(), 0) }).ok()?;
        // SAFETY: the descriptor is new, so nothing else owns it.
        let pidfd = unsafe { OwnedFd::from_raw_fd(file.try_into().ok()?) };
        Some(Self { pid, started: Stat::read(pid)?.started, pidfd })
    }

    /// The status of the process, which must have ended. An older kernel knows it only until the parent reaps the process.
    pub(crate) fn status(&self) -> Option<ExitStatus> {
        self.status_of_zombie().or_else(|| self.status_after_reaping())
    }

    fn status_of_zombie(&self) -> Option<ExitStatus> {
        let line = fs::read(format!("/proc/{}/stat", self.pid)).ok()?;
        let stat = ProcStat::parse(&line)?;
        (stat.started_ticks == self.started && stat.is_zombie && stat.wait_status != 0)
            .then(|| ExitStatus::from_raw(stat.wait_status))
    }

    fn status_after_reaping(&self) -> Option<ExitStatus> {
        const PIDFD_GET_INFO: u32 = 0xC040_FF0B;
        const PIDFD_INFO_EXIT: u64 = 1 << 3;

        let mut info = PidfdInfo { mask: PIDFD_INFO_EXIT, ..PidfdInfo::default() };
        // SAFETY: the request encodes the size of `info`, which outlives the call.
        Errno::result(unsafe { libc::ioctl(self.pidfd.as_raw_fd(), PIDFD_GET_INFO as _, &raw mut info) })
            .ok()?;
        (info.mask & PIDFD_INFO_EXIT != 0).then(|| ExitStatus::from_raw(info.exit_code))
    }
}

/// None where /proc is missing, or shows the ids of another PID namespace.
pub(crate) fn all_processes() -> Vec<Stat> {
    if !fs::read_link("/proc/self").is_ok_and(|own| own.as_os_str() == &*std::process::id().to_string()) {
        return Vec::new();
    }
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| Stat::read(Pid::from_raw(entry.file_name().to_str()?.parse().ok()?))).collect()
}

/// Empty if the process has ended, or is another user's.
pub(super) fn environment(pid: Pid) -> Vec<u8> {
    fs::read(format!("/proc/{pid}/environ")).unwrap_or_default()
}

impl Stat {
    pub(crate) fn read(pid: Pid) -> Option<Self> {
        let line = fs::read(format!("/proc/{pid}/stat")).ok()?;
        let stat = ProcStat::parse(&line)?;
        Some(Self {
            pid,
            parent: Pid::from_raw(stat.parent.cast_signed()),
            group: Pid::from_raw(stat.group.cast_signed()),
            exited: stat.is_zombie,
            started: stat.started_ticks,
            reaped_faults: stat.reaped_faults,
        })
    }
}
