//! A history without what findings set aside: the table of [`Dropped`], applied to the events themselves.
//!
//! A finding that comes later is one of the history without what the earlier ones of its object denied, so that is what
//! its certificate is held against. Here an observation is taken away by writing down what the server would have said if
//! it had not made it. A refused condition, for instance, becomes one that asked for something which never was. What
//! comes out is a history of a register like any other.

use std::collections::HashMap;

use serde_json::{Value, json};

use crate::history::{Event, Operation, Outcome};
use crate::verdict::{Dropped, Facet};

/// The two events of an operation of which something was set aside.
#[derive(Debug, Clone)]
pub(super) struct Rewritten {
    invocation: Event,
    completion: Option<Event>,
}

impl Rewritten {
    /// The operation as it is now.
    pub(super) fn operation<'h>(&'h self, before: &Operation<'h>) -> Operation<'h> {
        Operation { invocation: &self.invocation, completion: self.completion.as_ref(), ..*before }
    }

    /// Writes down what the operation was asked to do, in both events.
    fn ask(&mut self, f: &str, value: &Value) {
        for event in [&mut self.invocation].into_iter().chain(&mut self.completion) {
            (event.f, event.value) = (f.into(), value.clone().into());
        }
    }
}

/// What a condition asked for that is not believed: nobody writes this.
fn something_else() -> Value {
    json!({ "set aside": "whatever it asked for" })
}

/// An operation of a register without one sort of its observations; none where it has no such. `original` is how it was
/// recorded, `now` how earlier findings left it.
fn without(original: &Operation<'_>, now: &Operation<'_>, facet: Facet) -> Option<Rewritten> {
    let mut left = Rewritten { invocation: now.invocation.clone(), completion: now.completion.cloned() };
    let was_refused = now.outcome() == Outcome::Fail;
    match (facet, now.f()) {
        (Facet::Reads, "read") => left.completion = None,
        (Facet::Images, "write" | "cas") => {
            let completion = left.completion.as_mut()?;
            // Who met something was refused.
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

/// What each of these findings, all of one register, changes in its operations: places, and what stands there then.
pub(super) fn changes(operations: &[Operation<'_>], findings: &[&[Dropped]]) -> Vec<Vec<(usize, Rewritten)>> {
    let mut now: HashMap<usize, Rewritten> = HashMap::new();
    let mut change = |place: usize, facet| {
        let original = &operations[place];
        let before = now.get(&place).cloned();
        let before = before.as_ref().map_or(*original, |before| before.operation(original));
        let after = without(original, &before, facet)?;
        now.insert(place, after.clone());
        Some((place, after))
    };
    let each = |dropped: &&[Dropped]| {
        let places = dropped.iter().flat_map(|dropped| {
            let named = dropped.op.map(|index| operations.binary_search_by_key(&index, |op| op.index));
            let all = if named.is_none() { 0..operations.len() } else { 0..0 };
            named.into_iter().flatten().chain(all).map(|place| (place, dropped.facet))
        });
        places.filter_map(|(place, facet)| change(place, facet)).collect()
    };
    findings.iter().map(each).collect()
}
