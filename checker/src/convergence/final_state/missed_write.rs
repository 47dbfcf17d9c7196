//! Finds the write that one of two diverged replicas missed, for the convergence check. The write shows when they diverged,
//! but the violation does not depend on it. `reads` are the two differing responses, and `key_ops` all operations of their
//! key.

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::contents::Contents;
use crate::history::version_index::{Action, OpId, Order, VersionIndex};

/// A write that only one of two differing responses reflects. None if the history has no such write.
pub(in crate::convergence) fn missed_write(
    index: &VersionIndex<'_>,
    key_ops: &[OpId],
    reads: [OpId; 2],
) -> Option<OpId> {
    let writes: Vec<OpId> =
        key_ops.iter().copied().filter(|&op_id| index.entry_at(op_id).may_write()).collect();
    if index.is_set(index.entry_at(reads[0]).key) {
        return by_element(index, &writes, reads);
    }
    by_version(index, &writes, reads).or_else(|| by_value(index, &writes, reads))
}

/// The first acknowledged one of `writes` that, judging by version metadata, exactly one of the two responses lacks.
fn by_version(index: &VersionIndex<'_>, writes: &[OpId], [one, other]: [OpId; 2]) -> Option<OpId> {
    let has_version = |&write: &OpId| index.entry_at(write).is_ok() && index.order(write) != Order::RealTime;
    let mut versioned = writes.iter().copied().filter(has_version);
    versioned.find(|&write| index.lacks(one, write) != index.lacks(other, write))
}

/// The later of the writes whose values the two responses show. If one response has no item, the last delete after
/// that write instead, if there is one, preferring an acknowledged delete. None if neither response shows a written value.
fn by_value(index: &VersionIndex<'_>, writes: &[OpId], reads: [OpId; 2]) -> Option<OpId> {
    let values = reads.map(|read| Contents::of(index, read).value);
    let is_shown = |&write: &OpId| {
        index.operation(write).written().is_some_and(|value| !value.is_null() && values.contains(&value))
    };
    let later = writes.iter().copied().rfind(is_shown)?;

    let has_absence = values.iter().any(|value| value.is_null());
    let is_later_delete = |&write: &OpId| write > later && index.entry_at(write).act == Action::Delete;
    let deletes = writes.iter().copied().filter(|_| has_absence).filter(is_later_delete);
    Some(first_acknowledged(index, deletes.rev()).unwrap_or(later))
}

/// Takes the last write of each set element that only one of the responses has, and returns the earliest of these writes,
/// preferring an acknowledged one.
fn by_element(index: &VersionIndex<'_>, writes: &[OpId], reads: [OpId; 2]) -> Option<OpId> {
    let [one, other] = reads.map(|read| Contents::of(index, read));
    let mut differing: FxHashSet<&Value> = one.lacks(&other).into_iter().chain(other.lacks(&one)).collect();

    let latest_first = writes.iter().copied().rev();
    let last_writes: Vec<OpId> =
        latest_first.filter(|&write| differing.remove(index.operation(write).argument())).collect();
    first_acknowledged(index, last_writes.into_iter().rev())
}

/// The first of these writes that was acknowledged, or else the first.
fn first_acknowledged(index: &VersionIndex<'_>, writes: impl Iterator<Item = OpId>) -> Option<OpId> {
    writes.min_by_key(|&write| !index.entry_at(write).is_ok())
}
