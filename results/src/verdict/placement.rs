//! The check `placement`: after healing, every partition is fully replicated on current members, in different zones.
//!
//! A run records the last placement that it saw in `test.json`; the verdict follows from that record alone.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::anomaly::{MISPLACED_REPLICA, UNDER_REPLICATED};
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::finding::Finding;
use growler_checker::finding::facts::run::RunFacts;
use growler_checker::verdict::Report;
use serde::{Deserialize, Serialize};

use super::findings::{run_finding, run_report};
use crate::text::words::seconds;

/// Where the replicas were after healing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct FinalPlacement {
    /// How long growler waited for the placement to settle, ns.
    pub waited_ns: u64,
    /// The nodes that may hold replicas, according to growler.
    pub members: Vec<String>,
    /// The zone of each node that has one.
    pub zones: BTreeMap<String, String>,
    /// The placement that the cluster reported, for each cell. Empty if the cluster reports no placement, or never responded.
    pub cells: Vec<CellPlacement>,
    /// Why the placement could not be read. Null if there was no error.
    pub error: Option<String>,
}

/// The placement of one cell, or of a cluster without cells.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CellPlacement {
    /// The cell's name. Null for a cluster without cells.
    pub cell: Option<String>,
    /// How many replicas each partition should have.
    pub replication_factor: usize,
    /// Whether a join, leave, move or split was in progress or pending.
    pub is_changing: bool,
    /// The nodes that the cluster listed.
    pub nodes: Vec<String>,
    /// Its partitions.
    pub partitions: Vec<PartitionPlacement>,
}

/// A partition and its replicas.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct PartitionPlacement {
    /// Its name.
    pub name: String,
    /// The first and last key hash that the partition covers. The range wraps around if the first is greater. Null if the cluster
    /// reports no range.
    pub range: Option<[u64; 2]>,
    /// The nodes with a full replica.
    pub replicas: Vec<String>,
}

impl FinalPlacement {
    /// Checks that each partition has enough replicas, on members and across zones, that each hash is covered once, and that no
    /// change is pending. Returns the check's name and its report, which is undecided if the placement could not be read.
    #[must_use]
    pub fn report(&self) -> (&'static str, Report) {
        let mut report = run_report(self.cells.iter().flat_map(|cell| self.findings(cell)));
        match &self.error {
            Some(why) => report = Report::undecided(format!("the placement could not be read: {why}")),
            None if self.cells.is_empty() => {
                report.unchecked = Some("the cluster gives no placement".to_owned());
            }
            None => (),
        }
        ("placement", report)
    }

    fn findings(&self, cell: &CellPlacement) -> Vec<Finding> {
        let of_cell = cell.cell.as_ref().map(|name| format!(" of cell {name}")).unwrap_or_default();
        let report = |name, facts, what: String| {
            run_finding(name, facts, format!("{} after healing, {what}", seconds(self.waited_ns)))
        };
        let is_member = |node: &&String| self.members.contains(node);
        // Without cells, use growler's own list of members, so that a cluster cannot pass by forgetting a node.
        let members: BTreeSet<_> = if cell.cell.is_some() { &cell.nodes } else { &self.members }
            .iter()
            .filter(is_member)
            .collect_tree();
        let wanted = cell.replication_factor.min(members.len()).max(1);
        let mut found = Vec::new();
        // Each partition needs enough replicas, all on members, in as many zones as possible.
        for partition in &cell.partitions {
            let name = format!("partition {}{of_cell}", partition.name);
            let (valid, stray): (BTreeSet<_>, BTreeSet<_>) =
                partition.replicas.iter().partition(|node| members.contains(node));
            let (cell, partition) = (|| cell.cell.clone(), partition.name.clone());
            for node in stray {
                let facts = RunFacts::ReplicaOnNonMember {
                    cell: cell(),
                    partition: partition.clone(),
                    node: node.clone(),
                };
                let what = format!("{name} has a replica on {node}, which is not a member");
                found.push(report(MISPLACED_REPLICA, facts, what));
            }
            let replicas: Vec<String> = valid.iter().copied().cloned().collect();
            let on = replicas.join(", ");
            if valid.len() < wanted {
                let facts = RunFacts::TooFewReplicas { cell: cell(), partition, replicas, expected: wanted };
                let what = format!("{name} has {} of {wanted} replicas: [{on}]", valid.len());
                found.push(report(UNDER_REPLICATED, facts, what));
            } else if let (Some(used), Some(available)) = (self.zones_of(&valid), self.zones_of(&members))
                && used < available.min(wanted)
            {
                let facts = RunFacts::TooFewZones { cell: cell(), partition, replicas, used, available };
                let what = format!("the replicas of {name} ({on}) use only {used} of {available} zones");
                found.push(report(MISPLACED_REPLICA, facts, what));
            }
        }
        // The partitions must cover every hash exactly once.
        if let Some((hash, is_overlap)) = coverage_flaw(&cell.partitions) {
            let facts = RunFacts::HashNotCoveredOnce { cell: cell.cell.clone(), hash, is_overlap };
            let partitions = if is_overlap { "two partitions" } else { "no partition" };
            let what = format!("the placement{of_cell} has {partitions} for hash {hash:#x}");
            found.push(report(MISPLACED_REPLICA, facts, what));
        }
        if found.is_empty() && cell.is_changing {
            let facts = RunFacts::PlacementUnsettled { cell: cell.cell.clone() };
            found.push(report(MISPLACED_REPLICA, facts, format!("the placement{of_cell} has not settled")));
        }
        found
    }

    /// The number of zones that these nodes are in. `None` if some node has no zone.
    fn zones_of(&self, nodes: &BTreeSet<&String>) -> Option<usize> {
        let zones: Option<BTreeSet<_>> = nodes.iter().map(|node| self.zones.get(*node)).collect();
        zones.map(|zones| zones.len())
    }
}

/// The first hash that is not covered by exactly one partition, and whether that is an overlap rather than a gap. `None` if there
/// is no such hash, or if some partition has no range.
fn coverage_flaw(partitions: &[PartitionPlacement]) -> Option<(u64, bool)> {
    let mut ranges = Vec::new();
    for partition in partitions {
        match partition.range? {
            [first, last] if first <= last => ranges.push([first, last]),
            [first, last] => ranges.extend([[first, u64::MAX], [0, last]]),
        }
    }
    ranges.sort_unstable();
    let mut next = 0_u128;
    for [first, last] in ranges {
        if u128::from(first) < next {
            return Some((first, true));
        } else if u128::from(first) > next {
            break;
        }
        next = u128::from(last) + 1;
    }
    u64::try_from(next).ok().map(|hash| (hash, false))
}
