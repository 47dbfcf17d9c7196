//! Verifies linearizability counterexamples of queues without an order, which are empty at first.
//!
//! The *members* (the counterexample's operations) are *strong*: they count as recorded. All others are *weak*: optional, and
//! without their responses.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `enqueue` e, ok or info | e is inside |
//! | `dequeue`, ok → e; `drain`, ok → a list | these were inside, and are gone |
//! | `dequeue`, ok → null; any `drain`, ok | and then there was nothing |
//! | `dequeue`, `drain`, info | one of those inside is gone; any number of them |
//!
//! A `drain` is as many dequeues, each at a moment of its own (`docs/reference/checks.md#queues`).
//!
//! Elements are independent, except that none is inside when the queue is found empty. So only members are ordered, and weak
//! operations are used where a member needs them:
//!
//! - A dequeue of an element that is not inside uses a weak `enqueue`, at some moment since the queue was last found empty.
//! - When the queue is found empty, weak dequeues remove what is inside: first those that returned the element, then
//!   indeterminate ones. They never end, so they can come just before, if they were called by then.
//!
//! Two kinds of members are placed as soon as they are called, which loses no order: a dequeue of an element that is inside,
//! unless another dequeue of it ends earlier; and an enqueue, unless the queue can be found empty before it.
//!
//! A drain is split into dequeues. Its elements that no other member names, and that a weak `enqueue` may have added at any
//! moment, are dropped. A long history has thousands of them.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use super::super::placed::Placed;
use super::super::search::{Exhausted, spend};
use super::super::semantics::{Interpretation, Weak};
use super::super::symbols::{Symbol, Symbols};
use super::equivalent::{EquivalenceClass, Taken, sorted};
use super::visited::{Used, Visited, using};
use crate::history::{Moment, Operation, Outcome};
use crate::specification::unordered_queue::UnorderedQueueOp;
use crate::specification::{END, Job};

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    excluded: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<UnorderedQueueOp>> {
    let f = operation.f();
    let taken = match (f, operation.outcome(), operation.result()) {
        ("enqueue", ..) => {
            let element = symbols.of(operation.argument());
            return Some(Interpretation::free(UnorderedQueueOp::Enqueue(element), (element, 0)));
        }
        ("dequeue" | "drain", Outcome::Info, _) => {
            let op = UnorderedQueueOp::TakeAny { several: f == "drain" };
            return Some(Interpretation::in_time(op.clone(), op));
        }
        ("dequeue" | "drain", Outcome::Ok, Some(Value::Null)) => &[],
        ("dequeue", Outcome::Ok, Some(element)) => std::slice::from_ref(element),
        ("drain", Outcome::Ok, Some(Value::Array(elements))) => elements.as_slice(),
        _ => return None,
    };
    let found_nothing = f == "drain" || taken.is_empty();
    let all: Vec<Symbol> = taken.iter().map(|element| symbols.of(element)).collect();
    // Each exclusion removes one occurrence.
    let mut excluded = excluded.to_vec();
    let mut is_included = |value: &Value| match excluded.iter().position(|excluded| *excluded == value) {
        Some(at) => {
            excluded.swap_remove(at);
            false
        }
        None => true,
    };
    let emptied = found_nothing && is_included(&Value::Null);
    let included = taken.iter().zip(&all).filter(|(value, _)| is_included(value));
    let full = UnorderedQueueOp::Take { taken: included.map(|(_, &element)| element).collect(), emptied };
    let weak = (!all.is_empty()).then(|| {
        let op = UnorderedQueueOp::Take { taken: all.into(), emptied: false };
        Weak { op, is_free: true, brings: Vec::new() }
    });
    Some(Interpretation { full, weak })
}

type Call = Job<UnorderedQueueOp>;

