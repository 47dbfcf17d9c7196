//! Faults in copies of some objects' history, each judged by itself.
//!
//! What a check refutes in the history of a few objects it refutes in the whole, so there is no need to judge that again for each
//! fault. Who knows the objects says where a fault can be, and how it changes the answers.

use std::collections::BTreeMap;

use crate::history::{Event, EventType, Operation};
use crate::sensitivity::{
    AMID_WRITES, CONCURRENT, Dice, INDETERMINATE, NO_LATER_READ, Reason, Sampled, Sensitivity,
    SensitivityPlan, UNDECIDED, tallies,
};
use crate::verdict::{Budget, Check, Validity};

/// How much judging a copy may take. There are many, and of a few it must be found out in any case: with the budget of a whole history one
/// fault that hides behind hundreds of unknown writes would take minutes.
const STEPS_AN_EVENT: u64 = 1_000;

/// Places for single faults, by the kind of fault.
#[derive(Debug)]
pub(crate) struct Places<F>(BTreeMap<String, Vec<F>>);

impl<F: Clone + Send + Sync> Places<F> {
    pub(crate) fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub(crate) fn are_none(&self) -> bool {
        self.0.is_empty()
    }

    /// One more. `amid_writes`: see [`AMID_WRITES`].
    pub(crate) fn add(&mut self, kind: &str, amid_writes: bool, fault: F) {
        let kind = if amid_writes { format!("{kind}{AMID_WRITES}") } else { kind.to_owned() };
        self.0.entry(kind).or_default().push(fault);
    }

    /// Tries as many of them as the plan asks for. `copy` is the history of the objects that a fault concerns, with the fault in it.
    pub(crate) fn measure(
        self,
        check: &impl Check,
        plan: &SensitivityPlan<'_>,
        copy: impl Fn(&F) -> Vec<Event> + Sync,
    ) -> Option<Sensitivity> {
        let sampled = |(number, (name, faults)): (u64, (String, Vec<F>))| {
            let mut dice = Dice::new(plan.seed, number);
            let places = faults.len() as u64;
            let wanted = dice.one_of_each_stratum(places, plan.injections);
            let picked =
                wanted.filter_map(|place| faults.get(usize::try_from(place).ok()?).cloned()).collect();
            Sampled { name, places, picked }
        };
        let kinds = (0..).zip(self.0).map(sampled).collect();
        let outcome = |fault: &F| {
            let events = copy(fault);
            let steps = STEPS_AN_EVENT * events.len() as u64;
            match check.check(&events, &Budget { steps, ..Budget::default() }).valid {
                Validity::Invalid => Ok(()),
                Validity::Unknown => Err(&UNDECIDED),
                Validity::Valid => Err(why(&events)),
            }
        };
        let sensitivity = Sensitivity { kinds: tallies(kinds, plan, outcome) };
        (!sensitivity.kinds.is_empty()).then_some(sensitivity)
    }
}

/// Why a fault may have gone unseen in a copy.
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

/// The events of these operations in their order, each completion as `change` leaves it.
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
    by_position(events)
}

fn by_position(mut events: Vec<(usize, Event)>) -> Vec<Event> {
    events.sort_by_key(|(position, _)| *position);
    events.into_iter().map(|(_, event)| event).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{History, HistoryBuilder};
    use crate::verdict::CheckResult;

    /// Finds every fault that it gets, if that may take no longer than a copy is worth.
    struct Frugal;

    impl Check for Frugal {
        fn name(&self) -> &'static str {
            "frugal"
        }

        fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
            let is_little = budget.steps <= STEPS_AN_EVENT * history.events().len() as u64;
            CheckResult {
                valid: if is_little { Validity::Invalid } else { Validity::Unknown },
                ..CheckResult::valid()
            }
        }
    }

    #[test]
    fn a_copy_is_judged_with_the_budget_of_a_copy() {
        let mut places = Places::new();
        (0..5).for_each(|place| places.add("lost-write", false, place));
        let events = HistoryBuilder::new().invoke(0, "add", 2).ok(0, 2).events();
        let measured = places.measure(&Frugal, &SensitivityPlan::new(1), |_: &i32| events.clone()).unwrap();
        assert_eq!((measured.kinds["lost-write"].injected, measured.kinds["lost-write"].refuted), (5, 5));
    }
}
