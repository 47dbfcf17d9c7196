//! This node's copy of the roster: stored, changed, gossiped, and shown to the cluster's owner.
//!
//! A change is on disk, and requests follow it, before any other node hears of it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::join_all;
use parking_lot::Mutex;
use rand::RngExt;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use crate::admin::{AdminRequest, Administration, ClusterView, NodeView, PartitionView};
use crate::engine::{Engine, GroupRows};
use crate::member::{Foundation, JOIN_WITHIN, NotAdmitted, OWN_GROUP, Place};
use crate::peer::Link;
use crate::quorum::node::QuorumNode;
use crate::quorum::paxos::Step;
use crate::quorum::placement::roster::{Assignment, NodeRecord, NodeState, Progress, Roster, name_of};
use crate::quorum::placement::view::{Placement, View};
use crate::quorum::ring::{Ring, partition_name};
use crate::world::World;

/// The first byte of a [`Message`]. No `wire::Request` begins with it.
pub(crate) const MARKER: u8 = 0xfe;

/// The metadata name of [`Stored`].
const ROSTER: &str = "ring-roster";

/// How long a peer may take to respond.
const TIMEOUT: Duration = Duration::from_secs(3);

/// A settled cluster gossips its roster once in so many intervals.
const IDLE_ROUNDS: u64 = 10;

/// A peer request about membership, or one that depends on it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    /// Merge this roster. The response is the result.
    Gossip(Roster),
    /// Add this node. The response is the roster and the receiver's pledge.
    Join(String, NodeRecord),
    /// The response lists the receiver's Merkle roots by table and partition.
    Roots,
    /// Vote on a table's name, if the roster has this shape. The response is the vote.
    Vote { shape: u64, name: String, step: Step },
    /// The response is the shape of the receiver's roster, with its catalogue and votes.
    TableRecords,
}

pub(crate) async fn send<T: DeserializeOwned>(link: &Link, message: &Message) -> Result<T, String> {
    let body = postcard::to_extend(message, vec![MARKER]).map_err(|error| error.to_string())?;
    let response = link.call(body.into(), TIMEOUT).await.map_err(|error| error.to_string())?;
    postcard::from_bytes(&response).map_err(|error| format!("cannot decode the response: {error}"))?
}

/// What a node stores about membership.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stored {
    pub(crate) roster: Roster,
    /// The last target that this node reported as filled, while others may make it stable.
    pub(crate) pledged: Option<Assignment>,
    pub(crate) progress: Progress,
    /// Identifies the data directory: the time of its first use, in microseconds.
    disk: u64,
    starts: u64,
    /// Whether a peer has recorded `disk`. Until then, this may be a founder that lost its data unnoticed.
    is_confirmed: bool,
}

impl Stored {
    /// Loads the node's state. Without one, it founds the cluster or joins it.
    pub(crate) async fn open(
        foundation: &Foundation,
        place: &Place,
        (ring, copies): (&Ring, usize),
        world: &World,
    ) -> io::Result<Self> {
        let me = &foundation.connector.identity.node;
        let found = foundation.engine.read(OWN_GROUP).meta(ROSTER)?;
        let mut stored: Self = if let Some(bytes) = found {
            postcard::from_bytes(&bytes).map_err(io::Error::other)?
        } else {
            let (roster, pledged) = if foundation.nonce.is_some() {
                let (zone, address) = (place.zones.get(name_of(me)).cloned(), place.address.clone());
                join(foundation, NodeRecord { zone, address, ..NodeRecord::default() }, world).await?
            } else {
                (Roster::founding(&foundation.members, &place.zones, ring, copies), None)
            };
            if roster.stable.owners.len() != ring.partitions() as usize {
                let partitions = roster.stable.owners.len();
                return Err(io::Error::other(format!("the cluster to join has partitions={partitions}")));
            }
            let (disk, is_confirmed) = (world.clock.wall().unsigned_abs() / 1000, roster.nodes.len() == 1);
            Self { roster, pledged, progress: Progress::default(), disk, starts: 0, is_confirmed }
        };
        stored.starts += 1;
        stored.progress.sequence += 1;
        let record = stored.roster.nodes.entry(me.clone()).or_default();
        record.disks.insert(stored.disk);
        (record.progress, record.address) = (stored.progress, place.address.clone());
        stored.save(&foundation.engine).await?;
        Ok(stored)
    }

