//! The interface between the API and a replication mode.
//!
//! A backend must never return [`BackendError::Unavailable`] for a write that may have reached a log. That is
//! [`BackendError::Unknown`], and clients rely on the difference. Every result names the partition that served it, for the
//! response header that test harnesses read.
//!
//! A mode that keeps several versions of an item exposes them through the protocol's extension: [`Ask`] in requests,
//! [`Extension`] in responses. Versions are opaque to the API.
//!
//! A call's future is dropped when its client disconnects. The operation may then be applied or not, but never in part.

mod error;

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

pub use self::error::{BackendError, Limit};
use crate::bugs::Bugs;
use crate::item::index::IndexId;
use crate::item::key::{KeyRange, KeyValue, PrimaryKey, SortCondition};
use crate::item::{Item, TableSchema, key};
use crate::mutation::{Mutation, MutationRefused, MutationReply};
use crate::record::{ShardPart, ShardRead};

/// A store of tables. Any read fails if it cannot return data of the requested consistency.
#[async_trait]
pub trait Backend: Send + Sync {
    /// Creates a table.
    ///
    /// # Errors
    /// [`BackendError::TableInUse`] when there is one of this name.
    async fn create_table(&self, schema: TableSchema) -> Result<TableDescription, BackendError>;

    /// Describes a table.
    ///
    /// # Errors
    /// [`BackendError::TableNotFound`] when there is none.
    async fn describe_table(&self, table: &str) -> Result<TableDescription, BackendError>;

    /// Describes a table before an operation on its items, also one that is then throttled. It should cost no more than a
    /// look into a local map, and may leave out the counts, except the size of a table with a local index.
    async fn describe_for_items(&self, table: &str) -> Result<TableDescription, BackendError> {
        self.describe_table(table).await
    }

    /// Up to `limit` table names in order, those after `start` when it is given, and whether there
    /// are more.
    async fn list_tables(
        &self,
        start: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<String>, bool), BackendError>;

    /// Deletes a table with its items and returns its last description.
    ///
    /// # Errors
    /// [`BackendError::TableNotFound`], or [`BackendError::TableBeingCreated`] if the client should retry.
    async fn delete_table(&self, table: &str) -> Result<TableDescription, BackendError>;

    /// Replaces a table's schema by the result of `change`, atomically with respect to concurrent changes.
    ///
    /// # Errors
    /// [`BackendError::TableNotFound`], the error of `change`, or [`BackendError::NotOffered`] if this mode's tables cannot
    /// change.
    async fn alter_table(
        &self,
        _table: &str,
        _change: &Alteration<'_>,
    ) -> Result<TableDescription, BackendError> {
        Err(BackendError::NotOffered)
    }

    /// Reads the next entries of an index, in the order of their storage keys.
    ///
    /// # Errors
    /// [`BackendError::NotOffered`] if this mode has no indexes.
    async fn index(&self, _range: IndexRange, _consistency: Consistency) -> Result<Page, BackendError> {
        Err(BackendError::NotOffered)
    }

    /// How many shard numbers are in use, from 0. After splits, a stream may have only some of them.
    fn shards(&self) -> u32 {
        0
    }

    /// The shard that was split into this one and its sibling.
    fn parent_shard(&self, _shard: u32) -> Option<u32> {
        None
    }

    /// Whether a shard number is in use, even if this node had not heard of it yet.
    async fn has_shard(&self, shard: u32) -> Result<bool, BackendError> {
        Ok(shard < self.shards())
    }

    /// Reads a part of a shard of a table's stream; none when there is no such stream.
    ///
    /// # Errors
    /// [`BackendError::NotOffered`] if this mode has no streams.
    async fn shard(
        &self,
        _table: &str,
        _shard: u32,
        _read: ShardRead,
    ) -> Result<Option<ShardPart>, BackendError> {
        Err(BackendError::NotOffered)
    }

    /// The partition that holds (or would hold) an item, as far as this node knows, so that an error
    /// can name it too.
    fn partition_of(&self, _table: &str, _key: &PrimaryKey) -> Option<String> {
        None
    }

    /// Changes one item, at most once. A mode without versions ignores `ask`.
    ///
    /// # Errors
    /// [`BackendError::Validation`] if this mode cannot satisfy `ask`, [`BackendError::Unavailable`] if the write definitely
    /// was not and will not be applied, [`BackendError::Unknown`] if it is indeterminate.
    async fn write(&self, mutation: Mutation, ask: &Ask) -> Result<Written, BackendError>;

