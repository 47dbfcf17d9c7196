//! Derives the ends of a node's other processes from the statuses of its agents. The harness decides what they mean.
//!
//! | what ends | meaning |
//! |---|---|
//! | the manager | the node is down, even if others remain |
//! | another process that `pid` prints | a restart if a new one follows, with the cause of the end. Otherwise it is reported as missing |
//! | another program in the cgroup | a restart if the same program follows. Otherwise a note names it, and the run may pass: it may have been a job |
//! | a forked worker, such as a backend of PostgreSQL | nothing |
//!
//! The manager is the first process that `pid` prints. Only `pid` says which processes a node needs, since a cgroup also
//! holds hooks and jobs. A process that does not return with its restarted node is missing too.

mod census;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use self::census::Census;
use super::protocol::{Companion, Process, Status};
use crate::platform::server_watch::EndCause;

/// A process that ends this soon before its manager exits has gone down with it.
const EXIT_GRACE: Duration = Duration::from_secs(5);

/// A process that started this many clock ticks after another of its program is no sibling, and may succeed it.
const SUCCESSOR_TICKS: u64 = 200;

/// An end of a process other than the main one that no agent caused, or its absence after a restart of its node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProcessEnd {
    /// The name of its program.
    pub program: String,
    /// How it ended. `None` if the agent did not watch it, since it was young or may have been a job.
    pub cause: Option<EndCause>,
    /// When growler learned of it.
    pub noticed: Instant,
    /// When another process took its place, under the same manager.
    pub replaced: Option<Instant>,
    /// When the whole node went down instead, so that the manager had no more time.
    pub node_down: Option<Instant>,
}

impl ProcessEnd {
    fn of(program: &str, noticed: Instant) -> Self {
        Self { program: program.to_owned(), cause: None, noticed, replaced: None, node_down: None }
    }

    fn is_open(&self) -> bool {
        self.replaced.is_none() && self.node_down.is_none()
    }
}

#[derive(Debug)]
struct Entry {
    companion: Companion,
    end: ProcessEnd,
}

impl Entry {
    fn awaits(&self, successor: &Companion) -> bool {
        let are_required = self.companion.is_required && successor.is_required;
        self.end.is_open() && (are_required || self.companion.program == successor.program)
    }
}

fn succeeds(new: &Companion, old: &Companion) -> bool {
    old.is_required
        && new.program == old.program
        && new.process.started >= old.process.started + SUCCESSOR_TICKS
}

#[derive(Debug, Clone, Copy)]
struct Arrival {
    process: Process,
    since: Instant,
}

#[derive(Debug, Default)]
pub(super) struct CompanionLog {
    entries: Vec<Entry>,
    manager: Option<Arrival>,
    running: Vec<Companion>,
    /// The companions that may still turn out to replace another.
    newcomers: Vec<Arrival>,
    /// The programs of the required processes that have yet to return since the node was down.
    awaited: Vec<String>,
    /// The ends before this time have been taken.
    taken: Option<Instant>,
    census: Census,
}

impl CompanionLog {
    pub(super) fn note_status(&mut self, status: &Status, now: Instant) {
        if let Some(Arrival { process, .. }) = self.manager {
            let is_stopped = status.stopped == Some(process);
            if is_stopped || !status.runs(process) {
                self.note_node_down(is_stopped, now);
            }
        }

        let Some(process) = status.process.filter(|main| status.stopped != Some(*main)) else { return };
        self.manager.get_or_insert(Arrival { process, since: now }).process = process;
        self.census.update(&status.members);

        let before = std::mem::replace(&mut self.running, status.companions.clone());
        for companion in &mut self.running {
            companion.is_required |=
                before.iter().any(|known| known.process == companion.process && known.is_required);
        }
        for companion in before.iter().filter(|companion| !status.runs(companion.process)) {
            // A manager may start the new server before it stops the old one.
            let mut survivors = before.iter().filter(|other| status.runs(other.process));
            let replaced = survivors.any(|other| succeeds(other, companion)).then_some(now);
            let end = ProcessEnd { replaced, ..ProcessEnd::of(&companion.program, now) };
            self.entries.push(Entry { companion: companion.clone(), end });
        }
        for (process, cause) in &status.ended {
            for entry in self.entries.iter_mut().filter(|entry| entry.companion.process == *process) {
                entry.end.cause = Some(cause.clone());
            }
        }
        for companion in &status.companions {
            if !before.iter().any(|known| known.process == companion.process) {
                self.newcomers.push(Arrival { process: companion.process, since: now });
            }
        }

        for newcomer in std::mem::take(&mut self.newcomers) {
            if let Some(companion) = status.companions.iter().find(|one| one.process == newcomer.process) {
                self.place(companion, newcomer);
            }
        }
    }

