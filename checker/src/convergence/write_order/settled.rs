//! A settled value must give way to later writes, whichever clock orders them.
//!
//! A value is *settled* once every node has returned it. A write that begins some time later gets a greater timestamp from a
//! wall clock, a Lamport clock or a hybrid clock, and a version vector that covers the value. So the final reads must not show
//! that value, unless one of these excuses it:
//!
//! | excuse | what rules it out |
//! |---|---|
//! | the clocks of two hosts differ | the later writes begin [`Deployment::settling_time`] after the value settled |
//! | the value has a timestamp from the future | it was written before the first clock fault, since a clock may never go back |
//! | a later write has a timestamp from the past | no clock fault overlaps that write |
//! | a node has lost the value, or reset its logical clock | no fault may have restarted it since it returned the value |
//! | one address hides replicas that lack the value | [`LEAST_READS`] reads in a row returned it, and no unknown node was restarted |
//! | a node that is no replica stores its write as a sibling | writes went through all nodes but one, of which one is a replica |
//! | another write interfered | no write of the key is indeterminate, or overlaps another |
//!
//! The rule assumes that two of the nodes that the history names are replicas of each key, or the only one is, and that a replica
//! orders its own writes after a value that it has returned.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::convergence::final_reads::QuietPeriods;
use crate::convergence::final_state::contents::all_agree;
use crate::convergence::final_state::responses::End;
use crate::history::Operation;
use crate::history::version_index::{OpId, Order, VersionIndex};

/// How many reads in a row must have returned a settled value.
pub const LEAST_READS: usize = 6;

/// Where the nodes run and how clients reach them, which a history does not show.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Deployment {
    /// Only the faults in the history make their clocks differ.
    OneHost,
    /// Their clocks may differ, also because of faults before the history began.
    #[default]
    SeveralHosts,
    /// They are behind a shared endpoint or a gateway, so the history does not name a write's coordinator.
    Hidden,
}

impl Deployment {
    /// How long after a value has settled a write must supersede it. `None` if the rule does not apply.
    #[must_use]
    pub fn settling_time(self) -> Option<Duration> {
        match self {
            Self::OneHost => Some(Duration::from_secs(2)),
            Self::SeveralHosts => Some(Duration::from_secs(60)),
            Self::Hidden => None,
        }
    }
}

/// Through how many of this many nodes a settled value must be overwritten, so that one of them is a replica.
#[must_use]
pub fn coordinators(nodes: usize) -> usize {
    nodes.saturating_sub(1).max(1)
}

/// The proof that the final reads show a settled value which had to give way.
#[derive(Debug, Clone, Copy)]
pub(in crate::convergence) struct Superseded {
    /// The write of that value.
    pub(in crate::convergence) write: OpId,
    /// The read by which every node had returned it.
    pub(in crate::convergence) settled: OpId,
    /// The first of the later writes or deletes that nothing excuses.
    pub(in crate::convergence) by: OpId,
}

impl Superseded {
    /// The history indexes of the writes after `by`, which show that they went through enough nodes.
    pub(in crate::convergence) fn further_writes(
        self,
        index: &VersionIndex<'_>,
        key_ops: &[OpId],
    ) -> Vec<u64> {
        let writes = key_ops.iter().filter(|&&op_id| op_id > self.by && index.entry_at(op_id).may_write());
        writes.map(|&write| index.operation(write).index).collect()
    }
}

/// The proof, if the final reads `end` of a register without versions all show a value that had to give way.
pub(in crate::convergence) fn superseded(
    index: &VersionIndex<'_>,
    key_ops: &[OpId],
    end: &End,
    quiet: &QuietPeriods<'_>,
    deployment: Deployment,
) -> Option<Superseded> {
    let value = index.operation(end.last()).result().filter(|value| !value.is_null())?;
    if index.order(end.last()) != Order::RealTime || !all_agree(index, end) {
        return None;
    }

    let writes = undisputed_writes(index, key_ops)?;
    if index.entry_at(*writes.last()?).end >= end.since {
        return None;
    }
    let position = writes.iter().rposition(|&write| index.operation(write).written() == Some(value))?;
    must_give_way(index, key_ops, &writes, position, quiet, deployment)
}

/// Whether the first value of a key had to give way to a delete, so that its final reads test this rule.
pub(in crate::convergence) fn deletes_settled_value(
    index: &VersionIndex<'_>,
    key_ops: &[OpId],
    quiet: &QuietPeriods<'_>,
    deployment: Deployment,
) -> bool {
    let proof = undisputed_writes(index, key_ops)
        .and_then(|writes| must_give_way(index, key_ops, &writes, 0, quiet, deployment));
    proof.is_some_and(|proof| index.entry_at(proof.by).may_delete())
}

