//! The model `queue`: a FIFO queue, initially empty.
//!
//! A *job* is an operation with the interval in which it must (*required*) or may (*optional*) take effect. A *proof* is a set
//! of operations that shows a violation.
//!
//! | call | `ok` | `info` | `fail` |
//! |---|---|---|---|
//! | `enqueue` e (not null) | e was put at the end | e may be put there | nothing |
//! | `dequeue` | the value was at the front and was taken; null: the queue was empty | what is at the front, if anything, may be taken | nothing |
//!
//! The model also has a `drain`, which the module `drains` reduces to dequeues.
//!
//! A history with unique elements is decided in O(n log n), by the rules of an unordered queue plus one for FIFO order
//! (`occupancy`). To minimise a counterexample, the operations outside it are *weakened* (see
//! `linearizability::modelled`). With unique elements, a weakened dequeue takes its own element, at any moment or
//! never: if it could take any, a counterexample would have to name a dequeue for every element in the queue.
//!
//! Where elements repeat, the same rules find some violations, and a search decides the rest. A weakened dequeue may
//! then take any element. So `tighten` omits an optional enqueue of an element that no dequeue returned: in a
//! linearization with that enqueue, only an optional dequeue can have taken the element, and both can be removed. For
//! the same reason, a proof omits the weakened operations on elements that none of its own operations names
//! (`can_help`).
//!
//! # Without an order
//!
//! If no element is enqueued twice, the search need not guess the order of concurrent enqueues (`narrowed`). It treats the
//! queue as a bag, from which an element may be taken unless the enqueue of another one in the bag returned before its own
//! was called. For example, if the enqueues of 1 and 2 overlap and that of 3 follows both, 1 or 2 may leave first, but not
//! 3.
//!
//! *This is exact.* Every run of the queue is a run of the bag. Conversely, let elements leave the bag in the order d1,
//! d2, …. Put the linearization point of the enqueue of dn at the latest invocation among the enqueues of d1, …, dn,
//! and after the last moment before its dequeue at which the queue was found empty. Treat the elements that never leave
//! in the same way, after all others. Then elements enter in the order in which they leave, and each enters before it
//! leaves.
//!
//! No linearization point falls after its enqueue's response. If the enqueue of x returned before that of d was
//! invoked, d cannot have left first, since x was in the bag. Nor can the enqueue of x have returned before the queue
//! was found empty, if x left only later: the bag would not have been empty.
//!
//! A dequeue without a result never takes an element that another dequeue definitely returned.
//!
//! # Losses
//!
//! An element that was never dequeued is lost (`lost-enqueue`) only once the queue is found empty, or a FIFO queue returns
//! a later one.

mod drains;
pub(super) mod mutations;
pub(super) mod occupancy;

use std::collections::{HashMap, HashSet};

use drains::DrainedQueue;
use occupancy::Occupancy;
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::descriptor::{
    ANY, Access, Descriptor, ELEMENTS, FinalState, Function, Initial, ModelKind, Shape, Staleness,
    for_each_element, one, replica_read,
};
use crate::history::{Moment, Operation, Outcome};
use crate::linearizability::general::{Answer, END, Job, Limits};
use crate::linearizability::modelled::{Modelled, Names, Said, Translated, Unexplained, Vocabulary, Weak};
use crate::provenance::ObjectKind;
use crate::specification::Model;
pub use crate::specification::queue::{Queue, QueueOp};
use crate::specification::register::Symbol;
use crate::specification::unordered_queue::UnorderedQueueOp;

const DRAINED: Shape = Shape {
    expected: "a list of the dequeued elements",
    fits: |_, value| value.is_null() || value.as_array().is_some_and(|all| !all.contains(&Value::Null)),
};

/// How a test reads a queue's final state: by dequeues and drains until one finds it empty. Their results are combined,
/// never compared, since each takes what the others left.
pub(super) const FINAL_STATE: FinalState<'static> = FinalState::Sweep {
    reads: &["dequeue", "drain"],
    reaches_end: |reads| reads.iter().any(finds_empty),
    is_emptied,
};

pub(super) const FUNCTIONS: &[Function] = &[
    Function { name: "enqueue", access: Access::BlindWrite, argument: ANY, result: ANY },
    Function { name: "dequeue", access: Access::Removal, argument: ANY, result: ANY },
    Function { name: "drain", access: Access::Removal, argument: ANY, result: DRAINED },
    replica_read(ELEMENTS),
];

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "queue",
    kind: ModelKind::Objects,
    about: "a FIFO queue: `enqueue` e, `dequeue` (null if empty), `drain` [e, …] (dequeue until empty)",
    functions: FUNCTIONS,
    // A queue is taken to be FIFO unless the history drains it.
    is_inferred: |used| !used.contains("drain"),
    initial: Initial::Written { calls: |list, _| for_each_element("enqueue", list), values: None },
    validate: |history| Modelled::new(DrainedQueue).validate(history),
    promises: &["linearizable"],
    default_promise: "linearizable",
    checks: |_| one(Modelled::new(DrainedQueue)),
    replicated: None,
    provenance: Some(ObjectKind::Queue),
    staleness: Staleness::Checked,
    final_state: FINAL_STATE,
    impossible_result: Descriptor::misshapen_result,
    why_vacuous: |_| None,
    test_needs: "enqueues, and dequeues that succeed",
};

