//! Finds the writes that disappeared: a read missed them, and no read returned them from then on.
//!
//! Such a write is *lost* if staleness cannot explain that: two transactions missed it and nothing overwrote it, or a later
//! write took its place. This only names violations. Whether there is one is decided by the dependency graph.

use rustc_hash::{FxHashMap, FxHashSet};

use super::observations::atom::Atom;
use super::observations::{NONE, ParsedHistory, Read};
use super::versions::Versions;
use super::versions::lists::Lists;
use super::versions::registers::Registers;
use crate::collections::groups::Groups;
use crate::collections::index_sort::IndexSort;
use crate::history::Outcome;

/// The number of elements at the end of a list that are searched for a later append.
const TAIL: usize = 16;

/// If reads show several elements at one position, this many before and after a read are considered for its list.
const RIVALS: usize = 8;

/// A write that disappeared. Numbers are indexes into the reads and writes of a [`ParsedHistory`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Missing {
    pub(crate) write: u32,
    /// The last read that returned it.
    pub(crate) last_seen: Option<u32>,
    /// The latest start of a read that included it, possibly among the omitted elements of an abbreviated list.
    pub(crate) intact: u32,
    /// The event after which no read had it.
    pub(crate) since: u32,
    /// A read that began after that, and missed it.
    pub(crate) read: u32,
    /// The write of the value that `read` found in a register, if it completed before this one began.
    pub(crate) older: Option<u32>,
    /// A later write that took its place.
    pub(crate) successor: Option<u32>,
    pub(crate) later_reads: usize,
    /// Whether staleness cannot explain it. The writes of failed transactions are never lost.
    pub(crate) is_lost: bool,
    /// Whether it disappeared with a lost write that its transaction made or depends on.
    pub(crate) is_dependent: bool,
}

/// The reads of a write by other transactions.
#[derive(Debug, Clone, Copy, Default)]
struct Sighting {
    /// The last event at which one of them may have returned it.
    until: Option<u32>,
    /// The latest start of one of them.
    began: u32,
    /// The acknowledged read that completed last, and the write's position in that list.
    last: Option<(u32, u32)>,
}

pub(crate) struct Losses {
    sightings: Vec<Sighting>,
    /// Sorted by write.
    pub(crate) missing: Vec<Missing>,
}

impl Losses {
    /// Linear in the size of the responses, but for a binary search per write.
    pub(crate) fn new(parsed: &ParsedHistory<'_>, versions: &Versions) -> Self {
        let mut search = Search { parsed, sightings: sightings(parsed) };
        let keys = parsed.keys.len();
        let reads = parsed.reads.iter().zip(0..).filter(|(read, _)| parsed.acknowledged(read.by).is_some());
        let reads = Groups::new(keys, &reads.map(|(read, at)| (read.key, at)).collect::<Vec<(u32, u32)>>());
        let writes = parsed.writes.iter().zip(0..).filter(|&(_, at)| parsed.is_removable(at));
        let writes =
            Groups::new(keys, &writes.map(|(write, at)| (write.key, at)).collect::<Vec<(u32, u32)>>());
        let (mut missing, mut misses) = (Vec::new(), FxHashMap::default());
        for key in 0..keys as u32 {
            let (reads, writes) = (reads.of(key), writes.of(key));
            match versions {
                Versions::Lists(lists) if !lists.is_ambiguous(key) => {
                    if parsed.partial.contains(&key) {
                        search.follow_tails(key, reads);
                    }
                    missing.extend(writes.iter().filter_map(|&write| search.append(lists, write, reads)));
                }
                Versions::Registers(registers) if registers.is_clear(key) => {
                    missing.extend(search.register(registers, writes, reads, &mut misses));
                }
                _ => {}
            }
        }
        for one in &mut missing {
            one.is_lost &= parsed.operation(parsed.writes[one.write as usize].by).outcome() != Outcome::Fail;
        }
        if matches!(versions, Versions::Registers(_)) {
            search.add_dependents(&mut missing, &misses);
        }
        missing.sort_unstable_by_key(|one| one.write);
        Self { sightings: search.sightings, missing }
    }

