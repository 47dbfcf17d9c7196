//! The history of each key up to the moment at which a loss was observed. The isolation check removes lost writes and
//! analyzes the *rest* of the history again. A write is lost, or *disappeared*, if a read missed it and no later read
//! returned it.
//!
//! The reads of a write that disappeared are removed with it, but they may have anomalies of their own. So the prefix of the key's
//! history in which that write still exists is added to the rest as a separate key. A cycle may then use reads from both sides
//! of a loss, but no read that only missed the write because it was lost.

use crate::collections::groups::Groups;
use crate::collections::index_sort::IndexSort;
use crate::transactions::losses::Losses;
use crate::transactions::observations::{NONE, ParsedHistory, Selection};
use crate::transactions::phenomena::{Level, Within};

/// The most prefixes of one key.
const MOST: usize = 64;

/// All prefixes together may have this many more reads and writes than the history.
const SPARE: usize = 1_000_000;

/// A write that disappeared after it, or another write of its transaction, was read. `last_seen` and `since` are positions in
/// the history.
#[derive(Clone, Copy)]
struct Vanished {
    write: u32,
    key: u32,
    /// The start of the last read that had it.
    last_seen: u32,
    /// No read returned it after this.
    since: u32,
}

/// For each read and each write, whether it is marked.
#[derive(Clone, Copy)]
pub(crate) struct Marks<'m> {
    pub(crate) reads: &'m [bool],
    pub(crate) writes: &'m [bool],
}

/// The rest of a history, with the prefixes of its keys.
pub(crate) struct Prefixes<'h> {
    pub(crate) parsed: ParsedHistory<'h>,
    /// Whether every read of a write that disappeared is in a prefix.
    pub(crate) is_complete: bool,
}

impl<'h> Prefixes<'h> {
    /// Builds the prefixes. `lost` marks the writes that disappeared and the reads that returned them. `removed` marks
    /// everything that was removed from the history before it was analyzed again.
    ///
    /// Returns `None` if no read returned such a write, or if repeated values leave the history undecided anyway.
    pub(crate) fn new(
        level: &Level,
        whole: &ParsedHistory<'h>,
        losses: &Losses,
        lost: Marks<'_>,
        removed: Marks<'_>,
    ) -> Option<Self> {
        if !lost.reads.contains(&true) || !whole.repeated.is_empty() {
            return None;
        }
        let vanished = vanished(whole, losses, lost.writes);
        let (mut gone, mut rest) = (lost.writes.to_vec(), removed.writes.to_vec());
        for one in &vanished {
            (gone[one.write as usize], rest[one.write as usize]) = (false, true);
        }
        let mut is_witness = vec![false; whole.operations.len()];
        for (read, &is_dependent) in whole.reads.iter().zip(lost.reads) {
            is_witness[read.by as usize] |= is_dependent;
        }
        let is_undisputed = |&(_, at): &(u32, u32)| lost.reads[at as usize] || !removed.reads[at as usize];
        let reads: Vec<_> = whole.reads.iter().map(|read| read.key).zip(0..).filter(is_undisputed).collect();
        let writes: Vec<_> = whole.writes.iter().map(|write| write.key).zip(0..).collect();
        let mut builder = Builder {
            whole,
            reads: Groups::new(whole.keys.len(), &reads),
            writes: Groups::new(whole.keys.len(), &writes),
            is_witness,
            has_later_writes: !level.within.includes(Within::Items),
            absent: gone.clone(),
            gone,
            selection: Selection::without(whole, removed.reads, &rest),
        };
        vanished.chunk_by(|one, other| one.key == other.key).for_each(|of_key| builder.key(of_key));

        let mut unchecked = lost.reads.to_vec();
        builder.selection.reads.iter().for_each(|&(at, _)| unchecked[at as usize] = false);
        let mut parsed = whole.clone();
        parsed.select(builder.selection);
        Some(Self { parsed, is_complete: !unchecked.contains(&true) })
    }
}

