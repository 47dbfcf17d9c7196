//! Administrative requests: reading a cluster's map, and changing its shape.
//!
//! Requests go to a node's peer port, so only those who know the cluster's secret can send them.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use crate::bugs::Bugs;
use crate::peer::{Identity, Lane, Link, Secret, Service};
use crate::world::World;

/// The first byte of an administrative request. No mode's own request begins with it.
const MARKER: u8 = 0xff;

/// How long a node may take to respond.
const TIMEOUT: Duration = Duration::from_secs(5);

/// An administrative request. Changes are accepted at once and carried out in the background.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminRequest {
    /// The map as this node knows it. It responds without asking others.
    Map,
    /// Moves all replicas off a node, then removes it. Repeating it does no harm.
    Remove {
        /// The node's name.
        node: String,
    },
    /// Splits a partition.
    Split {
        /// Its name; none for the busiest one.
        partition: Option<String>,
    },
}

/// A cluster's shape, as one node knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterView {
    /// The cluster's identity: the names of its founders, joined by commas.
    pub cluster: String,
    /// Grows with every change.
    pub version: u64,
    /// How many replicas each partition should have.
    pub replication_factor: u32,
    /// Whether no join, leave, move or split is under way or due.
    pub is_settled: bool,
    /// Its nodes, without those that have left.
    pub nodes: Vec<NodeView>,
    /// Its partitions, in the order of their ranges; closed ones last.
    pub partitions: Vec<PartitionView>,
}

impl ClusterView {
    /// Whether a founder of this name has run, or has left.
    pub(crate) fn knows_of_earlier(&self, name: &str) -> bool {
        self.cluster.split(',').any(|founder| founder == name)
            && self.nodes.iter().all(|node| node.name != name || node.has_started)
    }
}

/// A node of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeView {
    /// Its name.
    pub name: String,
    /// Its zone.
    pub zone: Option<String>,
    /// `joining`, `active`, `unreachable` or `leaving`.
    pub state: String,
    /// Whether it is known to have run, so that an empty directory means lost data.
    pub has_started: bool,
}

/// A partition and its replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionView {
    /// Its name.
    pub name: String,
    /// The first and last hash that it covers.
    pub range: (u64, u64),
    /// The nodes with a full replica.
    pub replicas: Vec<String>,
    /// The partition that it was split from.
    pub parent: Option<String>,
    /// `active`, `moving`, `splitting` or `closed`.
    pub state: String,
}

/// Carries out administrative requests.
#[async_trait]
pub(crate) trait Administration: Send + Sync + 'static {
    /// The map after the request, or why it was rejected.
    async fn administer(&self, request: AdminRequest) -> Result<ClusterView, String>;
}

/// A mode's peer service, with administrative requests beside its own.
pub(crate) struct Administered {
    pub(crate) service: Arc<dyn Service>,
    pub(crate) administration: Arc<dyn Administration>,
}

#[async_trait]
impl Service for Administered {
    async fn answer(&self, from: &str, request: Bytes) -> Option<Bytes> {
        let Some((&MARKER, body)) = request.split_first() else {
            return self.service.answer(from, request).await;
        };
        let response = match postcard::from_bytes(body) {
            Ok(request) => self.administration.administer(request).await,
            Err(error) => Err(format!("cannot decode the request: {error}")),
        };
        postcard::to_stdvec(&response).ok().map(Bytes::from)
    }
}

/// Sends a request to the node called `node`, whose peer port the world's network must know.
///
/// # Errors
/// The node cannot be reached, does not know this secret, or rejects the request.
pub async fn call(
    world: &World,
    secret: &Secret,
    node: &str,
    request: &AdminRequest,
) -> Result<ClusterView, String> {
    let shutdown = CancellationToken::new();
    let _hang_up = shutdown.clone().drop_guard();
    let me = Identity { cluster: String::new(), node: String::from("owner"), secret: secret.clone() };
    let link = Link::new(world.clone(), me, Lane::Bulk, node, Bugs::NONE, shutdown);
    let body = postcard::to_extend(request, vec![MARKER]).map_err(|error| error.to_string())?;
    let response = link.call(body.into(), TIMEOUT).await.map_err(|error| error.to_string())?;
    postcard::from_bytes(&response).map_err(|error| format!("cannot decode the response: {error}"))?
}
