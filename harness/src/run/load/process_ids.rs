//! Assigns the process numbers of a client's operations.
//!
//! A process has one operation open at a time, and none after an indeterminate one. So a client needs a new number
//! after each of those, and several at once for a request about several objects. Two clients never share a number, and
//! neither do two sessions of a client.
//!
//! Numbers come in rounds of `concurrency + 1`. With 3 workers, worker 0 uses 0, 4, 8, …, and worker 1 uses 1, 5, 9, ….
//! The last number of each round (3, 7, 11, …) belongs to the set-up's probing client, and later to the extra clients.

use growler_checker::history::{Event, Process};

#[derive(Debug)]
pub(crate) struct Processes {
    free: Vec<u64>,
    next: u64,
    /// The step between this client's fresh numbers.
    clients: u64,
    /// The executor's session at the last operation.
    session: Option<u64>,
    /// How often the session has changed.
    pub(super) earlier_sessions: u64,
}

impl Processes {
    /// Creates the source of process numbers for worker `client`, one of `concurrency` workers.
    pub(crate) fn new(client: u64, concurrency: u64) -> Self {
        Self::counting(client, concurrency + 1)
    }

    /// Creates the source of process numbers for the extra client with the index `extra`, out of `all`. The extra clients take
    /// turns with the probing client's numbers, after those that it used in the events `before` the load.
    pub(crate) fn of_extra(extra: u64, all: u64, concurrency: u64, before: &[Event]) -> Self {
        let round = concurrency + 1;
        let rounds = |event: &Event| match event.process {
            Process::Client(number) => number / round + 1,
            Process::Nemesis => 0,
        };
        let used = before.iter().map(rounds).max().unwrap_or(0);
        Self::counting(concurrency + (used + extra) * round, all * round)
    }

    fn counting(next: u64, clients: u64) -> Self {
        Self { free: Vec::new(), next, clients, session: None, earlier_sessions: 0 }
    }

    /// Notes the session that served an operation. Returns true if it replaces another, whose numbers are then never used again.
    /// `None` changes nothing.
    pub(super) fn enter(&mut self, session: Option<u64>) -> bool {
        let is_new = session.is_some_and(|now| self.session.replace(now).is_some_and(|old| old != now));
        if is_new {
            self.free.clear();
            self.earlier_sessions += 1;
        }
        is_new
    }

    /// Takes a process number for a new operation: the one that was freed last, or else a fresh one.
    pub(crate) fn take(&mut self) -> u64 {
        self.free.pop().unwrap_or_else(|| {
            let fresh = self.next;
            self.next += self.clients;
            fresh
        })
    }

    /// Frees a number whose operation has ended as `ok` or `fail`.
    pub(crate) fn give_back(&mut self, number: u64) {
        self.free.push(number);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_number_is_used_again_if_its_operation_ended_and_is_never_anybody_elses() {
        let mut clients: Vec<_> = (0..4).map(|client| Processes::new(client, 3)).collect();
        let taken: BTreeSet<_> = (0..40).map(|turn| clients[turn % 4].take()).collect();
        assert_eq!(taken.len(), 40);
        clients[1].give_back(5);
        assert_eq!([clients[1].take(), clients[1].take()], [5, 41]);
    }
}
