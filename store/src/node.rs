//! A node of the bundled store: its member, its clients, its status and its shutdown.
//!
//! [`run`] runs a node on this machine; a [`Node`] runs in any world. It opens its data, starts its member and serves peers
//! before it listens for clients, so any client that connects can be served. On shutdown it stops accepting requests,
//! completes those in progress, stops its member and takes a checkpoint.
//!
//! Logging goes through `tracing`; whoever owns the process decides where to. `info` is on by default, so it is for
//! rare events (recovery, elections, membership), never for requests.

mod host;
mod settings;

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use futures_util::future::BoxFuture;
use rand::Rng as _;
use serde_json::json;
use tokio_util::sync::CancellationToken;

pub use host::besides_clients;
pub use settings::{
    Limits, SettingError, SettingInfo, Style, UnknownStyle, complete_settings, limits, parse_leader, settings,
};

use crate::api;
use crate::api::server::Dispatcher;
use crate::bugs::{Bugs, UnknownBug};
use crate::cells::{self, Cells};
use crate::leader::member::LeaderMember;
use crate::member::{self, MemberError, Place, Plan};
use crate::peer::Secret;
use crate::quorum::member::QuorumMember;
use crate::world::{Clock, ClockPageError, Listener, World};

/// How a node process is set up.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// The node's name, such as `n1`.
    pub name: String,
    /// How the store replicates. All nodes have the same mode.
    pub style: Style,
    /// The directory of its data; made if needed.
    pub data_dir: PathBuf,
    /// Where it listens for clients.
    pub client_listen: SocketAddr,
    /// Where it listens for the other nodes.
    pub peer_listen: SocketAddr,
    /// The other nodes, and the addresses at which this one reaches them.
    pub peers: BTreeMap<String, SocketAddr>,
    /// Addresses of nodes that are not among the peers, by name, such as those of other cells and regions. They override
    /// advertised ones.
    pub addresses: BTreeMap<String, String>,
    /// Its place in the cluster.
    pub place: Place,
    /// The cluster's shared secret.
    pub secret: Secret,
    /// Settings of the mode by name: [`fn@settings`].
    pub settings: BTreeMap<String, String>,
    /// The clock page, which sets this node's clock skew.
    pub clock_page: Option<PathBuf>,
    /// Whether unsynced bytes stay in the process, so that its death is a power loss.
    pub volatile_disk: bool,
    /// The names of planted bugs.
    pub bugs: Vec<String>,
    /// The seed of its random choices.
    pub seed: u64,
}

