//! Under last-writer-wins, finds the timestamps that may be gone although the final state has no greater one.
//!
//! A write replaces what its context covers, even if its coordinator had not seen those versions and chose a lower
//! timestamp. Example: a write with timestamp 20 loses to one with 30, which a write with 10 then replaces through its
//! context. The final timestamp is 10, and nothing was wrongly lost.
//!
//! If a context covers a dot that no response claims, and the key has a write whose dot is unknown, that write may have
//! created it, with any timestamp.
//!
//! The checks for lost writes use this to avoid false alarms. A *dot* such as a:2 names one write by an *actor* (a writer in
//! the store) and its counter. A *clock* is a version vector, and *covers* each actor's dots up to its counter. A write's
//! *context* is the clock that the client sent with it, to say which versions it replaces.

use std::collections::HashMap;

use rustc_hash::FxHashMap;

use crate::collections::counter_search::upto;
use crate::collections::index_sort::IndexSort;
use crate::history::version_index::{ActorId, Dot, OpId, Stamp, VersionIndex};

/// The greatest timestamp that may have won over others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::convergence) enum Newest<'h> {
    Of(Stamp<'h>),
    /// Any timestamp may have won.
    Unknown,
}

impl<'h> Newest<'h> {
    pub(in crate::convergence) fn of(stamp: Option<Stamp<'h>>) -> Self {
        stamp.map_or(Self::Unknown, Self::Of)
    }

    /// Whether this timestamp may have won over a write with `stamp`. True if either is unknown.
    pub(in crate::convergence) fn may_beat(self, stamp: Option<Stamp<'_>>) -> bool {
        match (self, stamp) {
            (Self::Of(own), Some(stamp)) => own >= stamp,
            _ => true,
        }
    }
}

/// One acknowledged write's counter in its actor's sequence, with the count and the greatest timestamp of the writes up to
/// it.
#[derive(Debug, Clone, Copy)]
struct Known<'h> {
    counter: u64,
    /// How many counters up to this one are claimed.
    number: u64,
    /// The greatest timestamp of the actor's writes up to this counter.
    newest: Newest<'h>,
}

/// The timestamps of one key's versions, indexed to find the greatest that a clock covers.
#[derive(Debug)]
pub(in crate::convergence) struct CoveredStamps<'h> {
    /// Each actor's acknowledged writes, sorted by counter.
    lines: FxHashMap<ActorId, Vec<Known<'h>>>,
    /// Whether the key has a write, not failed, whose dot is unknown.
    nameless: bool,
}

impl<'h> CoveredStamps<'h> {
    pub(in crate::convergence) fn new(index: &VersionIndex<'h>, key_ops: &[OpId]) -> Self {
        let mut outdone = Self { lines: HashMap::default(), nameless: false };
        for &op_id in key_ops {
            let entry = index.entry_at(op_id);
            let dot = index.own_dot(op_id).filter(|dot| dot.counter > 0);
            outdone.nameless |= entry.may_write() && dot.is_none();
            if let Some(dot) = dot {
                let known = Known { counter: dot.counter, number: 1, newest: Newest::of(entry.stamp) };
                outdone.lines.entry(dot.actor).or_default().push(known);
            }
        }
        for line in outdone.lines.values_mut() {
            line.index_sort_by_key(|known| known.counter);
            for at in 1..line.len() {
                let before = line[at - 1];
                line[at].number = before.number + u64::from(before.counter != line[at].counter);
                line[at].newest = line[at].newest.max(before.newest);
            }
        }
        outdone
    }

    /// The greatest timestamp of the writes that `clock` covers, or `None` if it covers no write. `Unknown` if one of them has no
    /// timestamp, or if the clock covers an unclaimed dot and the key has a write whose dot is unknown.
    pub(in crate::convergence) fn newest(&self, clock: &[Dot]) -> Option<Newest<'h>> {
        clock.iter().filter(|dot| dot.counter > 0).filter_map(|&dot| self.newest_of(dot)).max()
    }

    fn newest_of(&self, dot: Dot) -> Option<Newest<'h>> {
        let line = self.lines.get(&dot.actor).map_or(&[][..], Vec::as_slice);
        let last = upto(line, dot.counter, |known| known.counter).checked_sub(1).map(|last| line[last]);
        let is_whole = last.is_some_and(|last| last.number == dot.counter);
        if self.nameless && !is_whole { Some(Newest::Unknown) } else { last.map(|last| last.newest) }
    }
}
