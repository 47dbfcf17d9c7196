//! Weakened writes that keep their own interval: deletes, and writes of a value that several operations may have
//! written.
//!
//! In a problem with few members, nearly all of them are over before the first member begins, or begin after the
//! last has ended. The latter are of no use. The former can only have brought what is in force at the start: nothing
//! has to happen before the first member, so whatever they *can* leave in force then may be in force. They are
//! optional, each on its own, so one question is left: by what moment can a value have been in force, by way of timed
//! writes that had all ended by then? [`Timed::settled`] answers it for each value, once for all problems.
//!
//! An order that begins with writes from before the window and from within ends that beginning in a value that the
//! former alone can have left, or in one that a write brings which may as well wait for the window. That is so unless a
//! write from before is good for a value that is not settled by then (because it needs what only an open write brings,
//! say). That is rare, and seen at once ([`Timed::is_open_at`]): then nothing is left out.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::history::Moment;
use crate::linearizability::general::END;
use crate::linearizability::register::buckets::Buckets;
use crate::linearizability::register::object::{Entry, Object};
use crate::linearizability::register::problem::bare;
use crate::model::register::{ABSENT, Need, Symbol};

/// The timed writes of an object.
#[derive(Debug)]
pub(super) struct Timed {
    /// Those that ended, in order of their calls.
    ended: Vec<usize>,
    /// The last end among the first of them, up to each place.
    last_end: Vec<Moment>,
    /// Those that never ended, in order of their calls.
    endless: Vec<usize>,
    /// For each value, the first end of a timed write of it.
    first_end: Vec<Moment>,
    /// For each value, a moment from which on it may have been in force, by way of what had ended.
    settled: Vec<Moment>,
}

/// Whether weakened writes of this value keep their intervals.
pub(super) fn is_timed(writers: &Buckets, value: Symbol) -> bool {
    value == ABSENT || writers.of(value).len() > 1
}

impl Timed {
    /// Takes O(n log n).
    pub(super) fn new(object: &Object<'_>, writers: &Buckets) -> Self {
        let values = object.values.len();
        let mut timed = Self {
            ended: Vec::new(),
            last_end: Vec::new(),
            endless: Vec::new(),
            first_end: vec![END; values],
            settled: vec![END; values],
        };
        timed.settled[ABSENT as usize] = Moment::START;
        let mut last_end = Moment::START;
        for (at, entry) in object.entries.iter().enumerate() {
            let Some(value) = entry.action.wrote().filter(|&value| is_timed(writers, value)) else {
                continue;
            };
            let Some(ret) = entry.ret else {
                timed.endless.push(at);
                continue;
            };
            last_end = ret.max(last_end);
            timed.ended.push(at);
            timed.last_end.push(last_end);
            let first_end = &mut timed.first_end[value as usize];
            *first_end = ret.min(*first_end);
        }
        timed.settle(object);
        timed
    }

    /// Finds the ways to each value that can be gone first (Dijkstra 1959; moments are lengths), and when all on it
    /// have ended.
    fn settle(&mut self, object: &Object<'_>) {
        let needs = |&at: &usize| bare(&object.entries[at]).map(|op| op.need);
        let of_need = |at: &usize| match needs(at) {
            Some(Need::Is(value)) => Some(value),
            _ => None,
        };
        let heirs = Buckets::new(self.settled.len(), self.ended.iter().map(of_need));
        let mut reached = vec![false; self.settled.len()];
        let mut next = BinaryHeap::from([Reverse((Moment::START, Moment::START, ABSENT))]);
        for at in self.ended.iter().filter(|at| needs(at) == Some(Need::Any)) {
            let Entry { call, ret: Some(ret), action, .. } = object.entries[*at] else { continue };
            next.extend(action.wrote().map(|value| Reverse((call, ret, value))));
        }
        while let Some(Reverse((moment, over, value))) = next.pop() {
            if std::mem::replace(&mut reached[value as usize], true) {
                continue;
            }
            self.settled[value as usize] = over;
            for &place in heirs.of(value) {
                let Entry { call, ret: Some(ret), action, .. } = object.entries[self.ended[place]] else {
                    continue;
                };
                if moment <= ret {
                    let then = (moment.max(call), over.max(ret));
                    next.extend(action.wrote().map(|value| Reverse((then.0, then.1, value))));
                }
            }
        }
    }

    /// The entries that are open at some moment of a window, in order of their calls; those without an end come last.
    pub(super) fn within<'t>(
        &'t self,
        object: &'t Object<'_>,
        (from, to): (Moment, Moment),
    ) -> impl Iterator<Item = usize> + 't {
        let begun = |list: &[usize]| list.partition_point(|&at| object.entries[at].call <= to);
        let end = begun(&self.ended);
        let start = self.last_end[..end].partition_point(|&last_end| last_end < from);
        let is_open = move |&&at: &&usize| object.entries[at].ret.is_some_and(|ret| ret >= from);
        let ended = self.ended[start..end].iter().filter(is_open);
        ended.chain(&self.endless[..begun(&self.endless)]).copied()
    }

    /// Whether a value may be in force at this moment, by way of what had ended.
    pub(super) fn is_settled_at(&self, value: Symbol, moment: Moment) -> bool {
        self.settled[value as usize] < moment
    }

    /// Whether writes of a value had ended by this moment, and it may be in force all the same only by way of others.
    pub(super) fn is_open_at(&self, value: Symbol, moment: Moment) -> bool {
        self.first_end[value as usize] < moment && !self.is_settled_at(value, moment)
    }
}
