//! The acknowledged writes of a key that some replica lacks, as far as the responses show.
//!
//! The report shows them as a table. The parameter `case` is the finding with its history. A finding's *facts* are the broken
//! rule, with the operations and values concerned. A finding's *proof* is the operations that show the violation. A *replica
//! read* returns one node's local state.
//!
//! - If a write has a version and a replica has a vector clock, the replica received the write if its clock covers that
//!   version. The write is *visible* if the replica holds that version, and otherwise *superseded*. A replica may forget its
//!   clock after a delete, so if the key may have been deleted, a write counts as missing only if another replica has it.
//! - If versions are numbers, a replica has received all writes up to its number.
//! - An added element is missing from the replicas whose lists lack it, unless it may have been removed.
//! - Other writes are not compared, but one that the finding proves lost is missing from every replica.

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, HashSet};

use serde_json::Value;

use super::elements::returned;
use super::finding_in_history::FindingInHistory;
use crate::collections::collect_tree::CollectTree;
use crate::collections::index_sort::IndexSort;
use crate::finding::Facts;
use crate::finding::details::{Details, Replicas, ReplicatedWrite, WriteStatus};
use crate::finding::facts::eventual::EventualFacts;
use crate::history::{Event, Operation, Outcome, Version};

/// The error of a node that is not a replica of the key.
const NOT_A_REPLICA: &str = "not-a-replica";
/// The checks whose anomalies are about a key's final state.
const CHECKS: [&str; 2] = ["convergence", "resurrection"];
/// The most writes that are listed. Those that the anomaly names, or that a replica holds, take priority.
const LISTED_MAX: usize = 8;

/// Whether an operation is anything but a `read` or a replica read, whatever its outcome.
#[must_use]
pub fn is_write(op: &Operation<'_>) -> bool {
    op.f() != "read" && !op.is_replica_read()
}

/// Compares the final reads of the finding's key, and lists the acknowledged writes that are in the proof or that some
/// replica lacks. `None` if the finding is not about the final state, or the key has no final reads.
pub(super) fn compare(case: FindingInHistory<'_, '_>) -> Option<Replicas> {
    if !CHECKS.contains(&case.check) {
        return None;
    }
    let (reads, other_nodes) = final_reads(case)?;

    let possible: Vec<_> = case.of_key().filter(|op| is_write(op) && op.outcome() != Outcome::Fail).collect();
    let may_forget = possible.iter().any(|op| op.f() == "write" && op.invocation.value.is_null());
    let removed: HashSet<&Value> =
        possible.iter().filter(|op| op.f() == "remove").map(|op| op.argument()).collect();
    let replicas: Vec<_> = reads.iter().map(ReplicaState::of).collect();

    let lost = match case.facts {
        Facts::Eventual(EventualFacts::LostWrite { write, .. }) => write.op.index(),
        Facts::Eventual(EventualFacts::Resurrected { delete, settled: Some(_), .. }) => delete.index(),
        _ => None,
    };

    let mut found = Vec::new();
    for write in possible.iter().filter(|op| op.outcome() == Outcome::Ok) {
        let proved = (lost == Some(write.index)).then_some(WriteStatus::Absent);
        let statuses: Vec<_> =
            replicas.iter().map(|replica| replica.as_ref()?.status(write, &removed).or(proved)).collect();
        let is_visible = statuses.contains(&Some(WriteStatus::Visible));
        let is_remembered = !may_forget || is_visible || statuses.contains(&Some(WriteStatus::Superseded));
        let is_proof = case.anomaly.ops.contains(&write.index)
            && (lost.is_none() || statuses.iter().any(Option::is_some));
        if is_proof || (is_remembered && statuses.contains(&Some(WriteStatus::Absent))) {
            found.push(((is_proof, is_visible), ReplicatedWrite { op: write.index, statuses }));
        }
    }

    found.index_sort_by_key(|(priority, write)| Reverse((*priority, write.op)));
    let omitted = found.len().saturating_sub(LISTED_MAX);
    let mut writes: Vec<_> = found.into_iter().take(LISTED_MAX).map(|(_, write)| write).collect();
    writes.index_sort_by_key(|write| write.op);
    Some(Replicas {
        reads: reads.iter().map(|read| read.index).collect(),
        other_nodes,
        writes,
        omitted,
        may_forget,
    })
}

/// Whether the read `details.wrong` is more credible than `details.contradicts`: more final reads agree with it or, on a tie, it
/// lacks fewer writes. False unless both are final reads in `details.replicas`.
pub(super) fn is_more_credible(case: FindingInHistory<'_, '_>, details: &Details) -> bool {
    let [own, other] =
        [details.wrong, details.contradicts].map(|read| credibility(case, details.replicas.as_ref()?, read?));
    other.is_some() && own > other
}

