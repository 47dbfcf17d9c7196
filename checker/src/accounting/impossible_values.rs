//! Responses with a value that no state of the model has, such as a string from a counter.
//!
//! Such a response is the system's anomaly. One check reports it, and all others see its operation as indeterminate, so
//! that they still decide the rest of the history.
//!
//! If no result of a function fits the model and all fit another one, the file is rejected instead.

use rustc_hash::FxHashSet;

use crate::anomaly::PHANTOM_VALUE;
use crate::finding::Finding;
use crate::finding::facts::provenance::ProvenanceFacts;
use crate::history::{Event, EventType, History, Number, Operation, Outcome, Process};
use crate::model::descriptor::Descriptor;
use crate::model::{built_in, infer_model};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};

pub(crate) const CHECK: &str = "result-types";

/// The check that reports impossible responses. It is planned only for a history that has one.
pub(crate) struct ResultTypes(pub(crate) &'static Descriptor);

impl Check for ResultTypes {
    fn name(&self) -> &'static str {
        CHECK
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        let mut findings = Findings::new();
        for (operation, expected) in impossible_responses(self.0, history) {
            findings.add_with(PHANTOM_VALUE, || {
                let facts = ProvenanceFacts::WrongType {
                    read: operation.into(),
                    observed: operation.result().cloned().unwrap_or_default(),
                    expected: expected.to_owned(),
                };
                Finding::new(PHANTOM_VALUE, operation.key(), vec![operation.index], facts)
            });
        }
        findings.report()
    }
}

/// The events of a history, with each impossible response made indeterminate and its operation moved to a new process. `None` if
/// there is no such response, if `model` is not built in, or if the history seems to be of another model.
#[must_use]
pub fn without_impossible_values(model: &str, history: &History<'_>) -> Option<Vec<Event>> {
    let model = built_in(model)?;
    let impossible: Vec<_> = impossible_responses(model, history).map(|(operation, _)| operation).collect();
    if is_of_another_model(model, history, impossible.first()?.f()) {
        return None;
    }

    let mut events = history.events().to_vec();
    // An indeterminate operation retires its process, so each gets one of its own, in the same session.
    let used: FxHashSet<Process> = events.iter().map(|event| event.process).collect();
    let unused = (0..).map(Process::Client).filter(|process| !used.contains(process));
    for (operation, process) in impossible.into_iter().zip(unused) {
        for position in [operation.call, operation.ret?] {
            events[position].process = process;
            events[position].client = operation.session().and_then(Number::new);
        }

        let completion = &mut events[operation.ret?];
        completion.kind = EventType::Info;
        completion.value = operation.invocation.value.clone();
    }
    Some(events)
}

/// The operations with an impossible response, each with a description of what its function should return.
fn impossible_responses<'o, 'h>(
    model: &'static Descriptor,
    history: &'o History<'h>,
) -> impl Iterator<Item = (&'o Operation<'h>, &'static str)> {
    let successful = history.operations().iter().filter(|operation| operation.outcome() == Outcome::Ok);
    let impossible = successful
        .filter_map(move |operation| Some((operation, (model.impossible_result)(model, operation)?)));
    impossible.filter(|(operation, _)| !is_misrecorded(operation))
}

/// Whether the recorder is the likelier culprit: the result echoes the argument, or is an integer written as a float.
/// Such an operation is not understood, which prevents a pass too.
fn is_misrecorded(operation: &Operation<'_>) -> bool {
    let Some(result) = operation.result().filter(|result| !result.is_null()) else { return false };
    let is_whole_float = result.is_f64() && result.as_f64().is_some_and(|number| number.fract() == 0.0);
    is_whole_float || result == operation.argument()
}

/// Whether the user named the wrong model: no result of `f` fits it, and all fit the model that would be inferred.
fn is_of_another_model(model: &Descriptor, history: &History<'_>, f: &str) -> bool {
    let has_possible_result = history.operations().iter().any(|operation| {
        operation.f() == f
            && operation.outcome() == Outcome::Ok
            && operation.completion.is_some_and(|event| !event.value.is_null())
            && (model.impossible_result)(model, operation).is_none()
    });
    if has_possible_result {
        return false;
    }

    let inferred = infer_model(history.events()).ok().and_then(built_in);
    inferred.is_some_and(|other| impossible_responses(other, history).next().is_none())
}
