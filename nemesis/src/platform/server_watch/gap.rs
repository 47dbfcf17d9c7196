//! The *gap* from a server's end until its successor is found, as a range of process ids.
//!
//! Any process that is born in it may have been a server, so it is a *doubt* unless it is seen to exit with success. One that was born
//! and reaped between two looks leaves an id that is no longer in use. It does so however briefly it lived, but so does a harmless
//! process or thread elsewhere on the machine.

use std::collections::VecDeque;
use std::time::Instant;

use nix::unistd::Pid;
use procfs_core::{FromRead, LoadAverage};

use super::{EndCause, Server, ServerWatch};

/// How many ended processes stay open. The status of one may be known only once it is reaped.
const ENDED_KEPT: usize = 16;

#[derive(Debug)]
pub(super) struct Gap {
    /// The last id before it.
    base: i32,
    /// The last id that a look has covered.
    covered: i32,
    /// The ids of the last look that may belong to a child which its parent did not list yet.
    unlisted: Vec<Pid>,
    ended: VecDeque<Server>,
    /// When each arose.
    doubts: Vec<Instant>,
}

/// The id that the kernel gave out last, to a process or a thread. It gives them out in ascending order, until they wrap around.
pub(super) fn latest_pid() -> Option<i32> {
    LoadAverage::from_file("/proc/loadavg").ok()?.latest_pid.try_into().ok()
}

impl Gap {
    pub(super) fn after(base: i32) -> Self {
        Self { base, covered: base, unlisted: Vec::new(), ended: VecDeque::new(), doubts: Vec::new() }
    }

    /// Covers the ids up to `latest`. Returns whether one that is not among the `seen` has ended. After a wrap, any may have.
    pub(super) fn advance(&mut self, latest: i32, seen: &[Pid], is_alive: impl Fn(Pid) -> bool) -> bool {
        let before = std::mem::replace(&mut self.covered, latest);
        let is_gone = |pid: &Pid| !seen.contains(pid) && !is_alive(*pid);
        let has_lost_earlier = self.unlisted.iter().any(is_gone);

        let new = (before + 1..=latest).map(Pid::from_raw).filter(|pid| !seen.contains(pid));
        let (gone, alive): (Vec<_>, Vec<_>) = new.partition(is_gone);
        // The kernel gives an id out before its process appears.
        self.unlisted =
            alive.into_iter().chain(gone.last().copied().filter(|pid| pid.as_raw() == latest)).collect();
        has_lost_earlier || !gone.is_empty() || latest < before
    }

    /// Takes a process that a look saw, and that is not known to have been the server.
    pub(super) fn note_end(&mut self, mut process: Server) {
        let position = |pid: i32| pid.wrapping_sub(self.base + 1).cast_unsigned();
        if position(process.pid.as_raw()) < position(self.covered + 1) {
            process.ended.get_or_insert_with(Instant::now);
            self.ended.push_back(process);
        }
        self.judge_ends(ENDED_KEPT);
    }

    fn judge_ends(&mut self, kept: usize) {
        let oldest = Vec::from_iter(self.ended.drain(..self.ended.len().saturating_sub(kept)));
        for end in
            oldest.into_iter().map(|mut process| process.end()).filter(|end| end.cause != EndCause::Exit)
        {
            self.doubt(end.noticed());
        }
    }

    /// Doubts that arise together are one, since a supervisor may run many short commands.
    pub(super) fn doubt(&mut self, at: Instant) {
        let is_near = |other: &Instant| at.max(*other) - at.min(*other) < ServerWatch::INTERVAL;
        if !self.doubts.last().is_some_and(is_near) {
            self.doubts.push(at);
        }
    }

    pub(super) fn take_doubts(&mut self) -> Vec<Instant> {
        self.judge_ends(0);
        std::mem::take(&mut self.doubts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The gap begins after 100. A look has the latest id, the ids that it saw in the node, and the others that are in use.
    #[test]
    fn only_an_id_that_is_neither_seen_nor_in_use_shows_an_unseen_end() {
        type Look = (i32, &'static [i32], &'static [i32], bool);
        let cases: [&[Look]; 6] = [
            &[(100, &[], &[], false), (101, &[101], &[], false), (101, &[], &[], false)],
            &[(102, &[102], &[], true), (102, &[102], &[], false)],
            &[(101, &[], &[101], false), (101, &[], &[], true), (101, &[], &[], false)],
            &[(101, &[], &[101], false), (101, &[101], &[], false), (101, &[], &[], false)],
            &[(101, &[], &[], true), (101, &[], &[], true), (101, &[], &[], false)],
            &[(5, &[], &[], true), (6, &[6], &[], false)],
        ];
        for looks in cases {
            let mut gap = Gap::after(100);
            for (latest, seen, alive, expected) in looks {
                let seen = Vec::from_iter(seen.iter().copied().map(Pid::from_raw));
                assert_eq!(
                    gap.advance(*latest, &seen, |pid| alive.contains(&pid.as_raw())),
                    *expected,
                    "{looks:?}"
                );
            }
        }
    }
}
