//! Finds the writes that disappeared: a read missed them, and no read returned them from then on.
//!
//! Such a write is *lost* if staleness cannot explain that: two transactions missed it and nothing overwrote it, or a later
//! write took its place. This only names violations. Whether there is one is decided by the dependency graph.

use rustc_hash::FxHashMap;

use super::atom::Atom;
use super::lists::Lists;
use super::reading::{NONE, Read, Reading};
use super::registers::Registers;
use super::versions::Versions;
use crate::history::Outcome;
use crate::lists::groups::Groups;

/// So many elements at the end of a list are searched for a later append.
const TAIL: usize = 16;

/// A write that disappeared. Numbers are indexes into the reads and writes of a [`Reading`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Missing {
    pub(super) write: u32,
    /// The last read that returned it.
    pub(super) last_seen: Option<u32>,
    /// The event after which no read returned it.
    pub(super) since: u32,
    /// A read that began after that, and missed it.
    pub(super) read: u32,
    /// The write of the value that `read` found in a register, if it completed before this one began.
    pub(super) older: Option<u32>,
    /// A later write that took its place.
    pub(super) successor: Option<u32>,
    pub(super) later_reads: usize,
    /// Whether staleness cannot explain it. The writes of failed transactions are never lost.
    pub(super) is_lost: bool,
}

/// What the reads of other transactions show of a write.
#[derive(Debug, Clone, Copy, Default)]
struct Sighting {
    /// The last event at which one of them may have returned it.
    until: Option<u32>,
    /// The acknowledged read that completed last, and the write's position in that list.
    last: Option<(u32, u32)>,
}

/// The fate of all writes.
pub(super) struct Losses {
    sightings: Vec<Sighting>,
    /// Sorted by write.
    pub(super) missing: Vec<Missing>,
}

impl Losses {
    /// Linear in the size of the responses, but for a binary search per write.
    pub(super) fn new(reading: &Reading<'_, '_>, versions: &Versions) -> Self {
        let search = Search { reading, sightings: sightings(reading) };
        let keys = reading.keys.len();
        let reads = reading.reads.iter().zip(0..).filter(|(read, _)| reading.acknowledged(read.by).is_some());
        let reads = Groups::new(keys, &reads.map(|(read, at)| (read.key, at)).collect::<Vec<(u32, u32)>>());
        let writes = reading.writes.iter().zip(0..).filter(|&(_, at)| reading.is_removable(at));
        let writes =
            Groups::new(keys, &writes.map(|(write, at)| (write.key, at)).collect::<Vec<(u32, u32)>>());
        let mut missing = Vec::new();
        for key in 0..keys as u32 {
            let (reads, writes) = (reads.of(key), writes.of(key));
            match versions {
                Versions::Lists(lists) if !lists.is_ambiguous(key) => {
                    missing.extend(writes.iter().filter_map(|&write| search.append(lists, write, reads)));
                }
                Versions::Registers(registers) if registers.is_clear(key) => {
                    missing.extend(search.register(registers, writes, reads));
                }
                _ => {}
            }
        }
        for one in &mut missing {
            one.is_lost &=
                reading.operation(reading.writes[one.write as usize].by).outcome() != Outcome::Fail;
        }
        missing.sort_unstable_by_key(|one| one.write);
        Self { sightings: search.sightings, missing }
    }

    pub(super) fn of(&self, write: u32) -> Option<&Missing> {
        self.missing.binary_search_by_key(&write, |one| one.write).ok().map(|at| &self.missing[at])
    }

    /// Whether another transaction ever read this write.
    pub(super) fn is_seen(&self, write: u32) -> bool {
        self.sightings[write as usize].until.is_some()
    }
}

fn sightings(reading: &Reading<'_, '_>) -> Vec<Sighting> {
    let mut sightings = vec![Sighting::default(); reading.writes.len()];
    let ordinary = reading.reads.iter().zip((0..).map(Some));
    for (read, at) in ordinary.chain(reading.odd.iter().map(|read| (read, None))) {
        let end = reading.acknowledged(read.by);
        let until = Some(end.unwrap_or(reading.began(read.by)));
        for (write, place) in reading.returned(read) {
            let sighting = &mut sightings[write as usize];
            sighting.until = sighting.until.max(until);
            let latest =
                sighting.last.and_then(|(last, _)| reading.acknowledged(reading.reads[last as usize].by));
            if let Some(at) = at.filter(|_| end > latest) {
                sighting.last = Some((at, place));
            }
        }
    }
    sightings
}