    fn note_node_down(&mut self, is_stopped: bool, now: Instant) {
        self.manager = None;
        self.census.note_losses();

        let required = self.running.drain(..).filter(|companion| companion.is_required);
        self.awaited.extend(required.map(|companion| companion.program));

        if !is_stopped {
            self.entries.retain(|entry| !entry.end.is_open() || now - entry.end.noticed > EXIT_GRACE);
        }
        for entry in self.entries.iter_mut().filter(|entry| entry.end.is_open()) {
            entry.end.node_down = Some(now);
            self.awaited.extend(entry.companion.is_required.then(|| entry.end.program.clone()));
        }
    }

    /// It replaces the latest process of its program, or else of any once it is required itself.
    fn place(&mut self, companion: &Companion, arrival: Arrival) {
        let open = self
            .entries
            .iter_mut()
            .filter(|entry| entry.end.noticed <= arrival.since && entry.awaits(companion));
        match open.max_by_key(|entry| entry.companion.program == companion.program) {
            Some(entry) => {
                entry.end.replaced = Some(arrival.since);
                // Otherwise a successor that dies young would not be missed.
                for successor in self.running.iter_mut().filter(|one| one.process == companion.process) {
                    successor.is_required |= entry.companion.is_required;
                }
            }
            None if !companion.is_required => self.newcomers.push(arrival),
            None => match self.awaited.iter().position(|program| *program == companion.program) {
                Some(index) => drop(self.awaited.remove(index)),
                None => drop(self.awaited.pop()),
            },
        }
    }

    fn ends_before(&self, end: Instant) -> Vec<ProcessEnd> {
        let counted =
            self.entries.iter().filter(|entry| entry.companion.is_required || entry.end.replaced.is_some());
        let mut ends: Vec<_> = counted.map(|entry| entry.end.clone()).collect();
        if let Some(manager) = self.manager {
            ends.extend(self.awaited.iter().map(|program| ProcessEnd::of(program, manager.since)));
        }

        ends.retain(|one| one.noticed < end);
        ends
    }

    /// Whether a process is missing since before `end`, and has not been reported yet.
    pub(super) fn awaits_any(&self, end: Instant) -> bool {
        self.ends_before(end)
            .iter()
            .any(|one| one.is_open() && self.taken.is_none_or(|taken| taken <= one.noticed))
    }

    /// Takes the ends before `end`, and keeps the open ones.
    pub(super) fn take(&mut self, end: Instant) -> Vec<ProcessEnd> {
        let taken = self.ends_before(end);
        self.taken = Some(end);
        self.entries.retain(|entry| entry.end.noticed >= end || entry.end.is_open());
        taken
    }

