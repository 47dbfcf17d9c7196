//! When an agent saw its node die, and whether it outlived the node. Only then was that a crash, and no shutdown of the host.

use std::time::{Duration, Instant};

use super::protocol::Status;

/// An agent that is lost this soon after its node has probably been shut down with it.
pub(super) const SHUTDOWN_GRACE: Duration = Duration::from_secs(5);

/// When a lost agent last saw its node running.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sighting {
    pub(super) time: Instant,
    /// None if the agent still saw it die.
    pub(super) pid: Option<u32>,
}

/// What one session has seen.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Deaths {
    /// The latest, whatever its cause.
    pub(super) last: Option<Instant>,
    /// The first that no fault caused, apart from harmless ones.
    pub(super) unexplained: Option<Instant>,
    /// The first process that it saw running.
    pub(super) first_pid: Option<u32>,
    pub(super) last_report: Option<Instant>,
}

impl Deaths {
    pub(super) fn has_crash(&self) -> bool {
        self.has_outlived(self.unexplained)
    }

    pub(super) fn has_outlived(&self, death: Option<Instant>) -> bool {
        death.is_some_and(|death| self.last_report >= Some(death + SHUTDOWN_GRACE))
    }

    pub(super) fn note_status(&mut self, old: &Status, new: &Status, now: Instant) {
        self.first_pid = self.first_pid.or(old.pid).or(new.pid);
        if old.pid.is_some() && new.pid.is_none() {
            self.last = Some(now);
        }
        if new.unexplained_exit != old.unexplained_exit {
            self.unexplained.get_or_insert(now);
        }
        self.last_report = Some(now);
    }

    /// The node was started, but may never have been seen running.
    pub(super) fn note_death_at_start(&mut self, now: Instant) {
        self.last = Some(now);
        self.unexplained.get_or_insert(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_is_an_unexplained_death_that_the_agent_outlives() {
        // A status for each second: running, killed by a fault, or dead without one.
        for (statuses, last, is_crash) in
            [("rkkkkkkk", 1, false), ("rddddd", 1, false), ("rdddddd", 1, true), ("rdrdrdrd", 7, true)]
        {
            let start = Instant::now();
            let mut deaths = Deaths::default();
            let mut old = Status::default();
            for (second, letter) in (0..).zip(statuses.chars()) {
                let pid = (letter == 'r').then_some(1);
                let new = Status {
                    pid,
                    unexplained_exit: (letter == 'd').then_some(1).or(old.unexplained_exit),
                    ..Status::default()
                };
                deaths.note_status(&old, &new, start + Duration::from_secs(second));
                old = new;
            }
            assert_eq!(deaths.last, Some(start + Duration::from_secs(last)), "{statuses}");
            assert_eq!(deaths.has_crash(), is_crash, "{statuses}");
        }
    }
}
