//! Requests between regions. They go to the peer port of any node of the other region.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::api::backend::BackendError;
use crate::item::definition::TableDefinition;
use crate::item::global::{GlobalTable, ReplicaId};
use crate::item::key::KeyRange;
use crate::leader::protocol::global_items::register::Step;
use crate::leader::protocol::global_items::update::Update;
use crate::peer::{CallError, Connector, Links};

/// The first byte of a [`RegionRequest`]. No other request begins with it.
const MARKER: u8 = 0xfd;

/// How long a region may take to respond. A dead link is noticed sooner.
const TIMEOUT: Duration = Duration::from_secs(4);

/// A request. Its response is a `Result<T, BackendError>`, with the `T` that the variant names. Each may be repeated.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum RegionRequest {
    /// Whether the region has a table of this name that is not being deleted: `bool`.
    HasTable(String),
    /// The sender's replica: `Option<Announcement>`, none if the region has no replica of it and needs none.
    Announce(Box<TableDefinition>),
    /// Writes, by storage key: `bool`, false if some must be sent again.
    Replicate(Target, Vec<(Vec<u8>, Update)>),
    /// A step of Paxos, or without one a read: `Register`.
    Paxos(Target, Vec<u8>, Option<Step>),
    /// The first items of a range that have a version: [`Heads`].
    Heads(Target, KeyRange),
    /// Whether the region has a table of this name with deletion protection: `bool`.
    IsProtected(String),
    /// The sender's replica, and the regions that it asks its arbiter to delete: `Option<TableDefinition>`, the arbiter's
    /// replica after that, or none if it rejects the request.
    DeleteReplicas(Box<TableDefinition>, Vec<String>),
}

/// The replica that a request is for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Target {
    pub(crate) table: String,
    pub(crate) id: ReplicaId,
}

impl Target {
    pub(crate) fn new(table: &str, global: &GlobalTable, region: &str) -> Self {
        Self { table: table.to_owned(), id: global.id_of(region) }
    }
}

/// A region's replica.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Announcement {
    pub(crate) table: TableDefinition,
    /// Whether it has sent the asking region all the items that it had.
    pub(crate) has_backfilled: bool,
}

/// For each key, the decided version's number and whether another is accepted; and the key at which the rest begins.
pub(crate) type Heads = (BTreeMap<Vec<u8>, (u64, bool)>, Option<Vec<u8>>);

impl RegionRequest {
    /// None for a request of another kind.
    pub(crate) fn decode(request: &[u8]) -> Option<Result<Self, BackendError>> {
        let body = request.strip_prefix(&[MARKER])?;
        Some(postcard::from_bytes(body).map_err(|error| BackendError::Validation(error.to_string())))
    }
}

/// This node's region, and its links to the others.
pub(crate) struct Regions {
    pub(crate) own: String,
    others: BTreeMap<String, Nodes>,
}

#[derive(Default)]
struct Nodes {
    links: Vec<Links>,
    /// Which of them is asked next. It moves on after a failure.
    turn: AtomicUsize,
}

impl Regions {
    /// None if the node is in no region.
    pub(crate) fn new(node: &str, regions: &BTreeMap<String, String>, connector: &Connector) -> Option<Self> {
        let (own, outsider) = (regions.get(node)?.clone(), connector.as_outsider());
        // So that the nodes of this region begin with different ones.
        let index_in_region = regions
            .iter()
            .filter(|(_, region)| **region == own)
            .take_while(|(name, _)| *name != node)
            .count();
        let mut others = BTreeMap::<String, Nodes>::new();
        for (node, region) in regions.iter().filter(|(_, region)| **region != own) {
            let nodes = others.entry(region.clone()).or_default();
            nodes.links.push(outsider.links(node, None));
            nodes.turn = index_in_region.into();
        }
        Some(Self { own, others })
    }

    pub(crate) fn others(&self) -> impl Iterator<Item = &str> {
        self.others.keys().map(String::as_str)
    }

    /// Sends a request to one node of a region. After an error it may or may not have been acted on.
    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        region: &str,
        request: &RegionRequest,
    ) -> Result<T, BackendError> {
        let failed =
            |why: &dyn std::fmt::Display| BackendError::Unavailable(format!("region {region}: {why}"));
        let nodes = self.others.get(region).ok_or_else(|| failed(&"this node knows none of its nodes"))?;
        let body = Bytes::from(postcard::to_extend(request, vec![MARKER]).map_err(|error| failed(&error))?);
        let mut untried = nodes.links.len();
        loop {
            let turn = nodes.turn.load(Ordering::Relaxed);
            let links = &nodes.links[turn % nodes.links.len()];
            let link =
                if matches!(request, RegionRequest::Replicate(..)) { &links.bulk } else { &links.main };
            let called = link.call(body.clone(), TIMEOUT).await;
            let response = match &called {
                Ok(response) => postcard::from_bytes(response).unwrap_or_else(|error| Err(failed(&error))),
                Err(error) => Err(failed(error)),
            };
            if response.is_err() {
                let _ = nodes.turn.compare_exchange(turn, turn + 1, Ordering::Relaxed, Ordering::Relaxed);
            }
            untried -= 1;
            if untried == 0 || !matches!(called, Err(CallError::NotSent { .. })) {
                return response;
            }
        }
    }
}