/// Whether the strong operations have a linearization, with any of the weak ones between them. Deducts its work from the budget
/// `steps`, and fails if that runs out.
pub(in super::super) fn can_be_ordered(
    strong: &[&Call],
    weak: &[&Call],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    let (musts, maybes): (Vec<&Call>, Vec<_>) = strong.iter().partition(|call| call.must);
    let mut musts: Vec<RequiredOp> = musts.into_iter().flat_map(single).collect();
    musts.sort_by_key(|must| must.call);
    let maybes: Vec<&Call> = maybes.into_iter().chain(weak.iter().copied()).collect();
    let is_put = |call: &&&Call| matches!(call.op, UnorderedQueueOp::Enqueue(_));
    let puts: Vec<&Call> = maybes.iter().filter(is_put).copied().collect();
    leave_out(&mut musts, &puts);

    let (mut takes, mut takers) = (HashMap::new(), Vec::new());
    for call in &maybes {
        match &call.op {
            UnorderedQueueOp::Enqueue(_) => {}
            UnorderedQueueOp::Take { taken, .. } => {
                taken.iter().for_each(|element| *takes.entry(*element).or_default() += 1);
            }
            UnorderedQueueOp::TakeAny { several } => {
                takers.extend(std::iter::repeat_n(call.call, if *several { musts.len() } else { 1 }));
            }
        }
    }
    takers.sort_unstable();
    let ends = puts.iter().map(|call| call.ret).collect();
    Search { musts, puts: sorted(&puts).into_iter().collect(), ends, takes, takers }.run(steps)
}

/// What a member did at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum QueueEffect {
    Put(Symbol),
    Take(Symbol),
    FindNothing,
}

#[derive(Debug, Clone, Copy)]
struct RequiredOp {
    act: QueueEffect,
    call: Moment,
    ret: Moment,
}

/// Splits a member into actions that each put one element, take one, or find the queue empty. Each has the member's interval.
fn single(call: &Call) -> Vec<RequiredOp> {
    let acts = match &call.op {
        UnorderedQueueOp::Enqueue(element) => vec![QueueEffect::Put(*element)],
        UnorderedQueueOp::Take { taken, emptied } => {
            let taken = taken.iter().copied().map(QueueEffect::Take);
            taken.chain(emptied.then_some(QueueEffect::FindNothing)).collect()
        }
        // A required dequeue always names its element.
        UnorderedQueueOp::TakeAny { .. } => Vec::new(),
    };
    acts.into_iter().map(|act| RequiredOp { act, call: call.call, ret: call.ret }).collect()
}

/// Removes from `musts`, the members' actions, each dequeue of an element that no other action names and that one of the weak
/// enqueues `puts` can add at any moment.
fn leave_out(musts: &mut Vec<RequiredOp>, puts: &[&Call]) {
    let mut named: HashMap<Symbol, u32> = HashMap::new();
    for must in musts.iter() {
        if let QueueEffect::Put(element) | QueueEffect::Take(element) = must.act {
            *named.entry(element).or_default() += 1;
        }
    }
    let at_any_time = puts.iter().filter(|call| (call.call, call.ret) == (Moment::START, END));
    let free: HashSet<Symbol> = at_any_time
        .filter_map(|call| match call.op {
            UnorderedQueueOp::Enqueue(element) => Some(element),
            _ => None,
        })
        .collect();
    musts.retain(
        |must| !matches!(must.act, QueueEffect::Take(element) if named[&element] == 1 && free.contains(&element)),
    );
}

struct Search<'a> {
    /// The required actions, in call order.
    musts: Vec<RequiredOp>,
    /// The weak enqueues, and when each of them ends.
    puts: HashMap<&'a UnorderedQueueOp, EquivalenceClass>,
    ends: Vec<Moment>,
    /// How many weak dequeues returned each element.
    takes: HashMap<Symbol, usize>,
    /// The calls of the indeterminate dequeues, sorted.
    takers: Vec<Moment>,
}

/// A partial linearization, reduced to what affects its continuation.
#[derive(Debug, Clone, Default)]
struct Configuration {
    placed: Placed,
    now: Moment,
    /// The queue's contents, sorted.
    inside: Vec<Symbol>,
    /// When the queue was last found empty.
    emptied: Moment,
    /// The weak enqueues that were used and have not ended.
    used: Used,
    /// The elements removed by weak dequeues that returned them, and the number of indeterminate dequeues used.
    taken: Vec<Symbol>,
    takers: usize,
}

