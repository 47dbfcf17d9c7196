//! Names from earlier releases, re-exported at their old paths. See CHANGELOG.md.
#![allow(deprecated, reason = "these items refer to each other")]

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{Arc, LazyLock};

use async_trait::async_trait;
use tokio_util::sync::CancellationToken;

use crate::api::{Service, server};
use crate::bugs::{self, Bug, Bugs};
use crate::expression::{Condition, KeyCondition, KeyConditionError, Placeholders, parse_condition};
use crate::item::PrimaryKey;
use crate::leader::member::LeaderMember;
use crate::leader::options::{Options, Reads, Timing};
use crate::leader::protocol::command::{Command, Reply};
use crate::leader::protocol::group::{GroupStatus, NotLeader, ProposeError};
use crate::leader::protocol::types::NodeId;
use crate::leader::raft::raft_group::RaftGroup;
use crate::leader::runtime::{CONTEXT, NodeContext};
use crate::leader::store::LeaderStore;
use crate::member::{Member as _, MemberError, Plan};
use crate::node::{NodeError, SettingError, Style, complete_settings, parse_leader};
use crate::partiql::{Select, StatementError};
use crate::peer::{Link, Links, Secret};
use crate::quorum::member::QuorumMember;
use crate::quorum::membership::Membership;
use crate::quorum::replica::{Limits, Replica, States};
use crate::quorum::store::QuorumStore;
use crate::world::{Stream, World};

/// The old plans have no secret, so all members started from them in this process share one.
static SECRET: LazyLock<Secret> = LazyLock::new(Secret::random);

/// Changes to one item.
#[deprecated(note = "use `growler_store::mutation`")]
pub mod mutation {
    pub use crate::mutation::{Action, Applied, Change, Mutation, MutationRefused, MutationReply, apply};
}

/// The connections to one peer.
#[deprecated(note = "use `peer::Links`")]
pub type PeerLinks = Links;

/// Why a quorum member cannot run.
#[deprecated(note = "use `member::MemberError`")]
pub type QuorumError = MemberError;

/// Parses a `KeyConditionExpression`.
#[deprecated(note = "use `parse_condition` and `KeyCondition::of`")]
pub fn parse_key_condition(
    source: &str,
    placeholders: &mut Placeholders,
) -> Result<KeyCondition, KeyConditionError> {
    KeyCondition::of(parse_condition("KeyConditionExpression", source, placeholders)?)
}

/// Validates store settings.
#[deprecated(note = "use `complete_settings`")]
pub fn check_settings(
    style: Style,
    nodes: usize,
    given: &BTreeMap<String, String>,
) -> Result<(), SettingError> {
    complete_settings(style, nodes, given).map(drop)
}

/// Serves one client connection.
#[deprecated(note = "use `serve`, which limits the number of connections")]
pub async fn serve_connection<S: Stream>(stream: S, service: Arc<Service>, stop: CancellationToken) {
    server::serve_stream(Box::new(stream), service, stop).await;
}

/// Settings of the leader mode.
#[deprecated(note = "use `leader::options::Options`")]
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// The number of partitions.
    pub partitions: u32,
    /// How strongly consistent reads are served.
    pub reads: Reads,
    /// Election and heartbeat intervals.
    pub timing: Timing,
    /// Log entries between snapshots.
    pub snapshot_entries: u64,
}

impl Settings {
    /// Parses settings by name, with defaults for the rest.
    pub fn parse(given: &BTreeMap<String, String>) -> Result<Self, SettingError> {
        let Options { partitions, reads, timing, snapshot_entries, .. } = parse_leader(given)?;
        Ok(Self { partitions, reads, timing, snapshot_entries })
    }
}

/// The configuration of a leader-mode member whose peers run in this process.
#[deprecated(note = "use `member::Plan`")]
#[derive(Clone, Debug)]
pub struct MemberPlan {
    /// The node's name.
    pub name: String,
    /// The names of all nodes.
    pub members: Vec<String>,
    /// The address to listen on for peers.
    pub peer_listen: String,
    /// The settings.
    pub settings: Settings,
    /// The planted bugs.
    pub bugs: Bugs,
}

/// The configuration of a quorum-mode member whose peers run in this process.
#[deprecated(note = "use `member::Plan`")]
#[derive(Clone, Debug)]
pub struct QuorumPlan {
    /// The node's name.
    pub name: String,
    /// The names of all nodes.
    pub members: Vec<String>,
    /// The address to listen on for peers.
    pub peer_listen: String,
    /// The settings.
    pub options: crate::quorum::options::Options,
    /// The planted bugs.
    pub bugs: Bugs,
}

impl From<QuorumPlan> for Plan<crate::quorum::options::Options> {
    fn from(QuorumPlan { name, members, peer_listen, options, bugs }: QuorumPlan) -> Self {
        Self { name, members, peer_listen, secret: SECRET.clone(), options, bugs }
    }
}

/// A running leader-mode member.
#[deprecated(note = "use `leader::member::LeaderMember`")]
pub struct Member(LeaderMember);

impl Member {
    /// Starts the member.
    pub async fn start(plan: MemberPlan, world: World) -> Result<Self, NodeError> {
        let MemberPlan { name, members, peer_listen, settings, bugs } = plan;
        let Settings { partitions, reads, timing, snapshot_entries } = settings;
        let options =
            Options { partitions, reads, timing, snapshot_entries, ..parse_leader(&BTreeMap::new())? };
        let plan = Plan { name, members, peer_listen, secret: SECRET.clone(), options, bugs };
        crate::migration::before_start(&world, &plan.name).await?;
        Ok(Self(LeaderMember::start(plan, world).await?))
    }

