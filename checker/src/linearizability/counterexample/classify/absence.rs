//! Records what a register's responses show about a missed write, so that lag can be told from a loss.

use super::{Case, Reappearance, Shape};
use crate::finding::absence::{Absence, Course};
use crate::linearizability::register::object::{Action, Entry};

impl Case<'_, '_> {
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
        Absence::lasting(Course::lasting(is_old_state, was_seen), &self.object.ops[missed.op], misses)
    }

    /// The first operation to complete that shows the old value to be gone.
    fn first_overwrite(&self, back: &Reappearance) -> &Entry {
        let newer = self.entry(back.newer);
        let overwrites = self.overwrites(back).map(|at| self.entry(at));
        overwrites.filter(|write| write.ret < newer.ret).min_by_key(|write| write.ret).unwrap_or(newer)
    }
}
