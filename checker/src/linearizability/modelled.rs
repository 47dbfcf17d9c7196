//! The check `linearizable` for any sequential model: counters, sets, queues, and a user's own.
//!
//! Registers have a specialised check ([`super::Linearizable`]). Any other object needs a [`Model`], which defines its
//! behaviour, and a [`Vocabulary`], which maps a history's operations to the model's. [`Modelled`] then checks each object
//! separately, with a share of the budget, and reports a certificate for each violation.
//!
//! A *call* is an operation in the model's terms. A *job* is a call with the interval in which it must (*required*) or may
//! (*optional*) take effect. A *step* is the unit of work: about one attempt to apply an operation in a state.
//!
//! # What a certificate means
//!
//! A *certificate* is a minimal counterexample, as `docs/reference/interface.md#certificates` defines it: the history
//! of the object stays non-linearizable when every operation outside the certificate is *weakened*, and becomes
//! linearizable when any member is weakened too. The vocabulary says what weakening leaves of an operation ([`Weak`]):
//!
//! - of a read-only operation, nothing;
//! - of one with a unique effect (a write of a unique value, an element added once), that effect, at any moment or never;
//! - of one whose effect others share (a removal, an increment, an acquire or release, a write of a repeated value), that
//!   effect, within its own interval or never. If it could happen at any moment, a certificate would have to name half of
//!   all operations to show that the other half went wrong.
//!
//! The result is dropped if the model allows that: a weakened dequeue may take anything. Weakening only allows more orders,
//! so greedy deletion makes a certificate irreducible (`certificate`).
//!
//! # A custom model
//!
//! A stack that is pushed to, and popped from the top:
//!
//! ```
//! use growler_checker::history::{History, HistoryBuilder, Operation, Outcome};
//! use growler_checker::linearizability::modelled::{Modelled, Names, Said, Vocabulary, VocabularyError, Weak};
//! use growler_checker::model::Model;
//! use growler_checker::verdict::interim::Interim;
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
//! let report = Modelled::new(Stack).check(&History::new(&events)?, &Budget::default(), &Interim::default());
//! assert_eq!(report.valid, Validity::Invalid);
//! assert_eq!(report.findings[0].anomaly.ops, [0, 2, 4]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! All three are needed: were either push free to happen at another moment, the pop would be right.

mod blame;
mod certificate;
mod exclude;
mod explain;
mod lag;
mod listing;
mod object_check;
mod rollbacks;
mod semantics;
pub(crate) mod sensitivity;
mod shrink;
mod solve;

use std::collections::HashMap;

use rustc_hash::FxHashMap;

pub(crate) use semantics::hold_in_time;
pub use semantics::{Names, Said, Weak};
pub use sensitivity::SingleFault;
use serde_json::Value;

use super::general::{Answer, END, Job, Limits};
use super::merge::{CheckedObject, Span, merge};
pub(crate) use super::precheck::find_unexplained;
pub use super::precheck::{Fault, Unexplained};
use super::{HistoryError, in_parallel, share};
use crate::history::{self, Event, History, Key, Moment, Operation};
use crate::provenance::ObjectKind;
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::specification::register::Symbol;
use crate::specification::{Model, NextSteps};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report, Usage};

/// Maps the operations of a history to those of a model.
pub trait Vocabulary: Model<Op: Send + Sync> + Send + Sync {
    /// What the objects of a built-in model are, which selects the rules that trace a violation to its cause. A custom
    /// model has none, whatever its name: its findings are named only by [`Vocabulary::unexplained`].
    const OBJECT_KIND: Option<ObjectKind> = None;

    /// The model's name. A custom model must not use the name of a built-in one.
    fn name(&self) -> &'static str;

