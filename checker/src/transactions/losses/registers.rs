//! Collects the isolation check's evidence about register writes that *disappeared*: later reads returned an older value. A
//! read *misses* a write if it returns such a value. Reads and writes are indexes into the `ParsedHistory`, and events are
//! positions in the history.

use rustc_hash::FxHashMap;

use super::sightings::{Missing, Sightings, read_end, read_start, reads_after, responses, write_start};
use crate::finding::cause::{Persistence, Repetition};
use crate::history::Outcome;
use crate::transactions::observations::atom::Atom;
use crate::transactions::observations::{NONE, ParsedHistory, Read};
use crate::transactions::versions::registers::Registers;

/// Maps a write to a read that missed it while slow reads may still have returned it. That does not prove a loss, but a
/// crash that lost other writes may have lost this one too.
pub(super) type Doubts = FxHashMap<u32, u32>;

/// Among some reads of a register, those that returned the oldest values.
#[derive(Debug, Clone, Copy, Default)]
struct Oldest {
    /// The two oldest, by different transactions.
    reads: [Option<u32>; 2],
    /// The oldest by a transaction that replaced the value.
    update: Option<u32>,
}

pub(super) struct Register<'r> {
    parsed: &'r ParsedHistory<'r>,
    order: &'r Registers,
    sightings: &'r Sightings,
    /// Each transaction's last write to this register.
    writes: Vec<u32>,
    reads: &'r [u32],
    /// At index `n`, the reads with the oldest values among the last `n` of `reads`.
    oldest: Vec<Oldest>,
    /// How many transactions read each value and replaced it.
    replacements: FxHashMap<Atom, usize>,
}

impl<'r> Register<'r> {
    pub(super) fn new(
        parsed: &'r ParsedHistory<'r>,
        order: &'r Registers,
        sightings: &'r Sightings,
        writes: &[u32],
        reads: &'r [u32],
    ) -> Self {
        let writes: Vec<u32> =
            writes.iter().copied().filter(|&write| parsed.writes[write as usize].is_last).collect();
        let mut replacements = FxHashMap::default();
        for value in writes.iter().filter_map(|&write| replaced(parsed, order, write)) {
            *replacements.entry(value).or_default() += 1;
        }

        let mut oldest = Oldest::default();
        let mut register =
            Self { parsed, order, sightings, writes, reads, oldest: vec![oldest], replacements };
        for &read in reads.iter().rev() {
            oldest = register.with_read(oldest, read);
            register.oldest.push(oldest);
        }
        register
    }

    /// The writes to this register that disappeared, from the last to the first. Adds to `doubts` the acknowledged writes that
    /// a read missed without proving a loss.
    pub(super) fn missing(&self, doubts: &mut Doubts) -> Vec<Missing> {
        let mut found = Vec::new();
        // The earliest event by which a later write that was not lost had taken effect.
        let mut overwritten: Option<u32> = None;
        for &write in self.writes.iter().rev() {
            let missing = self.disappearance(write, overwritten);
            found.extend(missing);
            // A write that only stale reads missed has still overwritten the earlier ones.
            if missing.is_some_and(|missing| missing.is_lost() || missing.evidence.missed.is_none()) {
                continue;
            }

            let acknowledged = self.parsed.acknowledged(self.parsed.writes[write as usize].by);
            if let Some(read) =
                acknowledged.filter(|_| missing.is_none()).and_then(|end| self.doubtful_miss(write, end))
            {
                doubts.insert(write, read);
            }
            if let Some(end) = acknowledged.or(self.sightings.of(write).until) {
                overwritten = Some(overwritten.map_or(end, |first| first.min(end)));
            }
        }
        found
    }

    /// Collects the evidence that a write disappeared. `None` unless a read returned an older value after the write was
    /// last known to exist. `overwritten` is the event by which a later, surviving write had taken effect.
    fn disappearance(&self, write: u32, overwritten: Option<u32>) -> Option<Missing> {
        let parsed = self.parsed;
        if parsed.writes[write as usize].value.is_null() {
            return None;
        }
        let (mut missing, later) = self.sightings.first_miss(parsed, write, self.reads)?;

        // The strongest evidence is a transaction that read and replaced the older value while this write should have
        // been current.
        let oldest = self.oldest[later.len()];
        let misses: Vec<u32> =
            oldest.reads.into_iter().flatten().take_while(|&read| self.is_older(read, write)).collect();
        let update = oldest.update.filter(|&read| {
            self.is_older(read, write) && overwritten.is_none_or(|end| read_start(parsed, read) < end)
        });
        missing.read = update.or(misses.first().copied())?;

        let Read { by, key, seen, .. } = *self.read(missing.read);
        if self.is_earlier(missing.read, write) {
            missing.older = parsed.writer(key, seen);
            missing.older_seen = self.confirmation(missing.read);
        }
        if update.is_some() {
            missing.successor =
                parsed.writes_of(by).filter(|(own, _)| own.key == key).last().map(|(_, at)| at);
        }

        // An update of the older value rules out a mere stale read, provided that at least two transactions read the
        // key afterwards.
        let is_forked = replaced(parsed, self.order, write) == Some(seen) && self.replacements[&seen] > 1;
        let is_acted_on = (update.is_some() || is_forked) && responses(parsed, later) > 1;
        let repetition = if missing.older_seen.is_some() { Repetition::Likely } else { Repetition::Possible };
        missing.evidence.is_old_state = !is_acted_on;
        let is_overwritten = overwritten.is_some() && !self.closing_reads_miss(write, later);
        missing.evidence.persistence = Persistence::without_recovery(misses.len(), is_overwritten);
        missing.evidence.repetition = (!seen.is_null()).then_some(repetition);
        Some(missing)
    }

