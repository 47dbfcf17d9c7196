//! Checks that each object's history is linearizable.
//!
//! Linearizability is local (Herlihy & Wing 1990): a history is linearizable if every object's history is. Keys are
//! therefore checked independently, in parallel, and the results are merged in key order. For one key:
//!
//! 1. `register::object` normalises the operations, and `register::problem` turns them into jobs to be ordered.
//! 2. If every written value is unique, [`item`] decides in O(n log n). Otherwise `precheck` looks for values that no
//!    write can explain, in linear time, and then [`general`] searches, with help from `register::reduce` and
//!    `lifetimes`.
//! 3. If there is no order, `counterexample` finds a minimal counterexample, names the anomaly and excludes the
//!    observations that it explains. `register_check` repeats this until the rest has an order.
//!
//! Models other than registers have a check of the same name in [`modelled`], which uses the general engine directly.
//!
//! The budget is divided among keys by their number of operations, so the result does not depend on the order in which
//! keys are checked or on the number of threads.
//!
//! A violation is recorded as soon as the search finds it, and no limit takes it away. Shrinking its proof has a budget
//! proportional to the search, with a floor; beyond that, the proof stays larger than necessary. If a limit ends the
//! search for the cause, the finding keeps the name `nonlinearizable`, and allowing or expecting a narrower name gives
//! `unknown`.
//!
//! Repeated values or elements, and counters with increments of different sizes need a search, which can end as
//! `unknown` when many operations overlap. Use fewer clients then, or `--promise bounded` for a counter.
//!
//! A *job* is an operation with the interval in which it may take effect. The *budget* limits the steps and memory of the
//! searches.

pub(crate) mod budget;
pub(crate) mod counterexample;
pub mod general;
pub mod item;
mod lifetimes;
mod merge;
pub mod modelled;
pub(crate) mod mutants;
mod precheck;
pub(crate) mod register;
mod register_check;
mod sensitivity;

use counterexample::wrong_key;
pub use general::{END, Job, JobId, Limits};
use merge::{CheckedObject, Span, merge};
use register::object;
pub use register::object::InputError;
use register::object::Object;
use register::problem::Problem;
pub use register::solve::Engine;

use crate::collections::ids::Id;
use crate::collections::parallel::in_parallel;
use crate::history::{History, Key, PairError};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};

/// Checks that every item is linearizable under the model `register` or `cas-register`. Its name in verdicts is
/// `linearizable`. Eventually consistent reads are skipped.
#[derive(Debug, Clone, Copy)]
pub struct Linearizable {
    model: &'static str,
    engine: Engine,
}

/// Why a history cannot be checked.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// Its events cannot be paired into operations.
    #[error(transparent)]
    Pair(#[from] PairError),
    /// Its operations are not those of the register model.
    #[error(transparent)]
    Input(#[from] InputError),
    /// Its operations are not those of a model that `modelled` checks.
    #[error(transparent)]
    Vocabulary(#[from] modelled::VocabularyError),
}

impl Linearizable {
    /// The check for the model `register`: `read` and `write`.
    #[must_use]
    pub fn register() -> Self {
        Self { model: "register", engine: Engine::Auto }
    }

    /// The check for the model `cas-register`: `read`, `write` and `cas`.
    #[must_use]
    pub fn cas_register() -> Self {
        Self { model: "cas-register", engine: Engine::Auto }
    }

    /// Selects the engine that runs the check.
    #[must_use]
    pub fn with_engine(self, engine: Engine) -> Self {
        Self { engine, ..self }
    }

    /// Validates that the events are a history of this model. [`Check::check`] returns *unknown* for an invalid history;
    /// call this first to get an error instead.
    ///
    /// # Errors
    ///
    /// What is wrong, and at which event.
    pub fn validate(&self, history: &History<'_>) -> Result<(), HistoryError> {
        self.objects(history).map(|_| ())
    }

    /// Returns a linearization of each key, in key order: the evidence for a *valid* verdict. [`crate::evidence::order`]
    /// verifies it. A key's `order` is `None` if it is not linearizable, or if its share of `budget` ran out.
    ///
    /// # Errors
    ///
    /// What is wrong with the history, and at which event.
    pub fn orders(&self, history: &History<'_>, budget: &Budget) -> Result<Vec<Linearization>, HistoryError> {
        let objects = self.objects(history)?;
        let all = entries_of(&objects);
        Ok(in_parallel(objects.iter(), |object| {
            let solution =
                Problem::whole(object).solve(self.engine, share(budget, object.entries.len(), all));
            let index = |job: JobId| object.operation(job.index()).index;
            let order = solution.order.map(|order| order.into_iter().map(index).collect());
            Linearization { key: object.key.cloned(), order }
        }))
    }

    pub(crate) fn objects<'h>(&self, history: &History<'h>) -> Result<Vec<Object<'h>>, HistoryError> {
        let objects =
            in_parallel(history.by_key().into_iter(), |(key, ops)| Object::new(self.model, key, ops));
        Ok(objects.into_iter().collect::<Result<_, InputError>>()?)
    }
}

impl Check for Linearizable {
    fn name(&self) -> &'static str {
        "linearizable"
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        match self.objects(history) {
            Ok(objects) => {
                let all = entries_of(&objects);
                let findings = register_check::judge_all(&objects, self.engine, interim, |object| {
                    share(budget, object.entries.len(), all)
                });
                let mut result = merge(&objects, findings);
                wrong_key::note(&objects, &mut result.findings);
                result
            }
            Err(error) => Report::undecided(error.to_string()),
        }
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        let mut objects = self.objects(history).ok()?;
        for object in &mut objects {
            let key = object.key;
            let its = plan.found.iter().filter(|anomaly| anomaly.key.as_ref() == key);
            object.set_all_aside(its.flat_map(|anomaly| &anomaly.dropped));
        }
        Some(sensitivity::measure(history, &objects, self.engine, plan))
    }
}

/// An order of one key's operations that explains all their responses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Linearization {
    /// The key, if events carry one.
    pub key: Option<Key>,
    /// The `index`es of the invocations. Operations that had no effect, or constrain nothing, are left out.
    /// None where there is no order, or none was found within the budget.
    pub order: Option<Vec<u64>>,
}

/// The total number of operations, over all objects, that constrain the order.
fn entries_of(objects: &[Object<'_>]) -> usize {
    objects.iter().map(|object| object.entries.len()).sum()
}

/// The step and memory limits of an object that has `operations` of the history's `all` operations: that fraction of `budget`.
fn share(budget: &Budget, operations: usize, all: usize) -> Limits {
    let part = |total: u64| {
        let exact = u128::from(total) * operations as u128 / all.max(1) as u128;
        u64::try_from(exact).unwrap_or(u64::MAX)
    };
    Limits { steps: part(budget.steps), bytes: part(budget.bytes) }
}

impl CheckedObject for Object<'_> {
    fn key(&self) -> Option<&Key> {
        self.key
    }

    fn spans(&self) -> Box<dyn DoubleEndedIterator<Item = Span> + '_> {
        let span = |entry: &object::Entry| {
            let index = self.ops[entry.op].index;
            Span {
                index,
                call: entry.call,
                ret: entry.ret.unwrap_or(END),
                indeterminate: entry.ret.is_none(),
            }
        };
        Box::new(self.entries.iter().map(span))
    }
}
