//! Measures how many injected single faults the linearizability check for any model detects in a history. The model's
//! [`Vocabulary`] defines the faults and their effects on responses.

use super::Vocabulary;
use crate::collections::index_sort::IndexSort;
use crate::history::{History, Operation};
use crate::linearizability::mutants::{Candidates, copied};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::interim::Interim;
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

/// Injects the vocabulary's faults into copies of the history, and measures how many `check` detects. Faults of the
/// kinds in `permits` are skipped. `None` if there is no fault to inject, or the history is not valid to begin with.
pub(crate) fn measure(
    check: &impl Check,
    vocabulary: &impl Vocabulary,
    permits: &[&str],
    history: &History<'_>,
    plan: &SensitivityPlan<'_>,
) -> Option<Sensitivity> {
    let objects: Vec<Vec<Operation<'_>>> = history.by_key().into_values().collect();
    let mut faults = Vec::new();
    for (object, operations) in objects.iter().enumerate() {
        faults.extend(vocabulary.faults(operations).into_iter().map(|fault| (object, fault)));
    }
    faults.retain(|(_, fault)| !permits.contains(&fault.kind));
    faults.index_sort_by_key(|&(object, fault)| objects[object][fault.at].call);

    let mut candidates = Candidates::new();
    for (object, fault) in faults {
        candidates.add(fault.kind, fault.amid_writes, (object, fault));
    }
    if candidates.is_empty()
        || check.check(history, &Budget::default(), &Interim::default()).valid != Validity::Valid
    {
        return None;
    }
    candidates.measure(check, plan, |(object, fault)| {
        let operations = &objects[*object];
        copied(operations, |operation, completion| {
            vocabulary.answer(*fault, operations, operation, completion);
        })
    })
}
