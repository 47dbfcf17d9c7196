//! The check `linearizable` for any sequential model: counters, sets, queues, and a user's own.
//!
//! Registers have a check of their own ([`super::Linearizable`]), which knows much about them. Everything
//! else needs two things: a [`Model`], which says what the object does, and a [`Vocabulary`], which says what
//! a history's operations mean to it. With both, [`Modelled`] is a check with all that belongs to one: each
//! object by itself, a share of the budget for each, and for a violation the operations that prove it.
//!
//! # What a certificate means
//!
//! The definition of `docs/contract.md#certificates`, for any model: the history of the object stays
//! non-linearizable when every operation outside the certificate is *weakened*, and becomes linearizable when
//! any member is weakened too. What weakening leaves of an operation, the vocabulary says ([`Weak`]):
//!
//! - nothing of one that only looked;
//! - of one that puts something in place that no other does (a write of a unique value, an element that is added
//!   once), its effect, at any moment of the run or not at all;
//! - of one whose effect is that of others (a removal, an addition to a counter, taking a lock or giving it back, a
//!   write of a value that is written more than once), its effect within its own interval or not at all: were it free
//!   to happen at any moment, one half of all operations would have to be named to show that the other half went
//!   wrong.
//!
//! Its answer is forgotten, where the model has a form of it without one: a weakened dequeue may take
//! anything. Weakening only ever allows more, so greedy deletion is enough to make a certificate irreducible
//! (`certificate`).
//!
//! # A model of one's own
//!
//! A stack that is pushed to, and popped from the top:
//!
//! ```
//! use growler_checker::history::{HistoryBuilder, Operation, Outcome};
//! use growler_checker::linearizability::modelled::{Modelled, Names, Said, Vocabulary, VocabularyError, Weak};
//! use growler_checker::model::Model;
//! use growler_checker::verdict::{Budget, Check, Validity};
//!
//! struct Stack;
//! #[derive(Clone, PartialEq, Eq, Hash)]
//! enum Op { Push(u32), Pop(u32), PopAny }
//!
//! impl Model for Stack {
//!     type State = Vec<u32>;
//!     type Op = Op;
//!     fn initial(&self) -> Vec<u32> { Vec::new() }
//!     fn step(&self, state: &Vec<u32>, op: &Op) -> impl Iterator<Item = Vec<u32>> {
//!         let mut next = state.clone();
//!         match op {
//!             Op::Push(element) => { next.push(*element); Some(next) }
//!             Op::Pop(element) => (next.pop() == Some(*element)).then_some(next),
//!             Op::PopAny => next.pop().map(|_| next),
//!         }
//!         .into_iter()
//!     }
//! }
//!
//! impl Vocabulary for Stack {
//!     fn name(&self) -> &'static str { "stack" }
//!     fn say<'h>(
//!         &self,
//!         operation: &Operation<'h>,
//!         names: &mut Names<'h>,
//!     ) -> Result<Option<Said<Op>>, VocabularyError> {
//!         Ok(match (operation.f(), operation.outcome(), operation.result()) {
//!             // What failed did not happen.
//!             (_, Outcome::Fail, _) => None,
//!             ("push", ..) => Some(Said::change(Op::Push(names.value(operation.argument())))),
//!             ("pop", Outcome::Ok, Some(element)) => {
//!                 Some(Said { op: Op::Pop(names.value(element)), weak: Weak::InTime(Op::PopAny) })
//!             }
//!             ("pop", ..) => Some(Said::change_in_time(Op::PopAny)),
//!             _ => return Err(self.unknown(operation)),
//!         })
//!     }
//! }
//!
//! // Two pushes one after the other, and then the lower one comes first.
//! let events = HistoryBuilder::new()
//!     .invoke(0, "push", 1).ok(0, 1)
//!     .invoke(0, "push", 2).ok(0, 2)
//!     .invoke(1, "pop", ()).ok(1, 1)
//!     .events();
//! let result = Modelled::new(Stack).check(&events, &Budget::default());
//! assert_eq!(result.valid, Validity::Invalid);
//! assert_eq!(result.anomalies[0].ops, [0, 2, 4]);
//! ```
//!
//! All three are needed: were either push free to happen at another moment, the pop would be right.

