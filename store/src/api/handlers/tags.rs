//! TagResource, UntagResource and ListTagsOfResource.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::api::api_error::{ApiError, invalid};
use crate::api::arn;
use crate::api::backend::{Backend, BackendError};
use crate::api::exception::Exception;
use crate::api::response::reply::{Reply, reply_member};
use crate::compile_time::collect_tree::CollectTree;
use crate::item::TableSchema;
use crate::item::definition::TableDefinition;
use crate::item::schema_encoding::is_reserved;

const MAX_TAGS: usize = 50;
/// The longest key of a tag, in characters.
const MAX_KEY: usize = 128;
/// The longest value of a tag, in characters.
const MAX_VALUE: usize = 256;

/// The parameters of all three operations.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct TagRequest {
    resource_arn: Option<String>,
    tags: Option<Vec<Tag>>,
    tag_keys: Option<Vec<String>>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Tag {
    key: String,
    value: String,
}

pub(crate) async fn tag_resource(backend: &dyn Backend, request: TagRequest) -> Result<Reply, ApiError> {
    request.arn()?;
    let tags = request.tags.as_ref().ok_or_else(|| missing("tags"))?;
    let table = request.table("TagResource")?;
    if tags.is_empty() {
        return Err(ApiError::validation("Atleast one Tag needs to be provided as Input."));
    }
    let tags = tag_map(tags)?;
    alter(backend, table, |all| {
        all.extend(tags.clone());
        if all.len() > MAX_TAGS { Err(too_many()) } else { Ok(()) }
    })
    .await
    .map_err(|error| request.not_found(error))
}

pub(crate) async fn untag_resource(backend: &dyn Backend, request: TagRequest) -> Result<Reply, ApiError> {
    request.arn()?;
    let keys = request.tag_keys.as_ref().ok_or_else(|| missing("tagKeys"))?;
    let table = request.table("UntagResource")?;
    if keys.is_empty() {
        return Err(ApiError::validation("Atleast one Tag Key needs to be provided as Input."));
    }
    alter(backend, table, |all| {
        all.retain(|key, _| !keys.contains(key));
        Ok(())
    })
    .await
    .map_err(|error| request.not_found(error))
}

pub(crate) async fn list_tags(backend: &dyn Backend, request: TagRequest) -> Result<Reply, ApiError> {
    let table = request.table("ListTagsOfResource")?;
    let found = backend.describe_table(table).await.map_err(|error| request.not_found(error))?;
    let tags = TableDefinition::of(&found.schema)?.schema.extras.tags;
    reply_member("Tags", &tags.into_iter().map(|(key, value)| Tag { key, value }).collect::<Vec<_>>())
}

impl TagRequest {
    /// The ARN. A missing one is reported before any other error.
    fn arn(&self) -> Result<&str, ApiError> {
        self.resource_arn.as_deref().ok_or_else(|| ApiError::validation("Invalid TableArn"))
    }

    /// The table that the ARN names.
    fn table(&self, operation: &str) -> Result<&str, ApiError> {
        Ok(arn::read_table(self.arn()?, operation)?)
    }

    fn not_found(&self, error: BackendError) -> ApiError {
        let arn = self.resource_arn.as_deref().unwrap_or_default();
        match error {
            BackendError::TableNotFound(_) => ApiError::new(
                Exception::ResourceNotFound,
                format!("Requested resource not found: ResourcArn: {arn} not found"),
            ),
            error => error.into(),
        }
    }
}

/// Changes the tags of a table. The response has no body.
async fn alter(
    backend: &dyn Backend,
    table: &str,
    change: impl Fn(&mut BTreeMap<String, String>) -> Result<(), BackendError> + Send + Sync,
) -> Result<Reply, BackendError> {
    let altered = |schema: &TableSchema| {
        let mut table = TableDefinition::of(schema)?;
        change(&mut table.schema.extras.tags)?;
        Ok(table.into_stored())
    };
    backend.alter_table(table, &altered).await?;
    Ok(Reply { body: Vec::new(), partition: None, extension: None })
}

/// Tags by their keys.
pub(crate) fn tag_map(tags: &[Tag]) -> Result<BTreeMap<String, String>, ApiError> {
    for Tag { key, value } in tags {
        if is_reserved(key) || key.chars().count() > MAX_KEY || value.chars().count() > MAX_VALUE {
            return Err(invalid(format!(
                "a tag's key has 1 to {MAX_KEY} characters, its value at most {MAX_VALUE}: {key}"
            )));
        }
    }
    let map: BTreeMap<_, _> = tags.iter().map(|tag| (tag.key.clone(), tag.value.clone())).collect_tree();
    if map.len() < tags.len() {
        return Err(invalid("Duplicate tag keys"));
    }
    if map.len() > MAX_TAGS { Err(too_many().into()) } else { Ok(map) }
}

fn too_many() -> BackendError {
    BackendError::Validation(format!(
        "One or more parameter values were invalid: Too many tags: a table has at most {MAX_TAGS}"
    ))
}

fn missing(field: &str) -> ApiError {
    ApiError::validation(format!(
        "1 validation error detected: Value null at '{field}' failed to satisfy constraint: Member must not be null"
    ))
}
