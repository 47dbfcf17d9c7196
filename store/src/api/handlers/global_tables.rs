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
    create: Option<Creation>,
    update: Option<IgnoredAny>,
    delete: Option<Deletion>,
}

/// The parameters about AWS's own storage (the encryption key, the table class) have no effect.
#[derive(Debug, Default, Deserialize)]
#[serde(rename = "CreateReplicationGroupMemberAction", rename_all = "PascalCase", default)]
struct Creation {
    region_name: Option<String>,
    provisioned_throughput_override: Option<ReadOverride>,
    on_demand_throughput_override: Option<ReadOverride>,
    global_secondary_indexes: Option<Vec<ReplicaIndex>>,
    table_class_override: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename = "ReplicaGlobalSecondaryIndex", rename_all = "PascalCase", default)]
struct ReplicaIndex {
    index_name: Option<String>,
    provisioned_throughput_override: Option<ReadOverride>,
    on_demand_throughput_override: Option<ReadOverride>,
}

/// A replica's own read capacity, in either billing mode.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ReadOverride {
    read_capacity_units: Option<i64>,
    max_read_request_units: Option<i64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename = "DeleteReplicationGroupMemberAction", rename_all = "PascalCase", default)]
struct Deletion {
    region_name: Option<String>,
}

impl Creation {
    fn add_to(
        &self,
        change: &mut ReplicaChange,
        field: &str,
        constraints: &mut Constraints,
    ) -> Result<(), ApiError> {
        constraints.required(&format!("{field}.regionName"), self.region_name.as_ref());
        change.create.extend(self.region_name.clone());
        let (class, classes) =
            (self.table_class_override.as_deref(), ["STANDARD", "STANDARD_INFREQUENT_ACCESS"]);
        constraints.one_of(&format!("{field}.tableClassOverride"), class, &classes);
        reject_override("ProvisionedThroughputOverride", self.provisioned_throughput_override.as_ref())?;
        reject_override("OnDemandThroughputOverride", self.on_demand_throughput_override.as_ref())?;
        for (position, index) in (1..).zip(self.global_secondary_indexes.iter().flatten()) {
            let field = format!("{field}.globalSecondaryIndexes.{position}.member.indexName");
            constraints.required(&field, index.index_name.as_ref());
            change.indexes.extend(index.index_name.clone());
            reject_override("ProvisionedThroughputOverride", index.provisioned_throughput_override.as_ref())?;
            reject_override("OnDemandThroughputOverride", index.on_demand_throughput_override.as_ref())?;
        }
        Ok(())
    }
}

fn reject_override(name: &str, given: Option<&ReadOverride>) -> Result<(), ApiError> {
    match given.and_then(|units| units.read_capacity_units.or(units.max_read_request_units)) {
        Some(_) => Err(ApiError::validation(format!(
            "{name} is not supported by this store: all replicas have the same capacity"
        ))),
        None => Ok(()),
    }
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
    for (position, update) in (1..).zip(updates) {
        let field = |name: &str| format!("replicaUpdates.{position}.member.{name}");
        match (&update.create, &update.update, &update.delete) {
            (Some(creation), None, None) => {
                creation.add_to(&mut change, &field("create"), &mut constraints)?;
            }
            (None, None, Some(Deletion { region_name })) => {
                constraints.required(&field("delete.regionName"), region_name.as_ref());
                change.delete.extend(region_name.clone());
            }
            _ => {
                return Err(ApiError::validation(
                    "Each of ReplicaUpdates must be one Create or one Delete; this store has no settings per replica",
                ));
            }
        }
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
