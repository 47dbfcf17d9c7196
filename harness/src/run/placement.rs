//! After faults that move data between nodes, waits for the placement of replicas to settle, and records it.
//!
//! The check `placement` reports `under-replicated` or `misplaced-replica` if the cluster does not settle within 30 s,
//! or `--recovery` if longer. A replica is misplaced if it is on a node that left, or shares a zone needlessly. Key
//! ranges with a gap or an overlap, and a placement that is still changing, are reported under the same name.

use std::time::Duration;

use growler_clock::Moment;
use growler_nemesis::cluster::{Cluster, Placement};
use growler_nemesis::roster::{Roster, Standing};
use growler_results::verdict::{CellPlacement, FinalPlacement, PartitionPlacement};
use tokio::time::sleep;

use crate::clock::nanoseconds;

/// The least time that a placement gets to settle: moving data takes longer than an election.
const SETTLES_WITHIN: Duration = Duration::from_secs(30);
const POLL_EVERY: Duration = Duration::from_millis(250);

/// Polls the placement, and returns the first one that passes the check, or else the one at the deadline: the longer of
/// `recovery` and `SETTLES_WITHIN`. If the cluster reports no placement, returns only its members and zones, at once.
pub(crate) async fn settled(cluster: &dyn Cluster, roster: &Roster, recovery: Duration) -> FinalPlacement {
    let mut record = FinalPlacement {
        members: roster.with(&[Standing::Joining, Standing::Member, Standing::Leaving]),
        zones: cluster.zones(),
        ..FinalPlacement::default()
    };
    let Some(placements) = cluster.placements() else { return record };
    let began = Moment::now();
    loop {
        let is_last = began.elapsed() >= recovery.max(SETTLES_WITHIN);
        (record.cells, record.error) = match placements.placement().await {
            Ok(cells) => (cells.into_iter().map(recorded).collect(), None),
            Err(e) => (Vec::new(), Some(e.to_string())),
        };
        record.waited_ns = nanoseconds(began.elapsed());
        if is_last || (record.error.is_none() && record.report().1.findings.is_empty()) {
            return record;
        }
        sleep(POLL_EVERY).await;
    }
}

fn recorded(placement: Placement) -> CellPlacement {
    let mut cell = CellPlacement::default();
    (cell.cell, cell.nodes) = (placement.cell, placement.nodes);
    (cell.replication_factor, cell.is_changing) = (placement.replication_factor, placement.is_changing);
    for placed in placement.partitions {
        let mut partition = PartitionPlacement::default();
        (partition.name, partition.range, partition.replicas) = (placed.name, placed.range, placed.replicas);
        cell.partitions.push(partition);
    }
    cell
}
