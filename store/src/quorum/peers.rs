//! Requests to peers. Each is sent at most once.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::RwLock;

use super::placement::roster::{Roster, name_of};
use super::wire::{Answer, Request, encode};
use crate::peer::{CallError, Connector, Link, Links};

/// The timeout of background requests, which may write a batch to disk.
const IN_BACKGROUND: Duration = Duration::from_secs(5);

/// Why a request has no usable response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum AskError {
    /// The other node certainly did nothing.
    #[error("{0}")]
    Refused(String),
    /// The request's outcome is indeterminate.
    #[error("{0}")]
    Lost(String),
}

/// The links to all other nodes.
#[derive(Debug)]
pub(crate) struct Peers {
    connector: Connector,
    links: RwLock<BTreeMap<String, Links>>,
}

impl Peers {
    pub(crate) fn new(connector: Connector) -> Self {
        Self { connector, links: RwLock::default() }
    }

    /// Keeps links to exactly the other live nodes.
    pub(crate) fn follow(&self, roster: &Roster) {
        let mut links = self.links.write();
        let mut known = std::mem::take(&mut *links);
        for (id, node) in roster.live().filter(|(id, _)| **id != self.connector.identity.node) {
            if let Some(address) = &node.address {
                self.connector.world.net.learn(name_of(id), address);
            }
            links.insert(id.to_owned(), known.remove(id).unwrap_or_else(|| self.connector.links(id, None)));
        }
    }

    /// The other nodes' ids.
    pub(crate) fn names(&self) -> Vec<String> {
        self.links.read().keys().cloned().collect()
    }

    pub(crate) fn contains(&self, node: &str) -> bool {
        self.links.read().contains_key(node)
    }

    /// Whether the last attempt to connect to a node succeeded.
    pub(crate) fn is_reached(&self, node: &str) -> bool {
        self.links.read().get(node).is_none_or(|links| links.main.is_reached())
    }

    /// Sends a request on the main lane, for work that a client waits for.
    pub(crate) async fn ask(
        &self,
        node: &str,
        request: &Request,
        within: Duration,
    ) -> Result<Answer, AskError> {
        self.ask_encoded(node, encoded(request)?, within).await
    }

    /// The same for an encoded request.
    pub(crate) async fn ask_encoded(
        &self,
        node: &str,
        request: Bytes,
        within: Duration,
    ) -> Result<Answer, AskError> {
        let link = self.link(node, |links| &links.main)?;
        answer_of(link.call(request, within).await)
    }

    /// Sends a request on the bulk lane, so that it cannot delay clients.
    pub(crate) async fn ask_in_background(&self, node: &str, request: &Request) -> Result<Answer, AskError> {
        let link = self.link(node, |links| &links.bulk)?;
        answer_of(link.call(encoded(request)?, IN_BACKGROUND).await)
    }

    pub(crate) fn link(&self, node: &str, lane: fn(&Links) -> &Link) -> Result<Link, AskError> {
        let link = self.links.read().get(node).map(|links| lane(links).clone());
        link.ok_or_else(|| AskError::Refused(format!("{node} is not among this node's peers")))
    }
}

pub(crate) fn encoded(request: &Request) -> Result<Bytes, AskError> {
    encode(request).map_err(|error| AskError::Refused(error.to_string()))
}

fn answer_of(called: Result<Bytes, CallError>) -> Result<Answer, AskError> {
    let body = called.map_err(|error| match error {
        CallError::NotSent { .. } => AskError::Refused(error.to_string()),
        CallError::Lost { .. } => AskError::Lost(error.to_string()),
    })?;
    match postcard::from_bytes(&body) {
        Ok(Answer::Refused(reason)) => Err(AskError::Refused(reason)),
        Ok(Answer::Failed(reason)) => Err(AskError::Lost(reason)),
        Ok(answer) => Ok(answer),
        Err(error) => Err(AskError::Lost(format!("an answer that cannot be read: {error}"))),
    }
}

/// The error for a response of the wrong type.
pub(crate) fn odd(answer: &Answer) -> AskError {
    AskError::Lost(format!("an answer that does not belong to the question: {answer:?}"))
}
