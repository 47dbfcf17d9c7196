//! BatchWriteItem: up to 25 puts and deletes in any tables, each of another item.

use std::collections::{BTreeMap, HashSet};

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use super::{constrain_tables, empty};
use crate::api::api_error::ApiError;
use crate::api::backend::{Ask, Backend, TableDescription};
use crate::api::exception::Exception;
use crate::api::handlers::items::decide;
use crate::api::request::constraint::Constraints;
use crate::api::request::parameters::{description, key_map, whole_item};
use crate::api::response::collection_metrics::{Collection, ItemCollectionMetrics};
use crate::api::response::consumed_capacity::{ConsumedCapacity, Usage, UsageByTable, shown_by_table};
use crate::api::response::reply::{Reply, reply};
use crate::item::json::{RawItem, Wire};
use crate::item::key::PrimaryKey;
use crate::item::{Item, SchemaMismatch, TableSchema};
use crate::mutation::{Action, Mutation};

const MAX_WRITES: usize = 25;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct BatchWriteRequest {
    request_items: Option<BTreeMap<String, Vec<WriteRequest>>>,
    return_consumed_capacity: Option<String>,
    return_item_collection_metrics: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct WriteRequest {
    put_request: Option<PutRequest>,
    delete_request: Option<DeleteRequest>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PutRequest {
    item: Option<RawItem>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DeleteRequest {
    key: Option<RawItem>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct BatchWriteResponse<'a> {
    unprocessed_items: BTreeMap<&'a str, Vec<&'a Write>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consumed_capacity: Option<Vec<ConsumedCapacity>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    item_collection_metrics: BTreeMap<&'a str, Vec<ItemCollectionMetrics<'a>>>,
}

/// One write. It is serialised when it is unprocessed.
#[derive(Clone, Debug, PartialEq, Serialize)]
enum Write {
    #[serde(rename = "PutRequest")]
    Put {
        #[serde(rename = "Item", serialize_with = "on_the_wire")]
        item: Item,
    },
    #[serde(rename = "DeleteRequest")]
    Delete {
        #[serde(rename = "Key", serialize_with = "on_the_wire")]
        key: Item,
    },
}

fn on_the_wire<S: serde::Serializer>(item: &Item, serializer: S) -> Result<S::Ok, S::Error> {
    Wire(item).serialize(serializer)
}

pub(crate) async fn batch_write_item(
    backend: &dyn Backend,
    mut request: BatchWriteRequest,
) -> Result<Reply, ApiError> {
    request.check_fields()?;
    let asked = request.return_consumed_capacity.as_deref();
    let mut writes: Vec<(String, Write)> = Vec::new();
    for (table, asked) in request.request_items.take().unwrap_or_default() {
        for write in asked {
            writes.push((table.clone(), write.check()?));
        }
    }
    if writes.len() > MAX_WRITES {
        return Err(ApiError::validation("Too many items requested for the BatchWriteItem call"));
    }
    let mutations = mutations(backend, &writes).await?;
    let asked_metrics = request.return_item_collection_metrics.as_deref();
    let collection =
        |(mutation, table): &(Mutation, _)| Collection::asked(asked_metrics, table, &mutation.key.hash);
    let collections: Vec<_> = mutations.iter().map(collection).collect();
    let ask = Ask::default();
    let aims = mutations.into_iter().zip(&writes);
    let outcomes =
        join_all(aims.map(|((mutation, table), (_, put))| write(backend, mutation, table, put, &ask))).await;
    // An indeterminate write takes precedence over definite failures.
    let unknown = |outcome: &&Result<Usage, ApiError>| matches!(outcome, Err(error) if error.exception == Exception::InternalServerError);
    let worst = outcomes.iter().find(unknown);
    let nothing = outcomes.iter().all(Result::is_err).then(|| outcomes.first()).flatten();
    if let Some(Err(error)) = worst.or(nothing) {
        return Err(error.clone());
    }
    let (mut used, mut unprocessed_items) = (UsageByTable::new(), BTreeMap::<&str, Vec<&Write>>::new());
    let mut item_collection_metrics = BTreeMap::<&str, Vec<ItemCollectionMetrics<'_>>>::new();
    for (((table, write), outcome), collection) in writes.iter().zip(outcomes).zip(&collections) {
        match outcome {
            Ok(more) => {
                *used.entry(table).or_default() += more;
                if let Some(collection) = collection {
                    item_collection_metrics.entry(table).or_default().push(collection.metrics());
                }
            }
            Err(_) => unprocessed_items.entry(table).or_default().push(write),
        }
    }
    let consumed_capacity = shown_by_table(asked, &used);
    let answer = BatchWriteResponse { unprocessed_items, consumed_capacity, item_collection_metrics };
    reply(&answer, None)
}

/// The mutations, if all tables exist, all keys are valid and no item is written twice.
async fn mutations(
    backend: &dyn Backend,
    writes: &[(String, Write)],
) -> Result<Vec<(Mutation, TableDescription)>, ApiError> {
    let (mut mutations, mut keys) = (Vec::with_capacity(writes.len()), HashSet::new());
    for (table, write) in writes {
        let description = description(backend, table).await?;
        let key = write.key(&description.schema)?;
        let table = description.schema.name.clone();
        if !keys.insert((table.clone(), key.clone())) {
            return Err(ApiError::validation("Provided list of item keys contains duplicates"));
        }
        let action = match write {
            Write::Put { item } => Action::Put(item.clone()),
            Write::Delete { .. } => Action::Delete,
        };
        let mutation = Mutation { table, key, action, condition: None };
        mutation.check_index_keys(&description.schema)?;
        mutations.push((mutation, description));
    }
    Ok(mutations)
}

/// Applies one write, and returns the capacity that it consumed.
async fn write(
    backend: &dyn Backend,
    mutation: Mutation,
    table: TableDescription,
    asked: &Write,
    ask: &Ask,
) -> Result<Usage, ApiError> {
    let put = if let Write::Put { item } = asked { Some(item) } else { None };
    let written = decide(backend, mutation, ask).await?;
    match written.reply {
        Ok(done) => Ok(Usage::by_write(&table.schema, &done, put)),
        Err(refused) => Err(ApiError::refused(refused, written.partition, false)),
    }
}

impl Write {
    fn key(&self, schema: &TableSchema) -> Result<PrimaryKey, SchemaMismatch> {
        match self {
            Self::Delete { key } => schema.key_of_map(key),
            Self::Put { item } => schema.key_of_item(item).map_err(|error| match error {
                // in a batch DynamoDB does not say what is wrong with a key
                SchemaMismatch::MissingKey(_) | SchemaMismatch::WrongType { .. } => SchemaMismatch::NotTheKey,
                error => error,
            }),
        }
    }
}

impl WriteRequest {
    fn check(self) -> Result<Write, ApiError> {
        match (self.put_request, self.delete_request) {
            (Some(put), None) => Ok(Write::Put { item: whole_item(put.item)? }),
            (None, Some(delete)) => Ok(Write::Delete { key: key_map(delete.key)? }),
            _ => Err(ApiError::validation(
                "Supplied AttributeValue has more than one datatypes set, must contain exactly one of the supported datatypes",
            )),
        }
    }
}

impl BatchWriteRequest {
    fn check_fields(&self) -> Result<(), ApiError> {
        let mut constraints = Constraints::default();
        constraints.consumed_capacity(self.return_consumed_capacity.as_deref());
        constraints.collection_metrics(self.return_item_collection_metrics.as_deref());
        constrain_tables(&mut constraints, self.request_items.as_ref());
        let tables = || self.request_items.iter().flatten();
        if tables().any(|(_, writes)| !(1..=MAX_WRITES).contains(&writes.len())) {
            let counts: Vec<String> =
                tables().map(|(table, writes)| format!("{table}=[{} requests]", writes.len())).collect();
            let constraint = format!(
                "Map value must satisfy constraint: [Member must have length less than or equal to {MAX_WRITES}, Member must have length greater than or equal to 1]"
            );
            constraints.breach(&format!("'{{{}}}'", counts.join(", ")), "requestItems", &constraint);
        }
        for (table, writes) in tables() {
            for (index, write) in writes.iter().enumerate() {
                let field = |name: &str| format!("requestItems.{table}.member.{}.member.{name}", index + 1);
                if let Some(delete) = &write.delete_request {
                    constraints.required(&field("deleteRequest.key"), delete.key.as_ref());
                }
                if let Some(put) = &write.put_request {
                    constraints.required(&field("putRequest.item"), put.item.as_ref());
                }
            }
        }
        constraints.finish()?;
        match &self.request_items {
            Some(tables) if tables.is_empty() => Err(empty("BatchWriteItem")),
            _ => Ok(()),
        }
    }
}
