//! Maps the operations of a FIFO queue that may be drained to a model, for the linearizability check.
//!
//! A *job* is an operation with the interval in which it may take effect. A *weakened* operation is one outside the
//! counterexample that is being minimised: its effect is optional.
//!
//! | call | `ok` | `info` | `fail` |
//! |---|---|---|---|
//! | `drain` | these were dequeued in this order, and then the queue was empty | any number may be dequeued | nothing |
//!
//! A drain is a sequence of dequeues, its *steps*, each with its own linearization point. The check has three stages.
//! First, it ignores the order of the steps, which makes them jobs of a plain [`Queue`]: any violation among those jobs
//! is a violation of the history. So is a drain that returns two elements against the order of their enqueues. Second,
//! it tries one [schedule](SplitJobs::scheduled) of the steps; if that is valid, so is the history. Otherwise a search
//! follows, which keeps the steps of each drain in order.
//!
//! A weakened drain takes its own elements, at any moment or never. A drain that is wrong about one element, or about the
//! empty queue, is still trusted for the rest.

use std::collections::BTreeSet;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::{DESCRIPTOR, Narrowed, are_unique, mutations};
use crate::anomaly::OUT_OF_ORDER_DEQUEUE;
use crate::history::{Event, Moment, Operation, Outcome};
use crate::linearizability::general::{Answer, END, Job, Limits};
use crate::linearizability::modelled::{
    Fault, Names, Said, SingleFault, Translated, Unexplained, Vocabulary, Weak,
};
use crate::provenance::ObjectKind;
use crate::specification::Model;
use crate::specification::queue::{Queue, QueueOp};
use crate::specification::register::Symbol;

/// The symbol that stands for a drain's last step, which finds the queue empty, where its other steps are named by their
/// elements. It is the symbol of null, which is never an element.
const EMPTY: Symbol = 0;

/// The model `queue`: a FIFO queue whose operations include `drain`.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct DrainedQueue;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Call {
    Single(QueueOp),
    /// A drain that made these `steps` in order. It may also have taken the `loose` elements at any moment: those are
    /// the elements for which it was weakened.
    Drain {
        steps: Arc<[QueueOp]>,
        loose: Arc<[Symbol]>,
    },
    /// An indeterminate drain.
    DrainAny,
    /// For the search: the `nth` step of a drain.
    Step {
        drain: usize,
        nth: usize,
        op: QueueOp,
    },
}

impl Call {
    /// The elements that the call enqueues or returns.
    fn elements(&self) -> impl Iterator<Item = Symbol> {
        let (steps, loose): (&[QueueOp], &[Symbol]) = match self {
            Self::Single(op) | Self::Step { op, .. } => (std::slice::from_ref(op), &[]),
            Self::Drain { steps, loose } => (steps, loose),
            Self::DrainAny => (&[], &[]),
        };
        let element = |step: &QueueOp| match *step {
            QueueOp::Enqueue(element) | QueueOp::Dequeue(element) => Some(element),
            QueueOp::DequeueAny | QueueOp::Empty => None,
        };
        steps.iter().filter_map(element).chain(loose.iter().copied())
    }
}

/// A queue model that keeps the steps of each drain in order. Its state also has a pair `(drain, steps made)` for each
/// drain that has begun.
struct Ordered<M>(M);

impl<M: Model<Op = QueueOp>> Model for Ordered<M> {
    type State = (M::State, Vec<(usize, usize)>);
    type Op = Call;

    fn initial(&self) -> Self::State {
        (self.0.initial(), Vec::new())
    }

    fn step(&self, (queue, made): &Self::State, call: &Call) -> impl Iterator<Item = Self::State> {
        let mut made = made.clone();
        let op = match *call {
            Call::Single(op) => Some(op),
            Call::Step { drain, nth, op } => {
                let at = made.binary_search_by_key(&drain, |&(drain, _)| drain).unwrap_or_else(|at| {
                    made.insert(at, (drain, 0));
                    at
                });
                (std::mem::replace(&mut made[at].1, nth + 1) == nth).then_some(op)
            }
            // `tighten` has split these.
            Call::Drain { .. } | Call::DrainAny => None,
        };
        let next: Vec<M::State> = op.map(|op| self.0.step(queue, &op).collect()).unwrap_or_default();
        next.into_iter().map(move |queue| (queue, made.clone()))
    }

