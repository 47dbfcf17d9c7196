//! UpdateTable: capacity, global indexes, the stream, replicas, and protection against deletion.
//!
//! Errors in the request itself are reported before the table is read. The other checks run on the table as it is when the
//! change is applied.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::global_tables::{ReplicaUpdate, replica_change, update_replicas};
use super::tables::add_global;
use crate::api::api_error::{ApiError, invalid};
use crate::api::arn;
use crate::api::backend::{Backend, BackendError};
use crate::api::features::Features;
use crate::api::request::constraint::Constraints;
use crate::api::request::definition::{
    AttributeDefinition, Definitions, IndexDefinition, MAX_CAPACITY, StreamSpecification, Throughput, billing,
};
use crate::api::request::on_demand::OnDemandThroughput;
use crate::api::response::description::{Description, definitions};
use crate::api::response::reply::{Reply, reply_member};
use crate::item::definition::TableDefinition;
use crate::item::throughput::{OnDemand, OnDemandLimits};
use crate::item::{Billing, Index, TableSchema};

/// UpdateTable's parameters. Those without local meaning (encryption, table class, warm throughput) are ignored.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct AlterRequest {
    table_name: Option<String>,
    attribute_definitions: Option<Vec<AttributeDefinition>>,
    billing_mode: Option<String>,
    provisioned_throughput: Option<Throughput>,
    on_demand_throughput: Option<OnDemandThroughput>,
    global_secondary_index_updates: Option<Vec<IndexUpdate>>,
    stream_specification: Option<StreamSpecification>,
    deletion_protection_enabled: Option<bool>,
    #[serde(rename = "SSESpecification")]
    encryption: Option<IgnoredAny>,
    table_class: Option<String>,
    warm_throughput: Option<IgnoredAny>,
    replica_updates: Option<Vec<ReplicaUpdate>>,
    multi_region_consistency: Option<String>,
    global_table_witness_updates: Option<Vec<IgnoredAny>>,
}

/// Exactly one member must be set.
#[derive(Debug, Default, Deserialize)]
#[serde(rename = "GlobalSecondaryIndexUpdate", rename_all = "PascalCase", default)]
struct IndexUpdate {
    create: Option<IndexDefinition>,
    update: Option<NamedIndex>,
    delete: Option<NamedIndex>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct NamedIndex {
    index_name: Option<String>,
    provisioned_throughput: Option<Throughput>,
    on_demand_throughput: Option<OnDemandThroughput>,
}

pub(crate) async fn update_table(
    backend: &dyn Backend,
    features: &Features,
    request: AlterRequest,
) -> Result<Reply, ApiError> {
    request.check_fields()?;
    request.check_updates()?;
    let table = arn::table_name(request.table_name.as_deref().unwrap_or_default())?;
    let description = if request.replicas().is_empty() {
        backend.alter_table(table, &|schema| request.change(schema)).await?
    } else {
        let change = replica_change(request.replicas(), request.multi_region_consistency.as_deref())?;
        update_replicas(backend, features, table, &change).await?
    };
    reply_member("TableDescription", &Description::of(&description)?)
}

impl IndexUpdate {
    fn name(&self) -> Option<&str> {
        let named =
            self.update.as_ref().or(self.delete.as_ref()).and_then(|index| index.index_name.as_deref());
        named.or_else(|| self.create.as_ref()?.index_name.as_deref())
    }

    fn on_demand_throughput(&self) -> Option<&OnDemandThroughput> {
        match &self.create {
            Some(index) => index.on_demand_throughput.as_ref(),
            None => self.update.as_ref()?.on_demand_throughput.as_ref(),
        }
    }
}

/// Converts a validation error for an `Alteration`, which returns the backend's errors.
fn refused(error: ApiError) -> BackendError {
    BackendError::Validation(error.message)
}

/// An attribute has one type in all keys, or no item with it could be written.
fn check_types(schema: &TableSchema, index: &Index) -> Result<(), ApiError> {
    let parts = index.key_parts();
    for old in schema.key_attributes().cloned().chain(schema.extras.indexes().flat_map(Index::key_parts)) {
        if let Some(new) = parts.iter().find(|new| new.name == old.name && new.kind != old.kind) {
            return Err(invalid(format!(
                "Attributes cannot be redefined. Attribute: {}, existing type: {}, new type: {}",
                old.name,
                old.kind.name(),
                new.kind.name()
            )));
        }
    }
    Ok(())
}

impl AlterRequest {
    fn updates(&self) -> &[IndexUpdate] {
        self.global_secondary_index_updates.as_deref().unwrap_or_default()
    }

    fn replicas(&self) -> &[ReplicaUpdate] {
        self.replica_updates.as_deref().unwrap_or_default()
    }

