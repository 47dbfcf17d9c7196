//! TransactGetItems.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{all_valid, constrain_parts, read, respond, tables, used_by_read};
use crate::api::api_error::ApiError;
use crate::api::backend::Backend;
use crate::api::request::constraint::Constraints;
use crate::api::request::parameters::{ProjectionRequest, check_scalars, key_map};
use crate::api::response::consumed_capacity::{UsageByTable, shown_of_transaction};
use crate::api::response::reply::Reply;
use crate::expression::Projection;
use crate::item::Item;
use crate::item::json::RawItem;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct TransactGetRequest {
    transact_items: Option<Vec<TransactGetItem>>,
    return_consumed_capacity: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct TransactGetItem {
    get: Option<Get>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Get {
    table_name: Option<String>,
    key: Option<RawItem>,
    projection_expression: Option<String>,
    expression_attribute_names: Option<BTreeMap<String, String>>,
}

pub(crate) async fn transact_get_items(
    backend: &dyn Backend,
    mut request: TransactGetRequest,
) -> Result<Reply, ApiError> {
    request.check_fields()?;
    let mut gets: Vec<(String, Item, Option<Projection>)> = Vec::new();
    for get in request.transact_items.take().unwrap_or_default().into_iter().filter_map(|item| item.get) {
        let shown = ProjectionRequest {
            expression: get.projection_expression,
            names: get.expression_attribute_names,
            attributes: None,
        };
        shown.check()?;
        gets.push((get.table_name.unwrap_or_default(), key_map(get.key)?, shown.projection()?));
    }
    let tables = tables(backend, gets.iter().map(|(table, ..)| table.as_str())).await?;
    let key = |(table, key, projection): &(String, Item, Option<Projection>)| {
        let schema = &tables[table].schema;
        check_scalars(schema, projection.iter().flat_map(|projection| &projection.0))?;
        Ok((schema.name.clone(), schema.key_of_map(key)?))
    };
    let keys = all_valid(gets.iter().map(key).collect())?;
    let mut items = read(backend, &keys).await?;
    let mut used = UsageByTable::new();
    for ((table, _, projection), item) in gets.iter().zip(&mut items) {
        *used.entry(table).or_default() += used_by_read(item.as_ref());
        if let (Some(projection), Some(whole)) = (projection, &item) {
            *item = Some(projection.apply(whole));
        }
    }
    let asked = request.return_consumed_capacity.as_deref();
    let consumed_capacity = shown_of_transaction(asked, &used, true);
    respond(&items, consumed_capacity)
}

impl TransactGetRequest {
    fn check_fields(&self) -> Result<(), ApiError> {
        let mut constraints = Constraints::default();
        constraints.consumed_capacity(self.return_consumed_capacity.as_deref());
        constrain_parts(&mut constraints, "transactItems", self.transact_items.as_ref());
        for (number, item) in (1..).zip(self.transact_items.iter().flatten()) {
            let field = |name: &str| format!("transactItems.{number}.member.get{name}");
            constraints.required(&field(""), item.get.as_ref());
            if let Some(get) = &item.get {
                constraints.required(&field(".key"), get.key.as_ref());
                constraints.table_name(&field(".tableName"), get.table_name.as_deref(), 1);
            }
        }
        constraints.finish()
    }
}
