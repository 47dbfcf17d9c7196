//! Parameters that several operations share: their combinations, projections, and the table lookup.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::legacy;
use crate::api::api_error::ApiError;
use crate::api::arn;
use crate::api::backend::{Backend, BackendError, Consistency, TableDescription};
use crate::api::exception::Exception;
use crate::expression::{Path, Placeholders, Projection, parse_projection};
use crate::item::json::{RawItem, check_item};
use crate::item::size::{MAX_ITEM, item_size};
use crate::item::{Item, TableSchema};
use crate::mutation::MutationRefused;

/// Which of an operation's parameters were given, for DynamoDB's rules on which go together.
pub(crate) struct ParameterSet<'a> {
    /// The operation's expression parameters, with whether each was given.
    pub(crate) expressions: &'a [(&'static str, bool)],
    /// Its legacy parameters, likewise.
    pub(crate) legacy: &'a [(&'static str, bool)],
}

impl ParameterSet<'_> {
    /// Checks that legacy parameters and expressions are not mixed, and that placeholders come with an expression.
    pub(crate) fn check(&self, names: bool, values: bool) -> Result<(), ApiError> {
        let list = |given: Vec<&str>| given.join(", ");
        let given = |all: &[(&'static str, bool)]| -> Vec<&str> {
            all.iter().filter(|(_, given)| *given).map(|(name, _)| *name).collect()
        };
        let (legacy, used) = (given(self.legacy), given(self.expressions));
        if !legacy.is_empty() && !used.is_empty() {
            return Err(ApiError::validation(format!(
                "Can not use both expression and non-expression parameters in the same request: \
                 Non-expression parameters: {{{}}} Expression parameters: {{{}}}",
                list(legacy),
                list(used)
            )));
        }
        if names && used.is_empty() {
            return Err(ApiError::validation(
                "ExpressionAttributeNames can only be specified when using expressions",
            ));
        }
        let with_values: Vec<_> =
            self.expressions.iter().filter(|(name, _)| *name != "ProjectionExpression").collect();
        if values && with_values.iter().all(|(_, given)| !given) {
            let verb = if with_values.len() == 1 { "is" } else { "are" };
            let all: Vec<&str> = with_values.iter().map(|(name, _)| *name).collect();
            return Err(ApiError::validation(format!(
                "ExpressionAttributeValues can only be specified when using expressions: {} {verb} null",
                all.join(" and ")
            )));
        }
        Ok(())
    }
}

/// The projection parameters of a read of single items.
#[derive(Debug, Default)]
pub(crate) struct ProjectionRequest {
    pub(crate) expression: Option<String>,
    pub(crate) names: Option<BTreeMap<String, String>>,
    /// The legacy `AttributesToGet`.
    pub(crate) attributes: Option<Vec<String>>,
}

impl ProjectionRequest {
    /// Checks that the three go together.
    pub(crate) fn check(&self) -> Result<(), ApiError> {
        ParameterSet {
            expressions: &[("ProjectionExpression", self.expression.is_some())],
            legacy: &[("AttributesToGet", self.attributes.is_some())],
        }
        .check(self.names.is_some(), false)
    }

    /// The paths to show; none for whole items.
    pub(crate) fn projection(self) -> Result<Option<Projection>, ApiError> {
        if let Some(names) = &self.attributes {
            return legacy::projection(names).map(Some);
        }
        let mut placeholders = Placeholders::new(self.names, None)?;
        let parse = |source: &String| parse_projection(source, &mut placeholders);
        let projection = self.expression.as_ref().map(parse).transpose()?;
        placeholders.all_used()?;
        Ok(projection)
    }
}

/// Rejects paths that lead into a key attribute of the table or an index, which is a scalar.
pub(crate) fn check_scalars<'a>(
    schema: &TableSchema,
    paths: impl IntoIterator<Item = &'a Path>,
) -> Result<(), ApiError> {
    let of_index = |name: &str| schema.extras.indexes().any(|index| index.is_key(name));
    for path in paths.into_iter().filter(|path| !path.steps.is_empty()) {
        let kind = match path.root.as_str() {
            name if schema.is_key(name) => "Key",
            name if of_index(name) => "IndexKey",
            _ => continue,
        };
        return Err(ApiError::validation(format!(
            "Key attributes must be scalars; list random access '[]' and map lookup '.' are not allowed: {kind}: {}",
            path.root
        )));
    }
    Ok(())
}

/// Validates the values of a request's key.
pub(crate) fn key_map(raw: Option<RawItem>) -> Result<Item, ApiError> {
    Ok(check_item(raw.unwrap_or_default())?)
}

/// Validates the item of a put.
pub(crate) fn whole_item(raw: Option<RawItem>) -> Result<Item, ApiError> {
    let item = check_item(raw.unwrap_or_default())?;
    if item_size(&item) > MAX_ITEM {
        return Err(ApiError::validation(MutationRefused::ItemTooLarge { after_update: false }.to_string()));
    }
    Ok(item)
}

/// The schema of the table that a data operation is for.
pub(crate) async fn schema(backend: &dyn Backend, table: &str) -> Result<Arc<TableSchema>, ApiError> {
    Ok(description(backend, table).await?.schema)
}

/// The table that a data operation is for, by name or ARN. Responses repeat what the request gave; the backend is
/// called with the name in the schema.
pub(crate) async fn description(backend: &dyn Backend, table: &str) -> Result<TableDescription, ApiError> {
    match backend.describe_for_items(arn::table_name(table)?).await {
        Ok(description) => Ok(description),
        // data operations do not name the table, as DynamoDB's do not
        Err(BackendError::TableNotFound(_)) => {
            Err(ApiError::new(Exception::ResourceNotFound, "Requested resource not found"))
        }
        Err(error) => Err(error.into()),
    }
}

pub(crate) fn consistency(consistent_read: Option<bool>) -> Consistency {
    if consistent_read == Some(true) { Consistency::Strong } else { Consistency::Eventual }
}
