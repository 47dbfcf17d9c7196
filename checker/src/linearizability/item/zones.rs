//! Step 3 of the item algorithm (linearizability of a register with unique values): conflicts between blocks (Gibbons & Korach
//! 1997, for blocks instead of single writes).
//!
//! A *job* is an operation with the interval in which it may take effect. A *block* is a chain of values linked by conditional
//! writes, with their writes and reads. Let f be its first return and s its last call. If f < s, it is a *forward zone* and
//! occupies [f, s]. Otherwise it is a *backward zone*, and fits at any moment of [s, f]. A *conflict* is a few jobs that are
//! suspected to contradict each other.
//!
//! **Theorem 1.** Suppose that nothing needs or makes absence but the first state. If every block is possible
//! by itself, the history is linearizable if and only if (a) forward zones are pairwise disjoint, and (b) no
//! backward zone lies strictly inside a forward zone.
//!
//! *Proof.* Blocks are contiguous, so the history is linearizable if and only if the relation A → B, "some
//! job of A ended before some job of B was called", that is f(A) < s(B), has no cycle among different
//! blocks: order them topologically, and each inside as `blocks` says. Suppose that there is a cycle, let
//! M have the smallest f on it, P its predecessor and Q that of P. Then f(P) < s(M), and f(M) ≤ f(Q) < s(P):
//! P → M and M → P, a cycle of two. And f(A) < s(B) with f(B) < s(A) says: two forward zones overlap, or a
//! backward zone lies inside a forward one. Two backward zones would give f(A) < s(B) ≤ f(B) < s(A) ≤ f(A).
//!
//! Example: blocks with (f, s) = (2, 7) and (4, 9) are overlapping forward zones, and violate (a). A backward zone with
//! (f, s) = (5, 3) lies inside the first, and violates (b).
//!
//! With deletes and reads of absence, (a) and (b) stay necessary; [`super::absence`] decides the rest on the
//! timeline from which forward zones have been cut out.

use std::cell::Cell;

use super::Conflict;
use super::blocks::{Block, BlockId, Link, links, stretch};
use super::facts::Facts;
use crate::collections::ids::IdVec;
use crate::history::Moment;
use crate::linearizability::general::JobId;

