//! Infers the order of the appends to each list, and the dependencies that follow from it.
//!
//! A read returns all earlier appends in order. So the longest read of a key gives its version order, and every other
//! read must be a prefix of it. Appends that no read returns follow all others, in an order that no result depends on.
//!
//! Example: reads return `[1]` and `[1, 2]`, and 3 is never read. The order is 1, 2, 3, and the first read precedes the
//! append of 2. A third read of `[2, 1]` would contradict the second: that is reported, and the key gets no order.
//!
//! A transaction's read of its own appends does not order them, since others may commit appends before it does.
//!
//! Abbreviated reads are combined by position. If no read covers some position, an unread append may be there or at the
//! end, so nothing is inferred from it.
//!
//! This is part of the isolation check. An *abbreviated* read returns only a list's length and its last elements. A *phantom*
//! element has no known write. `odd` collects the anomalies that need no cycle, and `happened` says for each transaction
//! whether it committed.

use rustc_hash::{FxHashMap, FxHashSet};

use super::group_edges::join_groups;
use crate::history::Outcome;
use crate::transactions::direct_anomalies::{DirectAnomaly, written_again};
use crate::transactions::graph::{Edges, Relation};
use crate::transactions::observations::{NONE, ParsedHistory, Write};

/// The most consecutive duplicate or phantom elements that are skipped to find a version.
const SKIPPED: usize = 64;

pub(crate) struct Lists {
    /// The offset of each key's versions in `order`, followed by its length.
    starts: Vec<u32>,
    /// The writes in the longest reads. [`NONE`] for a phantom or duplicate element.
    order: Vec<u32>,
    /// The position of each write among its key's versions. [`NONE`] if it was never read.
    positions: Vec<u32>,
    /// For each key, the index of its longest read, or `NONE`.
    longest: Vec<u32>,
    /// The keys without a version order.
    unclear: Vec<bool>,
    /// The keys to which a value was appended twice, so that it does not identify its writer.
    repeated: FxHashSet<u32>,
    /// For each key with abbreviated reads, a read that covers each position, or [`NONE`].
    pieces: FxHashMap<u32, Vec<u32>>,
    /// The keys with positions that no read covers.
    gaps: FxHashSet<u32>,
}

impl Lists {
    /// Infers the version order, and adds its contradictions to `odd`. Linear in the size of the reads.
    pub(crate) fn new(parsed: &ParsedHistory<'_>, odd: &mut Vec<DirectAnomaly>) -> Self {
        let keys = parsed.keys.len();
        let mut lists = Self {
            starts: Vec::with_capacity(keys + 1),
            order: Vec::new(),
            positions: vec![NONE; parsed.writes.len()],
            longest: vec![NONE; keys],
            unclear: vec![false; keys],
            repeated: parsed.repeated.iter().map(|&(one, _)| parsed.writes[one as usize].key).collect(),
            pieces: FxHashMap::default(),
            gaps: FxHashSet::default(),
        };
        for (read, at) in parsed.reads.iter().zip(0..) {
            let longest = &mut lists.longest[read.key as usize];
            let length = |at: u32| parsed.reads[at as usize].length();
            if *longest == NONE || length(*longest) < read.length() {
                *longest = at;
            }
        }
        if !parsed.partial.is_empty() {
            lists.piece_together(parsed, odd);
        }
        for &key in &lists.repeated {
            lists.unclear[key as usize] = true;
        }
        for key in 0..keys as u32 {
            lists.starts.push(lists.order.len() as u32);
            lists.enlist(parsed, key, odd);
        }
        lists.starts.push(lists.order.len() as u32);
        for key in written_again(parsed, odd) {
            lists.repeated.insert(key);
            lists.unclear[key as usize] = true;
        }
        lists.compare(parsed, odd);
        lists.own_orders(parsed, odd);
        lists
    }

