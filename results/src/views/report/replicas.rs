//! A key whose replicas did not converge correctly: their contents side by side, the acknowledged writes that some lack, and
//! the events that led there.
//!
//! The finding names the key's final reads and the writes that they lack. Other writes and the faults come from the history.

mod cells;
mod missing;
mod picture;
mod status;

use growler_checker::anomaly::DIVERGED;
use growler_checker::history::Operation;
use growler_checker::verdict::Anomaly;
use growler_plan::FaultEntry;
use serde::Serialize;

use super::diagram::Subject;
use crate::analysis::finding_context::missed_write;
use crate::text::words::{clipped, join_and, seconds};
use cells::{Cells, ReplicaValue};
use missing::Missing;
use picture::KeyPicture;

/// The template's data for one key: the table of its replicas' final contents, the writes that some lack, and a picture
/// of its history.
#[derive(Debug, Serialize)]
pub(super) struct Replicas {
    /// Whether each replica was read directly.
    asked: bool,
    /// The columns that any response fills.
    columns: Columns,
    rows: Vec<Row>,
    /// The names of the nodes that are not replicas of the key.
    others: String,
    missing: Missing,
    picture: KeyPicture,
    narrow_picture: KeyPicture,
    /// Whether the table of replicas shows all operations of the anomaly, so that they need no separate list.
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
    is_wrong: bool,
}

/// Compares the replicas of the key of the finding `subject`, in a run that lasted `run_ns`. `None` if the finding is not
/// about the final state, or the key has no final reads. `wrong` has the indexes of its wrong responses.
pub(super) fn replicas(subject: Subject<'_>, wrong: &[u64], run_ns: u64) -> Option<Replicas> {
    let Subject { finding, details, contents } = subject;
    let anomaly = &finding.anomaly;
    let compared = details.replicas.as_ref()?;
    let of_key: Vec<_> =
        contents.operations.iter().filter(|op| op.invocation.key == anomaly.key).copied().collect();
    let answers: Vec<_> =
        compared.reads.iter().map(|&read| contents.operation(read).copied()).collect::<Option<_>>()?;
    let missed = missed_write(contents, &finding.facts).map(|write| write.index);
    let missing = missing::missing(anomaly, compared, missed, &of_key, contents.plan.as_ref(), run_ns);
    let starts = missing.first_ns.into_iter().chain(named(anomaly, &of_key).map(Operation::start_ns));
    let since = answers.iter().map(Operation::start_ns).min()?;
    let from = starts.chain([since]).min()?;
    let to = answers.iter().filter_map(Operation::end_ns).max().unwrap_or(since);
    let faults: Vec<&FaultEntry> = contents.faults().filter(|f| f.overlaps(from, to, run_ns)).collect();
    let rows = rows(anomaly, &answers, wrong);
    let held: Vec<ReplicaValue> = rows.iter().map(|row| row.cells.held()).collect();
    let ends = (answers.as_slice(), held.as_slice());
    let draw = |frame| picture::draw(&of_key, ends, wrong, &missing, &faults, (from, to, run_ns), frame);
    Some(Replicas {
        asked: answers.first()?.is_replica_read(),
        columns: Columns {
            version: rows.iter().any(|row| row.cells.version.is_some()),
            context: rows.iter().any(|row| row.cells.context.is_some()),
            timestamp: rows.iter().any(|row| row.cells.timestamp.is_some()),
            siblings: rows.iter().any(|row| row.cells.siblings.is_some()),
        },
        rows,
        others: join_and(&compared.other_nodes.iter().map(|node| clipped(node)).collect::<Vec<_>>(), "and"),
        tells_all: anomaly.kind == DIVERGED,
        picture: draw(picture::WIDE),
        narrow_picture: draw(picture::NARROW),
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

fn rows(anomaly: &Anomaly, answers: &[Operation<'_>], wrong: &[u64]) -> Vec<Row> {
    let cells = cells::side_by_side(answers);
    let row = |(op, cells): (&Operation<'_>, Cells)| Row {
        node: clipped(&cells::source(op)),
        cells,
        read: seconds(op.last_event_ns()),
        index: op.invocation.index,
        is_wrong: wrong.contains(&op.index),
        proof: anomaly.ops.contains(&op.invocation.index),
    };
    answers.iter().zip(cells).map(row).collect()
}
