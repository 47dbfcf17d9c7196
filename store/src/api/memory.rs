//! A backend in this process's memory: no replication, no durability.
//!
//! It serves tests of the protocol and of clients. A lock makes every operation atomic, so it is linearizable. Indexes are
//! computed when they are read. There is no clock, so items never expire.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use parking_lot::Mutex;

use super::backend::{
    Alteration, Ask, Backend, BackendError, Consistency, Got, IndexRange, Page, QueryRange, ScanRange,
    TableDescription, TableStatus, Together, Transacted, Transaction, Written,
};
use crate::compile_time::collect_tree::CollectTree;
use crate::item::key::{KeyRange, PrimaryKey, is_void};
use crate::item::size::item_size;
use crate::item::{Item, TableSchema};
use crate::mutation::{Applied, Change, Mutation, apply};
use crate::record::{Record, ShardPart, ShardRead};

/// The value of the partition header.
const PARTITION: &str = "memory";

/// Tables in memory.
#[derive(Default)]
pub struct MemoryBackend {
    tables: Mutex<BTreeMap<String, Table>>,
    /// The fingerprints of committed transactions, by token. Without a clock they never expire.
    requests: Mutex<BTreeMap<String, u128>>,
    /// Counts creations and changes of tables, to number their indexes and streams.
    moment: AtomicU64,
}

struct Table {
    description: TableDescription,
    items: BTreeMap<Vec<u8>, Item>,
    /// All changes in order, each with the number of its stream.
    records: Vec<(u64, Record)>,
}

impl Table {
    fn decide(&self, mutation: &Mutation) -> Applied {
        apply(mutation, &self.description.schema, self.items.get(&mutation.key.storage_key()))
    }

    fn change(&mut self, key: &PrimaryKey, change: Change) {
        let key = key.storage_key();
        let (old, new) = match change {
            Change::Keep => return,
            Change::Put(item) => (self.items.insert(key, item.clone()), Some(item)),
            Change::Delete => (self.items.remove(&key), None),
        };
        if let Some(stream) = self.description.schema.extras.stream().filter(|_| old != new) {
            self.records.push((stream.id, Record { at_ms: 0, old, new, has_expired: false }));
        }
    }
}

impl MemoryBackend {
    fn with_table<T>(&self, name: &str, act: impl FnOnce(&mut Table) -> T) -> Result<T, BackendError> {
        let mut tables = self.tables.lock();
        tables.get_mut(name).map(act).ok_or_else(|| BackendError::TableNotFound(name.to_owned()))
    }

    /// Numbers the schema's new indexes and streams, and returns the counter that was used.
    fn numbered(&self, mut schema: TableSchema) -> (Arc<TableSchema>, u64) {
        let moment = self.moment.fetch_add(1, Ordering::Relaxed) + 1;
        schema.extras.date(moment);
        schema.extras.number(moment);
        // Indexes are computed on each read, so they need no backfill.
        schema.extras.global.iter_mut().for_each(|index| index.is_ready = true);
        (Arc::new(schema), moment)
    }
}

#[async_trait]
impl Backend for MemoryBackend {
    async fn create_table(&self, schema: TableSchema) -> Result<TableDescription, BackendError> {
        let mut tables = self.tables.lock();
        if tables.contains_key(&schema.name) {
            return Err(BackendError::TableInUse(schema.name));
        }
        let (schema, moment) = self.numbered(schema);
        let description = TableDescription {
            id: u128::from(moment),
            schema,
            status: TableStatus::Active,
            created_ms: 0,
            item_count: 0,
            size_bytes: 0,
            index_sizes: BTreeMap::new(),
        };
        let name = description.schema.name.clone();
        let (items, records) = (BTreeMap::new(), Vec::new());
        tables.insert(name, Table { description: description.clone(), items, records });
        Ok(description)
    }

