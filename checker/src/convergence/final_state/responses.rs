//! Selects the responses that show the final state of a key, for the checks of eventual consistency. A `replica-read` returns
//! one node's local state, and a *round* is one such read of each node. `key_ops` are one key's operations.
//!
//! Eventual consistency constrains the state after all faults are healed and writes have stopped. For each key, that state
//! is observed through:
//!
//! - the last `replica-read` of every node, if there are any. The key is *uncovered* if a node's last one did not succeed,
//!   or if the node was left out of the last round (another node was read twice since, or after a later write), because
//!   that node may hold what the others lack.
//!   The error `not-a-replica` means that the node does not store the key.
//! - otherwise, or if they follow a later write, the [final reads](crate::convergence::final_reads).
//!   It is unknown which replicas served them.
//!
//! Responses are not final while a fault that keeps nodes from responding is active, or if they are provisional.

pub(in crate::convergence) use crate::convergence::final_reads::QuietPeriods;
use crate::convergence::final_reads::{Round, Timing, is_not_a_replica};
use crate::history::Operation;
use crate::history::version_index::{Moment, OpId, VersionIndex};

/// The kind of read that gave a key's final responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::convergence) enum Source {
    /// A local read of each replica.
    Replicas,
    /// Ordinary reads.
    Reads,
}

/// The final responses of one key.
#[derive(Debug)]
pub(in crate::convergence) struct End {
    /// In order of invocation, never empty.
    pub(in crate::convergence) answers: Vec<OpId>,
    /// When the first of them was invoked.
    pub(in crate::convergence) since: Moment,
    pub(in crate::convergence) source: Source,
    /// When the last fault was healed and the last write of the key had ended, in nanoseconds.
    pub(in crate::convergence) quiet_ns: u64,
}

impl End {
    pub(in crate::convergence) fn last(&self) -> OpId {
        self.answers.last().copied().unwrap_or_default()
    }

    /// How long the test let the key rest, without writes or faults, before it took these reads as final. `None` unless it
    /// marked them.
    pub(in crate::convergence) fn waited_ns(&self, index: &VersionIndex<'_>) -> Option<u64> {
        let first = index.operation(*self.answers.first()?);
        first.is_marked_final().then(|| first.start_ns().saturating_sub(self.quiet_ns))
    }

    /// The history indexes of the final reads, in order of invocation.
    pub(in crate::convergence) fn indexes(&self, index: &VersionIndex<'_>) -> Vec<u64> {
        self.answers.iter().map(|&read| index.operation(read).index).collect()
    }
}

/// The final responses of one key, or the reason why there are none.
#[derive(Debug)]
pub(in crate::convergence) enum Ending {
    Seen(End),
    Unwritten,
    /// The key has no final read.
    Unread,
    /// The test stopped waiting for the replicas without taking any read as final.
    Provisional,
    /// This replica read is its node's last, but it did not succeed or was not part of the last round.
    Uncovered(OpId),
    /// The fault that began at the event with this index was still active.
    Unhealed(u64),
}

impl Ending {
    pub(in crate::convergence) fn seen(self) -> Option<End> {
        match self {
            Self::Seen(end) => Some(end),
            _ => None,
        }
    }
}