    /// For each list with abbreviated reads, records the first read that covers each position, and whether some position is in
    /// none. Adds reads that disagree at a position to `odd`, which leaves their key without a version order. Linear in the
    /// size of those reads.
    fn piece_together(&mut self, parsed: &ParsedHistory<'_>, odd: &mut Vec<DirectAnomaly>) {
        for (read, at) in parsed.reads.iter().zip(0..) {
            if !parsed.partial.contains(&read.key) {
                continue;
            }
            let longest = &parsed.reads[self.longest[read.key as usize] as usize];
            let shown = self.pieces.entry(read.key).or_insert_with(|| vec![NONE; longest.length()]);
            for (&element, position) in parsed.others(read).iter().zip(read.skipped..) {
                let other = &mut shown[position as usize];
                if *other == NONE {
                    *other = at;
                } else if parsed.element(&parsed.reads[*other as usize], position) != element {
                    odd.push(DirectAnomaly::Incompatible { read: at, longest: *other, position });
                    self.unclear[read.key as usize] = true;
                    break;
                }
            }
        }
        let has_gaps = |(key, shown): (&u32, &Vec<u32>)| shown.contains(&NONE).then_some(*key);
        self.gaps = self.pieces.iter().filter_map(has_gaps).collect();
    }

    /// The index of a read that covers `position` of the list `key`, or [`NONE`]. If no read of it is abbreviated, that
    /// is its longest read, whatever the position.
    pub(crate) fn shown_by(&self, key: u32, position: u32) -> u32 {
        match self.pieces.get(&key) {
            Some(pieces) => pieces.get(position as usize).copied().unwrap_or(NONE),
            None => self.longest[key as usize],
        }
    }

    /// Records the version order of `key` from its longest read, or from its abbreviated reads. Adds its phantom, duplicate and
    /// aborted elements to `odd`. Keys must be passed in ascending order.
    fn enlist(&mut self, parsed: &ParsedHistory<'_>, key: u32, odd: &mut Vec<DirectAnomaly>) {
        let longest = self.longest[key as usize];
        if longest == NONE {
            return;
        }
        for position in 0..parsed.reads[longest as usize].length() as u32 {
            let read = self.shown_by(key, position);
            if read == NONE {
                self.order.push(NONE);
                continue;
            }
            let write = parsed.writer(key, parsed.element(&parsed.reads[read as usize], position));
            match write {
                None => odd.push(DirectAnomaly::Phantom { read, position }),
                Some(write) if self.repeated.contains(&key) => self.positions[write as usize] = position,
                Some(write) if self.positions[write as usize] != NONE => {
                    odd.push(self.duplicate(key, write, read, position));
                    self.order.push(NONE);
                    continue;
                }
                Some(write) => {
                    self.positions[write as usize] = position;
                    let writer = parsed.operation(parsed.writes[write as usize].by);
                    if writer.outcome() == Outcome::Fail {
                        odd.push(DirectAnomaly::Aborted { read, write });
                    }
                }
            }
            self.order.push(write.unwrap_or(NONE));
        }
    }

    /// The anomaly of a read that shows a write at `position` although it already has another one.
    fn duplicate(&self, key: u32, write: u32, read: u32, position: u32) -> DirectAnomaly {
        let first = self.positions[write as usize];
        DirectAnomaly::Duplicate { write, read, position, earlier: self.shown_by(key, first), first }
    }

