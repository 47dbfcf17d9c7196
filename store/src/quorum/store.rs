//! The quorum mode as a backend of the API: any node takes a request.
//!
//! Every node has the catalogue ([`super::tables`]). It coordinates reads itself ([`super::requests::reader`]), and pages
//! partition by partition ([`super::requests::pager`]). An owner of the key coordinates a write
//! ([`super::requests::coordinator`]).

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;

use super::catalogue::TableEntry;
use super::node::QuorumNode;
use super::requests::extension::extension;
use super::ring::partition_name;
use crate::api::backend::{
    Ask, Backend, BackendError, Consistency, Got, Page, QueryRange, ScanRange, TableDescription, TableStatus,
    Written,
};
use crate::item::definition::TableDefinition;
use crate::item::key::PrimaryKey;
use crate::item::{Extras, TableSchema};
use crate::mutation::Mutation;

/// The API backend of one quorum-mode node.
pub(crate) struct QuorumStore {
    pub(crate) node: Arc<QuorumNode>,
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

/// Rejects the features that only the leader mode has. They need a total order of changes.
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
        Ok(describe(&self.node.create_table(schema).await?, TableStatus::Active))
    }

    async fn describe_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        Ok(describe(&self.node.table(table)?, TableStatus::Active))
    }

    async fn list_tables(
        &self,
        start: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<String>, bool), BackendError> {
        self.node.require_catalogue()?;

        let mut names = self.node.table_names();
        names.retain(|name| start.is_none_or(|start| name.as_str() > start));
        let more = names.len() > limit;
        names.truncate(limit);
        Ok((names, more))
    }

    async fn delete_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        Ok(describe(&self.node.delete_table(table).await?, TableStatus::Deleting))
    }

    fn partition_of(&self, _table: &str, key: &PrimaryKey) -> Option<String> {
        Some(partition_name(self.node.cluster.ring.partition_of(key.partition_hash())))
    }

    async fn write(&self, mutation: Mutation, ask: &Ask) -> Result<Written, BackendError> {
        let entry = self.node.table(&mutation.table)?;
        self.node.route_write(&entry, mutation, ask).await
    }

    async fn get(
        &self,
        table: &str,
        key: &PrimaryKey,
        consistency: Consistency,
        ask: &Ask,
    ) -> Result<Got, BackendError> {
        let entry = self.node.table(table)?;
        let partition = self.node.cluster.ring.partition_of(key.partition_hash());
        let state = if ask.local {
            self.node.read_local(entry.id, &key.storage_key())?
        } else {
            let r = self.node.options.readers(consistency, ask)?;
            self.node.read(entry.id, &key.storage_key(), r).await?
        };
        let shown = state.shown();
        let timestamp = shown.map(|version| version.timestamp.clone());
        let extension = extension(&state, state.dots(), timestamp, ask.siblings);
        let item = shown.and_then(|version| version.value.clone());
        Ok(Got { item, partition: partition_name(partition), extension: Some(extension) })
    }

    async fn query(&self, range: QueryRange, consistency: Consistency) -> Result<Page, BackendError> {
        let r = self.node.options.readers(consistency, &Ask::default())?;
        self.node.query(self.node.table(&range.table)?.id, &range, r).await
    }

    async fn scan(&self, range: ScanRange, consistency: Consistency) -> Result<Page, BackendError> {
        let r = self.node.options.readers(consistency, &Ask::default())?;
        self.node.scan(self.node.table(&range.table)?.id, &range, r).await
    }
}