    fn is_read(&self, call: &Call) -> bool {
        *call == Call::Single(QueueOp::Empty)
    }

    fn bytes(&self, (queue, made): &Self::State) -> usize {
        self.0.bytes(queue) + size_of_val(made) + size_of_val(made.as_slice())
    }
}

impl Model for DrainedQueue {
    type State = (Vec<Symbol>, Vec<(usize, usize)>);
    type Op = Call;

    fn initial(&self) -> Self::State {
        Ordered(Queue).initial()
    }

    fn step(&self, state: &Self::State, call: &Call) -> impl Iterator<Item = Self::State> {
        Ordered(Queue).step(state, call)
    }
}

impl Vocabulary for DrainedQueue {
    const OBJECT_KIND: Option<ObjectKind> = DESCRIPTOR.provenance;

    fn name(&self) -> &'static str {
        Queue.name()
    }

    fn say<'h>(&self, operation: &Operation<'h>, names: &mut Names<'h>) -> Translated<Call> {
        // Intern each element both as a value and as a part, so that it has the same symbol in both tables.
        let mut number = |element: &'h Value| {
            names.part(&Value::Null);
            names.part(element);
            names.value(element)
        };
        let elements = match (operation.f(), operation.outcome(), operation.result()) {
            ("drain", Outcome::Ok, Some(Value::Array(all))) if !all.contains(&Value::Null) => all.as_slice(),
            ("drain", Outcome::Ok, Some(Value::Null)) => &[],
            ("drain", Outcome::Ok, Some(other)) => {
                return Err(self.shape(operation, "a list of the dequeued elements", other));
            }
            ("drain", Outcome::Info, _) => return Ok(Some(Said::change_in_time(Call::DrainAny))),
            ("drain", ..) => return Ok(None),
            (f, outcome, result) => {
                let element = if f == "enqueue" {
                    Some(operation.argument())
                } else {
                    result.filter(|_| outcome == Outcome::Ok)
                };
                element.map(number);
                return Ok(Queue.say(operation, names)?.map(|said| said.map(Call::Single)));
            }
        };
        if elements.is_empty() {
            return Ok(Some(Said::look(Call::Single(QueueOp::Empty))));
        }
        let loose: Arc<[Symbol]> = elements.iter().map(&mut number).collect();
        let steps = loose.iter().copied().map(QueueOp::Dequeue).chain([QueueOp::Empty]).collect();
        let weak = Weak::Anytime(Call::Drain { steps: [].into(), loose });
        Ok(Some(Said { op: Call::Drain { steps, loose: [].into() }, weak }))
    }

    fn repeated(&self, calls: &[&Call]) -> Vec<bool> {
        let mut times: FxHashMap<&Call, u32> = FxHashMap::default();
        calls.iter().for_each(|&call| *times.entry(call).or_default() += 1);
        calls.iter().map(|call| matches!(call, Call::Single(_)) && times[call] > 1).collect()
    }

    fn refine(&self, said: &mut [&mut Said<Call>]) {
        if are_unique(said.iter().filter_map(|said| single(&said.op))) {
            for said in said.iter_mut().filter(|said| matches!(said.op, Call::Single(QueueOp::Dequeue(_)))) {
                said.weak = Weak::Anytime(said.op.clone());
            }
        }
    }

    fn parts(&self, call: &Call, _all: &[&Call]) -> Vec<Symbol> {
        let Call::Drain { steps, .. } = call else { return Vec::new() };
        let mut parts: Vec<Symbol> = steps.iter().map(|&step| part(step)).collect();
        parts.sort_unstable();
        parts.dedup();
        parts
    }

    fn without(&self, call: &Call, parts: &[Symbol]) -> Call {
        let Call::Drain { steps, loose } = call else { return call.clone() };
        let mut parts = parts.to_vec();
        parts.sort_unstable();
        let (gone, steps): (Vec<QueueOp>, Vec<QueueOp>) =
            steps.iter().partition(|&&step| parts.binary_search(&part(step)).is_ok());
        let gone = gone.into_iter().map(part).filter(|&part| part != EMPTY);
        Call::Drain { steps: steps.into(), loose: loose.iter().copied().chain(gone).collect() }
    }

    fn faults(&self, operations: &[Operation<'_>]) -> Vec<SingleFault> {
        mutations::candidates(operations)
    }

    fn answer(
        &self,
        fault: SingleFault,
        operations: &[Operation<'_>],
        operation: &Operation<'_>,
        completion: &mut Event,
    ) {
        mutations::answer(fault, operations, operation, completion);
    }

    fn unexplained(&self, jobs: &[Job<Call>]) -> Option<Unexplained> {
        let plain = SplitJobs::of(jobs);
        let Unexplained { job, others, fault } =
            Queue.unexplained(&plain.jobs).or_else(|| plain.inverted())?;
        let origin = |job: usize| plain.origins[job].0;
        let mut known = BTreeSet::from([origin(job)]);
        let others = others.into_iter().map(origin).filter(|&other| known.insert(other)).collect();
        let fault = fault.map(|fault| Fault { denied: origin(fault.denied), ..fault });
        Some(Unexplained { job: origin(job), others, fault })
    }

    fn at_fault(&self, jobs: &[Job<Call>], kind: &str) -> Vec<[usize; 2]> {
        let plain = SplitJobs::of(jobs);
        Queue
            .at_fault(&plain.jobs, kind)
            .into_iter()
            .map(|pair| pair.map(|job| plain.origins[job].0))
            .collect()
    }

    fn can_help(&self, strong: &[&Call]) -> impl Fn(&Call) -> bool {
        let named: FxHashSet<Symbol> = strong.iter().flat_map(|call| call.elements()).collect();
        move |call| match call {
            Call::Single(QueueOp::DequeueAny) | Call::DrainAny => true,
            _ => call.elements().any(|element| named.contains(&element)),
        }
    }

    fn decide(&self, jobs: &[Job<Call>], limits: Limits) -> (Option<Answer>, u64) {
        let plain = SplitJobs::of(jobs);
        if plain.origins.iter().all(|(_, nth)| nth.is_none()) {
            return Queue.decide(&plain.jobs, limits);
        }
        let scheduled = plain.scheduled();
        let is_refuted = Queue.unexplained(&scheduled).is_some();
        (Queue.decide(&scheduled, limits).0.filter(|_| !is_refuted), scheduled.len() as u64)
    }

    fn tighten(&self, jobs: &mut Vec<Job<Call>>) {
        let mut plain = SplitJobs::of(jobs);
        Queue.tighten(&mut plain.jobs);
        let job = |(Job { op, call, ret, must }, (drain, nth)): (Job<QueueOp>, (usize, Option<usize>))| Job {
            op: nth.map_or(Call::Single(op), |nth| Call::Step { drain, nth, op }),
            call,
            ret,
            must,
        };
        *jobs = plain.jobs.into_iter().zip(plain.origins).map(job).collect();
    }

    fn narrowed<'a>(&'a self, jobs: &[Job<Call>]) -> impl Model<Op = Call> + 'a {
        Ordered(Narrowed::of(&SplitJobs::of(jobs).jobs))
    }
}

