//! Table descriptions in responses.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Serialize;

use crate::api::arn;
use crate::api::backend::{BackendError, TableDescription, TableStatus};
use crate::api::request::definition::{AttributeDefinition, KeySchemaElement, ProjectionDefinition};
use crate::api::request::on_demand::OnDemandThroughput;
use crate::item::definition::Settings;
use crate::item::global::{GlobalTable, Mode, ReplicaState};
use crate::item::{Billing, Index, TableSchema, View};

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Description {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    attribute_definitions: Vec<AttributeDefinition>,
    table_name: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    key_schema: Vec<KeySchemaElement>,
    table_status: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    creation_date_time: Option<f64>,
    provisioned_throughput: ThroughputDescription,
    #[serde(skip_serializing_if = "Option::is_none")]
    billing_mode_summary: Option<BillingModeSummary>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_demand_throughput: Option<OnDemandThroughput>,
    table_size_bytes: u64,
    item_count: u64,
    table_arn: String,
    table_id: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    local_secondary_indexes: Vec<IndexDescription>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    global_secondary_indexes: Vec<IndexDescription>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stream_specification: Option<StreamDescription>,
    #[serde(skip_serializing_if = "Option::is_none")]
    latest_stream_arn: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    latest_stream_label: Option<String>,
    deletion_protection_enabled: bool,
    #[serde(flatten)]
    global_table: Option<GlobalDescription>,
    #[serde(skip_serializing_if = "Option::is_none")]
    restore_summary: Option<RestoreSummary>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct GlobalDescription {
    global_table_version: &'static str,
    multi_region_consistency: &'static str,
    replicas: Vec<ReplicaDescription>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ReplicaDescription {
    region_name: String,
    replica_status: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct RestoreSummary {
    source_table_arn: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    source_backup_arn: Option<String>,
    restore_date_time: f64,
    restore_in_progress: bool,
}

impl GlobalDescription {
    fn of(global: &GlobalTable) -> Self {
        let replica = |(region, state): (&str, _)| ReplicaDescription {
            region_name: region.to_owned(),
            replica_status: match state {
                ReplicaState::Creating => "CREATING",
                ReplicaState::Active => "ACTIVE",
                ReplicaState::Deleting | ReplicaState::Deleted => "DELETING",
            },
        };
        Self {
            global_table_version: "2019.11.21",
            multi_region_consistency: if global.mode == Mode::Strong { "STRONG" } else { "EVENTUAL" },
            replicas: global.others().map(replica).collect(),
        }
    }
}

/// A time in the API's unit: seconds since 1970.
pub(crate) fn seconds(ms: u64) -> f64 {
    Duration::from_millis(ms).as_secs_f64()
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ThroughputDescription {
    number_of_decreases_today: u64,
    read_capacity_units: u64,
    write_capacity_units: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct BillingModeSummary {
    billing_mode: &'static str,
    last_update_to_pay_per_request_date_time: f64,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct IndexDescription {
    index_name: String,
    key_schema: Vec<KeySchemaElement>,
    projection: ProjectionDefinition,
    #[serde(skip_serializing_if = "Option::is_none")]
    index_status: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    backfilling: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    provisioned_throughput: Option<ThroughputDescription>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_demand_throughput: Option<OnDemandThroughput>,
    index_size_bytes: u64,
    item_count: u64,
    index_arn: String,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct StreamDescription {
    stream_enabled: bool,
    stream_view_type: &'static str,
}

impl Description {
    pub(crate) fn of(table: &TableDescription) -> Result<Self, BackendError> {
        let settings = Settings::of(&table.schema)?;
        let (schema, extras) = (&table.schema, &table.schema.extras);
        let units = match schema.billing {
            Billing::PayPerRequest => (0, 0),
            Billing::Provisioned { read, write } => (read, write),
        };
        let created = seconds(table.created_ms);
        let on_demand = schema.billing == Billing::PayPerRequest;
        let last = extras.streams.last();
        Ok(Self {
            attribute_definitions: definitions(schema),
            table_name: schema.name.clone(),
            key_schema: KeySchemaElement::all(schema.key_attributes()),
            table_status: status_name(table.status),
            creation_date_time: Some(created),
            provisioned_throughput: ThroughputDescription::of(units),
            billing_mode_summary: on_demand.then_some(BillingModeSummary {
                billing_mode: "PAY_PER_REQUEST",
                last_update_to_pay_per_request_date_time: created,
            }),
            on_demand_throughput: OnDemandThroughput::of(settings.on_demand.table),
            table_size_bytes: table.size_bytes,
            item_count: table.item_count,
            table_arn: arn::of_table(&schema.name),
            table_id: arn::table_id(table.id),
            local_secondary_indexes: extras
                .local
                .iter()
                .map(|index| IndexDescription::of(table, &settings, index))
                .collect(),
            global_secondary_indexes: extras
                .global
                .iter()
                .map(|index| IndexDescription::of(table, &settings, index).of_global(index))
                .collect(),
            stream_specification: extras.stream().map(|stream| StreamDescription {
                stream_enabled: true,
                stream_view_type: view_name(stream.view),
            }),
            latest_stream_arn: last.map(|stream| arn::of_stream(&schema.name, stream)),
            latest_stream_label: last.map(arn::label),
            deletion_protection_enabled: extras.is_protected,
            global_table: settings.global.as_ref().map(GlobalDescription::of),
            restore_summary: settings.restored.map(|restored| RestoreSummary {
                source_table_arn: arn::of_table(&restored.table),
                source_backup_arn: restored.backup.map(|id| arn::of_backup(&restored.table, &id)),
                restore_date_time: seconds(restored.at_ms),
                restore_in_progress: settings.restoring.is_some(),
            }),
        })
    }

    /// The description in the response that creates the table.
    pub(crate) fn being_created(mut self) -> Self {
        self.table_status = status_name(TableStatus::Creating);
        for index in &mut self.global_secondary_indexes {
            index.index_status = Some("CREATING");
        }
        self
    }

    /// The description in DeleteTable's response, in which DynamoDB omits the keys and the creation time.
    pub(crate) fn being_deleted(self) -> Self {
        Self {
            table_status: status_name(TableStatus::Deleting),
            attribute_definitions: Vec::new(),
            key_schema: Vec::new(),
            creation_date_time: None,
            ..self
        }
    }
}

impl ThroughputDescription {
    fn of((read, write): (u64, u64)) -> Self {
        Self { number_of_decreases_today: 0, read_capacity_units: read, write_capacity_units: write }
    }
}

impl IndexDescription {
    fn of(table: &TableDescription, settings: &Settings, index: &Index) -> Self {
        let (items, bytes) = table.index_sizes.get(&index.id).copied().unwrap_or_default();
        Self {
            index_name: index.name.clone(),
            key_schema: KeySchemaElement::all(index.key_attributes()),
            projection: ProjectionDefinition::of(&index.projected),
            index_status: None,
            backfilling: None,
            provisioned_throughput: None,
            on_demand_throughput: OnDemandThroughput::of(settings.on_demand.get(Some(&index.name))),
            index_size_bytes: bytes,
            item_count: items,
            index_arn: format!("{}/index/{}", arn::of_table(&table.schema.name), index.name),
        }
    }

    /// Adds the fields that only a global index has.
    fn of_global(self, index: &Index) -> Self {
        Self {
            index_status: Some(if index.is_ready { "ACTIVE" } else { "CREATING" }),
            backfilling: (!index.is_ready).then_some(true),
            provisioned_throughput: Some(ThroughputDescription::of(index.throughput.unwrap_or_default())),
            ..self
        }
    }
}

/// The attributes that are keys of the table or of an index, each once.
pub(crate) fn definitions(schema: &TableSchema) -> Vec<AttributeDefinition> {
    let mut seen = BTreeSet::new();
    let of_indexes: Vec<_> = schema.extras.indexes().flat_map(Index::key_parts).collect();
    let keys = schema.key_attributes().chain(&of_indexes);
    keys.filter(|key| seen.insert(&key.name)).map(AttributeDefinition::of).collect()
}

fn status_name(status: TableStatus) -> &'static str {
    match status {
        TableStatus::Creating => "CREATING",
        TableStatus::Active => "ACTIVE",
        TableStatus::Updating => "UPDATING",
        TableStatus::Deleting => "DELETING",
    }
}

/// The `StreamViewType`.
pub(crate) fn view_name(view: View) -> &'static str {
    match view {
        View::Keys => "KEYS_ONLY",
        View::New => "NEW_IMAGE",
        View::Old => "OLD_IMAGE",
        View::Both => "NEW_AND_OLD_IMAGES",
    }
}