/// The proof, if the value of `writes[position]` had to give way to the `writes` after it.
fn must_give_way(
    index: &VersionIndex<'_>,
    key_ops: &[OpId],
    writes: &[OpId],
    position: usize,
    quiet: &QuietPeriods<'_>,
    deployment: Deployment,
) -> Option<Superseded> {
    let (&write, later) = writes[position..].split_first()?;
    let first = index.operation(*later.first()?);
    let value = index.operation(write).written()?;
    let writers = writes.iter().filter(|&&other| index.operation(other).written() == Some(value));
    if writers.count() > 1 || quiet.may_be_skewed(0, index.operation(write).end_ns()?) {
        return None;
    }

    let nodes: BTreeSet<&str> = key_ops.iter().filter_map(|&op_id| index.operation(op_id).node()).collect();
    let mut reads: Vec<OpId> = key_ops
        .iter()
        .copied()
        .filter(|&op_id| index.entry_at(op_id).is_ok() && index.operation(op_id).f() == "read")
        .filter(|&read| index.operation(read).ret < Some(first.call))
        .collect();
    let other = reads.iter().rposition(|&read| index.operation(read).result() != Some(value));
    reads.drain(..other.map_or(0, |other| other + 1));
    let settled = settled_by(index, &reads, nodes.len())?;
    let rested = Duration::from_nanos(first.start_ns().saturating_sub(index.operation(settled).end_ns()?));
    if reads.len() < LEAST_READS || rested < deployment.settling_time()? {
        return None;
    }

    let excuses = Excuses { quiet, nodes: &nodes, written: index.operation(write).call };
    let mut through = BTreeMap::new();
    for &later in later {
        let operation = index.operation(later);
        let read =
            reads.iter().map(|&read| index.operation(read)).rfind(|read| read.node() == operation.node());
        if read.is_some_and(|read| excuses.are_ruled_out(read, operation)) {
            through.entry(operation.node()).or_insert(later);
        }
    }
    let by = through.values().copied().min().filter(|_| through.len() >= coordinators(nodes.len()))?;
    Some(Superseded { write, settled, by })
}

/// The writes and deletes of a key that did not fail. `None` unless each was acknowledged, and before the next began.
fn undisputed_writes(index: &VersionIndex<'_>, key_ops: &[OpId]) -> Option<Vec<OpId>> {
    let writes: Vec<OpId> =
        key_ops.iter().copied().filter(|&op_id| index.entry_at(op_id).may_write()).collect();
    let is_undisputed = writes.iter().all(|&write| index.entry_at(write).is_ok())
        && writes.windows(2).all(|pair| index.entry_at(pair[0]).end < index.entry_at(pair[1]).call);
    is_undisputed.then_some(writes)
}

/// The read by whose completion `reads` had gone through this many nodes. `None` if they never had, or one names no node.
fn settled_by(index: &VersionIndex<'_>, reads: &[OpId], nodes: usize) -> Option<OpId> {
    let mut first_reads = BTreeMap::new();
    for &read in reads {
        first_reads.entry(index.operation(read).node()?).or_insert(read);
    }
    let last = first_reads.values().copied().max_by_key(|&read| index.entry_at(read).end);
    last.filter(|_| first_reads.len() == nodes)
}

/// What may excuse a write for not superseding a settled value.
struct Excuses<'a, 'h> {
    quiet: &'a QuietPeriods<'h>,
    /// The nodes that the key's operations name.
    nodes: &'a BTreeSet<&'a str>,
    /// The position at which the settled value's write began.
    written: usize,
}

impl Excuses<'_, '_> {
    /// Whether the node of `write` had a correct clock, and still knew the value that it had returned to `read`.
    fn are_ruled_out(&self, read: &Operation<'_>, write: &Operation<'_>) -> bool {
        let (Some(node), Some(ret), Some(end_ns)) = (write.node(), write.ret, write.end_ns()) else {
            return false;
        };
        let mut resets = self.quiet.faults().iter().filter(|fault| fault.may_reset_nodes());
        let may_be_reset = resets.any(|fault| {
            let targets = fault.value.get("targets").and_then(|targets| targets.as_array());
            let is_known =
                |target: &serde_json::Value| target.as_str().is_some_and(|name| self.nodes.contains(name));
            let hits_hidden_node = targets.is_none_or(|targets| !targets.iter().all(is_known));
            let may_hit_node = fault.crashed_nodes().is_none_or(|crashed| crashed.contains(node));
            (hits_hidden_node && fault.is_active_between(self.written, ret))
                || (may_hit_node && fault.is_active_between(read.call, ret))
        });
        !may_be_reset && !self.quiet.may_be_skewed(write.start_ns(), end_ns)
    }
}
