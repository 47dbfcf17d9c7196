//! The order of the appends to each list, and what follows from it.
//!
//! A read of a list shows every append before it, in order. So the longest read of a key has its versions, and every
//! other read of it must be a beginning of that one. What no read shows was appended after all that was shown, in an order
//! that nobody can tell and that nobody's answer depends on.
//!
//! What a transaction appended itself and then read is no version: others may have come between the two before it ended.
//!
//! Of a long list reads show the end only, and what they show is pieced together. Where a place is in none of them, an append that
//! nobody saw may stand there as well as at the end, so that nothing is concluded from it.
//!
//! Where reads contradict each other there is no order, and nothing is concluded from it: that is the finding.

use rustc_hash::{FxHashMap, FxHashSet};

use super::group_edges::everybody_else;
use crate::history::Outcome;
use crate::transactions::direct_anomalies::{Oddity, written_again};
use crate::transactions::graph::{Edges, Relation};
use crate::transactions::observations::{NONE, Reading};

/// So many elements in a row are skipped that are duplicates, or that nobody appended.
const SKIPPED: usize = 64;

/// The versions of all lists.
pub(crate) struct Lists {
    /// Where the versions of each key begin in `order`, and where the last one's end.
    starts: Vec<u32>,
    /// The writes that the longest reads show; [`NONE`] for an element that nobody appended, and for a repetition.
    order: Vec<u32>,
    /// The place of each write among its key's versions; [`NONE`] if no read shows it.
    places: Vec<u32>,
    /// The longest read of each key.
    longest: Vec<u32>,
    /// Keys of which nothing is concluded.
    unclear: Vec<bool>,
    /// Keys to which somebody appended one value twice, so that nobody knows who appended what.
    repeated: FxHashSet<u32>,
    /// Of each key of which some read shows the end only: a read that shows the element at each place; [`NONE`] where none does.
    pieces: FxHashMap<u32, Vec<u32>>,
    /// Keys with places that no read shows.
    gaps: FxHashSet<u32>,
}

impl Lists {
    /// Finds the versions, and tells what contradicts them. Linear in what was read.
    pub(crate) fn new(reading: &Reading<'_, '_>, odd: &mut Vec<Oddity>) -> Self {
        let keys = reading.keys.len();
        let mut lists = Self {
            starts: Vec::with_capacity(keys + 1),
            order: Vec::new(),
            places: vec![NONE; reading.writes.len()],
            longest: vec![NONE; keys],
            unclear: vec![false; keys],
            repeated: reading.repeated.iter().map(|&(one, _)| reading.writes[one as usize].key).collect(),
            pieces: FxHashMap::default(),
            gaps: FxHashSet::default(),
        };
        for (read, at) in reading.reads.iter().zip(0..) {
            let longest = &mut lists.longest[read.key as usize];
            let length = |at: u32| reading.reads[at as usize].length();
            if *longest == NONE || length(*longest) < read.length() {
                *longest = at;
            }
        }
        if !reading.partial.is_empty() {
            lists.piece_together(reading, odd);
        }
        for &key in &lists.repeated {
            lists.unclear[key as usize] = true;
        }
        for key in 0..keys as u32 {
            lists.starts.push(lists.order.len() as u32);
            lists.enlist(reading, key, odd);
        }
        lists.starts.push(lists.order.len() as u32);
        for key in written_again(reading, odd) {
            lists.repeated.insert(key);
            lists.unclear[key as usize] = true;
        }
        lists.compare(reading, odd);
        lists.own_orders(reading, odd);
        lists
    }

    /// Finds a read for each place of the lists that are not shown whole. Linear in what is shown.
    fn piece_together(&mut self, reading: &Reading<'_, '_>, odd: &mut Vec<Oddity>) {
        for (read, at) in reading.reads.iter().zip(0..) {
            if !reading.partial.contains(&read.key) {
                continue;
            }
            let longest = &reading.reads[self.longest[read.key as usize] as usize];
            let shown = self.pieces.entry(read.key).or_insert_with(|| vec![NONE; longest.length()]);
            for (&element, place) in reading.others(read).iter().zip(read.skipped..) {
                let other = &mut shown[place as usize];
                if *other == NONE {
                    *other = at;
                } else if reading.element(&reading.reads[*other as usize], place) != element {
                    odd.push(Oddity::Incompatible { read: at, longest: *other, place });
                    self.unclear[read.key as usize] = true;
                    break;
                }
            }
        }
        let has_gaps = |(key, shown): (&u32, &Vec<u32>)| shown.contains(&NONE).then_some(*key);
        self.gaps = self.pieces.iter().filter_map(has_gaps).collect();
    }

    /// A read that shows the element at a place of a key; [`NONE`] if there is none.
    pub(crate) fn shown_by(&self, key: u32, place: u32) -> u32 {
        match self.pieces.get(&key) {
            Some(pieces) => pieces.get(place as usize).copied().unwrap_or(NONE),
            None => self.longest[key as usize],
        }
    }