mod certificate;
mod counter;
mod drains;
mod exclude;
mod explain;
mod kv;
mod listing;
mod multi_register;
mod mutex;
mod object_check;
mod queue;
mod rollbacks;
mod semantics;
mod sensitivity;
mod set;
mod symbols;
mod unordered_queue;

use std::collections::HashMap;

use rustc_hash::FxHashMap;

pub(crate) use counter::checks::{Bounded, EventualCounter, LinearizableCounter};
pub(crate) use drains::DrainedQueue;
pub(crate) use semantics::hold_in_time;
pub use semantics::{Said, Weak};
pub use sensitivity::SingleFault;
use serde_json::Value;
pub use symbols::Names;

use super::general::{self, Answer, END, Job, Limits, Outcome, Unguided};
use super::merge::{Judged, Span, merge};
pub use super::precheck::{Fault, Unexplained, find as find_unexplained};
use super::{HistoryError, in_parallel};
use crate::history::{self, Event, History, Key, Moment, Operation};
use crate::model::Model;
use crate::model::register::Symbol;
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::{Budget, Check, CheckResult, Report};

/// How a history speaks of a model's object.
pub trait Vocabulary: Model<Op: Send + Sync> + Send + Sync {
    /// The model's name.
    fn name(&self) -> &'static str;

    /// What an operation says; nothing if it says nothing (it failed; it was a read and never returned).
    /// Whether it *must* have happened is told from its outcome: all that is not indeterminate must.
    ///
    /// # Errors
    ///
    /// A [`VocabularyError`] for an operation that the model does not have.
    fn say<'h>(
        &self,
        operation: &Operation<'h>,
        names: &mut Names<'h>,
    ) -> Result<Option<Said<Self::Op>>, VocabularyError>;

    /// Splits the operations of one key into objects that have nothing to do with each other.
    fn split<'h>(&self, operations: Vec<Operation<'h>>) -> Vec<Vec<Operation<'h>>> {
        vec![operations]
    }

    /// Which of these calls, all that may have happened and do more than look, have an effect that others have as
    /// well.
    fn repeated(&self, calls: &[&Self::Op]) -> Vec<bool> {
        let mut times: FxHashMap<&Self::Op, u32> = HashMap::default();
        calls.iter().for_each(|&call| *times.entry(call).or_default() += 1);
        calls.iter().map(|call| times[call] > 1).collect()
    }

    /// Changes what weakening leaves of an object's operations, where that depends on all of them.
    fn refine(&self, _said: &mut [&mut Said<Self::Op>]) {}

    /// What the answer of a call says something of, where that is more than one thing: the elements of a list, the
    /// registers that were read. An answer that is wrong about one of them is believed in the rest. `all` are the calls of
    /// the object.
    fn parts(&self, _call: &Self::Op, _all: &[&Self::Op]) -> Vec<Symbol> {
        Vec::new()
    }

    /// The same call without what its answer says of these parts.
    fn without(&self, call: &Self::Op, _parts: &[Symbol]) -> Self::Op {
        call.clone()
    }

    /// A job that must happen and has no place in any order, if that can be seen without a search: mostly because it shows
    /// what no other can have brought in time.
    fn unexplained(&self, _jobs: &[Job<Self::Op>]) -> Option<Unexplained> {
        None
    }

    /// The answer for jobs of which none is [unexplained](Self::unexplained), if an algorithm for this model has it, and
    /// the steps that the attempt took. Without an answer, the general search follows.
    fn decide(&self, _jobs: &[Job<Self::Op>], _limits: Limits) -> (Option<Answer>, u64) {
        (None, 0)
    }

    /// Makes a problem in which nothing is [unexplained](Self::unexplained) smaller before it is searched, without
    /// changing its answer: intervals may shrink, an optional job may become one that must happen, and one with
    /// `ret < call` that must not is left out. What is known to have an order has no jobs left.
    fn tighten(&self, _jobs: &mut Vec<Job<Self::Op>>) {}

    /// The model that these jobs are searched with: one with fewer states, if there is one that gives the
    /// same answer for them. States that no job tells apart may be one, and a state from which not all jobs
    /// that must happen still can may be missing.
    fn narrowed<'a>(&'a self, _jobs: &[Job<Self::Op>]) -> impl Model<Op = Self::Op> + 'a {
        self
    }

    /// What a store could have done wrong in an object's history, one thing at a time: what
    /// [`Check::sensitivity`] tries.
    fn faults(&self, _operations: &[Operation<'_>]) -> Vec<SingleFault> {
        Vec::new()
    }

    /// Changes the `completion` of an operation of the object to what it would have been with this fault.
    fn answer(
        &self,
        _fault: SingleFault,
        _operations: &[Operation<'_>],
        _operation: &Operation<'_>,
        _completion: &mut Event,
    ) {
    }

    /// The error for a function that the model does not have.
    fn unknown(&self, operation: &Operation<'_>) -> VocabularyError {
        let (index, f) = (operation.index, operation.f().to_owned());
        VocabularyError::UnknownFunction { index, f, model: self.name() }
    }

    /// The error for a value of the wrong shape.
    fn shape(&self, operation: &Operation<'_>, expected: &'static str, found: &Value) -> VocabularyError {
        let (index, f) = (operation.index, operation.f().to_owned());
        VocabularyError::Shape { index, f, model: self.name(), expected, found: found.to_string() }
    }
}

/// Why a history cannot be judged as that of a model. Every message names the event by its `index`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VocabularyError {
    /// A function that the model does not have.
    #[error(
        "event {index}: the `{model}` model has no function `{f}`; choose the model that fits with --model"
    )]
    UnknownFunction {
        /// The invocation.
        index: u64,
        /// Its function.
        f: String,
        /// The model that was asked for.
        model: &'static str,
    },
    /// A value of the wrong shape.
    #[error("event {index}: `{f}` of the `{model}` model needs {expected}, not {found}")]
    Shape {
        /// The invocation.
        index: u64,
        /// Its function.
        f: String,
        /// The model that was asked for.
        model: &'static str,
        /// What the model has there.
        expected: &'static str,
        /// What was there.
        found: String,
    },
    /// The history is longer than the checker can number.
    #[error("the history has too many events; split it by key or by time")]
    TooLong,
}