    async fn describe_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        self.with_table(table, |table| {
            let item_count = table.items.len() as u64;
            TableDescription { item_count, ..table.description.clone() }
        })
    }

    async fn list_tables(
        &self,
        start: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<String>, bool), BackendError> {
        let tables = self.tables.lock();
        let from = start.map_or(Bound::Unbounded, Bound::Excluded);
        let mut names: Vec<String> = tables
            .range::<str, _>((from, Bound::Unbounded))
            .map(|(name, _)| name.clone())
            .take(limit + 1)
            .collect();
        let more = names.len() > limit;
        names.truncate(limit);
        Ok((names, more))
    }

    async fn delete_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        let removed = self.tables.lock().remove(table);
        removed.map(|table| table.description).ok_or_else(|| BackendError::TableNotFound(table.to_owned()))
    }

    async fn alter_table(
        &self,
        table: &str,
        change: &Alteration<'_>,
    ) -> Result<TableDescription, BackendError> {
        self.with_table(table, |table| {
            table.description.schema = self.numbered(change(&table.description.schema)?).0;
            Ok(table.description.clone())
        })?
    }

    async fn write(&self, mutation: Mutation, _ask: &Ask) -> Result<Written, BackendError> {
        self.with_table(&mutation.table, |table| {
            let Applied { change, reply } = table.decide(&mutation);
            table.change(&mutation.key, change);
            Written { reply, partition: PARTITION.to_owned(), extension: None }
        })
    }

    async fn transact(&self, transaction: Transaction) -> Result<Transacted, BackendError> {
        let (mut tables, mut requests) = (self.tables.lock(), self.requests.lock());
        let fingerprint = transaction.fingerprint();
        if let Some(before) = transaction.token.as_ref().and_then(|token| requests.get(token)) {
            return Ok(if *before == fingerprint { Transacted::Repeated } else { Transacted::Mismatch });
        }
        let mut decided = Vec::new();
        for mutation in &transaction.mutations {
            let table = tables.get(&mutation.table);
            let table = table.ok_or_else(|| BackendError::TableNotFound(mutation.table.clone()))?;
            decided.push(table.decide(mutation));
        }
        if decided.iter().any(|applied| applied.reply.is_err()) {
            return Ok(Transacted::Cancelled(
                decided.into_iter().map(|applied| applied.reply.err()).collect(),
            ));
        }
        let mut images = Vec::new();
        for (mutation, Applied { change, reply }) in transaction.mutations.iter().zip(decided) {
            images.extend(reply.ok().filter(|_| transaction.with_images));
            if let Some(table) = tables.get_mut(&mutation.table) {
                table.change(&mutation.key, change);
            }
        }
        requests.extend(transaction.token.map(|token| (token, fingerprint)));
        Ok(Transacted::Done(images))
    }

    async fn get_together(&self, keys: &[(String, PrimaryKey)]) -> Result<Together, BackendError> {
        let tables = self.tables.lock();
        let read = |(table, key): &(String, PrimaryKey)| {
            let table = tables.get(table).ok_or_else(|| BackendError::TableNotFound(table.clone()))?;
            Ok(table.items.get(&key.storage_key()).cloned())
        };
        keys.iter().map(read).collect::<Result<_, _>>().map(Together::Items)
    }

    async fn get(
        &self,
        table: &str,
        key: &PrimaryKey,
        _consistency: Consistency,
        _ask: &Ask,
    ) -> Result<Got, BackendError> {
        self.with_table(table, |table| Got {
            item: table.items.get(&key.storage_key()).cloned(),
            partition: PARTITION.to_owned(),
            extension: None,
        })
    }

    async fn query(&self, range: QueryRange, _consistency: Consistency) -> Result<Page, BackendError> {
        self.with_table(&range.table, |table| {
            page(&table.items, range.storage_range(), range.forward, range.max_bytes, range.max_items)
        })
    }

    async fn scan(&self, range: ScanRange, _consistency: Consistency) -> Result<Page, BackendError> {
        self.with_table(&range.table, |table| {
            page(&table.items, range.storage_range(), true, range.max_bytes, range.max_items)
        })
    }

    async fn index(&self, range: IndexRange, _consistency: Consistency) -> Result<Page, BackendError> {
        self.with_table(&range.table, |table| {
            let schema = &table.description.schema;
            let Some(index) = schema.extras.indexes().find(|index| index.id == range.index) else {
                return Err(BackendError::IndexNotFound);
            };
            let entry = |item: &Item| {
                let (key, shown) = schema.entry(index, item)?;
                Some((key, if range.whole { item.clone() } else { shown }))
            };
            let entries: BTreeMap<Vec<u8>, Item> = table.items.values().filter_map(entry).collect_tree();
            Ok(page(&entries, range.keys, range.forward, range.max_bytes, range.max_items))
        })?
    }

    fn shards(&self) -> u32 {
        1
    }

    async fn shard(
        &self,
        table: &str,
        _shard: u32,
        read: ShardRead,
    ) -> Result<Option<ShardPart>, BackendError> {
        self.with_table(table, |table| {
            let streams = &table.description.schema.extras.streams;
            let is_on = streams.iter().find(|stream| stream.id == read.stream)?.is_on;
            let end = table.records.len() as u64 + 1;
            let records = (1..).zip(&table.records);
            let records = records.filter(|(at, (stream, _))| *at >= read.from && *stream == read.stream);
            let records = records.map(|(at, (_, record))| (at, record.clone())).take(read.max_records);
            let last = (!is_on).then_some(end);
            Some(ShardPart { first: 1, last, trimmed: 0, end, records: records.collect() })
        })
    }
}

fn page(
    items: &BTreeMap<Vec<u8>, Item>,
    keys: KeyRange,
    forward: bool,
    max_bytes: usize,
    max_items: usize,
) -> Page {
    let mut found = (!is_void(&keys)).then(|| items.range(keys)).into_iter().flatten();
    let mut page = Page { partition: PARTITION.to_owned(), ..Page::default() };
    let mut bytes = 0;
    while let Some((_, item)) = if forward { found.next() } else { found.next_back() } {
        bytes += item_size(item);
        if page.items.len() == max_items || (bytes > max_bytes && !page.items.is_empty()) {
            page.more = true;
            break;
        }
        page.items.push(item.clone());
    }
    page
}
