//! The leader mode as a backend of the API: the operations on tables and streams. Those on items are in [`super::item_store`].
//!
//! To follow a table's deletion, read this module, `leader/tables.rs`, `backup/deletion.rs`.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use futures_util::future::join_all;

use super::extensions::status_of;
use super::item_store::LeaderItems;
use super::protocol::map::PartitionState;
use super::protocol::operation::Operation;
use super::protocol::outcome::Outcome;
use super::protocol::table::Table;
use super::protocol::wire::GroupId;
use super::route::{Router, odd};
use super::tables::{Tables, unfinished};
use crate::api::backend::{
    Alteration, Ask, Backend, BackendError, Consistency, Got, IndexRange, Page, QueryRange, ScanRange,
    TableDescription, Together, Transacted, Transaction, Written,
};
use crate::bugs::{Bug, Bugs};
use crate::item::TableSchema;
use crate::item::definition::TableDefinition;
use crate::item::global::GlobalTable;
use crate::item::key::PrimaryKey;
use crate::item::replicas::revise;
use crate::mutation::Mutation;
use crate::record::{ShardPart, ShardRead};

/// The API backend of one leader-mode node.
pub(crate) struct LeaderStore {
    pub(super) router: Arc<Router>,
    pub(crate) tables: Arc<Tables>,
    pub(super) items: LeaderItems,
}

impl LeaderStore {
    /// The counts are approximate, as in DynamoDB: they leave out a partition that does not respond.
    async fn describe(&self, entry: &Table) -> TableDescription {
        self.describe_in(entry, self.router.partitions()).await
    }

    async fn describe_in(&self, entry: &Table, partitions: Vec<GroupId>) -> TableDescription {
        let (mut items, mut bytes, mut index_sizes) = (0, 0, BTreeMap::new());
        let partitions = partitions.into_iter();
        for tables in join_all(partitions.map(|group| self.router.read_any(group, &Operation::Tables))).await
        {
            if let Ok(Outcome::Tables(tables)) = tables
                && let Some(part) = tables.get(&entry.id)
            {
                items += part.items;
                bytes += part.bytes;
                for (index, tally) in &part.derived.tallies {
                    let size: &mut (u64, u64) = index_sizes.entry(*index).or_default();
                    *size = (size.0 + tally.items, size.1 + tally.bytes);
                }
            }
        }
        TableDescription {
            schema: entry.schema.clone(),
            status: status_of(entry),
            created_ms: entry.created_ms(),
            id: u128::from(entry.id),
            item_count: items,
            size_bytes: bytes,
            index_sizes,
        }
    }
}

#[async_trait]
impl Backend for LeaderStore {
    async fn create_table(&self, schema: TableSchema) -> Result<TableDescription, BackendError> {
        Ok(self.describe(&self.tables.create(TableDefinition::of(&schema)?).await?).await)
    }

