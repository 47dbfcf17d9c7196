//! The parameters with which a restore changes the new table: its billing, its limits, and which indexes it has.

use std::collections::BTreeSet;
use std::mem::take;

use serde::Deserialize;

use crate::api::api_error::ApiError;
use crate::api::handlers::tables::{add_global, check_name};
use crate::api::request::constraint::Constraints;
use crate::api::request::definition::{Definitions, IndexDefinition, Throughput, billing};
use crate::api::request::on_demand::OnDemandThroughput;
use crate::api::response::description::definitions;
use crate::item::definition::TableDefinition;
use crate::item::throughput::OnDemandLimits;
use crate::item::{Billing, Index, Projected};

/// The overrides of both restore operations. `SSESpecificationOverride` is ignored.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Overrides {
    #[serde(rename = "BillingModeOverride")]
    billing_mode: Option<String>,
    #[serde(rename = "ProvisionedThroughputOverride")]
    provisioned: Option<Throughput>,
    #[serde(rename = "OnDemandThroughputOverride")]
    on_demand: Option<OnDemandThroughput>,
    #[serde(rename = "GlobalSecondaryIndexOverride")]
    global: Option<Vec<IndexDefinition>>,
    #[serde(rename = "LocalSecondaryIndexOverride")]
    local: Option<Vec<IndexDefinition>>,
}

/// An index of the new table.
struct Kept<'a> {
    /// Its name in the source table.
    source_name: String,
    index: Index,
    /// The override that selected it, if any.
    asked: Option<&'a IndexDefinition>,
}

impl Overrides {
    pub(super) fn check(&self, constraints: &mut Constraints) {
        let modes = ["PROVISIONED", "PAY_PER_REQUEST"];
        constraints.one_of("billingModeOverride", self.billing_mode.as_deref(), &modes);
        if let Some(throughput) = &self.provisioned {
            throughput.check("provisionedThroughputOverride", constraints);
        }
        let lists = [
            ("localSecondaryIndexOverride", false, &self.local),
            ("globalSecondaryIndexOverride", true, &self.global),
        ];
        for (field, is_global, list) in lists {
            for (position, index) in (1..).zip(list.iter().flatten()) {
                index.check(is_global, &format!("{field}.{position}.member"), constraints);
            }
        }
    }

    /// Changes the source's definition. What is not overridden stays, as far as the new billing mode allows.
    pub(super) fn apply(
        &self,
        TableDefinition { schema, settings }: &mut TableDefinition,
    ) -> Result<(), ApiError> {
        if self.billing_mode.is_some() || self.provisioned.is_some() {
            schema.billing = billing(self.billing_mode.as_deref(), self.provisioned.as_ref())?;
        }
        let (units, source_limits) = match (schema.billing, take(&mut settings.on_demand)) {
            (Billing::Provisioned { read, write }, _) => (Some((read, write)), OnDemandLimits::default()),
            (Billing::PayPerRequest, limits) => (None, limits),
        };
        settings.on_demand.table = source_limits.table;
        if let Some(limits) = &self.on_demand {
            limits.apply(&mut settings.on_demand, schema.billing, None)?;
        }
        let attributes = definitions(schema);
        let local = select(take(&mut schema.extras.local), self.local.as_deref(), Definitions(&attributes))?;
        let global =
            select(take(&mut schema.extras.global), self.global.as_deref(), Definitions(&attributes))?;
        for Kept { index, .. } in local {
            check_name(schema, &index)?;
            schema.extras.local.push(index);
        }
        for Kept { source_name, mut index, asked } in global {
            settings.on_demand.set(Some(&index.name), source_limits.get(Some(&source_name)));
            if let Some(limits) = asked.and_then(|asked| asked.on_demand_throughput.as_ref()) {
                limits.apply(&mut settings.on_demand, schema.billing, Some(&index.name))?;
            }
            let inherited = units.map(|units| index.throughput.unwrap_or(units));
            index.throughput = asked.map(IndexDefinition::units).transpose()?.flatten().or(inherited);
            add_global(schema, index)?;
        }
        Ok(())
    }
}

/// The source's indexes that the overrides select; all of them without overrides. As in DynamoDB, an override must have the
/// keys and the projection of an index, and may rename it.
fn select<'a>(
    mut source: Vec<Index>,
    overrides: Option<&'a [IndexDefinition]>,
    attributes: Definitions<'_>,
) -> Result<Vec<Kept<'a>>, ApiError> {
    let Some(overrides) = overrides else {
        let keep = |index: Index| Kept { source_name: index.name.clone(), index, asked: None };
        return Ok(source.into_iter().map(keep).collect());
    };
    let keep = |asked: &'a IndexDefinition| {
        let wanted = asked.index(asked.global_keys(attributes)?)?;
        let alike = source.iter().enumerate().filter(|(_, index)| has_same_entries(index, &wanted));
        let Some((position, _)) = alike.min_by_key(|(_, index)| index.name != wanted.name) else {
            return Err(ApiError::validation(format!(
                "Invalid Request: Index {} does not match a secondary index that existed in the source table and cannot \
                 be created during the restore operation",
                wanted.name
            )));
        };
        let mut index = source.remove(position);
        let source_name = std::mem::replace(&mut index.name, wanted.name);
        Ok(Kept { source_name, index, asked: Some(asked) })
    };
    overrides.iter().map(keep).collect()
}

fn has_same_entries(one: &Index, other: &Index) -> bool {
    let has_same_projection = match (&one.projected, &other.projected) {
        (Projected::Also(one), Projected::Also(other)) => {
            BTreeSet::from_iter(one) == BTreeSet::from_iter(other)
        }
        (one, other) => one == other,
    };
    has_same_projection && one.hash == other.hash && one.range == other.range
}
