//! What a history is checked against, and its *plan*: the checks to run. `model` names the data model, and `promise` the
//! consistency model.

use serde_json::Value;

use super::renaming::Allowed;
use super::responses::Responses;
use crate::accounting::impossible_values::{CHECK, ResultTypes, without_impossible_values};
use crate::dynamodb::add_checks;
use crate::finding::Finding;
use crate::history::{Event, History};
use crate::initial::{Begun, InitialError};
use crate::model::{InferError, built_in, infer_model};
use crate::promise::{PromiseError, Terms, checks_on_terms, default_promise};
use crate::verdict::{Budget, Check};

/// What a history is checked against. By default, the data model is inferred and its strongest consistency model is used.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// The data model, as in `growler list models`. By default it is inferred from the operations.
    pub model: Option<String>,
    /// The consistency model, as in `growler list promises`. By default it is the data model's strongest.
    pub promise: Option<String>,
    /// The initial value of every object, or a JSON object with a value for each key.
    pub initial: Option<Value>,
    /// What is known about the store's versions, and the bounds on staleness and availability.
    pub terms: Terms,
    /// Whether an entry that vanishes from a local index for a moment is a violation.
    pub strict_indexes: bool,
    /// The work that each check may do.
    pub budget: Budget,
}

/// Why a history cannot be checked with these options.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EvaluationError {
    /// The data model cannot be inferred.
    #[error(transparent)]
    Model(#[from] InferError),
    /// The data model cannot be checked against the consistency model.
    #[error(transparent)]
    Promise(#[from] PromiseError),
    /// The data model cannot have the initial value.
    #[error(transparent)]
    Initial(#[from] InitialError),
}

/// The checks for one history.
pub struct Plan {
    /// The data model.
    pub model: String,
    /// The consistency model.
    pub promise: String,
    /// The checks, the main one first.
    pub checks: Vec<Box<dyn Check>>,
    pub(super) initial: Option<(Value, Begun)>,
    /// The events without impossible values, if the history has any.
    pub(super) possible_events: Option<Vec<Event>>,
    pub(super) responses: Responses,
    pub(super) budget: Budget,
    /// When the last write of the whole history ended. Set only if the plan runs on parts of that history.
    pub(super) load_end_ns: Option<u64>,
    /// Whether the history is cut off, so that no read in it is final.
    pub(super) is_of_prefix: bool,
    /// The only anomalies that do not fail the run. `None` if the caller needs all findings in any case.
    allowed: Option<Allowed>,
}

impl Plan {
    /// Chooses the checks for a history. Unless `options` name them, infers the data model and uses its default consistency
    /// model.
    ///
    /// # Errors
    ///
    /// If the options do not fit each other or the history.
    pub fn new(history: &History<'_>, options: &Options) -> Result<Self, EvaluationError> {
        let model = match &options.model {
            Some(model) => model.as_str(),
            None => infer_model(history.events())?,
        };
        let promise = options.promise.as_deref().unwrap_or_else(|| default_promise(model));
        let checks = checks_on_terms(model, promise, &options.terms)?;
        let plan = Self::of_checks(model, promise, checks, history, options.strict_indexes);

        let events = plan.possible_events.as_deref().unwrap_or(history.events());
        let initial = options
            .initial
            .as_ref()
            .map(|value| Begun::new(model, value, events).map(|begun| (value.clone(), begun)));

        Ok(Self { initial: initial.transpose()?, budget: options.budget, ..plan })
    }

    /// A plan with a workload's own `checks`, plus the checks of DynamoDB's API for which the history has data. With
    /// `strict_indexes`, an index entry that vanishes from a single page is a violation, not a warning.
    #[must_use]
    pub fn of_checks(
        model: &str,
        promise: &str,
        mut checks: Vec<Box<dyn Check>>,
        history: &History<'_>,
        strict_indexes: bool,
    ) -> Self {
        add_checks(&mut checks, history, strict_indexes);

        let mut plan = Self {
            model: model.to_owned(),
            promise: promise.to_owned(),
            checks,
            initial: None,
            possible_events: None,
            responses: Responses::default(),
            budget: Budget::default(),
            load_end_ns: None,
            is_of_prefix: false,
            allowed: None,
        };
        plan.survey(history);
        plan
    }

    /// Declares that every anomaly but the `allowed` ones fails the run. Once a check has found such an anomaly, it spends only a
    /// bounded share of its steps on further ones. Do not call this if a baseline or an expected anomaly needs all findings.
    pub fn fail_unless(&mut self, allowed: &[String]) {
        self.allowed = Some(Allowed::new(allowed));
    }

    /// Whether this finding of `check` is certain to fail the run.
    pub(super) fn fails(&self, check: &str, finding: &Finding) -> bool {
        self.allowed.as_ref().is_some_and(|allowed| !allowed.may_accept(check, finding))
    }

    /// Prepares the plan for another part of the same history, by recomputing everything that depends on the events. Fails if
    /// the initial value does not fit that part.
    pub(super) fn turn_to(&mut self, part: &History<'_>) -> Result<(), InitialError> {
        self.survey(part);
        if let Some((value, begun)) = &mut self.initial {
            *begun =
                Begun::new(&self.model, value, self.possible_events.as_deref().unwrap_or(part.events()))?;
        }
        Ok(())
    }

    fn survey(&mut self, history: &History<'_>) {
        self.possible_events = without_impossible_values(&self.model, history);
        let is_planned = self.checks.iter().any(|check| check.name() == CHECK);
        if let Some(model) = built_in(&self.model).filter(|_| self.possible_events.is_some() && !is_planned) {
            self.checks.push(Box::new(ResultTypes(model)));
        }

        self.responses = match self.possible_events.as_deref().map(History::new) {
            Some(Ok(possible)) => Responses::of(&self.model, &self.promise, &possible, self.load_end_ns),
            _ => Responses::of(&self.model, &self.promise, history, self.load_end_ns),
        };
    }
}