    /// Takes the versions of a key from its longest read, or from all that show a part of it.
    fn enlist(&mut self, reading: &Reading<'_, '_>, key: u32, odd: &mut Vec<Oddity>) {
        let longest = self.longest[key as usize];
        if longest == NONE {
            return;
        }
        // What the past wrote stands before all that was appended after it.
        let mut is_past = reading.past.until.is_some();
        for place in 0..reading.reads[longest as usize].length() as u32 {
            let read = self.shown_by(key, place);
            if read == NONE {
                self.order.push(NONE);
                continue;
            }
            let write = reading.writer(key, reading.element(&reading.reads[read as usize], place));
            match write {
                None if is_past => {}
                None => odd.push(Oddity::Phantom { read, place }),
                Some(write) if self.repeated.contains(&key) => self.places[write as usize] = place,
                Some(write) if self.places[write as usize] != NONE => {
                    let first = self.places[write as usize];
                    odd.push(Oddity::Duplicate {
                        write,
                        read,
                        place,
                        earlier: self.shown_by(key, first),
                        first,
                    });
                    self.order.push(NONE);
                    continue;
                }
                Some(write) => {
                    self.places[write as usize] = place;
                    let writer = reading.operation(reading.writes[write as usize].by);
                    is_past &=
                        reading.past.open || reading.past.until.is_some_and(|until| writer.call < until);
                    if writer.outcome() == Outcome::Fail {
                        odd.push(Oddity::Aborted { read, write });
                    }
                }
            }
            self.order.push(write.unwrap_or(NONE));
        }
    }

    /// Holds every read against the longest one of its key.
    fn compare(&mut self, reading: &Reading<'_, '_>, odd: &mut Vec<Oddity>) {
        for (read, at) in reading.reads.iter().zip(0..) {
            let longest = self.longest[read.key as usize];
            let seen = reading.others(read);
            // Others were compared when they were pieced together, but for what the reader had appended itself.
            let is_whole = !self.pieces.contains_key(&read.key);
            let all = reading.others(&reading.reads[longest as usize]);
            if is_whole && seen != &all[..seen.len()] {
                let place = seen.iter().zip(all).take_while(|(one, other)| one == other).count() as u32;
                odd.push(Oddity::Incompatible { read: at, longest, place });
                self.unclear[read.key as usize] = true;
                continue;
            }
            self.after_the_others(reading, at, odd);
            if !is_whole && self.unclear[read.key as usize] {
                continue;
            }
            let last = read.length().checked_sub(1).map_or(NONE, |last| self.versions(read.key)[last]);
            if last == NONE
                || self.repeated.contains(&read.key)
                || reading.writes[last as usize].is_last
                || reading.writes[last as usize].by == read.by
            {
                continue;
            }
            let next =
                reading.next_write(last).filter(|&next| self.places[next as usize] as usize >= read.length());
            odd.extend(next.map(|next| Oddity::Intermediate { read: at, write: last, next }));
        }
    }

    /// What a reader saw of a list before its own appends must stand there before them for everybody.
    fn after_the_others(&mut self, reading: &Reading<'_, '_>, at: u32, odd: &mut Vec<Oddity>) {
        let read = &reading.reads[at as usize];
        let own =
            reading.writes_of(read.by).filter(|(write, _)| write.key == read.key).take(read.own as usize);
        let own = own.zip(read.length() as u32..);
        // A lost append may have been removed from them.
        for ((_, write), place) in
            own.filter(|&((write, _), place)| reading.element(read, place) == write.value)
        {
            if self.places[write as usize] < read.length() as u32 && !self.repeated.contains(&read.key) {
                let first = self.places[write as usize];
                odd.push(Oddity::Duplicate {
                    write,
                    read: at,
                    place,
                    earlier: self.shown_by(read.key, first),
                    first,
                });
                self.unclear[read.key as usize] = true;
                return;
            }
        }
    }

    /// A transaction appends its elements one after the other, and they must stand so.
    fn own_orders(&mut self, reading: &Reading<'_, '_>, odd: &mut Vec<Oddity>) {
        for (write, at) in reading.writes.iter().zip(0_u32..) {
            let place = self.places[at as usize];
            if place == NONE || self.unclear[write.key as usize] {
                continue;
            }
            if write.before != NONE
                && self.places[write.before as usize] > place
                && !self.may_be_unseen(write.key, write.before)
            {
                odd.push(Oddity::Reordered { write: at, read: self.shown_by(write.key, place) });
                self.unclear[write.key as usize] = true;
            }
            let was_read =
                write.after != NONE && reading.reads[write.after as usize].length() > place as usize;
            if was_read {
                odd.push(Oddity::Future { read: write.after, write: at });
            }
        }
    }

    /// The versions of a key: writes, or [`NONE`].
    fn versions(&self, key: u32) -> &[u32] {
        &self.order[self.starts[key as usize] as usize..self.starts[key as usize + 1] as usize]
    }

