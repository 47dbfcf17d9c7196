//! Whether a long history can be checked in *batches*, each of a few groups of keys.
//!
//! A *group* is a set of keys that operations connect, so that no operation spans two groups. `promise` names the consistency
//! model.

use crate::accounting::checks::is_per_key;
use crate::history::key_groups::{connected_keys, has_keys_in_steps};
use crate::history::{Event, EventType, Operation, Process};
use crate::invariants::transfers::serial::orders_only_sessions;
use crate::transactions::{self, Isolation, Objects};
use crate::verdict::Check;

/// Which checks can take a history in batches of keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Divisibility {
    /// Every check takes batches.
    Full,
    /// Some checks take batches, but at least one needs the whole history before it can pass.
    Partial,
    /// Every check needs the whole history.
    Indivisible,
}

impl Divisibility {
    /// Whether all, some or none of the `checks` can look for violations in batches. `sample` has some events of the
    /// history, or is `None` if nothing has been recorded yet. `Indivisible` if those events cannot be divided by key.
    #[must_use]
    pub fn of(checks: &[Box<dyn Check>], model: &str, sample: Option<&[Event]>) -> Self {
        if !sample.is_none_or(|events| has_separate_keys(model, events)) {
            return Self::Indivisible;
        }
        match checks.iter().filter(|check| is_per_key(check.as_ref(), model)).count() {
            count if count == checks.len() => Self::Full,
            0 => Self::Indivisible,
            _ => Self::Partial,
        }
    }

    /// How far batches suffice for a complete verdict. `Full` becomes `Partial` if the consistency model also orders
    /// operations across groups of keys.
    #[must_use]
    pub fn for_verdict(self, model: &str, promise: &str) -> Self {
        if self == Self::Full && check_across_groups(model, promise).is_some() { Self::Partial } else { self }
    }
}

/// The name of the check, if any, that takes batches but may fail a history whose batches all pass.
pub(super) fn check_across_groups(model: &str, promise: &str) -> Option<&'static str> {
    if model == "bank" {
        return orders_only_sessions(promise).then_some("transfers");
    }

    let level = Isolation::of(model, promise).and(transactions::find(promise))?;
    (!level.composes()).then_some(transactions::CHECK)
}

/// Whether these events can be divided by key: the keys are the model's objects, and no operation concerns all of them.
pub(super) fn has_separate_keys(model: &str, events: &[Event]) -> bool {
    let mut invocations = events.iter().filter(|event| is_invocation(event));
    if invocations.clone().any(has_unknown_keys) {
        return false;
    }

    if Objects::of_model(model).is_some() {
        return invocations.all(has_keys_in_steps);
    }
    // In any other model, the transactions without a key are on one object.
    invocations.clone().any(|invocation| invocation.key.is_some()) && !invocations.any(has_keys_in_steps)
}

fn is_invocation(event: &Event) -> bool {
    event.kind == EventType::Invoke && event.process != Process::Nemesis
}

fn has_unknown_keys(invocation: &Event) -> bool {
    connected_keys(&Operation::open(invocation), &mut |_| {}).is_err()
}