/// Returns the forward zones in time order, or the conflict of a block with one of them.
pub(super) fn order(facts: &Facts<'_>, blocks: &IdVec<BlockId, Block>) -> Result<Zones, Conflict> {
    let forward = blocks.pairs().filter(|(_, block)| block.is_forward());
    let mut forward: Vec<(Moment, BlockId)> = forward.map(|(at, block)| (block.first_ret, at)).collect();
    forward.sort_unstable();
    let spans: Vec<Span> =
        forward.iter().map(|&(start, at)| Span { start, end: blocks[at].last_call, block: at }).collect();
    for two in spans.windows(2) {
        if two[1].start < two[0].end {
            return Err(clash(facts, &blocks[two[0].block], &blocks[two[1].block]));
        }
    }
    let zones = Zones { spans, hint: Cell::new(0) };
    for block in blocks.iter().filter(|block| !block.is_forward()) {
        if let Some(zone) = zones.around(block.last_call, block.first_ret) {
            return Err(clash(facts, &blocks[zone.block], block));
        }
    }
    Ok(zones)
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Span {
    pub(super) start: Moment,
    pub(super) end: Moment,
    pub(super) block: BlockId,
}

/// The forward zones, disjoint, in order of time.
#[derive(Debug)]
pub(super) struct Zones {
    pub(super) spans: Vec<Span>,
    /// The last result of [`Zones::begun`].
    hint: Cell<usize>,
}

impl Zones {
    /// How many forward zones begin strictly before `moment`.
    fn begun(&self, moment: Moment) -> usize {
        // Consecutive queries are usually close together, so search near the last result first.
        let (from, to) = (self.hint.get().saturating_sub(16), (self.hint.get() + 16).min(self.spans.len()));
        let near = from + self.spans[from..to].partition_point(|zone| zone.start < moment);
        let is_right = (near > from || from == 0 || self.spans[from - 1].start < moment)
            && (near < to || to == self.spans.len() || moment <= self.spans[to].start);
        let begun = if is_right { near } else { self.spans.partition_point(|zone| zone.start < moment) };
        self.hint.set(begun);
        begun
    }

    /// The zone that has this moment strictly inside.
    pub(super) fn at(&self, moment: Moment) -> Option<&Span> {
        self.spans[..self.begun(moment)].last().filter(|zone| moment < zone.end)
    }

    /// Trims an interval so that neither end is inside a zone. The result is empty (open > close) if one zone contains
    /// it.
    pub(super) fn cut(&self, open: Moment, close: Moment) -> (Moment, Moment) {
        let open = self.at(open).map_or(open, |zone| zone.end);
        let close = self.at(close).map_or(close, |zone| zone.start);
        (open, close)
    }

    /// Whether `longer`, the block `shorter` extended by a delete, overlaps no forward zone except that of `shorter`. Always
    /// true if `longer` is a backward zone.
    pub(super) fn has_room_for(&self, longer: &Block, shorter: &Block) -> bool {
        if !longer.is_forward() {
            return true;
        }
        let from = if shorter.is_forward() { shorter.last_call } else { longer.first_ret };
        let before = self.spans.partition_point(|zone| zone.start < longer.last_call);
        self.spans[..before].last().is_none_or(|zone| zone.end <= from)
    }

    /// The zone that has both of these moments strictly inside.
    pub(super) fn around(&self, from: Moment, to: Moment) -> Option<&Span> {
        self.at(from).filter(|zone| to < zone.end)
    }
}

/// The conflict of two blocks, each of which has a job that ended before one of the other was called.
pub(super) fn clash(facts: &Facts<'_>, one: &Block, other: &Block) -> Conflict {
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    links(facts, one.first, &mut ours);
    links(facts, other.first, &mut theirs);
    // Narrow each chain to a shortest stretch that still conflicts with the other.
    let whole = |chain: &[Link]| {
        let ret = chain.iter().map(Link::first_ret).min().unwrap_or_default();
        let call = chain.iter().map(Link::last_call).max().unwrap_or_default();
        (ret, call)
    };
    let second = bracket(&theirs, whole(&ours));
    let first = bracket(&ours, whole(second));
    let (ret, call) = whole(first);
    let mut suspects = stretch(facts, first, ret, call);
    let (ret, call) = whole(second);
    suspects.extend(stretch(facts, second, ret, call));
    Conflict::between(facts.jobs, &suspects)
}

/// The conflict of a job that had to take effect inside a block's forward zone.
pub(super) fn inside(facts: &Facts<'_>, block: &Block, at: JobId) -> Conflict {
    let job = facts.job(at);
    let mut chain = Vec::new();
    links(facts, block.first, &mut chain);
    let around = bracket(&chain, (job.ret, job.call));
    let ret = around.iter().map(Link::first_ret).min().unwrap_or_default();
    let call = around.iter().map(Link::last_call).max().unwrap_or_default();
    let mut suspects = stretch(facts, around, ret, call);
    suspects.push(at);
    Conflict::between(facts.jobs, &suspects)
}

/// A shortest run of consecutive values of `chain` that has a return before `call` and a call after `ret`; the whole chain if
/// there is none.
fn bracket(chain: &[Link], (ret, call): (Moment, Moment)) -> &[Link] {
    let mut best = chain;
    let mut from = None;
    for (to, link) in chain.iter().enumerate() {
        if link.first_ret() < call {
            from = Some(to);
        }
        if let Some(from) = from.filter(|_| link.last_call() > ret)
            && to - from < best.len()
        {
            best = &chain[from..=to];
        }
    }
    best
}