    pub(crate) fn of(&self, write: u32) -> Option<&Missing> {
        self.missing.binary_search_by_key(&write, |one| one.write).ok().map(|at| &self.missing[at])
    }

    /// Whether another transaction ever read this write.
    pub(crate) fn is_seen(&self, write: u32) -> bool {
        self.sightings[write as usize].until.is_some()
    }
}

fn sightings(parsed: &ParsedHistory<'_>) -> Vec<Sighting> {
    let mut sightings = vec![Sighting::default(); parsed.writes.len()];
    let ordinary = parsed.reads.iter().zip((0..).map(Some));
    for (read, at) in ordinary.chain(parsed.odd.iter().map(|read| (read, None))) {
        let end = parsed.acknowledged(read.by);
        let until = Some(end.unwrap_or(parsed.began(read.by)));
        for (write, place) in parsed.returned(read) {
            let sighting = &mut sightings[write as usize];
            sighting.until = sighting.until.max(until);
            sighting.began = sighting.began.max(parsed.began(read.by));
            let latest =
                sighting.last.and_then(|(last, _)| parsed.acknowledged(parsed.reads[last as usize].by));
            if let Some(at) = at.filter(|_| end > latest) {
                sighting.last = Some((at, place));
            }
        }
    }
    sightings
}

/// An element at a position of a list of which reads return only the tail.
struct Element {
    place: u32,
    /// Null for the end of a list of which a read shows no element.
    value: Atom,
    /// The earliest and the latest start and end of the reads that show it.
    first: Span,
    last: Span,
    /// The elements that reads show directly before it.
    previous: Vec<usize>,
}

#[derive(Clone, Copy)]
struct Span {
    began: u32,
    ended: u32,
}

impl Span {
    fn merge(self, other: Self, pick: fn(u32, u32) -> u32) -> Self {
        Self { began: pick(self.began, other.began), ended: pick(self.ended, other.ended) }
    }
}

/// The elements that some acknowledged reads of one list show.
struct Tails {
    elements: Vec<Element>,
    numbers: FxHashMap<(u32, Atom), usize>,
    /// Those that are not null, by position and by the end of their first read.
    sorted: Vec<usize>,
}

impl Tails {
    fn new(parsed: &ParsedHistory<'_>, reads: &[u32]) -> Self {
        let (mut elements, mut numbers) = (Vec::new(), FxHashMap::default());
        for read in reads.iter().map(|&read| &parsed.reads[read as usize]) {
            let Some(ended) = parsed.acknowledged(read.by) else { continue };
            let (span, mut previous) = (Span { began: parsed.began(read.by), ended }, None);
            let shown = parsed.others(read);
            let unknown = (shown.is_empty() && read.skipped > 0).then_some(Atom::NULL);
            for (value, place) in shown.iter().copied().chain(unknown).zip(read.skipped..) {
                let at = *numbers.entry((place, value)).or_insert(elements.len());
                if at == elements.len() {
                    elements.push(Element { place, value, first: span, last: span, previous: Vec::new() });
                }
                let element = &mut elements[at];
                element.first = element.first.merge(span, u32::min);
                element.last = element.last.merge(span, u32::max);
                element
                    .previous
                    .extend(previous.filter(|previous| element.previous.last() != Some(previous)));
                previous = Some(at);
            }
        }
        let mut sorted: Vec<usize> =
            (0..elements.len()).filter(|&at| !elements[at].value.is_null()).collect();
        sorted.index_sort_by_key(|&at| (elements[at].place, elements[at].first.ended));
        Self { elements, numbers, sorted }
    }

