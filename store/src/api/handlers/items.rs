//! PutItem, DeleteItem, UpdateItem and GetItem.
//!
//! Requests are validated in DynamoDB's order: single fields, combinations of parameters, values, expressions, then the
//! table and the key. Only then is the backend called.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::api::api_error::ApiError;
use crate::api::backend::{Ask, Backend, SiblingVersion, Written};
use crate::api::extension::ExtensionHeaders;
use crate::api::request::constraint::Constraints;
use crate::api::request::item_write::Draft;
use crate::api::request::legacy::{self, AttributeUpdate, Expectations};
use crate::api::request::parameters::{
    ParameterSet, ProjectionRequest, check_scalars, consistency, description, key_map, schema, whole_item,
};
use crate::api::response::collection_metrics::{Collection, ItemCollectionMetrics};
use crate::api::response::consumed_capacity::{ConsumedCapacity, Usage};
use crate::api::response::reply::{Reply, reply};
use crate::expression::{Condition, Placeholders, Projection, parse_condition, parse_update};
use crate::item::Item;
use crate::item::json::{RawItem, Wire};
use crate::item::size::item_size;
use crate::mutation::{Action, Mutation};

/// The parameters that every write has.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct WriteRequest {
    table_name: Option<String>,
    item: Option<RawItem>,
    key: Option<RawItem>,
    update_expression: Option<String>,
    condition_expression: Option<String>,
    expression_attribute_names: Option<BTreeMap<String, String>>,
    expression_attribute_values: Option<RawItem>,
    return_values: Option<String>,
    return_values_on_condition_check_failure: Option<String>,
    return_consumed_capacity: Option<String>,
    return_item_collection_metrics: Option<String>,
    expected: Option<Expectations>,
    attribute_updates: Option<BTreeMap<String, AttributeUpdate>>,
    conditional_operator: Option<String>,
    /// Whether `AttributeUpdates` was given. That field is consumed during parsing.
    #[serde(skip)]
    is_legacy_update: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct GetRequest {
    table_name: Option<String>,
    key: Option<RawItem>,
    consistent_read: Option<bool>,
    projection_expression: Option<String>,
    expression_attribute_names: Option<BTreeMap<String, String>>,
    return_consumed_capacity: Option<String>,
    attributes_to_get: Option<Vec<String>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct WriteResponse<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    attributes: Option<Wire<'a, Item>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consumed_capacity: Option<ConsumedCapacity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    item_collection_metrics: Option<ItemCollectionMetrics<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct GetResponse<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    item: Option<Wire<'a, Item>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    siblings: Option<Vec<SiblingResponse<'a>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consumed_capacity: Option<ConsumedCapacity>,
}

/// One sibling. A null item is a tombstone.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct SiblingResponse<'a> {
    item: Option<Wire<'a, Item>>,
    version: &'a str,
    timestamp: (i64, &'a str),
}

impl<'a> SiblingResponse<'a> {
    /// Takes a sibling with its projected item.
    fn new((version, shown): &'a (&SiblingVersion, Option<Item>)) -> Self {
        let at = &version.timestamp;
        Self { item: shown.as_ref().map(Wire), version: &version.version, timestamp: (at.ns, &at.node) }
    }
}

pub(crate) async fn put_item(
    backend: &dyn Backend,
    mut request: WriteRequest,
    asked: ExtensionHeaders,
) -> Result<Reply, ApiError> {
    let ask = asked.of_write(request.returns_old())?;
    request.check_fields("item", request.item.is_some())?;
    request.check_given(&[("ConditionExpression", request.condition_expression.is_some())], &[])?;
    request.check_old_only()?;
    let item = whole_item(request.item.take())?;
    let mut placeholders = request.placeholders()?;
    let condition = request.condition(&mut placeholders)?;
    placeholders.all_used()?;
    request.write(backend, Draft::Put(item, condition), &ask).await
}

pub(crate) async fn delete_item(
    backend: &dyn Backend,
    mut request: WriteRequest,
    asked: ExtensionHeaders,
) -> Result<Reply, ApiError> {
    let ask = asked.of_write(request.returns_old())?;
    request.check_fields("key", request.key.is_some())?;
    request.check_given(&[("ConditionExpression", request.condition_expression.is_some())], &[])?;
    request.check_old_only()?;
    let key = key_map(request.key.take())?;
    let mut placeholders = request.placeholders()?;
    let condition = request.condition(&mut placeholders)?;
    placeholders.all_used()?;
    request.write(backend, Draft::Delete(key, condition), &ask).await
}