    async fn describe_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        Ok(self.describe(&self.tables.entry(table).await?).await)
    }

    async fn describe_for_items(&self, table: &str) -> Result<TableDescription, BackendError> {
        let entry = self.tables.entry(table).await?;
        if !entry.serves_items() {
            return Err(BackendError::TableNotFound(table.to_owned()));
        }
        let counted =
            if entry.schema.extras.local.is_empty() { Vec::new() } else { self.router.partitions() };
        Ok(self.describe_in(&entry, counted).await)
    }

    async fn list_tables(
        &self,
        start: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<String>, bool), BackendError> {
        let mut names: Vec<_> =
            self.tables.all().await?.values().map(|entry| entry.schema.name.clone()).collect();
        names.retain(|name| start.is_none_or(|start| name.as_str() > start));
        names.sort();
        let more = names.len() > limit;
        names.truncate(limit);
        Ok((names, more))
    }

    async fn delete_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        let extensions = &self.items.extensions;
        let entry = loop {
            let current = self.tables.looked_up(table).await?;
            // The API has checked only this node's copy, which may be stale.
            if current.schema.extras.is_protected {
                return Err(BackendError::protected());
            }
            if let Some(replica) = extensions.before_deletion(&current).await? {
                return Ok(self.describe(&replica).await);
            }
            if let Some(entry) = self.tables.delete(&current).await? {
                break entry;
            }
        };
        let description = self.describe(&entry).await;
        if entry.is_closing() {
            extensions.await_deletion(&entry).await;
        } else {
            self.tables.drop_everywhere(&entry).await.map_err(unfinished)?;
        }
        Ok(description)
    }

    async fn alter_table(
        &self,
        table: &str,
        change: &Alteration<'_>,
    ) -> Result<TableDescription, BackendError> {
        let revised = |table: &mut TableDefinition| {
            if table.settings.archiving.is_closing
                || table.settings.global.as_ref().is_some_and(GlobalTable::is_leaving)
            {
                return Err(BackendError::TableNotFound(table.schema.name.clone()));
            }
            if !table.settings.serves_items() {
                return Err(BackendError::TableBeingCreated(table.schema.name.clone()));
            }
            let changed = TableDefinition::of(&change(&table.clone().into_stored())?)?;
            *table = revise(table, changed).map_err(BackendError::Validation)?;
            Ok(())
        };
        Ok(self.describe(&self.tables.alter(table, &revised).await?).await)
    }

    async fn write(&self, mutation: Mutation, _ask: &Ask) -> Result<Written, BackendError> {
        self.items.write(mutation).await
    }

    async fn transact(&self, transaction: Transaction) -> Result<Transacted, BackendError> {
        self.items.transact(transaction).await
    }

    async fn get_together(&self, keys: &[(String, PrimaryKey)]) -> Result<Together, BackendError> {
        self.items.get_together(keys).await
    }

    async fn get(
        &self,
        table: &str,
        key: &PrimaryKey,
        consistency: Consistency,
        _ask: &Ask,
    ) -> Result<Got, BackendError> {
        self.items.get(table, key, consistency).await
    }

    async fn query(&self, range: QueryRange, consistency: Consistency) -> Result<Page, BackendError> {
        self.items.query(range, consistency).await
    }

    async fn scan(&self, range: ScanRange, consistency: Consistency) -> Result<Page, BackendError> {
        self.items.scan(range, consistency).await
    }

    async fn index(&self, range: IndexRange, consistency: Consistency) -> Result<Page, BackendError> {
        self.items.index(range, consistency).await
    }

    fn bugs(&self) -> Bugs {
        self.router.bugs
    }

    fn shards(&self) -> u32 {
        self.router.map().next_group - 1
    }

    fn parent_shard(&self, shard: u32) -> Option<u32> {
        Some(self.router.map().partitions.get(&shard.checked_add(1)?)?.parent? - 1)
    }

    async fn has_shard(&self, shard: u32) -> Result<bool, BackendError> {
        if shard >= self.shards() {
            // Another node may have listed it by a newer map. A node that is cut off cannot tell.
            self.tables.all().await?;
            let deadline = self.router.deadline();
            while shard >= self.shards() && self.router.await_map(deadline).await.is_ok() {}
        }
        Ok(shard < self.shards())
    }

    async fn shard(
        &self,
        table: &str,
        shard: u32,
        read: ShardRead,
    ) -> Result<Option<ShardPart>, BackendError> {
        let group = shard + 1;
        let outcome = self.items.on_table(table, group, |table| Operation::Shard(table, read)).await;
        let map = self.router.map();
        let is_closed = map.partitions.get(&group).is_none_or(|part| part.state == PartitionState::Closed);
        match outcome {
            Ok(Outcome::Shard(Some(part))) if is_closed && self.router.bugs.has(Bug::SplitTruncatesShard) => {
                Ok(Some(ShardPart { records: Vec::new(), ..part }))
            }
            Ok(Outcome::Shard(part)) => Ok(part),
            // The partition has left the map, or was closed before the table was created.
            Ok(Outcome::Sealed) => Ok(None),
            Err(BackendError::TableNotFound(_)) if is_closed => Ok(None),
            Ok(other) => Err(odd(&other)),
            Err(error) => Err(error),
        }
    }
}