    /// Translates an operation. Returns none if it constrains nothing, such as a failed write or a read that never returned.
    /// Every translated operation *must* have happened unless it is indeterminate.
    ///
    /// # Errors
    ///
    /// A [`VocabularyError`] for an operation that the model does not have.
    fn say<'h>(
        &self,
        operation: &Operation<'h>,
        names: &mut Names<'h>,
    ) -> Result<Option<Said<Self::Op>>, VocabularyError>;

    /// Splits the operations of one key into independent objects. By default they form one object.
    fn split<'h>(&self, operations: Vec<Operation<'h>>) -> Vec<Vec<Operation<'h>>> {
        vec![operations]
    }

    /// For each call, whether another has the same effect. `calls` are all that may have happened and are not read-only.
    fn repeated(&self, calls: &[&Self::Op]) -> Vec<bool> {
        let mut times: FxHashMap<&Self::Op, u32> = HashMap::default();
        calls.iter().for_each(|&call| *times.entry(call).or_default() += 1);
        calls.iter().map(|call| times[call] > 1).collect()
    }

    /// Adjusts the translations of all of an object's operations, where what weakening leaves of one depends on the others. By
    /// default it does nothing.
    fn refine(&self, _said: &mut [&mut Said<Self::Op>]) {}

    /// The symbols of the parts that `call`'s result reports on, such as a list's elements or the registers read; none by
    /// default. A result that is wrong about one part is still trusted for the rest. `all` are the object's calls.
    fn parts(&self, _call: &Self::Op, _all: &[&Self::Op]) -> Vec<Symbol> {
        Vec::new()
    }

    /// The same call without its result for these parts.
    fn without(&self, call: &Self::Op, _parts: &[Symbol]) -> Self::Op {
        call.clone()
    }

    /// A required job that fits in no order, if that is evident without a search. Usually it observes a value that no other
    /// job can have written in time.
    fn unexplained(&self, _jobs: &[Job<Self::Op>]) -> Option<Unexplained> {
        None
    }

    /// Whether a step may be a request to another process. If so, the work after an object's first search gets only a small
    /// budget, and `decide`, `tighten` and `narrowed` are not used.
    fn has_slow_steps(&self) -> bool {
        false
    }

    /// Announces [slow steps](Self::has_slow_steps) that the search is about to take.
    fn prefetch(&self, _steps: NextSteps<'_, Self::State, Self::Op>) {}

    /// The indices of the jobs at fault in violations with the anomaly name `kind`, as far as one pass finds them, each with
    /// the job whose response shows it. Once enough violations of that kind are listed, these are counted without proofs.
    fn at_fault(&self, _jobs: &[Job<Self::Op>], _kind: &str) -> Vec<[usize; 2]> {
        Vec::new()
    }

    /// Returns a test of whether a weakened call can help to order the `strong` calls, which are those that are not
    /// weakened. The search for a proof omits the weakened calls that cannot.
    fn can_help(&self, _strong: &[&Self::Op]) -> impl Fn(&Self::Op) -> bool {
        |_| true
    }

    /// Tries a model-specific algorithm on jobs of which none is [unexplained](Self::unexplained). Returns its result and
    /// the steps used. Without a result, the general search follows.
    fn decide(&self, _jobs: &[Job<Self::Op>], _limits: Limits) -> (Option<Answer>, u64) {
        (None, 0)
    }

    /// Simplifies a problem in which nothing is [unexplained](Self::unexplained) before the search, without changing its
    /// result. Intervals may shrink, an optional job may become required, and an optional job with `ret < call` is omitted.
    /// A problem that is known to be linearizable may lose all its jobs.
    fn tighten(&self, _jobs: &mut Vec<Job<Self::Op>>) {}

    /// The model to search these jobs with, which may have fewer states but gives the same result. It may merge states that
    /// no job distinguishes, and omit states from which the required jobs cannot all happen.
    fn narrowed<'a>(&'a self, _jobs: &[Job<Self::Op>]) -> impl Model<Op = Self::Op> + 'a {
        self
    }

    /// The kinds of single wrong response that [`Check::sensitivity`] can inject into a copy of an object's `operations`, to
    /// test whether the check detects them. None by default.
    fn faults(&self, _operations: &[Operation<'_>]) -> Vec<SingleFault> {
        Vec::new()
    }

    /// Injects `fault`: changes `completion`, the completion event of `operation`, to what it would have been with that fault.
    /// `operations` are all those of the object. By default it does nothing.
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

    /// The error for a value `found` in `operation` that does not have the shape that `expected` describes.
    fn shape(&self, operation: &Operation<'_>, expected: &'static str, found: &Value) -> VocabularyError {
        let (index, f) = (operation.index, operation.f().to_owned());
        VocabularyError::Shape { index, f, model: self.name(), expected, found: found.to_string() }
    }
}

