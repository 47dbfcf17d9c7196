//! Finds the acknowledged writes of one key that last-writer-wins discarded, for the stats of the `lww` check. A write is not
//! discarded but *knowingly replaced* if a write that covers it had seen no concurrent one with a greater timestamp. A *dot*
//! such as a:2 names one write by an *actor* (a writer in the store) and its counter. A *clock* is a version vector, and
//! *covers* each actor's dots up to its counter. A *line* is one actor's writes.
//!
//! Each actor's writes are sorted by counter, each with the join of all clocks up to it. Binary search then finds an
//! actor's first write that covers a dot, even if the store's clocks regress. This takes O(n · actors · log n) for n
//! writes, unless one actor's timestamps regress too.
//!
//! Example: a:1 (timestamp 10) and b:1 (timestamp 20) are concurrent, and only a:2 covers a:1. If a:2 also covers b:1, then
//! a:1 had already lost to b:1. Otherwise a:2 replaced it knowingly.

use std::collections::HashMap;

use rustc_hash::FxHashMap;

use crate::collections::counter_search;
use crate::collections::index_sort::IndexSort;
use crate::collections::span::Span;
use crate::convergence::final_state::replaced::{at_most, join};
use crate::history::version_index::{ActorId, Dot, Moment, OpId, Stamp, VersionIndex};

/// An acknowledged write or delete with a known dot, clock and timestamp.
#[derive(Clone, Copy)]
struct Write<'h> {
    op_id: OpId,
    dot: Dot,
    stamp: Stamp<'h>,
    /// What this write and its actor's earlier writes can have replaced, as a span of [`Losses::clocks`].
    seen: Span,
    /// The greatest timestamp of this write and its actor's earlier writes.
    newest: Stamp<'h>,
}

/// The writes of one actor, sorted by counter.
type Line<'h> = Vec<Write<'h>>;

/// Locates a write: the index of its actor's `Line`, and its index in that line.
#[derive(Clone, Copy)]
pub(super) struct WritePosition(usize, usize);