    /// Whether the node has stored its state before.
    pub(crate) fn exists(engine: &Engine) -> io::Result<bool> {
        let found = engine.read(OWN_GROUP).meta(ROSTER)?;
        Ok(found.is_some())
    }

    /// Greater than at any earlier start of this node, also on another directory.
    pub(crate) fn life(&self) -> u64 {
        self.disk + self.starts
    }

    pub(crate) fn is_restart(&self) -> bool {
        self.starts > 1
    }

    async fn save(&self, engine: &Engine) -> io::Result<()> {
        let bytes = postcard::to_stdvec(self).map_err(io::Error::other)?;
        engine.write(OWN_GROUP, |rows| rows.set_meta(ROSTER, Some(&bytes))).await?;
        Ok(engine.checkpoint().await?)
    }

    /// Draws the consequences of a change.
    fn conclude(&mut self, me: &str, copies: usize) {
        let roster = &mut self.roster;
        if let Some(record) = roster.nodes.get_mut(me).filter(|record| record.progress != self.progress) {
            self.progress.sequence = self.progress.sequence.max(record.progress.sequence) + 1;
            record.progress = self.progress;
        }
        if roster.state(me) == NodeState::Active {
            roster.supersede(me);
        }
        if roster.all_report(|progress| progress.filled)
            && let Some(target) = roster.target(copies)
        {
            roster.stable = target;
        }
        // A node that made the pledged target stable would have said so with its report of a later shape.
        let is_void = self.progress.filled != roster.shape() && roster.all_report(|progress| progress.seen);
        self.pledged.take_if(|pledged| is_void || pledged.epoch <= roster.stable.epoch);
    }

    /// Whether the two differ in more than other nodes' progress, which gossip restores.
    fn must_be_saved(&self, before: &Self) -> bool {
        let disks = |stored: &Self| stored.roster.nodes.values().map(|node| node.disks.len()).sum::<usize>();
        let essence =
            |stored: &Self| (stored.roster.shape(), stored.progress, stored.is_confirmed, disks(stored));
        essence(self) != essence(before) || self.pledged != before.pledged
    }
}

async fn join(
    foundation: &Foundation,
    record: NodeRecord,
    world: &World,
) -> io::Result<(Roster, Option<Assignment>)> {
    let request = Message::Join(foundation.connector.identity.node.clone(), record);
    let (outsider, deadline) = (foundation.connector.as_outsider(), world.clock.now() + JOIN_WITHIN);
    let mut why = String::from("no peer is given");
    for seed in foundation.seeds.iter().cycle() {
        match send(&outsider.links(seed, None).bulk, &request).await {
            Ok(joined) => return Ok(joined),
            Err(error) => why = error,
        }
        if world.clock.now() >= deadline {
            break;
        }
        world.clock.sleep(Duration::from_millis(100)).await;
    }
    Err(NotAdmitted::error(why))
}

pub(crate) struct Topology {
    node: Arc<QuorumNode>,
    /// The cluster's identity.
    founders: String,
    engine: Engine,
    shutdown: CancellationToken,
    stored: Mutex<Arc<Stored>>,
    /// Serializes changes.
    changing: tokio::sync::Mutex<()>,
    /// Whether all peers should hear the roster at once.
    has_news: AtomicBool,
}

impl Topology {
    pub(crate) fn new(foundation: &Foundation, stored: Stored, node: Arc<QuorumNode>) -> Self {
        let topology = Self {
            node,
            founders: foundation.members.join(","),
            engine: foundation.engine.clone(),
            shutdown: foundation.shutdown.clone(),

            stored: Mutex::new(Arc::new(stored)),
            changing: tokio::sync::Mutex::new(()),
            has_news: true.into(),
        };
        topology.follow(&topology.stored());
        topology
    }

    pub(crate) fn stored(&self) -> Arc<Stored> {
        self.stored.lock().clone()
    }

