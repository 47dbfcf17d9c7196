//! Logs of what sessions wrote and observed of a key, which later responses must include. The session and causal checks use
//! them. A *session* is one client's sequence of operations. A *dot* such as a:2 names one write by an *actor* (a writer in
//! the store) and its counter. A *clock* is a version vector, and *covers* each actor's dots up to its counter. An
//! *incarnation* (`life`) of a key lasts until the store forgets the key by collecting its tombstone.
//!
//! A [`Trail`](Trails) lists operations in session order. Each entry stores the least version that includes all operations
//! up to it: a clock, or a position in a total order. So one binary search and one comparison decide whether a response
//! includes everything that a session did before its n-th operation.
//!
//! Example: after writes a:1, b:1 and a:2, a trail holds {a:1}, {a:1, b:1} and {a:2, b:1}. A response with clock {a:1, b:1}
//! includes the first two writes and lacks the third.
//!
//! Only the greatest dot of each actor, or the last position in a total order, is tested for whether a collected tombstone
//! explains its absence.

use crate::collections::ids::Id;
use crate::collections::rows::Rows;
use crate::collections::span::Span;
use crate::history::version_index::{Dot, LifeId, OpId, Order, VersionIndex, add, counter, includes};

/// An operation that a response lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::convergence) struct Missing {
    /// The first operation of the trail with the missing version.
    pub(in crate::convergence) op_id: OpId,
    /// The dot, where versions compare by clocks.
    pub(in crate::convergence) dot: Option<Dot>,
}

/// An entry of a trail: an operation, and the least version that includes all operations of the trail up to it.
#[derive(Debug, Clone, Copy, Default)]
struct Step {
    /// The operation's sequence number in its session.
    number: u32,
    op_id: OpId,
    /// The operation with the greatest position in the total order so far. `needs` is that position.
    top: OpId,
    needs: u64,
    /// A span of [`Trails::clocks`].
    clock: Span,
}

/// A set of trails, indexed by ids that the caller chooses.
#[derive(Debug)]
pub(in crate::convergence) struct Trails<I> {
    lists: Rows<I, Step>,
    clocks: Vec<Dot>,
    scratch: Vec<Dot>,
}

impl<I: Id> Trails<I> {
    /// Creates `count` empty trails. `pushes` yields the trail of each operation that will be added.
    pub(in crate::convergence) fn new(count: usize, pushes: impl Iterator<Item = I>) -> Self {
        Self { lists: Rows::new(count, pushes), clocks: Vec::new(), scratch: Vec::new() }
    }

    /// Appends an operation to a trail. `number` is its sequence number in its session, and must increase. A response
    /// includes the operation if its clock covers `dots`, or its version reaches position `needs` of a total order.
    pub(in crate::convergence) fn push(
        &mut self,
        trail: I,
        number: u32,
        op_id: OpId,
        dots: &[Dot],
        needs: u64,
    ) {
        let last = self.lists.of(trail).last().copied();
        let mut step = Step { number, op_id, top: op_id, needs, clock: Span::default() };
        if let Some(last) = last {
            if last.needs >= needs {
                (step.top, step.needs) = (last.top, last.needs);
            }
            step.clock = last.clock;
        }
        step.clock = grown(&mut self.clocks, &mut self.scratch, step.clock, dots);
        self.lists.push(trail, step);
    }

    /// An operation of the trail that the response of `later` certainly lacks, among those with sequence numbers below
    /// `before`. `None` if there is no such operation.
    pub(in crate::convergence) fn missing(
        &self,
        index: &VersionIndex<'_>,
        trail: I,
        before: u32,
        later: OpId,
    ) -> Option<Missing> {
        let list = self.lists.of(trail);
        let step = &list[steps_below(list, before).checked_sub(1)?];
        if index.order(later) == Order::Clock {
            let clock = index.clock(later)?;
            let wanted = step.clock.of(&self.clocks);
            if includes(clock, wanted) {
                return None;
            }
            let dot = *wanted.iter().find(|&&dot| index.lacks_dot(later, dot))?;
            let first =
                list.partition_point(|step| counter(step.clock.of(&self.clocks), dot.actor) < dot.counter);
            return Some(Missing { op_id: list[first].op_id, dot: Some(dot) });
        }
        let behind = index.has(later) < step.needs && !index.may_have_restarted(later, step.top);
        behind.then_some(Missing { op_id: step.top, dot: None })
    }

