//! A replica group on openraft.
//!
//! **Writes.** openraft rejects a proposal with `ForwardToLeader` only before it assigns it a log index. A later loss is
//! reported as `LogEntryDiscarded`, or not at all. So the first is [`ProposeError::NotLeader`], and every other error is
//! `Unknown`.
//!
//! **Reads by index** (`reads=index`): a round of heartbeats that begins after the read arrived must
//! be acknowledged by a quorum; reads that arrive while a round is under way share the next one.
//! Then the state must have reached the commit position of that moment (Ongaro's dissertation, §6.4).
//!
//! **Reads by lease** (`reads=lease`): a quorum acknowledged a heartbeat that was sent less than
//! [`Timing::read_lease`](crate::leader::options::Timing::read_lease) ago on this node's monotonic clock. A follower grants no vote within an
//! election timeout of hearing from the leader, so nobody else leads meanwhile; the lease is shorter
//! than that timeout by more than two clocks drift apart at ±5 %. The check is made again after the
//! value was read ([`RaftGroup::confirm`]), so that a pause in between shows.
//!
//! **After a restart** a node does not know when it last heard from a leader. So it neither grants nor requests votes until
//! an election timeout has passed.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{Fatal, LinearizableReadError, RaftError};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, Precondition, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::storage::RaftLogStorage;
use openraft::{EmptyNode, EntryPayload, LinearizerOption, LogIdOptionExt, Membership, Raft, ServerState};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::compaction::Compactor;
use super::elections;
use super::network::GroupNetwork;
use super::planted_bugs::Planted;
use super::propose::{RaftHandle, not_leader, propose};
use crate::bugs::Bug;
use crate::compile_time::collect_tree::CollectTree;
use crate::engine::GroupWal;
use crate::item::Item;
use crate::item::key::PrimaryKey;
use crate::leader::options::{GroupOptions, Reads};
use crate::leader::protocol::command::{Command, Reply, TableId};
use crate::leader::protocol::control::Control;
use crate::leader::protocol::group::{GroupStatus, NotLeader, ProposeError, Role};
use crate::leader::protocol::log_encoding::control_command;
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::reconfiguration::{GroupReport, Members};
use crate::leader::protocol::types::{LogId, NodeId, SnapshotMeta, TypeConfig, Vote};
use crate::leader::protocol::wire::GroupId;
use crate::leader::runtime::NodeContext;
use crate::leader::state_machine::machine::{Machine, SnapshotContent};
use crate::leader::state_machine::state::{GroupState, NoSuchTable};
use crate::mutation::MutationReply;
use crate::world::{Clock, Mono};

/// One node's member of a replica group.
pub struct RaftGroup {
    id: GroupId,
    raft: RaftHandle,
    state: Arc<GroupState>,
    context: Arc<NodeContext>,
    clock: Arc<dyn Clock>,
    options: GroupOptions,
    votes_from: Mono,
    /// The end of the log of an earlier replica of this group on this node.
    floor: Option<LogId>,
    planted: Option<Arc<Planted>>,
    log: GroupWal,
    /// Ends the [`Compactor`], at a stop or a drop.
    compaction: DropGuard,
}

/// A consensus request was not served.
#[derive(Debug, thiserror::Error)]
pub enum NotServed {
    /// The node restarted a moment ago and may not vote yet.
    #[error("this node restarted and does not vote yet")]
    TooEarly,
    /// The group has stopped.
    #[error("the group has stopped: {0}")]
    Stopped(String),
}

impl From<Fatal<TypeConfig>> for NotServed {
    fn from(error: Fatal<TypeConfig>) -> Self {
        Self::Stopped(error.to_string())
    }
}

impl From<RaftError<TypeConfig>> for NotServed {
    fn from(error: RaftError<TypeConfig>) -> Self {
        Self::Stopped(error.to_string())
    }
}

impl RaftGroup {
    /// Starts this node's member of a group from its log and state.
    ///
    /// # Errors
    /// The log or the state cannot be read, or they contradict each other.
    pub async fn start(
        id: GroupId,
        me: NodeId,
        log: impl RaftLogStorage<TypeConfig>,
        state: Arc<GroupState>,
        network: GroupNetwork,
        context: Arc<NodeContext>,
        options: GroupOptions,
    ) -> io::Result<Self> {
        Self::start_above(None, id, me, (log, state, network), context, options).await
    }