    /// Compares every read with the longest one of its key. Adds to `odd` the reads that are not a prefix of it, which leaves
    /// the key without a version order, those that repeat their own append, and those that end amid another transaction's
    /// appends.
    fn compare(&mut self, parsed: &ParsedHistory<'_>, odd: &mut Vec<DirectAnomaly>) {
        for (read, at) in parsed.reads.iter().zip(0..) {
            let longest = self.longest[read.key as usize];
            let seen = parsed.others(read);
            // `piece_together` has compared the other reads, except for their readers' own appends.
            let is_whole = !self.pieces.contains_key(&read.key);
            let all = parsed.others(&parsed.reads[longest as usize]);
            if is_whole && seen != &all[..seen.len()] {
                let position = seen.iter().zip(all).take_while(|(one, other)| one == other).count() as u32;
                odd.push(DirectAnomaly::Incompatible { read: at, longest, position });
                self.unclear[read.key as usize] = true;
                continue;
            }
            self.after_the_others(parsed, at, odd);
            if !is_whole && self.unclear[read.key as usize] {
                continue;
            }
            let last = read.length().checked_sub(1).map_or(NONE, |last| self.versions(read.key)[last]);
            if last == NONE
                || self.repeated.contains(&read.key)
                || parsed.writes[last as usize].is_last
                || parsed.writes[last as usize].by == read.by
            {
                continue;
            }
            let next = parsed
                .next_write(last)
                .filter(|&next| self.positions[next as usize] as usize >= read.length());
            odd.extend(next.map(|next| DirectAnomaly::Intermediate { read: at, write: last, next }));
        }
    }

    /// Checks that the reader's own appends in read `at` are not also placed among the other elements that it read. If one is,
    /// adds a duplicate to `odd` and marks the key as having no version order.
    fn after_the_others(&mut self, parsed: &ParsedHistory<'_>, at: u32, odd: &mut Vec<DirectAnomaly>) {
        let read = &parsed.reads[at as usize];
        let own =
            parsed.writes_of(read.by).filter(|(write, _)| write.key == read.key).take(read.own as usize);
        let own = own.zip(read.length() as u32..);
        // Skip own appends that do not match the element at their position: a lost append may have been removed from
        // the history.
        for ((_, write), position) in
            own.filter(|&((write, _), position)| parsed.element(read, position) == write.value)
        {
            if self.positions[write as usize] < read.length() as u32 && !self.repeated.contains(&read.key) {
                odd.push(self.duplicate(read.key, write, at, position));
                self.unclear[read.key as usize] = true;
                return;
            }
        }
    }

    /// Adds to `odd` the appends that appear out of their transaction's step order, which leaves their key without a version
    /// order, and those that their own transaction read before making them.
    fn own_orders(&mut self, parsed: &ParsedHistory<'_>, odd: &mut Vec<DirectAnomaly>) {
        for (write, at) in parsed.writes.iter().zip(0_u32..) {
            let position = self.positions[at as usize];
            if position == NONE || self.unclear[write.key as usize] {
                continue;
            }
            if write.before != NONE
                && self.positions[write.before as usize] > position
                && !self.may_be_unseen(write.key, write.before)
            {
                odd.push(DirectAnomaly::Reordered { write: at, read: self.shown_by(write.key, position) });
                self.unclear[write.key as usize] = true;
            }
            let was_read =
                write.after != NONE && parsed.reads[write.after as usize].length() > position as usize;
            if was_read {
                odd.push(DirectAnomaly::Future { read: write.after, write: at });
            }
        }
    }

    /// The version order of a key, as indexes of writes. [`NONE`] marks a position without a known write.
    fn versions(&self, key: u32) -> &[u32] {
        &self.order[self.starts[key as usize] as usize..self.starts[key as usize + 1] as usize]
    }

    /// The indexes of the appends that have a position in some key's version order, because a read returned them.
    pub(crate) fn shown(&self) -> impl Iterator<Item = u32> {
        self.order.iter().copied().filter(|&write| write != NONE)
    }

    /// Whether no read returned `write`, and the list `key` has positions that no read covers, so that the write may be at one.
    pub(crate) fn may_be_unseen(&self, key: u32, write: u32) -> bool {
        self.position(write) == NONE && self.gaps.contains(&key)
    }

    /// The lowest key whose reads agree but leave some position uncovered.
    pub(crate) fn gap(&self) -> Option<u32> {
        self.gaps.iter().copied().filter(|&key| self.is_clear(key)).min()
    }

    /// The position of a write in its key's version order, or [`NONE`], which is greater than any position, if no read shows
    /// it.
    pub(crate) fn position(&self, write: u32) -> u32 {
        self.positions[write as usize]
    }