    /// The writes that were read.
    pub(crate) fn shown(&self) -> impl Iterator<Item = u32> {
        self.order.iter().copied().filter(|&write| write != NONE)
    }

    /// Whether a write that no read shows may stand before some that are shown.
    pub(crate) fn may_be_unseen(&self, key: u32, write: u32) -> bool {
        self.place(write) == NONE && self.gaps.contains(&key)
    }

    /// The first key with places that no read shows, though all reads of it agree.
    pub(crate) fn gap(&self) -> Option<u32> {
        self.gaps.iter().copied().filter(|&key| self.is_clear(key)).min()
    }

    /// The place of a write among the versions that were read; [`NONE`] comes after them all.
    pub(crate) fn place(&self, write: u32) -> u32 {
        self.places[write as usize]
    }

    /// Whether anything can be concluded from the versions of a key.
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

    /// The first write among some versions of a key. `Some(NONE)` if there is none, and `None` if that is unknown.
    fn first_write<'v>(
        &self,
        reading: &Reading<'_, '_>,
        key: u32,
        versions: impl Iterator<Item = &'v u32>,
    ) -> Option<u32> {
        for (skipped, &write) in versions.enumerate() {
            if write != NONE {
                return Some(write);
            }
            if skipped == SKIPPED || reading.past.until.is_some() || self.gaps.contains(&key) {
                return None;
            }
        }
        Some(NONE)
    }

    /// The transactions that know most of these keys: who read most of each, who appended the last that this shows, and who
    /// appended what no read shows.
    pub(crate) fn newest(&self, reading: &Reading<'_, '_>, is_wanted: &[bool], count: usize) -> Vec<u32> {
        let mut newest = Vec::new();
        for key in (0..is_wanted.len() as u32).filter(|&key| is_wanted[key as usize]) {
            let shown = self.versions(key).iter().rev().take(count).filter(|&&write| write != NONE);
            newest.extend(shown.map(|&write| reading.writes[write as usize].by));
            let longest = Some(self.longest[key as usize]).filter(|&read| read != NONE);
            newest.extend(longest.map(|read| reading.reads[read as usize].by));
        }
        let is_unread = |(write, at): &(&crate::transactions::observations::Write, usize)| {
            is_wanted[write.key as usize]
                && self.places[*at] == NONE
                && reading.operation(write.by).outcome() != Outcome::Fail
        };
        newest.extend(reading.writes.iter().zip(0..).filter(is_unread).map(|(write, _)| write.by));
        newest
    }

    /// Adds who came before whom. Of each version only the next one counts, since the others follow.
    pub(crate) fn relate(&self, reading: &Reading<'_, '_>, happened: &[bool], edges: &mut Edges) {
        let by = |write: u32| reading.writes[write as usize].by;
        for key in (0..reading.keys.len() as u32).filter(|&key| self.is_clear(key)) {
            let mut known = self.versions(key).iter().filter(|&&write| write != NONE);
            let Some(mut last) = known.next() else { continue };
            for next in known {
                edges.add(by(*last), by(*next), Relation::Write, key);
                last = next;
            }
        }
        let unread = self.unread(reading, happened);
        let everybody = self.come_last(reading, &unread, edges);
        for read in reading.reads.iter().filter(|read| self.is_clear(read.key)) {
            let (versions, seen) = (self.versions(read.key), read.length());
            let last = self.first_write(reading, read.key, versions[..seen].iter().rev());
            if let Some(last) = last.filter(|&last| last != NONE) {
                edges.add(by(last), read.by, Relation::Read, read.key);
            }
            let missed = read.missed();
            match self.first_write(reading, read.key, versions[seen..].iter()) {
                Some(NONE) => everybody.after(edges, read.by, read.key, missed),
                Some(next) => edges.add(read.by, by(next), missed, read.key),
                None => {}
            }
        }
    }

    /// Of each key that has any: transactions that appended to it what no read shows.
    fn unread(&self, reading: &Reading<'_, '_>, happened: &[bool]) -> Vec<(u32, u32)> {
        let is_unread = |(write, at): &(&crate::transactions::observations::Write, usize)| {
            self.places[*at] == NONE
                && happened[write.by as usize]
                && self.is_clear(write.key)
                && !self.gaps.contains(&write.key)
        };
        let unread = reading.writes.iter().zip(0..).filter(is_unread);
        let mut unread: Vec<(u32, u32)> = unread.map(|(write, _)| (write.key, write.by)).collect();
        unread.sort_unstable();
        unread.dedup();
        unread
    }

    /// What no read shows comes after what one does.
    fn come_last(
        &self,
        reading: &Reading<'_, '_>,
        unread: &[(u32, u32)],
        edges: &mut Edges,
    ) -> super::group_edges::Rest {
        for &(key, by) in unread {
            let last = self.first_write(reading, key, self.versions(key).iter().rev());
            if let Some(last) = last.filter(|&last| last != NONE) {
                edges.add(reading.writes[last as usize].by, by, Relation::Write, key);
            }
        }
        everybody_else(reading.keys.len(), unread, edges)
    }
}