    /// The same for a node that once deleted a replica whose log ended at `floor`. It votes as if it still had that log, and
    /// stands for no election until it has caught up.
    pub(crate) async fn start_above(
        floor: Option<LogId>,
        id: GroupId,
        me: NodeId,
        (mut log, state, network): (impl RaftLogStorage<TypeConfig>, Arc<GroupState>, GroupNetwork),
        context: Arc<NodeContext>,
        options: GroupOptions,
    ) -> io::Result<Self> {
        let clock = context.clock();
        let config = options.timing.config(id, me, &options).validate().map_err(io::Error::other)?;
        let committed = log.read_committed().await?;
        let machine = Machine::new(state.clone(), options.bugs, committed);
        let raft = context
            .boxed_scope(Raft::new(me, Arc::new(config), network.clone(), log, machine))
            .await
            .map(RaftHandle::new)
            .map_err(io::Error::other)?;
        let restarted =
            context.boxed_scope(raft.with_raft_state(|state| state.vote_ref().leader_id.term > 0)).await;
        let wait = if restarted.map_err(io::Error::other)? {
            options.timing.wait_after_restart()
        } else {
            Duration::ZERO
        };
        let compactor = Compactor {
            raft: raft.clone(),
            state: state.clone(),
            retention: network.retention.clone(),
            clock: clock.clone(),
            kept_entries: options.snapshot_entries / 2,
        };
        let stop = CancellationToken::new();
        let (log, compaction) = (state.log(), stop.clone().drop_guard());
        context.clone().spawn(async move {
            stop.run_until_cancelled(compactor.run()).await;
        });
        let planted = Planted::new(options, &raft, state.clone(), network, &context);
        let votes_from = clock.now() + wait;
        let group =
            Self { id, raft, state, context, clock, options, votes_from, floor, planted, log, compaction };
        group.enter_elections_later();
        Ok(group)
    }

    /// Stands for elections once the wait after a restart is over.
    fn enter_elections_later(&self) {
        let (raft, wait) = (self.raft.clone(), self.clock.sleep_until(self.votes_from));
        let floor = self.floor;
        if self.clock.now() >= self.votes_from && floor.is_none() {
            raft.runtime_config().elect(true);
        } else {
            self.context.clone().spawn(async move {
                wait.await;
                let mut metrics = raft.metrics();
                while metrics.borrow_watched().last_applied < floor {
                    if metrics.changed().await.is_err() {
                        return;
                    }
                }
                raft.runtime_config().elect(true);
            });
        }
    }

    /// Founds the group with these members, unless it exists. One member alone must do it, once.
    pub async fn found(&self, members: impl IntoIterator<Item = NodeId>) -> io::Result<()> {
        let members: BTreeMap<NodeId, EmptyNode> =
            members.into_iter().map(|id| (id, EmptyNode {})).collect_tree();
        let found = async {
            if self.raft.is_initialized().await.map_err(io::Error::other)? {
                return Ok(());
            }
            match self.raft.initialize(members).await {
                // It exists already: a peer's vote or entries came first.
                Ok(()) | Err(RaftError::APIError(_)) => Ok(()),
                Err(RaftError::Fatal(error)) => Err(io::Error::other(error)),
            }
        };
        self.context.boxed_scope(found).await
    }

    /// Logs this member's changes of role, for as long as it is polled.
    pub(crate) async fn log_elections(&self, name_of: impl Fn(NodeId) -> String) {
        elections::log(self.id, self.raft.server_metrics(), name_of).await;
    }

    #[must_use]
    pub fn id(&self) -> GroupId {
        self.id
    }

    /// The node that this member is on.
    #[must_use]
    pub fn member(&self) -> NodeId {
        *self.raft.node_id()
    }

