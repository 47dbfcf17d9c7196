//! Administrative requests to the nodes of one cluster or cell, straight to their peer ports.
//!
//! The nodes are those of the bundled store. A *cell* is a group of nodes with its own tables. The *cluster map* is a node's view
//! of the members and partitions.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use growler_checker::collections::collect_tree::CollectTree;
use growler_store::admin::{AdminRequest, ClusterView, call};
use growler_store::peer::Secret;
use growler_store::world::{HostClock, Rng, SimDisk, TokioNet, TokioSpawn, World};

/// How long a node may take to return its cluster map. That needs no other node, so a slower one is probably paused.
const MAP_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct AdminClient {
    world: World,
    secret: Secret,
    nodes: Vec<String>,
}

impl AdminClient {
    /// Creates a client for these nodes, given as `(name, peer address)`. It must be called within a tokio runtime.
    pub(crate) fn new(secret: Secret, peers: &[(String, SocketAddr)]) -> Self {
        let addresses = peers.iter().map(|(name, address)| (name.clone(), address.to_string()));
        let world = World {
            clock: Arc::new(HostClock::new()),
            // A client stores nothing.
            disk: Arc::new(SimDisk::new()),
            net: Arc::new(TokioNet::new(addresses.collect_tree())),
            rng: Rng::new(0, "owner"),
            spawn: Arc::new(TokioSpawn::new(tokio::runtime::Handle::current())),
        };
        Self { world, secret, nodes: peers.iter().map(|(name, _)| name.clone()).collect() }
    }

    /// The newest map that any of the nodes has.
    pub(crate) async fn map(&self) -> Result<ClusterView, String> {
        Ok(self.newest().await?.1)
    }

    /// Sends a change to the member with the newest cluster map, and returns the map in its response. It never retries on another
    /// node, because a partition split must not be repeated.
    pub(crate) async fn change(&self, request: &AdminRequest) -> Result<ClusterView, String> {
        call(&self.world, &self.secret, self.newest().await?.0, request).await
    }

    async fn newest(&self) -> Result<(&str, ClusterView), String> {
        let (mut views, mut errors) = (Vec::new(), Vec::new());
        for (node, response) in
            self.nodes.iter().zip(join_all(self.nodes.iter().map(|n| self.map_of(n))).await)
        {
            match response {
                Ok(view) => views.push((node.as_str(), view)),
                Err(error) => errors.push(error),
            }
        }
        // Among maps of the same version, prefer one from an active member, and then one that shows a change in progress.
        let rank = |(name, view): &(&str, ClusterView)| {
            let is_member = view.nodes.iter().any(|node| node.name == *name && node.state == "active");
            (view.version, is_member, !view.is_settled)
        };
        views.into_iter().max_by_key(rank).ok_or_else(|| match errors.is_empty() {
            true => String::from("no node is running"),
            false => format!("no node responds: {}", errors.join("; ")),
        })
    }

    async fn map_of(&self, node: &str) -> Result<ClusterView, String> {
        let response =
            growler_clock::timeout(MAP_TIMEOUT, call(&self.world, &self.secret, node, &AdminRequest::Map));
        response.await.unwrap_or_else(|_| Err(format!("{node} did not respond within {MAP_TIMEOUT:?}")))
    }
}
