//! What is left of a history when observations are set aside: `docs/reference/interface.md#certificates`, read once
//! more.
//!
//! With it the oracle follows a check that goes on after a finding: each finding must refute what the ones before it
//! left, and what the last one leaves must be linearizable. What is set aside is only of the sort that the finding
//! denies, so who knows of one fault can't be kept from seeing another one. And each sort is judged by itself.

use growler_checker::verdict::{Anomaly, Dropped, Facet, Report, Validity};

use super::history::{Answer, Call, Op, Value};
use super::orders::{fault_of_certificate, linearizable};
use crate::support::Anomalies;

/// What a condition asks for that is not believed. No history has this value.
const ELSE: Value = 62;

/// An operation without one sort of its observations. `recorded` is how it was at first.
fn without(recorded: &Op, op: Op, facet: Facet) -> Op {
    let answered = |answer| op.ended.map(|(place, _)| (place, answer));
    match (facet, op.call, op.answer()) {
        (Facet::Reads, Call::Read, _) => Op { ended: answered(Answer::Info), ..op },
        (Facet::Images, Call::Write(_) | Call::Cas(..), Answer::Ok(_)) => {
            Op { ended: answered(Answer::Ok(None)), ..op }
        }
        (Facet::Images, Call::Cas(..), Answer::Refused(_)) => {
            Op { ended: answered(Answer::Refused(None)), ..op }
        }
        (Facet::Conditions, Call::Cas(_, new), Answer::Ok(_) | Answer::Info) => {
            Op { call: Call::Write(new), ..op }
        }
        (Facet::Conditions, Call::Cas(_, new), Answer::Refused(_)) => Op { call: Call::Cas(ELSE, new), ..op },
        (Facet::Acknowledgements, Call::Write(_) | Call::Cas(..), Answer::Ok(_)) => {
            Op { ended: answered(Answer::Info), ..op }
        }
        (Facet::Acknowledgements, Call::Write(_) | Call::Cas(..), Answer::Refused(_) | Answer::Failed) => {
            Op { ended: answered(Answer::Info), ..*recorded }
        }
        _ => op,
    }
}

/// The operations without what a finding set aside.
pub(crate) fn after(recorded: &[Op], ops: &[Op], dropped: &[Dropped]) -> Vec<Op> {
    let drop = |op: Op, recorded: &Op| {
        let its = dropped.iter().filter(|dropped| dropped.op.is_none_or(|index| index == op.index));
        its.fold(op, |op, dropped| without(recorded, op, dropped.facet))
    };
    ops.iter().zip(recorded).map(|(op, recorded)| drop(*op, recorded)).collect()
}

/// The operations without all observations of these sorts.
fn without_all(ops: &[Op], facets: &[Facet]) -> Vec<Op> {
    let dropped: Vec<Dropped> = facets.iter().map(|&facet| Dropped::whole(None, facet)).collect();
    after(ops, ops, &dropped)
}

/// What is wrong with the findings that a check made of a history which is not linearizable.
pub(crate) fn fault_of_findings(ops: &[Op], result: &Report) -> Option<String> {
    let mut left = ops.to_vec();
    for (at, found) in result.anomalies().iter().enumerate() {
        if linearizable(&left, u32::MAX) {
            return Some(format!("finding {at} refutes what can be ordered"));
        }
        if let Some(fault) = fault_of_certificate(&left, &found.ops) {
            return Some(format!("finding {at}, {:?}: {fault}", found.ops));
        }
        let [Dropped { op: Some(_), facet, .. }, ..] = found.dropped[..] else {
            return Some(format!("finding {at} sets aside {:?}", found.dropped));
        };
        for dropped in &found.dropped {
            let before = std::mem::take(&mut left);
            left = after(ops, &before, std::slice::from_ref(dropped));
            if left == before || dropped.op.is_none() {
                return Some(format!("finding {at} sets aside what is not there: {:?}", found.dropped));
            }
        }
        // Only a write that was undone explains more than one sort: its acknowledgement, and the reads that saw it.
        let is_undone = ["lost-write", "resurrected", "double-apply"].contains(&found.kind.as_str());
        if found.dropped.iter().any(|dropped| dropped.facet != facet) {
            if !is_undone {
                return Some(format!("finding {at} sets aside several sorts: {:?}", found.dropped));
            }
            continue;
        }
        // Who knows of this sort of fault, and of no other, must be shown one if there is one.
        let is_known = |other: &Anomaly| other.dropped.iter().all(|dropped| dropped.facet == facet);
        if result.anomalies().iter().all(is_known) && !linearizable(&without_all(ops, &[facet]), u32::MAX) {
            return Some(format!("without all {facet:?} it is refuted, and all findings deny these"));
        }
    }
    if !linearizable(&left, u32::MAX) {
        return Some("what is left cannot be ordered".to_owned());
    }
    fault_of_facets(ops, result)
}

/// What is wrong with the answers for each sort of observation.
fn fault_of_facets(ops: &[Op], result: &Report) -> Option<String> {
    let Some(found) = result.facets else { return Some("no facets".to_owned()) };
    let found = [found.reads, found.conditions, found.images].map(|share| share.valid == Validity::Valid);
    let [r, c, i] = [Facet::Reads, Facet::Conditions, Facet::Images];
    let holds = |others: &[Facet]| linearizable(&without_all(ops, others), u32::MAX);
    let mut right = [holds(&[c, i]), holds(&[r, i]), holds(&[r, c])];
    if right == [true; 3] {
        let (conditions_and_images, reads_and_images, reads_and_conditions) =
            (holds(&[r]), holds(&[c]), holds(&[i]));
        right = [
            reads_and_images && reads_and_conditions,
            conditions_and_images && reads_and_conditions,
            conditions_and_images && reads_and_images,
        ];
    }
    if right == [true; 3] {
        right = [false; 3];
    }
    (found != right)
        .then(|| format!("reads, conditions, images are right: {right:?}, and the answer is {found:?}"))
}
