//! Links between the nodes of one cluster: requests and responses over the store's own framing.
//!
//! Each node keeps one outgoing connection per peer and [`Lane`], and multiplexes its calls on it; responses return in any
//! order. Bodies are opaque here: the replication mode supplies a [`Service`].
//!
//! Anybody can connect, so both sides first prove that they know the cluster's secret ([`handshake`]). Until then no request
//! is decoded, and a connection holds almost no memory.
//!
//! A partition may drop bytes silently, so an open connection proves nothing. While calls are pending, a link expects some
//! response, if only a pong. After [`SILENCE`] without a byte it drops the connection and dials again. Dialling and the
//! handshake have a deadline too.
//!
//! A failed call reports whether the request may have reached the peer ([`CallError`]). Callers use that to decide whether a
//! write may be retried elsewhere, so `NotSent` must be certain. Nothing is sent twice.

mod frame;
mod handshake;
mod link;
mod listener;
mod secret;

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use handshake::Identity;
pub(crate) use link::Connector;
pub use link::{Link, Links};
pub(crate) use listener::MAX_HANDSHAKES;
pub use listener::serve;
pub use secret::{Secret, SecretError};

/// The version of framing, handshake and bodies. A node rejects peers of another version.
pub const PROTOCOL: u16 = 7;

/// How long a link with pending calls may receive nothing before its connection counts as dead.
pub(crate) const SILENCE: Duration = Duration::from_millis(500);

/// How long dialling and the handshake may take.
const DIAL: Duration = Duration::from_millis(300);

/// How long a link stays down after a failed dial, and calls fail at once.
const RETRY: Duration = Duration::from_millis(60);

/// The purpose of a connection. Each lane to a peer has its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Lane {
    /// Consensus and forwarded requests.
    Main,
    /// Snapshots, which must not delay the rest.
    Bulk,
}

/// Why a call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the fields")]
pub enum CallError {
    /// The peer definitely did not get the request: there was no connection to send it on.
    #[error("node {peer} cannot be reached: {reason}")]
    NotSent { peer: String, reason: String },
    /// The peer may or may not have got the request, and may still act on it.
    #[error("no answer from node {peer}: {reason}")]
    Lost { peer: String, reason: String },
}

/// Serves a node's peers.
#[async_trait]
pub trait Service: Send + Sync + 'static {
    /// Responds to one request of the peer called `from`. `None` sends no response.
    async fn answer(&self, from: &str, request: Bytes) -> Option<Bytes>;
}
