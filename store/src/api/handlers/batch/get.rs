//! BatchGetItem: up to 100 items of any tables, and 16 MB of them.

use std::collections::BTreeMap;

use futures_util::StreamExt;
use serde::{Deserialize, Serialize};

use super::{constrain_tables, empty};
use crate::api::api_error::ApiError;
use crate::api::arn;
use crate::api::backend::{Ask, Backend, Consistency, Got};
use crate::api::request::constraint::Constraints;
use crate::api::request::legacy;
use crate::api::request::parameters::{ProjectionRequest, check_scalars, consistency, schema};
use crate::api::response::consumed_capacity::{ConsumedCapacity, Usage, UsageByTable, shown_by_table};
use crate::api::response::reply::{Reply, reply};
use crate::compile_time::collect_tree::CollectTree;
use crate::expression::Projection;
use crate::item::Item;
use crate::item::json::{RawItem, Wire, check_item};
use crate::item::key::PrimaryKey;
use crate::item::size::item_size;

const MAX_KEYS: usize = 100;
/// The most bytes of items in a response.
const MAX_RESPONSE: usize = 16 * 1024 * 1024;
const CONCURRENCY: usize = 16;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct BatchGetRequest {
    request_items: Option<BTreeMap<String, KeysAndAttributes>>,
    return_consumed_capacity: Option<String>,
}