impl QuietPeriods<'_> {
    /// Selects the final responses of the key whose operations are `key_ops`, or says why it has none: it was never written, has
    /// no final read, is uncovered, or was read during a fault.
    pub(in crate::convergence) fn ending(&self, index: &VersionIndex<'_>, key_ops: &[OpId]) -> Ending {
        let Some(written_ns) = last_write_ns(index, key_ops) else { return Ending::Unwritten };
        let operations = key_ops.iter().map(|&op_id| index.operation(op_id));
        let round =
            last_round(index, key_ops, self).filter(|_| !self.outdates_replica_reads(operations.clone()));
        let is_provisional = |&read: &OpId| index.operation(read).is_provisional();
        let (answers, source) = match round {
            Some(Ok(round)) if round.iter().any(is_provisional) => return Ending::Provisional,
            Some(Ok(round)) => {
                match round.iter().find_map(|&read| self.fault_during(index.operation(read))) {
                    Some(fault) => return Ending::Unhealed(fault),
                    None => (round, Source::Replicas),
                }
            }
            Some(Err(op_id)) => return Ending::Uncovered(op_id),
            None => {
                let last = self.final_reads(operations);
                match last.timing {
                    Timing::Settled => {}
                    Timing::Early => return Ending::Unread,
                    Timing::Provisional => return Ending::Provisional,
                    Timing::DuringFault(fault) => return Ending::Unhealed(fault),
                }
                let op_id = |read: &&Operation<'_>| {
                    key_ops[key_ops.partition_point(|&op_id| index.operation(op_id).call < read.call)]
                };
                (last.reads.iter().map(op_id).collect(), Source::Reads)
            }
        };
        let Some(&first) = answers.first() else { return Ending::Unread };
        let since = index.entry_at(first).call;
        let quiet_ns = written_ns.max(self.healed_before(since.position()));
        Ending::Seen(End { answers, since, source, quiet_ns })
    }
}

/// The time in nanoseconds at which the last write of a key ended, or was invoked if it never did. Failed writes are ignored.
/// `None` if there is no other write.
fn last_write_ns(index: &VersionIndex<'_>, key_ops: &[OpId]) -> Option<u64> {
    let writes = key_ops.iter().filter(|&&op_id| index.entry_at(op_id).may_write());
    let end = |operation: &Operation<'_>| operation.completion.unwrap_or(operation.invocation).time;
    writes.map(|&op_id| end(index.operation(op_id))).max()
}

/// A node's last `replica-read`, and the invocation of its previous one.
struct NodeReads<'b> {
    node: &'b str,
    last: OpId,
    before: Option<Moment>,
}

/// The last `replica-read` of every node that stores the key. `Err` has such a read that did not succeed or is out of
/// date, which leaves its node uncovered. `None` if there are no such reads.
fn last_round(
    index: &VersionIndex<'_>,
    key_ops: &[OpId],
    quiet: &QuietPeriods<'_>,
) -> Option<Result<Vec<OpId>, OpId>> {
    let mut nodes: Vec<NodeReads<'_>> = Vec::new();
    for &op_id in key_ops.iter().filter(|&&op_id| index.operation(op_id).is_replica_read()) {
        let node = index.operation(op_id).node().unwrap_or_default();
        match nodes.iter_mut().find(|asked| asked.node == node) {
            Some(asked) => {
                (asked.before, asked.last) = (Some(index.entry_at(asked.last).call), op_id);
            }
            None => nodes.push(NodeReads { node, last: op_id, before: None }),
        }
    }
    let latest = index.operation(nodes.iter().map(|asked| asked.last).max()?);
    nodes.retain(|asked| {
        let last = index.operation(asked.last);
        !is_not_a_replica(last) && !quiet.is_of_earlier_checkpoint(last, latest)
    });
    let asked_before = nodes.iter().filter_map(|asked| asked.before).max();
    let mut answers: Vec<OpId> = nodes.iter().map(|asked| asked.last).collect();
    answers.sort_unstable();

    let writes = key_ops.iter().filter(|&&op_id| index.entry_at(op_id).may_write());
    let last = index.operation(*answers.last()?);
    let round = Round::at(last.call, writes.map(|&op_id| index.operation(op_id)));
    let is_uncovered = |&&op_id: &&OpId| {
        let entry = index.entry_at(op_id);
        !entry.is_ok()
            || entry.call.position() < round.start
            || asked_before.is_some_and(|before| entry.call < before)
    };

    let uncovered = answers.iter().find(is_uncovered).copied();
    Some(uncovered.map_or(Ok(answers), Err))
}
