//! The leader style as a backend of the API: any node takes a request and finds the partition's
//! leader.
//!
//! A hash key's place in the [map](super::protocol::map) decides its partition; partition `p` is replica group
//! `p + 1`, and group 0 is the [catalogue](super::state_machine::catalogue). Strong reads and writes go to the
//! group's leader ([`super::route`]); a read that is not strong is answered by any replica,
//! whatever it has. A table's number is looked up in this node's copy of the catalogue, and asked of
//! the catalogue's leader when it is not there or when a partition does not know it ([`super::tables`]).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use futures_util::future::join_all;

use super::capacity::Capacity;
use super::extensions::{Extensions, status_of};
use super::global::strong::StrongTable;
use super::protocol::command::{Command, Reply, TableEntry, TableId};
use super::protocol::map::PartitionState;
pub use super::protocol::wire::{CATALOGUE, partition_name};
use super::protocol::wire::{GroupId, Operation, Outcome, RangeRead};
use super::raft::raft_group::RaftGroup;
use super::route::{Router, is_sealed, odd};
use super::state_machine::items::NEEDS_CONSENSUS;
use super::tables::Tables;
use super::transactions::coordinator::Coordinator;
use super::transactions::reader::Reader;
use crate::api::backend::{
    Alteration, Got, IndexRange, Page, QueryRange, ScanRange, TableDescription, Together, Transacted,
    Transaction, Written,
};
use crate::api::{Ask, Backend, BackendError, Consistency};
use crate::bugs::{Bug, Bugs};
use crate::item::index::IndexId;
use crate::item::key::{KeyRange, hashes};
use crate::item::replicas::revise;
use crate::item::size::item_size;
use crate::item::{PrimaryKey, TableSchema};
use crate::mutation::Mutation;
use crate::record::{ShardPart, ShardRead};

/// One node of the leader style, as its clients see it.
pub struct LeaderStore {
    router: Arc<Router>,
    /// The replicas that the node started with.
    pub(crate) groups: Vec<Arc<RaftGroup>>,
    pub(crate) tables: Arc<Tables>,
    coordinator: Arc<Coordinator>,
    capacity: Arc<Capacity>,
    reader: Reader,
    extensions: Arc<Extensions>,
    bugs: Bugs,
    /// Planted bug `page-skips-one`: how many pages went on after another one.
    pages: AtomicU64,
}

impl LeaderStore {
    pub(crate) fn new(
        router: Arc<Router>,
        tables: Arc<Tables>,
        coordinator: Arc<Coordinator>,
        capacity: Arc<Capacity>,
        extensions: Arc<Extensions>,
        bugs: Bugs,
    ) -> Self {
        let reader = Reader::new(router.clone(), tables.clone(), bugs);
        Self {
            groups: router.groups(),
            router,
            tables,
            coordinator,
            capacity,
            reader,
            extensions,
            bugs,
            pages: AtomicU64::default(),
        }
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

    /// The table, if it is a strongly consistent global table and the request needs the other regions.
    async fn strong(
        &self,
        name: &str,
        consistency: Consistency,
    ) -> Result<Option<Box<StrongTable<'_>>>, BackendError> {
        match &self.extensions.strong {
            Some(strong) if consistency == Consistency::Strong => {
                Ok(Box::pin(strong.table(name)).await?.map(Box::new))
            }
            _ => Ok(None),
        }
    }

    /// Admits and prices an operation that the regions carry out together.
    async fn across_regions(
        &self,
        name: &str,
        hash: u64,
        operation: impl Fn(TableId) -> Operation,
        work: impl Future<Output = Result<Outcome, BackendError>>,
    ) -> Result<Served, BackendError> {
        let ticket = self.capacity.admit(name, hash, Consistency::Strong, operation).await?;
        let (outcome, (group, range)) = (work.await?, self.router.map().locate(hash));
        ticket.settle(&outcome);
        Ok(Served { outcome, partition: partition_name(group), range })
    }

    async fn reject_strong(&self, tables: Vec<&str>) -> Result<(), BackendError> {
        for table in tables {
            if self.strong(table, Consistency::Strong).await?.is_some() {
                let why = format!(
                    "Table {table} has MultiRegionConsistency STRONG, which does not support transactions"
                );
                return Err(BackendError::Validation(why));
            }
        }
        Ok(())
    }