    /// Applies a change, and returns the result once it is durable.
    pub(crate) async fn change(&self, change: impl FnOnce(&mut Stored)) -> io::Result<Arc<Stored>> {
        let _changing = self.changing.lock().await;
        let before = self.stored();
        let mut after = Stored::clone(&before);
        change(&mut after);
        after.conclude(self.node.cluster.me(), self.node.options.n as usize);
        if after == *before {
            return Ok(before);
        }
        if after.must_be_saved(&before) {
            after.save(&self.engine).await?;
        }
        self.follow(&after);
        let is_reshaped = after.roster.shape() != before.roster.shape();
        if is_reshaped || after.pledged != before.pledged {
            let QuorumNode { cluster, options, .. } = &*self.node;
            cluster.install(View::new(cluster.ring.clone(), &after.roster, after.pledged.as_ref(), options));
        }
        if is_reshaped {
            let nodes: Vec<_> =
                after.roster.nodes.iter().map(|(id, node)| format!("{id} {:?}", node.state)).collect();
            tracing::info!("ring version {}: {}", after.roster.version(), nodes.join(", ").to_lowercase());
        }
        let has_news = is_reshaped || after.progress != before.progress;
        let after = Arc::new(after);
        *self.stored.lock() = after.clone();
        self.has_news.fetch_or(has_news, Ordering::AcqRel);
        Ok(after)
    }

    /// Makes the links, the failure detector and the version names follow the roster.
    fn follow(&self, stored: &Stored) {
        let cluster = &self.node.cluster;
        let me = cluster.me();
        cluster.peers.follow(&stored.roster);
        cluster.membership.follow(&cluster.peers.names());
        cluster.set_removed(stored.roster.state(me) > NodeState::Leaving);
        let has_lost_disk = stored.roster.nodes.get(me).is_some_and(|record| record.disks.len() > 1);
        let has_joined = name_of(me) != me;
        let may_have_minted = has_joined || has_lost_disk || !stored.is_confirmed;
        self.node.replica.avoid_earlier_epochs(may_have_minted.then_some(stored.disk));
    }

    async fn merge(&self, theirs: Roster) -> io::Result<Arc<Stored>> {
        self.change(|stored| {
            let record = theirs.nodes.get(self.node.cluster.me());
            stored.is_confirmed |= record.is_some_and(|record| record.disks.contains(&stored.disk));
            stored.roster.merge(theirs);
        })
        .await
    }

    /// Responds to the body of a [`Message`].
    pub(crate) async fn answer(&self, body: &[u8]) -> Option<Bytes> {
        fn encode<T: Serialize>(response: io::Result<T>) -> Option<Bytes> {
            postcard::to_stdvec(&response.map_err(|error| error.to_string())).ok().map(Bytes::from)
        }
        match postcard::from_bytes(body) {
            Ok(Message::Gossip(theirs)) => {
                encode(self.merge(theirs).await.map(|stored| stored.roster.clone()))
            }
            Ok(Message::Join(id, record)) => encode(self.admit(id, record).await),
            Ok(Message::Roots) => {
                // Stored data may have rows of a deleted table, which cannot be fetched.
                let mut roots = self.node.replica.roots();
                self.node.replica.tables(|tables| roots.retain(|(table, _), _| tables.keeps(*table)));
                encode(Ok(roots))
            }
            Ok(Message::Vote { shape, name, step }) => encode(self.node.vote(shape, &name, &step).await),
            Ok(Message::TableRecords) => {
                encode(Ok((self.node.cluster.view().shape, self.node.replica.table_records())))
            }
            Err(error) => encode::<()>(Err(io::Error::other(error))),
        }
    }

    async fn admit(&self, id: String, record: NodeRecord) -> io::Result<(Roster, Option<Assignment>)> {
        if self.stored().roster.state(self.node.cluster.me()) > NodeState::Leaving {
            return Err(io::Error::other(format!("{} has been removed", name_of(self.node.cluster.me()))));
        }
        let add = |stored: &mut Stored| {
            stored.roster.supersede(&id);
            stored.roster.nodes.entry(id).or_insert(record);
        };
        let stored = self.change(add).await?;
        Ok((stored.roster.clone(), stored.pledged.clone()))
    }

    async fn exchange(&self, node: &str) {
        let Ok(link) = self.node.cluster.peers.link(node, |links| &links.main) else { return };
        let Ok(theirs) = send(&link, &Message::Gossip(self.stored().roster.clone())).await else { return };
        if let Err(error) = self.merge(theirs).await {
            tracing::warn!(%error, "cannot store the ring");
        }
    }

