//! TransactWriteItems.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Change, all_valid_changes, constrain_parts, constrain_token, tables, write};
use crate::api::api_error::ApiError;
use crate::api::backend::Backend;
use crate::api::request::constraint::Constraints;
use crate::api::request::item_write::Draft;
use crate::api::request::parameters::{ParameterSet, key_map, whole_item};
use crate::api::response::collection_metrics::{Collection, ItemCollectionMetrics};
use crate::api::response::consumed_capacity::ConsumedCapacity;
use crate::api::response::reply::{Reply, reply};
use crate::expression::{Placeholders, parse_condition, parse_update};
use crate::item::json::RawItem;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct TransactWriteRequest {
    transact_items: Option<Vec<TransactWriteItem>>,
    client_request_token: Option<String>,
    return_consumed_capacity: Option<String>,
    return_item_collection_metrics: Option<String>,
}

/// Exactly one member must be set.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct TransactWriteItem {
    condition_check: Option<ActionRequest>,
    put: Option<ActionRequest>,
    delete: Option<ActionRequest>,
    update: Option<ActionRequest>,
}

/// The parameters of all kinds of action.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ActionRequest {
    table_name: Option<String>,
    item: Option<RawItem>,
    key: Option<RawItem>,
    update_expression: Option<String>,
    condition_expression: Option<String>,
    expression_attribute_names: Option<BTreeMap<String, String>>,
    expression_attribute_values: Option<RawItem>,
    return_values_on_condition_check_failure: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Check,
    Put,
    Delete,
    Update,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct TransactWriteResponse<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    consumed_capacity: Option<Vec<ConsumedCapacity>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    item_collection_metrics: BTreeMap<&'a str, Vec<ItemCollectionMetrics<'a>>>,
}

pub(crate) async fn transact_write_items(
    backend: &dyn Backend,
    mut request: TransactWriteRequest,
) -> Result<Reply, ApiError> {
    request.check_fields()?;
    let mut drafts = Vec::new();
    for item in request.transact_items.take().unwrap_or_default() {
        let (kind, action) = item.only()?;
        let table = action.table_name.clone().unwrap_or_default();
        let shows_item = action.return_values_on_condition_check_failure.as_deref() == Some("ALL_OLD");
        drafts.push((table, action.draft(kind)?, shows_item));
    }
    let tables = tables(backend, drafts.iter().map(|(table, ..)| table.as_str())).await?;
    let change = |(table, draft, shows_item): (String, Draft, bool)| {
        let mutation = draft.mutation(&tables[&table].schema)?;
        Ok(Change { table: tables[&table].clone(), given: table, mutation, shows_item, inserts: false })
    };
    let changes = all_valid_changes(drafts.into_iter().map(change).collect())?;
    let asked = request.return_consumed_capacity.as_deref();
    let consumed_capacity = write(backend, &changes, request.client_request_token.take(), asked).await?;
    let asked_metrics = request.return_item_collection_metrics.as_deref();
    let collection = |change: &Change| {
        let hash = &change.mutation.key.hash;
        Some((change.given.clone(), Collection::asked(asked_metrics, &change.table, hash)?))
    };
    let collections: Vec<(String, Collection)> = changes.iter().filter_map(collection).collect();
    let mut item_collection_metrics = BTreeMap::<&str, Vec<ItemCollectionMetrics<'_>>>::new();
    for (table, collection) in &collections {
        item_collection_metrics.entry(table).or_default().push(collection.metrics());
    }
    reply(&TransactWriteResponse { consumed_capacity, item_collection_metrics }, None)
}

impl TransactWriteRequest {
    fn check_fields(&self) -> Result<(), ApiError> {
        let mut constraints = Constraints::default();
        constraints.consumed_capacity(self.return_consumed_capacity.as_deref());
        constraints.collection_metrics(self.return_item_collection_metrics.as_deref());
        constrain_token(&mut constraints, self.client_request_token.as_ref());
        constrain_parts(&mut constraints, "transactItems", self.transact_items.as_ref());
        for (number, item) in (1..).zip(self.transact_items.iter().flatten()) {
            for (kind, action) in item.actions() {
                action.constrain(
                    &mut constraints,
                    kind,
                    &format!("transactItems.{number}.member.{}", kind.name()),
                );
            }
        }
        constraints.finish()
    }
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Check => "conditionCheck",
            Self::Put => "put",
            Self::Delete => "delete",
            Self::Update => "update",
        }
    }
}

impl TransactWriteItem {
    fn actions(&self) -> impl Iterator<Item = (Kind, &ActionRequest)> {
        let all = [
            (Kind::Check, &self.condition_check),
            (Kind::Put, &self.put),
            (Kind::Delete, &self.delete),
            (Kind::Update, &self.update),
        ];
        all.into_iter().filter_map(|(kind, action)| Some((kind, action.as_ref()?)))
    }

    /// The one action that there must be.
    fn only(self) -> Result<(Kind, ActionRequest), ApiError> {
        match (self.condition_check, self.put, self.delete, self.update) {
            (Some(action), None, None, None) => Ok((Kind::Check, action)),
            (None, Some(action), None, None) => Ok((Kind::Put, action)),
            (None, None, Some(action), None) => Ok((Kind::Delete, action)),
            (None, None, None, Some(action)) => Ok((Kind::Update, action)),
            _ => Err(ApiError::validation(
                "TransactItems can only contain one of Check, Put, Update or Delete",
            )),
        }
    }
}

impl ActionRequest {
    fn constrain(&self, constraints: &mut Constraints, kind: Kind, within: &str) {
        let field = |name: &str| format!("{within}.{name}");
        constraints.table_name(&field("tableName"), self.table_name.as_deref(), 1);
        match kind {
            Kind::Put => constraints.required(&field("item"), self.item.as_ref()),
            _ => constraints.required(&field("key"), self.key.as_ref()),
        }
        if kind == Kind::Check {
            constraints.required(&field("conditionExpression"), self.condition_expression.as_ref());
        }
        if kind == Kind::Update {
            constraints.required(&field("updateExpression"), self.update_expression.as_ref());
        }
        constraints.one_of(
            &field("returnValuesOnConditionCheckFailure"),
            self.return_values_on_condition_check_failure.as_deref(),
            &["ALL_OLD", "NONE"],
        );
    }

    /// Reads the values and expressions.
    fn draft(mut self, kind: Kind) -> Result<Draft, ApiError> {
        let update = self.update_expression.take().filter(|_| kind == Kind::Update);
        let mut expressions = vec![("ConditionExpression", self.condition_expression.is_some())];
        if kind == Kind::Update {
            expressions.insert(0, ("UpdateExpression", update.is_some()));
        }
        ParameterSet { expressions: &expressions, legacy: &[] }
            .check(self.expression_attribute_names.is_some(), self.expression_attribute_values.is_some())?;
        let item = if kind == Kind::Put { whole_item(self.item)? } else { key_map(self.key)? };
        let mut placeholders =
            Placeholders::new(self.expression_attribute_names, self.expression_attribute_values)?;
        let update = update.map(|source| parse_update(&source, &mut placeholders)).transpose()?;
        let parse = |source: String| parse_condition("ConditionExpression", &source, &mut placeholders);
        let condition = self.condition_expression.map(parse).transpose()?;
        placeholders.all_used()?;
        Ok(match (kind, update, condition) {
            (Kind::Update, Some(update), condition) => Draft::Update(item, update, condition),
            (Kind::Check, _, Some(condition)) => Draft::Check(item, condition),
            (Kind::Put, _, condition) => Draft::Put(item, condition),
            (_, _, condition) => Draft::Delete(item, condition),
        })
    }
}
