//! What Linux's `/proc/PID/stat` says about a process.

use procfs_core::FromRead;
use procfs_core::process::{Stat, StatFlags};

/// The fields that growler uses. Times are in clock ticks.
#[derive(Debug)]
pub struct ProcStat {
    /// The program's name.
    pub name: String,
    /// Its parent's id.
    pub parent: u32,
    /// Its process group.
    pub group: u32,
    /// Only a zombie is left of all its threads.
    pub is_zombie: bool,
    /// It has neither memory nor other threads. That comes just before it is a zombie.
    pub is_exiting: bool,
    /// It has executed no program since it was forked.
    pub is_fork: bool,
    /// The device number of its controlling terminal, or 0.
    pub terminal: u64,
    /// The CPU time that it has used.
    pub own_ticks: u64,
    /// The CPU time of the children that it has waited for.
    pub reaped_ticks: u64,
    /// The minor page faults of those children. Unlike their CPU time, it grows with even the shortest of them.
    /// None if it ignores SIGCHLD.
    pub reaped_faults: Option<u64>,
    /// When it started, since boot.
    pub started_ticks: u64,
    /// A zombie's status, as `waitpid` will return it. It is 0 for a reader that may not trace the process.
    pub wait_status: i32,
}

impl ProcStat {
    /// None for a malformed line, and for a process that is being reaped, whose group is -1.
    #[must_use]
    pub fn parse(line: &[u8]) -> Option<Self> {
        let stat = Stat::from_read(line).ok()?;
        Some(Self {
            name: stat.comm,
            parent: stat.ppid.try_into().ok()?,
            group: stat.pgrp.try_into().ok()?,
            is_zombie: stat.state == 'Z' && stat.num_threads == 1,
            is_exiting: stat.vsize == 0 && stat.num_threads <= 1,
            is_fork: stat.flags & StatFlags::PF_FORKNOEXEC.bits() != 0,
            terminal: stat.tty_nr.try_into().unwrap_or(0),
            own_ticks: stat.utime + stat.stime,
            reaped_ticks: (stat.cutime + stat.cstime).try_into().ok()?,
            reaped_faults: (stat.sigignore & (1 << (nix::libc::SIGCHLD - 1)) == 0).then_some(stat.cminflt),
            started_ticks: stat.starttime,
            wait_status: stat.exit_code.unwrap_or(0),
        })
    }
}
