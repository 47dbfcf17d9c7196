//! A linearization of a valid history, with a linearization point (a *moment*) for each operation.
//!
//! Faults are injected along it, to measure how many the linearizability check of a register detects. An *entry* is an
//! operation that constrains the order. A *position* is an index into the order.
//!
//! Each operation is placed midway between the latest call so far and the earliest return from there on. Both bounds grow
//! along the order, so the midpoints do too. For example, operations in `[2, 10]` and `[4, 8]`, in that order, get the
//! moments 5 and 6. The moments are only one timing that is consistent with the history; they determine which value was
//! current at a call.

use super::super::general::JobId;
use crate::collections::ids::{Id, ids};
use crate::history::Moment;
use crate::linearizability::register::object::Entry;
use crate::specification::register::{ABSENT, Symbol};

ids! {
    /// A position in a linearization.
    pub(super) Position;
}

#[derive(Debug)]
pub(super) struct Linearization {
    /// The indices of the entries, in the order in which they take effect.
    pub(super) order: Vec<JobId>,
    /// The value before each position, and after the last.
    pub(super) before: Vec<Symbol>,
    /// The moment of each position.
    pub(super) moments: Vec<Moment>,
    /// The register's successive values. The first is absence.
    versions: Vec<Version>,
}

#[derive(Debug, Clone, Copy)]
struct Version {
    value: Symbol,
    since: Moment,
    /// The position of its write; 0 for the initial absence.
    turn: Position,
}

impl Linearization {
    /// Replays `order`, indices into `entries` in an order that explains their responses, and computes the value and the moment
    /// at each position.
    pub(super) fn new(entries: &[Entry], order: Vec<JobId>) -> Self {
        let last = entries.iter().map(|entry| entry.ret.unwrap_or(entry.call)).max().unwrap_or_default();
        let horizon = last.next();
        let mut latest = vec![horizon; order.len()];
        let mut earliest_return = horizon;
        for (latest, &at) in latest.iter_mut().zip(&order).rev() {
            earliest_return = earliest_return.min(entries[at.index()].ret.unwrap_or(horizon));
            *latest = earliest_return;
        }
        let mut before = Vec::with_capacity(order.len() + 1);
        let mut moments = Vec::with_capacity(order.len());
        let mut versions = vec![Version { value: ABSENT, since: Moment::START, turn: Position::default() }];
        let (mut state, mut latest_call) = (ABSENT, Moment::START);
        for (position, (&at, latest)) in order.iter().zip(latest).enumerate() {
            let entry = &entries[at.index()];
            latest_call = entry.call.max(latest_call);
            let moment = Moment::from(u32::from(latest_call) + latest.since(latest_call) / 2);
            before.push(state);
            moments.push(moment);
            let after = entry.action.wrote().unwrap_or(state);
            if after != state {
                state = after;
                versions.push(Version { value: state, since: moment, turn: Position::new(position) });
            }
        }
        before.push(state);
        Self { order, before, moments, versions }
    }

    /// The value `count` ≥ 1 versions before the one that was current at `call`. None if there are too few versions.
    pub(super) fn behind(&self, call: Moment, count: usize) -> Option<Symbol> {
        let begun = self.versions.partition_point(|version| version.since < call);
        begun.checked_sub(1 + count).map(|version| self.versions[version].value)
    }

    /// The position of the write whose value was current at `call`. None for the initial absence.
    pub(super) fn last_write_before(&self, call: Moment) -> Option<Position> {
        let written = &self.versions[1..];
        let begun = written.partition_point(|version| version.since < call);
        written[..begun].last().map(|version| version.turn)
    }

    /// The value that the last change before this position overwrote. `None` if the value has not changed by then.
    pub(super) fn before_last_write(&self, position: usize) -> Option<Symbol> {
        let written = self.versions[1..].partition_point(|version| version.turn.index() < position);
        written.checked_sub(1).map(|version| self.versions[version].value)
    }

    /// Whether the operation at this position changed the value.
    pub(super) fn changed(&self, position: usize) -> bool {
        self.before[position] != self.before[position + 1]
    }
}
