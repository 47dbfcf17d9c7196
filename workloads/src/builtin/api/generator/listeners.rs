//! The cases that wait for stream records without holding their table. One reader polls each table for all of them.
//!
//! A case that waits in vain stays undecided. Its next attempt keeps its table, and has the deadlines of [`super::patience`].

use std::collections::BTreeMap;
use std::time::Duration;

use growler_checker::api::{Ledger, Text};

use super::queue::Task;

/// Polls of a table within the stream's lag. Each reads all shards, of which a server may have hundreds.
const POLLS_PER_LAG: u32 = 4;

pub(super) struct Listener {
    pub(super) task: Task,
    /// The number of its attempt.
    pub(super) attempt: u64,
    pub(super) table: Text,
    /// When it gives up.
    pub(super) until: Duration,
}

#[derive(Default)]
pub(super) struct Listeners {
    all: Vec<Listener>,
    /// When each table with listeners was last polled for them.
    polled: BTreeMap<Text, Duration>,
}

impl Listeners {
    /// Its case has just polled the table, for the other listeners too.
    pub(super) fn add(&mut self, listener: Listener, now: Duration) {
        self.note_poll(&listener.table, now);
        self.all.push(listener);
    }

    pub(super) fn tasks(&self) -> impl Iterator<Item = &Task> {
        self.all.iter().map(|listener| &listener.task)
    }

    pub(super) fn listen_to(&self, table: &str) -> bool {
        self.polled.contains_key(table)
    }

    pub(super) fn is_poll_due(&self, table: &str, lag: Duration, now: Duration) -> bool {
        self.polled.get(table).is_some_and(|polled| *polled + lag / POLLS_PER_LAG <= now)
    }

    pub(super) fn note_poll(&mut self, table: &Text, now: Duration) {
        self.polled.insert(table.clone(), now);
    }

    /// Removes those that are decided, or have waited too long.
    pub(super) fn take_ended(&mut self, ledger: &Ledger, now: Duration) -> Vec<Listener> {
        let ended = self.all.extract_if(.., |one| !ledger.is_listening(one.attempt) || one.until <= now);
        let ended: Vec<_> = ended.collect();
        self.polled.retain(|table, _| self.all.iter().any(|listener| listener.table == *table));
        ended
    }
}
