//! Removes the reads and writes that a reported cause explains. That only removes constraints, so a violation among the
//! rest is one of the whole history.
//!
//! The isolation check does this after it reports a cause such as a lost write, and then analyzes the rest again. A read or
//! write is *marked* for removal by `true` at its index.

use super::{NONE, ParsedHistory, Read, Write};
use crate::transactions::observations::step::Objects;
use crate::transactions::observations::writers::Writers;

/// The reads and writes to keep. Each is a pair of its index and the key under which it is kept: its own key, or a copy
/// made by `Selection::copy`.
pub(crate) struct Selection {
    pub(crate) reads: Vec<(u32, u32)>,
    pub(crate) writes: Vec<(u32, u32)>,
    /// See [`ParsedHistory::original`].
    originals: Vec<u32>,
}

impl Selection {
    /// A selection of all reads and writes except the marked ones, each under its own key.
    pub(crate) fn without(parsed: &ParsedHistory<'_>, reads: &[bool], writes: &[bool]) -> Self {
        let all_reads = (0_u32..).zip(parsed.reads.iter().map(|read| read.key));
        let all_writes = (0_u32..).zip(parsed.writes.iter().map(|write| write.key));
        Self {
            reads: all_reads.filter(|&(at, _)| !reads[at as usize]).collect(),
            writes: all_writes.filter(|&(at, _)| !writes[at as usize]).collect(),
            originals: (0..parsed.keys.len() as u32).collect(),
        }
    }

    /// Adds a copy of a key, which has the same name but its own version order. Returns the number of the copy.
    pub(crate) fn copy(&mut self, key: u32) -> u32 {
        self.originals.push(key);
        self.originals.len() as u32 - 1
    }
}

impl ParsedHistory<'_> {
    /// The index of each write by another transaction that `read` returned, with its position in the list (0 for a register).
    pub(crate) fn returned<'r>(&'r self, read: &'r Read) -> impl Iterator<Item = (u32, u32)> {
        let values = match self.objects {
            Objects::Lists => self.elements(read),
            Objects::Registers if read.seen.is_null() => &[],
            Objects::Registers => std::slice::from_ref(&read.seen),
        };
        let writes = values
            .iter()
            .zip(read.skipped..)
            .filter_map(|(&value, position)| Some((self.writer(read.key, value)?, position)));
        writes.filter(|&(write, _)| self.writes[write as usize].by != read.by)
    }

    /// Whether a write may be removed. It must be the write to which reads of its value are attributed, and its
    /// transaction must have no internal anomaly. A write of null is never removed, because it makes reads ambiguous.
    pub(crate) fn is_removable(&self, at: u32) -> bool {
        let write = self.writes[at as usize];
        !write.value.is_null()
            && self.writer(write.key, write.value) == Some(at)
            && self.odd.binary_search_by_key(&write.by, |odd| odd.by).is_err()
    }

    /// Whether `read` returned the value of one of the marked `writes`. In a list, the reader's own earlier appends do not
    /// count.
    pub(crate) fn depends_on(&self, read: &Read, writes: &[bool]) -> bool {
        let values =
            if self.objects == Objects::Lists { self.others(read) } else { std::slice::from_ref(&read.seen) };
        values.iter().any(|&value| self.writer(read.key, value).is_some_and(|write| writes[write as usize]))
    }

    /// The original key, if `key` is a copy made by `Selection::copy`, or else `key` itself.
    pub(crate) fn original(&self, key: u32) -> u32 {
        self.originals.get(key as usize).copied().unwrap_or(key)
    }

    /// Keeps only the selected reads and writes, each under its selected key, and renumbers them. Transactions, keys and values
    /// keep their numbers. A removed read or write still counts as an access to its key, for real-time order per item.
    pub(crate) fn select(&mut self, selection: Selection) {
        let Selection { mut reads, mut writes, originals } = selection;
        reads.sort_unstable();
        writes.sort_unstable();
        let new = |all: &[(u32, u32)], at: u32, key: u32| {
            all.binary_search(&(at, key)).map_or(NONE, |at| at as u32)
        };
        let old_reads =
            self.reads.iter().zip(0..).map(|(read, at)| (read.by, read.key, new(&reads, at, read.key)));
        let old_writes =
            self.writes.iter().zip(0..).map(|(write, at)| (write.by, write.key, new(&writes, at, write.key)));
        let removed = old_reads.chain(old_writes).filter(|&(_, _, at)| at == NONE);
        self.asked.extend(removed.map(|(by, key, _)| (by, key)));
        self.asked.sort_unstable();
        for (&original, key) in originals.iter().zip(0..).skip(self.keys.len()) {
            self.keys.push(self.keys[original as usize]);
            if self.partial.contains(&original) {
                self.partial.insert(key);
            }
        }
        self.originals = originals;

        let (mut writers, mut kept) = (Writers::new(self.operations.len()), Vec::new());
        for &(at, key) in &writes {
            let write = self.writes[at as usize];
            if self.writer(write.key, write.value) == Some(at) {
                writers.set(key, write.value, kept.len() as u32);
            }
            let (before, after) = (new(&writes, write.before, key), new(&reads, write.after, key));
            kept.push(Write { key, before, after, ..write });
        }
        for (one, other) in &mut self.repeated {
            let key = self.writes[*one as usize].key;
            (*one, *other) = (new(&writes, *one, key), new(&writes, *other, key));
        }
        (self.writes, self.writers) = (kept, writers);
        let kept = reads.iter().map(|&(at, key)| {
            let read = self.reads[at as usize];
            let updates = read.updates && self.writes_of(read.by).any(|(write, _)| write.key == key);
            Read { key, updates, ..read }
        });
        self.reads = kept.collect();
    }
}