struct Search<'s, 'a, 'h> {
    reading: &'s Reading<'a, 'h>,
    sightings: Vec<Sighting>,
}

/// Among some reads of a register, those that returned the oldest values.
#[derive(Debug, Clone, Copy, Default)]
struct Oldest {
    /// Of two different transactions.
    reads: [Option<u32>; 2],
    /// Of a transaction that replaced the value.
    update: Option<u32>,
}

impl Search<'_, '_, '_> {
    fn read(&self, at: u32) -> &Read {
        &self.reading.reads[at as usize]
    }

    fn began(&self, write: u32) -> u32 {
        self.reading.began(self.reading.writes[write as usize].by)
    }

    /// The write as missed by the first of these reads that began after it was last known to exist, and that read's index.
    fn suspect(&self, write: u32, reads: &[u32]) -> Option<(Missing, usize)> {
        let Sighting { until, last } = self.sightings[write as usize];
        let known = match last {
            Some(_) => self.began(write),
            None => self.reading.acknowledged(self.reading.writes[write as usize].by)?,
        };
        let since = known.max(until.unwrap_or(0));
        let first = reads.partition_point(|&read| self.reading.began(self.read(read).by) <= since);
        let (last_seen, read, later_reads) =
            (last.map(|(read, _)| read), *reads.get(first)?, reads.len() - first);
        let (older, successor, is_lost) = (None, None, self.read(read).by != self.read(*reads.last()?).by);
        Some((Missing { write, last_seen, since, read, older, successor, later_reads, is_lost }, first))
    }

    fn append(&self, lists: &Lists, write: u32, reads: &[u32]) -> Option<Missing> {
        let (reading, (mut missing, first)) = (self.reading, self.suspect(write, reads)?);
        let (read, Sighting { until, last }) = (self.read(missing.read), self.sightings[write as usize]);
        // A read of a list's tail says nothing about the positions before it.
        let may_be_hidden = reading.partial.contains(&read.key)
            && match last {
                Some((_, place)) => {
                    let mut later = reads[first..].iter().map(|&read| self.read(read));
                    later.find(|read| read.length() > place as usize).is_some_and(|read| read.skipped > place)
                }
                None => until.is_some() || !lists.is_clear(read.key) || lists.has_gaps(read.key),
            };
        // Its own transaction may have read it too early, which is an anomaly of its own.
        if may_be_hidden || (until.is_none() && lists.place(write) != NONE) {
            return None;
        }
        let tail = reading.others(read).iter().rev().take(TAIL);
        let appends = tail.filter_map(|&element| reading.writer(read.key, element));
        missing.successor = appends.rev().find(|&other| self.began(other) > missing.since);
        missing.is_lost |= missing.successor.is_some() && until.is_none();
        Some(missing)
    }

    /// The event by which a read's value had certainly been written. The initial state is older than all events.
    fn age(&self, registers: &Registers, read: u32) -> Option<u32> {
        let Read { key, seen, .. } = *self.read(read);
        if seen.is_null() {
            return if registers.begins_empty(key) { None } else { Some(NONE) };
        }
        let writer = self.reading.writer(key, seen).map(|write| self.reading.writes[write as usize].by);
        Some(writer.and_then(|by| self.reading.acknowledged(by)).unwrap_or(NONE))
    }

    /// [`Oldest`] of each suffix of these reads. Of equally old ones, the earliest counts.
    fn oldest(&self, registers: &Registers, reads: &[u32]) -> Vec<Oldest> {
        let (mut suffixes, mut oldest) = (Vec::with_capacity(reads.len()), Oldest::default());
        for &read in reads.iter().rev() {
            let age = self.age(registers, read);
            let beats = |other: Option<u32>| other.is_none_or(|other| age <= self.age(registers, other));
            let [first, second] = oldest.reads;
            let is_same_reader = first.is_some_and(|first| self.read(first).by == self.read(read).by);
            if beats(first) {
                oldest.reads = [Some(read), if is_same_reader { second } else { first }];
            } else if beats(second) && !is_same_reader {
                oldest.reads[1] = Some(read);
            }
            if self.read(read).updates && beats(oldest.update) {
                oldest.update = Some(read);
            }
            suffixes.push(oldest);
        }
        suffixes.reverse();
        suffixes
    }

    /// The value that a write replaced, if its transaction read one.
    fn replaced(&self, registers: &Registers, write: u32) -> Option<Atom> {
        let write = self.reading.writes[write as usize];
        let seen = self.reading.reads.get(write.after as usize)?.seen;
        (seen != write.value && (!seen.is_null() || registers.begins_empty(write.key))).then_some(seen)
    }

    fn register(&self, registers: &Registers, writes: &[u32], reads: &[u32]) -> Vec<Missing> {
        let (reading, oldest) = (self.reading, self.oldest(registers, reads));
        let mut replacements: FxHashMap<Atom, usize> = FxHashMap::default();
        let last = || writes.iter().filter(|&&write| reading.writes[write as usize].is_last);
        last()
            .filter_map(|&write| self.replaced(registers, write))
            .for_each(|value| *replacements.entry(value).or_default() += 1);
        // Writes are visited from the last to the first. This is when the first of the surviving ones so far completed.
        let (mut found, mut overwritten) = (Vec::new(), None::<u32>);
        for &write in last().rev() {
            let is_earlier = |read: u32| self.age(registers, read) < Some(self.began(write));
            let is_older = |&read: &u32| {
                is_earlier(read) || Some(self.read(read).seen) == self.replaced(registers, write)
            };
            let suspect =
                self.suspect(write, reads).filter(|_| !reading.writes[write as usize].value.is_null());
            let missing = suspect.and_then(|(mut missing, first)| {
                let Oldest { reads: [one, other], update } = oldest[first];
                let update = update
                    .filter(is_older)
                    .filter(|&read| overwritten.is_none_or(|end| reading.began(self.read(read).by) < end));
                missing.read = update.or(one.filter(is_older))?;
                let Read { by, key, seen, .. } = *self.read(missing.read);
                missing.older = reading.writer(key, seen).filter(|_| is_earlier(missing.read));
                let own = reading.writes_of(by).filter(|(own, _)| own.key == key && update.is_some());
                missing.successor = own.last().map(|(_, at)| at);
                let is_forked = self.replaced(registers, write) == Some(seen) && replacements[&seen] > 1;
                let is_final = other.is_some_and(|read| is_older(&read)) && overwritten.is_none();
                missing.is_lost &= update.is_some() || is_forked || is_final;
                Some(missing)
            });
            let acknowledged = reading.acknowledged(reading.writes[write as usize].by);
            if let (Some(end), None) = (acknowledged.or(self.sightings[write as usize].until), missing) {
                overwritten = Some(overwritten.map_or(end, |first| first.min(end)));
            }
            found.extend(missing);
        }
        found
    }
}

