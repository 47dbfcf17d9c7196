//! What a session leaves behind on one key, as something that others must include.
//!
//! A [`Trail`](Trails) is a list of operations in session order. After each of them it knows the least
//! that includes all up to here: a clock, or a place in the line of versions. So the question "does this answer
//! include all that this session did before its n-th operation?" takes one search by halves and one comparison,
//! however long the session is.
//!
//! Of several dots of one actor the greatest speaks for all, and of several places in the line the last one:
//! only for these is it asked whether a forgotten key explains that they are missing.

use crate::collections::ids::Id;
use crate::collections::rows::Rows;
use crate::collections::span::Span;
use crate::history::version_index::{Book, Dot, LifeId, Order, Place, add, counter, includes};

/// What an answer lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::convergence) struct Missing {
    /// The operation of the trail that had it first.
    pub(in crate::convergence) place: Place,
    /// The dot, where versions compare by clocks.
    pub(in crate::convergence) dot: Option<Dot>,
}

/// The least that includes all operations up to one of them.
#[derive(Debug, Clone, Copy, Default)]
struct Step {
    /// Which operation of its session this was.
    number: u32,
    place: Place,
    /// Who needs most, and how much.
    top: Place,
    needs: u64,
    /// A stretch of [`Trails::clocks`].
    clock: Span,
}

/// Many trails, numbered as the caller likes.
#[derive(Debug)]
pub(in crate::convergence) struct Trails<I> {
    lists: Rows<I, Step>,
    clocks: Vec<Dot>,
    scratch: Vec<Dot>,
}

impl<I: Id> Trails<I> {
    /// Empty ones, so many; and of each operation that will be added, to which one.
    pub(in crate::convergence) fn new(count: usize, pushes: impl Iterator<Item = I>) -> Self {
        Self { lists: Rows::new(count, pushes), clocks: Vec::new(), scratch: Vec::new() }
    }

    /// Adds an operation: what includes it covers these dots, or has what it needs. Numbers must increase.
    pub(in crate::convergence) fn push(
        &mut self,
        trail: I,
        number: u32,
        place: Place,
        dots: &[Dot],
        needs: u64,
    ) {
        let last = self.lists.of(trail).last().copied();
        let mut step = Step { number, place, top: place, needs, clock: Span::default() };
        if let Some(last) = last {
            if last.needs >= needs {
                (step.top, step.needs) = (last.top, last.needs);
            }
            step.clock = last.clock;
        }
        step.clock = grown(&mut self.clocks, &mut self.scratch, step.clock, dots);
        self.lists.push(trail, step);
    }

    /// What the answer at `later` lacks of the operations of a trail that have numbers below `before`.
    pub(in crate::convergence) fn missing(
        &self,
        book: &Book<'_>,
        trail: I,
        before: u32,
        later: Place,
    ) -> Option<Missing> {
        let list = self.lists.of(trail);
        let step = &list[steps_below(list, before).checked_sub(1)?];
        if book.order(later) == Order::Clock {
            let clock = book.clock(later)?;
            let wanted = step.clock.of(&self.clocks);
            if includes(clock, wanted) {
                return None;
            }
            let dot = *wanted.iter().find(|&&dot| book.lacks_dot(later, dot))?;
            let first =
                list.partition_point(|step| counter(step.clock.of(&self.clocks), dot.actor) < dot.counter);
            return Some(Missing { place: list[first].place, dot: Some(dot) });
        }
        let behind = book.has(later) < step.needs && !book.may_have_restarted(later, step.top);
        behind.then_some(Missing { place: step.top, dot: None })
    }

    /// Whether nothing was added to a trail yet.
    pub(in crate::convergence) fn is_empty(&self, trail: I) -> bool {
        self.lists.is_empty(trail)
    }
}

/// The least clock that covers all that another one does, and these dots: the same, or a new one behind the others.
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

/// How many steps have numbers below `before`: by doubling from the end, since it is mostly close to there.
fn steps_below(list: &[Step], before: u32) -> usize {
    let (mut from, mut until, mut width) = (list.len(), list.len(), 1);
    while from > 0 && list[from - 1].number >= before {
        (from, until) = (from.saturating_sub(width), from);
        width *= 2;
    }
    from + list[from..until].partition_point(|step| step.number < before)
}

/// One answer more, and the least that includes all of them up to here.
#[derive(Debug, Clone, Copy, Default)]
struct Stage<O> {
    /// Who gave it, as the caller has it.
    own: O,
    needs: u64,
    /// A stretch of [`Logs::clocks`].
    clock: Span,
}

/// Of each life of a key, what whoever told of it in the order of the answers. Who includes the whole of it lacks
/// nothing of anybody; and who does not lacks nothing but of the last ones.
#[derive(Debug)]
pub(in crate::convergence) struct Logs<O> {
    lists: Rows<LifeId, Stage<O>>,
    clocks: Vec<Dot>,
    scratch: Vec<Dot>,
}

impl<O: Copy + Default> Logs<O> {
    /// Empty ones, so many; and of each answer that will be added, to which one.
    pub(in crate::convergence) fn new(lives: usize, pushes: impl Iterator<Item = LifeId>) -> Self {
        Self { lists: Rows::new(lives, pushes), clocks: Vec::new(), scratch: Vec::new() }
    }

    /// Adds an answer: what includes it covers these dots, or has what it needs.
    pub(in crate::convergence) fn push(&mut self, life: LifeId, own: O, dots: &[Dot], needs: u64) {
        let last = self.lists.of(life).last().copied().unwrap_or_default();
        let clock = grown(&mut self.clocks, &mut self.scratch, last.clock, dots);
        self.lists.push(life, Stage { own, needs: needs.max(last.needs), clock });
    }

    /// Those of whose answers one may lack something, the last first: each as often as it told something since
    /// what is included for certain.
    pub(in crate::convergence) fn recent<'l>(
        &'l self,
        book: &'l Book<'_>,
        life: LifeId,
        later: Place,
    ) -> impl Iterator<Item = O> + use<'l, O> {
        let clock = if book.order(later) == Order::Clock { book.clock(later) } else { None };
        let has = book.has(later);
        let lacking = move |stage: &&Stage<O>| match clock {
            Some(clock) => !includes(clock, stage.clock.of(&self.clocks)),
            None => has < stage.needs,
        };
        self.lists.of(life).iter().rev().take_while(lacking).map(|stage| stage.own)
    }

    /// Whether an answer includes all of it.
    pub(in crate::convergence) fn is_in(&self, book: &Book<'_>, life: LifeId, later: Place) -> bool {
        self.recent(book, life, later).next().is_none()
    }
}
