//! The check `linearizable` for items whose sequential specification is the *reference model*, growler's own implementation of
//! DynamoDB's API. A *feature* is a part of that API which a request uses.
//!
//! The result is unknown if the server rejects every UpdateItem or GetItem, or if the history is linearizable only
//! because the server accepted invalid updates.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{outcome, request};
use crate::api::{Call, Item, Outcome, Request, Response, Schema, Text, Transition, transition};
use crate::collections::collect_tree::CollectTree;
use crate::dynamodb::error_class::says_unsupported;
use crate::finding::{Note, NoteKind};
use crate::history::{History, Operation};
use crate::linearizability::modelled::{
    Modelled, Names, Said, Translated, Vocabulary, VocabularyError, Weak,
};
use crate::specification::Model;
use crate::verdict::features::{Attempts, FeatureStatus, FeatureSupport, TRIES};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report, Validity};

const MODEL: &str = "api-concurrent";

const AMBIGUOUS: &str = "the history is not linearizable, unless the server accepts updates that DynamoDB rejects; the workload \
                         api lists those";

/// The cost of one search step, which evaluates a request, in steps of a register's search.
const STEP_COST: u64 = 20;

/// The size of a typical item in memory.
const ITEM_BYTES: usize = 4096;

pub(super) struct Concurrent;

impl Check for Concurrent {
    fn name(&self) -> &'static str {
        "linearizable"
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let creations = history.operations().iter().filter(|operation| operation.f() == "CreateTable");
        let schema = |operation| match &request(operation, MODEL).ok()?.request.call {
            Call::CreateTable(schema) => Some((schema.name.clone(), Arc::new(schema.clone()))),
            _ => None,
        };
        let schemas: BTreeMap<_, _> = creations.filter_map(schema).collect_tree();
        let budget = &Budget { steps: budget.steps / STEP_COST, ..*budget };
        let check = |is_lenient| Modelled::new(Items { schemas: &schemas, is_lenient });
        let mut report = check(false).check(history, budget, &Interim::default());
        // Check again, letting the server accept invalid writes. Accepting one is not a concurrency bug, and the model
        // `api` only warns of it.
        if report.valid == Validity::Invalid {
            let lenient = check(true).check(history, budget, interim);
            report = match lenient.valid {
                Validity::Invalid => lenient,
                Validity::Valid | Validity::Unknown => {
                    Report { valid: Validity::Unknown, unknown: vec![AMBIGUOUS.to_owned()], ..lenient }
                }
            };
        }
        let features = report_operations(history, &mut report);
        interim.features.get_or_init(|| features);
        report
    }
}

/// Adds a note to `report` for the API operations that the server never served, and so were not tested. If it rejected every
/// UpdateItem or every GetItem, makes a valid result unknown instead. Returns whether the server supports each operation,
/// omitting those with too few attempts to decide.
fn report_operations(history: &History<'_>, report: &mut Report) -> FeatureSupport {
    let mut features = FeatureSupport::new();
    let mut rejected = Vec::new();
    let mut failed = Vec::new();
    for (name, attempts) in attempts_by_operation(history) {
        let status = attempts.status();
        match status {
            FeatureStatus::Supported => {}
            FeatureStatus::Missing => rejected.push(name),
            // There were too few attempts to conclude that the operation always fails.
            FeatureStatus::Undecided if attempts.rejected + attempts.failed < TRIES => continue,
            FeatureStatus::Undecided => failed.push(name),
        }
        features.insert(name.to_owned(), status);
    }

    if rejected.iter().any(|name| matches!(*name, "UpdateItem" | "GetItem")) {
        report.valid = report.valid.max(Validity::Unknown);
        report.unknown.push("the server rejected every UpdateItem or every GetItem".to_owned());
        return features;
    }
    for (names, why) in [(rejected, "which the server always rejected"), (failed, "which always failed")] {
        if !names.is_empty() {
            report.notes.push(Note::new(NoteKind::NotTested, format!("{}, {why}", names.join(", "))));
        }
    }
    features
}

