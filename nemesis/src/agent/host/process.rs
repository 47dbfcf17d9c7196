//! Processes that are not the agent's children.

use std::fs;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::time::{Instant, sleep};

use crate::agent::protocol::Process;
use crate::platform::{Stat, all_processes, descendants_among};

const POLL: Duration = Duration::from_millis(5);

impl Process {
    /// The live process with this id.
    pub(crate) fn find(pid: u32) -> Option<Self> {
        stat(pid).filter(|stat| !stat.exited).as_ref().map(Self::of)
    }

    pub(super) fn all() -> Vec<Self> {
        all_processes().iter().map(Self::of).collect()
    }

    fn of(stat: &Stat) -> Self {
        Self { pid: stat.pid.as_raw().cast_unsigned(), started: stat.started }
    }

    pub(super) fn is_alive(self) -> bool {
        Self::find(self.pid) == Some(self)
    }

    pub(super) fn is_stopped(self) -> bool {
        let status = fs::read(format!("/proc/{}/status", self.pid)).unwrap_or_default();
        String::from_utf8_lossy(&status).lines().any(|line| line.starts_with("State:\tT"))
    }

    /// Whether it is process 1 of a PID namespace below the agent's.
    pub(super) fn is_container_init(self) -> bool {
        let status = fs::read(format!("/proc/{}/status", self.pid)).unwrap_or_default();
        let is_init = |line: &str| line.starts_with("NSpid:") && line.ends_with("\t1");
        self.pid != 1 && String::from_utf8_lossy(&status).lines().any(is_init)
    }

    /// Does nothing if it has ended. Without a signal, only tests the permission.
    pub(crate) fn signal(self, signal: impl Into<Option<Signal>>) -> Result<(), String> {
        if !self.is_alive() {
            return Ok(());
        }

        match kill(Pid::from_raw(self.pid.cast_signed()), signal) {
            Ok(()) | Err(Errno::ESRCH) => Ok(()),
            Err(e) => Err(format!(
                "cannot signal process {}: {}; run the agent as root or as the node's user",
                self.pid,
                e.desc()
            )),
        }
    }
}

/// These and their descendants. Their process groups may hold strangers, such as the rest of a boot script.
pub(super) fn with_descendants(mut found: Vec<Process>) -> Vec<Process> {
    let mut rest = all_processes();
    rest.retain(|stat| !found.contains(&Process::of(stat)));

    let ancestors: Vec<Pid> = found.iter().map(|process| Pid::from_raw(process.pid.cast_signed())).collect();
    found.extend(descendants_among(rest, &ancestors).iter().map(Process::of));
    found
}

fn stat(pid: u32) -> Option<Stat> {
    Stat::read(Pid::from_raw(pid.try_into().ok()?))
}

/// Whether a process exists that `/proc` does not show to this user.
pub(super) fn is_hidden(pid: u32) -> bool {
    stat(pid).is_none()
        && i32::try_from(pid).is_ok_and(|pid| kill(Pid::from_raw(pid), None) == Err(Errno::EPERM))
}

/// A process and its ancestors.
pub(super) fn lineage(pid: u32) -> impl Iterator<Item = u32> {
    std::iter::successors(Some(pid), |pid| Some(stat(*pid)?.parent.as_raw().cast_unsigned()))
}

/// Signals all of them, children first, and returns the first failure.
pub(super) fn signal_all(processes: &[Process], signal: Signal) -> Result<(), String> {
    let mut result = Ok(());
    for process in processes.iter().rev() {
        result = result.and(process.signal(signal));
    }
    result
}

/// Whether all of them end in time.
pub(super) async fn await_exit(processes: &[Process], limit: Duration) -> bool {
    await_condition(limit, || !processes.iter().any(|process| process.is_alive())).await
}

pub(super) async fn await_condition(limit: Duration, holds: impl Fn() -> bool) -> bool {
    let began = Instant::now();
    while !holds() {
        if began.elapsed() >= limit {
            return false;
        }
        sleep(POLL).await;
    }
    true
}

/// The server's port of the SSH session around this process. `sudo` removes the variable, but has it itself.
pub(super) fn ssh_port() -> Option<u16> {
    lineage(std::process::id()).find_map(|pid| {
        let environment = fs::read(format!("/proc/{pid}/environ")).ok()?;
        let mut variables = environment.split(|byte| *byte == 0);
        let connection = variables.find_map(|variable| variable.strip_prefix(b"SSH_CONNECTION="))?;
        str::from_utf8(connection).ok()?.rsplit(' ').next()?.parse().ok()
    })
}
