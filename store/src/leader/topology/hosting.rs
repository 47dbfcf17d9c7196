//! Starts and removes this node's replicas as the partition map says.
//!
//! A node stores each map before it acts on it, and never goes back to an older one. Otherwise a restart, which rolls the local
//! catalogue back a little, could delete a replica that the group already counts on.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use futures_util::future::BoxFuture;
use rand::Rng as _;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use crate::bugs::Bug;
use crate::engine::{Engine, GroupRows};
use crate::leader::options::GroupOptions;
use crate::leader::protocol::map::PartitionMap;
use crate::leader::protocol::row_format::{decode, encode};
use crate::leader::protocol::types::{LogId, NodeId};
use crate::leader::protocol::wire::{CATALOGUE, GroupId, group_name};
use crate::leader::raft::log_store::LogStore;
use crate::leader::raft::network::GroupNetwork;
use crate::leader::raft::raft_group::RaftGroup;
use crate::leader::route::Router;
use crate::leader::runtime::NodeContext;
use crate::leader::state_machine::seeding;
use crate::leader::state_machine::state::GroupState;
use crate::member::OWN_GROUP;
use crate::world::World;

/// The name of the [`HostRecord`] among a node's own metadata.
const RECORD: &str = "hosting";

/// How often a node looks for work that no new map announces.
const POLL: Duration = Duration::from_millis(500);

/// What a node stores about its place in the cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct HostRecord {
    pub(crate) me: NodeId,
    /// The newest map that it has acted on.
    pub(crate) map: PartitionMap,
    /// The groups of which it may have data.
    groups: BTreeSet<GroupId>,
    /// The end of the log of each replica that it removed. A later replica of that group stays out of elections that this log
    /// would have decided.
    tombstones: BTreeMap<GroupId, LogId>,
}

impl HostRecord {
    pub(crate) fn new(me: NodeId, map: PartitionMap) -> Self {
        Self { me, groups: map.hosted_by(me), map, tombstones: BTreeMap::new() }
    }

    pub(crate) fn load(engine: &Engine) -> io::Result<Option<Self>> {
        engine.read(OWN_GROUP).meta(RECORD)?.as_deref().map(decode).transpose()
    }

    pub(crate) async fn store(&self, engine: &Engine) -> io::Result<()> {
        let bytes = encode(self)?;
        engine.write(OWN_GROUP, |rows| rows.set_meta(RECORD, Some(&bytes))).await?;
        Ok(engine.checkpoint().await?)
    }
}

/// The background work of one replica. It ends with the replica.
pub(crate) type Duties = Box<dyn Fn(Arc<RaftGroup>) -> BoxFuture<'static, ()> + Send + Sync>;

/// This node's replicas.
pub(crate) struct Hosting {
    world: World,
    engine: Engine,
    router: Arc<Router>,
    options: GroupOptions,
    duties: Duties,
    shutdown: CancellationToken,
    context: Arc<NodeContext>,
    transfers: Arc<AtomicU64>,
    record: HostRecord,
    running: BTreeMap<GroupId, CancellationToken>,
}

impl Hosting {
    pub(crate) fn new(
        (world, engine, shutdown): (World, Engine, CancellationToken),
        router: Arc<Router>,
        options: GroupOptions,
        record: HostRecord,
        duties: Duties,
    ) -> Self {
        let context = NodeContext::new(&world);
        let transfers = Arc::new(AtomicU64::new(world.rng.stream("snapshots").next_u64()));
        let running = BTreeMap::new();
        Self { world, engine, router, options, duties, shutdown, context, transfers, record, running }
    }

