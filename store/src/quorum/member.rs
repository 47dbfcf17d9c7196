//! Starts, reports on and stops one node of the quorum mode.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join;
use serde_json::{Map, Value};

use super::cluster::Cluster;
use super::membership::{Membership, Pace, Send};
use super::node::QuorumNode;
use super::options::Options;
use super::peers::Peers;
use super::placement::roster::name_of;
use super::placement::view::View;
use super::rebalance::reconciler::Reconciler;
use super::rebalance::topology::{Stored, Topology};
use super::replica::Replica;
use super::ring::Ring;
use super::service::PeerService;
use super::store::QuorumStore;
use super::version::Rules;
use super::wire::Request;
use crate::admin::Administered;
use crate::api::backend::Backend;
use crate::compile_time::collect_tree::CollectTree;
use crate::item::key::PrimaryKey;
use crate::member::{Foundation, Member, MemberError, Plan};
use crate::world::World;

/// Stored among a layout's members, so that the leader mode rejects this data.
const MARK: &str = "style=quorum";

/// How often a node checks its storage for failure.
const HEALTH: Duration = Duration::from_millis(200);

/// A running member of a quorum store.
pub struct QuorumMember {
    pub(crate) store: Arc<QuorumStore>,
    node: Arc<QuorumNode>,
    foundation: Foundation,
}

impl QuorumMember {
    /// This node's rows.
    #[must_use]
    pub fn replica(&self) -> &Replica {
        &self.node.replica
    }

    /// This node's failure detector.
    #[must_use]
    pub fn membership(&self) -> &Membership {
        &self.node.cluster.membership
    }

    /// The owners of a key.
    #[must_use]
    pub fn owners_of(&self, key: &PrimaryKey) -> Vec<String> {
        self.node.cluster.owners_of(key.partition_hash())
    }

    fn start_background(&self, reconciler: Reconciler) {
        let Self { node, foundation, .. } = self;
        let [applying, probing, gossiping, recovering, collecting, handing, comparing] =
            std::array::from_fn(|_| node.clone());
        foundation.background(async move { applying.replica.keep_tables().await });
        foundation.background(async move { probing.cluster.membership.knock().await });
        foundation.background(async move { gossiping.gossip_tables().await });
        foundation.background(async move { recovering.run_vote_recovery().await });
        foundation.background(async move { collecting.collect_tombstones().await });
        if node.options.hints {
            foundation.background(async move { handing.run_handoff().await });
        }
        if node.options.anti_entropy {
            foundation.background(async move { comparing.run_anti_entropy().await });
        }
        foundation.background(reconciler.topology.clone().gossip());
        foundation.background(reconciler.run());
    }
}

#[async_trait]
impl Member for QuorumMember {
    type Options = Options;

    async fn start(plan: Plan<Options>, world: World) -> Result<Self, MemberError> {
        let options = plan.options;
        let mut foundation = Foundation::lay(&plan, options.partitions, Some(MARK), &world).await?;
        if let Some(nonce) = foundation.nonce {
            foundation.connector.identity.node = format!("{}#{}", plan.name, nonce as u32);
        }
        let me = &foundation.connector.identity.node;
        let ring = Arc::new(Ring::deal(&foundation.members, options.partitions));
        let rules = Rules { resolve: options.resolve, bugs: plan.bugs };
        let engine = foundation.engine.clone();
        let replica = Replica::open(&plan.name, rules, ring.clone(), engine, world.clone()).await?;
        // Reserves epochs, so that the first writes need not wait for that.
        replica.draw_epoch()?.1.wait().await?;
        // Stored data may have tables, but no roster.
        let is_empty =
            !Stored::exists(&foundation.engine)? && replica.tables(|tables| tables.entries().count() == 0);
        if is_empty && foundation.nonce.is_none() {
            // This founder may have voted with a disk that it has lost. A node that joins has a new id.
            replica.set_abstains(true).await?;
        }
        let stored = Stored::open(&foundation, &plan.place, (&ring, options.n as usize), &world).await?;
        let peers = Arc::new(Peers::new(foundation.connector.clone()));
        let membership = watch(&options, &world, &stored, &peers, &foundation);

        let view = View::new(ring.clone(), &stored.roster, stored.pledged.as_ref(), &options);
        let cluster = Cluster::new(me, ring, view, options.quorum, membership, peers);
        let awaits_catalogue = foundation.nonce.is_some().into();
        let node = Arc::new(QuorumNode { world, options, cluster, replica, awaits_catalogue });
        let is_restart = stored.is_restart();
        let topology = Arc::new(Topology::new(&foundation, stored, node.clone()));
        let service = PeerService { node: node.clone(), topology: topology.clone() };
        let service = Administered { service: Arc::new(service), administration: topology.clone() };
        foundation.answer(&plan.peer_listen, Arc::new(service)).await?;
        if foundation.nonce.is_some() || is_restart {
            // Before it serves clients, it must learn which tables there are, and whether it has been removed.
            join(topology.announce(), node.exchange_tables_with_all()).await;
        }

        let store = Arc::new(QuorumStore { node: node.clone() });
        let member = Self { store, node: node.clone(), foundation };
        member.start_background(Reconciler { node, topology, replace_after: options.replace_after });
        Ok(member)
    }