/// The key of each acknowledged write, when it began, and when the first of it and its successors completed. Sorted.
pub(super) fn completions(reading: &Reading<'_, '_>) -> Vec<(u32, u32, u32)> {
    let spans = reading
        .writes
        .iter()
        .map(|write| (write.key, reading.began(write.by), reading.acknowledged(write.by)));
    let mut writes: Vec<_> = spans.filter_map(|(key, began, end)| Some((key, began, end?))).collect();
    writes.sort_unstable();
    for at in (1..writes.len()).rev() {
        if writes[at - 1].0 == writes[at].0 {
            writes[at - 1].2 = writes[at - 1].2.min(writes[at].2);
        }
    }
    writes
}

/// The reads of registers that returned a value although a later write had completed, as a transaction and a key.
pub(super) fn stale_reads(reading: &Reading<'_, '_>, registers: &Registers) -> Vec<(u32, u32)> {
    let writes = completions(reading);
    let search = Search { reading, sightings: Vec::new() };
    let is_stale = |&(read, at): &(&Read, u32)| {
        let age = (read.key, search.age(registers, at));
        let later = writes.get(writes.partition_point(|&(key, began, _)| (key, Some(began)) <= age));
        registers.is_clear(read.key)
            && later.is_some_and(|&(key, _, end)| key == read.key && end < reading.began(read.by))
    };
    reading.reads.iter().zip(0..).filter(is_stale).map(|(read, _)| (read.by, read.key)).collect()
}
