//! The leader style as a backend of the API: any node takes a request and finds the partition's
//! leader.
//!
//! A hash key's place in the hash space decides its partition; partition `p` is replica group
//! `p + 1`, and group 0 is the [catalogue](super::catalogue). Strong reads and writes go to the
//! group's leader ([`super::route`]); a read that is not strong is answered by this node's replica,
//! whatever it has. A table's number is looked up in this node's copy of the catalogue, and asked of
//! the catalogue's leader when it is not there or when a partition does not know it ([`super::tables`]).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;

use super::command::{Command, Reply, TableEntry, TableId, TableState};
use super::coordinator::Coordinator;
use super::reader::Reader;
use super::route::{Router, odd};
use super::tables::Tables;
pub use super::wire::{CATALOGUE, partition_name};
use super::wire::{GroupId, Operation, Outcome, RangeRead};
use crate::api::backend::{
    Alteration, Got, IndexRange, Page, QueryRange, ScanRange, TableDescription, TableStatus, Together,
    Transacted, Transaction, Written,
};
use crate::api::{Ask, Backend, BackendError, Consistency};
use crate::bugs::{Bug, Bugs};
use crate::item::index::IndexId;
use crate::item::key::{KeyRange, hashes};
use crate::item::size::item_size;
use crate::item::{PrimaryKey, TableSchema};
use crate::mutation::Mutation;
use crate::record::{ShardPart, ShardRead};

/// One node of the leader style, as its clients see it.
pub struct LeaderStore {
    pub(crate) router: Arc<Router>,
    pub(crate) tables: Arc<Tables>,
    coordinator: Arc<Coordinator>,
    reader: Reader,
    bugs: Bugs,
    /// Planted bug `page-skips-one`: how many pages went on after another one.
    pages: AtomicU64,
}

impl LeaderStore {
    pub(super) fn new(
        router: Arc<Router>,
        tables: Arc<Tables>,
        coordinator: Arc<Coordinator>,
        bugs: Bugs,
    ) -> Self {
        let reader = Reader::new(router.clone(), tables.clone(), bugs);
        Self { router, tables, coordinator, reader, bugs, pages: AtomicU64::default() }
    }

    /// Planted bug `page-skips-one`: leaves an item out of every fourth page that goes on after a key.
    fn skip_one(&self, goes_on: bool, mut page: Page) -> Page {
        if self.bugs.has(Bug::PageSkipsOne)
            && goes_on
            && page.items.len() > 1
            && self.pages.fetch_add(1, Ordering::Relaxed) % 4 == 3
        {
            page.items.remove(0);
        }
        page
    }

    /// Does `operation` on a table's number, as known here; when its group does not know the number,
    /// once more as the catalogue's leader knows it. A group that does not know a table did nothing.
    async fn on_table(
        &self,
        name: &str,
        group: GroupId,
        operation: impl Fn(TableId) -> Operation,
    ) -> Result<Outcome, BackendError> {
        if let Some(entry) = self.tables.known(name) {
            let outcome = self.router.route(group, operation(entry.id)).await?;
            if !is_unknown_table(&outcome) {
                return Ok(outcome);
            }
        }
        let entry = self.tables.looked_up(name).await?;
        if !entry.serves() {
            return Err(BackendError::TableNotFound(name.to_owned()));
        }
        match self.router.route(group, operation(entry.id)).await? {
            outcome if is_unknown_table(&outcome) => Err(BackendError::TableNotFound(name.to_owned())),
            outcome => Ok(outcome),
        }
    }

    /// One page of one partition.
    async fn page(
        &self,
        name: &str,
        group: GroupId,
        range: &KeyRange,
        page: PageShape,
        consistency: Consistency,
    ) -> Result<Page, BackendError> {
        let read = |table| RangeRead {
            table,
            index: page.index,
            whole: page.whole,
            low: range.0.clone(),
            high: range.1.clone(),
            forward: page.forward,
            max_items: page.max_items,
            max_bytes: page.max_bytes,
        };
        let partition = partition_name(group);
        let found = if consistency == Consistency::Eventual {
            let entry = self.tables.entry(name).await?;
            match self.router.read_here(group, &Operation::Range(read(entry.id)))? {
                Outcome::Page(items, more) => (items, more),
                // A replica that has not heard of the table yet has none of its items either.
                _ => Default::default(),
            }
        } else {
            match self.on_table(name, group, |table| Operation::Range(read(table))).await? {
                Outcome::Page(items, more) => (items, more),
                other => return Err(odd(&other)),
            }
        };
        Ok(Page { items: found.0, more: found.1, partition })
    }

    /// One page of all partitions in which keys of the range can be.
    async fn pages(
        &self,
        name: &str,
        keys: &KeyRange,
        mut shape: PageShape,
        consistency: Consistency,
    ) -> Result<Page, BackendError> {
        let mut whole = Page::default();
        let (first, last) = hashes(keys);
        let mut groups: Vec<_> =
            (self.router.group_of(first)..=self.router.group_of(last.max(first))).collect();
        if !shape.forward {
            groups.reverse();
        }
        for group in groups {
            if whole.more {
                break;
            }
            let page = self.page(name, group, keys, shape, consistency).await?;
            shape.max_items -= page.items.len().min(shape.max_items);
            let bytes: usize = page.items.iter().map(item_size).sum();
            shape.max_bytes = shape.max_bytes.saturating_sub(bytes);
            // The one item that a page may hold above its limit counts for the first page only.
            whole.more = page.more || shape.max_items == 0 || shape.max_bytes == 0;
            whole.items.extend(page.items);
            let separator = if whole.partition.is_empty() { "" } else { "," };
            whole.partition = format!("{}{separator}{}", whole.partition, page.partition);
        }
        Ok(whole)
    }

