//! The peer requests of the leader mode, in postcard over [`crate::peer`].
//!
//! Postcard numbers variants by position, so [`crate::peer::PROTOCOL`] changes when one moves, or a body changes its
//! meaning. None of these is stored.

use std::ops::Bound;

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};

use super::command::TableId;
use super::encoding::encode_after;
use super::types::{NodeId, SnapshotMeta, TypeConfig, Vote};
use crate::item::index::IndexId;
use crate::item::key::PrimaryKey;

/// A replica group's number: 0 is the catalogue, partition `p` is group `p + 1`.
pub type GroupId = u32;

/// The catalogue's group.
pub(crate) const CATALOGUE: GroupId = 0;

/// A partition's name, as clients see it.
#[must_use]
pub fn partition_name(group: GroupId) -> String {
    format!("p{}", group.saturating_sub(1))
}

/// A group's name in the status and the log.
pub(crate) fn group_name(group: GroupId) -> String {
    if group == CATALOGUE { String::from("catalogue") } else { partition_name(group) }
}

/// A request between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Consensus: entries or a heartbeat.
    Append(GroupId, AppendEntriesRequest<TypeConfig>),
    /// Consensus: a candidate asks for a vote.
    Vote(GroupId, VoteRequest<TypeConfig>),
    /// Consensus: a node asks whether it would get a vote.
    PreVote(GroupId, VoteRequest<TypeConfig>),
    /// Consensus: leadership moves.
    Transfer(GroupId, TransferLeaderRequest<TypeConfig>),
    /// A piece of a snapshot. `transfer` identifies one sending, whose pieces are numbered from 0 and sent in order.
    SnapshotPiece { group: GroupId, transfer: u64, piece: u32, bytes: Bytes },
    /// All `pieces` of a transfer were sent: install the snapshot, under the sending leader's `vote`.
    SnapshotEnd { group: GroupId, transfer: u64, pieces: u32, vote: Vote, meta: Box<SnapshotMeta> },
}

/// The response to a [`Request`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// To [`Request::Append`].
    Append(AppendEntriesResponse<TypeConfig>),
    /// To [`Request::Vote`] and [`Request::PreVote`].
    Vote(VoteResponse<TypeConfig>),
    /// To [`Request::Transfer`].
    Transfer(TransferLeaderResponse<TypeConfig>),
    /// To [`Request::SnapshotPiece`].
    PieceTaken,
    /// To [`Request::SnapshotEnd`].
    Snapshot(SnapshotResponse<TypeConfig>),
    /// The request was not served, and why.
    Refused(String),
}

/// The items that one pass of a read-only transaction reads.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Look {
    pub keys: Vec<(TableId, PrimaryKey)>,
    /// Whether the items are returned, or only their versions.
    pub shows_items: bool,
}

/// A read of a range of storage keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RangeRead {
    pub table: TableId,
    /// An index of it, to read its entries instead.
    pub index: Option<IndexId>,
    /// For a local index: return the whole items, not their projections.
    pub whole: bool,
    pub low: Bound<Vec<u8>>,
    pub high: Bound<Vec<u8>>,
    /// In ascending order, else descending.
    pub forward: bool,
    pub max_items: usize,
    /// The most bytes; one item is always read.
    pub max_bytes: usize,
}

/// Why an operation failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Refusal {
    /// This node does not lead the group, or cannot prove it. Nothing was appended. `hint` may be the leader.
    NotLeader { hint: Option<NodeId> },
    /// Nothing was appended, and asking elsewhere would not help.
    Unavailable(String),
    /// It may have been appended.
    Unknown(String),
}

/// Encodes a request or a response. It never fails for the types of this module.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Bytes, postcard::Error> {
    encode_after(&[], value).map(Bytes::from)
}