    fn check_fields(&self) -> Result<(), ApiError> {
        let mut constraints = Constraints::default();
        constraints.table_name("tableName", self.table_name.as_deref(), 1);
        constraints.one_of("billingMode", self.billing_mode.as_deref(), &["PROVISIONED", "PAY_PER_REQUEST"]);
        Definitions(self.attribute_definitions.as_deref().unwrap_or_default()).check(&mut constraints);
        if let Some(throughput) = &self.provisioned_throughput {
            throughput.check("provisionedThroughput", &mut constraints);
        }
        for (position, update) in (1..).zip(self.updates()) {
            let field = |name: &str| format!("globalSecondaryIndexUpdates.{position}.member.{name}");
            if let Some(index) = &update.create {
                index.check(true, &field("create"), &mut constraints);
            }
            if let Some(index) = &update.update {
                constraints.required(&field("update.indexName"), index.index_name.as_ref());
                constraints.index_name(&field("update.indexName"), index.index_name.as_deref());
                let throughput = index.provisioned_throughput.as_ref();
                if index.on_demand_throughput.is_none() {
                    constraints.required(&field("update.provisionedThroughput"), throughput);
                }
                if let Some(throughput) = throughput {
                    throughput.check(&field("update.provisionedThroughput"), &mut constraints);
                }
            }
            if let Some(index) = &update.delete {
                constraints.required(&field("delete.indexName"), index.index_name.as_ref());
                constraints.index_name(&field("delete.indexName"), index.index_name.as_deref());
            }
        }
        if let Some(stream) = &self.stream_specification {
            stream.check(&mut constraints);
        }
        constraints.finish()
    }

    /// The checks that do not depend on the table.
    fn check_updates(&self) -> Result<(), ApiError> {
        if self.global_table_witness_updates.as_ref().is_some_and(|updates| !updates.is_empty()) {
            return Err(ApiError::validation("GlobalTableWitnessUpdates is not supported by this store"));
        }
        let asks = self.provisioned_throughput.is_some()
            || self.on_demand_throughput.is_some()
            || self.billing_mode.is_some()
            || !self.updates().is_empty()
            || self.stream_specification.is_some()
            || self.deletion_protection_enabled.is_some()
            || self.encryption.is_some()
            || self.table_class.is_some()
            || self.warm_throughput.is_some();
        if !self.replicas().is_empty() {
            return if asks {
                Err(invalid("ReplicaUpdates cannot be combined with other changes"))
            } else {
                Ok(())
            };
        }
        if self.multi_region_consistency.is_some() {
            return Err(invalid("MultiRegionConsistency needs ReplicaUpdates that create replicas"));
        }
        if !asks {
            return Err(ApiError::validation(
                "At least one of ProvisionedThroughput, BillingMode, UpdateStreamEnabled, GlobalSecondaryIndexUpdates or SSESpecification or ReplicaUpdates is required",
            ));
        }
        if self.billing_mode.as_deref() == Some("PROVISIONED") && self.provisioned_throughput.is_none() {
            return Err(invalid("ProvisionedThroughput must be specified when BillingMode is PROVISIONED"));
        }
        if let Some(throughput) = &self.provisioned_throughput {
            throughput.units()?;
        }
        let mut names = BTreeSet::new();
        for update in self.updates() {
            let Some(name) = update.name() else {
                return Err(invalid(
                    "One of GlobalSecondaryIndexUpdate.Update, GlobalSecondaryIndexUpdate.Create, GlobalSecondaryIndexUpdate.Delete must not be null",
                ));
            };
            let actions = [update.create.is_some(), update.update.is_some(), update.delete.is_some()];
            if actions.into_iter().filter(|is_given| *is_given).count() > 1 {
                return Err(invalid(
                    "Only one global secondary index action is allowed per GlobalSecondaryIndexUpdate object",
                ));
            }
            if !names.insert(name) {
                return Err(invalid(format!(
                    "Only one global secondary index update per index is allowed simultaneously. Index: {name}"
                )));
            }
        }
        Ok(())
    }