/// The check that every object of a model is linearizable. Its name in verdicts is `linearizable`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Modelled<V> {
    vocabulary: V,
}

/// An operation that says something.
#[derive(Debug, Clone)]
struct Entry<O> {
    /// Its place in [`Object::ops`].
    op: usize,
    call: Moment,
    /// When it was completed; [`END`] where it is indeterminate.
    ret: Moment,
    must: bool,
    said: Said<O>,
}

/// The history of one object.
#[derive(Clone)]
struct Object<'h, O> {
    key: Option<&'h Key>,
    ops: Vec<Operation<'h>>,
    entries: Vec<Entry<O>>,
    /// The names of its parts.
    parts: Vec<&'h Value>,
}

impl<V: Vocabulary> Modelled<V> {
    /// The check for this model.
    pub fn new(vocabulary: V) -> Self {
        Self { vocabulary }
    }

    /// Whether the events are a history of this model. [`Check::check`] answers *unknown* for others; ask
    /// here first where that should be an error.
    ///
    /// # Errors
    ///
    /// What is wrong, and at which event.
    pub fn validate(&self, history: &History<'_>) -> Result<(), HistoryError> {
        self.objects(history).map(|_| ())
    }

    fn objects<'h>(&self, history: &History<'h>) -> Result<Vec<Object<'h, V::Op>>, HistoryError> {
        let mut objects = Vec::new();
        for (key, operations) in history.by_key() {
            for ops in self.vocabulary.split(operations) {
                objects.push(self.object(key, ops)?);
            }
        }
        Ok(objects)
    }

    fn object<'h>(
        &self,
        key: Option<&'h Key>,
        ops: Vec<Operation<'h>>,
    ) -> Result<Object<'h, V::Op>, VocabularyError> {
        let mut names = Names::default();
        let mut entries = Vec::with_capacity(ops.len());
        for (op, operation) in ops.iter().enumerate() {
            if operation.is_replica_read() {
                continue;
            }
            let Some(said) = self.vocabulary.say(operation, &mut names)? else { continue };
            let must = operation.outcome() != history::Outcome::Info;
            let ret = match operation.ret {
                Some(ret) if must => moment(ret)?,
                _ => END,
            };
            entries.push(Entry { op, call: moment(operation.call)?, ret, must, said });
        }
        hold_in_time(&self.vocabulary, entries.iter_mut().map(|entry| &mut entry.said.weak));
        self.vocabulary.refine(&mut entries.iter_mut().map(|entry| &mut entry.said).collect::<Vec<_>>());
        Ok(Object { key, ops, entries, parts: names.into_parts() })
    }

    /// Whether there is an order for the object when only these entries (all, where none are named) count in
    /// full, and the rest is weakened.
    fn solve(&self, object: &Object<'_, V::Op>, strong: Option<&[usize]>, limits: Limits) -> (Answer, u64) {
        let mut jobs: Vec<Job<V::Op>> = match strong {
            None => object.jobs(),
            Some(strong) => {
                let mut is_strong = vec![false; object.entries.len()];
                strong.iter().for_each(|&at| is_strong[at] = true);
                let entries = object.entries.iter().zip(is_strong);
                entries
                    .filter_map(|(entry, strong)| if strong { Some(entry.job()) } else { entry.weak_job() })
                    .collect()
            }
        };
        if let Some(found) = self.vocabulary.unexplained(&jobs) {
            return (Answer::Not { at: jobs[found.job].ret }, jobs.len() as u64);
        }
        let (answer, spent) = self.vocabulary.decide(&jobs, limits);
        if let Some(answer) = answer {
            return (answer, spent + jobs.len() as u64);
        }
        let limits = Limits { steps: limits.steps.saturating_sub(spent), ..limits };
        self.vocabulary.tighten(&mut jobs);
        let model = self.vocabulary.narrowed(&jobs);
        let Outcome { answer, steps, .. } = general::search(&model, &Unguided, &jobs, limits);
        (answer, spent + steps)
    }
}

