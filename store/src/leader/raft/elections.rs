//! Logs a replica's changes of role: candidate, leader, or follower of whom, with the term.

use openraft::ServerState;
use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;

use crate::leader::protocol::types::{NodeId, TypeConfig};
use crate::leader::protocol::wire::{GroupId, group_name};
use crate::world::Seldom;

/// Logs each change until the group stops. Server metrics change with votes and roles only, not with requests.
pub(crate) async fn log(
    group: GroupId,
    mut metrics: WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>,
    name_of: impl Fn(NodeId) -> String,
) {
    let (group, retries) = (group_name(group), Seldom::default());
    let mut logged = None;
    loop {
        let (state, leader, term) = {
            let now = metrics.borrow_and_update();
            (now.state, now.current_leader, now.vote.leader_id.term)
        };
        let name = leader.map(&name_of);
        let role = match (state, name) {
            (ServerState::Leader, _) => Some(String::from("elected leader")),
            (ServerState::Candidate, _) => Some(String::from("candidate")),
            (ServerState::Follower, Some(leader)) => Some(format!("follower of {leader}")),
            (ServerState::Follower, None) => Some(String::from("follower without a leader")),
            (ServerState::Learner | ServerState::Shutdown, _) => None,
        };
        // Elections that keep failing change only the term.
        let is_retry = leader.is_none() && logged.is_some_and(|(was, led, _)| (was, led) == (state, None));
        if let Some(role) = role
            && logged != Some((state, leader, term))
            && (!is_retry || retries.is_due())
        {
            let led = state != ServerState::Leader && matches!(logged, Some((ServerState::Leader, ..)));
            tracing::info!("{group}: {}{role} in term {term}", if led { "stepped down; " } else { "" });
            logged = Some((state, leader, term));
        }
        if metrics.changed().await.is_err() {
            return;
        }
    }
}
