//! Helpers that build the findings of the eventual consistency checks: operations as facts, and counts by cause.
//!
//! A *finding* is a reported anomaly, its *proof* the operations that show it, and its *facts* the structured data from which
//! its explanation is written. The provenance check verifies that every value read was written.

use std::hash::Hash;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::final_state::responses::End;
use crate::anomaly::{ABORTED_READ, FUTURE_READ, LOST_ELEMENT, PHANTOM_VALUE};
use crate::finding::facts::eventual::{EventualFacts, State};
use crate::finding::{Finding, Op};
use crate::history::version_index::{OpId, Order, VersionIndex};
use crate::history::{Operation, Outcome};

/// A reference to an operation, in the form that a finding's facts use.
pub(super) fn op(index: &VersionIndex<'_>, op_id: OpId) -> Op {
    index.operation(op_id).into()
}

/// Describes an operation for a finding's facts: the value that it wrote or read, omitted if null or a list, and its versions as
/// text. These are its timestamp if timestamps order the key, or else its version ids (dots), or else its version number.
pub(super) fn state(index: &VersionIndex<'_>, op_id: OpId) -> State {
    let (operation, entry) = (index.operation(op_id), index.entry_at(op_id));
    let value = if entry.act.writes() {
        operation.written().or(Some(operation.argument()))
    } else {
        operation.result()
    };
    let versions = match (index.order(op_id), index.dots(op_id)) {
        (Order::Timestamp, _) => {
            entry.stamp.iter().map(|stamp| format!("{},{}", stamp.ns, stamp.node)).collect()
        }
        (_, Some(dots)) => dots.iter().map(|&dot| index.show(dot)).collect(),
        (_, None) => entry.number.iter().map(i64::to_string).collect(),
    };
    let value = value.filter(|value| !matches!(value, Value::Null | Value::Array(_))).cloned();
    State { op: operation.into(), value, versions }
}

pub(super) fn final_reads(index: &VersionIndex<'_>, end: &End) -> Vec<Op> {
    end.answers.iter().map(|&read| op(index, read)).collect()
}

/// Builds a finding of the anomaly `name` with the operations `proof` and these `facts`. Its key is that of the last operation.
pub(super) fn finding(index: &VersionIndex<'_>, name: &str, proof: &[OpId], facts: EventualFacts) -> Finding {
    let key = proof.last().and_then(|&last| index.operation(last).key());
    Finding::new(name, key, proof.iter().map(|&op_id| index.operation(op_id).index).collect(), facts)
}

/// Builds the `lost-element` finding that none of the key's final reads, `end`, has the element of the acknowledged `add`. The
/// caller must have checked that, and that the element was not removed.
pub(super) fn not_in_final_reads(index: &VersionIndex<'_>, end: &End, add: &Operation<'_>) -> Finding {
    let (element, read) = (add.argument().clone(), index.operation(end.last()));
    let final_reads = final_reads(index, end);
    let facts =
        EventualFacts::ElementNotInFinalReads { element, add: add.into(), read: read.into(), final_reads };
    let finding = Finding::new(LOST_ELEMENT, add.key(), vec![add.index, read.index], facts);
    at_end(index, end, finding).caused_by(add.index)
}

/// Adds to a finding the final reads `end`, which prove it, and how long the test waited for them.
pub(super) fn at_end(index: &VersionIndex<'_>, end: &End, finding: Finding) -> Finding {
    Finding { waited_ns: end.waited_ns(index), ..finding }.with_context(end.indexes(index))
}

/// The anomaly name for a read of a value that cannot have been written, as in the provenance check. `write` is the value's
/// write: `phantom-value` if there is none, `aborted-read` if it failed, and otherwise `future-read`, since it began after the
/// read.
pub(super) fn name_of_unwritten(write: Option<&Operation<'_>>) -> &'static str {
    match write.map(Operation::outcome) {
        None => PHANTOM_VALUE,
        Some(Outcome::Fail) => ABORTED_READ,
        Some(_) => FUTURE_READ,
    }
}

/// Counts wrong responses by cause, and keeps the first proof of each. A broken store gives millions, and this is cheaper
/// than a finding for each.
pub(super) struct Tally<C, P> {
    positions: FxHashMap<C, usize>,
    proofs: Vec<(P, u64)>,
}

impl<C, P> Default for Tally<C, P> {
    fn default() -> Self {
        Self { positions: FxHashMap::default(), proofs: Vec::new() }
    }
}

impl<C: Hash + Eq, P> Tally<C, P> {
    pub(super) fn add(&mut self, cause: C, proof: P) {
        let at = self.position(cause, proof);
        self.proofs[at].1 += 1;
    }

    /// Records `proof` with a count of 1 if `cause` is new. A known cause keeps its proof and its count, because another rule
    /// may already have counted the same response.
    pub(super) fn add_if_new(&mut self, cause: C, proof: P) {
        let at = self.position(cause, proof);
        self.proofs[at].1 = self.proofs[at].1.max(1);
    }

    pub(super) fn has(&self, cause: &C) -> bool {
        self.positions.contains_key(cause)
    }

    fn position(&mut self, cause: C, proof: P) -> usize {
        *self.positions.entry(cause).or_insert_with(|| {
            self.proofs.push((proof, 0));
            self.proofs.len() - 1
        })
    }

    /// Each cause's proof and count, in the order in which they were found.
    pub(super) fn into_proofs(self) -> Vec<(P, u64)> {
        self.proofs
    }
}