fn single(call: &Call) -> Option<QueueOp> {
    if let Call::Single(op) = *call { Some(op) } else { None }
}

fn part(step: QueueOp) -> Symbol {
    if let QueueOp::Dequeue(element) = step { element } else { EMPTY }
}

/// The jobs of a plain queue that result from splitting each drain into its steps, with the origin of each. An indeterminate
/// drain becomes one dequeue of any element for each enqueue.
struct SplitJobs {
    jobs: Vec<Job<QueueOp>>,
    /// For each of `jobs`: the index of the original job and, for a step of a drain, its position in that drain.
    origins: Vec<(usize, Option<usize>)>,
}

impl SplitJobs {
    fn of(jobs: &[Job<Call>]) -> Self {
        let mut plain =
            Self { jobs: Vec::with_capacity(jobs.len()), origins: Vec::with_capacity(jobs.len()) };
        let enqueues = jobs.iter().filter(|job| matches!(job.op, Call::Single(QueueOp::Enqueue(_)))).count();
        for (at, &Job { ref op, call, ret, must }) in jobs.iter().enumerate() {
            let mut push = |job, nth| {
                plain.jobs.push(job);
                plain.origins.push((at, nth));
            };
            match op {
                &Call::Single(op) | &Call::Step { op, .. } => push(Job { op, call, ret, must }, None),
                Call::DrainAny => {
                    (0..enqueues).for_each(|_| push(Job { op: QueueOp::DequeueAny, call, ret, must }, None));
                }
                Call::Drain { steps, loose } => {
                    steps
                        .iter()
                        .enumerate()
                        .for_each(|(nth, &op)| push(Job { op, call, ret, must }, Some(nth)));
                    let free = |element| Job {
                        op: QueueOp::Dequeue(element),
                        call: Moment::START,
                        ret: END,
                        must: false,
                    };
                    loose.iter().for_each(|&element| push(free(element), None));
                }
            }
        }
        plain
    }

