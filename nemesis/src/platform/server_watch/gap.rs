//! The *gap* between a server's end and its successor's start, as a range of process ids.
//!
//! A server that was born and reaped between two looks leaves an id in the gap that is no longer in use. It does so however briefly
//! it lived, but so does a harmless process or thread. Such an id is a *doubt*.

use std::time::Instant;

use nix::unistd::Pid;
use procfs_core::{FromRead, LoadAverage};

use super::ServerWatch;

#[derive(Debug)]
pub(super) struct Gap {
    /// The last id before it.
    base: i32,
    /// The last id that a look has covered.
    covered: i32,
    /// Each with the time at which it arose.
    doubts: Vec<(Pid, Instant)>,
}

/// The id that the kernel gave out last, to a process or a thread. It gives them out in ascending order, until they wrap around.
pub(super) fn latest_pid() -> Option<i32> {
    LoadAverage::from_file("/proc/loadavg").ok()?.latest_pid.try_into().ok()
}

impl Gap {
    pub(super) fn after(base: i32) -> Self {
        Self { base, covered: base, doubts: Vec::new() }
    }

    /// The place of an id in the order of birth. Those from before the gap come last.
    fn position(&self, pid: Pid) -> u32 {
        pid.as_raw().wrapping_sub(self.base + 1).cast_unsigned()
    }

    pub(super) fn has(&self, pid: Pid) -> bool {
        self.position(pid) < self.position(Pid::from_raw(self.covered + 1))
    }

    /// Covers the ids up to `latest`, and returns the first new one that `is_gone`. After a wrap, any may be.
    pub(super) fn advance(&mut self, latest: i32, is_gone: impl Fn(Pid) -> bool) -> Option<Pid> {
        let first = std::mem::replace(&mut self.covered, latest) + 1;
        let has_wrapped = latest + 1 < first;
        (first..=latest)
            .map(Pid::from_raw)
            .find(|pid| is_gone(*pid))
            .or(has_wrapped.then_some(Pid::from_raw(first)))
    }

    /// Doubts that arise together are one, since a supervisor may run many short commands.
    pub(super) fn doubt(&mut self, pid: Pid, now: Instant) {
        let is_repetition = self.doubts.last().is_some_and(|(last, time)| {
            now.duration_since(*time) < ServerWatch::INTERVAL && self.position(*last) <= self.position(pid)
        });
        self.doubts.extend((!is_repetition).then_some((pid, now)));
    }

    /// Takes the times of the doubts. A process that was born after the `successor` ran beside it, and is none.
    pub(super) fn take_doubts(&mut self, successor: Option<Pid>) -> Vec<Instant> {
        let end = successor.map_or(u32::MAX, |pid| self.position(pid));
        let doubts = std::mem::take(&mut self.doubts).into_iter();
        doubts.filter(|(pid, _)| self.position(*pid) <= end).map(|(_, time)| time).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The gap begins after 100. Each look is a second after the last.
    #[test]
    fn only_an_id_that_is_gone_and_older_than_the_successor_is_a_doubt() {
        for (looks, gone, successor, doubts) in [
            (&[100, 101][..], &[][..], Some(101), 0),
            (&[102], &[101], Some(102), 1),
            (&[101, 103], &[102], Some(101), 0),
            (&[101, 103], &[102], None, 1),
            (&[101, 102, 103], &[101, 102], Some(103), 2),
            (&[101], &[100, 102], Some(101), 0),
            (&[5], &[], Some(5), 1),
            (&[101, 5], &[], Some(101), 0),
        ] {
            let (mut gap, mut now) = (Gap::after(100), Instant::now());
            for latest in looks {
                now += 4 * ServerWatch::INTERVAL;
                if let Some(pid) = gap.advance(*latest, |pid| gone.contains(&pid.as_raw())) {
                    gap.doubt(pid, now);
                }
            }
            assert_eq!(gap.take_doubts(successor.map(Pid::from_raw)).len(), doubts, "{looks:?}, {gone:?}");
        }
    }
}