    /// Whether the last `Persistence::RESPONSES` reads of the key are by different transactions and all miss this write, and no
    /// write was acknowledged after the last of them began. `later` are the reads that began after the write was last known to
    /// exist.
    fn closing_reads_miss(&self, write: u32, later: &[u32]) -> bool {
        let closing = &later[later.len().saturating_sub(Persistence::RESPONSES)..];
        let began = closing.last().map(|&read| read_start(self.parsed, read));
        let is_written_after =
            |&other: &u32| self.parsed.acknowledged(self.parsed.writes[other as usize].by) > began;

        responses(self.parsed, closing) == Persistence::RESPONSES
            && closing.iter().all(|&read| self.is_older(read, write))
            && !self.writes.iter().rev().any(is_written_after)
    }

    /// A read that missed `write`, which was acknowledged at the event `acknowledged`, and that may have come after every read
    /// that returned it.
    fn doubtful_miss(&self, write: u32, acknowledged: u32) -> Option<u32> {
        let last_seen = acknowledged.max(self.sightings.of(write).began);
        [last_seen, acknowledged]
            .into_iter()
            .map(|event| self.oldest[reads_after(self.parsed, self.reads, event).len()])
            .flat_map(|oldest| [oldest.update, oldest.reads[0]])
            .flatten()
            .find(|&read| self.is_older(read, write) && self.sightings.may_precede(self.parsed, write, read))
    }

    fn read(&self, at: u32) -> &Read {
        &self.parsed.reads[at as usize]
    }

    /// If this read's value comes from an indeterminate write, the first read to complete that returned it, which
    /// proves that the write took effect. Otherwise `None`.
    fn confirmation(&self, read: u32) -> Option<u32> {
        let write = self.parsed.writer(self.read(read).key, self.read(read).seen)?;
        let outcome = self.parsed.operation(self.parsed.writes[write as usize].by).outcome();
        self.sightings.of(write).first.filter(|_| outcome == Outcome::Info && !self.read(read).seen.is_null())
    }

    /// The event by which a read's value had certainly been written, or `Some(NONE)` if none is known. The initial state gives
    /// `None`, which sorts before all events.
    fn written_by(&self, read: u32) -> Option<u32> {
        match self.confirmation(read) {
            Some(first) => read_end(self.parsed, first),
            None => acknowledged_by(self.parsed, self.order, self.read(read)),
        }
    }

    /// Whether a read's value was written before a write began.
    fn is_earlier(&self, read: u32, write: u32) -> bool {
        self.written_by(read) < Some(write_start(self.parsed, write))
    }

    /// Whether a read's value certainly precedes a write: it was written before the write began, or the write replaced it.
    fn is_older(&self, read: u32, write: u32) -> bool {
        self.is_earlier(read, write) || Some(self.read(read).seen) == replaced(self.parsed, self.order, write)
    }

    fn is_as_old(&self, read: u32, other: Option<u32>) -> bool {
        other.is_none_or(|other| self.written_by(read) <= self.written_by(other))
    }

    /// Updates `oldest` with a read that was invoked before those that it covers. The new read wins ties.
    fn with_read(&self, mut oldest: Oldest, read: u32) -> Oldest {
        let [first, second] = oldest.reads;
        let is_same_reader = first.is_some_and(|first| self.read(first).by == self.read(read).by);
        if self.is_as_old(read, first) {
            oldest.reads = [Some(read), if is_same_reader { second } else { first }];
        } else if self.is_as_old(read, second) && !is_same_reader {
            oldest.reads[1] = Some(read);
        }

        if self.read(read).updates && self.is_as_old(read, oldest.update) {
            oldest.update = Some(read);
        }
        oldest
    }
}

/// The value that a write replaced, if its transaction read the key first. `None` also if that is the written value itself, or
/// a null that need not be the initial state.
fn replaced(parsed: &ParsedHistory<'_>, order: &Registers, write: u32) -> Option<Atom> {
    let write = parsed.writes[write as usize];
    let seen = parsed.reads.get(write.after as usize)?.seen;
    (seen != write.value && (!seen.is_null() || order.begins_empty(write.key))).then_some(seen)
}

/// The event that acknowledged the write of a read's value, or `Some(NONE)` if no such event is known. The initial
/// state gives `None`, which sorts before all events.
pub(super) fn acknowledged_by(parsed: &ParsedHistory<'_>, order: &Registers, read: &Read) -> Option<u32> {
    if read.seen.is_null() {
        return if order.begins_empty(read.key) { None } else { Some(NONE) };
    }
    let writer = parsed.writer(read.key, read.seen).map(|write| parsed.writes[write as usize].by);
    Some(writer.and_then(|by| parsed.acknowledged(by)).unwrap_or(NONE))
}

/// For each acknowledged write: its key, its invocation, and the earliest completion among it and the writes to that
/// key that were invoked later. Sorted by key and invocation.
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

/// The reads of registers that returned a value although a write, invoked after that value was acknowledged, had completed
/// before the read began. Each is a pair of the reader's transaction and the key. Skips keys whose reads are ambiguous.
pub(crate) fn stale_reads(parsed: &ParsedHistory<'_>, registers: &Registers) -> Vec<(u32, u32)> {
    let writes = completions(parsed);
    let mut stale = Vec::new();
    for read in parsed.reads.iter().filter(|read| registers.is_clear(read.key)) {
        let written = (read.key, acknowledged_by(parsed, registers, read));
        let later = writes.get(writes.partition_point(|&(key, began, _)| (key, Some(began)) <= written));
        if later.is_some_and(|&(key, _, end)| key == read.key && end < parsed.began(read.by)) {
            stale.push((read.by, read.key));
        }
    }
    stale
}
