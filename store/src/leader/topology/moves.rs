//! What each node does for the reconciler: it reports on the groups that it leads, and takes steps in them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use serde::{Deserialize, Serialize};

use crate::bugs::Bug;
use crate::compile_time::collect_tree::CollectTree;
use crate::leader::protocol::command::Command;
use crate::leader::protocol::control::Logged;
use crate::leader::protocol::log_encoding::logged;
use crate::leader::protocol::reconfiguration::{GroupReport, Step};
use crate::leader::protocol::types::{LogId, TypeConfig};
use crate::leader::protocol::wire::GroupId;
use crate::leader::route::Router;

/// How long a leader may take to confirm that it leads, or to commit a step.
pub(crate) const STEP_WITHIN: Duration = Duration::from_millis(400);

/// What a node tells the reconciler.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeReport {
    /// The version of the map that its replicas follow.
    pub(crate) hosted: u64,
    pub(crate) led: BTreeMap<GroupId, GroupReport>,
}

/// The reports on the `moving` groups are linearizable; the others may be stale.
pub(crate) async fn report(router: &Router, moving: &BTreeSet<GroupId>) -> NodeReport {
    let reports = router.groups().into_iter().map(async |replica| {
        if moving.contains(&replica.id()) && router.leads(replica.id()) {
            router.within(STEP_WITHIN, replica.read_barrier()).await?.ok()?;
        } else if moving.contains(&replica.id()) {
            return None;
        }
        Some((replica.id(), replica.report()?))
    });
    let reports: Vec<_> = reports.collect();
    NodeReport { led: join_all(reports).await.into_iter().flatten().collect_tree(), hosted: router.hosted() }
}

/// Takes a step, if the group's membership is still the one set at `since`. The next report shows what came of it.
pub(crate) async fn take_step(router: &Router, group: GroupId, since: Option<LogId>, step: Step) {
    let Some(replica) = router.member(group) else { return };
    match step {
        Step::Change(members) => drop(router.within(STEP_WITHIN, replica.reconfigure(since, members)).await),
        Step::HandOver(heir) if replica.report().is_some_and(|report| report.since == since) => {
            replica.transfer(heir).await;
        }
        Step::HandOver(_) => {}
    }
}

/// Planted bug `catch-up-skipped`: a new replica assumes that its copy has the writes that it is sent during the move.
pub(crate) fn skip_catch_up(router: &Router, group: GroupId, rpc: &mut AppendEntriesRequest<TypeConfig>) {
    if router.bugs.has(Bug::CatchUpSkipped)
        && router.map().replicas(group).is_some_and(|replicas| !replicas.voters.contains(&router.me))
    {
        for entry in &mut rpc.entries {
            if let EntryPayload::Normal(command) = &entry.payload
                && let Logged::Command(Command::Write { .. }, _) = logged(command.clone())
            {
                entry.payload = EntryPayload::Blank;
            }
        }
    }
}