impl Vocabulary for Queue {
    const OBJECT_KIND: Option<ObjectKind> = DESCRIPTOR.provenance;

    fn name(&self) -> &'static str {
        DESCRIPTOR.name
    }

    fn say<'h>(&self, operation: &Operation<'h>, names: &mut Names<'h>) -> Translated<QueueOp> {
        Ok(match (operation.f(), operation.outcome(), operation.result()) {
            ("enqueue", outcome, _) => {
                if operation.argument().is_null() {
                    return Err(self.shape(operation, "an element", operation.argument()));
                }
                let element = names.value(operation.argument());
                (outcome != Outcome::Fail).then(|| Said::change(QueueOp::Enqueue(element)))
            }
            ("dequeue", Outcome::Ok, Some(Value::Null)) => Some(Said::look(QueueOp::Empty)),
            ("dequeue", Outcome::Ok, Some(element)) => {
                let op = QueueOp::Dequeue(names.value(element));
                Some(Said { op, weak: Weak::InTime(QueueOp::DequeueAny) })
            }
            ("dequeue", Outcome::Info, _) => Some(Said::change_in_time(QueueOp::DequeueAny)),
            ("dequeue", ..) => None,
            _ => return Err(self.unknown(operation)),
        })
    }

    fn refine(&self, said: &mut [&mut Said<QueueOp>]) {
        if are_unique(said.iter().map(|said| said.op)) {
            for said in said.iter_mut().filter(|said| matches!(said.op, QueueOp::Dequeue(_))) {
                said.weak = Weak::Anytime(said.op);
            }
        }
    }

    fn unexplained(&self, jobs: &[Job<QueueOp>]) -> Option<Unexplained> {
        let jobs = unordered(jobs);
        let known = Occupancy::of(&jobs);
        known.taken_too_often().or_else(|| known.overtaken()).or_else(|| known.never_empty())
    }

    fn at_fault(&self, jobs: &[Job<QueueOp>], kind: &str) -> Vec<[usize; 2]> {
        Occupancy::of(&unordered(jobs)).at_fault(kind, true)
    }

    fn decide(&self, jobs: &[Job<QueueOp>], _: Limits) -> (Option<Answer>, u64) {
        let is_exact =
            are_unique(jobs.iter().map(|job| job.op)) && jobs.iter().all(|job| job.must || job.ret == END);
        (is_exact.then_some(Answer::Linearizable), 0)
    }

    fn narrowed<'a>(&'a self, jobs: &[Job<QueueOp>]) -> impl Model<Op = QueueOp> + 'a {
        Narrowed::of(jobs)
    }

    fn tighten(&self, jobs: &mut Vec<Job<QueueOp>>) {
        let elements = elements(jobs);
        for job in jobs {
            let QueueOp::Enqueue(element) = job.op else { continue };
            match elements[&element] {
                // It was dequeued, so the enqueue took effect before that dequeue returned.
                Element { enqueued: 1, taken: Some(ret), .. } => {
                    job.ret = job.ret.min(ret);
                    job.must = true;
                }
                Element { named: false, .. } if !job.must => job.leave_out(),
                Element { .. } => {}
            }
        }
    }
}

/// Whether a dequeue or drain saw the queue empty. A failure with the error `empty` counts too.
fn finds_empty(read: &Operation<'_>) -> bool {
    let is_last = read.f() == "drain" || (read.f() == "dequeue" && read.result() == Some(&Value::Null));
    let is_refused = read.outcome() == Outcome::Fail
        && read.completion.is_some_and(|end| end.error.as_deref().is_some_and(|error| error == "empty"));
    is_refused || (is_last && read.outcome() == Outcome::Ok)
}

