//! Which replicas have each acknowledged write of a key.
//!
//! A finding's details list only a few of the writes that some replica lacks, and count the rest. The picture draws every write,
//! so this module finds the rest.

use std::collections::HashSet;

use growler_checker::evaluation::details::{ReplicaState, is_write};
use growler_checker::finding::action::Action;
use growler_checker::finding::details::{Replicas, ReplicatedWrite, WriteStatus};
use growler_checker::history::{Operation, Outcome};
use serde_json::Value;

/// The writes that `compared` lists, the write `named`, and all others that one of the final `reads` lacks. Sorted by index.
/// `of_key` has the key's operations, and `proof` the indexes of the finding's.
pub(super) fn all_writes(
    compared: &Replicas,
    of_key: &[Operation<'_>],
    reads: &[Operation<'_>],
    named: Option<u64>,
    proof: &[u64],
) -> Vec<ReplicatedWrite> {
    let removes = of_key.iter().filter(|op| op.f() == "remove" && op.outcome() != Outcome::Fail);
    let removed: HashSet<&Value> = removes.map(Operation::argument).collect();
    let replicas: Vec<_> = reads.iter().map(ReplicaState::of).collect();

    let mut writes = Vec::new();
    for write in
        of_key.iter().filter(|op| is_write(op) && (op.outcome() == Outcome::Ok || Some(op.index) == named))
    {
        let listed = compared.writes.iter().find(|listed| listed.op == write.index);
        let mut statuses = listed.map_or_else(
            || replicas.iter().map(|replica| replica.as_ref()?.status(write, &removed)).collect(),
            |listed| listed.statuses.clone(),
        );
        let is_named = Some(write.index) == named;
        if is_named && statuses.iter().all(Option::is_none) {
            statuses = by_value(write, reads, proof);
        }

        let has = |status| statuses.contains(&Some(status));
        let is_remembered = !compared.may_forget || has(WriteStatus::Visible) || has(WriteStatus::Superseded);
        if listed.is_some() || is_named || (is_remembered && has(WriteStatus::Absent)) {
            writes.push(ReplicatedWrite { op: write.index, statuses });
        }
    }
    writes
}

/// The statuses of a write without a version, which the finding says only one of the two reads in its `proof` reflects.
fn by_value(write: &Operation<'_>, reads: &[Operation<'_>], proof: &[u64]) -> Vec<Option<WriteStatus>> {
    let written = Action::of(write).written();
    let cited =
        Vec::from_iter(reads.iter().filter(|read| proof.contains(&read.index)).map(Operation::result));
    let status = |read: &Operation<'_>| {
        let value = read.result();
        let is_known = read.outcome() == Outcome::Ok && cited.contains(&written) && cited.contains(&value);
        is_known.then_some(if value == written { WriteStatus::Visible } else { WriteStatus::Absent })
    };
    reads.iter().map(status).collect()
}