    /// Follows the map until the disk fails.
    pub(crate) async fn run(mut self) -> io::Error {
        let router = self.router.clone();
        let mut maps = router.watch_map();
        loop {
            if let Err(error) = self.step().await {
                return error;
            }
            let catalogue = router.member(CATALOGUE);
            let changed = async {
                match &catalogue {
                    Some(catalogue) => catalogue.state().remembered().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                _ = maps.changed() => {}
                () = changed => {}
                // The catalogue's log reaches neither a node that has left nor one that has just joined.
                () = self.world.clock.sleep(POLL) => router.refresh_map().await,
            }
        }
    }

    /// Brings the replicas in line with the newest map.
    pub(crate) async fn step(&mut self) -> io::Result<()> {
        if let Some(catalogue) = self.router.member(CATALOGUE)
            && let Some(map) = catalogue.state().map()?
        {
            self.router.adopt(map);
        }
        let map = self.router.map();
        let wanted = map.hosted_by(self.record.me);
        if map.version > self.record.map.version {
            if wanted.is_empty() && self.record.groups.contains(&CATALOGUE) {
                tracing::info!(
                    "this node has left the cluster and can be stopped; to join again, empty its directory"
                );
            }
            self.record.map = PartitionMap::clone(&map);
            self.record.groups.extend(&wanted);
            self.record.tombstones.retain(|group, _| map.partitions.contains_key(group));
            self.record.store(&self.engine).await?;
        }
        for &group in &wanted {
            if !self.running.contains_key(&group) {
                self.start(group, &map).await?;
            }
        }
        for group in &self.record.groups - &wanted {
            if !self.options.bugs.has(Bug::RemovedReplicaReads) {
                self.remove(group).await?;
            }
        }
        self.router.note_hosted(map.version);
        Ok(())
    }

    async fn start(&mut self, group: GroupId, map: &PartitionMap) -> io::Result<()> {
        let (engine, me) = (&self.engine, self.record.me);
        if !self.record.tombstones.contains_key(&group)
            && !seeding::prepare(&self.world, engine, map, (me, group), self.options.bugs).await?
        {
            return Ok(());
        }
        let state = Arc::new(GroupState::open(engine.clone(), group)?);
        log_recovery(engine, &state);
        let log = LogStore::new(engine.clone(), group);
        let network = GroupNetwork::over(group, self.router.peers.clone(), self.transfers.clone());
        let floor = self.record.tombstones.get(&group).copied();
        let parts = (log, state, network);
        let replica = RaftGroup::start_above(floor, group, me, parts, self.context.clone(), self.options);
        let replica = Arc::new(replica.await?);
        // Each of the founding partitions begins with another leader.
        if let Some(voters) =
            map.replicas(group).map(|replicas| &replicas.voters).filter(|_| map.version == 0)
            && voters.iter().cycle().nth(group.saturating_sub(1) as usize) == Some(&me)
        {
            replica.found(voters.iter().copied()).await?;
        }
        let (stop, duties) = (self.shutdown.child_token(), (self.duties)(replica.clone()));
        self.router.attach(replica);
        self.running.insert(group, stop.clone());
        self.world.spawn.task(Box::pin(async move {
            stop.run_until_cancelled(duties).await;
        }));
        Ok(())
    }

    /// Stops a replica and deletes its data. After a crash, this is repeated.
    async fn remove(&mut self, group: GroupId) -> io::Result<()> {
        if let Some(duties) = self.running.remove(&group) {
            duties.cancel();
        }
        if let Some(replica) = self.router.detach(group) {
            replica.stop().await;
        }
        let last = LogStore::last_id(&self.engine, group)?.max(self.record.tombstones.get(&group).copied());
        self.record.tombstones.extend(last.map(|last| (group, last)));
        self.record.store(&self.engine).await?;
        self.engine.remove_group(group).await?;
        self.record.groups.remove(&group);
        tracing::info!("{}: removed this node's replica", group_name(group));
        Ok(())
    }
}

/// Logs what a group starts from, unless it is new.
fn log_recovery(engine: &Engine, state: &GroupState) {
    let snapshot = state.position().applied.map(|id| id.index);
    let end = engine.log(state.group()).bounds().entries.end;
    let entries = end.saturating_sub(snapshot.map_or(0, |index| index + 1));
    let snapshot = match snapshot {
        Some(index) => format!("snapshot at index {index}"),
        None if entries == 0 => return,
        None => String::from("no snapshot"),
    };
    tracing::info!("{}: recovered ({snapshot}, log entries to replay: {entries})", group_name(state.group()));
}
