//! All processes of a node: the one that growler started, its process group, and their descendants.
//!
//! A signal to the group misses processes that left it, as PostgreSQL's do, so those are looked up. One that has also lost
//! its parent can be found only in a PID namespace ([`super::container`]), where the init adopts it.

use std::process::Child;
use std::thread;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::platform::{Stat, Tripwire, all_processes, signal_group};

/// How often to look for processes that were forked while their parents were being stopped.
const MAX_ROUNDS: usize = 16;
/// How long to wait for killed processes that are not our children.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The processes of one start of a node.
#[derive(Debug)]
pub(super) struct ProcessTree {
    leader: Pid,
    init: Option<Child>,
    killed: Vec<Pid>,
    /// The ids and start times of the other processes when a graceful stop began. They may lose their parents during it.
    terminated: Vec<(Pid, u64)>,
    _tripwire: Option<Tripwire>,
}

impl ProcessTree {
    /// `leader` leads a process group; `init` is that of its PID namespace, if it has one.
    pub(super) fn new(leader: &Child, init: Option<Child>) -> Self {
        let leader = pid(leader);
        let tripwire = init.is_none().then(|| Tripwire::arm(leader)).flatten();
        Self { leader, init, killed: Vec::new(), terminated: Vec::new(), _tripwire: tripwire }
    }

    /// Signals all of them. The leader must not have been reaped.
    pub(super) fn signal(&mut self, signal: Signal) -> Result<(), Errno> {
        if signal == Signal::SIGCONT {
            signal_group(self.leader, signal)?;
            signal_each(&self.others(), signal);
            return Ok(());
        }
        // A kill stops them first, so that none escapes by losing its parent, or reacts to another's death.
        let stopped = self.stop()?;
        if signal == Signal::SIGKILL {
            signal_each(&stopped, signal);
            self.killed.extend(stopped);
            signal_group(self.leader, signal)?;
        }
        Ok(())
    }

    /// Signals the process group, as a terminal does. A process that left the group is for its parent to stop.
    pub(super) fn terminate(&mut self, signal: Signal) -> Result<(), Errno> {
        let others = self.others().into_iter().filter_map(Stat::read);
        self.terminated = others.map(|process| (process.pid, process.started)).collect();
        signal_group(self.leader, signal)
    }

    /// Whether any process but the leader and the init is alive.
    pub(super) fn has_others(&self) -> bool {
        self.others().into_iter().filter_map(Stat::read).any(|process| !process.exited)
    }

    fn stop(&self) -> Result<Vec<Pid>, Errno> {
        signal_group(self.leader, Signal::SIGSTOP)?;
        let mut stopped = Vec::new();
        for _ in 0..MAX_ROUNDS {
            let mut found = self.others();
            found.retain(|pid| !stopped.contains(pid));
            if found.is_empty() {
                break;
            }
            signal_each(&found, Signal::SIGSTOP);
            stopped.extend(found);
        }
        Ok(stopped)
    }

    /// All but the leader and the init.
    fn others(&self) -> Vec<Pid> {
        let mut rest = all_processes();
        let mut found: Vec<Pid> = [self.leader].into_iter().chain(self.init.as_ref().map(pid)).collect();
        let roots = found.len();
        rest.retain(|process| !found.contains(&process.pid));
        loop {
            let related = |process: &mut Stat| {
                process.group == self.leader
                    || found.contains(&process.parent)
                    || self.terminated.contains(&(process.pid, process.started))
            };
            let more: Vec<Pid> = rest.extract_if(.., related).map(|process| process.pid).collect();
            if more.is_empty() {
                return found.split_off(roots);
            }
            found.extend(more);
        }
    }

    /// Waits until the killed processes have released their ports and files. The leader must have been reaped.
    pub(super) fn wait(mut self) {
        if let Some(init) = &mut self.init {
            // An init ends only after everything else in its namespace.
            let _ = init.kill();
            let _ = init.wait();
            return;
        }
        let deadline = Instant::now() + EXIT_TIMEOUT;
        while self.killed.iter().any(|pid| Stat::read(*pid).is_some_and(|process| !process.exited))
            && Instant::now() < deadline
        {
            thread::sleep(Duration::from_millis(1));
        }
    }

    /// Kills and reaps a node that is no longer wanted.
    pub(super) fn kill_and_reap(mut self, leader: &mut Child) {
        let _ = self.signal(Signal::SIGKILL);
        let _ = leader.wait();
        self.wait();
    }
}

fn pid(child: &Child) -> Pid {
    Pid::from_raw(child.id().cast_signed())
}

/// Any of them may have ended by now.
fn signal_each(pids: &[Pid], signal: Signal) {
    for pid in pids.iter().rev() {
        let _ = kill(*pid, signal);
    }
}
