//! Weakened writes that keep their intervals: deletes, and writes of a value with several possible writers.
//!
//! Nearly all of them lie outside the window that a problem's members span. Later ones are irrelevant. Earlier ones are
//! optional, so they only determine the possible initial values. [`Timed::settled`] gives, once for all problems, the moment
//! after which timed writes that have all ended can have left each value. For example, if 1 is written in `[1, 2]` and in
//! `[20, 21]` and the window is `[10, 12]`, both writes are omitted and 1 is a possible initial value.
//!
//! This is sound because a prefix that mixes writes from before and within the window ends either in a value that the former
//! alone can leave, or in one whose write can wait for the window. The exception is an earlier write whose value is not
//! settled, for example because it requires the value of an open write. That is rare; [`Timed::is_open_at`] detects it, and
//! then no earlier write is omitted.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::history::Moment;
use crate::linearizability::general::END;
use crate::linearizability::register::buckets::Buckets;
use crate::linearizability::register::object::{Entry, Object};
use crate::linearizability::register::problem::bare;
use crate::specification::register::{ABSENT, Need, Symbol};

/// The timed writes of an object.
#[derive(Debug)]
pub(super) struct Timed {
    /// Those that ended, in order of their calls.
    ended: Vec<usize>,
    /// The running maximum of the end times in `ended`.
    last_end: Vec<Moment>,
    /// Those that never ended, in order of their calls.
    endless: Vec<usize>,
    /// For each value, the first end of a timed write of it.
    first_end: Vec<Moment>,
    /// For each value, a moment after which writes that have all ended can have left it.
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

    /// Finds the earliest path of writes to each value (Dijkstra 1959, with moments as distances), and when all its writes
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

    /// Whether writes that ended before this moment can have left the value.
    pub(super) fn is_settled_at(&self, value: Symbol, moment: Moment) -> bool {
        self.settled[value as usize] < moment
    }

    /// Whether a write of the value ended before this moment, although the value is not settled by then.
    pub(super) fn is_open_at(&self, value: Symbol, moment: Moment) -> bool {
        self.first_end[value as usize] < moment && !self.is_settled_at(value, moment)
    }
}