/// Ranks a final read, where greater is more credible: first by how many final reads agree with it, then by how few
/// writes it lacks. `read` is its operation index. `None` if it is not among the reads of `replicas`.
fn credibility(
    case: FindingInHistory<'_, '_>,
    replicas: &Replicas,
    read: u64,
) -> Option<(usize, Reverse<usize>)> {
    let at = replicas.reads.iter().position(|&other| other == read)?;
    let result = |read: u64| case.operation(read)?.result();

    let agreeing = replicas.reads.iter().filter(|&&other| result(other) == result(read));
    let lacked = replicas.writes.iter().filter(|write| write.statuses[at] == Some(WriteStatus::Absent));
    Some((agreeing.count(), Reverse(lacked.count())))
}

/// The final reads of the finding's key, and the names of the nodes that replied that they are not its replicas. If the facts
/// name no reads, each node's last replica read is used, or else the reads that the anomaly cites. `None` if there are none.
fn final_reads<'h>(case: FindingInHistory<'_, 'h>) -> Option<(Vec<Operation<'h>>, Vec<String>)> {
    let replica_reads = case.of_key().filter(|op| op.is_replica_read());
    let last: BTreeMap<&str, Operation<'h>> =
        replica_reads.map(|op| (op.node().unwrap_or("?"), *op)).collect_tree();
    let (others, replicas): (Vec<_>, Vec<_>) =
        last.iter().partition(|(_, op)| op.completion.and_then(Event::error_name) == Some(NOT_A_REPLICA));

    let stated = if let Facts::Eventual(facts) = case.facts { facts.final_reads() } else { &[] };
    let mut reads: Vec<Operation<'h>> = if !stated.is_empty() {
        stated.iter().filter_map(|&read| case.cited(read)).collect()
    } else if last.is_empty() {
        case.story().into_iter().filter(|op| op.f() == "read" && op.outcome() == Outcome::Ok).collect()
    } else {
        replicas.into_iter().map(|(_, op)| *op).collect()
    };

    let is_by_node = reads.first()?.is_replica_read();
    reads.index_sort_by_key(|op| (op.node().filter(|_| is_by_node), op.index));
    Some((reads, others.into_iter().map(|(&node, _)| node.to_owned()).collect()))
}

/// One replica's state, as a successful final read returned it.
#[derive(Debug)]
pub struct ReplicaState<'h> {
    response: &'h Event,
    elements: Option<HashSet<&'h Value>>,
}

impl<'h> ReplicaState<'h> {
    /// `None` unless the read succeeded.
    #[must_use]
    pub fn of(read: &Operation<'h>) -> Option<Self> {
        let response = read.completion.filter(|_| read.outcome() == Outcome::Ok)?;
        Some(Self { response, elements: returned(read).map(|elements| elements.iter().collect()) })
    }

    /// Whether this replica has a write. `None` if the responses do not show that. `removed` has the elements that may
    /// have been removed.
    #[must_use]
    pub fn status(&self, write: &Operation<'_>, removed: &HashSet<&Value>) -> Option<WriteStatus> {
        match (&write.completion?.extra().version, &self.response.extra().version) {
            (Some(Version::Text(dot)), _) => by_clock(dot, self.response),
            (Some(Version::Number(wrote)), Some(Version::Number(held))) => Some(match wrote.cmp(held) {
                Ordering::Less => WriteStatus::Superseded,
                Ordering::Equal => WriteStatus::Visible,
                Ordering::Greater => WriteStatus::Absent,
            }),
            (None, _) if write.f() == "add" => {
                if self.elements.as_ref()?.contains(write.argument()) {
                    Some(WriteStatus::Visible)
                } else {
                    (!removed.contains(write.argument())).then_some(WriteStatus::Absent)
                }
            }
            _ => None,
        }
    }
}

/// Whether a replica has the write with the version `dot`, such as `n1/3:5`. Decides by the version and the clock, such as
/// `{"n1/3": 6}`, in the replica's response `held`. `None` if the dot is malformed or there is no clock.
fn by_clock(dot: &str, held: &Event) -> Option<WriteStatus> {
    let (actor, counter) = dot.rsplit_once(':')?;
    let counter: u64 = counter.parse().ok()?;
    let clock = held.extra().context.as_ref()?.clock()?;
    let shown = held.extra().version.as_ref().and_then(Version::as_str);
    if shown.is_some_and(|versions| versions.split('|').any(|version| version == dot)) {
        return Some(WriteStatus::Visible);
    }
    let covered = clock.iter().any(|(name, covered)| name == actor && *covered >= counter);
    Some(if covered { WriteStatus::Superseded } else { WriteStatus::Absent })
}
