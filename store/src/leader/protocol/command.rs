//! The commands in the Raft logs, and the replies to them.
//!
//! Commands are on disk and on the wire (postcard). A variant is never removed or reordered; new
//! ones are appended. A table is named by a [`TableId`] that is never used twice, so that a write
//! routed by an old catalogue cannot land in a new table of the same name.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::derived::{Derived, Feed, IndexUpdate};
use super::transaction::{AttemptId, Part, Prepared, Token};
use crate::item::TableSchema;
use crate::item::index::IndexId;
use crate::mutation::{Mutation, MutationRefused, MutationReply};

/// A table's number: the position in the catalogue's log at which it was created.
pub type TableId = u64;

/// One change of a replica group's state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Partitions: changes one item. `at_ms` is the Unix time of the request, by the receiving node's wall clock.
    Write { table: TableId, mutation: Box<Mutation>, at_ms: u64 },
    /// Partitions: creates a table, or updates its schema. A version that is not newer has no effect.
    OpenTable { table: TableId, version: u64, schema: TableSchema },
    /// Partitions: deletes a table and its items.
    DropTable { table: TableId },
    /// Catalogue: reserves a name and assigns an id. `created_ns` is the proposer's Unix time, and orders nothing.
    CreateTable { schema: TableSchema, created_ns: i64 },
    /// Catalogue: every partition has this version of the table. A version that is not the latest has no effect.
    ActivateTable { table: TableId, version: u64 },
    /// Catalogue: marks a table as being deleted, so that it serves no more requests.
    DeleteTable { name: String },
    /// Catalogue: every partition has dropped the table: its name is free.
    ForgetTable { table: TableId },
    /// Catalogue: replaces a table's schema, if the table still has this version.
    AlterTable { table: TableId, version: u64, schema: TableSchema },
    /// Partitions: deletes an expired item, if the mutation's condition still holds. `at_ms` is as in [`Command::Write`].
    Expire { table: TableId, mutation: Box<Mutation>, at_ms: u64 },
    /// Partitions: entries of a global index that this partition holds.
    UpdateIndex(Box<IndexUpdate>),
    /// Partitions: records how far a cursor has read this partition's changes. It never moves back.
    NoteFeed { table: TableId, index: IndexId, feed: Feed },
    /// Partitions: at least this much time has passed since the last such command.
    Age { by_ms: u64 },
    /// Partitions: phase 1 of a transaction attempt.
    Prepare(Box<Part>),
    /// Partitions: the attempt's home commits or aborts it, unless it is decided already.
    Decide { attempt: AttemptId, commits: bool },
    /// Partitions: a guest applies or discards a decided attempt's changes, and releases its locks.
    Settle { attempt: AttemptId, commits: bool },
    /// Partitions: every participant has settled these committed attempts.
    Forget(Vec<AttemptId>),
    /// Partitions: binds an idempotency token to a request.
    Claim(Token),
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write { table, .. } => write!(f, "write to table {table}"),
            Self::OpenTable { table, schema, .. } => write!(f, "open table {table} ({})", schema.name),
            Self::DropTable { table } => write!(f, "drop table {table}"),
            Self::CreateTable { schema, .. } => write!(f, "create table {}", schema.name),
            Self::ActivateTable { table, .. } => write!(f, "activate table {table}"),
            Self::DeleteTable { name } => write!(f, "delete table {name}"),
            Self::ForgetTable { table } => write!(f, "forget table {table}"),
            Self::AlterTable { table, .. } => write!(f, "alter table {table}"),
            Self::Expire { table, .. } => write!(f, "expire an item of table {table}"),
            Self::UpdateIndex(update) => write!(f, "update index {}", update.index),
            Self::NoteFeed { index, feed, .. } => write!(f, "index {index} has all up to {}", feed.through),
            Self::Age { by_ms } => write!(f, "{by_ms} ms have passed"),
            Self::Prepare(part) => write!(f, "prepare for attempt {:x}", part.attempt),
            Self::Decide { attempt, commits } => write!(f, "decide about attempt {attempt:x}: {commits}"),
            Self::Settle { attempt, commits } => write!(f, "end attempt {attempt:x}: {commits}"),
            Self::Forget(attempts) => write!(f, "forget {} attempts", attempts.len()),
            Self::Claim(token) => write!(f, "the token {} stands for a request", token.text),
        }
    }
}

/// The result of applying a command.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Reply {
    Done,
    /// [`Command::Write`]: it was applied, or rejected by its condition or the item.
    Written(Result<MutationReply, MutationRefused>),
    /// [`Command::Write`]: this partition has no such table (any more).
    NoSuchTable,
    /// The catalogue's commands: the table as it now is.
    Table(TableEntry),
    /// [`Command::CreateTable`]: the name is taken.
    NameTaken(TableEntry),
    /// [`Command::DeleteTable`], [`Command::AlterTable`]: not while the table is being created.
    BeingCreated,
    /// [`Command::AlterTable`]: it has another version.
    Altered,
    /// [`Command::Prepare`].
    Prepared(Prepared),
    /// [`Command::Decide`]: whether the attempt committed.
    Decided(bool),
    /// [`Command::Claim`]: whether the token is bound to this request.
    Claimed(bool),
}

/// What the catalogue knows about a table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TableEntry {
    pub id: TableId,
    /// Shared, since every request reads it.
    pub schema: Arc<TableSchema>,
    /// The position in the catalogue's log at which the schema was set.
    pub version: u64,
    pub state: TableState,
    /// When it was created, in nanoseconds since the Unix epoch. Only the catalogue knows.
    pub created_ns: i64,
    /// How many items a partition has of it.
    pub items: u64,
    /// The size of these items, as DynamoDB counts it.
    pub bytes: u64,
    /// How many of them transactions have locked.
    pub held: u64,
    /// The sequence number of the last deletion in a partition.
    pub last_deletion: u64,
    /// A partition's index and stream state. Shared, since every request clones the entry.
    pub derived: Arc<Derived>,
}

impl TableEntry {
    /// A table without items.
    #[must_use]
    pub fn new(id: TableId, schema: TableSchema, state: TableState, created_ns: i64) -> Self {
        Self {
            id,
            schema: Arc::new(schema),
            version: id,
            state,
            created_ns,
            items: 0,
            bytes: 0,
            held: 0,
            last_deletion: 0,
            derived: Arc::default(),
        }
    }

    /// The index and stream state, copied first if it is shared.
    pub(crate) fn derived(&mut self) -> &mut Derived {
        Arc::make_mut(&mut self.derived)
    }

    /// Whether it takes requests.
    #[must_use]
    pub fn serves(&self) -> bool {
        matches!(self.state, TableState::Active | TableState::Updating)
    }
}

/// A table's lifecycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TableState {
    /// Not every partition has it yet.
    Creating,
    /// It serves.
    Active,
    /// Not every partition has dropped it yet.
    Deleting,
    /// It serves, and not every partition knows its last version yet.
    Updating,
}
