//! A record of a stream, as GetRecords shows it.

use serde::Serialize;

use super::description::view_name;
use crate::api::arn;
use crate::compile_time::collect_tree::CollectTree;
use crate::item::json::Wire;
use crate::item::size::item_size;
use crate::item::{Item, TableSchema, View};
use crate::record::Record;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RecordResponse {
    aws_region: std::sync::Arc<str>,
    dynamodb: Change,
    #[serde(rename = "eventID")]
    event_id: String,
    event_name: &'static str,
    event_source: &'static str,
    event_version: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    user_identity: Option<Identity>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Change {
    approximate_creation_date_time: f64,
    #[serde(serialize_with = "whole")]
    keys: Option<Item>,
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "whole")]
    new_image: Option<Item>,
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "whole")]
    old_image: Option<Item>,
    sequence_number: String,
    size_bytes: usize,
    stream_view_type: &'static str,
}

/// The identity of DynamoDB itself, on deletions by TTL.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Identity {
    principal_id: &'static str,
    r#type: &'static str,
}

#[expect(clippy::ref_option, reason = "serde hands over the field as it is")]
fn whole<S: serde::Serializer>(item: &Option<Item>, serializer: S) -> Result<S::Ok, S::Error> {
    item.as_ref().map(Wire).serialize(serializer)
}

impl RecordResponse {
    /// A record as streams of this view show it.
    pub(crate) fn new(
        schema: &TableSchema,
        view: View,
        event_id: String,
        sequence_number: String,
        record: &Record,
    ) -> Self {
        let keys = record.new.as_ref().or(record.old.as_ref()).map(|item| {
            let key = |name: &String| Some((name.clone(), item.get(name)?.clone()));
            schema.key_attributes().filter_map(|attribute| key(&attribute.name)).collect_tree::<Item>()
        });
        let new_image = record.new.clone().filter(|_| matches!(view, View::New | View::Both));
        let old_image = record.old.clone().filter(|_| matches!(view, View::Old | View::Both));
        let size_bytes = [&keys, &new_image, &old_image].into_iter().flatten().map(item_size).sum();
        Self {
            aws_region: arn::region(),
            event_id,
            event_name: match (&record.old, &record.new) {
                (None, _) => "INSERT",
                (Some(_), Some(_)) => "MODIFY",
                (Some(_), None) => "REMOVE",
            },
            event_source: "aws:dynamodb",
            event_version: "1.1",
            user_identity: record
                .has_expired
                .then_some(Identity { principal_id: "dynamodb.amazonaws.com", r#type: "Service" }),
            dynamodb: Change {
                approximate_creation_date_time: (record.at_ms / 1000) as f64,
                keys,
                new_image,
                old_image,
                sequence_number,
                size_bytes,
                stream_view_type: view_name(view),
            },
        }
    }
}
