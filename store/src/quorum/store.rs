//! The quorum style as a backend of the API: any node takes a request.
//!
//! Tables are known locally and told to everybody ([`super::tables`]); reads are coordinated here
//! ([`super::requests::reader`]), writes by an owner of their key ([`super::requests::coordinator`]), pages partition by partition
//! ([`super::requests::pager`]).

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;

use super::catalogue::TableEntry;
use super::cluster::Cluster;
use super::options::Options;
use super::requests::coordinator::Coordinator;
use super::requests::extension::extension;
use super::requests::pager::Pager;
use super::requests::reader::Reader;
use super::ring::partition_name;
use super::tables::Tables;
use crate::api::backend::{Ask, Got, Page, QueryRange, ScanRange, TableDescription, TableStatus, Written};
use crate::api::{Backend, BackendError, Consistency};
use crate::compat::LentOwners;
use crate::item::definition::TableDefinition;
use crate::item::{Extras, PrimaryKey, TableSchema};
use crate::mutation::Mutation;

/// One node of the quorum style, as its clients see it.
pub struct QuorumStore {
    options: Options,
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) tables: Arc<Tables>,
    reader: Arc<Reader>,
    coordinator: Arc<Coordinator>,
    pager: Pager,
    pub(crate) lent: LentOwners,
}

impl QuorumStore {
    pub(crate) fn new(
        options: Options,
        cluster: Arc<Cluster>,
        tables: Arc<Tables>,
        reader: Arc<Reader>,
        coordinator: Arc<Coordinator>,
        pager: Pager,
    ) -> Self {
        Self { options, cluster, tables, reader, coordinator, pager, lent: LentOwners::default() }
    }
}

fn describe(entry: &TableEntry, status: TableStatus) -> TableDescription {
    TableDescription {
        schema: entry.schema.clone(),
        status,
        created_ms: u64::try_from(entry.created_ns / 1_000_000).unwrap_or(0),
        id: u128::from(entry.id),
        item_count: 0,
        size_bytes: 0,
        index_sizes: BTreeMap::new(),
    }
}

/// Refuses by name what only the leader style has: without an order of changes there is nothing for it to follow.
fn refuse_extras(extras: &Extras) -> Result<(), BackendError> {
    let asked = [
        ("GlobalSecondaryIndexes", !extras.global.is_empty()),
        ("LocalSecondaryIndexes", !extras.local.is_empty()),
        ("StreamSpecification", !extras.streams.is_empty()),
        ("DeletionProtectionEnabled", extras.is_protected),
        ("Tags", !extras.tags.is_empty()),
    ];
    match asked.iter().find(|(_, asked)| *asked) {
        None => Ok(()),
        Some((name, _)) => Err(BackendError::Validation(format!(
            "{name} is not supported by the quorum style of this store"
        ))),
    }
}

#[async_trait]
impl Backend for QuorumStore {
    async fn create_table(&self, schema: TableSchema) -> Result<TableDescription, BackendError> {
        refuse_extras(&TableDefinition::of(&schema)?.schema.extras)?;
        Ok(describe(&self.tables.create(schema).await?, TableStatus::Active))
    }

    async fn describe_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        Ok(describe(&self.tables.entry(table)?, TableStatus::Active))
    }

    async fn list_tables(
        &self,
        start: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<String>, bool), BackendError> {
        let mut names = self.tables.names();
        names.retain(|name| start.is_none_or(|start| name.as_str() > start));
        let more = names.len() > limit;
        names.truncate(limit);
        Ok((names, more))
    }

    async fn delete_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        Ok(describe(&self.tables.delete(table).await?, TableStatus::Deleting))
    }

    fn partition_of(&self, _table: &str, key: &PrimaryKey) -> Option<String> {
        Some(partition_name(self.cluster.ring().partition_of(key.partition_hash())))
    }

    async fn write(&self, mutation: Mutation, ask: &Ask) -> Result<Written, BackendError> {
        let entry = self.tables.entry(&mutation.table)?;
        self.coordinator.route(&entry, mutation, ask).await
    }

    async fn get(
        &self,
        table: &str,
        key: &PrimaryKey,
        consistency: Consistency,
        ask: &Ask,
    ) -> Result<Got, BackendError> {
        let entry = self.tables.entry(table)?;
        let partition = self.cluster.ring().partition_of(key.partition_hash());
        let state = if ask.local {
            self.reader.own(entry.id, &key.storage_key())?
        } else {
            let r = self.options.readers(consistency, ask)?;
            self.reader.read(entry.id, &key.storage_key(), r).await?
        };
        let shown = state.shown();
        let timestamp = shown.map(|version| version.timestamp.clone());
        let extension = extension(&state, state.dots(), timestamp, ask.siblings);
        let item = shown.and_then(|version| version.value.clone());
        Ok(Got { item, partition: partition_name(partition), extension: Some(extension) })
    }

    async fn query(&self, range: QueryRange, consistency: Consistency) -> Result<Page, BackendError> {
        let r = self.options.readers(consistency, &Ask::default())?;
        self.pager.query(self.tables.entry(&range.table)?.id, &range, r).await
    }

    async fn scan(&self, range: ScanRange, consistency: Consistency) -> Result<Page, BackendError> {
        let r = self.options.readers(consistency, &Ask::default())?;
        self.pager.scan(self.tables.entry(&range.table)?.id, &range, r).await
    }
}