/// The result of [`Vocabulary::say`].
pub(crate) type Translated<O> = Result<Option<Said<O>>, VocabularyError>;

/// Why a history does not fit a model. Messages identify the event by its `index`.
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
        /// The requested model.
        model: &'static str,
    },
    /// A value of the wrong shape.
    #[error("event {index}: `{f}` of the `{model}` model needs {expected}, not {found}")]
    Shape {
        /// The invocation.
        index: u64,
        /// Its function.
        f: String,
        /// The requested model.
        model: &'static str,
        /// The shape that the model expects.
        expected: &'static str,
        /// The actual value.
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

/// An operation that constrains the order.
#[derive(Debug, Clone)]
pub(crate) struct Entry<O> {
    /// An index into [`Object::ops`].
    pub(crate) op: usize,
    call: Moment,
    /// When it was completed; [`END`] where it is indeterminate.
    ret: Moment,
    must: bool,
    said: Said<O>,
}

#[derive(Clone)]
pub(crate) struct Object<'h, O> {
    key: Option<&'h Key>,
    pub(crate) ops: Vec<Operation<'h>>,
    pub(crate) entries: Vec<Entry<O>>,
    /// The names of the object's parts (its elements or registers), indexed by their symbols.
    parts: Vec<&'h Value>,
}

impl<V: Vocabulary> Modelled<V> {
    /// The check for this model.
    pub fn new(vocabulary: V) -> Self {
        Self { vocabulary }
    }

    /// Checks that the events are a history of this model. [`Check::check`] returns *unknown* for other histories, so call
    /// this first to get an error instead.
    ///
    /// # Errors
    ///
    /// What is wrong, and at which event.
    pub fn validate(&self, history: &History<'_>) -> Result<(), HistoryError> {
        self.objects(history).map(|_| ())
    }

    pub(crate) fn objects<'h>(&self, history: &History<'h>) -> Result<Vec<Object<'h, V::Op>>, HistoryError> {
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
}

impl<V: Vocabulary> Check for Modelled<V> {
    fn name(&self) -> &'static str {
        "linearizable"
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let objects = match self.objects(history) {
            Ok(objects) => objects,
            Err(error) => return Report::undecided(error.to_string()),
        };
        let all = objects.iter().map(|object| object.entries.len()).sum();
        let judged = in_parallel(objects.iter(), |object| {
            self.judge(object, share(budget, object.entries.len(), all), interim)
        });
        let (reports, tallies): (Vec<_>, Vec<_>) = judged.into_iter().unzip();
        let mut report = merge(&objects, reports);
        tallies.into_iter().for_each(|tally| tally.add_to(&mut report));
        if V::OBJECT_KIND.is_none() {
            let entries = || objects.iter().flat_map(|object| &object.entries);
            let examined = entries().filter(|entry| entry.must).count() as u64;
            report.usage = Some(Usage { examined, context: entries().count() as u64 - examined });
        }
        report
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        sensitivity::measure(self, &self.vocabulary, &[], history, plan)
    }
}

fn moment(position: usize) -> Result<Moment, VocabularyError> {
    const MAX_EVENTS: usize = u32::MAX as usize / 4;
    if position < MAX_EVENTS { Ok(Moment::of(position)) } else { Err(VocabularyError::TooLong) }
}

impl<O> CheckedObject for Object<'_, O> {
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
    /// The operation's job as recorded (not weakened).
    fn job(&self) -> Job<O> {
        Job { op: self.said.op.clone(), call: self.call, ret: self.ret, must: self.must }
    }

    /// The weakened job, if anything is left of it.
    fn weak_job(&self) -> Option<Job<O>> {
        let (op, call, ret) = match self.said.weak.clone() {
            Weak::Nothing => return None,
            Weak::Anytime(op) => (op, Moment::START, END),
            Weak::InTime(op) => (op, self.call, self.ret),
        };
        Some(Job { op, call, ret, must: false })
    }
}

impl<'h, O: Clone> Object<'h, O> {
    /// The jobs of the operations that constrain the order, as recorded (not weakened).
    pub(crate) fn jobs(&self) -> Vec<Job<O>> {
        self.entries.iter().map(Entry::job).collect()
    }

    fn operation(&self, entry: usize) -> &Operation<'h> {
        &self.ops[self.entries[entry].op]
    }
}