impl<V: Vocabulary> Check for Modelled<V> {
    fn name(&self) -> &'static str {
        "linearizable"
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        self.examine(history, budget).into_result(history)
    }

    fn examine(&self, history: &History<'_>, budget: &Budget) -> Report {
        let objects = match self.objects(history) {
            Ok(objects) => objects,
            Err(error) => return Report::undecided(error.to_string()),
        };
        let all = objects.iter().map(|object| object.entries.len()).sum::<usize>().max(1);
        let judged = in_parallel(objects.iter(), |object| {
            let part = |total: u64| {
                let exact = u128::from(total) * object.entries.len() as u128 / all as u128;
                u64::try_from(exact).unwrap_or(u64::MAX)
            };
            self.judge(object, Limits { steps: part(budget.steps), bytes: part(budget.bytes) })
        });
        let (reports, tallies): (Vec<_>, Vec<_>) = judged.into_iter().unzip();
        let mut report = merge(&objects, reports);
        tallies.into_iter().for_each(|tally| tally.add_to(&mut report));
        report
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        sensitivity::measure(self, history, plan)
    }
}

fn moment(position: usize) -> Result<Moment, VocabularyError> {
    const MAX_EVENTS: usize = u32::MAX as usize / 4;
    if position < MAX_EVENTS { Ok(Moment::of(position)) } else { Err(VocabularyError::TooLong) }
}

impl<O> Judged for Object<'_, O> {
    fn key(&self) -> Option<&Key> {
        self.key
    }

    fn spans(&self) -> Box<dyn DoubleEndedIterator<Item = Span> + '_> {
        let span = |entry: &Entry<O>| {
            let index = self.ops[entry.op].index;
            Span { index, call: entry.call, ret: entry.ret, indeterminate: !entry.must }
        };
        Box::new(self.entries.iter().map(span))
    }
}

impl<O: Clone> Entry<O> {
    /// The operation as it was recorded.
    fn job(&self) -> Job<O> {
        Job { op: self.said.op.clone(), call: self.call, ret: self.ret, must: self.must }
    }

    /// What is left of it when it is weakened.
    fn weak_job(&self) -> Option<Job<O>> {
        let (op, call, ret) = match self.said.weak.clone() {
            Weak::Nothing => return None,
            Weak::Anytime(op) => (op, Moment::START, END),
            Weak::InTime(op) => (op, self.call, self.ret),
        };
        Some(Job { op, call, ret, must: false })
    }
}

impl<'h, O> Object<'h, O> {
    /// All operations as they were recorded.
    fn jobs(&self) -> Vec<Job<O>>
    where
        O: Clone,
    {
        self.entries.iter().map(Entry::job).collect()
    }

    /// The operation of an entry.
    fn operation(&self, entry: usize) -> &Operation<'h> {
        &self.ops[self.entries[entry].op]
    }
}
