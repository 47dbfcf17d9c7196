//! Changes of a cluster's shape: members, partitions, and where their replicas are.
//!
//! The nemesis keeps the list of current members, and starts and kills their processes through
//! [`Processes`](super::Processes). It repeats a request that fails, since another fault may be in the way.

use std::time::Duration;

use async_trait::async_trait;
use growler_plan::NodeName;
use serde::{Deserialize, Serialize};

use super::ClusterError;

/// Adds and removes nodes. In each call `members` are the other current members; some may be down.
#[async_trait]
pub trait Membership: Send + Sync {
    /// Prepares a spare node, so that it joins when its process is started next. The same for a node that has left, if
    /// [`Membership::can_rejoin`] allows it.
    ///
    /// # Errors
    /// When the cluster did not accept it.
    async fn join(&self, node: &str, members: &[NodeName]) -> Result<(), ClusterError>;

    /// Asks the cluster to remove a node. The nemesis kills it once [`Membership::members`] no longer lists it.
    ///
    /// # Errors
    /// When the cluster did not accept the request.
    async fn leave(&self, node: &str, members: &[NodeName]) -> Result<(), ClusterError>;

    /// Whether this node may join again after it has left. [`Membership::join`] then erases its data.
    fn can_rejoin(&self, node: &str) -> bool {
        let _ = node;
        false
    }

    /// Whether [`Membership::replace`] is supported.
    fn can_replace(&self) -> bool {
        false
    }

    /// Erases a dead node's data, so that it joins as a new node of the same name when it is started next.
    ///
    /// # Errors
    /// When the data could not be erased, or the cluster did not accept the new node.
    async fn replace(&self, node: &str, members: &[NodeName]) -> Result<(), ClusterError> {
        let _ = members;
        Err(ClusterError::new("replace", node, "not supported"))
    }

    /// The members that the cluster itself lists, with those that are still leaving. `Ok(None)` if it has no such list.
    ///
    /// # Errors
    /// When no node responds.
    async fn members(&self) -> Result<Option<Vec<NodeName>>, ClusterError>;

    /// The fewest members that a cell may be left with.
    fn minimum(&self) -> usize {
        3
    }

    /// How long one change may take, other faults included.
    fn deadline(&self) -> Duration {
        Duration::from_secs(60)
    }

    /// A node has left and has been killed: nothing but a join may start it again.
    fn departed(&self, node: &str) {
        let _ = node;
    }
}

/// Splits partitions.
#[async_trait]
pub trait Splits: Send + Sync {
    /// Asks for one split. `pick` is a random number, for choosing a cell or a partition.
    ///
    /// # Errors
    /// When the cluster did not accept the request.
    async fn split(&self, pick: u64) -> Result<(), ClusterError>;
}

/// Lookup of replica placement.
#[async_trait]
pub trait Placements: Send + Sync {
    /// The newest placement that a running member knows: one for each cell, or a single one without cells.
    ///
    /// # Errors
    /// When no node of some cell responds.
    async fn placement(&self) -> Result<Vec<Placement>, ClusterError>;
}

/// Where the replicas of a cluster, or of one cell, are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    /// The cell that it describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cell: Option<String>,
    /// How many replicas each partition should have.
    pub replication_factor: usize,
    /// Whether a join, leave, move or split is under way or due.
    #[serde(default)]
    pub is_changing: bool,
    /// The nodes that the cluster lists as members.
    pub nodes: Vec<NodeName>,
    /// The partitions that serve requests; not those closed by a split.
    pub partitions: Vec<PlacedPartition>,
}

/// A partition and its replicas.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacedPartition {
    /// Its name.
    pub name: String,
    /// The first and last 64-bit hash that it covers; it wraps around if the first is greater. None if it has no such range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range: Option<[u64; 2]>,
    /// The nodes with a full replica.
    pub replicas: Vec<NodeName>,
}