impl Search<'_> {
    fn run(&self, steps: &mut u64) -> Result<bool, Exhausted> {
        let mut tried = Visited::default();
        let mut open = vec![Configuration::default()];
        while let Some(mut here) = open.pop() {
            while let Some(at) = self.in_nobodys_way(&here) {
                spend(steps)?;
                here = self.place(&here, at, here.now).pop().unwrap_or(here);
            }
            let left = || here.placed.open(self.musts.len());
            let Some(deadline) = left().map(|at| self.musts[at].ret).min() else { return Ok(true) };
            let key = (here.placed.clone(), here.inside.clone(), here.taken.clone(), here.takers);
            let is_over = |id: u32| self.ends[id as usize] < here.emptied;
            if here.now > deadline || !tried.is_new(key, [here.now, here.emptied], &here.used, is_over) {
                continue;
            }
            let mut next: Vec<usize> = left().take_while(|&at| self.musts[at].call <= deadline).collect();
            next.sort_by_key(|&at| std::cmp::Reverse(self.musts[at].ret));
            for at in next {
                spend(steps)?;
                open.extend(self.place(&here, at, deadline));
            }
        }
        Ok(false)
    }

    /// The position in `musts` of the first pending action that can be linearized at once without losing an order.
    fn in_nobodys_way(&self, here: &Configuration) -> Option<usize> {
        let open = || here.placed.open(self.musts.len());
        open().take_while(|&at| self.musts[at].call <= here.now).find(|&at| {
            let RequiredOp { act, ret, .. } = self.musts[at];
            let mut others = open().map(|other| self.musts[other]).take_while(|other| other.call <= ret);
            match act {
                QueueEffect::Put(_) => !others.any(|other| other.act == QueueEffect::FindNothing),
                QueueEffect::Take(element) => {
                    here.inside.binary_search(&element).is_ok()
                        && !others.any(|other| other.act == act && other.ret < ret)
                }
                QueueEffect::FindNothing => false,
            }
        })
    }

    /// The successor states if the member at position `at` comes next. Weak operations that it needs must take effect by
    /// `deadline`.
    fn place(&self, here: &Configuration, at: usize, deadline: Moment) -> Vec<Configuration> {
        let RequiredOp { act, call, .. } = self.musts[at];
        let mut next = Configuration { placed: here.placed.and(at), now: here.now.max(call), ..here.clone() };
        match act {
            QueueEffect::Put(element) => {
                next.inside.insert(next.inside.partition_point(|&other| other < element), element);
                vec![next]
            }
            QueueEffect::Take(element) => {
                if let Ok(at) = next.inside.binary_search(&element) {
                    next.inside.remove(at);
                    return vec![next];
                }
                let puts = self.puts.get(&UnorderedQueueOp::Enqueue(element));
                let puts = puts.map(|puts| puts.worth_a_try(here.emptied, next.now, deadline, &here.used));
                let brought = |Taken { id, moment }| {
                    let used = using(&here.used, Some(id), &|id| self.ends[id as usize] < here.emptied);
                    Configuration { now: moment, used, ..next.clone() }
                };
                puts.into_iter().flatten().map(brought).collect()
            }
            QueueEffect::FindNothing => {
                self.empty(next).filter(|next| next.now <= deadline).into_iter().collect()
            }
        }
    }

    /// The state after weak dequeues have emptied the queue, at the earliest possible moment. `None` if too few are left.
    fn empty(&self, mut here: Configuration) -> Option<Configuration> {
        for element in std::mem::take(&mut here.inside) {
            let taken = here.taken.iter().filter(|&&taken| taken == element).count();
            if taken < self.takes.get(&element).copied().unwrap_or(0) {
                here.taken.insert(here.taken.partition_point(|&other| other < element), element);
            } else {
                here.now = here.now.max(*self.takers.get(here.takers)?);
                here.takers += 1;
            }
        }
        here.emptied = here.now;
        Some(here)
    }
}
