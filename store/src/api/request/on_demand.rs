//! `OnDemandThroughput`, in requests and in descriptions.

use serde::{Deserialize, Serialize};

use crate::api::error::ApiError;
use crate::item::throughput::OnDemand;
use crate::item::{Billing, TableSchema};

/// The value that removes a limit, and that shows an absent one.
const NO_LIMIT: i64 = -1;

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct OnDemandThroughput {
    max_read_request_units: Option<i64>,
    max_write_request_units: Option<i64>,
}

impl OnDemandThroughput {
    /// The limits of a global index or of the table, if it has any.
    pub(crate) fn of(schema: &TableSchema, index: Option<&str>) -> Option<Self> {
        let limits = schema.extras.on_demand(index);
        let shown = |limit: Option<u64>| Some(limit.map_or(NO_LIMIT, u64::cast_signed));
        (limits != OnDemand::default()).then(|| Self {
            max_read_request_units: shown(limits.read),
            max_write_request_units: shown(limits.write),
        })
    }

    /// Changes the limits that the request names, and keeps the other.
    pub(crate) fn apply(&self, schema: &mut TableSchema, index: Option<&str>) -> Result<(), ApiError> {
        let invalid =
            |text| ApiError::validation(format!("One or more parameter values were invalid: {text}"));
        let limit = |name: &str, asked: Option<i64>, old: Option<u64>| match asked {
            None => Ok(old),
            Some(NO_LIMIT) => Ok(None),
            Some(_) if schema.billing != Billing::PayPerRequest => Err(invalid(format!(
                "{name} for OnDemandThroughput cannot be specified when the table BillingMode is PROVISIONED"
            ))),
            Some(units @ 1..) => Ok(Some(units.cast_unsigned())),
            Some(_) => {
                Err(invalid(format!("Requested {name} for OnDemandThroughput is outside of valid range")))
            }
        };
        let old = schema.extras.on_demand(index);
        let read = limit("MaxReadRequestUnits", self.max_read_request_units, old.read)?;
        let write = limit("MaxWriteRequestUnits", self.max_write_request_units, old.write)?;
        schema.extras.set_on_demand(index, OnDemand { read, write });
        Ok(())
    }
}
