//! UpdateTable's `ReplicaUpdates`, and the conflict log.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use crate::api::api_error::ApiError;
use crate::api::backend::{Backend, TableDescription};
use crate::api::features::{Conflict, ConflictingWrite, Features, GlobalTables};
use crate::api::request::constraint::Constraints;
use crate::api::response::reply::{Reply, reply};
use crate::item::json::Wire;
use crate::item::replicas::ReplicaChange;

/// Exactly one member must be set.
#[derive(Debug, Default, Deserialize)]
#[serde(rename = "ReplicationGroupUpdate", rename_all = "PascalCase", default)]
pub(crate) struct ReplicaUpdate {
    create: Option<Region>,
    update: Option<IgnoredAny>,
    delete: Option<Region>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Region {
    region_name: Option<String>,
}

fn offered(features: &Features) -> Result<&dyn GlobalTables, ApiError> {
    let why = "ReplicaUpdates is not supported by this store: it has no regions (--regions, in leader mode)";
    features.global_tables.as_deref().ok_or_else(|| ApiError::validation(why))
}

pub(crate) fn replica_change(
    updates: &[ReplicaUpdate],
    consistency: Option<&str>,
) -> Result<ReplicaChange, ApiError> {
    let mut constraints = Constraints::default();
    constraints.one_of("multiRegionConsistency", consistency, &["EVENTUAL", "STRONG"]);
    let mut change =
        ReplicaChange { is_strong: consistency.map(|mode| mode == "STRONG"), ..ReplicaChange::default() };
    for (place, update) in (1..).zip(updates) {
        let (action, region, regions) = match (&update.create, &update.update, &update.delete) {
            (Some(region), None, None) => ("create", region, &mut change.create),
            (None, None, Some(region)) => ("delete", region, &mut change.delete),
            _ => {
                return Err(ApiError::validation(
                    "Each of ReplicaUpdates must be one Create or one Delete; this store has no settings per replica",
                ));
            }
        };
        constraints.required(
            &format!("replicaUpdates.{place}.member.{action}.regionName"),
            region.region_name.as_ref(),
        );
        regions.extend(region.region_name.clone());
    }
    constraints.finish().map(|()| change)
}

pub(crate) async fn update_replicas(
    backend: &dyn Backend,
    features: &Features,
    table: &str,
    change: &ReplicaChange,
) -> Result<TableDescription, ApiError> {
    offered(features)?.update_replicas(table, change).await?;
    backend.describe_table(table).await.map_err(|error| ApiError::after_success(&error))
}

/// A page of a table's conflict log. The query `from=NEXT` continues an earlier one.
pub(crate) async fn conflicts(
    features: &Features,
    table: &str,
    query: Option<&str>,
) -> Result<Reply, ApiError> {
    let from =
        query.map_or(Some(Vec::new()), |query| URL_SAFE_NO_PAD.decode(query.strip_prefix("from=")?).ok());
    let from = from.ok_or_else(|| {
        ApiError::validation("The query must be from=NEXT, with the Next of an earlier page")
    })?;
    let (conflicts, next) = offered(features)?.conflicts(table, from).await?;
    let write = |write: &ConflictingWrite| json!({"Region": write.region, "TimestampMs": write.at_ms, "Item": write.item.as_ref().map(Wire)});
    let shown = |conflict: &Conflict| {
        let writes: Vec<_> = conflict.writes.iter().map(write).collect();
        json!({"ResolvedAtMs": conflict.at_ms, "Writes": writes, "Result": conflict.result.as_ref().map(Wire)})
    };
    let conflicts: Vec<_> = conflicts.iter().map(shown).collect();
    reply(&json!({"Conflicts": conflicts, "Next": next.map(|key| URL_SAFE_NO_PAD.encode(key))}), None)
}