    fn describe(&self, entry: &TableEntry) -> TableDescription {
        let (mut items, mut bytes, mut index_sizes) = (0, 0, BTreeMap::new());
        for group in self.router.partitions() {
            if let Some(part) = self.router.member(group).state().tables().get(&entry.id) {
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
            status: match entry.state {
                TableState::Creating => TableStatus::Creating,
                TableState::Active => TableStatus::Active,
                TableState::Updating => TableStatus::Updating,
                TableState::Deleting => TableStatus::Deleting,
            },
            created_ms: u64::try_from(entry.created_ns / 1_000_000).unwrap_or(0),
            id: u128::from(entry.id),
            item_count: items,
            size_bytes: bytes,
            index_sizes,
        }
    }
}

/// What a page shows, its direction and its limits.
#[derive(Clone, Copy)]
struct PageShape {
    index: Option<IndexId>,
    whole: bool,
    forward: bool,
    max_items: usize,
    max_bytes: usize,
}

fn is_unknown_table(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::NoSuchTable | Outcome::Applied(Reply::NoSuchTable))
}

#[async_trait]
impl Backend for LeaderStore {
    async fn create_table(&self, schema: TableSchema) -> Result<TableDescription, BackendError> {
        Ok(self.describe(&self.tables.create(schema).await?))
    }

    async fn describe_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        Ok(self.describe(&self.tables.entry(table).await?))
    }

    async fn list_tables(
        &self,
        start: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<String>, bool), BackendError> {
        let tables = self.tables.all().await?;
        let mut names: Vec<String> = tables
            .values()
            .map(|entry| entry.schema.name.clone())
            .filter(|name| start.is_none_or(|start| name.as_str() > start))
            .collect();
        names.sort();
        let more = names.len() > limit;
        names.truncate(limit);
        Ok((names, more))
    }

    async fn delete_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        let entry = self.tables.delete(table).await?;
        let description = self.describe(&entry);
        self.tables.drop_everywhere(&entry).await?;
        Ok(description)
    }

    async fn alter_table(
        &self,
        table: &str,
        change: &Alteration<'_>,
    ) -> Result<TableDescription, BackendError> {
        Ok(self.describe(&self.tables.alter(table, change).await?))
    }

    async fn write(&self, mutation: Mutation, _ask: &Ask) -> Result<Written, BackendError> {
        let group = self.router.group_of(mutation.key.partition_hash());
        let at_ms = self.router.wall_ms();
        let propose =
            |table| Operation::Propose(Command::Write { table, mutation: Box::new(mutation.clone()), at_ms });
        match self.on_table(&mutation.table, group, propose).await? {
            Outcome::Applied(Reply::Written(reply)) => {
                Ok(Written { reply, partition: partition_name(group), extension: None })
            }
            other => Err(odd(&other)),
        }
    }

    async fn transact(&self, transaction: Transaction) -> Result<Transacted, BackendError> {
        self.coordinator.transact(transaction).await
    }

    async fn get_together(&self, keys: &[(String, PrimaryKey)]) -> Result<Together, BackendError> {
        self.reader.read(keys).await
    }

    async fn get(
        &self,
        table: &str,
        key: &PrimaryKey,
        consistency: Consistency,
        _ask: &Ask,
    ) -> Result<Got, BackendError> {
        let group = self.router.group_of(key.partition_hash());
        let partition = partition_name(group);
        if consistency == Consistency::Eventual {
            let entry = self.tables.entry(table).await?;
            let get = Operation::Get { table: entry.id, key: key.clone() };
            let found = self.router.read_here(group, &get)?;
            let item = if let Outcome::Item(item) = found { item } else { None };
            return Ok(Got { item, partition, extension: None });
        }
        let get = |table| Operation::Get { table, key: key.clone() };
        match self.on_table(table, group, get).await? {
            Outcome::Item(item) => Ok(Got { item, partition, extension: None }),
            other => Err(odd(&other)),
        }
    }

    async fn query(&self, range: QueryRange, consistency: Consistency) -> Result<Page, BackendError> {
        let group = self.router.group_of(range.hash.partition_hash());
        let (max_items, max_bytes) = (range.max_items, range.max_bytes);
        let page = PageShape { index: None, whole: false, forward: range.forward, max_items, max_bytes };
        let goes_on = range.start.is_some();
        let page = self.page(&range.table, group, &range.storage_range(), page, consistency).await;
        page.map(|page| self.skip_one(goes_on, page))
    }

    async fn scan(&self, range: ScanRange, consistency: Consistency) -> Result<Page, BackendError> {
        let (max_items, max_bytes) = (range.max_items, range.max_bytes);
        let page = PageShape { index: None, whole: false, forward: true, max_items, max_bytes };
        let page = self.pages(&range.table, &range.storage_range(), page, consistency).await;
        page.map(|page| self.skip_one(range.start.is_some(), page))
    }

    async fn index(&self, range: IndexRange, consistency: Consistency) -> Result<Page, BackendError> {
        let IndexRange { table, index, keys, whole, forward, max_bytes, max_items } = range;
        let page = PageShape { index: Some(index), whole, forward, max_items, max_bytes };
        self.pages(&table, &keys, page, consistency).await
    }

    fn shards(&self) -> u32 {
        *self.router.partitions().end()
    }

    async fn shard(
        &self,
        table: &str,
        shard: u32,
        read: ShardRead,
    ) -> Result<Option<ShardPart>, BackendError> {
        match self.on_table(table, shard + 1, |table| Operation::Shard(table, read)).await? {
            Outcome::Shard(part) => Ok(part),
            other => Err(odd(&other)),
        }
    }
}
