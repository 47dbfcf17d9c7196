//! The leader mode's operations on items: any node takes a request and finds the partition's leader.
//!
//! The [map](super::protocol::map) assigns each hash key to a partition. Partition `p` is replica group `p + 1`, and group 0
//! is the [catalogue](super::state_machine::catalogue). Writes and strong reads go to the group's leader ([`super::route`]);
//! any replica serves an eventually consistent read. A table's id comes from this node's copy of the catalogue, or from the
//! catalogue's leader if the copy lacks it or a partition rejects it ([`super::tables`]).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::capacity::Capacity;
use super::extensions::Extensions;
use super::global::strong::StrongTable;
use super::protocol::command::{Command, Reply, TableId};
use super::protocol::operation::Operation;
use super::protocol::outcome::Outcome;
use super::protocol::wire::{GroupId, RangeRead, partition_name};
use super::route::{Router, odd};
use super::tables::Tables;
use super::transactions::coordinator::Coordinator;
use super::transactions::reader::Reader;
use crate::api::backend::{
    BackendError, Consistency, Got, IndexRange, Page, QueryRange, ScanRange, Together, Transacted,
    Transaction, Written,
};
use crate::bugs::Bug;
use crate::item::index::IndexId;
use crate::item::key::{KeyRange, KeyValue, PrimaryKey, hashes};
use crate::item::size::item_size;
use crate::item::{Item, Number};
use crate::mutation::Mutation;

/// Serves requests on items.
pub(super) struct LeaderItems {
    pub(super) router: Arc<Router>,
    pub(super) tables: Arc<Tables>,
    pub(super) coordinator: Arc<Coordinator>,
    pub(super) capacity: Arc<Capacity>,
    pub(super) extensions: Arc<Extensions>,
    /// Planted bug `page-skips-one`: counts the pages that have a start key.
    pub(super) pages: AtomicU64,
}

impl LeaderItems {
    /// Planted bug `page-skips-one`: drops an item from every fourth page that has a start key.
    fn skip_one(&self, has_start_key: bool, mut page: Page) -> Page {
        if self.router.bugs.has(Bug::PageSkipsOne)
            && has_start_key
            && page.items.len() > 1
            && self.pages.fetch_add(1, Ordering::Relaxed) % 4 == 3
        {
            page.items.remove(0);
        }
        page
    }

    /// Planted bug `negative-keys-reversed`: a page in the order of an encoding that does not complement negative numbers.
    /// None if the range is too large to be sorted in one page.
    async fn query_by_magnitude(
        &self,
        range: &QueryRange,
        consistency: Consistency,
    ) -> Result<Option<Page>, BackendError> {
        let QueryRange { forward, max_items, max_bytes, .. } = *range;
        let rank = |key: &PrimaryKey| match key.range {
            Some(KeyValue::N(n)) if n.is_negative() => {
                (false, Number::ZERO.checked_sub(&n).ok().map(KeyValue::N))
            }
            _ => (true, key.range.clone()),
        };
        let shape = PageShape { forward, max_items: usize::MAX, max_bytes, ..PageShape::default() };
        let keys = range.sort.storage_range(&range.hash);
        let mut page = self.items(&range.table, &keys, shape, consistency).await?;
        if page.more {
            return Ok(None);
        }

        let table = self.tables.entry(&range.table).await?;
        let rank_of = |item: &Item| table.schema.key_of_item(item).ok().as_ref().map(rank);
        page.items.sort_by_key(rank_of);
        if !forward {
            page.items.reverse();
        }
        if let Some(start) = &range.start {
            let start = Some(rank(start));
            page.items.retain(|item| if forward { rank_of(item) > start } else { rank_of(item) < start });
        }
        page.more = page.items.len() >= max_items;
        page.items.truncate(max_items);
        Ok(Some(page))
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
        let read = || self.pages(name, keys, PageShape { is_synchronized: true, ..shape }, consistency);
        Box::pin(table.page(keys, shape.forward, read)).await
    }

    /// Routes `operation` with the locally known table id. If the group does not know that id, nothing happened, so it is
    /// retried once with the id from the catalogue's leader.
    pub(super) async fn on_table(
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
        if !entry.serves_items() {
            return Err(BackendError::TableNotFound(name.to_owned()));
        }
        match self.router.route(group, operation(entry.id)).await? {
            outcome if is_unknown_table(&outcome) => Err(BackendError::TableNotFound(name.to_owned())),
            outcome => Ok(outcome),
        }
    }

