//! What a backend may offer beyond tables and items: global tables and backups.

use std::sync::Arc;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::backend::BackendError;
use crate::item::definition::TableDefinition;
use crate::item::replicas::ReplicaChange;
use crate::item::{Item, TableSchema};

/// The optional parts of a backend. Only the store's own backends have any.
#[derive(Clone, Default)]
pub struct Features {
    /// This node's region, if it is in one.
    pub(crate) region: Option<Arc<str>>,
    pub(crate) global_tables: Option<Arc<dyn GlobalTables>>,
    pub(crate) backups: Option<Arc<dyn Backups>>,
}

/// The replicas of tables.
#[async_trait]
pub(crate) trait GlobalTables: Send + Sync {
    /// Begins to create or delete replicas.
    async fn update_replicas(&self, table: &str, change: &ReplicaChange) -> Result<(), BackendError>;

    /// The logged conflicts of the next items from a storage key on, and the key at which the rest begins.
    async fn conflicts(
        &self,
        table: &str,
        from: Vec<u8>,
    ) -> Result<(Vec<Conflict>, Option<Vec<u8>>), BackendError>;
}

/// Concurrent writes of one item, as a region resolved them. It is stored.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Conflict {
    pub(crate) at_ms: u64,
    pub(crate) writes: Vec<ConflictingWrite>,
    pub(crate) result: Option<Item>,
}

/// One of the writes of a [`Conflict`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ConflictingWrite {
    pub(crate) region: String,
    pub(crate) at_ms: u64,
    /// None for a deletion.
    pub(crate) item: Option<Item>,
}

/// Backups and point-in-time recovery.
#[async_trait]
pub(crate) trait Backups: Send + Sync {
    /// Fixes the state that the backup will have.
    async fn create(&self, table: &str, name: String) -> Result<Backup, BackendError>;

    async fn describe(&self, id: &str) -> Result<Backup, BackendError>;

    async fn delete(&self, id: &str) -> Result<Backup, BackendError>;

    /// All backups, in the order of their ids.
    async fn list(&self) -> Result<Vec<Backup>, BackendError>;

    /// Enables point-in-time recovery with a retention, or disables it.
    async fn set_recovery(&self, table: &str, days: Option<u32>) -> Result<(), BackendError>;

    /// None if it is disabled.
    async fn recovery(&self, table: &str) -> Result<Option<Recovery>, BackendError>;

    /// Begins a restore into the table that `target` makes of the source's definition.
    async fn restore(&self, source: Source<'_>, target: &Target<'_>) -> Result<(), BackendError>;
}

/// A backup, with the table as it was.
pub(crate) struct Backup {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) kind: BackupType,
    pub(crate) schema: TableSchema,
    pub(crate) table_id: u64,
    pub(crate) table_created_ms: u64,
    pub(crate) created_ms: u64,
    /// Its items and bytes, approximately; none until it is complete.
    pub(crate) size: Option<(u64, u64)>,
}

/// Who made a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BackupType {
    /// CreateBackup.
    User,
    /// The store, when a table with point-in-time recovery was deleted. Clients cannot delete it.
    System { expires_ms: u64 },
}

/// The times to which a table can be restored.
pub(crate) struct Recovery {
    pub(crate) days: u32,
    pub(crate) earliest_ms: u64,
    pub(crate) latest_ms: u64,
}

/// Turns the definition of a restore's source into that of the new table.
pub(crate) type Target<'a> = dyn Fn(&mut TableDefinition) -> Result<(), BackendError> + Send + Sync + 'a;

/// What is restored.
#[derive(Clone, Copy)]
pub(crate) enum Source<'a> {
    Backup(&'a str),
    /// At a time, or as late as possible.
    Table(&'a str, Option<u64>),
}
