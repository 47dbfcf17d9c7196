//! Is each object linearizable? The check, its budget, and the way from an answer to a verdict.
//!
//! Linearizability is local (Herlihy & Wing 1990): a history is linearizable if that of every object is. So
//! each key is judged by itself, several at a time, and the results are put together in the order of the
//! keys. For one key:
//!
//! 1. `object`: what does each operation say?
//! 2. `problem` turns it into jobs to be ordered.
//! 3. Where every written value is unique, [`item`] decides in O(n log n). Elsewhere `unexplained` refutes in linear
//!    time what shows a value that nobody can have written, and then [`general`] searches, after `reduce` has left out what cannot matter and `lifetimes` has found what is known of each value.
//! 4. If there is no order, `judge` goes on until the rest has one: each time, `certificate` finds the few operations that prove it (by what is left when others
//!    are weakened: `weaken`), `classify` names the anomaly and the observation that it denies, and `remainder` excludes
//!    what its cause explains.
//!
//! Models other than registers have a check of the same name in [`modelled`], straight on the general engine.
//!
//! The budget is dealt out by the number of operations of each key, so the answer does not depend on which
//! key is judged first, or on how many threads there are.

pub(crate) mod counterexample;
pub mod general;
pub mod item;
mod lifetimes;
mod merge;
pub mod modelled;
pub(crate) mod mutants;
pub mod online;
mod precheck;
pub(crate) mod register;
mod register_check;
mod sensitivity;

use counterexample::wrong_key;
pub use general::{END, Job, JobId, Limits};
use merge::{Judged, Span, merge};
use register::object;
pub use register::object::InputError;
use register::object::Object;
use register::problem::Problem;
pub use register::solve::Engine;

use crate::collections::ids::Id;
use crate::collections::parallel::in_parallel;
use crate::history::{History, Key, PairError};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::{Budget, Check, CheckResult, Report};

/// The check that every item is linearizable, under the model `register` or `cas-register`. Its name in
/// verdicts is `linearizable`. Eventual reads are skipped: they promise nothing here.
#[derive(Debug, Clone, Copy)]
pub struct Linearizable {
    model: &'static str,
    engine: Engine,
}

/// Why a history cannot be judged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// Its events are not operations.
    #[error(transparent)]
    Pair(#[from] PairError),
    /// Its operations are not those of the model.
    #[error(transparent)]
    Input(#[from] InputError),
    /// Its operations are not those of the model.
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

    /// The same check, answered by this engine.
    #[must_use]
    pub fn with_engine(self, engine: Engine) -> Self {
        Self { engine, ..self }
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

    /// An order of the operations of every key that explains all answers, in the order of the keys: the
    /// evidence behind *valid*. [`crate::evidence::order`] judges it.
    ///
    /// # Errors
    ///
    /// What is wrong with the history, and at which event.
    pub fn orders(&self, history: &History<'_>, budget: &Budget) -> Result<Vec<Linearization>, HistoryError> {
        let objects = self.objects(history)?;
        let all = entries_of(&objects);
        Ok(in_parallel(objects.iter(), |object| {
            let solution = Problem::whole(object).solve(self.engine, share(budget, object, all));
            let index = |job: JobId| object.operation(job.index()).index;
            let order = solution.order.map(|order| order.into_iter().map(index).collect());
            Linearization { key: object.key.cloned(), order }
        }))
    }

    fn objects<'h>(&self, history: &History<'h>) -> Result<Vec<Object<'h>>, HistoryError> {
        let objects =
            in_parallel(history.by_key().into_iter(), |(key, ops)| Object::new(self.model, key, ops));
        Ok(objects.into_iter().collect::<Result<_, InputError>>()?)
    }
}

impl Check for Linearizable {
    fn name(&self) -> &'static str {
        "linearizable"
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        self.examine(history, budget).into_result(history)
    }

    fn examine(&self, history: &History<'_>, budget: &Budget) -> Report {
        match self.objects(history) {
            Ok(objects) => {
                let all = entries_of(&objects);
                let findings =
                    register_check::judge_all(&objects, self.engine, |object| share(budget, object, all));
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
        Some(sensitivity::measure(&objects, self.engine, plan))
    }
}

/// An order of one key's operations in which all of them answer as they did.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Linearization {
    /// Whose operations they are.
    pub key: Option<Key>,
    /// The `index`es of their invocations. Operations that did not take effect, or say nothing, are left out.
    /// None where there is no order, or none was found within the budget.
    pub order: Option<Vec<u64>>,
}

/// The number of operations that say something.
fn entries_of(objects: &[Object<'_>]) -> usize {
    objects.iter().map(|object| object.entries.len()).sum()
}

/// The part of the budget that is this object's: by its number of operations among those of all objects.
fn share(budget: &Budget, object: &Object<'_>, all: usize) -> Limits {
    let part = |total: u64| {
        let exact = u128::from(total) * object.entries.len() as u128 / all.max(1) as u128;
        u64::try_from(exact).unwrap_or(u64::MAX)
    };
    Limits { steps: part(budget.steps), bytes: part(budget.bytes) }
}

impl Judged for Object<'_> {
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
