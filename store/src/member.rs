//! The interface of both replication modes, and the foundation that they share.
//!
//! A [`Member`] is started from a [`Plan`] and a [`World`]. It provides a [`Backend`], reports its status and fatal errors,
//! and can be stopped. It does all I/O through its world, so several can run in one process on a simulated network.
//! [`Foundation`] holds what every mode needs: its engine, its identity, its peer links and its listener.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use rand::Rng as _;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tokio_util::sync::CancellationToken;

use crate::admin::{self, AdminRequest, ClusterView};
use crate::api::Features;
use crate::api::backend::Backend;
use crate::bugs::{Bug, Bugs};
use crate::engine::{Engine, EngineError, EngineOptions, GroupId, GroupRows};
use crate::peer::{Connector, Identity, Secret, Service, serve};
use crate::world::{Disk, World};

/// The engine group that holds the node's own metadata.
pub(crate) const OWN_GROUP: GroupId = GroupId::MAX;
/// The metadata name of [`Layout`].
const LAYOUT: &str = "layout";
/// The metadata name of [`Foundation::nonce`].
const NONCE: &str = "nonce";

/// How long a node tries to join a cluster.
pub(crate) const JOIN_WITHIN: Duration = Duration::from_secs(25);

/// One node of a cluster in one replication mode.
#[async_trait]
pub trait Member: Sized + Send + Sync + 'static {
    /// The mode's settings.
    type Options: Clone + Send + Sync;

    /// Starts from the data of `world`, or founds this node's share of a new cluster.
    ///
    /// # Errors
    /// The data cannot be used, or belongs to another layout, or the peer address is taken, or the cluster cannot be joined.
    async fn start(plan: Plan<Self::Options>, world: World) -> Result<Self, MemberError>;

    /// The backend that serves the API.
    fn backend(&self) -> Arc<dyn Backend>;

    /// What its backend offers beyond tables and items.
    fn features(&self) -> Features {
        Features::default()
    }

    /// Its fields in the node's status.
    fn status(&self) -> Map<String, Value>;

    /// Resolves on a fatal error, such as a failed disk or corrupt data.
    async fn failed(&self) -> MemberError;

    /// Shuts down cleanly; requests in progress fail. Dropping a member stops it too, like a crash.
    async fn stop(self);
}

/// The configuration of a member.
#[derive(Clone, Debug)]
pub struct Plan<O> {
    /// Its name.
    pub name: String,
    /// The names of all nodes, its own among them.
    pub members: Vec<String>,
    /// Where it listens for peers, `host:port`.
    pub peer_listen: String,
    /// The cluster's shared secret.
    pub secret: Secret,
    /// The mode's settings, which must be valid for this number of nodes.
    pub options: O,
    /// The planted bugs, if any.
    pub bugs: Bugs,
    /// Its place in the cluster.
    pub place: Place,
}

/// A node's place in its cluster. The default is a founder in a cluster without zones, cells, regions or an archive.
#[derive(Clone, Debug, Default)]
pub struct Place {
    /// With an empty directory, the node joins the cluster of the plan's other members instead of founding one.
    pub join: bool,
    /// The address at which nodes that have no other address for this one reach it.
    pub address: Option<String>,
    /// The zones of this node and, on a founder, of all founders, by name.
    pub zones: BTreeMap<String, String>,
    /// The cell of every node of every cell, by name. A node of another cell is reached at its client port.
    pub cells: BTreeMap<String, String>,
    /// The region of every node of every region, by name. A node of another region is reached at its peer port. All regions
    /// share one secret. Leader mode only.
    pub regions: BTreeMap<String, String>,
    /// Where backups and the log for point-in-time recovery go. All nodes of a cluster must share it. Leader mode only.
    pub archive: Option<Arc<dyn Disk>>,
}

/// No node of the cluster admitted a joining node in time. It is the source of a [`MemberError::Io`].
#[derive(Debug, thiserror::Error)]
#[error("cannot join the cluster: {0}")]
pub struct NotAdmitted(String);

impl NotAdmitted {
    /// The error for the last attempt, which failed for this reason.
    #[must_use]
    pub fn error(why: String) -> io::Error {
        io::Error::other(Self(why))
    }

    /// Whether it is the source of this error.
    #[must_use]
    pub fn caused(error: &io::Error) -> bool {
        error.get_ref().is_some_and(<dyn std::error::Error + Send + Sync>::is::<Self>)
    }
}