    pub(in crate::convergence) fn is_empty(&self, trail: I) -> bool {
        self.lists.is_empty(trail)
    }
}

/// The join of the clock `last` and `dots`. Appends a new clock to `clocks` only if the join differs from `last`.
fn grown(clocks: &mut Vec<Dot>, scratch: &mut Vec<Dot>, last: Span, dots: &[Dot]) -> Span {
    if includes(last.of(clocks), dots) {
        return last;
    }
    scratch.clear();
    scratch.extend_from_slice(last.of(clocks));
    dots.iter().for_each(|&dot| add(scratch, dot));
    let before = clocks.len();
    clocks.extend_from_slice(scratch);
    Span::since(before, clocks)
}

/// The number of entries whose sequence number is below `before`. Gallops from the end, because the boundary is usually near it.
fn steps_below(list: &[Step], before: u32) -> usize {
    let (mut from, mut until, mut width) = (list.len(), list.len(), 1);
    while from > 0 && list[from - 1].number >= before {
        (from, until) = (from.saturating_sub(width), from);
        width *= 2;
    }
    from + list[from..until].partition_point(|step| step.number < before)
}

/// An entry of an incarnation's log: the source of a response, and the least version that includes all responses up to it.
#[derive(Debug, Clone, Copy, Default)]
struct LogEntry<O> {
    /// The caller's id for the source of the response.
    own: O,
    needs: u64,
    /// A span of [`Logs::clocks`].
    clock: Span,
}

/// For each incarnation of a key, the responses of all sessions in order. A response that includes an entry includes all
/// earlier ones, so only the entries after it need checking.
#[derive(Debug)]
pub(in crate::convergence) struct Logs<O> {
    lists: Rows<LifeId, LogEntry<O>>,
    clocks: Vec<Dot>,
    scratch: Vec<Dot>,
}

impl<O: Copy + Default> Logs<O> {
    /// Creates `lives` empty logs. `pushes` yields the incarnation of each response that will be added.
    pub(in crate::convergence) fn new(lives: usize, pushes: impl Iterator<Item = LifeId>) -> Self {
        Self { lists: Rows::new(lives, pushes), clocks: Vec::new(), scratch: Vec::new() }
    }

    /// Appends a response, with `own` as its source. A later response includes this one if it covers `dots` or reaches
    /// position `needs`.
    pub(in crate::convergence) fn push(&mut self, life: LifeId, own: O, dots: &[Dot], needs: u64) {
        let last = self.lists.of(life).last().copied().unwrap_or_default();
        let clock = grown(&mut self.clocks, &mut self.scratch, last.clock, dots);
        self.lists.push(life, LogEntry { own, needs: needs.max(last.needs), clock });
    }

    /// The sources (the `own` given to `push`) of the entries in the log of `life` that come after the last one which the
    /// response of `later` includes, newest first. These are the entries that it may lack. A source appears once for each.
    pub(in crate::convergence) fn recent<'l>(
        &'l self,
        index: &'l VersionIndex<'_>,
        life: LifeId,
        later: OpId,
    ) -> impl Iterator<Item = O> + use<'l, O> {
        let clock = if index.order(later) == Order::Clock { index.clock(later) } else { None };
        let has = index.has(later);
        let lacking = move |stage: &&LogEntry<O>| match clock {
            Some(clock) => !includes(clock, stage.clock.of(&self.clocks)),
            None => has < stage.needs,
        };
        self.lists.of(life).iter().rev().take_while(lacking).map(|stage| stage.own)
    }

    /// Whether the response of `later` includes the incarnation's whole log.
    pub(in crate::convergence) fn is_in(&self, index: &VersionIndex<'_>, life: LifeId, later: OpId) -> bool {
        self.recent(index, life, later).next().is_none()
    }
}
