//! An order of a queue, found element by element.
//!
//! Elements leave a queue in the order in which they entered it. So an order of the operations is one of the elements that
//! pass through, and two clocks tell it: one at the back, where an element enters at some moment, and one at the front, where
//! it leaves at that moment or later. Neither ever goes back. Where the queue was found empty, all that entered before had
//! left, so the next element enters later: the clock at the back is set to that at the front. Elements that nobody takes
//! come last. What the queue holds need not be known.
//!
//! Each clock is as early as can be, and no must may have ended before it shows its moment. An element passes if
//!
//! - a member took it, and a member, or a weak `enqueue` of the same, put it in;
//! - a member put it in, and a weak `dequeue`, which may have taken anything or this element, took it.
//!
//! Others are of no use: without an element that no member names, and without whoever took it, the rest is the same.

use std::collections::HashMap;

use super::super::placed::Placed;
use super::super::search::Exhausted;
use super::super::symbols::Symbol;
use super::equivalent::{Alike, Taken, sorted};
use super::model::spend;
use super::visited::{Tried, Used, using};
use crate::evidence::certificate::semantics::queue::Act;
use crate::history::Moment;
use crate::model::Job;
use crate::model::queue::QueueOp;

/// Whether the strong operations can be ordered, with any of the weak ones between them.
pub(in super::super) fn can_be_ordered(
    strong: &[&Job<Act>],
    weak: &[&Job<Act>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    // Each step, and whether it follows the one before it.
    let mut all: Vec<(Job<QueueOp>, bool)> = Vec::new();
    for &&Job { ref op, call, ret, must } in strong.iter().chain(weak) {
        match op {
            Act::Steps(ordered, loose) => {
                all.extend(
                    ordered.iter().enumerate().map(|(nth, &op)| (Job { op, call, ret, must }, nth > 0)),
                );
                let (call, ret, must) = (Moment::START, Moment::END, false);
                all.extend(
                    loose
                        .iter()
                        .map(|&element| (Job { op: QueueOp::Dequeue(element), call, ret, must }, false)),
                );
            }
            // It is needed only for elements that members put in.
            Act::AnyNumber => {
                all.extend(vec![(Job { op: QueueOp::DequeueAny, call, ret, must }, false); strong.len()]);
            }
        }
    }
    all.sort_by_key(|(job, _)| job.call);
    let maybes: Vec<&Job<QueueOp>> = all.iter().map(|(job, _)| job).filter(|job| !job.must).collect();
    let (entering, leaving): (Vec<_>, Vec<_>) =
        all.iter().filter(|(job, _)| job.must).partition(|(job, _)| matches!(job.op, QueueOp::Enqueue(_)));
    let entering = entering.into_iter().map(|(job, _)| job).collect();
    let (leaving, follows) = leaving.into_iter().map(|(job, follows)| (job, *follows)).unzip();
    let sorts = sorted(&maybes).into_iter().map(|(op, alike)| (*op, alike)).collect();
    Search { entering, leaving, follows, sorts, maybes }.run(steps)
}

struct Search<'a> {
    /// Those that must have put something in, by their calls.
    entering: Vec<&'a Job<QueueOp>>,
    /// Those that must have taken something, or found nothing, by their calls.
    leaving: Vec<&'a Job<QueueOp>>,
    /// Whether each of these must come after the one before it, as in a drain.
    follows: Vec<bool>,
    /// What else may have happened.
    sorts: HashMap<QueueOp, Alike>,
    /// The same by number.
    maybes: Vec<&'a Job<QueueOp>>,
}

/// The elements that have passed so far.
#[derive(Debug, Clone, Default)]
struct Here {
    entered: Placed,
    left: Placed,
    used: Used,
    back: Moment,
    front: Moment,
}

