//! The state that all work of one quorum node shares.

use std::sync::atomic::AtomicBool;

use super::cluster::Cluster;
use super::options::Options;
use super::replica::Replica;
use crate::world::World;

/// The result of background work. An error is only logged, and the work is retried.
pub(crate) type Outcome = Result<(), Box<dyn std::error::Error + Send + Sync>>;

/// Requests, repair and rebalancing have no state of their own, so their modules add methods to this type.
pub(crate) struct QuorumNode {
    pub(crate) world: World,
    pub(crate) options: Options,
    pub(crate) cluster: Cluster,
    pub(crate) replica: Replica,
    /// Whether this node is no founder, and has not fetched the catalogue from a node with data since it started.
    pub(crate) awaits_catalogue: AtomicBool,
}
