//! Peer requests for clients' operations and the cluster's shape. Those of Raft are in [`super::wire`].

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::encoding::encode_after;
use super::map::NodeRecord;
use super::operation::Operation;
use super::reconfiguration::Step;
use super::types::LogId;
use super::usage::Report;
use super::wire::GroupId;

/// The first byte of a [`Message`]. No `Request` begins with it.
const MARKER: u8 = 0xfe;

/// A request. Its response is a `Result<T, String>`, with the `T` that the variant names.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(private_interfaces, reason = "tests outside the crate send only the forwarded reads and writes")]
pub enum Message {
    /// The peer's map, if it is newer: `Option<PartitionMap>`.
    Map { newer_than: u64 },
    /// An eventually consistent read from the peer's replica: `Outcome`.
    Read { group: GroupId, operation: Operation },
    /// The peer's replicas, for the reconciler: `NodeReport`.
    Report { moving: BTreeSet<GroupId> },
    /// A step of a move, for a group's leader, if its membership is still the one set at `since`: `()`.
    Step { group: GroupId, since: Option<LogId>, step: Step },
    /// Adds a node, which replaces any earlier one of its name: `(NodeId, PartitionMap)`.
    Join(NodeRecord),
    /// A node's use of capacity, for the catalogue's leader: `Grants`.
    Usage(Report),
    /// An operation for a group's leader, and how long the sender still waits: `Result<Outcome, Refusal>`.
    Forward { group: GroupId, within_ms: u32, operation: Operation },
}

impl Message {
    pub fn encode(&self) -> Result<Bytes, String> {
        encode_after(&[MARKER], self).map(Bytes::from).map_err(|error| error.to_string())
    }

    /// None for a request of another kind.
    pub(crate) fn decode(request: &[u8]) -> Option<Result<Self, String>> {
        let body = request.strip_prefix(&[MARKER])?;
        Some(postcard::from_bytes(body).map_err(|error| format!("cannot decode the message: {error}")))
    }
}