    fn backend(&self) -> Arc<dyn Backend> {
        self.store.clone()
    }

    /// The members' liveness, this node's partitions and keys, and its pending hints.
    fn status(&self) -> Map<String, Value> {
        // At a start, the failure detector presumes nodes to be up that were never reached.
        let is_up = |(node, is_up): (String, bool)| {
            let reached = self.node.cluster.peers.is_reached(&node);
            (name_of(&node).to_owned(), is_up && reached)
        };
        let mut members: BTreeMap<String, bool> =
            self.node.cluster.membership.view().into_iter().map(is_up).collect_tree();
        members.insert(self.node.replica.node().to_owned(), true);
        let said = |(node, is_up)| (node, Value::from(if is_up { "up" } else { "down" }));
        let members: Map<String, Value> = members.into_iter().map(said).collect();
        let fields = [
            ("style", Value::from("quorum")),
            ("members", members.into()),
            ("owned", self.node.cluster.owned().into()),
            ("keys", self.node.replica.keys().into()),
            ("hints", self.node.replica.hint_counts().values().sum::<usize>().into()),
            ("tables", self.node.table_names().into()),
        ];
        fields.map(|(name, value)| (name.to_owned(), value)).into_iter().collect()
    }

    async fn failed(&self) -> MemberError {
        loop {
            if let Some(reason) = self.node.replica.failure() {
                return MemberError::Io(io::Error::other(reason));
            }
            self.node.world.clock.sleep(HEALTH).await;
        }
    }

    async fn stop(self) {
        self.foundation.shutdown.cancel();
        if let Err(error) = self.node.replica.apply_ready().await {
            tracing::warn!(%error, "the next start replays the log");
        }
        self.foundation.close().await;
    }
}

/// Starts the failure detector, whose messages go over the links.
fn watch(
    options: &Options,
    world: &World,
    stored: &Stored,
    peers: &Arc<Peers>,
    foundation: &Foundation,
) -> Membership {
    let me = &foundation.connector.identity.node;
    let members: Vec<String> = stored.roster.live().map(|(id, _)| id.clone()).collect();
    peers.follow(&stored.roster);
    let pace = Pace { gossip: options.gossip_every, suspect: options.suspect_for };
    let (links, spawn, until) = (peers.clone(), world.spawn.clone(), foundation.shutdown.clone());
    let within = pace.gossip * 3;
    let send: Send = Arc::new(move |node, message| {
        let (links, until) = (links.clone(), until.clone());
        spawn.task(Box::pin(async move {
            let request = Request::Gossip(message);
            // Lost messages are what the detector detects.
            let _ = until.run_until_cancelled(links.ask(&node, &request, within)).await;
        }));
    });
    Membership::start(world.clone(), me, stored.life(), &members, pace, send)
}