    /// A page of a table's items.
    async fn items(
        &self,
        name: &str,
        keys: &KeyRange,
        shape: PageShape,
        consistency: Consistency,
    ) -> Result<Page, BackendError> {
        let Some(table) = self.strong(name, consistency).await? else {
            return self.pages(name, keys, shape, consistency).await;
        };
        let read = || self.pages(name, keys, PageShape { whole: true, ..shape }, consistency);
        Box::pin(table.page(keys, shape.forward, read)).await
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

    /// Does `operation` in the partition that serves a hash, also if that is split meanwhile.
    async fn on_hash(
        &self,
        name: &str,
        hash: u64,
        consistency: Consistency,
        operation: impl Fn(TableId) -> Operation,
    ) -> Result<Served, BackendError> {
        let ticket = self.capacity.admit(name, hash, consistency, &operation).await?;
        let deadline = self.router.deadline();
        loop {
            let (group, range) = self.router.map().locate(hash);
            let outcome = match consistency {
                Consistency::Strong => self.on_table(name, group, &operation).await?,
                Consistency::Eventual => {
                    self.router.read_any(group, &operation(self.tables.entry(name).await?.id)).await?
                }
            };
            if !is_sealed(&outcome) {
                ticket.settle(&outcome);
                return Ok(Served { outcome, partition: partition_name(group), range });
            }
            self.router.await_map(deadline).await?;
        }
    }

    /// One page of the partition that serves a hash, and that partition's range.
    async fn page(
        &self,
        name: &str,
        hash: u64,
        range: &KeyRange,
        page: PageShape,
        consistency: Consistency,
    ) -> Result<(Page, (u64, u64)), BackendError> {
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
        let served = self.on_hash(name, hash, consistency, |table| Operation::Range(read(table))).await?;
        let (items, more) = match served.outcome {
            Outcome::Page(items, more) => (items, more),
            // A replica that has not heard of the table yet has none of its items either.
            Outcome::NoSuchTable => Default::default(),
            other => return Err(odd(&other)),
        };
        Ok((Page { items, more, partition: served.partition }, served.range))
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
        let hashes = first..=last.max(first);
        // By hash and not by partition, since partitions may split between two of these reads.
        let mut next = Some(if shape.forward { first } else { *hashes.end() });
        while let Some(hash) = next.filter(|hash| hashes.contains(hash) && !whole.more) {
            let (page, (start, end)) = self.page(name, hash, keys, shape, consistency).await?;
            next = if shape.forward { end.checked_add(1) } else { start.checked_sub(1) };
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

    /// The counts are approximate, as in DynamoDB: they leave out a partition that does not respond.
    async fn describe(&self, entry: &TableEntry) -> TableDescription {
        self.describe_in(entry, self.router.partitions()).await
    }

    async fn describe_in(&self, entry: &TableEntry, partitions: Vec<GroupId>) -> TableDescription {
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
            created_ms: u64::try_from(entry.created_ns / 1_000_000).unwrap_or(0),
            id: u128::from(entry.id),
            item_count: items,
            size_bytes: bytes,
            index_sizes,
        }
    }
}

/// An outcome, and the partition that gave it.
struct Served {
    outcome: Outcome,
    partition: String,
    range: (u64, u64),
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
        Ok(self.describe(&self.tables.create(schema).await?).await)
    }

    async fn describe_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        Ok(self.describe(&self.tables.entry(table).await?).await)
    }