impl Search<'_> {
    fn run(&self, steps: &mut u64) -> Result<bool, Exhausted> {
        let mut tried = Tried::default();
        let mut open = vec![Here::default()];
        while let Some(here) = open.pop() {
            let first_end = |jobs: &[&Job<QueueOp>], placed: &Placed| {
                placed.open(jobs.len()).map(|at| jobs[at].ret).min()
            };
            let back = first_end(&self.entering, &here.entered).unwrap_or(Moment::END);
            if here.back > back {
                continue;
            }
            let Some(front) = first_end(&self.leaving, &here.left) else { return Ok(true) };
            let (place, moments) = ((here.entered.clone(), here.left.clone()), [here.back, here.front]);
            let is_new = tried.is_new(place, moments, &here.used, |id| self.is_over(id, &here));
            if here.front > front || !is_new {
                continue;
            }
            let deadlines = Deadlines { back, front };
            self.waste(&here, deadlines, steps, &mut open)?;
            let next = here.left.open(self.leaving.len()).take_while(|&at| self.leaving[at].call <= front);
            let mut next: Vec<usize> = next.collect();
            let mut before = None;
            next.retain(|&at| before.replace(at + 1) != Some(at) || !self.follows[at]);
            next.sort_by_key(|&at| std::cmp::Reverse(self.leaving[at].ret));
            for at in next {
                spend(steps)?;
                let Job { op, call, .. } = self.leaving[at];
                let left = here.left.and(at);
                let QueueOp::Dequeue(element) = op else {
                    let front = here.front.max(*call);
                    open.push(Here { left, back: here.back.max(front), front, ..here.clone() });
                    continue;
                };
                for entry in self.entries(&here, *element, deadlines) {
                    let moment = entry.front.max(entry.back).max(*call);
                    if moment <= front {
                        open.push(Here { left: left.clone(), front: moment, ..entry });
                    }
                }
            }
        }
        Ok(false)
    }

    /// The ways in which this element can be the next one to enter.
    fn entries(&self, here: &Here, element: Symbol, deadlines: Deadlines) -> Vec<Here> {
        let op = QueueOp::Enqueue(element);
        let weak = self
            .sorts
            .get(&op)
            .map(|alike| alike.worth_a_try(here.back, here.back, deadlines.back, &here.used));
        let weak = weak.into_iter().flatten().map(|Taken { id, moment }| Here {
            used: self.using(here, id),
            back: moment,
            ..here.clone()
        });
        let musts = here.entered.open(self.entering.len());
        let musts = musts.take_while(|&at| self.entering[at].call <= deadlines.back);
        let musts = musts.filter(|&at| self.entering[at].op == op).map(|at| self.entry(here, at));
        weak.chain(musts).collect()
    }

    /// What a member put in enters next.
    fn entry(&self, here: &Here, at: usize) -> Here {
        let back = here.back.max(self.entering[at].call);
        Here { entered: here.entered.and(at), back, ..here.clone() }
    }

    /// Lets an element pass that a member put in, and nobody whom we know took.
    fn waste(
        &self,
        here: &Here,
        deadlines: Deadlines,
        steps: &mut u64,
        open: &mut Vec<Here>,
    ) -> Result<(), Exhausted> {
        let musts = here.entered.open(self.entering.len());
        for at in musts.take_while(|&at| self.entering[at].call <= deadlines.back) {
            spend(steps)?;
            let entry = self.entry(here, at);
            let from = entry.front.max(entry.back);
            let QueueOp::Enqueue(element) = self.entering[at].op else { continue };
            let takers = [QueueOp::DequeueAny, QueueOp::Dequeue(element)];
            for takers in takers.iter().filter_map(|op| self.sorts.get(op)) {
                for Taken { id, moment } in takers.worth_a_try(from, from, deadlines.front, &here.used) {
                    open.push(Here { used: self.using(here, id), front: moment, ..entry.clone() });
                }
            }
        }
        Ok(())
    }

    fn using(&self, here: &Here, id: u32) -> Used {
        using(&here.used, Some(id), &|id| self.is_over(id, here))
    }

    fn is_over(&self, id: u32, here: &Here) -> bool {
        let Job { op, ret, .. } = self.maybes[id as usize];
        *ret < if matches!(op, QueueOp::Enqueue(_)) { here.back } else { here.front }
    }
}

/// When the first of the musts that have not had their turn ends, at the back and at the front.
#[derive(Debug, Clone, Copy)]
struct Deadlines {
    back: Moment,
    front: Moment,
}