    /// The nearest elements that may precede this one in its list. After a loss, a position has several.
    fn predecessors(&self, parsed: &ParsedHistory<'_>, key: u32, element: &Element) -> Vec<usize> {
        if !element.previous.is_empty() {
            return element.previous.clone();
        }
        let write = |element: &Element| Some(parsed.writes[parsed.writer(key, element.value)? as usize]);
        let appended_to = write(element)
            .and_then(|write| parsed.reads.get(write.after as usize))
            .filter(|read| read.length() == element.place as usize)
            .and_then(|read| {
                self.numbers.get(&(element.place.checked_sub(1)?, *parsed.others(read).last()?))
            });
        if let Some(&previous) = appended_to {
            return vec![previous];
        }
        let below = |place: u32| self.sorted.partition_point(|&at| self.elements[at].place < place);
        let lower = &self.sorted[..below(element.place)];
        let rivals = &lower[lower.last().map_or(0, |&at| below(self.elements[at].place))..];
        let earlier = rivals.partition_point(|&at| self.elements[at].first.ended < element.first.began);
        let replaced = rivals[..earlier].last().map_or(0, |&at| self.elements[at].last.began);
        let near = &rivals[earlier.saturating_sub(RIVALS)..rivals.len().min(earlier + RIVALS)];
        // It follows neither an element that another had replaced, nor one that was appended after it was read.
        let is_possible = |&at: &usize| {
            self.elements[at].last.ended > replaced
                && write(&self.elements[at]).is_none_or(|write| parsed.began(write.by) < element.first.ended)
        };
        let possible: Vec<usize> = near.iter().copied().filter(is_possible).collect();
        if possible.is_empty() { near.to_vec() } else { possible }
    }
}

struct Search<'s> {
    parsed: &'s ParsedHistory<'s>,
    sightings: Vec<Sighting>,
}

/// Among some reads of a register, those that returned the oldest values.
#[derive(Debug, Clone, Copy, Default)]
struct Oldest {
    /// The two oldest, by different transactions.
    reads: [Option<u32>; 2],
    /// The oldest by a transaction that replaced the value.
    update: Option<u32>,
}

