//! A key whose replicas did not converge correctly: their contents side by side, the acknowledged writes that some lack, and
//! the events that led there.
//!
//! The finding's facts name the key's final reads. The earlier writes and the faults come from the history. This module does
//! no checking: it does not decide which replica is right, and calls a write missing only if the responses show that
//! ([`missing`]).

mod cells;
mod missing;
mod picture;

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::anomaly::DIVERGED;
use growler_checker::finding::Facts;
use growler_checker::history::{Event, Operation, Outcome};
use growler_checker::internal::IndexSort;
use growler_checker::internal::Op;
use growler_checker::verdict::Anomaly;
use serde::Serialize;

use super::diagram::Subject;
use crate::plan::FaultEntry;
use crate::text::words::{clipped, join_and, seconds};
use cells::{Cells, ReplicaValue};
use missing::Missing;
use picture::KeyPicture;

/// The error of a node that is not a replica of the key.
const NOT_A_REPLICA: &str = "not-a-replica";

/// The checks whose anomalies are about a key's final state.
const CHECKS: [&str; 2] = ["convergence", "resurrection"];

/// What the template shows of one key.
#[derive(Debug, Serialize)]
pub(super) struct Replicas {
    /// Whether each replica was read directly.
    asked: bool,
    /// The columns that any response fills.
    columns: Columns,
    rows: Vec<Row>,
    /// Nodes that are not replicas of the key.
    others: String,
    missing: Missing,
    picture: KeyPicture,
    /// Whether the operations of the anomaly are all in the table of replicas.
    pub(super) tells_all: bool,
    /// When the first operation that is shown began.
    pub(super) since_ns: u64,
}

#[derive(Debug, Default, Serialize)]
struct Columns {
    version: bool,
    context: bool,
    timestamp: bool,
    siblings: bool,
}

/// One replica, or one ordinary read of an unknown replica.
#[derive(Debug, Serialize)]
struct Row {
    node: String,
    cells: Cells,
    read: String,
    index: u64,
    /// Whether this response is part of the proof.
    proof: bool,
}

/// The reads that show the key's final state.
struct FinalReads<'a> {
    asked: bool,
    /// Sorted by node for replica reads, and otherwise in the history's order.
    all: Vec<Operation<'a>>,
    others: BTreeSet<&'a str>,
}

/// The replicas of an anomaly's key. `None` if it is not about the final state, or the key has no final reads.
pub(super) fn replicas(subject: Subject<'_>, run_ns: u64) -> Option<Replicas> {
    let Subject { check, anomaly, facts, contents } = subject;
    if !CHECKS.contains(&check) {
        return None;
    }
    let final_reads = if let Facts::Eventual(facts) = facts { facts.final_reads() } else { &[] };
    let of_key: Vec<_> =
        contents.operations.iter().filter(|op| op.invocation.key == anomaly.key).copied().collect();
    let answers = answers(anomaly, final_reads, &of_key)?;
    let missing = missing::missing(anomaly, &of_key, &answers.all, contents.plan.as_ref(), run_ns);
    let told = missing.first_ns().into_iter().chain(named(anomaly, &of_key).map(Operation::start_ns));
    let since = answers.all.iter().map(Operation::start_ns).min()?;
    let from = told.chain([since]).min()?;
    let to = answers.all.iter().filter_map(Operation::end_ns).max().unwrap_or(since);
    let faults: Vec<&FaultEntry> = contents.faults().filter(|f| f.overlaps(from, to, run_ns)).collect();
    let rows = rows(anomaly, &answers);
    let held: Vec<ReplicaValue> = rows.iter().map(|row| row.cells.held()).collect();
    let ends = (answers.all.as_slice(), held.as_slice());
    Some(Replicas {
        asked: answers.asked,
        columns: Columns {
            version: rows.iter().any(|row| row.cells.version.is_some()),
            context: rows.iter().any(|row| row.cells.context.is_some()),
            timestamp: rows.iter().any(|row| row.cells.timestamp.is_some()),
            siblings: rows.iter().any(|row| row.cells.siblings.is_some()),
        },
        rows,
        others: join_and(&answers.others.iter().map(|node| clipped(node)).collect::<Vec<_>>(), "and"),
        tells_all: anomaly.kind == DIVERGED,
        picture: picture::draw(&of_key, ends, &missing, &faults, (from, to), run_ns),
        missing,
        since_ns: from,
    })
}

/// The key's operations that are part of the proof.
fn named<'o, 'a>(
    anomaly: &'o Anomaly,
    of_key: &'o [Operation<'a>],
) -> impl Iterator<Item = &'o Operation<'a>> {
    of_key.iter().filter(|op| anomaly.ops.contains(&op.invocation.index))
}

/// The final reads. If the facts name none, as for some findings of earlier releases, these are each node's last replica
/// read, or else the reads that the anomaly names.
fn answers<'a>(anomaly: &Anomaly, final_reads: &[Op], of_key: &[Operation<'a>]) -> Option<FinalReads<'a>> {
    let replica_reads = of_key.iter().filter(|op| op.is_replica_read());
    let last: BTreeMap<&str, &Operation<'a>> =
        replica_reads.map(|op| (op.node().unwrap_or("?"), op)).collect();
    let is_other = |op: &Operation<'_>| op.completion.and_then(Event::error_name) == Some(NOT_A_REPLICA);
    let others = last.iter().filter(|(_, op)| is_other(op)).map(|(node, _)| *node).collect();
    let mut all: Vec<Operation<'a>> = if !final_reads.is_empty() {
        of_key.iter().filter(|op| final_reads.contains(&Op::from(*op))).copied().collect()
    } else if last.is_empty() {
        let is_named =
            |op: &&Operation<'_>| anomaly.ops.contains(&op.index) || anomaly.context.contains(&op.index);
        of_key
            .iter()
            .filter(is_named)
            .filter(|op| op.f() == "read" && op.outcome() == Outcome::Ok)
            .copied()
            .collect()
    } else {
        last.into_values().filter(|op| !is_other(op)).copied().collect()
    };
    let asked = all.first()?.is_replica_read();
    all.index_sort_by_key(|op| op.node().filter(|_| asked));
    Some(FinalReads { asked, all, others })
}

fn rows(anomaly: &Anomaly, answers: &FinalReads<'_>) -> Vec<Row> {
    let cells = cells::side_by_side(&answers.all);
    let row = |(op, cells): (&Operation<'_>, Cells)| Row {
        node: clipped(&cells::source(op)),
        cells,
        read: seconds(op.end_ns().unwrap_or(op.start_ns())),
        index: op.invocation.index,
        proof: anomaly.ops.contains(&op.invocation.index),
    };
    answers.all.iter().zip(cells).map(row).collect()
}
