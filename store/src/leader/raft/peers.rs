//! Links to the other nodes, by number. They follow the partition map.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::RwLock;
use serde::de::DeserializeOwned;

use crate::leader::protocol::cluster_message::Message;
use crate::leader::protocol::map::PartitionMap;
use crate::leader::protocol::types::NodeId;
use crate::peer::{Connector, Link, Links};

/// This node's links.
#[derive(Debug)]
pub(crate) struct Peers {
    links: RwLock<BTreeMap<NodeId, Links>>,
}

impl Peers {
    pub(crate) fn new(links: BTreeMap<NodeId, Links>) -> Self {
        Self { links: RwLock::new(links) }
    }

    /// Links to the map's new nodes, and drops the links to those that have left.
    pub(crate) fn follow(&self, map: &PartitionMap, me: NodeId, connector: &Connector) {
        let mut links = self.links.write();
        links.retain(|id, _| map.nodes.contains_key(id));
        for (id, node) in map.nodes.iter().filter(|(id, _)| **id != me) {
            links
                .entry(*id)
                .or_insert_with(|| connector.links(&node.peer_name(*id), node.address.as_deref()));
        }
    }

    /// The link to a node, on the bulk or the main lane.
    pub(crate) fn link(&self, node: NodeId, bulk: bool) -> Result<Link, String> {
        let links = self.links.read();
        let links = links.get(&node).ok_or_else(|| format!("node {node} is not among this node's peers"))?;
        Ok(if bulk { &links.bulk } else { &links.main }.clone())
    }

    /// Whether no peer was heard for this long.
    pub(crate) fn silent_for(&self, silence: Duration) -> bool {
        self.links.read().values().all(|links| links.main.silence() > silence)
    }

    /// Sends a message. After an error it may or may not have been acted on.
    pub(crate) async fn send<T: DeserializeOwned>(
        &self,
        node: NodeId,
        message: &Message,
        within: Duration,
    ) -> Result<T, String> {
        send(&self.link(node, false)?, message, within).await
    }
}

/// Sends a message on any link.
pub(crate) async fn send<T: DeserializeOwned>(
    link: &Link,
    message: &Message,
    within: Duration,
) -> Result<T, String> {
    let response = link.call(message.encode()?, within).await.map_err(|error| error.to_string())?;
    postcard::from_bytes(&response).map_err(|error| format!("cannot decode the response: {error}"))?
}