    /// Applies several mutations atomically.
    ///
    /// # Errors
    /// As for [`Backend::write`]; [`BackendError::NotOffered`] when this mode has no transactions.
    async fn transact(&self, _transaction: Transaction) -> Result<Transacted, BackendError> {
        Err(BackendError::NotOffered)
    }

    /// Reads several items atomically. The keys are distinct.
    ///
    /// # Errors
    /// [`BackendError::NotOffered`] if this mode has no transactions.
    async fn get_together(&self, _keys: &[(String, PrimaryKey)]) -> Result<Together, BackendError> {
        Err(BackendError::NotOffered)
    }

    /// Reads one item. A mode without versions ignores `ask`.
    ///
    /// # Errors
    /// [`BackendError::Validation`] if this mode cannot satisfy `ask`.
    async fn get(
        &self,
        table: &str,
        key: &PrimaryKey,
        consistency: Consistency,
        ask: &Ask,
    ) -> Result<Got, BackendError>;

    /// Reads the next items of one hash key, in the order of the sort key.
    async fn query(&self, range: QueryRange, consistency: Consistency) -> Result<Page, BackendError>;

    /// Reads the next items of a table, in the order of storage keys.
    async fn scan(&self, range: ScanRange, consistency: Consistency) -> Result<Page, BackendError>;

    /// The node's planted bugs, for those that are in the API's handlers.
    fn bugs(&self) -> Bugs {
        Bugs::NONE
    }
}

/// Maps a table's schema to its new one. It is called again if the table changed concurrently.
pub type Alteration<'a> = dyn Fn(&TableSchema) -> Result<TableSchema, BackendError> + Send + Sync + 'a;

/// The consistency of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Consistency {
    /// `ConsistentRead: true`: every write that was acknowledged before is seen.
    Strong,
    /// `ConsistentRead: false`: some state of the past.
    Eventual,
}

/// A request's options beyond DynamoDB's API. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ask {
    /// Overrides the read quorum. At least 1.
    pub r: Option<u32>,
    /// Overrides the write quorum. At least 1.
    pub w: Option<u32>,
    /// The client's causal context: a token from an earlier response, not yet decoded.
    pub context: Option<String>,
    /// List all versions in [`Extension::versions`].
    pub siblings: bool,
    /// Read this node's own row and ask no other node. Always with `siblings`.
    pub local: bool,
    /// The client requested the old image, so the write cannot be blind.
    pub old_image: bool,
}

/// A response's version data, beyond DynamoDB's API.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Extension {
    /// The causal context to send with a later write: opaque, URL-safe base64.
    pub context: String,
    /// The context in readable form: the highest counter seen of each actor.
    pub clock: BTreeMap<String, u64>,
    /// A read's versions, sorted and joined with `|`, empty when there are none; a write's own version.
    pub version: String,
    /// When the item that is shown was written, or this write's own time. None when nothing was ever
    /// written.
    pub timestamp: Option<Timestamp>,
    /// The number of siblings, including tombstones.
    pub siblings: u64,
    /// The siblings, if they were requested.
    pub versions: Option<Vec<SiblingVersion>>,
}

/// The wall-clock time of a write, by the node that took it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Timestamp {
    /// Nanoseconds since 1970.
    pub ns: i64,
    /// The node whose clock it was; decides between equal times.
    pub node: String,
}

/// One of an item's concurrent versions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiblingVersion {
    /// The item; `None` is a deletion.
    pub item: Option<Item>,
    /// Its version.
    pub version: String,
    /// When it was written.
    pub timestamp: Timestamp,
}

/// A table's lifecycle state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableStatus {
    /// Not usable yet.
    Creating,
    /// Usable.
    Active,
    /// Usable, and being changed.
    Updating,
    /// Being deleted.
    Deleting,
}

/// A table as DescribeTable shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableDescription {
    /// Its schema. Shared, since every request needs it.
    pub schema: Arc<TableSchema>,
    /// Its state.
    pub status: TableStatus,
    /// When it was created: wall-clock milliseconds since 1970, only for display.
    pub created_ms: u64,
    /// Distinguishes it from other tables of the same name.
    pub id: u128,
    /// Its number of items; may lag behind, as DynamoDB's does by hours.
    pub item_count: u64,
    /// The size of its items in bytes; may lag behind.
    pub size_bytes: u64,
    /// The number of entries of its indexes, and their size in bytes; may lag behind.
    pub index_sizes: BTreeMap<IndexId, (u64, u64)>,
}