/// Counts the served, rejected and failed requests of each API operation except CreateTable. Indeterminate ones count as
/// failed. They are not counted by feature, since races may make every request with some rare feature invalid.
fn attempts_by_operation(history: &History<'_>) -> BTreeMap<&'static str, Attempts> {
    let mut all = BTreeMap::<_, Attempts>::new();
    for operation in history.operations().iter().filter(|operation| operation.f() != "CreateTable") {
        let Ok(recorded) = request(operation, MODEL) else { continue };
        let attempts = all.entry(recorded.request.operation()).or_default();
        match outcome(operation.completion) {
            Ok(Outcome::Response(response)) if response.is_served() => attempts.served += 1,
            Ok(Outcome::Response(_)) => attempts.rejected += 1,
            _ if is_unsupported(operation) => attempts.rejected += 1,
            _ => attempts.failed += 1,
        }
    }
    all
}

/// Whether the server said that it does not support the request, with an error that DynamoDB does not have.
fn is_unsupported(operation: &Operation<'_>) -> bool {
    let Some(error) = operation.error() else { return false };
    let name = error.get(0).unwrap_or(error).as_str().unwrap_or_default();
    let message = error[1].as_str().unwrap_or_default();
    says_unsupported(name, message)
}

struct Items<'s> {
    schemas: &'s BTreeMap<Text, Arc<Schema>>,
    /// Whether the server may accept a write that is invalid on its item.
    is_lenient: bool,
}

#[derive(Clone, PartialEq, Eq, Hash)]
enum State {
    Known(Option<Arc<Item>>),
    /// The item is unknown. This holds after a write whose result is unspecified, until a request returns or replaces
    /// the whole item.
    Anything,
}

/// A request and its response, as an operation of the model. Requests are compared by identity, since hashing their trees
/// would dominate the search.
#[derive(Clone)]
struct Step {
    index: u64,
    schema: Arc<Schema>,
    request: Arc<Request>,
    response: Option<Arc<Response>>,
    /// Whether the step may leave the item in any state, as when a counterexample is minimized. If weakening only made a write
    /// optional, each such write would double the number of states.
    is_weakened: bool,
}

impl Step {
    fn may_write(&self) -> bool {
        !self.request.writes().is_empty()
            && self.response.as_ref().is_none_or(|response| response.error().is_none())
    }
}

impl PartialEq for Step {
    fn eq(&self, other: &Self) -> bool {
        (self.index, self.is_weakened) == (other.index, other.is_weakened)
    }
}

impl Eq for Step {}

impl std::hash::Hash for Step {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.index.hash(state);
    }
}

impl Model for Items<'_> {
    type State = State;
    type Op = Step;

    fn initial(&self) -> State {
        State::Known(None)
    }

    fn step(&self, state: &State, step: &Step) -> impl Iterator<Item = State> {
        let before = if let State::Known(item) = state { Some(item.as_deref()) } else { None };
        let next = match step.is_weakened {
            true => Transition::Unspecified,
            false => transition(&step.schema, before, &step.request, step.response.as_deref()),
        };
        match next {
            Transition::Invalid if self.is_lenient => Some(State::Anything),
            Transition::Invalid if step.response.is_none() => Some(state.clone()),
            Transition::Impossible | Transition::Invalid => None,
            Transition::Unchanged => Some(state.clone()),
            Transition::Changed(item) => Some(State::Known(item.map(Arc::new))),
            Transition::Unspecified => Some(State::Anything),
        }
        .into_iter()
    }

    /// Whether a step never changes the state. False for a plain GetItem, which changes [`State::Anything`] to a known state.
    fn is_read(&self, step: &Step) -> bool {
        !step.may_write() && !step.request.is_plain_read()
    }

    fn bytes(&self, _: &State) -> usize {
        ITEM_BYTES
    }
}

impl Vocabulary for Items<'_> {
    fn name(&self) -> &'static str {
        MODEL
    }

    fn say<'h>(&self, operation: &Operation<'h>, _: &mut Names<'h>) -> Translated<Step> {
        let request = request(operation, MODEL)?.request;
        let shape = |expected, found| VocabularyError::Shape {
            index: operation.index,
            f: operation.f().to_owned(),
            model: MODEL,
            expected,
            found,
        };
        let is_write = match request.call {
            Call::CreateTable(_) => return Ok(None),
            Call::Write(_) => true,
            Call::Get(_) => false,
            _ => return Err(shape("a request on one item", request.summary())),
        };
        let table = request.tables().next().cloned().unwrap_or_default();
        let schema =
            self.schemas.get(&table).ok_or_else(|| shape("a table that was created", table.to_string()))?;
        let response = match outcome(operation.completion)
            .map_err(|error| shape("a response in DynamoDB's form", format!("this one ({error})")))?
        {
            Outcome::Response(response) if response.is_served() => Some(Arc::from(response)),
            Outcome::Indeterminate if is_write => None,
            _ => return Ok(None),
        };
        let op = Step {
            index: operation.index,
            schema: Arc::clone(schema),
            request,
            response,
            is_weakened: false,
        };
        let weak = if op.may_write() {
            Weak::InTime(Step { is_weakened: true, ..op.clone() })
        } else {
            Weak::Nothing
        };
        Ok(Some(Said { op, weak }))
    }
}