    /// Routes `operation` to the partition that serves a hash, and follows splits.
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
                    self.router.read_any(group, &operation(self.tables.number(name, false).await?)).await?
                }
            };
            if !outcome.is_sealed() {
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
        let operation = |table| Operation::Range { read: read(table), is_synchronized: page.is_synchronized };
        let served = self.on_hash(name, hash, consistency, operation).await?;
        let (items, more) = match served.outcome {
            Outcome::Page(items, more) => (items, more),
            // A replica that has not heard of the table yet has none of its items either.
            Outcome::NoSuchTable => Default::default(),
            other => return Err(odd(&other)),
        };
        Ok((Page { items, more, partition: served.partition }, served.range))
    }

    /// One page of a key range, across partitions.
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
}

/// An outcome, and the partition that gave it.
struct Served {
    outcome: Outcome,
    partition: String,
    range: (u64, u64),
}

/// A page's source, direction and limits.
#[derive(Clone, Copy, Default)]
struct PageShape {
    index: Option<IndexId>,
    whole: bool,
    is_synchronized: bool,
    forward: bool,
    max_items: usize,
    max_bytes: usize,
}

fn is_unknown_table(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::NoSuchTable | Outcome::Applied(Reply::NoSuchTable))
}

/// Each has the contract of its namesake in [`crate::api::backend::Backend`].
impl LeaderItems {
    pub(super) async fn write(&self, mutation: Mutation) -> Result<Written, BackendError> {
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
            Outcome::Applied(Reply::Written(reply)) => Ok(Written { reply, partition, extension: None }),
            other => Err(odd(&other)),
        }
    }

    pub(super) async fn transact(&self, transaction: Transaction) -> Result<Transacted, BackendError> {
        self.reject_strong(transaction.mutations.iter().map(|mutation| mutation.table.as_str()).collect())
            .await?;
        let _ticket = self.capacity.admit_writes(&transaction).await?;
        self.coordinator.transact(transaction).await
    }

    pub(super) async fn get_together(&self, keys: &[(String, PrimaryKey)]) -> Result<Together, BackendError> {
        self.reject_strong(keys.iter().map(|(table, _)| table.as_str()).collect()).await?;
        let ticket = self.capacity.admit_reads(keys).await?;
        let reader = Reader { router: &self.router, tables: &self.tables };
        reader.read(keys).await.inspect(|read| ticket.settle_reads(read))
    }

    pub(super) async fn get(
        &self,
        table: &str,
        key: &PrimaryKey,
        consistency: Consistency,
    ) -> Result<Got, BackendError> {
        let get = |table| Operation::Get { table, key: key.clone() };
        let Served { outcome, partition, .. } = match self.strong(table, consistency).await? {
            Some(strong) => {
                let read = async { Ok(Outcome::Item(strong.get(key).await?)) };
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

    pub(super) async fn query(
        &self,
        range: QueryRange,
        consistency: Consistency,
    ) -> Result<Page, BackendError> {
        if self.router.bugs.has(Bug::NegativeKeysReversed)
            && let Some(page) = Box::pin(self.query_by_magnitude(&range, consistency)).await?
        {
            return Ok(page);
        }
        let QueryRange { forward, max_items, max_bytes, .. } = range;
        let shape = PageShape { forward, max_items, max_bytes, ..PageShape::default() };
        let page = self.items(&range.table, &range.storage_range(), shape, consistency).await?;
        Ok(self.skip_one(range.start.is_some(), page))
    }

    pub(super) async fn scan(
        &self,
        range: ScanRange,
        consistency: Consistency,
    ) -> Result<Page, BackendError> {
        let ScanRange { max_items, max_bytes, .. } = range;
        let shape = PageShape { forward: true, max_items, max_bytes, ..PageShape::default() };
        let page = self.items(&range.table, &range.storage_range(), shape, consistency).await?;
        Ok(self.skip_one(range.start.is_some(), page))
    }

    pub(super) async fn index(
        &self,
        range: IndexRange,
        consistency: Consistency,
    ) -> Result<Page, BackendError> {
        let IndexRange { table, index, keys, whole, forward, max_bytes, max_items } = range;
        let page =
            PageShape { index: Some(index), whole, is_synchronized: false, forward, max_items, max_bytes };
        self.pages(&table, &keys, page, consistency).await
    }
}