/// Why a node cannot run.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// A setting is wrong.
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// There is no such bug.
    #[error(transparent)]
    Bug(#[from] UnknownBug),
    /// The clock page cannot be used.
    #[error(transparent)]
    ClockPage(#[from] ClockPageError),
    /// The data directory cannot be made or used.
    #[error("cannot use the data directory {folder}: {source}; check that it is a writable directory")]
    Folder {
        /// The directory.
        folder: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The member cannot start or continue, or the client address is taken.
    #[error(transparent)]
    Member(#[from] MemberError),
}

/// Runs a node on this machine until `shutdown` is ready. Once it serves, it fails only if its storage does.
pub async fn run(
    config: NodeConfig,
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> Result<(), NodeError> {
    run_boxed(config, Box::pin(shutdown)).await
}

/// Boxed, so that the node's code is compiled in this crate and not again in each caller.
fn run_boxed(
    config: NodeConfig,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, Result<(), NodeError>> {
    Box::pin(async move {
        match config.style {
            Style::Leader => {
                let options = parse_leader(&config.settings)?;
                run_as::<LeaderMember>(config, options, shutdown).await
            }
            Style::Quorum => {
                let options = settings::parse_quorum(&config.settings, config.peers.len() + 1)?;
                run_as::<QuorumMember>(config, options, shutdown).await
            }
        }
    })
}

async fn run_as<M: member::Member>(
    config: NodeConfig,
    options: M::Options,
    shutdown: BoxFuture<'static, ()>,
) -> Result<(), NodeError> {
    let bugs = config.bugs.iter().try_fold(Bugs::NONE, |bugs, name| name.parse().map(|bug| bugs.and(bug)))?;
    let plan = Plan {
        name: config.name.clone(),
        members: config.peers.keys().cloned().chain([config.name.clone()]).collect(),
        peer_listen: config.peer_listen.to_string(),
        secret: config.secret.clone(),
        options,
        bugs,
        place: config.place.clone(),
    };
    let clients = Clients {
        listen: config.client_listen.to_string(),
        bounds: host::bounds(config.peers.len().max(plan.place.regions.len())),
    };
    let world = host::world(config)?;
    Ok(Node::<M>::start(plan, clients, world).await?.serve(shutdown).await?)
}

/// A node's clients.
#[derive(Clone, Debug)]
pub struct Clients {
    /// Where it listens for them.
    pub listen: String,
    /// The limits on them.
    pub bounds: api::Bounds,
}

/// A started node, in any world.
pub struct Node<M> {
    name: String,
    member: Arc<M>,
    listener: Box<dyn Listener>,
    bounds: api::Bounds,
    cells: Option<Arc<dyn Dispatcher>>,
    world: World,
}

impl<M: member::Member> Node<M> {
    /// Starts a node's part in its cluster, then listens for clients.
    pub async fn start(plan: Plan<M::Options>, clients: Clients, world: World) -> Result<Self, MemberError> {
        let (name, began) = (plan.name.clone(), world.clock.now());
        tracing::info!("starting node {name}, version {}", env!("CARGO_PKG_VERSION"));
        crate::migration::before_start(&world, &name).await?;
        cells::keep_layout(&name, &plan.place.cells, &world).await?;
        let Clients { listen, mut bounds } = clients;
        let cells = Cells::new(&name, &plan.place.cells, &mut bounds, plan.bugs, &world);
        let cells = cells.map(|cells| Arc::new(cells) as Arc<dyn Dispatcher>);
        let member = Arc::new(M::start(plan, world.clone()).await?);
        let listener = world.net.listen(&listen).await;
        let listener = listener.map_err(|source| MemberError::Listen { address: listen.clone(), source })?;
        let took = (world.clock.now() - began).as_millis();
        tracing::info!("serving clients on {listen}; the start took {took} ms");
        Ok(Self { name, member, listener, bounds, cells, world })
    }

    /// The node's part in its cluster.
    #[must_use]
    pub fn member(&self) -> &Arc<M> {
        &self.member
    }

    /// Serves clients until `shutdown` is ready, then shuts down cleanly. Fails if the node's storage does.
    pub async fn serve(self, shutdown: impl Future<Output = ()>) -> Result<(), MemberError> {
        let Self { name, member, listener, bounds, cells, world } = self;
        let stop = CancellationToken::new();
        let status = status_of(&name, Arc::downgrade(&member), world.clock.clone());
        let seed = world.rng.stream("requests").next_u64();
        let service = api::Service::new(member.backend(), status, world.clock.clone(), seed)
            .within(bounds)
            .offering(member.features());
        let serving =
            api::serve(listener, Arc::new(service.dispatched_by(cells)), world.spawn.clone(), stop.clone());
        tokio::pin!(serving);
        let failure = tokio::select! {
            biased;
            () = shutdown => None,
            () = &mut serving => None,
            failure = member.failed() => Some(failure),
        };
        if let Some(failure) = failure {
            tracing::error!(node = name, %failure, "the node ends");
            return Err(failure);
        }
        stop.cancel();
        serving.await;
        if let Some(member) = Arc::into_inner(member) {
            member.stop().await;
        }
        tracing::info!("stopped");
        Ok(())
    }
}

/// The body of `GET /growler/status`: the clocks, and the member's status.
fn status_of(name: &str, member: Weak<impl member::Member>, clock: Arc<dyn Clock>) -> api::Status {
    let name = name.to_owned();
    Arc::new(move || {
        let mut status = json!({
            "node": name,
            "version": env!("CARGO_PKG_VERSION"),
            "wall_ns": clock.wall(),
            "mono_ns": clock.now().0,
            "rss_bytes": host::resident_bytes(),
        });
        if let (Some(member), Some(fields)) = (member.upgrade(), status.as_object_mut()) {
            fields.extend(member.status());
        }
        status
    })
}

/// Whether a node has stored anything in this directory. One that cannot be read may hold data, and counts as such.
#[must_use]
pub fn has_data(directory: &std::path::Path) -> bool {
    // Opening would create it.
    directory.try_exists().unwrap_or(true)
        && crate::world::HostDisk::open(directory)
            .map_or(true, |disk| crate::engine::Engine::exists(&disk).unwrap_or(true))
}
