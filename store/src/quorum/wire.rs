//! The peer requests of the quorum mode, in postcard over [`crate::peer`].
//!
//! Variants are only ever appended; [`crate::peer::PROTOCOL`] changes when a body changes its meaning.
//! Everything here may arrive twice, late, or long after its sender gave up: states merge, so only
//! [`Request::Coordinate`] mints something, and that is sent at most once.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::catalogue::{TableEntry, TableId};
use super::hints::Key;
use super::ring::PartitionId;
use super::version::State;
use crate::api::backend::{Ask, BackendError, Written};
use crate::item::key::KeyRange;
use crate::mutation::Mutation;

/// A key and one replica's state of it.
pub type Keyed = (Key, State);

/// A key that may be buried: its table and the digest of the state that is meant.
pub type Grave = (TableId, Key, u64);

/// A request between nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Request {
    /// A message of the failure detector.
    Gossip(Bytes),
    /// Merge a state into a row, or into the hint for the owner `hint_for`.
    Keep { table: TableId, key: Key, state: State, hint_for: Option<String> },
    /// Read a key's state.
    Fetch { table: TableId, key: Key },
    /// Coordinate a client's write within `within_ms`. It carries its table's entry, which the receiver may lack.
    Coordinate { within_ms: u32, entry: TableEntry, mutation: Box<Mutation>, ask: Ask },
    /// Merge the sender's catalogue.
    Tables(Vec<TableEntry>),
    /// A page of rows.
    Page { table: TableId, range: KeyRange, forward: bool, rows: usize, bytes: usize },
    /// The roots of the sender's trees of the partitions that both own.
    Roots(Vec<(TableId, PartitionId, u64)>),
    /// The leaves below some inner nodes.
    Leaves { table: TableId, partition: PartitionId, branches: Vec<usize> },
    /// The keys in some leaves.
    Digests { table: TableId, partition: PartitionId, leaves: Vec<usize> },
    /// Merge these states, and return the results that differ. An empty state only reads.
    Exchange { table: TableId, rows: Vec<Keyed> },
    /// Confirm that these tombstones may be collected.
    Confirm(Vec<Grave>),
    /// All nodes have confirmed: collect these tombstones.
    Bury(Vec<Grave>),
    /// Read repair: merge the result of a quorum read into a row.
    Repair { table: TableId, key: Key, state: State },
}

/// The response to a [`Request`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// Done; what was to be kept is on disk.
    Done,
    /// [`Request::Fetch`].
    State(State),
    /// [`Request::Coordinate`].
    Coordinated(Box<Result<Written, BackendError>>),
    /// [`Request::Tables`]: what the receiver knows now.
    Tables(Vec<TableEntry>),
    /// [`Request::Page`] and [`Request::Exchange`]: states, and whether there may be more.
    Rows(Vec<Keyed>, bool),
    /// [`Request::Roots`]: the inner numbers of the trees that differ.
    Differing(Vec<(TableId, PartitionId, Vec<u64>)>),
    /// [`Request::Leaves`]: by inner node.
    Leaves(Vec<(usize, Vec<u64>)>),
    /// [`Request::Digests`].
    Digests(Vec<(Key, u64)>),
    /// [`Request::Confirm`]: one for each.
    Confirmed(Vec<bool>),
    /// The request was not served and changed nothing, and why.
    Refused(String),
    /// The request's outcome is indeterminate, and why.
    Failed(String),
}

/// Encodes a request or a response. It never fails for the types of this module.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Bytes, postcard::Error> {
    postcard::to_stdvec(value).map(Bytes::from)
}