pub(crate) async fn update_item(
    backend: &dyn Backend,
    mut request: WriteRequest,
    asked: ExtensionHeaders,
) -> Result<Reply, ApiError> {
    let ask = asked.of_write(request.returns_old())?;
    request.check_fields("key", request.key.is_some())?;
    request.check_given(
        &[
            ("UpdateExpression", request.update_expression.is_some()),
            ("ConditionExpression", request.condition_expression.is_some()),
        ],
        &[("AttributeUpdates", request.attribute_updates.is_some())],
    )?;
    request.is_legacy_update = request.attribute_updates.is_some();
    let key = key_map(request.key.take())?;
    let mut placeholders = request.placeholders()?;
    let update = match &request.update_expression {
        Some(source) => parse_update(source, &mut placeholders)?,
        None => legacy::update(request.attribute_updates.take().unwrap_or_default())?,
    };
    let condition = request.condition(&mut placeholders)?;
    placeholders.all_used()?;
    request.write(backend, Draft::Update(key, update, condition), &ask).await
}

pub(crate) async fn get_item(
    backend: &dyn Backend,
    mut request: GetRequest,
    asked: ExtensionHeaders,
) -> Result<Reply, ApiError> {
    let ask = asked.of_read()?;
    let mut constraints = Constraints::default();
    constraints.consumed_capacity(request.return_consumed_capacity.as_deref());
    legacy::constrain_attributes(&mut constraints, "attributesToGet", request.attributes_to_get.as_ref());
    constraints.table_name("tableName", request.table_name.as_deref(), 1);
    constraints.required("key", request.key.as_ref());
    constraints.finish()?;
    let shown = ProjectionRequest {
        expression: request.projection_expression.take(),
        names: request.expression_attribute_names.take(),
        attributes: request.attributes_to_get.take(),
    };
    shown.check()?;
    let key = key_map(request.key.take())?;
    let projection = shown.projection()?;
    let table = request.table_name.unwrap_or_default();
    let schema = schema(backend, &table).await?;
    check_scalars(&schema, projection.iter().flat_map(|projection| &projection.0))?;
    let key = schema.key_of_map(&key)?;
    let consistency = consistency(request.consistent_read);
    let got = backend
        .get(&schema.name, &key, consistency, &ask)
        .await
        .map_err(|error| ApiError::from(error).at(backend.partition_of(&schema.name, &key)))?;
    let size = got.item.as_ref().map_or(0, item_size);
    let shown = |item: &Item| projection.as_ref().map_or_else(|| item.clone(), |shown| shown.apply(item));
    let item = match projection {
        Some(_) => got.item.as_ref().map(shown),
        None => got.item,
    };
    let versions = got.extension.as_deref().and_then(|extension| extension.versions.as_deref());
    let siblings: Option<Vec<_>> =
        versions.map(|all| all.iter().map(|version| (version, version.item.as_ref().map(shown))).collect());
    let asked = request.return_consumed_capacity.as_deref();
    let consumed_capacity = Usage::by_read(size, consistency).shown(asked, &table);
    let answer = GetResponse {
        item: item.as_ref().map(Wire),
        siblings: siblings.as_ref().map(|all| all.iter().map(SiblingResponse::new).collect()),
        consumed_capacity,
    };
    Ok(reply(&answer, Some(got.partition))?.with(got.extension))
}

/// Sends a mutation to the backend. An error names the item's partition.
pub(crate) async fn decide(
    backend: &dyn Backend,
    mutation: Mutation,
    ask: &Ask,
) -> Result<Written, ApiError> {
    let partition = backend.partition_of(&mutation.table, &mutation.key);
    backend.write(mutation, ask).await.map_err(|error| ApiError::from(error).at(partition))
}

impl WriteRequest {
    fn table(&self) -> &str {
        self.table_name.as_deref().unwrap_or_default()
    }

