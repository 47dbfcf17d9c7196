//! Plans in which the cluster grows into its spares and then shrinks.
//!
//! The changes are spread over the main phase, independently of the episodes, so that other faults overlap some of them.
//!
//! `membership` adds every spare node, and then removes one node fewer than it added. `membership` and `replace` do not
//! work with `corrupt` or in `growler watch`.

use std::collections::BTreeMap;

use growler_plan::{Change, FaultEntry, NodeName, Plan};
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use super::{PlanError, PlanRequest, schedule};
use crate::cluster::{Cluster, Membership};
use crate::fault::registry::kinds::MEMBERSHIP;

/// The random stream of these choices, separate from the rest of the plan.
const STREAM: u64 = 2;

impl PlanRequest {
    /// As [`Self::random_plan`], for a request whose nodes are the founders of `cluster`. With the kind `membership`, every spare
    /// joins, and then one node fewer leaves (but at least one), a founder first. A short main phase has fewer changes.
    /// Other faults target the nodes that are planned to be members at their time.
    ///
    /// # Errors
    /// As [`Self::random_plan`], and when no node can join or leave.
    pub fn random_plan_for(&self, cluster: &dyn Cluster) -> Result<Plan, PlanError> {
        if !self.kinds.iter().any(|kind| kind == MEMBERSHIP.name) {
            return self.random_plan();
        }
        let changes = changes(self, cluster)?;
        let mut others = self.clone();
        others.kinds.retain(|kind| kind != MEMBERSHIP.name);
        let mut plan = schedule::random(&others, |window| members(&self.nodes, &changes, window))?;
        plan.faults.extend(changes);
        plan.faults.sort_by_key(|fault| fault.planned);
        Ok(plan)
    }
}

fn changes(request: &PlanRequest, cluster: &dyn Cluster) -> Result<Vec<FaultEntry>, PlanError> {
    let mut rng = ChaCha8Rng::seed_from_u64(request.seed);
    rng.set_stream(STREAM);
    let (window, [start, end]) = (request.min_window_ns.max(1_000_000), request.window);
    let length = end.saturating_sub(start);
    let room = (length / window) as usize;
    if room == 0 {
        return Err(PlanError::too_short(MEMBERSHIP.name.to_owned(), length, window));
    }
    let mut joins = cluster.spares();
    joins.truncate(room.div_ceil(2));
    let wanted = joins.len().saturating_sub(1).max(1).min(room - joins.len());
    let leaves = leavers(&request.nodes, &joins, wanted, cluster, &mut rng);
    let all = joins.iter().map(|node| ("join", node)).chain(leaves.iter().map(|node| ("leave", node)));
    let count = (joins.len() + leaves.len()) as u64;
    if count == 0 {
        let (needed, nodes) = (minimum(cluster) + 1, request.nodes.len());
        return Err(PlanError::TooFewNodes { recipe: MEMBERSHIP.name, needed, nodes });
    }
    let slot = length / count;
    let plan_change = |((change, node), index): ((&str, &NodeName), u64)| {
        // Early in its slot, since a change may outlast its window.
        let begin = start + index * slot + rng.random_range(0..=(slot - window) / 2);
        FaultEntry {
            fault: MEMBERSHIP.name.to_owned(),
            targets: vec![node.clone()],
            detail: json!({ "change": change }),
            planned: Some([begin, begin + window]),
            ..FaultEntry::default()
        }
    };
    Ok(all.zip(0..).map(plan_change).collect())
}

fn minimum(cluster: &dyn Cluster) -> usize {
    cluster.membership().map_or(1, Membership::minimum)
}

/// Up to `wanted` nodes that can leave in this order. No cell falls below the minimum, and no zone loses its last node
/// while another has two.
fn leavers(
    founders: &[NodeName],
    joins: &[NodeName],
    wanted: usize,
    cluster: &dyn Cluster,
    rng: &mut ChaCha8Rng,
) -> Vec<NodeName> {
    let (cells, zones) = (cluster.cells(), cluster.zones());
    let (mut members, mut leavers) = ([founders, joins].concat(), Vec::new());
    members.shuffle(rng);
    while leavers.len() < wanted {
        let alike = |node: &NodeName, labels: &BTreeMap<NodeName, String>| {
            let is_alike = |other: &&NodeName| {
                cells.get(*other) == cells.get(node) && labels.get(*other) == labels.get(node)
            };
            members.iter().filter(is_alike).count()
        };
        let may_leave = (0..members.len()).filter(|at| alike(&members[*at], &cells) > minimum(cluster));
        let rank = |at: &usize| {
            let node = &members[*at];
            (alike(node, &zones) > 1, leavers.is_empty() && founders.contains(node))
        };
        let Some(at) = may_leave.max_by_key(rank) else { break };
        leavers.push(members.remove(at));
    }
    leavers
}

/// The nodes that are planned to be members at some time in this window.
fn members(founders: &[NodeName], changes: &[FaultEntry], [begin, end]: [u64; 2]) -> Vec<NodeName> {
    let mut members = founders.to_vec();
    for change in changes {
        if change.facts().change == Some(Change::Join) {
            members.extend(change.targets.iter().filter(|_| change.due()[0] < end).cloned());
        } else if change.due()[1] <= begin {
            members.retain(|node| !change.targets.contains(node));
        }
    }
    members
}