/// The acknowledged writes and deletes of one key, indexed by actor to decide which of them last-writer-wins discarded.
pub(super) struct Losses<'b, 'h> {
    index: &'b VersionIndex<'h>,
    lines: Vec<Line<'h>>,
    /// For each actor, the index of its line in `lines`.
    numbers: FxHashMap<ActorId, usize>,
    clocks: Vec<Dot>,
    /// For each actor, the indexes of the lines with a write that may have replaced one of that actor's versions.
    coverers: FxHashMap<ActorId, Vec<usize>>,
    /// The completion of each write, in order, with the greatest timestamp up to it.
    ended: Vec<(Moment, Stamp<'h>)>,
}

impl<'b, 'h> Losses<'b, 'h> {
    pub(super) fn new(index: &'b VersionIndex<'h>, key_ops: &[OpId]) -> Self {
        let (mut lines, mut numbers) = (Vec::<Line<'h>>::new(), FxHashMap::<ActorId, usize>::default());
        let mut ended = Vec::new();
        for &op_id in key_ops {
            let stamp = index.entry_at(op_id).stamp.filter(|_| at_most(index, op_id).is_some());
            let (Some(dot), Some(stamp)) = (index.own_dot(op_id), stamp) else { continue };
            let number = *numbers.entry(dot.actor).or_insert_with(|| {
                lines.push(Vec::new());
                lines.len() - 1
            });
            lines[number].push(Write { op_id, dot, stamp, seen: Span::default(), newest: stamp });
            ended.push((index.entry_at(op_id).end, stamp));
        }
        ended.sort_unstable();
        for op_id in 1..ended.len() {
            ended[op_id].1 = ended[op_id].1.max(ended[op_id - 1].1);
        }
        let (clocks, coverers) = (Vec::new(), HashMap::default());
        let mut losses = Self { index, lines: Vec::new(), numbers, clocks, coverers, ended };
        for (number, line) in lines.into_iter().enumerate() {
            let line = losses.arrange(line);
            let seen = line.last().map_or(Span::default(), |last| last.seen);
            for dot in seen.of(&losses.clocks) {
                losses.coverers.entry(dot.actor).or_default().push(number);
            }
            losses.lines.push(line);
        }
        losses
    }

    /// Sorts a line, and computes the cumulative clock and greatest timestamp of each write.
    fn arrange(&mut self, mut line: Line<'h>) -> Line<'h> {
        line.index_sort_by_key(|write| write.dot);
        let (mut seen, mut newest) = (Vec::new(), None);
        for write in &mut line {
            let saw: Vec<Dot> = saw(self.index, write).collect();
            join(&mut seen, &saw);
            newest = newest.max(Some(write.stamp));
            write.newest = newest.unwrap_or(write.stamp);
            let before = self.clocks.len();
            self.clocks.extend_from_slice(&seen);
            write.seen = Span::since(before, &self.clocks);
        }
        line
    }

    /// The position, operation, dot and timestamp of each write, excluding deletes, in arbitrary order.
    pub(super) fn writes(&self) -> impl Iterator<Item = (WritePosition, OpId, Dot, Stamp<'h>)> {
        let all = self.lines.iter().enumerate().flat_map(|(number, line)| {
            line.iter().enumerate().map(move |(at, write)| (WritePosition(number, at), write))
        });
        let is_write = |write: &Write<'h>| self.index.entry_at(write.op_id).act == super::Action::Write;
        all.filter(move |(_, write)| is_write(write))
            .map(|(spot, write)| (spot, write.op_id, write.dot, write.stamp))
    }

    /// Whether last-writer-wins discarded this write: true if each actor's first write that covers it had already seen a
    /// concurrent write with a greater timestamp. `None` if no write covers it.
    pub(super) fn of(&self, WritePosition(number, at): WritePosition) -> Option<bool> {
        let lost = &self.lines[number][at];
        let others =
            self.coverers.get(&lost.dot.actor).into_iter().flatten().filter(|&&other| other != number);
        // The next write of the same actor nearly always decides.
        let mut is_covered = false;
        for line in std::iter::once(&number).chain(others).map(|&number| &self.lines[number]) {
            let Some(coverer) = line.get(self.first_to_cover(line, lost.dot)) else { continue };
            if !self.had_seen_a_newer(coverer, lost) {
                return Some(false);
            }
            is_covered = true;
        }
        is_covered.then_some(true)
    }

    /// Whether `coverer` had seen a write concurrent with `lost` that has a greater timestamp. Searches each actor's writes
    /// before its first that covers `lost`.
    fn had_seen_a_newer(&self, coverer: &Write<'h>, lost: &Write<'h>) -> bool {
        let known = at_most(self.index, lost.op_id).unwrap_or_default();
        saw(self.index, coverer).any(|seen| {
            let is_own = seen.actor == lost.dot.actor;
            let after = if is_own { lost.dot.counter } else { counter_in(known, seen.actor) };
            let line = self.numbers.get(&seen.actor).map(|&number| &self.lines[number]);
            let Some(line) = line.filter(|_| seen.counter > after) else { return false };
            let (from, upto) = (upto(line, after), upto(line, seen.counter));
            let is_newer = |range: &[Write<'h>]| range.last().is_some_and(|last| last.newest > lost.stamp);
            // This test is cheaper than the search for the first covering write.
            if !line.get(from..upto).is_some_and(is_newer) {
                return false;
            }
            let range = line.get(from..upto.min(self.first_to_cover(line, lost.dot)));
            range.is_some_and(|range| {
                is_newer(range) && range.iter().rev().any(|write| write.stamp > lost.stamp)
            })
        })
    }

    /// Whether this write began after a write with a greater timestamp had completed, which points to clock skew.
    pub(super) fn came_late(&self, WritePosition(number, at): WritePosition) -> bool {
        let write = &self.lines[number][at];
        let before = self.ended.partition_point(|&(end, _)| end < self.index.entry_at(write.op_id).call);
        before.checked_sub(1).is_some_and(|last| self.ended[last].1 > write.stamp)
    }

    /// The index of the first write in a line that covers a dot, or the line's length if none does. For the dot's own actor
    /// it is usually the next write.
    fn first_to_cover(&self, line: &[Write<'_>], dot: Dot) -> usize {
        let covers = |write: &Write<'_>| counter_in(write.seen.of(&self.clocks), dot.actor) >= dot.counter;
        if !line.last().is_some_and(covers) {
            return line.len();
        }
        let likely = upto(line, dot.counter);
        let is_first = |at: usize| {
            line.get(at).is_some_and(covers) && at.checked_sub(1).is_none_or(|at| !covers(&line[at]))
        };
        if is_first(likely) { likely } else { line.partition_point(|write| !covers(write)) }
    }
}

/// The clock that bounds the versions which a write can have replaced, lowered to exclude the write's own dot.
fn saw<'b>(index: &'b VersionIndex<'_>, write: &Write<'_>) -> impl Iterator<Item = Dot> + use<'b> {
    let own = write.dot;
    at_most(index, write.op_id).unwrap_or_default().iter().map(move |&seen| {
        let most = if seen.actor == own.actor { own.counter.saturating_sub(1) } else { u64::MAX };
        Dot { counter: seen.counter.min(most), ..seen }
    })
}

/// The number of writes in `line`, one actor's writes sorted by counter, whose counter is at most `counter`.
fn upto(line: &[Write<'_>], counter: u64) -> usize {
    counter_search::upto(line, counter, |write| write.dot.counter)
}

/// An actor's counter in a sorted clock, or 0 if it has none. Uses binary search, because clocks are long if a key's tombstones
/// were often collected.
fn counter_in(clock: &[Dot], actor: ActorId) -> u64 {
    clock.binary_search_by_key(&actor, |dot| dot.actor).map_or(0, |at| clock[at].counter)
}