/// Whether successful dequeues returned each element at least as often as it may have been enqueued. Drains are not counted.
fn is_emptied(operations: &[Operation<'_>]) -> bool {
    let mut left: FxHashMap<&Value, i64> = FxHashMap::default();
    for operation in operations {
        match (operation.f(), operation.outcome(), operation.result()) {
            ("enqueue", Outcome::Ok | Outcome::Info, _) => {
                *left.entry(operation.argument()).or_default() += 1;
            }
            ("dequeue", Outcome::Ok, Some(element)) => *left.entry(element).or_default() -= 1,
            _ => {}
        }
    }
    left.values().all(|&count| count <= 0)
}

/// Converts a FIFO queue's jobs to those of an unordered queue, with the same indices and intervals.
fn unordered(jobs: &[Job<QueueOp>]) -> Vec<Job<UnorderedQueueOp>> {
    let unordered = |&Job { op, call, ret, must }: &Job<QueueOp>| {
        let op = match op {
            QueueOp::Enqueue(element) => UnorderedQueueOp::Enqueue(element),
            QueueOp::Dequeue(element) => UnorderedQueueOp::dequeue(element),
            QueueOp::DequeueAny => UnorderedQueueOp::TakeAny { several: false },
            QueueOp::Empty => UnorderedQueueOp::empty(),
        };
        Job { op, call, ret, must }
    };
    jobs.iter().map(unordered).collect()
}

/// Whether no element is enqueued twice.
fn are_unique(mut ops: impl Iterator<Item = QueueOp>) -> bool {
    let mut enqueued = FxHashSet::default();
    ops.all(|op| !matches!(op, QueueOp::Enqueue(element) if !enqueued.insert(element)))
}

#[derive(Debug, Default)]
struct Element {
    /// The number of its enqueues, required or optional.
    enqueued: usize,
    /// Whether any dequeue, required or optional, names it.
    named: bool,
    /// The earliest response among the required dequeues that returned the element.
    taken: Option<Moment>,
}

fn elements(jobs: &[Job<QueueOp>]) -> HashMap<Symbol, Element> {
    let mut elements: HashMap<Symbol, Element> = HashMap::new();
    for job in jobs {
        match job.op {
            QueueOp::Enqueue(element) => elements.entry(element).or_default().enqueued += 1,
            QueueOp::Dequeue(element) => {
                let element = elements.entry(element).or_default();
                element.named = true;
                if job.must {
                    element.taken = Some(element.taken.map_or(job.ret, |first| first.min(job.ret)));
                }
            }
            QueueOp::DequeueAny | QueueOp::Empty => {}
        }
    }
    elements
}

/// The queue model for the search: a list, or a bag if the elements are unique.
enum Narrowed {
    List,
    Bag(Bag),
}

impl Narrowed {
    fn of(jobs: &[Job<QueueOp>]) -> Self {
        let named =
            elements(jobs).into_iter().filter(|(_, known)| known.enqueued == 1 && known.taken.is_some());
        let named = named.map(|(element, _)| element).collect();
        let mut spans = HashMap::new();
        let mut once = true;
        for job in jobs.iter().filter(|job| job.must || job.call <= job.ret) {
            if let QueueOp::Enqueue(element) = job.op {
                once &= spans.insert(element, (job.call, job.ret)).is_none();
            }
        }
        if once { Self::Bag(Bag { spans, named }) } else { Self::List }
    }
}

/// A queue from which any element that may be the oldest can be taken.
struct Bag {
    /// For each element, the invocation and the response of its enqueue.
    spans: HashMap<Symbol, (Moment, Moment)>,
    /// The elements that a required dequeue returned. A dequeue with an unknown result must not take them.
    named: HashSet<Symbol>,
}

impl Bag {
    /// Whether `element` may be the oldest in the contents `all`: no enqueue of another one returned before its own was
    /// invoked.
    fn may_be_first(&self, all: &[Symbol], element: Symbol) -> bool {
        let span =
            |element: &Symbol| self.spans.get(element).copied().unwrap_or((Moment::START, Moment::END));
        let (call, _) = span(&element);
        all.iter().all(|other| span(other).1 >= call)
    }

    /// Each possible content of the bag after applying `op` to the contents `all`. Empty if `op` is impossible. Contents are
    /// sorted by symbol.
    fn step(&self, all: &[Symbol], op: QueueOp) -> Vec<Vec<Symbol>> {
        let without = |at: usize| [&all[..at], &all[at + 1..]].concat();
        match (op, all) {
            (QueueOp::Enqueue(element), _) => {
                let at = all.partition_point(|&other| other < element);
                vec![[&all[..at], &[element], &all[at..]].concat()]
            }
            (QueueOp::Dequeue(element), _) => match all.binary_search(&element) {
                Ok(at) if self.may_be_first(all, element) => vec![without(at)],
                _ => Vec::new(),
            },
            (QueueOp::DequeueAny | QueueOp::Empty, []) => vec![Vec::new()],
            (QueueOp::DequeueAny, _) => {
                let fits = |&at: &usize| !self.named.contains(&all[at]) && self.may_be_first(all, all[at]);
                (0..all.len()).filter(fits).map(without).collect()
            }
            (QueueOp::Empty, _) => Vec::new(),
        }
    }
}

impl Model for Narrowed {
    type State = Vec<Symbol>;
    type Op = QueueOp;

    fn initial(&self) -> Vec<Symbol> {
        Queue.initial()
    }

    fn step(&self, state: &Vec<Symbol>, op: &QueueOp) -> impl Iterator<Item = Vec<Symbol>> {
        let next = match self {
            Self::List => Queue.step(state, op).collect(),
            Self::Bag(bag) => bag.step(state, *op),
        };
        next.into_iter()
    }

    fn is_read(&self, op: &QueueOp) -> bool {
        Queue.is_read(op)
    }

    fn bytes(&self, state: &Vec<Symbol>) -> usize {
        Queue.bytes(state)
    }
}