    /// Exchanges rosters with all peers that are up.
    pub(crate) async fn announce(&self) {
        let peers = self.node.cluster.peers.names();
        join_all(peers.iter().filter(|node| self.node.cluster.is_up(node)).map(|node| self.exchange(node)))
            .await;
    }

    /// Gossips for as long as it is polled: news to all peers, otherwise to a random one.
    pub(crate) async fn gossip(self: Arc<Self>) {
        let mut rng = self.node.world.rng.stream("roster");
        for round in 0_u64.. {
            let mut peers = self.node.cluster.peers.names();
            if !self.has_news.swap(false, Ordering::AcqRel) && !peers.is_empty() {
                let is_due = round % IDLE_ROUNDS == 0 || !self.is_settled(&self.stored().roster);
                peers =
                    is_due.then(|| peers.swap_remove(rng.random_range(0..peers.len()))).into_iter().collect();
            }
            for node in peers {
                let topology = self.clone();
                self.node.world.spawn.task(Box::pin(async move {
                    topology.shutdown.run_until_cancelled(topology.exchange(&node)).await;
                }));
            }
            self.node.world.clock.sleep(self.node.options.gossip_every).await;
        }
    }

    fn is_settled(&self, roster: &Roster) -> bool {
        let view = self.node.cluster.view();
        view.shape == roster.shape()
            && view.target.is_none()
            && roster.live().all(|(_, node)| node.state == NodeState::Active)
            && (roster.stable.epoch == 0 || roster.all_report(|progress| progress.seen))
    }

    async fn remove(&self, name: &str) -> Result<(), String> {
        let (copies, mut outcome) = (self.node.options.n as usize, Ok(()));
        let remove = |stored: &mut Stored| {
            let roster = &mut stored.roster;
            let named = roster.nodes.iter().filter(|(id, _)| name_of(id) == name);
            match named.map(|(id, node)| (node.state, id.clone())).min() {
                None => outcome = Err(format!("the cluster has no node {name}")),
                Some((NodeState::Active, id)) if roster.active_without(&id) < copies => {
                    outcome = Err(format!(
                        "removing {name} would leave fewer than n={copies} nodes: add one first"
                    ));
                }
                Some((NodeState::Lost, id)) => roster.advance(&id, NodeState::Gone),
                Some((_, id)) => roster.advance(&id, NodeState::Leaving),
            }
        };
        self.change(remove).await.map_err(|error| error.to_string())?;
        outcome
    }

    fn describe(&self) -> ClusterView {
        let (stored, view) = (self.stored(), self.node.cluster.view());
        let roster = &stored.roster;
        let node = |(id, record): (&String, &NodeRecord)| NodeView {
            name: name_of(id).to_owned(),
            zone: record.zone.clone(),
            state: String::from(match record.state {
                NodeState::Active if roster.stable.members.contains(id) => "active",
                NodeState::Active => "joining",
                _ => "leaving",
            }),
            has_started: !record.disks.is_empty() || name_of(id) != id,
        };
        let partition = |placement: &Placement| {
            let (first, end) = self.node.cluster.ring.hashes(placement.partition);
            PartitionView {
                name: partition_name(placement.partition),
                range: (first, end.map_or(u64::MAX, |end| end - 1)),
                replicas: placement.replicas.iter().map(|id| name_of(id).to_owned()).collect(),
                parent: None,
                state: String::from(if placement.groups.is_empty() { "active" } else { "moving" }),
            }
        };
        ClusterView {
            cluster: self.founders.clone(),
            version: roster.version(),
            replication_factor: self.node.options.n,
            is_settled: self.is_settled(roster),
            nodes: roster.live().map(node).collect(),
            partitions: view.placements().iter().map(partition).collect(),
        }
    }
}

#[async_trait]
impl Administration for Topology {
    async fn administer(&self, request: AdminRequest) -> Result<ClusterView, String> {
        match request {
            AdminRequest::Map => {}
            AdminRequest::Remove { node } => self.remove(&node).await?,
            AdminRequest::Split { .. } => {
                return Err(String::from(
                    "the quorum store has a fixed number of partitions, and cannot split one",
                ));
            }
        }
        Ok(self.describe())
    }
}
