//! The check `linearizable` for items whose sequential specification is the reference model.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{outcome, request};
use crate::api::{Call, Item, Outcome, Request, Response, Schema, Text, Transition, transition};
use crate::history::{History, Operation};
use crate::linearizability::modelled::{
    Modelled, Names, Said, Translated, Vocabulary, VocabularyError, Weak,
};
use crate::specification::Model;
use crate::verdict::{Budget, Check, Report, judge_by_examining};

const MODEL: &str = "api-concurrent";

/// A typical item in memory.
const ITEM_BYTES: usize = 4096;

pub(super) struct Concurrent;

impl Check for Concurrent {
    fn name(&self) -> &'static str {
        "linearizable"
    }

    judge_by_examining!();

    fn examine(&self, history: &History<'_>, budget: &Budget) -> Report {
        let creations = history.operations().iter().filter(|operation| operation.f() == "CreateTable");
        let schema = |operation| match &request(operation, MODEL).ok()?.request.call {
            Call::CreateTable(schema) => Some((schema.name.clone(), Arc::new(schema.clone()))),
            _ => None,
        };
        Modelled::new(Items { schemas: creations.filter_map(schema).collect() }).examine(history, budget)
    }
}

struct Items {
    schemas: BTreeMap<Text, Arc<Schema>>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
enum State {
    Known(Option<Arc<Item>>),
    /// From a write whose result no source specifies until the next put or delete.
    Anything,
}

/// Requests are compared by identity: hashing their trees would dominate the search.
#[derive(Clone)]
struct Step {
    index: u64,
    schema: Arc<Schema>,
    request: Arc<Request>,
    response: Option<Arc<Response>>,
}

impl PartialEq for Step {
    fn eq(&self, other: &Self) -> bool {
        (self.index, self.response.is_some()) == (other.index, other.response.is_some())
    }
}

impl Eq for Step {}

impl std::hash::Hash for Step {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.index.hash(state);
    }
}

impl Model for Items {
    type State = State;
    type Op = Step;

    fn initial(&self) -> State {
        State::Known(None)
    }

    fn step(&self, state: &State, step: &Step) -> impl Iterator<Item = State> {
        let before = if let State::Known(item) = state { Some(item.as_deref()) } else { None };
        match transition(&step.schema, before, &step.request, step.response.as_deref()) {
            Transition::Impossible => None,
            Transition::Unchanged => Some(state.clone()),
            Transition::Changed(item) => Some(State::Known(item.map(Arc::new))),
            Transition::Unspecified => Some(State::Anything),
        }
        .into_iter()
    }

    fn is_read(&self, step: &Step) -> bool {
        step.request.writes().is_empty()
            || step.response.as_ref().is_some_and(|response| response.error().is_some())
    }

    fn bytes(&self, _: &State) -> usize {
        ITEM_BYTES
    }
}

impl Vocabulary for Items {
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
        let response =
            match outcome(operation.completion).map_err(|error| shape("a response", error.to_string()))? {
                Outcome::Response(response) if response.is_served() => Some(Arc::from(response)),
                Outcome::Indeterminate if is_write => None,
                _ => return Ok(None),
            };
        let op = Step { index: operation.index, schema: Arc::clone(schema), request, response };
        let weak = match self.is_read(&op) {
            true => Weak::Nothing,
            false => Weak::InTime(Step { response: None, ..op.clone() }),
        };
        Ok(Some(Said { op, weak }))
    }
}