/// Why a member cannot start or continue.
#[derive(Debug, thiserror::Error)]
pub enum MemberError {
    /// The node is not one of the cluster's.
    #[error("node {0} is not among the cluster's members: add it to them")]
    NotAMember(String),
    /// The data cannot be used.
    #[error(transparent)]
    Data(#[from] EngineError),
    /// The cluster is not the one that the data is of.
    #[error("the node cannot start on its data: {0}; use the original options, or an empty directory")]
    Layout(String),
    /// An address cannot be listened on.
    #[error("cannot listen on {address}: {source}; choose another port, or stop what uses it")]
    Listen {
        /// The address.
        address: String,
        /// The I/O error.
        source: io::Error,
    },
    /// A replica group stopped by itself.
    #[error("replica group {group} stopped: {reason}")]
    Group {
        /// The group.
        group: u32,
        /// Why.
        reason: String,
    },
    /// The log or the tables failed.
    #[error("the store failed: {0}")]
    Io(#[from] io::Error),
    /// The start was interrupted.
    #[error("the start was interrupted")]
    GivenUp,
}

/// The settings that cannot change once a node has data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Layout {
    partitions: u32,
    /// The founders' names, followed by the mode's mark if it has one. This form is stored.
    members: Vec<String>,
}

/// What members of all modes share. Dropping it ends all background work.
pub(crate) struct Foundation {
    /// The names of the founders, in order.
    pub(crate) members: Vec<String>,
    /// The other nodes that the plan names.
    pub(crate) seeds: Vec<String>,
    /// Distinguishes a node that joined from earlier nodes of its name; none for a founder.
    pub(crate) nonce: Option<u64>,
    pub(crate) engine: Engine,
    pub(crate) shutdown: CancellationToken,
    /// A node that joined changes its name in here before it links to peers or answers them.
    pub(crate) connector: Connector,
    world: World,
}

impl Foundation {
    /// Opens or creates the node's data. Existing data must have this many `partitions`, and the mode's `mark`.
    pub(crate) async fn lay<O>(
        plan: &Plan<O>,
        partitions: u32,
        mark: Option<&str>,
        world: &World,
    ) -> Result<Self, MemberError> {
        let mut members = plan.members.clone();
        members.sort();
        members.dedup();
        if !members.contains(&plan.name) {
            return Err(MemberError::NotAMember(plan.name.clone()));
        }
        tracing::info!("members: {}; partitions: {partitions}", members.join(", "));
        let seeds: Vec<_> = members.iter().filter(|name| **name != plan.name).cloned().collect();
        let engine = open_engine(&plan.name, plan.members.len() > 1, plan.bugs, world).await?;
        let own = engine.read(OWN_GROUP);
        let mut nonce = own.meta(NONCE)?.and_then(|bytes| bytes.try_into().ok()).map(u64::from_be_bytes);
        match own.meta(LAYOUT)? {
            Some(found) if nonce.is_some() => {
                members = postcard::from_bytes::<Layout>(&found).map_err(io::Error::other)?.members;
                members.retain(|name| !name.contains('='));
            }
            Some(_) => {}
            None => {
                if let Some(view) = cluster_to_join(plan, &seeds, world).await? {
                    members = view.cluster.split(',').map(str::to_owned).collect();
                    // With the time, since a seed may repeat itself.
                    nonce = Some(world.rng.stream("joining").next_u64() ^ world.clock.wall().cast_unsigned());
                }
            }
        }
        drop(own);
        let marked = members.iter().map(String::as_str).chain(mark).map(str::to_owned).collect();
        keep_layout(&engine, &Layout { partitions, members: marked }, nonce).await?;
        let identity =
            Identity { cluster: members.join(","), node: plan.name.clone(), secret: plan.secret.clone() };
        let (world, shutdown) = (world.clone(), CancellationToken::new());
        let connector =
            Connector { world: world.clone(), identity, bugs: plan.bugs, shutdown: shutdown.clone() };
        Ok(Self { members, seeds, nonce, engine, shutdown, connector, world })
    }