    /// Why the group has stopped, when it has.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.raft.metrics().borrow_watched().running_state.as_ref().err().map(ToString::to_string)
    }

    #[must_use]
    pub fn state(&self) -> &Arc<GroupState> {
        &self.state
    }

    pub fn item(&self, table: TableId, key: &PrimaryKey) -> io::Result<Result<Option<Item>, NoSuchTable>> {
        if let Some(item) = self.planted.as_ref().and_then(|planted| planted.item_alone(table, key)) {
            return Ok(Ok(item));
        }
        self.state.item(table, key)
    }

    /// Ends this member. Its log and state stay.
    pub async fn stop(&self) {
        self.compaction.token().cancel();
        if let Err(error) = self.context.boxed_scope(self.raft.shutdown()).await {
            tracing::warn!(group = self.id, %error, "a replica group did not stop cleanly");
        }
    }

    /// Serves entries or a heartbeat of a leader.
    pub async fn append(
        &self,
        rpc: AppendEntriesRequest<TypeConfig>,
    ) -> Result<AppendEntriesResponse<TypeConfig>, NotServed> {
        if !rpc.entries.is_empty() && self.log.is_over_hard_limit() {
            self.apply_committed().await;
        }
        Ok(self.context.boxed_scope(self.raft.append_entries(rpc)).await?)
    }

    /// Waits until what is committed now is applied. Only applied entries can be purged, and a leader does not wait for that.
    async fn apply_committed(&self) {
        let mut metrics = self.raft.metrics();
        let committed = metrics.borrow_watched().local_committed;
        while metrics.borrow_watched().last_applied < committed {
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }

    /// Serves a candidate's request for a vote.
    pub async fn vote(&self, rpc: VoteRequest<TypeConfig>) -> Result<VoteResponse<TypeConfig>, NotServed> {
        self.may_vote(&rpc)?;
        Ok(self.context.boxed_scope(self.raft.vote(rpc)).await?)
    }

    /// Serves a pre-vote.
    pub(crate) async fn pre_vote(
        &self,
        rpc: VoteRequest<TypeConfig>,
    ) -> Result<VoteResponse<TypeConfig>, NotServed> {
        self.may_vote(&rpc)?;
        Ok(self.context.boxed_scope(self.raft.pre_vote(rpc)).await?)
    }

    /// Serves a leadership transfer.
    pub(crate) async fn transferred(
        &self,
        rpc: TransferLeaderRequest<TypeConfig>,
    ) -> Result<TransferLeaderResponse<TypeConfig>, NotServed> {
        Ok(self.context.boxed_scope(self.raft.handle_transfer_leader(rpc)).await?)
    }

    /// Installs a leader's snapshot.
    pub async fn install(
        &self,
        vote: Vote,
        meta: SnapshotMeta,
        chunks: Vec<Bytes>,
    ) -> Result<SnapshotResponse<TypeConfig>, NotServed> {
        self.install_content(vote, meta, SnapshotContent::Received(chunks)).await
    }

    pub(crate) async fn install_content(
        &self,
        vote: Vote,
        meta: SnapshotMeta,
        snapshot: SnapshotContent,
    ) -> Result<SnapshotResponse<TypeConfig>, NotServed> {
        let snapshot = openraft::alias::SnapshotOf::<TypeConfig, _> { meta, snapshot };
        Ok(self.context.boxed_scope(self.raft.install_full_snapshot(vote, snapshot)).await?)
    }

    fn may_vote(&self, rpc: &VoteRequest<TypeConfig>) -> Result<(), NotServed> {
        if self.clock.now() < self.votes_from || rpc.last_log_id < self.floor {
            Err(NotServed::TooEarly)
        } else {
            Ok(())
        }
    }

    /// Planted bug `image-read-apart`: reads the old image of an unconditional write before it is logged.
    fn image_read_apart(&self, command: &Command) -> Option<Option<Item>> {
        let Command::Write { table, mutation, .. } = command else { return None };
        let is_on = self.options.bugs.has(Bug::ImageReadApart) && mutation.condition.is_none();
        is_on.then(|| self.state.item(*table, &mutation.key).ok()?.ok()).flatten()
    }

    fn quorum_age(&self) -> LinearizerOption {
        match self.options.reads {
            Reads::Index => LinearizerOption::new(Some(Duration::ZERO), true),
            Reads::Lease => LinearizerOption::new(Some(self.options.timing.read_lease()), true),
        }
    }

    /// Puts a command into the log and waits until it is committed and applied here.
    ///
    /// The command is proposed at most once. Dropping the future leaves its outcome unknown. Only [`NotLeader`] allows a
    /// retry.
    pub async fn propose(&self, command: Command) -> Result<Outcome, ProposeError> {
        let image = self.image_read_apart(&command);
        let reply = match &self.planted {
            Some(planted) => Box::pin(planted.propose(command)).await?,
            None => propose(&self.raft, &self.context, command).await?,
        };
        Ok(match (reply, image) {
            (Outcome::Applied(Reply::Written(Ok(reply))), Some(old)) => {
                Outcome::Applied(Reply::Written(Ok(MutationReply { old, ..reply })))
            }
            (reply, _) => reply,
        })
    }

    /// The same for a control, which no planted bug affects.
    pub(crate) async fn propose_control(&self, control: &Control) -> Result<Outcome, ProposeError> {
        let unknown = |error: io::Error| ProposeError::Unknown(error.to_string());
        let command = control_command(control).map_err(unknown)?;
        propose(&self.raft, &self.context, command).await
    }

    /// Waits until this node's state has every command that was acknowledged before the call, and
    /// this node was the leader meanwhile. After it, read, then ask [`confirm`](Self::confirm).
    pub async fn read_barrier(&self) -> Result<(), NotLeader> {
        if self.planted.as_ref().is_some_and(|planted| planted.reads_anyway()) {
            return Ok(());
        }
        let barrier = async {
            let linearizer =
                self.raft.get_read_linearizer(self.quorum_age()).await.map_err(|error| match error {
                    RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => {
                        not_leader(&forward)
                    }
                    RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) | RaftError::Fatal(_) => {
                        NotLeader { hint: None }
                    }
                })?;
            linearizer.await_ready(&self.raft).await.map_err(|_| NotLeader { hint: None })?;
            Ok(())
        };
        self.context.boxed_scope(barrier).await
    }

    /// Whether what was read since [`read_barrier`](Self::read_barrier) may be returned.
    pub async fn confirm(&self) -> bool {
        if self.options.reads == Reads::Index {
            return true;
        }
        if self.planted.as_ref().is_some_and(|planted| planted.reads_anyway()) {
            return true;
        }
        let lease = self.quorum_age().with_wait_timeout(Duration::ZERO);
        self.context.boxed_scope(self.raft.get_read_linearizer(lease)).await.is_ok()
    }

    /// Asks another member to take over, if this node leads. The transfer may fail.
    pub async fn transfer(&self, to: NodeId) {
        if let Err(error) = self.context.boxed_scope(self.raft.trigger().transfer_leader(to)).await {
            tracing::debug!(group = self.id, %error, "leadership was not handed over");
        }
    }

    /// The membership that this replica has applied, and the entry that set it.
    pub(crate) fn members(&self) -> (Members, Option<LogId>) {
        let stored = self.state.position().membership;
        let configs = stored.membership().get_joint_config().clone();
        (Members { configs, nodes: stored.nodes().map(|(node, _)| *node).collect() }, *stored.log_id())
    }

    /// The group's membership and progress, if this node leads it.
    pub(crate) fn report(&self) -> Option<GroupReport> {
        let (members, since) = self.members();
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let matched = metrics.replication.as_ref().filter(|_| metrics.state == ServerState::Leader)?;
        let matched = matched.iter().filter_map(|(node, last)| Some((*node, last.index()?))).collect_tree();
        let (term, committed) = (metrics.current_term, metrics.local_committed.index().unwrap_or(0));
        Some(GroupReport { leader: self.member(), term, members, since, committed, matched })
    }

    /// Replaces the membership that was set at `since`. openraft rejects a change whose quorums need not overlap.
    pub(crate) async fn reconfigure(&self, since: Option<LogId>, members: Members) {
        let membership = Membership::new_with_defaults(members.configs, members.nodes);
        let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: since };
        let change = self.raft.append_membership(membership, EntryPayload::Blank, [unchanged]);
        if let Err(error) = self.context.boxed_scope(change).await {
            tracing::debug!(group = self.id, %error, "the membership was not changed");
        }
    }

    /// Stands for election now, if a majority would vote for it.
    pub(crate) async fn campaign(&self) {
        if let Err(error) = self.context.boxed_scope(self.raft.trigger().elect(true)).await {
            tracing::debug!(group = self.id, %error, "no election was called");
        }
    }

    #[must_use]
    pub fn status(&self) -> GroupStatus {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let role = match (&metrics.running_state, metrics.state) {
            (Err(_), _) | (_, ServerState::Shutdown) => Role::Stopped,
            (_, ServerState::Leader) => Role::Leader,
            (_, ServerState::Follower) => Role::Follower,
            (_, ServerState::Candidate) => Role::Candidate,
            (_, ServerState::Learner) => Role::Learner,
        };
        GroupStatus {
            role,
            leader: metrics.current_leader,
            term: metrics.current_term,
            last_log: metrics.last_log_index,
            committed: metrics.local_committed.index(),
            applied: metrics.last_applied.index(),
            snapshot: metrics.snapshot.index(),
        }
    }
}