    pub(super) fn take_cgroup_losses(&mut self) -> BTreeSet<String> {
        self.census.take_losses()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::protocol::Member;

    fn process(letter: char) -> Process {
        Process { pid: letter.into(), started: u64::from(letter.is_uppercase()) * SUCCESSOR_TICKS }
    }

    /// The main process or `-`, and then its companions, of which digits are jobs, and Y is young. With `!`, an agent has stopped M.
    fn status(word: &str) -> Status {
        let mut letters = word.trim_end_matches('!').chars();
        let main = letters.next().filter(|letter| *letter != '-');
        let companions = letters.map(|letter| Companion {
            process: process(letter),
            program: if letter.is_numeric() { "job".to_owned() } else { letter.to_lowercase().to_string() },
            is_required: !letter.is_numeric() && letter != 'Y',
        });

        Status {
            process: main.map(process),
            companions: companions.collect(),
            stopped: word.ends_with('!').then(|| process('M')),
            ..Status::default()
        }
    }

    /// Only the cgroup has it, unless it is `P`. `Y` is young.
    fn member(letter: char) -> Member {
        Member {
            program: letter.to_lowercase().to_string(),
            is_printed: letter == 'P',
            is_settled: letter != 'Y',
        }
    }

    #[test]
    fn a_loss_in_the_cgroup_is_reported_once() {
        for (statuses, expected) in [
            ("Mab Mb", "a"),
            ("Maa Ma", "a"),
            ("MPp MP", "p"),
            ("Ma -! N!", "a"),
            ("Ma M -! Na!", "a"),
            ("Ma M Ma", ""),
            ("Ma M! -!", ""),
            ("My -! N! NY!", ""),
            ("MPY M", ""),
            ("Mp MP", ""),
        ] {
            let mut log = CompanionLog::default();
            for word in statuses.split(' ') {
                let members = word.trim_end_matches('!').chars().skip(1).map(member).collect();
                log.note_status(&Status { members, ..status(word) }, Instant::now());
            }

            assert_eq!(String::from_iter(log.take_cgroup_losses()), expected, "{statuses}");
            assert!(log.take_cgroup_losses().is_empty(), "{statuses}");
        }
    }

    #[test]
    fn each_end_that_growler_did_not_cause_is_recorded_with_its_sequel() {
        // One status in each second.
        for (statuses, expected) in [
            ("M M Ma Ma", vec![]),
            ("a Ma Ma", vec![]),
            ("Ma M! -! N! Nb!", vec![]),
            ("Ma M -", vec![]),
            ("Ma -a -", vec![]),
            ("M1 M Ma", vec![]),
            ("M1 M12 M2 M2", vec![]),
            ("M1 M M2", vec![(1, Some(2), None)]),
            ("Ma Mb", vec![(1, Some(1), None)]),
            ("Ma M Mb M", vec![(1, Some(2), None), (3, None, None)]),
            ("Mab Mb M MA", vec![(1, Some(3), None), (2, None, None)]),
            ("Ma MaA MA", vec![(2, Some(2), None)]),
            ("My MY M", vec![(1, Some(1), None), (2, None, None)]),
            ("Ma M -! N!", vec![(1, None, Some(2)), (3, None, None)]),
            ("Ma M M1", vec![(1, None, None)]),
            ("Ma M -! Nb!", vec![(1, None, Some(2))]),
            ("Ma M M M M M M -", vec![(1, None, Some(7))]),
            ("Ma -! N!", vec![(2, None, None)]),
        ] {
            let start = Instant::now();
            let mut now = start;
            let mut log = CompanionLog::default();
            for word in statuses.split(' ') {
                log.note_status(&status(word), now);
                now += Duration::from_secs(1);
            }

            let second = |time: Instant| (time - start).as_secs();
            let was_awaiting = log.awaits_any(now);
            let mut ends = log.take(now);
            let found = ends
                .iter()
                .map(|end| (second(end.noticed), end.replaced.map(second), end.node_down.map(second)));
            assert_eq!(found.collect::<Vec<_>>(), expected, "{statuses}");

            ends.retain(ProcessEnd::is_open);
            assert_eq!((was_awaiting, log.awaits_any(now)), (!ends.is_empty(), false), "{statuses}");
            assert_eq!(log.take(now), ends, "{statuses}");
        }
    }
}