    /// Starts serving peers.
    pub(crate) async fn answer(&self, address: &str, service: Arc<dyn Service>) -> Result<(), MemberError> {
        let listener = self.world.net.listen(address).await;
        let listener =
            listener.map_err(|source| MemberError::Listen { address: address.to_owned(), source })?;
        let (world, shutdown) = (self.world.clone(), self.shutdown.clone());
        let answering = serve(world, listener, self.connector.identity.clone(), service, shutdown);
        self.world.spawn.task(Box::pin(answering));
        Ok(())
    }

    /// Does work in the background until the node stops.
    pub(crate) fn background(&self, work: impl Future<Output = ()> + Send + 'static) {
        let shutdown = self.shutdown.clone();
        self.world.spawn.task(Box::pin(async move {
            shutdown.run_until_cancelled(work).await;
        }));
    }

    /// Makes the tables durable, as the last thing that a node does.
    pub(crate) async fn close(&self) {
        if let Err(error) = self.engine.checkpoint().await {
            tracing::warn!(%error, "no last checkpoint: the next start replays the log");
        }
    }
}

impl Drop for Foundation {
    fn drop(&mut self) {
        self.shutdown.cancel();
    }
}

/// The cluster that a node with an empty directory joins; none if it is a founder. A founder that is known to have run has lost
/// its data, with its votes and acknowledgements, and must not take its old place.
async fn cluster_to_join<O>(
    plan: &Plan<O>,
    seeds: &[String],
    world: &World,
) -> io::Result<Option<ClusterView>> {
    let is_joining = plan.place.join;
    let (name, secret, deadline) = (plan.name.as_str(), &plan.secret, world.clock.now() + JOIN_WITHIN);
    loop {
        let views =
            join_all(seeds.iter().map(|seed| admin::call(world, secret, seed, &AdminRequest::Map))).await;
        let found = views.iter().flatten().find(|view| is_joining || view.knows_of_earlier(name));
        if found.is_some() || !is_joining {
            return Ok(found.cloned());
        }
        if world.clock.now() >= deadline || seeds.is_empty() {
            let why =
                views.into_iter().find_map(Result::err).unwrap_or_else(|| String::from("no peer is given"));
            return Err(NotAdmitted::error(why));
        }
        world.clock.sleep(Duration::from_millis(100)).await;
    }
}

async fn open_engine(node: &str, has_peers: bool, bugs: Bugs, world: &World) -> Result<Engine, MemberError> {
    let mut options = EngineOptions::default();
    if has_peers {
        // Each batch costs messages too. A node that is alone would only be slower for waiting.
        options.wal.gathering = Duration::from_millis(2);
    }
    if bugs.has(Bug::NoFsync) {
        options.wal.no_fsync = true;
        options.checkpoint_bytes = usize::MAX;
    }
    let (disk, spawn, name) = (world.disk.clone(), world.spawn.clone(), node.to_owned());
    Ok(world
        .blocking(move || Engine::open(disk, spawn, &name, options))
        .await
        .ok_or(MemberError::GivenUp)??)
}

/// Checks that the data has this layout, or records it in a new directory.
async fn keep_layout(engine: &Engine, layout: &Layout, nonce: Option<u64>) -> Result<(), MemberError> {
    let Some(found) = engine.read(OWN_GROUP).meta(LAYOUT)? else {
        let bytes = postcard::to_stdvec(layout).map_err(io::Error::other)?;
        let nonce = nonce.map(u64::to_be_bytes);
        engine
            .write(OWN_GROUP, |rows| {
                rows.set_meta(NONCE, nonce.as_ref().map(<[u8; 8]>::as_slice))?;
                rows.set_meta(LAYOUT, Some(&bytes))
            })
            .await?;
        return Ok(engine.checkpoint().await?);
    };
    let style = |layout: &Layout| layout.members.iter().find(|name| name.contains('=')).cloned();
    match postcard::from_bytes::<Layout>(&found) {
        Ok(found) if found == *layout => Ok(()),
        Ok(found) if style(&found) != style(layout) => {
            Err(MemberError::Layout(String::from("it was written in another replication mode (--store)")))
        }
        Ok(found) => Err(MemberError::Layout(format!(
            "it has {} partitions on nodes {}, but the options specify {} on {}",
            found.partitions,
            found.members.join(", "),
            layout.partitions,
            layout.members.join(", ")
        ))),
        Err(error) => Err(MemberError::Layout(format!("its cluster layout cannot be read: {error}"))),
    }
}
