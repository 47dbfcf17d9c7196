//! What nodes of the leader style ask one another, in postcard over [`crate::peer`].
//!
//! Like commands, variants are only ever appended; [`crate::peer::PROTOCOL`] changes when a body
//! changes its meaning.

use std::ops::Bound;

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};

use super::command::TableId;
use super::types::{NodeId, SnapshotMeta, TypeConfig, Vote};
pub use crate::compat::wire::{Operation, Outcome};
use crate::item::index::IndexId;
use crate::item::{Item, PrimaryKey};

/// A replica group's number: 0 is the catalogue, partition `p` is group `p + 1`.
pub type GroupId = u32;

/// The catalogue's group.
pub const CATALOGUE: GroupId = 0;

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
    /// A piece of a snapshot, in order.
    SnapshotPiece {
        /// The group.
        group: GroupId,
        /// Tells this sending of a snapshot from others.
        transfer: u64,
        /// The piece's position, from 0.
        piece: u32,
        /// The bytes.
        bytes: Bytes,
    },
    /// All pieces were sent: install it.
    SnapshotEnd {
        /// The group.
        group: GroupId,
        /// As in the pieces.
        transfer: u64,
        /// How many pieces there were.
        pieces: u32,
        /// The sending leader's vote.
        vote: Vote,
        /// What the snapshot covers.
        meta: Box<SnapshotMeta>,
    },
    /// A client's operation, for the leader of a group. Nodes serve it, but send `Message::Forward` themselves.
    Forward {
        /// The group.
        group: GroupId,
        /// How long the asking node still waits, in milliseconds.
        within_ms: u32,
        /// The operation.
        operation: Operation,
    },
}

/// An answer between nodes.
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
    /// To [`Request::Forward`].
    Forwarded(Result<Outcome, Refusal>),
    /// The request was not served, and why.
    Refused(String),
}

/// Which items to look at, for a transaction that reads.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Look {
    /// Their tables and keys.
    pub keys: Vec<(TableId, PrimaryKey)>,
    /// Whether they are shown, or only whether they changed.
    pub shows_items: bool,
}

/// What was seen of an item.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Seen {
    /// The item, if it is there and was to be shown.
    pub item: Option<Item>,
    /// Where the change stands that made it so; of an item that is not there, the last change that removed any of its table.
    pub place: u64,
    /// Whether a transaction holds it.
    pub is_held: bool,
}

/// A read of a range of storage keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RangeRead {
    /// The table.
    pub table: TableId,
    /// An index of it, to read its entries instead.
    pub index: Option<IndexId>,
    /// Of a local index: the items themselves, and not what it shows of them.
    pub whole: bool,
    /// Where the range begins.
    pub low: Bound<Vec<u8>>,
    /// Where it ends.
    pub high: Bound<Vec<u8>>,
    /// In ascending order, else descending.
    pub forward: bool,
    /// The most items.
    pub max_items: usize,
    /// The most bytes; one item is always read.
    pub max_bytes: usize,
}

/// Why an operation was not done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// This node does not lead the group, or not for certain. Nothing was appended.
    NotLeader {
        /// Who may.
        hint: Option<NodeId>,
    },
    /// Nothing was appended, and asking elsewhere would not help.
    Unavailable(String),
    /// It may have been appended.
    Unknown(String),
}

/// Writes a request or an answer.
///
/// # Errors
/// Never for the types of this module; an error says what could not be written.
pub fn encode<T: Serialize>(value: &T) -> Result<Bytes, postcard::Error> {
    postcard::to_stdvec(value).map(Bytes::from)
}
