//! Links between the nodes of one cluster: requests and answers over our own framing.
//!
//! Each node keeps one outgoing connection per peer and [`Lane`] and multiplexes all its calls on it;
//! answers come back on the same connection in any order. Bodies are opaque here: what is asked and
//! answered is the business of the store's style, which gives a [`Service`].
//!
//! Strangers can connect too. Before anything else is said, both sides prove that they know the cluster's secret
//! ([`handshake`]); nothing that comes before is decoded, and it holds next to nothing.
//!
//! The network may be cut at any moment in a way that swallows bytes silently, so a connection that
//! looks alive proves nothing. While calls are open a link wants to hear something, if only the
//! answer to a ping; after [`SILENCE`] without a byte it drops the connection and dials again. A
//! dial and its handshake have a deadline too, because they also may hang.
//!
//! A failed call says whether the request can have reached the peer ([`CallError`]): callers decide
//! by it whether a write may be sent elsewhere, so `NotSent` must never be claimed wrongly. Nothing
//! is sent twice.

mod frame;
mod handshake;
mod link;
mod listener;
mod secret;

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub(crate) use link::Connector;
pub(crate) use listener::MAX_HANDSHAKES;
pub use secret::{Secret, SecretError};
#[doc(hidden)]
pub use {
    handshake::Identity,
    link::{Link, Links},
    listener::serve,
};

/// The version of framing, handshake and bodies. A node refuses peers of another version.
#[doc(hidden)]
pub const PROTOCOL: u16 = 6;

/// How long a link with open calls may hear nothing before its connection counts as dead.
#[doc(hidden)]
pub const SILENCE: Duration = Duration::from_millis(500);

/// How long dialling and the handshake may take.
const DIAL: Duration = Duration::from_millis(300);

/// How long a link stays down after a failed dial, and calls fail at once.
const RETRY: Duration = Duration::from_millis(60);

/// Why a connection is separate from the others to the same peer.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Lane {
    /// Consensus and forwarded requests.
    Main,
    /// Snapshots, which must not delay the rest.
    Bulk,
}

/// Why a call has no answer.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The peer certainly did not get the request: there was no connection to send it on.
    #[error("node {peer} cannot be reached: {reason}")]
    NotSent {
        /// The peer.
        peer: String,
        /// Why.
        reason: String,
    },
    /// The peer may or may not have got the request, and may still act on it.
    #[error("no answer from node {peer}: {reason}")]
    Lost {
        /// The peer.
        peer: String,
        /// Why.
        reason: String,
    },
}

/// What a node answers its peers.
#[doc(hidden)]
#[async_trait]
pub trait Service: Send + Sync + 'static {
    /// Answers one request of the peer called `from`. `None` leaves it without an answer.
    async fn answer(&self, from: &str, request: Bytes) -> Option<Bytes>;
}
