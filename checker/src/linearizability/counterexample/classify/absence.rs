//! Records what a register's responses show about a missed write, so that lag can be distinguished from a loss.
//!
//! This is part of naming a register's linearizability violation. A *shape* is the pattern that the minimal counterexample
//! shows. In a *reversion*, an old value reappeared and persisted. An *entry* is an operation that constrains the order.

use rustc_hash::FxHashMap;

use super::{Classifier, Reappearance, Shape};
use crate::finding::absence::{Absence, Course};
use crate::linearizability::register::object::{Action, Entry, Object};
use crate::specification::register::{ABSENT, Symbol};

/// How many of the writes that follow a read's value are searched for a write that the read misses.
const SUCCESSORS: usize = 16;

impl Classifier<'_, '_> {
    /// Describes the write that the responses missed, and for how long: temporarily for a stale read, or to the end for a
    /// reversion. `None` for any other shape, if another cause fits the stale read too, or if no read missed the write.
    pub(super) fn absence(&self, shape: &Shape) -> Option<Absence> {
        match shape {
            Shape::Stale(stale) if stale.also.is_empty() => self.temporary_absence(&stale.back),
            Shape::Reversion(reversion) => self.lasting_absence(&reversion.back),
            _ => None,
        }
    }

    fn temporary_absence(&self, back: &Reappearance) -> Option<Absence> {
        let last_miss = self.aftermath(back).temporary.into_iter().rfind(|&at| self.is_read(at))?;
        let missed = self.first_overwrite(back);
        Some(Absence::temporary(&self.object.ops[missed.op], &self.object.ops[self.entry(last_miss).op]))
    }

    fn lasting_absence(&self, back: &Reappearance) -> Option<Absence> {
        let aftermath = self.aftermath(back);
        let missed = self.first_overwrite(back);

        let last_seen = aftermath.newer.iter().filter_map(|entry| entry.ret).max();
        let was_seen = last_seen > Some(missed.call);
        let are_reads = aftermath.lasting.iter().chain([&back.seer]).all(|&at| self.is_read(at));
        let is_old_state = are_reads && self.acted_on_old(back, last_seen).is_none();

        // Earlier findings may have excluded some of the last reads.
        let is_miss = |entry: &&Entry| {
            matches!(entry.action, Action::Read(_)) && Some(entry.call) > last_seen && missed.precedes(entry)
        };
        let misses = self.recorded.entries.iter().filter(is_miss).map(|entry| &self.recorded.ops[entry.op]);
        let absence =
            Absence::lasting(Course::lasting(is_old_state, was_seen), &self.object.ops[missed.op], misses)?;
        Some(Absence { lag_ns: longest_lag_ns(self.recorded), ..absence })
    }

    /// For an old value that was seen again after a newer one (`back`), the first entry to complete that shows the old value to
    /// be gone: a write over it, or else the entry that showed the newer value.
    fn first_overwrite(&self, back: &Reappearance) -> &Entry {
        let newer = self.entry(back.newer);
        let overwrites = self.overwrites(back).map(|at| self.entry(at));
        overwrites.filter(|write| write.ret < newer.ret).min_by_key(|write| write.ret).unwrap_or(newer)
    }
}

/// The longest time, in nanoseconds, for which a read missed a write that was not lost: a later read returns that write or a
/// later one. Only reads of the initial absence or of a value with a single writer count. `None` if no read lagged in this way.
fn longest_lag_ns(object: &Object<'_>) -> Option<u64> {
    let writes: Vec<&Entry> = object.entries.iter().filter(|entry| entry.action.wrote().is_some()).collect();
    let mut writers: FxHashMap<Symbol, Vec<&Entry>> = FxHashMap::default();
    for (&write, value) in writes.iter().filter_map(|write| Some((write, write.action.wrote()?))) {
        writers.entry(value).or_default().push(write);
    }

    let mut longest_ns = None;
    // The last invocation among the writes that the later reads show.
    let mut newest_shown = None;
    for read in object.entries.iter().rev() {
        let Action::Read(value) = read.action else { continue };
        let writer = match writers.get(&value).map(Vec::as_slice) {
            None if value == ABSENT => None,
            Some(&[writer]) if value != ABSENT => Some(writer),
            _ => continue,
        };

        let later = &writes[writes.partition_point(|write| writer.is_some_and(|own| !own.precedes(write)))..];
        let mut due = later.iter().take(SUCCESSORS).filter(|write| write.precedes(read));
        if let Some(missed) = due.next().filter(|missed| Some(missed.call) <= newest_shown) {
            longest_ns =
                longest_ns.max(Absence::temporary(&object.ops[missed.op], &object.ops[read.op]).lag_ns);
        }
        newest_shown = newest_shown.max(writer.map(|writer| writer.call));
    }
    longest_ns
}
