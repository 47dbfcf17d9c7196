//! What replica groups agree on: the commands in their logs and the replies of applying them.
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
    /// Partitions: changes one item.
    Write {
        /// The table.
        table: TableId,
        /// The change and its condition.
        mutation: Box<Mutation>,
        /// When it was asked for, in milliseconds since the Unix epoch by the wall clock of the node that took it; only
        /// shown.
        at_ms: u64,
    },
    /// Partitions: a table exists from here on, or is something else from here on. What is known already changes nothing.
    OpenTable {
        /// The table.
        table: TableId,
        /// The version of its schema.
        version: u64,
        /// What it is.
        schema: TableSchema,
    },
    /// Partitions: a table and its items are gone.
    DropTable {
        /// The table.
        table: TableId,
    },
    /// Catalogue: reserves a name and gives the table its number.
    CreateTable {
        /// The table's name and keys.
        schema: TableSchema,
        /// When, in nanoseconds since the Unix epoch by the proposer's wall clock; only shown.
        created_ns: i64,
    },
    /// Catalogue: every partition has the table as it is in this version.
    ActivateTable {
        /// The table.
        table: TableId,
        /// The version of its schema. Of an older one than the last this says nothing.
        version: u64,
    },
    /// Catalogue: the table is being deleted: it takes no more requests.
    DeleteTable {
        /// The table's name.
        name: String,
    },
    /// Catalogue: every partition has dropped the table: its name is free.
    ForgetTable {
        /// The table.
        table: TableId,
    },
    /// Catalogue: a table becomes something else, unless it did since.
    AlterTable {
        /// The table.
        table: TableId,
        /// The version that it has.
        version: u64,
        /// What it is from now on.
        schema: TableSchema,
    },
    /// Partitions: removes an item whose time is over, if the condition in the mutation still says so.
    Expire {
        /// The table.
        table: TableId,
        /// The deletion and its condition.
        mutation: Box<Mutation>,
        /// As in [`Command::Write`].
        at_ms: u64,
    },
    /// Partitions: entries of a global index that this partition holds.
    UpdateIndex(Box<IndexUpdate>),
    /// Partitions: how far an index has this partition's changes.
    NoteFeed {
        /// The table.
        table: TableId,
        /// Its index.
        index: IndexId,
        /// How far. It never goes back.
        feed: Feed,
    },
    /// Partitions: so much time has passed since the last such command, or more.
    Age {
        /// In milliseconds.
        by_ms: u64,
    },
    /// Partitions: takes part in an attempt to carry out a transaction.
    Prepare(Box<Part>),
    /// Partitions: the home of an attempt decides about it, unless it has.
    Decide {
        /// The attempt.
        attempt: AttemptId,
        /// Whether it takes place.
        commits: bool,
    },
    /// Partitions: an attempt was decided about: its items are changed, or let go.
    Settle {
        /// The attempt.
        attempt: AttemptId,
        /// Whether it took place.
        commits: bool,
    },
    /// Partitions: all who took part in these attempts know that they took place.
    Forget(Vec<AttemptId>),
    /// Partitions: a client's token stands for this request.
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

/// What applying a command answered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Reply {
    /// Done, and there is nothing to say.
    Done,
    /// [`Command::Write`]: it took place, or its condition or the item refused it.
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
    /// [`Command::Decide`]: whether it took place.
    Decided(bool),
    /// [`Command::Claim`]: whether it does.
    Claimed(bool),
}

/// What the catalogue knows about a table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TableEntry {
    /// Its number.
    pub id: TableId,
    /// What it is. Shared: every request asks for it.
    pub schema: Arc<TableSchema>,
    /// The version of that: the position in the catalogue's log at which it became so.
    pub version: u64,
    /// Where it is in its life.
    pub state: TableState,
    /// When it was created, in nanoseconds since the Unix epoch. Only the catalogue knows.
    pub created_ns: i64,
    /// How many items a partition has of it.
    pub items: u64,
    /// The size of these items, as DynamoDB counts it.
    pub bytes: u64,
    /// How many items of a partition transactions hold.
    pub held: u64,
    /// Where the last change stands that removed an item from a partition.
    pub last_deletion: u64,
    /// What a partition has of it beside its items. Shared: every request asks for the table.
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

    /// What a partition has of it beside its items, to be changed.
    pub(crate) fn derived(&mut self) -> &mut Derived {
        Arc::make_mut(&mut self.derived)
    }

    /// Whether it takes requests.
    #[must_use]
    pub fn serves(&self) -> bool {
        matches!(self.state, TableState::Active | TableState::Updating)
    }
}

/// A table's life.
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