    /// Maps the dequeue of each enqueued element to the job that enqueued it, or to `None` if several jobs did.
    fn enqueues(&self) -> FxHashMap<QueueOp, Option<usize>> {
        let mut enqueues = FxHashMap::default();
        for (at, job) in self.jobs.iter().enumerate() {
            if let QueueOp::Enqueue(element) = job.op {
                enqueues.entry(QueueOp::Dequeue(element)).and_modify(|only| *only = None).or_insert(Some(at));
            }
        }
        enqueues
    }

    /// For each step of a drain, three indices into `self.jobs`: the step, the enqueue of its element, and the enqueue that was
    /// invoked last among the drain's elements up to this step. Only elements with exactly one enqueue count.
    fn steps(&self) -> impl Iterator<Item = (usize, Option<usize>, Option<usize>)> {
        let (enqueues, mut latest) = (self.enqueues(), None);
        (0..self.jobs.len()).filter(|&at| self.origins[at].1.is_some()).map(move |at| {
            let own = enqueues.get(&self.jobs[at].op).copied().flatten();
            let before = latest.filter(|_| self.origins[at].1 != Some(0));
            latest = before.into_iter().chain(own).max_by_key(|&enqueue| self.jobs[enqueue].call);
            (at, own, latest)
        })
    }

    /// The first step of a drain that returns an element after one that was certainly enqueued later, as an
    /// `out-of-order-dequeue` with the two enqueues.
    fn inverted(&self) -> Option<Unexplained> {
        self.origins.iter().find(|(_, nth)| nth.is_some())?;
        self.steps().find_map(|(job, own, latest)| {
            let (own, latest) =
                own.zip(latest).filter(|&(own, latest)| self.jobs[own].ret < self.jobs[latest].call)?;
            let why = "An element was dequeued before one that had been enqueued earlier";
            Some(Unexplained::blaming(job, vec![own, latest], OUT_OF_ORDER_DEQUEUE, why))
        })
    }

    /// The same jobs on a finer clock, with each step of a drain fixed at a moment of its own. A drain runs just before
    /// the first response of any drain after its own invocation. Drains that thus run together take their elements in
    /// the order of the enqueues.
    fn scheduled(&self) -> Vec<Job<QueueOp>> {
        let mut ends: Vec<Moment> = self.steps().map(|(step, ..)| self.jobs[step].ret).collect();
        ends.sort_unstable();
        let slot = |(step, _, latest): (usize, Option<usize>, Option<usize>)| {
            let Job { op, call, .. } = self.jobs[step];
            let rank = if op == QueueOp::Empty {
                END
            } else {
                latest.map_or(Moment::START, |at| self.jobs[at].call)
            };
            (ends[ends.partition_point(|&end| end < call)], rank, step)
        };
        let mut slots: Vec<(Moment, Moment, usize)> = self.steps().map(slot).collect();
        slots.sort_unstable();
        let tick =
            |moment: Moment, steps: usize| Moment::of(moment.since(Moment::START) as usize + 2 * steps);
        let shifted = |moment: Moment| match moment {
            Moment::START | END => moment,
            _ => tick(moment, slots.partition_point(|slot| slot.0 <= moment)),
        };
        let mut jobs: Vec<_> = self
            .jobs
            .iter()
            .map(|job| Job { call: shifted(job.call), ret: shifted(job.ret), ..job.clone() })
            .collect();
        for (nth, &(moment, _, step)) in slots.iter().enumerate() {
            (jobs[step].call, jobs[step].ret) = (tick(moment, nth), tick(moment, nth).next());
        }
        jobs
    }
}
