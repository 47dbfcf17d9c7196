//! Applies the exclusions of earlier findings ([`Dropped`]) to the events of a register.
//!
//! This is part of the verifier of linearizability counterexamples. A *certificate* is such a counterexample. An *exclusion*
//! removes one *facet* of an operation: a read's result, a condition's outcome, an old image or a write's acknowledgement.
//!
//! A later finding's certificate is checked against the history minus what earlier findings on its object excluded. An
//! observation is removed by rewriting the events: for example, a rejected `cas` gets a condition on a value that is never
//! written. The result is an ordinary register history.

use std::collections::HashMap;

use serde_json::{Value, json};

use crate::history::{Event, Operation, Outcome};
use crate::verdict::{Dropped, Facet};

/// The rewritten events of an operation.
#[derive(Debug, Clone)]
pub(super) struct Rewritten {
    invocation: Event,
    completion: Option<Event>,
}

impl Rewritten {
    /// A copy of `before` with the rewritten events. Its index and positions in the history are unchanged.
    pub(super) fn operation<'h>(&'h self, before: &Operation<'h>) -> Operation<'h> {
        Operation { invocation: &self.invocation, completion: self.completion.as_ref(), ..*before }
    }

    /// Sets the function and the value of both events.
    fn ask(&mut self, f: &str, value: &Value) {
        for event in [&mut self.invocation].into_iter().chain(&mut self.completion) {
            (event.f, event.value) = (f.into(), value.clone().into());
        }
    }
}

/// A value that no operation writes. It replaces the expected value of a rejected `cas` whose condition is excluded.
fn something_else() -> Value {
    json!({ "set aside": "whatever it asked for" })
}

/// The events of an operation with one facet removed, or `None` if it has no such facet. `original` is the recorded operation,
/// and `now` is what earlier findings left of it.
fn without(original: &Operation<'_>, now: &Operation<'_>, facet: Facet) -> Option<Rewritten> {
    let mut left = Rewritten { invocation: now.invocation.clone(), completion: now.completion.cloned() };
    let was_refused = now.outcome() == Outcome::Fail;
    match (facet, now.f()) {
        (Facet::Reads, "read") => left.completion = None,
        (Facet::Images, "write" | "cas") => {
            let completion = left.completion.as_mut()?;
            // A failure with an observed value was a failed condition.
            if completion.observed.take().is_some() && was_refused {
                completion.error = Some("condition-failed".into());
            }
        }
        (Facet::Conditions, "cas") => {
            let written = now.argument().as_array()?.get(1)?;
            if was_refused {
                left.ask("cas", &json!([something_else(), written]));
            } else {
                left.ask("write", written);
            }
        }
        (Facet::Acknowledgements, "write" | "cas") => {
            left.ask(now.f(), if was_refused { original.argument() } else { now.argument() });
            left.completion = None;
        }
        _ => return None,
    }
    Some(left)
}

/// For each finding of one register, given by its exclusions: the positions in `operations` of those that it changes, and their
/// new events, which include the changes of earlier findings. An exclusion that names no operation applies to all.
pub(super) fn changes(operations: &[Operation<'_>], findings: &[&[Dropped]]) -> Vec<Vec<(usize, Rewritten)>> {
    let mut now: HashMap<usize, Rewritten> = HashMap::new();
    let mut change = |position: usize, facet| {
        let original = &operations[position];
        let before = now.get(&position).cloned();
        let before = before.as_ref().map_or(*original, |before| before.operation(original));
        let after = without(original, &before, facet)?;
        now.insert(position, after.clone());
        Some((position, after))
    };
    let each = |dropped: &&[Dropped]| {
        let positions = dropped.iter().flat_map(|dropped| {
            let named = dropped.op.map(|index| operations.binary_search_by_key(&index, |op| op.index));
            let all = if named.is_none() { 0..operations.len() } else { 0..0 };
            named.into_iter().flatten().chain(all).map(|position| (position, dropped.facet))
        });
        positions.filter_map(|(position, facet)| change(position, facet)).collect()
    };
    findings.iter().map(each).collect()
}
