//! How many single faults would the check have found in this history? Where they can be, and what is answered then, the
//! [`Vocabulary`] says.

use super::{Modelled, Vocabulary};
use crate::history::{History, Operation};
use crate::linearizability::mutants::{Places, copied};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::{Budget, Check, Validity};

/// One thing that a store could have done wrong with an object.
#[derive(Debug, Clone, Copy)]
pub struct SingleFault {
    /// The anomaly as which it shows, or the name of its kind.
    pub kind: &'static str,
    /// The operation that went wrong: its place in the object's history.
    pub at: usize,
    /// Another one that matters to it, where there is one.
    pub other: usize,
    /// Whether writes of the object were open meanwhile.
    pub amid_writes: bool,
}

/// Measures. None where the model knows of no faults, or the history does not pass.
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
