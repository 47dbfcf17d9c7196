//! What the store did, as far as anyone can tell: the order that makes a history valid, with moments.
//!
//! An order alone does not say when. Each operation is taken to have had its effect in the middle of where it
//! can be without changing the order: between the latest call so far and the earliest return from here on.
//! Both grow along the order, and so do the middles. This decides only what was in force at a call, for those
//! faults that ask; it is a store's behaviour that the history does not contradict.

use super::super::general::JobId;
use crate::collections::ids::{Id, ids};
use crate::history::Moment;
use crate::linearizability::register::object::Entry;
use crate::model::register::{ABSENT, Symbol};

ids! {
    /// A place in an order.
    pub(super) Turn;
}

/// A replayed order. Places are positions in it.
#[derive(Debug)]
pub(super) struct Witness {
    /// Jobs, one for each entry, in order of their effects.
    pub(super) order: Vec<JobId>,
    /// What was in force before each place, and after the last.
    pub(super) before: Vec<Symbol>,
    /// The moment of each place.
    pub(super) moments: Vec<Moment>,
    /// Every value that was in force, in order. The first is absence.
    versions: Vec<Version>,
}

/// A value in force.
#[derive(Debug, Clone, Copy)]
struct Version {
    value: Symbol,
    /// Since when.
    since: Moment,
    /// The place after which it was in force; the first place for the first.
    turn: Turn,
}

impl Witness {
    /// Replays an order of entries that explains their answers.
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
        let mut versions = vec![Version { value: ABSENT, since: Moment::START, turn: Turn::default() }];
        let (mut state, mut latest_call) = (ABSENT, Moment::START);
        for (place, (&at, latest)) in order.iter().zip(latest).enumerate() {
            let entry = &entries[at.index()];
            latest_call = entry.call.max(latest_call);
            let moment = Moment::from(u32::from(latest_call) + latest.since(latest_call) / 2);
            before.push(state);
            moments.push(moment);
            let after = entry.action.wrote().unwrap_or(state);
            if after != state {
                state = after;
                versions.push(Version { value: state, since: moment, turn: Turn::new(place) });
            }
        }
        before.push(state);
        Self { order, before, moments, versions }
    }

    /// What was in force `count` ≥ 1 versions before the one that was in force at the moment of this call.
    /// None where there were not as many.
    pub(super) fn behind(&self, call: Moment, count: usize) -> Option<Symbol> {
        let begun = self.versions.partition_point(|version| version.since < call);
        begun.checked_sub(1 + count).map(|version| self.versions[version].value)
    }

    /// What was in force before the write that gave the item the value which it has before this place.
    pub(super) fn before_last_write(&self, place: usize) -> Option<Symbol> {
        let written = self.versions[1..].partition_point(|version| version.turn.index() < place);
        written.checked_sub(1).map(|version| self.versions[version].value)
    }

    /// Whether the operation of this place changed what is in force.
    pub(super) fn changed(&self, place: usize) -> bool {
        self.before[place] != self.before[place + 1]
    }
}
