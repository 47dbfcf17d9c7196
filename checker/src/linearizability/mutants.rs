//! Measures sensitivity by checking mutated copies of a few objects' histories.
//!
//! *Sensitivity* is the fraction of injected faults that a check detects. A *mutation* is one such fault.
//!
//! A violation in the history of a few objects is a violation in the whole, so only the copy is checked for each
//! mutation. The caller supplies the possible mutations and applies them.

use std::collections::BTreeMap;

use crate::history::{Event, EventType, Operation};
use crate::sensitivity::{
    AMID_WRITES, CONCURRENT, INDETERMINATE, NO_LATER_READ, Reason, Sampled, Sensitivity, SensitivityPlan,
    UNDECIDED, tallies,
};
use crate::verdict::{Budget, Check, Validity, validity_of};

/// The step budget of a copy, per event. There are many copies, and with the budget of a whole history one mutation
/// hidden behind hundreds of indeterminate writes would take minutes.
const STEPS_AN_EVENT: u64 = 1_000;

/// Candidate mutations, by kind.
#[derive(Debug)]
pub(crate) struct Candidates<F>(BTreeMap<String, Vec<F>>);

impl<F: Sync> Candidates<F> {
    pub(crate) fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds a candidate; call this in history order. If `amid_writes`, the fault overlaps another write, and is counted
    /// under `kind` with the suffix [`AMID_WRITES`].
    pub(crate) fn add(&mut self, kind: &str, amid_writes: bool, fault: F) {
        let kind = if amid_writes { format!("{kind}{AMID_WRITES}") } else { kind.to_owned() };
        self.0.entry(kind).or_default().push(fault);
    }

    /// Runs `check` on as many mutations as the plan requests, and counts by kind those that it detects. `copy` returns
    /// the mutated history of the affected objects. `None` if there is nothing to count.
    pub(crate) fn measure(
        self,
        check: &impl Check,
        plan: &SensitivityPlan<'_>,
        copy: impl Fn(&F) -> Vec<Event> + Sync,
    ) -> Option<Sensitivity> {
        let kinds =
            (0..).zip(&self.0).map(|(stream, (name, faults))| Sampled::of_stream(stream, name, faults, plan));
        let outcome = |fault: &&F| {
            let events = copy(fault);
            let steps = STEPS_AN_EVENT * events.len() as u64;
            match validity_of(check, &events, &Budget { steps, ..Budget::default() }) {
                Validity::Invalid => Ok(()),
                Validity::Unknown => Err(&UNDECIDED),
                Validity::Valid => Err(why(&events)),
            }
        };
        let sensitivity = Sensitivity { kinds: tallies(kinds.collect(), plan, outcome) };
        (!sensitivity.kinds.is_empty()).then_some(sensitivity)
    }
}

/// The likely reason why the mutation in the history `events` was not detected: no response shows a value, some operation is
/// indeterminate, or else concurrency.
fn why(events: &[Event]) -> &'static Reason {
    let count = |kind| events.iter().filter(|event| event.kind == kind).count();
    if events.iter().all(|event| event.kind == EventType::Invoke || event.value.is_null()) {
        &NO_LATER_READ
    } else if count(EventType::Invoke) > count(EventType::Ok) + count(EventType::Fail) {
        &INDETERMINATE
    } else {
        &CONCURRENT
    }
}

/// The events of these operations in history order, with `change` applied to each completion.
pub(crate) fn copied<'o, 'h: 'o>(
    operations: impl IntoIterator<Item = &'o Operation<'h>>,
    change: impl Fn(&Operation<'h>, &mut Event),
) -> Vec<Event> {
    let mut events = Vec::new();
    for operation in operations {
        events.push((operation.call, operation.invocation.clone()));
        if let Some((completion, ret)) = operation.completion.zip(operation.ret) {
            let mut completion = completion.clone();
            change(operation, &mut completion);
            events.push((ret, completion));
        }
    }

    events.sort_by_key(|(position, _)| *position);
    events.into_iter().map(|(_, event)| event).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{History, HistoryBuilder};
    use crate::verdict::Report;
    use crate::verdict::interim::Interim;

    /// Reports a violation if and only if its budget is at most that of a copy.
    struct Frugal;

    impl Check for Frugal {
        fn name(&self) -> &'static str {
            "frugal"
        }

        fn check(&self, history: &History<'_>, budget: &Budget, _: &Interim<'_>) -> Report {
            let is_little = budget.steps <= STEPS_AN_EVENT * history.events().len() as u64;
            Report { valid: if is_little { Validity::Invalid } else { Validity::Unknown }, ..Report::valid() }
        }
    }

    #[test]
    fn a_copy_is_judged_with_the_budget_of_a_copy() {
        let mut candidates = Candidates::new();
        (0..5).for_each(|index| candidates.add("lost-write", false, index));
        let events = HistoryBuilder::new().invoke(0, "add", 2).ok(0, 2).events();
        let measured =
            candidates.measure(&Frugal, &SensitivityPlan::new(1), |_: &i32| events.clone()).unwrap();
        assert_eq!((measured.kinds["lost-write"].injected, measured.kinds["lost-write"].refuted), (5, 5));
    }
}
