//! Verifies linearizability counterexamples of FIFO queues, which are empty at first.
//!
//! The *members* (the counterexample's operations) are *strong*: they count as recorded. All others are *weak*: optional, and
//! without their responses.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `enqueue` e, ok or info | e is the last |
//! | `dequeue`, ok → e | e was the first, and is gone |
//! | `dequeue`, ok → null | there was nothing |
//! | `dequeue`, info | whatever was the first is gone |
//! | `drain`, ok → a list | a `dequeue` of each, in this order, and then one that found nothing |
//! | `drain`, info | any number of the first are gone |
//!
//! The search proceeds element by element, without tracking the queue's contents.
//!
//! Elements leave in the order in which they entered, so it suffices to order the elements. Two monotonic clocks track this:
//! `back`, when an element enters, and `front`, when it leaves, which is no earlier. When the queue is found empty, the next
//! element must enter later, so `back` advances to `front`. Elements that are never dequeued come last.
//!
//! Each clock is as early as possible, and no pending required operation may have ended before it. An element passes if
//!
//! - a member dequeued it, and a member or a weak `enqueue` enqueued it; or
//! - a member enqueued it, and a weak `dequeue` (of any element, or of this one) removed it.
//!
//! Other elements are irrelevant: removing one together with its dequeue changes nothing else.
//!
//! Example: a is enqueued during 1..2, b during 3..4, and the only dequeue returns b. Passing b would set `back` to 3, after
//! the enqueue of a ended, so there is no order.

use std::collections::{HashMap, HashSet};

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::super::placed::Placed;
use super::super::search::{Exhausted, spend};
use super::super::semantics::{Interpretation, Weak};
use super::super::symbols::{Symbol, Symbols};
use super::equivalent::{EquivalenceClass, Taken, sorted};
use super::visited::{Used, Visited, using};
use crate::history::{Moment, Operation, Outcome};
use crate::specification::Job;
use crate::specification::queue::QueueOp;

/// What an operation did to a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in super::super) enum QueueEffect {
    /// The first list is performed in order. The elements of the second may be dequeued at any moment, or not at all.
    Steps(Vec<QueueOp>, Vec<Symbol>),
    /// Any number of dequeues.
    AnyNumber,
}

fn one(op: QueueOp) -> QueueEffect {
    QueueEffect::Steps(vec![op], Vec::new())
}

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    excluded: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<QueueEffect>> {
    let full = match (operation.f(), operation.outcome(), operation.result()) {
        ("enqueue", ..) => {
            let element = symbols.of(operation.argument());
            return Some(Interpretation::free(one(QueueOp::Enqueue(element)), (element, 0)));
        }
        ("drain", Outcome::Ok, Some(Value::Array(all))) if !all.is_empty() => {
            return Some(drain(all, excluded, symbols));
        }
        ("dequeue", Outcome::Ok, Some(Value::Null)) | ("drain", Outcome::Ok, _) => {
            return Some(Interpretation::look(one(QueueOp::Empty)));
        }
        ("drain", Outcome::Info, _) => {
            return Some(Interpretation::in_time(QueueEffect::AnyNumber, QueueEffect::AnyNumber));
        }
        ("dequeue", Outcome::Ok, Some(element)) => QueueOp::Dequeue(symbols.of(element)),
        ("dequeue", Outcome::Info, _) => QueueOp::DequeueAny,
        _ => return None,
    };
    Some(Interpretation::in_time(one(full), one(QueueOp::DequeueAny)))
}

fn drain<'h>(
    elements: &'h [Value],
    excluded: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Interpretation<QueueEffect> {
    let excluded: HashSet<&Value> = excluded.iter().copied().collect();
    let (mut steps, mut loose, mut all) = (Vec::new(), Vec::new(), Vec::new());
    for element in elements {
        let symbol = symbols.of(element);
        all.push(symbol);
        if excluded.contains(element) { loose.push(symbol) } else { steps.push(QueueOp::Dequeue(symbol)) }
    }
    steps.extend((!excluded.contains(&Value::Null)).then_some(QueueOp::Empty));
    let weak = Weak { op: QueueEffect::Steps(Vec::new(), all), is_free: true, brings: Vec::new() };
    Interpretation { full: QueueEffect::Steps(steps, loose), weak: Some(weak) }
}

/// The strong and weak forms of an operation on a queue whose elements are unique. Unlike in `read`, a weakened successful
/// dequeue removes its own element, at any moment. `excluded` has the values that earlier findings excluded from a drain's
/// result. `None` if the operation has no meaning for a queue.
pub(in super::super) fn read_unique<'h>(
    operation: &Operation<'h>,
    excluded: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<QueueEffect>> {
    let mut said = read(operation, excluded, symbols)?;
    if operation.f() == "dequeue" && operation.outcome() == Outcome::Ok && said.weak.is_some() {
        said.weak = Some(Weak { op: said.full.clone(), is_free: true, brings: Vec::new() });
    }
    Some(said)
}