/// The result of a write that was applied or rejected.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Written {
    /// The images, or why it was rejected.
    pub reply: Result<MutationReply, MutationRefused>,
    /// The partition that holds the item.
    pub partition: String,
    /// Version data, in a mode that has it.
    pub extension: Option<Box<Extension>>,
}

/// Mutations that are applied atomically.
#[derive(Clone, Debug, PartialEq)]
pub struct Transaction {
    /// The changes and checks, each of another item.
    pub mutations: Vec<Mutation>,
    /// The `ClientRequestToken`, which makes retries idempotent for a time.
    pub token: Option<String>,
    /// Whether to return the old and new images.
    pub with_images: bool,
}

impl Transaction {
    /// A hash of the mutations, to detect a token that is reused for others.
    #[must_use]
    pub(crate) fn fingerprint(&self) -> u128 {
        let bytes = postcard::to_stdvec(&self.mutations).unwrap_or_default();
        let hash = Sha256::digest(bytes);
        hash.iter().take(16).fold(0, |number, byte| number << 8 | u128::from(*byte))
    }
}

/// The outcome of a transaction.
#[derive(Clone, Debug, PartialEq)]
pub enum Transacted {
    /// It committed. The images of each item, if they were requested.
    Done(Vec<MutationReply>),
    /// An earlier request with its token committed it.
    Repeated,
    /// It aborted, with the reason for each mutation that has one.
    Cancelled(Vec<Option<MutationRefused>>),
    /// An earlier request with its token has not ended.
    InProgress,
    /// Its token was used for another request. Nothing was applied.
    Mismatch,
}

/// The result of an atomic read of several items.
#[derive(Clone, Debug, PartialEq)]
pub enum Together {
    /// The items, in the order of the keys.
    Items(Vec<Option<Item>>),
    /// The read conflicted with writes. True for each item that was being changed.
    Conflicts(Vec<bool>),
}

/// The result of a read of one item.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Got {
    /// The item, if there is one.
    pub item: Option<Item>,
    /// The partition that holds it.
    pub partition: String,
    /// Version data, in a mode that has it.
    pub extension: Option<Box<Extension>>,
}

/// A part of the items of one hash key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct QueryRange {
    /// The table.
    pub table: String,
    /// The hash key.
    pub hash: KeyValue,
    /// Which sort keys.
    pub sort: SortCondition,
    /// By ascending sort key, else descending.
    pub forward: bool,
    /// Only items that come after this key in the direction asked for.
    pub start: Option<PrimaryKey>,
    /// End the page before the item that would bring it above this many bytes; one item is always
    /// returned when there is one.
    pub max_bytes: usize,
    /// End the page after this many items.
    pub max_items: usize,
}

/// A part of a table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ScanRange {
    /// The table.
    pub table: String,
    /// Only items that come after this key.
    pub start: Option<PrimaryKey>,
    /// Which of how many equal parts of the hash space; `None` means all of it.
    pub segment: Option<(u32, u32)>,
    /// As in [`QueryRange`].
    pub max_bytes: usize,
    /// As in [`QueryRange`].
    pub max_items: usize,
}

/// A part of an index.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IndexRange {
    /// The table.
    pub table: String,
    /// The number of the index.
    pub index: IndexId,
    /// The storage keys of the entries to read.
    pub keys: KeyRange,
    /// Of a local index: the items themselves, and not what it shows of them.
    pub whole: bool,
    /// By ascending key, else descending.
    pub forward: bool,
    /// As in [`QueryRange`].
    pub max_bytes: usize,
    /// As in [`QueryRange`].
    pub max_items: usize,
}

/// A page of a query or scan.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Page {
    /// The items, in order.
    pub items: Vec<Item>,
    /// Whether the page ended because it was full rather than because nothing is left. A page that
    /// is full with the very last item may say so too; one without items may not.
    pub more: bool,
    /// The partition (or partitions, with commas) that it came from.
    pub partition: String,
}

impl QueryRange {
    /// The storage keys to read, with the start taken into account. A backend needs no more than
    /// this, the direction and the page's limits.
    #[must_use]
    pub fn storage_range(&self) -> KeyRange {
        let range = self.sort.storage_range(&self.hash);
        match &self.start {
            Some(start) => key::resume(range, start, self.forward),
            None => range,
        }
    }
}

impl ScanRange {
    /// The storage keys to read, with the start taken into account.
    #[must_use]
    pub fn storage_range(&self) -> KeyRange {
        let (segment, total) = self.segment.unwrap_or((0, 1));
        let range = key::segment_range(segment, total);
        match &self.start {
            Some(start) => key::resume(range, start, true),
            None => range,
        }
    }
}