    /// The table's schema after this request.
    fn change(&self, was: &TableSchema) -> Result<TableSchema, BackendError> {
        let TableDefinition { mut schema, mut settings } = TableDefinition::of(was)?;
        schema.billing = self.billing(was)?;
        if schema.billing == Billing::PayPerRequest {
            schema.extras.global.iter_mut().for_each(|index| index.throughput = None);
        } else {
            settings.on_demand = OnDemandLimits::default();
        }
        if let Some(limits) = &self.on_demand_throughput {
            limits.apply(&mut settings.on_demand, schema.billing, None).map_err(refused)?;
        }
        let lasting = self.updates().iter().filter(|update| update.update.is_none()).count();
        if lasting > 1 {
            return Err(BackendError::LimitExceeded(String::from(
                "Subscriber limit exceeded: Only 1 online index can be created or deleted simultaneously per table",
            )));
        }
        for update in self.updates() {
            self.change_index(&mut schema, &mut settings.on_demand, update)?;
            if let Some(limits) = update.on_demand_throughput() {
                limits.apply(&mut settings.on_demand, schema.billing, update.name()).map_err(refused)?;
            }
        }
        let without = schema.extras.global.iter().find(|index| index.throughput.is_none());
        if let (Billing::Provisioned { .. }, Some(index)) = (schema.billing, without) {
            let name = &index.name;
            return Err(refused(invalid(format!(
                "ProvisionedThroughput must be specified for index: {name}"
            ))));
        }
        self.change_stream(&mut schema)?;
        schema.extras.is_protected = self.deletion_protection_enabled.unwrap_or(was.extras.is_protected);
        Ok(TableDefinition { schema, settings }.into_stored())
    }

    fn billing(&self, was: &TableSchema) -> Result<Billing, BackendError> {
        let on_demand = was.billing == Billing::PayPerRequest;
        let mode = self.billing_mode.as_deref().or(on_demand.then_some("PAY_PER_REQUEST"));
        if self.billing_mode.is_none() && self.provisioned_throughput.is_none() {
            return Ok(was.billing);
        }
        let asked = billing(mode, self.provisioned_throughput.as_ref()).map_err(refused)?;
        match asked {
            Billing::Provisioned { read, write } if asked == was.billing => {
                Err(BackendError::Validation(format!(
                    "The provisioned throughput for the table will not change. The requested value equals the current value. \
                 Current ReadCapacityUnits provisioned for the table: {read}. Requested ReadCapacityUnits: {read}. \
                 Current WriteCapacityUnits provisioned for the table: {write}. Requested WriteCapacityUnits: {write}. \
                 Refer to the Amazon DynamoDB Developer Guide for current limits and how to request higher limits."
                )))
            }
            _ => Ok(asked),
        }
    }

    fn change_index(
        &self,
        schema: &mut TableSchema,
        limits: &mut OnDemandLimits,
        update: &IndexUpdate,
    ) -> Result<(), BackendError> {
        if let Some(index) = &update.create {
            let mut known = self.attribute_definitions.clone().unwrap_or_default();
            Definitions(&known).check_distinct().map_err(refused)?;
            known.extend(definitions(schema));
            let keys = index.global_keys(Definitions(&known)).map_err(refused)?;
            let index = index.index(keys).map_err(refused)?;
            check_types(schema, &index).map_err(refused)?;
            return add_global(schema, Index { is_ready: false, ..index }).map_err(refused);
        }
        let units = update.update.as_ref().and_then(|index| index.provisioned_throughput.as_ref());
        let most = units.and_then(|units| units.read_capacity_units.max(units.write_capacity_units));
        if most > Some(MAX_CAPACITY) {
            return Err(BackendError::Validation(String::from(
                "This operation cannot be performed with given input values. Please contact DynamoDB service team for more info: Action Blocked: IndexUpdate",
            )));
        }
        let name = update.name().unwrap_or_default();
        let position = schema.extras.global.iter().position(|index| index.name == name);
        let position = position.ok_or(BackendError::IndexNotFound)?;
        match units {
            Some(_) if schema.billing == Billing::PayPerRequest => Err(refused(invalid(
                "Neither ReadCapacityUnits nor WriteCapacityUnits can be specified when BillingMode is PAY_PER_REQUEST",
            ))),
            Some(units) => {
                schema.extras.global[position].throughput = Some(units.units().map_err(refused)?);
                Ok(())
            }
            None if update.update.is_some() => Ok(()),
            None => {
                schema.extras.global.remove(position);
                limits.set(Some(name), OnDemand::default());
                Ok(())
            }
        }
    }

    fn change_stream(&self, schema: &mut TableSchema) -> Result<(), BackendError> {
        let Some(asked) = &self.stream_specification else { return Ok(()) };
        let (name, is_on) = (schema.name.clone(), schema.extras.stream().is_some());
        match asked.stream().map_err(refused)? {
            Some(_) if is_on => Err(BackendError::Validation(format!(
                "Table already has an enabled stream: TableName: {name}"
            ))),
            None if !is_on => {
                Err(BackendError::Validation(format!("Table has no stream to disable: TableName: {name}")))
            }
            Some(stream) => {
                schema.extras.streams.push(stream);
                Ok(())
            }
            None => {
                schema.extras.streams.iter_mut().for_each(|stream| stream.is_on = false);
                Ok(())
            }
        }
    }
}
