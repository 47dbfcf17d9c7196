//! Measures how many injected single faults the check detects in a history. The [`Vocabulary`] defines the faults and their
//! effects on responses.

use super::{Modelled, Vocabulary};
use crate::history::{History, Operation};
use crate::linearizability::mutants::{Places, copied};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::{Budget, Check, Validity};

/// One fault that can be injected into an object's history.
#[derive(Debug, Clone, Copy)]
pub struct SingleFault {
    /// The anomaly that it causes, or the name of its kind.
    pub kind: &'static str,
    /// The index of the faulty operation in the object's history.
    pub at: usize,
    /// The index of a related operation, if there is one.
    pub other: usize,
    /// Whether writes of the object were open meanwhile.
    pub amid_writes: bool,
}

/// None if the model has no faults to inject, or the history is not valid.
pub(super) fn measure<V: Vocabulary>(
    check: &Modelled<V>,
    history: &History<'_>,
    plan: &SensitivityPlan<'_>,
) -> Option<Sensitivity> {
    let objects: Vec<Vec<Operation<'_>>> = history.by_key().into_values().collect();
    let mut places = Places::new();
    for (object, operations) in objects.iter().enumerate() {
        for fault in check.vocabulary.faults(operations) {
            places.add(fault.kind, fault.amid_writes, (object, fault));
        }
    }
    if places.are_none() || Check::judge(check, history, &Budget::default()).valid != Validity::Valid {
        return None;
    }
    places.measure(check, plan, |(object, fault)| {
        let operations = &objects[*object];
        copied(operations, |operation, completion| {
            check.vocabulary.answer(*fault, operations, operation, completion);
        })
    })
}
