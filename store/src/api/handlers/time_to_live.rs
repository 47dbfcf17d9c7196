//! UpdateTimeToLive and DescribeTimeToLive.

use serde::{Deserialize, Serialize};

use super::tables::TableRequest;
use crate::api::api_error::ApiError;
use crate::api::arn;
use crate::api::backend::{Backend, BackendError};
use crate::api::request::constraint::Constraints;
use crate::api::response::reply::{Reply, reply_member};
use crate::item::TableSchema;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct UpdateRequest {
    table_name: Option<String>,
    time_to_live_specification: Option<Specification>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename = "TimeToLiveSpecification", rename_all = "PascalCase", default)]
struct Specification {
    enabled: Option<bool>,
    attribute_name: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Description {
    time_to_live_status: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    attribute_name: Option<String>,
}

pub(crate) async fn update(backend: &dyn Backend, request: UpdateRequest) -> Result<Reply, ApiError> {
    let mut constraints = Constraints::default();
    constraints.table_name("tableName", request.table_name.as_deref(), 1);
    constraints.required("timeToLiveSpecification", request.time_to_live_specification.as_ref());
    let asked = request.time_to_live_specification.unwrap_or_default();
    constraints.required("timeToLiveSpecification.enabled", asked.enabled.as_ref());
    let attribute = asked.attribute_name.as_ref();
    constraints.required("timeToLiveSpecification.attributeName", attribute);
    constraints.length("timeToLiveSpecification.attributeName", attribute.map(String::as_str), 1);
    constraints.finish()?;

    let (is_on, attribute) = (asked.enabled == Some(true), asked.attribute_name.clone().unwrap_or_default());
    let refused = |text: String| Err(BackendError::Validation(text));
    let change = |schema: &TableSchema| {
        let mut schema = schema.clone();
        match (&schema.extras.expiry, is_on) {
            (Some(_), true) => return refused(String::from("TimeToLive is already enabled")),
            (None, false) => return refused(String::from("TimeToLive is already disabled")),
            (Some(known), false) if *known != attribute => {
                return refused(format!(
                    "TimeToLive is active on a different AttributeName: current AttributeName is {known}"
                ));
            }
            _ => schema.extras.expiry = is_on.then(|| attribute.clone()),
        }
        Ok(schema)
    };
    backend.alter_table(arn::table_name(&request.table_name.unwrap_or_default())?, &change).await?;
    reply_member("TimeToLiveSpecification", &asked)
}

pub(crate) async fn describe(backend: &dyn Backend, request: TableRequest) -> Result<Reply, ApiError> {
    let attribute_name = backend.describe_table(&request.name()?).await?.schema.extras.expiry.clone();
    let time_to_live_status = if attribute_name.is_some() { "ENABLED" } else { "DISABLED" };
    reply_member("TimeToLiveDescription", &Description { time_to_live_status, attribute_name })
}