/// Whether no two enqueues that may have happened have the same element.
pub(in super::super) fn are_unique(operations: &[Operation<'_>]) -> bool {
    let mut elements = FxHashSet::default();
    let mut enqueues = operations.iter().filter(|put| put.f() == "enqueue" && put.outcome() != Outcome::Fail);
    enqueues.all(|put| elements.insert(put.argument()))
}

/// The operations that can affect the `members`: the members themselves, operations on an element that a member names,
/// and dequeues and drains without a result. `members` are positions in `operations`. This is valid for FIFO and unordered
/// queues, but only if a weakened dequeue removes its own element.
pub(in super::super) fn relevant<'h>(operations: &[Operation<'h>], members: &[usize]) -> Vec<Operation<'h>> {
    let elements = |operation: &Operation<'h>| match (operation.f(), operation.outcome(), operation.result())
    {
        ("enqueue", ..) => Some(std::slice::from_ref(operation.argument())),
        ("drain", Outcome::Ok, Some(Value::Array(all))) => Some(all.as_slice()),
        ("dequeue", Outcome::Ok, Some(element)) => Some(std::slice::from_ref(element)),
        _ => None,
    };
    let named: FxHashSet<&Value> =
        members.iter().filter_map(|&at| elements(&operations[at])).flatten().collect();
    let mut is_member = vec![false; operations.len()];
    members.iter().for_each(|&at| is_member[at] = true);
    let is_relevant = |&(operation, is_member): &(&Operation<'h>, bool)| {
        is_member || elements(operation).is_none_or(|own| own.iter().any(|element| named.contains(element)))
    };
    operations.iter().zip(is_member).filter(is_relevant).map(|(operation, _)| *operation).collect()
}

/// Whether the strong operations have a linearization, with any of the weak ones between them. Deducts its work from the budget
/// `steps`, and fails if that runs out.
pub(in super::super) fn can_be_ordered(
    strong: &[&Job<QueueEffect>],
    weak: &[&Job<QueueEffect>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    // Each step, and whether it must follow the previous step of the same operation.
    let mut all: Vec<(Job<QueueOp>, bool)> = Vec::new();
    for &&Job { ref op, call, ret, must } in strong.iter().chain(weak) {
        match op {
            QueueEffect::Steps(ordered, loose) => {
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
            // Weak dequeues are needed only for elements that members enqueued.
            QueueEffect::AnyNumber => {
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
    /// The required enqueues, in call order.
    entering: Vec<&'a Job<QueueOp>>,
    /// The required dequeues, including those that found the queue empty, in call order.
    leaving: Vec<&'a Job<QueueOp>>,
    /// For each dequeue in `leaving`, whether it must come after the previous one, as in a drain.
    follows: Vec<bool>,
    /// The optional operations, grouped by effect.
    sorts: HashMap<QueueOp, EquivalenceClass>,
    /// The optional operations, by id.
    maybes: Vec<&'a Job<QueueOp>>,
}

/// The search state after some elements have passed through the queue.
#[derive(Debug, Clone, Default)]
struct Configuration {
    entered: Placed,
    left: Placed,
    used: Used,
    back: Moment,
    front: Moment,
}

impl Search<'_> {
    fn run(&self, steps: &mut u64) -> Result<bool, Exhausted> {
        let mut tried = Visited::default();
        let mut open = vec![Configuration::default()];
        while let Some(here) = open.pop() {
            let first_end = |jobs: &[&Job<QueueOp>], placed: &Placed| {
                placed.open(jobs.len()).map(|at| jobs[at].ret).min()
            };
            let back = first_end(&self.entering, &here.entered).unwrap_or(Moment::END);
            if here.back > back {
                continue;
            }
            let Some(front) = first_end(&self.leaving, &here.left) else { return Ok(true) };
            let (key, moments) = ((here.entered.clone(), here.left.clone()), [here.back, here.front]);
            let is_new = tried.is_new(key, moments, &here.used, |id| self.is_over(id, &here));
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
                    open.push(Configuration { left, back: here.back.max(front), front, ..here.clone() });
                    continue;
                };
                for entry in self.entries(&here, *element, deadlines) {
                    let moment = entry.front.max(entry.back).max(*call);
                    if moment <= front {
                        open.push(Configuration { left: left.clone(), front: moment, ..entry });
                    }
                }
            }
        }
        Ok(false)
    }

    /// The successor states in which this element is the next to enter.
    fn entries(&self, here: &Configuration, element: Symbol, deadlines: Deadlines) -> Vec<Configuration> {
        let op = QueueOp::Enqueue(element);
        let weak = self
            .sorts
            .get(&op)
            .map(|alike| alike.worth_a_try(here.back, here.back, deadlines.back, &here.used));
        let weak = weak.into_iter().flatten().map(|Taken { id, moment }| Configuration {
            used: self.using(here, id),
            back: moment,
            ..here.clone()
        });
        let musts = here.entered.open(self.entering.len());
        let musts = musts.take_while(|&at| self.entering[at].call <= deadlines.back);
        let musts = musts.filter(|&at| self.entering[at].op == op).map(|at| self.entry(here, at));
        weak.chain(musts).collect()
    }

    /// The search state that follows `here` when the required enqueue at position `at` in `entering` comes next.
    fn entry(&self, here: &Configuration, at: usize) -> Configuration {
        let back = here.back.max(self.entering[at].call);
        Configuration { entered: here.entered.and(at), back, ..here.clone() }
    }

    /// Adds to `open` each successor state in which a member enqueues the next element, and a weak dequeue removes it.
    fn waste(
        &self,
        here: &Configuration,
        deadlines: Deadlines,
        steps: &mut u64,
        open: &mut Vec<Configuration>,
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
                    open.push(Configuration { used: self.using(here, id), front: moment, ..entry.clone() });
                }
            }
        }
        Ok(())
    }

    fn using(&self, here: &Configuration, id: u32) -> Used {
        using(&here.used, Some(id), &|id| self.is_over(id, here))
    }

    fn is_over(&self, id: u32, here: &Configuration) -> bool {
        let Job { op, ret, .. } = self.maybes[id as usize];
        *ret < if matches!(op, QueueOp::Enqueue(_)) { here.back } else { here.front }
    }
}

/// The earliest end among the pending required operations, at the back and at the front.
#[derive(Debug, Clone, Copy)]
struct Deadlines {
    back: Moment,
    front: Moment,
}