    async fn write(&self, backend: &dyn Backend, draft: Draft, ask: &Ask) -> Result<Reply, ApiError> {
        let table = description(backend, self.table()).await?;
        let mutation = draft.mutation(&table.schema)?;
        let asked = self.return_item_collection_metrics.as_deref();
        let collection = Collection::asked(asked, &table, &mutation.key.hash);
        // The item that is put, if capacity is reported; the paths of an update, if only those are returned.
        let (mut put, mut targets) = (None, None);
        match &mutation.action {
            Action::Put(item) => put = self.return_consumed_capacity.as_ref().map(|_| item.clone()),
            Action::Update(update) if self.returns_updated() => {
                targets = Some(Projection(update.targets().cloned().collect()));
            }
            _ => {}
        }
        let written = decide(backend, mutation, ask).await?;
        let with_item = self.return_values_on_condition_check_failure.as_deref() == Some("ALL_OLD");
        let done = match written.reply {
            Ok(done) => done,
            Err(refused) => {
                let mut error = ApiError::refused(refused, written.partition, with_item);
                if self.is_legacy_update {
                    legacy::reword(&mut error);
                }
                return Err(error.with(written.extension));
            }
        };
        let asked = self.return_consumed_capacity.as_deref();
        // Measure the items only if the client requested capacity.
        let used = asked.map(|_| Usage::by_write(&table.schema, &done, put.as_ref()));
        let consumed_capacity = used.and_then(|used| used.shown(asked, self.table()));
        let item_collection_metrics = collection.as_ref().map(Collection::metrics);
        let image = match self.return_values.as_deref() {
            Some("ALL_OLD" | "UPDATED_OLD") => done.old,
            Some("ALL_NEW" | "UPDATED_NEW") => done.new,
            _ => None,
        };
        let attributes = match &targets {
            Some(targets) => image.map(|image| targets.apply(&image)).filter(|part| !part.is_empty()),
            None => image,
        };
        let attributes = attributes.as_ref().map(Wire);
        let answer = WriteResponse { attributes, consumed_capacity, item_collection_metrics };
        Ok(reply(&answer, Some(written.partition))?.with(written.extension))
    }

    fn check_fields(&self, what: &str, given: bool) -> Result<(), ApiError> {
        let mut constraints = Constraints::default();
        constraints.consumed_capacity(self.return_consumed_capacity.as_deref());
        constraints.table_name("tableName", self.table_name.as_deref(), 1);
        constraints.required(what, given.then_some(&()));
        constraints.one_of(
            "returnValues",
            self.return_values.as_deref(),
            &["ALL_NEW", "UPDATED_OLD", "ALL_OLD", "NONE", "UPDATED_NEW"],
        );
        constraints.collection_metrics(self.return_item_collection_metrics.as_deref());
        constraints.one_of(
            "returnValuesOnConditionCheckFailure",
            self.return_values_on_condition_check_failure.as_deref(),
            &["ALL_OLD", "NONE"],
        );
        constraints.one_of("conditionalOperator", self.conditional_operator.as_deref(), &["OR", "AND"]);
        legacy::constrain_expected(&mut constraints, self.expected.as_ref());
        legacy::constrain_updates(&mut constraints, self.attribute_updates.as_ref());
        constraints.finish()
    }

    /// Checks the combination of parameters. `own` are the legacy ones that only this operation has.
    fn check_given(
        &self,
        expressions: &[(&'static str, bool)],
        own: &[(&'static str, bool)],
    ) -> Result<(), ApiError> {
        let shared = [
            ("Expected", self.expected.is_some()),
            ("ConditionalOperator", self.conditional_operator.is_some()),
        ];
        ParameterSet { expressions, legacy: &[own, &shared].concat() }
            .check(self.expression_attribute_names.is_some(), self.expression_attribute_values.is_some())
    }

    /// PutItem and DeleteItem return the old item or nothing.
    fn check_old_only(&self) -> Result<(), ApiError> {
        match self.return_values.as_deref() {
            None | Some("ALL_OLD" | "NONE") => Ok(()),
            Some(_) => Err(ApiError::validation("ReturnValues can only be ALL_OLD or NONE")),
        }
    }

    fn placeholders(&mut self) -> Result<Placeholders, ApiError> {
        Ok(Placeholders::new(
            self.expression_attribute_names.take(),
            self.expression_attribute_values.take(),
        )?)
    }

    fn condition(&mut self, placeholders: &mut Placeholders) -> Result<Option<Condition>, ApiError> {
        match &self.condition_expression {
            Some(source) => Ok(Some(parse_condition("ConditionExpression", source, placeholders)?)),
            None => legacy::expected(self.expected.take(), self.conditional_operator.as_deref()),
        }
    }

    fn returns_updated(&self) -> bool {
        matches!(self.return_values.as_deref(), Some("UPDATED_OLD" | "UPDATED_NEW"))
    }

    /// Whether the response includes the old image.
    fn returns_old(&self) -> bool {
        matches!(self.return_values.as_deref(), Some("ALL_OLD" | "UPDATED_OLD"))
    }
}