    /// The store that it serves.
    pub fn store(&self) -> &LeaderStore {
        &self.0.store
    }

    /// The name of a node.
    pub fn name_of(&self, id: NodeId) -> Option<&str> {
        self.0.name_of(id)
    }

    /// Waits for a fatal error.
    pub async fn failed(&self) -> NodeError {
        self.0.failed().await.into()
    }

    /// Shuts down cleanly.
    pub async fn stop(self) {
        self.0.stop().await;
    }
}

/// One member of a replica group.
#[deprecated(note = "use the methods of `RaftGroup`")]
#[async_trait]
pub trait ReplicaGroup: Send + Sync + 'static {
    /// See [`RaftGroup::propose`].
    async fn propose(&self, command: Command) -> Result<Reply, ProposeError>;
    /// See [`RaftGroup::read_barrier`].
    async fn read_barrier(&self) -> Result<(), NotLeader>;
    /// See [`RaftGroup::confirm`].
    async fn confirm(&self) -> bool;
    /// See [`RaftGroup::transfer`].
    async fn transfer(&self, to: NodeId);
    /// See [`RaftGroup::status`].
    fn status(&self) -> GroupStatus;
}

#[async_trait]
impl ReplicaGroup for RaftGroup {
    async fn propose(&self, command: Command) -> Result<Reply, ProposeError> {
        Self::propose(self, command).await
    }

    async fn read_barrier(&self) -> Result<(), NotLeader> {
        Self::read_barrier(self).await
    }

    async fn confirm(&self) -> bool {
        Self::confirm(self).await
    }

    async fn transfer(&self, to: NodeId) {
        Self::transfer(self, to).await;
    }

    fn status(&self) -> GroupStatus {
        Self::status(self)
    }
}

impl Bugs {
    /// The first enabled bug.
    #[deprecated(note = "several bugs can be enabled; use `has`")]
    pub fn on(self) -> Option<Bug> {
        bugs::catalogue().iter().map(|info| info.bug).find(|bug| self.has(*bug))
    }
}

impl Link {
    /// The peer's name.
    #[deprecated(note = "keep the name passed to `Link::new`")]
    pub fn peer(&self) -> &str {
        &self.peer
    }
}

impl NodeContext {
    /// Runs `f` in this context.
    #[deprecated(note = "use `scope`")]
    pub fn enter<R>(self: Arc<Self>, f: impl FnOnce() -> R) -> R {
        CONTEXT.sync_scope(self, f)
    }
}

impl LeaderStore {
    /// This node's member of each group.
    #[deprecated(note = "use `LeaderMember::groups`")]
    pub fn groups(&self) -> &[Arc<RaftGroup>] {
        &self.groups
    }

    /// The tables that this node knows.
    #[deprecated(note = "use `Member::status`")]
    pub fn known_tables(&self) -> Vec<String> {
        self.tables.known_names()
    }

    /// Finishes interrupted table creations and deletions, for as long as it is polled.
    #[deprecated(note = "`LeaderMember` does this in the background")]
    pub async fn repair_tables(&self) {
        self.tables.repair().await;
    }
}

impl QuorumMember {
    /// The store that it serves.
    #[deprecated(note = "use `Member::backend`")]
    pub fn store(&self) -> &QuorumStore {
        &self.store
    }
}

impl QuorumStore {
    /// The tables that this node knows.
    #[deprecated(note = "use `Member::status`")]
    pub fn known_tables(&self) -> Vec<String> {
        self.node.table_names()
    }

    /// The partitions that this node replicates.
    #[deprecated(note = "use `Member::status`")]
    pub fn owned(&self) -> Vec<String> {
        self.node.cluster.owned()
    }

    /// This node's view of its peers.
    #[deprecated(note = "use `QuorumMember::membership`")]
    pub fn membership(&self) -> &Membership {
        &self.node.cluster.membership
    }

    /// The preference list of a key.
    #[deprecated(note = "use `QuorumMember::owners_of`")]
    pub fn owners_of(&self, key: &PrimaryKey) -> &[String] {
        self.lent.lend(&self.node.cluster.owners_of(key.partition_hash()))
    }

    /// This node's replica.
    #[deprecated(note = "use `QuorumMember::replica`")]
    pub fn replica(&self) -> &Replica {
        &self.node.replica
    }

    /// This node's rows of a table; none if they cannot be read.
    #[deprecated(note = "use `Replica::page`")]
    pub fn rows(&self, table: &str) -> States {
        let id = self.replica().tables(|tables| tables.live(table).map(|entry| entry.id));
        let limits = Limits { forward: true, rows: usize::MAX, bytes: usize::MAX };
        let page =
            id.and_then(|id| self.replica().page(id, &(Bound::Unbounded, Bound::Unbounded), limits).ok());
        page.map(|(rows, _)| rows).unwrap_or_default()
    }
}

impl KeyCondition {
    /// Reads the legacy `KeyConditions` of a query on a table.
    pub fn of_each(
        conditions: impl IntoIterator<Item = (String, Condition)>,
    ) -> Result<Self, KeyConditionError> {
        Self::of_legacy_query(conditions, false)
    }
}

impl Select {
    /// Splits `WHERE` into a key condition and a filter, for keys of one attribute each.
    pub fn by_key(
        &self,
        hash: &str,
        range: Option<&str>,
    ) -> Result<(Option<KeyCondition>, Option<Condition>), StatementError> {
        self.by_key_parts(&[hash], range.as_slice())
    }
}
