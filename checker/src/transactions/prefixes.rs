//! The history as it was before each loss showed.
//!
//! The reads of a write that disappeared are removed with it, but they may have anomalies of their own. So they are analyzed
//! in a prefix of the history in which that write still exists, and only the writes that disappeared earlier are removed.

use super::losses::Losses;
use super::reading::{NONE, Reading};

/// The most prefixes that are analyzed, and the most transactions in all of them, although one is always analyzed.
const MOST: (usize, usize) = (64, 2_000_000);

/// A write that was read, and then disappeared. All but the first two fields are events.
struct Vanished {
    write: u32,
    key: u32,
    /// The start of the last read that returned it.
    last_seen: u32,
    /// No read returned it after this.
    since: u32,
    /// The start of the next read of its key.
    missed: u32,
}

/// The prefixes that are still to be analyzed.
pub(super) struct Prefixes<'a, 'h> {
    whole: Reading<'a, 'h>,
    /// Sorted by `since`.
    vanished: Vec<Vanished>,
    /// The writes that no further prefix has.
    gone: Vec<bool>,
    /// The reads that returned a removed write, and those of them that no prefix has had so far.
    dependent: Vec<bool>,
    unchecked: Vec<bool>,
    left: usize,
}

impl<'a, 'h> Prefixes<'a, 'h> {
    /// The prefixes for these removed writes, and the reads that depend on them. `None` if there are no such reads.
    pub(super) fn new(
        reading: &Reading<'a, 'h>,
        losses: &Losses,
        reads: &[bool],
        writes: &[bool],
    ) -> Option<Self> {
        if !reads.contains(&true) {
            return None;
        }
        let mut starts: Vec<(u32, u32)> =
            reading.reads.iter().map(|read| (read.key, reading.began(read.by))).collect();
        starts.sort_unstable();
        let removed = losses.missing.iter().filter(|one| writes[one.write as usize]);
        let vanished = removed.filter_map(|one| {
            let (read, since) = (reading.reads[one.last_seen? as usize], one.since);
            let &(_, missed) = starts.get(starts.partition_point(|&start| start <= (read.key, since)))?;
            let last_seen = reading.began(read.by);
            Some(Vanished { write: one.write, key: read.key, last_seen, since, missed })
        });
        let mut vanished: Vec<Vanished> = vanished.collect();
        vanished.sort_by_key(|one| one.since);
        let mut gone = writes.to_vec();
        vanished.iter().for_each(|one| gone[one.write as usize] = false);
        // Repeated values cannot be removed, and leave the history undecided anyway.
        let left =
            usize::from(reading.repeated.is_empty()) * (MOST.1 / reading.operations.len()).clamp(1, MOST.0);
        let (dependent, unchecked) = (reads.to_vec(), reads.to_vec());
        Some(Self { whole: reading.clone(), vanished, gone, dependent, unchecked, left })
    }

    /// The next prefix. `disputed` marks all reads that are removed from the whole history.
    pub(super) fn next_prefix(&mut self, disputed: &[bool]) -> Option<Reading<'a, 'h>> {
        self.left = self.left.checked_sub(1)?;
        let shows = self.vanished.iter().map(|one| one.missed).min()?;
        let count = self.vanished.partition_point(|one| one.since < shows);
        let end = self.vanished[..count].last()?.since;
        let whole = &self.whole;

        let is_later = |at: u32| whole.began(whole.writes[at as usize].by) > end && whole.is_removable(at);
        let writes: Vec<bool> = self.gone.iter().zip(0..).map(|(&gone, at)| gone || is_later(at)).collect();
        // A read that overlaps the last sight of a write may follow its loss, unless its transaction saw such a write.
        let mut intact = vec![NONE; whole.keys.len()];
        for one in &self.vanished {
            intact[one.key as usize] = one.last_seen.min(intact[one.key as usize]);
        }
        let mut is_witness = vec![false; whole.operations.len()];
        for (read, &is_dependent) in whole.reads.iter().zip(&self.dependent) {
            is_witness[read.by as usize] |= is_dependent;
        }
        let reads = whole.reads.iter().enumerate().map(|(at, read)| {
            let completed = whole.acknowledged(read.by);
            let is_in_time = if is_witness[read.by as usize] {
                completed.unwrap_or(whole.began(read.by)) <= end
            } else {
                completed.is_some_and(|completed| completed <= end.min(intact[read.key as usize]))
            };
            !is_in_time || (disputed[at] && !self.dependent[at]) || whole.depends_on(read, &writes)
        });
        let reads: Vec<bool> = reads.collect();

        let mut prefix = whole.clone();
        prefix.remove(&reads, &writes);
        self.unchecked.iter_mut().zip(&reads).for_each(|(unchecked, is_removed)| *unchecked &= is_removed);
        for one in self.vanished.drain(..count) {
            self.gone[one.write as usize] = true;
        }
        Some(prefix)
    }

    /// Whether a read that was in no prefix belongs to a transaction with other keys, and so could be in a cycle of its own.
    pub(super) fn may_hide_cycle(&self) -> bool {
        let mut reads = self.whole.reads.iter().zip(&self.unchecked);
        reads.any(|(read, &is_unchecked)| is_unchecked && self.whole.keys_of(read.by).len() > 1)
    }
}