impl Search<'_> {
    fn read(&self, at: u32) -> &Read {
        &self.parsed.reads[at as usize]
    }

    fn began(&self, write: u32) -> u32 {
        self.parsed.began(self.parsed.writes[write as usize].by)
    }

    /// Counts a read of a list's tail as a sighting of the elements before that tail.
    fn follow_tails(&mut self, key: u32, reads: &[u32]) {
        let tails = Tails::new(self.parsed, reads);
        let mut spans: Vec<Span> = tails.elements.iter().map(|element| element.last).collect();
        let mut order: Vec<usize> = (0..spans.len()).collect();
        order.sort_unstable_by_key(|&at| tails.elements[at].place);
        for &at in order.iter().rev() {
            let (element, span) = (&tails.elements[at], spans[at]);
            for previous in tails.predecessors(self.parsed, key, element) {
                spans[previous] = spans[previous].merge(span, u32::max);
            }
            if let Some(write) = self.parsed.writer(key, element.value) {
                let sighting = &mut self.sightings[write as usize];
                sighting.until = sighting.until.map(|until| until.max(span.ended));
                sighting.began = sighting.began.max(span.began);
            }
        }
    }

    /// Records that a read missed a write, without claiming that the write is lost.
    fn missed(&self, write: u32, read: u32) -> Missing {
        let Sighting { until, began, last } = self.sightings[write as usize];
        Missing {
            write,
            last_seen: last.map(|(read, _)| read),
            intact: began,
            since: self.began(write).max(until.unwrap_or(0)),
            read,
            older: None,
            successor: None,
            later_reads: 1,
            is_lost: false,
            is_dependent: false,
        }
    }

    /// Records a miss by the first of these reads that began after the write last existed. Also returns that read's index.
    fn suspect(&self, write: u32, reads: &[u32]) -> Option<(Missing, usize)> {
        let Sighting { until, last, .. } = self.sightings[write as usize];
        let known = match last {
            Some(_) => self.began(write),
            None => self.parsed.acknowledged(self.parsed.writes[write as usize].by)?,
        };
        let since = known.max(until.unwrap_or(0));
        let first = reads.partition_point(|&read| self.parsed.began(self.read(read).by) <= since);
        let (read, later_reads) = (*reads.get(first)?, reads.len() - first);
        let is_lost = self.read(read).by != self.read(*reads.last()?).by;
        Some((Missing { since, later_reads, is_lost, ..self.missed(write, read) }, first))
    }

    fn append(&self, lists: &Lists, write: u32, reads: &[u32]) -> Option<Missing> {
        let (parsed, (mut missing, first)) = (self.parsed, self.suspect(write, reads)?);
        let Sighting { until, last, .. } = self.sightings[write as usize];
        // Only a read that is too short, or that shows its position, proves that it is gone.
        if let Some((_, place)) = last {
            missing.read = *reads[first..].iter().find(|&&read| self.read(read).skipped <= place)?;
        }
        let read = self.read(missing.read);
        let may_be_hidden = parsed.partial.contains(&read.key)
            && last.is_none()
            && (until.is_some() || !lists.is_clear(read.key) || lists.has_gaps(read.key));
        // Its own transaction may have read it too early, which is an anomaly of its own.
        if may_be_hidden || (until.is_none() && lists.place(write) != NONE) {
            return None;
        }
        let tail = parsed.others(read).iter().rev().take(TAIL);
        let appends = tail.filter_map(|&element| parsed.writer(read.key, element));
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
        let writer = self.parsed.writer(key, seen).map(|write| self.parsed.writes[write as usize].by);
        Some(writer.and_then(|by| self.parsed.acknowledged(by)).unwrap_or(NONE))
    }

    /// [`Oldest`] of each suffix of these reads. Ties go to the earliest read.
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
        let write = self.parsed.writes[write as usize];
        let seen = self.parsed.reads.get(write.after as usize)?.seen;
        (seen != write.value && (!seen.is_null() || registers.begins_empty(write.key))).then_some(seen)
    }

    /// The missing writes of a register. `misses` gets the others that a later read missed while slow reads returned them.
    fn register(
        &self,
        registers: &Registers,
        writes: &[u32],
        reads: &[u32],
        misses: &mut FxHashMap<u32, u32>,
    ) -> Vec<Missing> {
        let (parsed, oldest) = (self.parsed, self.oldest(registers, reads));
        let mut replacements: FxHashMap<Atom, usize> = FxHashMap::default();
        let last = || writes.iter().filter(|&&write| parsed.writes[write as usize].is_last);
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
                self.suspect(write, reads).filter(|_| !parsed.writes[write as usize].value.is_null());
            let missing = suspect.and_then(|(mut missing, first)| {
                let Oldest { reads: [one, other], update } = oldest[first];
                let update = update
                    .filter(is_older)
                    .filter(|&read| overwritten.is_none_or(|end| parsed.began(self.read(read).by) < end));
                missing.read = update.or(one.filter(is_older))?;
                let Read { by, key, seen, .. } = *self.read(missing.read);
                missing.older = parsed.writer(key, seen).filter(|_| is_earlier(missing.read));
                let own = parsed.writes_of(by).filter(|(own, _)| own.key == key && update.is_some());
                missing.successor = own.last().map(|(_, at)| at);
                let is_forked = self.replaced(registers, write) == Some(seen) && replacements[&seen] > 1;
                let is_final = other.is_some_and(|read| is_older(&read)) && overwritten.is_none();
                missing.is_lost &= update.is_some() || is_forked || is_final;
                Some(missing)
            });
            let acknowledged = parsed.acknowledged(parsed.writes[write as usize].by);
            if let (Some(end), None) = (acknowledged, missing) {
                let after = end.max(self.sightings[write as usize].began);
                let [later, last] = [end, after]
                    .map(|event| reads.partition_point(|&read| parsed.began(self.read(read).by) <= event));
                let candidates = [last, later].into_iter().filter_map(|first| oldest.get(first));
                let mut older =
                    candidates.flat_map(|one| [one.update, one.reads[0]]).flatten().filter(is_older);
                misses.extend(older.find(|&read| self.may_precede(write, read)).map(|read| (write, read)));
            }
            if let (Some(end), None) = (acknowledged.or(self.sightings[write as usize].until), missing) {
                overwritten = Some(overwritten.map_or(end, |first| first.min(end)));
            }
            found.extend(missing);
        }
        found
    }

    /// Whether a write and all reads of it began before this read completed, so that a crash may lie between them.
    fn may_precede(&self, write: u32, read: u32) -> bool {
        let began = self.began(write).max(self.sightings[write as usize].began);
        self.parsed.acknowledged(self.read(read).by) > Some(began)
    }

    /// A crash that loses a write also loses its transaction, and those that read it. Marks or adds their writes to registers
    /// that went back to an earlier value: those that a read missed, and those that replaced such a write.
    fn add_dependents(&self, missing: &mut Vec<Missing>, misses: &FxHashMap<u32, u32>) {
        let parsed = self.parsed;
        let mut open: Vec<Missing> = missing.iter().copied().filter(|one| one.is_lost).collect();
        let sources =
            parsed.reads.iter().flat_map(|read| parsed.returned(read).map(|(write, _)| (write, read.by)));
        let readers: Groups<u32, u32> =
            Groups::new(parsed.writes.len(), &sources.collect::<Vec<(u32, u32)>>());
        let known: FxHashMap<u32, usize> = missing.iter().map(|one| one.write).zip(0..).collect();
        let mut gone: FxHashSet<u32> = open.iter().map(|one| one.write).collect();
        while let Some(cause) = open.pop() {
            let source = parsed.writes[cause.write as usize];
            let transactions = readers.of(cause.write).iter().chain([&source.by]);
            let committed = transactions.filter(|&&by| parsed.operation(by).outcome() != Outcome::Fail);
            for (write, at) in committed.flat_map(|&by| parsed.writes_of(by)) {
                if gone.contains(&at) || !write.is_last || !parsed.is_removable(at) {
                    continue;
                }
                let replaced = parsed.reads.get(write.after as usize).map(|read| (read.key, read.seen));
                let inherited = (replaced == Some((source.key, source.value))).then_some(cause.read);
                let miss = inherited.filter(|&read| self.may_precede(at, read)).or(misses.get(&at).copied());
                let index = match (known.get(&at), miss) {
                    (Some(&index), _) => index,
                    (None, Some(read)) => {
                        missing.push(self.missed(at, read));
                        missing.len() - 1
                    }
                    (None, None) => continue,
                };
                missing[index].is_dependent = true;
                gone.insert(at);
                open.push(missing[index]);
            }
        }
    }
}

/// The key of each acknowledged write, when it began, and when the first of it and its successors completed. Sorted.
pub(crate) fn completions(parsed: &ParsedHistory<'_>) -> Vec<(u32, u32, u32)> {
    let spans =
        parsed.writes.iter().map(|write| (write.key, parsed.began(write.by), parsed.acknowledged(write.by)));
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
pub(crate) fn stale_reads(parsed: &ParsedHistory<'_>, registers: &Registers) -> Vec<(u32, u32)> {
    let writes = completions(parsed);
    let search = Search { parsed, sightings: Vec::new() };
    let is_stale = |&(read, at): &(&Read, u32)| {
        let age = (read.key, search.age(registers, at));
        let later = writes.get(writes.partition_point(|&(key, began, _)| (key, Some(began)) <= age));
        registers.is_clear(read.key)
            && later.is_some_and(|&(key, _, end)| key == read.key && end < parsed.began(read.by))
    };
    parsed.reads.iter().zip(0..).filter(is_stale).map(|(read, _)| (read.by, read.key)).collect()
}
