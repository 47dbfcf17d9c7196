//! One node's part in a cluster of the leader style: its member of every group, and what finds the others' leaders.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use rand::Rng as _;
use serde_json::{Map, Value, json};

use super::coordinator::Coordinator;
use super::expiry::Expiry;
use super::feeder::Feeder;
use super::group::Role;
use super::log_store::LogStore;
use super::network::GroupNetwork;
use super::options::{GroupOptions, Options};
use super::raft_group::RaftGroup;
use super::route::Router;
use super::runtime::NodeContext;
use super::service::PeerService;
use super::state::GroupState;
use super::store::LeaderStore;
use super::tables::Tables;
use super::types::NodeId;
use super::wire::{CATALOGUE, group_name};
use crate::api::Backend;
use crate::bugs::{Bug, Bugs};
use crate::engine::Engine;
use crate::member::{Foundation, Member, MemberError, Plan};
use crate::peer::Links;
use crate::world::World;

/// How long a node that stops waits for another one to lead in its place.
const HAND_OVER: Duration = Duration::from_millis(300);

/// How often a node looks whether its groups are well.
const HEALTH: Duration = Duration::from_millis(200);

/// A running member of a leader store.
pub struct LeaderMember {
    pub(crate) store: Arc<LeaderStore>,
    router: Arc<Router>,
    tables: Arc<Tables>,
    feeder: Arc<Feeder>,
    foundation: Foundation,
    world: World,
}

#[async_trait]
impl Member for LeaderMember {
    type Options = Options;

    async fn start(plan: Plan<Options>, world: World) -> Result<Self, MemberError> {
        let foundation = Foundation::lay(&plan, plan.options.partitions, None, &world).await?;
        let ids: BTreeMap<&str, NodeId> = foundation.members.iter().map(String::as_str).zip(1..).collect();
        let me = ids[plan.name.as_str()];
        let peers = foundation.links().into_iter().map(|(name, links)| (ids[name.as_str()], links));
        let peers = Arc::new(peers.collect());
        let groups = start_groups(plan.options, plan.bugs, &world, &foundation.engine, me, &peers).await?;
        let router = Arc::new(Router::new(me, world.clock.clone(), groups, peers, &plan.options, plan.bugs));
        let tables = Arc::new(Tables::new(world.clock.clone(), router.clone()));
        foundation.answer(&plan.peer_listen, Arc::new(PeerService::new(router.clone()))).await?;

        for group in router.groups() {
            foundation.background(group.log_elections(foundation.members.clone()));
            // Each partition begins with another leader; the catalogue with the first node.
            let founder = group.id().saturating_sub(1) as usize % ids.len();
            if foundation.members[founder] == plan.name {
                group.found(ids.values().copied()).await?;
            }
        }
        let repairing = tables.clone();
        foundation.background(async move { repairing.repair().await });
        let feeder = Feeder::new(world.clock.clone(), router.clone(), tables.clone(), plan.bugs);
        let feeder = Arc::new(feeder);
        let opening = feeder.clone();
        foundation.background(async move { opening.open_filled().await });
        let expiry = Expiry::new(world.clock.clone(), router.clone(), plan.options.ages(), plan.bugs);
        let expiry = Arc::new(expiry);
        let coordinator = Coordinator::new(&world, router.clone(), tables.clone(), &plan.options, plan.bugs);
        let coordinator = Arc::new(coordinator);
        for group in router.partitions() {
            let (feeder, expiry, coordinator) = (feeder.clone(), expiry.clone(), coordinator.clone());
            foundation.background(async move { feeder.feed(group).await });
            foundation.background(async move { expiry.watch(group).await });
            foundation.background(async move { coordinator.finish(group).await });
        }
        let store = Arc::new(LeaderStore::new(router.clone(), tables.clone(), coordinator, plan.bugs));
        Ok(Self { store, router, tables, feeder, foundation, world })
    }

    fn backend(&self) -> Arc<dyn Backend> {
        self.store.clone()
    }

    /// Where each replica stands, the catalogue's apart.
    fn status(&self) -> Map<String, Value> {
        let mut replicas = self.groups().iter().map(|group| self.replica(group));
        let fields = [
            ("style", Value::from("leader")),
            ("catalogue", replicas.next().unwrap_or_default()),
            ("partitions", replicas.collect()),
            ("tables", self.tables.known_names().into()),
            ("indexes", self.feeder.status()),
        ];
        fields.map(|(name, value)| (name.to_owned(), value)).into_iter().collect()
    }

    async fn failed(&self) -> MemberError {
        loop {
            for group in self.groups() {
                if let Some(reason) = group.failure() {
                    return MemberError::Group { group: group.id(), reason };
                }
            }
            self.world.clock.sleep(HEALTH).await;
        }
    }

    /// Gives leadership away before it stops.
    async fn stop(self) {
        join_all(self.groups().iter().map(|group| self.hand_over(group))).await;
        self.foundation.shutdown.cancel();
        for group in self.groups() {
            group.stop().await;
        }
        self.foundation.close().await;
    }
}

impl LeaderMember {
    /// This node's member of each group, the catalogue's first.
    #[must_use]
    pub fn groups(&self) -> &[Arc<RaftGroup>] {
        self.router.groups()
    }

    /// The name of a node. They are numbered from 1 in the order of their names.
    pub(crate) fn name_of(&self, id: NodeId) -> Option<&str> {
        let position = usize::try_from(id).ok()?.checked_sub(1)?;
        self.foundation.members.get(position).map(String::as_str)
    }

    fn replica(&self, group: &RaftGroup) -> Value {
        let status = group.status();
        json!({
            "id": group_name(group.id()),
            "role": status.role,
            "leader": status.leader.and_then(|leader| self.name_of(leader)),
            "term": status.term,
            "last_log": status.last_log,
            "committed": status.committed,
            "applied": status.applied,
            "snapshot": status.snapshot,
        })
    }

    /// Asks the next member to lead a group that this one leads, and waits a little until it does.
    async fn hand_over(&self, group: &RaftGroup) {
        let members = self.foundation.members.len() as NodeId;
        if group.status().role != Role::Leader || members == 1 {
            return;
        }
        group.transfer(group.member() % members + 1).await;
        let deadline = self.world.clock.now() + HAND_OVER;
        while group.status().role == Role::Leader && self.world.clock.now() < deadline {
            self.world.clock.sleep(HAND_OVER / 20).await;
        }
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

async fn start_groups(
    options: Options,
    bugs: Bugs,
    world: &World,
    engine: &Engine,
    me: NodeId,
    peers: &Arc<BTreeMap<NodeId, Links>>,
) -> io::Result<Vec<Arc<RaftGroup>>> {
    let context = NodeContext::new(world);
    let transfers = Arc::new(AtomicU64::new(world.rng.stream("snapshots").next_u64()));
    let group_options = GroupOptions {
        reads: options.reads,
        timing: options.timing,
        // A store that never calls fsync takes no durable snapshots either.
        snapshot_entries: if bugs.has(Bug::NoFsync) { u64::MAX / 2 } else { options.snapshot_entries },
        bugs,
    };
    let mut groups = Vec::new();
    for id in CATALOGUE..=options.partitions {
        let state = Arc::new(GroupState::open(engine.clone(), id)?);
        log_recovery(engine, &state);
        let log = LogStore::new(engine.clone(), id);
        let network = GroupNetwork::new(id, peers.clone(), transfers.clone());
        let group = RaftGroup::start(id, me, log, state, network, context.clone(), group_options).await?;
        groups.push(Arc::new(group));
    }
    Ok(groups)
}