/// The writes marked in `lost` that were read, sorted by key and `since`. Includes the unread writes of an unacknowledged
/// transaction if only those reads show that it committed.
fn vanished(whole: &ParsedHistory<'_>, losses: &Losses, lost: &[bool]) -> Vec<Vanished> {
    let seen = losses.missing.iter().filter(|one| lost[one.write as usize]).filter_map(|one| {
        let read = whole.reads[one.last_seen? as usize];
        Some(Vanished { write: one.write, key: read.key, last_seen: one.intact, since: one.since })
    });
    let seen: Vec<Vanished> = seen.collect();
    let by = |one: &Vanished| whole.writes[one.write as usize].by;
    let mut vanished = seen.clone();
    // If only reads of vanished writes show that an unacknowledged transaction committed, its unread writes vanished
    // with them.
    for own in seen.chunk_by(|one, other| by(one) == by(other)) {
        let Some(last) = own.iter().max_by_key(|one| one.since) else { continue };
        let others = || whole.writes_of(by(last)).filter(|&(_, at)| !lost[at as usize]);
        if whole.acknowledged(by(last)).is_none() && !others().any(|(_, at)| losses.is_seen(at)) {
            let unread = others().filter(|&(_, at)| whole.is_removable(at));
            vanished.extend(unread.map(|(write, at)| Vanished { write: at, key: write.key, ..*last }));
        }
    }
    vanished.index_sort_by_key(|one| (one.key, one.since));
    vanished
}

struct Builder<'b> {
    whole: &'b ParsedHistory<'b>,
    /// The reads and writes of each key.
    reads: Groups<u32, u32>,
    writes: Groups<u32, u32>,
    /// The transactions that read a write that disappeared.
    is_witness: Vec<bool>,
    /// Whether a prefix includes the writes that began after its end, so that its reads precede them. They are omitted
    /// if the level's real-time order already implies that.
    has_later_writes: bool,
    /// For each write, whether it has disappeared, so that all further prefixes omit it.
    gone: Vec<bool>,
    /// For each write, whether the prefix under construction omits it.
    absent: Vec<bool>,
    selection: Selection,
}

impl Builder<'_> {
    /// Adds up to `MOST` prefixes for `vanished`, the writes that disappeared from one key, sorted by `since`. Stops early once
    /// the prefixes exceed their size limit.
    fn key(&mut self, mut vanished: &[Vanished]) {
        let whole = self.whole;
        let began = |&read: &u32| whole.began(whole.reads[read as usize].by);
        let room = 2 * (whole.reads.len() + whole.writes.len()) + SPARE;
        for _ in 0..MOST {
            let size = self.selection.reads.len() + self.selection.writes.len();
            let Some(first) = vanished.first().filter(|_| size < room) else { return };
            // The next read reveals the loss. The writes that disappeared before it share a prefix.
            let reads = self.reads.of(first.key);
            let shows =
                reads.get(reads.partition_point(|read| began(read) <= first.since)).map_or(NONE, began);
            let (now, later) = vanished.split_at(vanished.partition_point(|one| one.since < shows));
            let intact = vanished.iter().map(|one| one.last_seen).fold(NONE, u32::min);
            self.prefix(first.key, now.last().unwrap_or(first).since, intact);
            now.iter().for_each(|one| self.gone[one.write as usize] = true);
            vanished = later;
        }
    }

    /// Adds a copy of `key` with its history up to the event `end`, without the writes that are already gone and the reads that
    /// depend on them. No further write disappeared from it before the event `intact`.
    fn prefix(&mut self, key: u32, end: u32, intact: u32) {
        let (whole, copy) = (self.whole, self.selection.copy(key));
        for &at in self.writes.of(key) {
            let is_later = whole.began(whole.writes[at as usize].by) > end && whole.is_removable(at);
            self.absent[at as usize] = self.gone[at as usize] || (is_later && !self.has_later_writes);
            self.selection.writes.extend((!self.absent[at as usize]).then_some((at, copy)));
        }
        for &at in self.reads.of(key) {
            let read = &whole.reads[at as usize];
            let completed = whole.acknowledged(read.by);
            // A read that overlaps the last read of a vanished write may have run after the loss, so it is left out.
            // The exception is a transaction that itself read a vanished write.
            let is_in_time = if self.is_witness[read.by as usize] {
                completed.unwrap_or(whole.began(read.by)) <= end
            } else {
                completed.is_some_and(|completed| completed <= end.min(intact))
            };
            if is_in_time && !whole.depends_on(read, &self.absent) {
                self.selection.reads.push((at, copy));
            }
        }
    }
}
