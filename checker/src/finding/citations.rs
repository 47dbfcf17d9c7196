//! Lists the operations that a finding's facts cite.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned.

use super::op::Cites;
use super::{Finding, Op};

/// The indexes of the operations that a finding's facts and diagnosis cite, unsorted and possibly repeated.
#[must_use]
pub fn cited_operations(finding: &Finding) -> Vec<u64> {
    let mut indexes = Vec::new();
    for mut facts in [finding.facts.clone(), finding.diagnosis.clone()] {
        facts.each::<Op>(&mut |op: &mut Op| indexes.extend(op.index()));
    }
    indexes
}