/// The request for one table, which is echoed for unprocessed keys.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", default)]
struct KeysAndAttributes {
    #[serde(skip_serializing)]
    keys: Option<Vec<RawItem>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consistent_read: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    projection_expression: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expression_attribute_names: Option<BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    attributes_to_get: Option<Vec<String>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct BatchGetResponse<'a> {
    responses: BTreeMap<&'a str, Wire<'a, [Item]>>,
    unprocessed_keys: BTreeMap<&'a str, Unprocessed<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consumed_capacity: Option<Vec<ConsumedCapacity>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Unprocessed<'a> {
    keys: Vec<Wire<'a, Item>>,
    #[serde(flatten)]
    asked: &'a KeysAndAttributes,
}

/// The keys to read in one table, and what to show of their items.
struct Table {
    name: String,
    /// The name or ARN in the request, which the response repeats.
    given: String,
    asked: KeysAndAttributes,
    keys: Vec<Item>,
    projection: Option<Projection>,
    consistency: Consistency,
}

pub(crate) async fn batch_get_item(
    backend: &dyn Backend,
    mut request: BatchGetRequest,
) -> Result<Reply, ApiError> {
    request.check_fields()?;
    let asked = request.return_consumed_capacity.as_deref();
    let asked_tables = request.request_items.take().unwrap_or_default();
    let tables: Vec<Table> =
        asked_tables.into_iter().map(|(name, asked)| Table::new(name, asked)).collect::<Result<_, _>>()?;
    let keys: Vec<_> =
        tables.iter().flat_map(|table| table.keys.iter().map(|key| (&table.name, key))).collect();
    if keys.len() > MAX_KEYS {
        return Err(ApiError::validation("Too many items requested for the BatchGetItem call"));
    }
    if keys.iter().enumerate().any(|(index, key)| keys[..index].contains(key)) {
        return Err(ApiError::validation("Provided list of item keys contains duplicates"));
    }
    let mut wanted = Vec::new();
    for table in &tables {
        let schema = schema(backend, &table.name).await?;
        check_scalars(&schema, table.projection.iter().flat_map(|projection| &projection.0))?;
        for key in &table.keys {
            wanted.push((table, key, schema.key_of_map(key)?));
        }
    }
    let found = read(backend, &wanted).await?;
    let mut used = UsageByTable::new();
    let mut responses: BTreeMap<&str, Vec<Item>> =
        tables.iter().map(|table| (table.given.as_str(), Vec::new())).collect_tree();
    let mut unprocessed_keys = BTreeMap::new();
    for ((table, key, _), found) in wanted.iter().zip(found) {
        let name = table.given.as_str();
        let Some(ReadItem { item, bytes }) = found else {
            let rest = || Unprocessed { keys: Vec::new(), asked: &table.asked };
            unprocessed_keys.entry(name).or_insert_with(rest).keys.push(Wire(*key));
            continue;
        };
        *used.entry(name).or_default() += Usage::by_read(bytes, table.consistency);
        responses.entry(name).or_default().extend(item);
    }
    let answer = BatchGetResponse {
        responses: responses.iter().map(|(name, items)| (*name, Wire(items.as_slice()))).collect_tree(),
        unprocessed_keys,
        consumed_capacity: shown_by_table(asked, &used),
    };
    reply(&answer, None)
}

/// The projected item, if it exists, and its size before projection.
struct ReadItem {
    item: Option<Item>,
    bytes: usize,
}

/// Reads the items in order until the response is full. `None` marks a key that did not fit or could not be read.
async fn read(
    backend: &dyn Backend,
    wanted: &[(&Table, &Item, PrimaryKey)],
) -> Result<Vec<Option<ReadItem>>, ApiError> {
    let ask = &Ask::default();
    let reads: Vec<_> = wanted
        .iter()
        .map(|(table, _, key)| async move {
            backend.get(&table.name, key, table.consistency, ask).await.map_err(ApiError::from)
        })
        .collect();
    let mut reads = futures_util::stream::iter(reads).buffered(CONCURRENCY);
    let (mut found, mut room, mut failed) = (Vec::with_capacity(wanted.len()), MAX_RESPONSE, None);
    for (table, _, _) in wanted {
        match reads.next().await {
            Some(Ok(Got { item, .. })) => {
                let bytes = item.as_ref().map_or(0, item_size);
                let Some(left) = room.checked_sub(bytes) else { break };
                room = left;
                let shown = |item: Item| match &table.projection {
                    Some(projection) => projection.apply(&item),
                    None => item,
                };
                found.push(Some(ReadItem { item: item.map(shown), bytes }));
            }
            Some(Err(error)) => {
                failed = failed.or(Some(error));
                found.push(None);
            }
            None => break,
        }
    }
    match failed {
        Some(error) if found.iter().all(Option::is_none) => Err(error),
        _ => {
            found.resize_with(wanted.len(), || None);
            Ok(found)
        }
    }
}

impl Table {
    fn new(given: String, mut asked: KeysAndAttributes) -> Result<Self, ApiError> {
        let shown = ProjectionRequest {
            expression: asked.projection_expression.clone(),
            names: asked.expression_attribute_names.clone(),
            attributes: asked.attributes_to_get.clone(),
        };
        shown.check()?;
        let projection = shown.projection()?;
        let keys = asked.keys.take().unwrap_or_default().into_iter().map(check_item);
        let keys: Vec<Item> = keys.collect::<Result<_, _>>()?;
        let consistency = consistency(asked.consistent_read);
        let name = arn::table_name(&given)?.to_owned();
        Ok(Self { name, given, asked, keys, projection, consistency })
    }
}

impl BatchGetRequest {
    fn check_fields(&self) -> Result<(), ApiError> {
        let mut constraints = Constraints::default();
        constraints.consumed_capacity(self.return_consumed_capacity.as_deref());
        constrain_tables(&mut constraints, self.request_items.as_ref());
        for (table, asked) in self.request_items.iter().flatten() {
            let field = |name: &str| format!("requestItems.{table}.member.{name}");
            constraints.required(&field("keys"), asked.keys.as_ref());
            if let Some(keys) = &asked.keys {
                constraints.size(&field("keys"), keys.len(), 1..=usize::MAX, || "[]".to_owned());
            }
            let names = asked.attributes_to_get.as_ref();
            legacy::constrain_attributes(&mut constraints, &field("attributesToGet"), names);
        }
        constraints.finish()?;
        let tables = self.request_items.iter().flatten();
        let mut counts = tables.map(|(table, asked)| (table, asked.keys.as_ref().map_or(0, Vec::len)));
        if self.request_items.as_ref().is_some_and(BTreeMap::is_empty) {
            return Err(empty("BatchGetItem"));
        }
        // DynamoDB's message for this constraint shows no value.
        match counts.find(|(_, count)| *count > MAX_KEYS) {
            None => Ok(()),
            Some((table, _)) => Err(ApiError::validation(format!(
                "1 validation error detected: Value at 'RequestItems.{table}.member.Keys' failed to satisfy constraint: Member must have length less than or equal to {MAX_KEYS}"
            ))),
        }
    }
}
