//! Removes the reads and writes that a reported cause explains. That only removes constraints, so a violation among the
//! rest is one of the whole history.

use super::{NONE, Read, Reading};
use crate::transactions::step::Objects;
use crate::transactions::writers::Writers;

/// The new index of each item, or [`NONE`] if it is removed.
fn renumbered(is_removed: &[bool]) -> Vec<u32> {
    let mut next = 0..;
    is_removed.iter().map(|&is_removed| if is_removed { NONE } else { next.next().unwrap_or(NONE) }).collect()
}

impl Reading<'_, '_> {
    /// The writes of other transactions that a read returned, each with its position in the list.
    pub(in crate::transactions) fn returned<'r>(
        &'r self,
        read: &'r Read,
    ) -> impl Iterator<Item = (u32, u32)> {
        let values = match self.objects {
            Objects::Lists => self.elements(read),
            Objects::Registers if read.seen.is_null() => &[],
            Objects::Registers => std::slice::from_ref(&read.seen),
        };
        let writes = values
            .iter()
            .zip(read.skipped..)
            .filter_map(|(&value, place)| Some((self.writer(read.key, value)?, place)));
        writes.filter(|&(write, _)| self.writes[write as usize].by != read.by)
    }

    /// Whether reads of its value refer to this write, and no internal anomaly does. A write of null makes reads ambiguous.
    pub(in crate::transactions) fn is_removable(&self, at: u32) -> bool {
        let write = self.writes[at as usize];
        !write.value.is_null()
            && self.writer(write.key, write.value) == Some(at)
            && self.odd.binary_search_by_key(&write.by, |odd| odd.by).is_err()
    }

    /// Whether a read depends on one of the marked writes: another transaction's, or a later one of its own.
    pub(in crate::transactions) fn depends_on(&self, read: &Read, writes: &[bool]) -> bool {
        let values =
            if self.objects == Objects::Lists { self.others(read) } else { std::slice::from_ref(&read.seen) };
        values.iter().any(|&value| self.writer(read.key, value).is_some_and(|write| writes[write as usize]))
    }

    /// Removes the marked reads and writes. Transactions, keys and values keep their numbers.
    pub(in crate::transactions) fn remove(&mut self, reads: &[bool], writes: &[bool]) {
        let (new_reads, new_writes) = (renumbered(reads), renumbered(writes));
        let new = |indexes: &[u32], old: u32| indexes.get(old as usize).copied().unwrap_or(NONE);
        let mut writers = Writers::new(self.operations.len());
        let mut kept = Vec::new();
        for (write, at) in self.writes.iter().zip(0..) {
            if writes[at as usize] {
                self.asked.push((write.by, write.key));
                continue;
            }
            if self.writer(write.key, write.value) == Some(at) {
                writers.set(write.key, write.value, new(&new_writes, at));
            }
            let (before, after) = (new(&new_writes, write.before), new(&new_reads, write.after));
            kept.push(super::Write { before, after, ..*write });
        }
        (self.writes, self.writers) = (kept, writers);
        self.repeated
            .iter_mut()
            .for_each(|(one, other)| (*one, *other) = (new(&new_writes, *one), new(&new_writes, *other)));
        for (mut read, &is_removed) in std::mem::take(&mut self.reads).into_iter().zip(reads) {
            if is_removed {
                self.asked.push((read.by, read.key));
            } else {
                read.updates &= self.writes_of(read.by).any(|(write, _)| write.key == read.key);
                self.reads.push(read);
            }
        }
        self.asked.sort_unstable();
    }
}
