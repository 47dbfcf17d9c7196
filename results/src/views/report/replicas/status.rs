//! Which replicas have each acknowledged write of a key.
//!
//! A finding's details list only a few of the writes that some replica lacks, and count the rest. The picture draws every write,
//! so this module finds the rest, by the rules of `checker/src/evaluation/details/replicas.rs`.

use std::cmp::Ordering;

use growler_checker::evaluation::details::{is_write, returned};
use growler_checker::finding::action::Action;
use growler_checker::finding::details::{Replicas, ReplicatedWrite, WriteStatus};
use growler_checker::history::{Event, Operation, Outcome, Version};
use rustc_hash::FxHashSet;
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
    let removed: FxHashSet<&Value> = removes.map(Operation::argument).collect();
    let replicas: Vec<_> = reads.iter().map(Replica::of).collect();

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

/// One replica's state, as a successful final read returned it.
struct Replica<'h> {
    response: &'h Event,
    elements: Option<FxHashSet<&'h Value>>,
}

impl<'h> Replica<'h> {
    fn of(read: &Operation<'h>) -> Option<Self> {
        let response = read.completion.filter(|_| read.outcome() == Outcome::Ok)?;
        Some(Self { response, elements: returned(read).map(|elements| elements.iter().collect()) })
    }

    /// Whether this replica has a write. `None` if the responses do not show that.
    fn status(&self, write: &Operation<'_>, removed: &FxHashSet<&Value>) -> Option<WriteStatus> {
        match (&write.completion?.extra().version, &self.response.extra().version) {
            (Some(Version::Text(dot)), _) => self.by_clock(dot),
            (Some(Version::Number(wrote)), Some(Version::Number(held))) => Some(match wrote.cmp(held) {
                Ordering::Less => WriteStatus::Superseded,
                Ordering::Equal => WriteStatus::Visible,
                Ordering::Greater => WriteStatus::Absent,
            }),
            (None, _) if write.f() == "add" && self.elements.as_ref()?.contains(write.argument()) => {
                Some(WriteStatus::Visible)
            }
            (None, _) if write.f() == "add" && !removed.contains(write.argument()) => {
                Some(WriteStatus::Absent)
            }
            _ => None,
        }
    }

    fn by_clock(&self, dot: &str) -> Option<WriteStatus> {
        let (actor, counter) = dot.rsplit_once(':')?;
        let counter: u64 = counter.parse().ok()?;
        let extra = self.response.extra();
        let clock = extra.context.as_ref()?.clock()?;
        let shown = extra.version.as_ref().and_then(Version::as_str);
        if shown.is_some_and(|versions| versions.split('|').any(|version| version == dot)) {
            return Some(WriteStatus::Visible);
        }
        let is_covered = clock.iter().any(|(name, covered)| name == actor && *covered >= counter);
        Some(if is_covered { WriteStatus::Superseded } else { WriteStatus::Absent })
    }
}
