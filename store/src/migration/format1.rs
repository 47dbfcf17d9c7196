//! Converts format 1 to format 3.
//!
//! Postcard is positional, so every type that has gained a field has a frozen copy here. Log entries are converted
//! rather than applied: one node cannot know which of them are committed, and a lagging replica still needs them.

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::{EmptyNode, EntryPayload, Membership};
use postcard::{Result, to_stdvec};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::compile_time::collect_tree::CollectTree;
use crate::engine::{Converter, EngineError, GroupId, GroupRead, GroupRows, TableId, Value};
use crate::item::key::KeyAttribute;
use crate::item::{Billing, Extras, Item, TableSchema};
use crate::leader::protocol::command::{Command, TableEntry, TableState};
use crate::leader::protocol::log_encoding::format_1_name;
use crate::leader::protocol::types::{Entry, LogId, NodeId, StoredMembership};
use crate::mutation::Mutation;
use crate::quorum::catalogue;
use crate::quorum::replica::Row;

/// Chooses by the replication mode stored in the data, which may not be the one that the node was started with.
pub(super) fn converter(read: &dyn Fn(GroupId) -> GroupRead) -> std::result::Result<Converter, EngineError> {
    let layout = read(GroupId::MAX).meta("layout")?;
    let is_quorum = layout.is_some_and(|layout| layout.ends_with(b"style=quorum"));
    Ok(if is_quorum { quorum } else { leader })
}

fn leader(value: Value<'_>, bytes: &[u8]) -> Result<Vec<u8>> {
    match value {
        // A row now starts with the log position of its last change. Zero precedes every later change.
        Value::Row => to_stdvec(&(0_u64, decode::<Item>(bytes)?)),
        Value::Meta("position") => {
            let Position { applied, membership, tables } = decode(bytes)?;
            let tables: BTreeMap<_, _> =
                tables.into_iter().map(|(id, table)| (id, table.upgrade())).collect_tree();
            let age_ms = 0_u64;
            to_stdvec(&(applied, membership, tables, age_ms))
        }
        Value::Meta(_) => Ok(bytes.to_vec()),
        Value::LogEntry => match decode(bytes)? {
            (log_id, Payload::Normal(command)) => {
                to_stdvec(&Entry { log_id, payload: EntryPayload::Normal(command.upgrade()) })
            }
            (log_id, Payload::Blank) => to_stdvec(&Entry { log_id, payload: EntryPayload::Blank }),
            (log_id, Payload::Membership(members)) => {
                to_stdvec(&Entry { log_id, payload: EntryPayload::Membership(members) })
            }
        },
    }
}

fn quorum(value: Value<'_>, bytes: &[u8]) -> Result<Vec<u8>> {
    match value {
        Value::Meta(name) if name.starts_with("table/") => {
            to_stdvec(&decode::<QuorumTable>(bytes)?.upgrade())
        }
        Value::Meta(_) | Value::Row => Ok(bytes.to_vec()),
        Value::LogEntry => {
            let (next_epoch, changes): (u64, Vec<Change<QuorumTable>>) = decode(bytes)?;
            to_stdvec(&(next_epoch, changes.into_iter().map(Change::upgrade).collect::<Vec<_>>()))
        }
    }
}

/// Rejects trailing bytes, which the conversion would drop.
fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    match postcard::take_from_bytes(bytes)? {
        (value, []) => Ok(value),
        _ => Err(postcard::Error::DeserializeBadEncoding),
    }
}

#[derive(Deserialize)]
struct Schema {
    name: String,
    hash: KeyAttribute,
    range: Option<KeyAttribute>,
    billing: Billing,
}

impl Schema {
    fn upgrade(self) -> TableSchema {
        let Self { name, hash, range, billing } = self;
        TableSchema { name, hash, range, billing, extras: Extras::default() }
    }
}

#[derive(Deserialize)]
struct Position {
    applied: Option<LogId>,
    membership: StoredMembership,
    tables: BTreeMap<TableId, LeaderTable>,
}

#[derive(Deserialize)]
struct LeaderTable {
    id: TableId,
    schema: Schema,
    state: TableState,
    created_ns: i64,
    items: u64,
    bytes: u64,
}

impl LeaderTable {
    fn upgrade(self) -> TableEntry {
        let Self { id, schema, state, created_ns, items, bytes } = self;
        TableEntry { items, bytes, ..TableEntry::new(id, schema.upgrade(), state, created_ns) }
    }
}

#[derive(Deserialize)]
enum Payload {
    Blank,
    Normal(LeaderCommand),
    Membership(Membership<NodeId, EmptyNode>),
}

#[derive(Deserialize)]
enum LeaderCommand {
    Write { table: TableId, mutation: Box<Mutation> },
    OpenTable { table: TableId, schema: Schema },
    DropTable { table: TableId },
    CreateTable { schema: Schema, created_ns: i64 },
    ActivateTable { table: TableId },
    DeleteTable { name: String },
    ForgetTable { table: TableId },
}

impl LeaderCommand {
    /// Schemas could not change in format 1, and a table's first version is its id.
    fn upgrade(self) -> Command {
        match self {
            Self::Write { table, mut mutation } => {
                mutation.table = format_1_name(&mutation.table);
                Command::Write { table, mutation, at_ms: 0 }
            }
            Self::OpenTable { table, schema } => {
                Command::OpenTable { table, version: table, schema: schema.upgrade() }
            }
            Self::DropTable { table } => Command::DropTable { table },
            Self::CreateTable { schema, created_ns } => {
                Command::CreateTable { schema: schema.upgrade(), created_ns }
            }
            Self::ActivateTable { table } => Command::ActivateTable { table, version: table },
            Self::DeleteTable { name } => Command::DeleteTable { name: format_1_name(&name) },
            Self::ForgetTable { table } => Command::ForgetTable { table },
        }
    }
}

#[derive(Deserialize)]
struct QuorumTable {
    id: TableId,
    schema: Schema,
    created_ns: i64,
    deleted: bool,
}

impl QuorumTable {
    fn upgrade(self) -> catalogue::TableEntry {
        let Self { id, schema, created_ns, deleted } = self;
        catalogue::TableEntry { id, schema: Arc::new(schema.upgrade()), created_ns, deleted }
    }
}

/// A change in a quorum node's log. The two formats differ only in the table entry `T`.
#[derive(Serialize, Deserialize)]
enum Change<T> {
    Put(TableId, Vec<u8>, Row),
    Remove(TableId, Vec<u8>),
    Table(T),
    Drop(TableId),
    Seen(TableId),
}

impl Change<QuorumTable> {
    fn upgrade(self) -> Change<catalogue::TableEntry> {
        match self {
            Self::Put(table, key, row) => Change::Put(table, key, row),
            Self::Remove(table, key) => Change::Remove(table, key),
            Self::Table(table) => Change::Table(table.upgrade()),
            Self::Drop(table) => Change::Drop(table),
            Self::Seen(table) => Change::Seen(table),
        }
    }
}