    /// The write at a position among a key's versions, if a read shows it.
    pub(crate) fn write_at(&self, key: u32, position: usize) -> Option<u32> {
        let versions =
            &self.order[self.starts[key as usize] as usize..self.starts[key as usize + 1] as usize];
        versions.get(position).copied().filter(|&write| write != NONE)
    }

    /// Whether a key has a version order.
    pub(crate) fn is_clear(&self, key: u32) -> bool {
        !self.unclear[key as usize]
    }

    /// Whether some positions of a key appear in no read.
    pub(crate) fn has_gaps(&self, key: u32) -> bool {
        self.gaps.contains(&key)
    }

    /// Whether some value of a key has several writers.
    pub(crate) fn is_ambiguous(&self, key: u32) -> bool {
        self.repeated.contains(&key)
    }

    /// The first version in `versions` that is a write, skipping phantom and duplicate elements. Returns `Some(NONE)`
    /// if there is no write, and `None` if a skipped position may hide one or too many were skipped.
    fn first_write<'v>(&self, key: u32, versions: impl Iterator<Item = &'v u32>) -> Option<u32> {
        for (skipped, &write) in versions.enumerate() {
            if write != NONE {
                return Some(write);
            }
            if skipped == SKIPPED || self.gaps.contains(&key) {
                return None;
            }
        }
        Some(NONE)
    }

    /// Adds to `edges` the write-write, write-read and read-write dependencies of the keys that have a version order. Each
    /// version needs an edge only to the next one, since the others follow transitively.
    pub(crate) fn relate(&self, parsed: &ParsedHistory<'_>, happened: &[bool], edges: &mut Edges) {
        let by = |write: u32| parsed.writes[write as usize].by;
        for key in (0..parsed.keys.len() as u32).filter(|&key| self.is_clear(key)) {
            let mut known = self.versions(key).iter().filter(|&&write| write != NONE);
            let Some(mut last) = known.next() else { continue };
            for next in known {
                edges.add(by(*last), by(*next), Relation::Write, key);
                last = next;
            }
        }
        let unread = self.unread(parsed, happened);
        // The unread appends follow the last one that was read.
        for &(key, writer) in &unread {
            let last = self.first_write(key, self.versions(key).iter().rev());
            if let Some(last) = last.filter(|&last| last != NONE) {
                edges.add(by(last), writer, Relation::Write, key);
            }
        }
        let unordered = join_groups(parsed.keys.len(), &unread, edges);
        for read in parsed.reads.iter().filter(|read| self.is_clear(read.key)) {
            let (versions, seen) = (self.versions(read.key), read.length());
            let last = self.first_write(read.key, versions[..seen].iter().rev());
            if let Some(last) = last.filter(|&last| last != NONE) {
                edges.add(by(last), read.by, Relation::Read, read.key);
            }
            let missed = read.missed();
            match self.first_write(read.key, versions[seen..].iter()) {
                Some(NONE) => unordered.after(edges, read.by, read.key, missed),
                Some(next) => edges.add(read.by, by(next), missed, read.key),
                None => {}
            }
        }
    }

    /// The key and transaction of each committed append that was never read, sorted and without duplicates. Skips keys without
    /// a version order, and those with positions that no read covers.
    fn unread(&self, parsed: &ParsedHistory<'_>, happened: &[bool]) -> Vec<(u32, u32)> {
        let is_unread = |(write, at): &(&Write, usize)| {
            self.positions[*at] == NONE
                && happened[write.by as usize]
                && self.is_clear(write.key)
                && !self.gaps.contains(&write.key)
        };
        let unread = parsed.writes.iter().zip(0..).filter(is_unread);
        let mut unread: Vec<(u32, u32)> = unread.map(|(write, _)| (write.key, write.by)).collect();
        unread.sort_unstable();
        unread.dedup();
        unread
    }
}