    async fn describe_for_items(&self, table: &str) -> Result<TableDescription, BackendError> {
        let entry = self.tables.entry(table).await?;
        if entry.schema.extras.is_restoring() {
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
        if let Some(replica) = self.extensions.before_deletion(self.tables.looked_up(table).await?).await? {
            return Ok(self.describe(&replica).await);
        }
        let entry = self.tables.delete(table).await?;
        let description = self.describe(&entry).await;
        self.tables.drop_everywhere(&entry).await?;
        Ok(description)
    }

    async fn alter_table(
        &self,
        table: &str,
        change: &Alteration<'_>,
    ) -> Result<TableDescription, BackendError> {
        let revised = |was: &TableSchema| {
            if was.extras.is_restoring() {
                return Err(BackendError::TableBeingCreated(was.name.clone()));
            }
            revise(was, change(was)?).map_err(BackendError::Validation)
        };
        Ok(self.describe(&self.tables.alter(table, &revised).await?).await)
    }

    async fn write(&self, mutation: Mutation, _ask: &Ask) -> Result<Written, BackendError> {
        let hash = mutation.key.partition_hash();
        let at_ms = self.router.wall_ms();
        let propose =
            |table| Operation::Propose(Command::Write { table, mutation: Box::new(mutation.clone()), at_ms });
        let Served { outcome, partition, .. } =
            match self.strong(&mutation.table, Consistency::Strong).await? {
                Some(table) => {
                    let write = async { Ok(Outcome::Applied(Reply::Written(table.write(&mutation).await?))) };
                    Box::pin(self.across_regions(&mutation.table, hash, propose, write)).await?
                }
                None => self.on_hash(&mutation.table, hash, Consistency::Strong, propose).await?,
            };
        match outcome {
            Outcome::Applied(reply) if reply == NEEDS_CONSENSUS => {
                Err(BackendError::Unavailable(String::from("the table has become a global table")))
            }
            Outcome::Applied(Reply::Written(reply)) => Ok(Written { reply, partition, extension: None }),
            other => Err(odd(&other)),
        }
    }

    async fn transact(&self, transaction: Transaction) -> Result<Transacted, BackendError> {
        self.reject_strong(transaction.mutations.iter().map(|mutation| mutation.table.as_str()).collect())
            .await?;
        let _ticket = self.capacity.admit_writes(&transaction).await?;
        self.coordinator.transact(transaction).await
    }

    async fn get_together(&self, keys: &[(String, PrimaryKey)]) -> Result<Together, BackendError> {
        self.reject_strong(keys.iter().map(|(table, _)| table.as_str()).collect()).await?;
        let ticket = self.capacity.admit_reads(keys).await?;
        self.reader.read(keys).await.inspect(|read| ticket.settle_reads(read))
    }

    async fn get(
        &self,
        table: &str,
        key: &PrimaryKey,
        consistency: Consistency,
        _ask: &Ask,
    ) -> Result<Got, BackendError> {
        let get = |table| Operation::Get { table, key: key.clone() };
        let Served { outcome, partition, .. } = match self.strong(table, consistency).await? {
            Some(strong) => {
                let read = async { strong.get(key).await.map(Outcome::Item) };
                Box::pin(self.across_regions(table, key.partition_hash(), get, read)).await?
            }
            None => self.on_hash(table, key.partition_hash(), consistency, get).await?,
        };
        match outcome {
            Outcome::Item(item) => Ok(Got { item, partition, extension: None }),
            // A replica that has not heard of the table yet.
            Outcome::NoSuchTable => Ok(Got { item: None, partition, extension: None }),
            other => Err(odd(&other)),
        }
    }

    async fn query(&self, range: QueryRange, consistency: Consistency) -> Result<Page, BackendError> {
        let (max_items, max_bytes) = (range.max_items, range.max_bytes);
        let page = PageShape { index: None, whole: false, forward: range.forward, max_items, max_bytes };
        let goes_on = range.start.is_some();
        let page = self.items(&range.table, &range.storage_range(), page, consistency).await;
        page.map(|page| self.skip_one(goes_on, page))
    }

    async fn scan(&self, range: ScanRange, consistency: Consistency) -> Result<Page, BackendError> {
        let (max_items, max_bytes) = (range.max_items, range.max_bytes);
        let page = PageShape { index: None, whole: false, forward: true, max_items, max_bytes };
        let page = self.items(&range.table, &range.storage_range(), page, consistency).await;
        page.map(|page| self.skip_one(range.start.is_some(), page))
    }

    async fn index(&self, range: IndexRange, consistency: Consistency) -> Result<Page, BackendError> {
        let IndexRange { table, index, keys, whole, forward, max_bytes, max_items } = range;
        let page = PageShape { index: Some(index), whole, forward, max_items, max_bytes };
        self.pages(&table, &keys, page, consistency).await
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
        let outcome = self.on_table(table, group, |table| Operation::Shard(table, read)).await;
        let map = self.router.map();
        let is_closed = map.partitions.get(&group).is_none_or(|part| part.state == PartitionState::Closed);
        match outcome {
            Ok(Outcome::Shard(Some(part))) if is_closed && self.bugs.has(Bug::SplitTruncatesShard) => {
                Ok(Some(ShardPart { records: Vec::new(), ..part }))
            }
            Ok(Outcome::Shard(part)) => Ok(part),
            // The partition has left the map, or was closed before the table was created.
            Ok(other) if is_sealed(&other) => Ok(None),
            Err(BackendError::TableNotFound(_)) if is_closed => Ok(None),
            Ok(other) => Err(odd(&other)),
            Err(error) => Err(error),
        }
    }
}
