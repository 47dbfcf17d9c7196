//! Groups the nemesis' events into its actions.
//!
//! Jepsen writes each action twice, at its invocation and its completion, and both events have the type `info`. Other tools,
//! and growler, write it once. So two events of one name may be one action or two.

use std::mem::discriminant;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use crate::history::{Event, EventType, Process};

/// One thing that the nemesis did.
#[derive(Debug, Clone, Copy)]
pub(super) struct Action<'h> {
    /// Its first event.
    pub(super) event: &'h Event,
    /// The position of that event.
    pub(super) invoked: usize,
    /// The position of its last event, which may be the same.
    pub(super) completed: usize,
}

pub(super) fn actions(events: &[Event]) -> Vec<Action<'_>> {
    let singles: Vec<Action<'_>> = events
        .iter()
        .enumerate()
        .filter(|(_, event)| event.process == Process::Nemesis)
        .map(|(position, event)| Action { event, invoked: position, completed: position })
        .collect();

    let paired = pair(&singles);
    if is_written_twice(&paired) { paired } else { singles }
}

/// Merges each of `singles`, which are actions of one event, with the next one if that can be its completion. Others stay single.
fn pair<'h>(singles: &[Action<'h>]) -> Vec<Action<'h>> {
    let shared = shared_values(singles);
    let mut paired = Vec::new();
    let mut rest = singles.iter().peekable();
    while let Some(first) = rest.next() {
        let last = rest.next_if(|next| may_complete(first.event, next.event, &shared)).unwrap_or(first);
        paired.push(Action { completed: last.completed, ..*first });
    }
    paired
}

/// Whether more of the actions have two events than one. A last action with one event is not counted, because the end of the
/// history may have cut it short.
fn is_written_twice(paired: &[Action<'_>]) -> bool {
    let pairs = paired.iter().filter(|action| action.invoked < action.completed).count();
    let singles = paired.iter().rev().skip(1).filter(|action| action.invoked == action.completed).count();
    pairs > singles
}

fn may_complete(first: &Event, second: &Event, shared: &FxHashSet<&Value>) -> bool {
    if first.f != second.f || second.kind == EventType::Invoke {
        return false;
    }
    first.kind == EventType::Invoke || !(is_growlers(second) || have_different_targets(first, second, shared))
}

fn is_growlers(event: &Event) -> bool {
    event.value.get("fault").is_some() || event.value.get("targets").is_some()
}

/// Whether two events of one name look like separate actions, such as `kill n1` and `kill n2`, rather than a request
/// and its result.
fn have_different_targets(first: &Event, second: &Event, shared: &FxHashSet<&Value>) -> bool {
    match (&*first.value, &*second.value) {
        (one, other) if one == other || discriminant(one) != discriminant(other) => false,
        (Value::Object(one), Value::Object(other)) => {
            one.values().next().map(discriminant) == other.values().next().map(discriminant)
        }
        _ => shared.contains(&*first.value) && shared.contains(&*second.value),
    }
}

/// The values that occur in events of more than one name, as `n1` does in `kill n1` and `start n1`. They are taken to
/// be targets rather than results.
fn shared_values<'h>(all: &[Action<'h>]) -> FxHashSet<&'h Value> {
    let mut first_names = FxHashMap::default();
    let mut shared = FxHashSet::default();
    for &Action { event, .. } in all {
        let value: &Value = &event.value;
        if *first_names.entry(value).or_insert(event.f.as_str()) != event.f.as_str() {
            shared.insert(value);
        }
    }
    shared
}
