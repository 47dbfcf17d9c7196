//! `OnDemandThroughput`, in requests and in descriptions.

use serde::{Deserialize, Serialize};

use crate::api::api_error::{ApiError, invalid};
use crate::item::Billing;
use crate::item::throughput::{OnDemand, OnDemandLimits};

/// The value that removes a limit, and that shows an absent one.
const NO_LIMIT: i64 = -1;

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct OnDemandThroughput {
    max_read_request_units: Option<i64>,
    max_write_request_units: Option<i64>,
}

impl OnDemandThroughput {
    /// None if there is no limit.
    pub(crate) fn of(limits: OnDemand) -> Option<Self> {
        let shown = |limit: Option<u64>| Some(limit.map_or(NO_LIMIT, u64::cast_signed));
        (limits != OnDemand::default()).then(|| Self {
            max_read_request_units: shown(limits.read),
            max_write_request_units: shown(limits.write),
        })
    }

    /// Changes the limits that the request names, and keeps the other.
    pub(crate) fn apply(
        &self,
        all: &mut OnDemandLimits,
        billing: Billing,
        index: Option<&str>,
    ) -> Result<(), ApiError> {
        let limit = |name: &str, asked: Option<i64>, old: Option<u64>| match asked {
            None => Ok(old),
            Some(NO_LIMIT) => Ok(None),
            Some(_) if billing != Billing::PayPerRequest => Err(invalid(format!(
                "{name} for OnDemandThroughput cannot be specified when the table BillingMode is PROVISIONED"
            ))),
            Some(units @ 1..) => Ok(Some(units.cast_unsigned())),
            Some(_) => {
                Err(invalid(format!("Requested {name} for OnDemandThroughput is outside of valid range")))
            }
        };
        let old = all.get(index);
        let read = limit("MaxReadRequestUnits", self.max_read_request_units, old.read)?;
        let write = limit("MaxWriteRequestUnits", self.max_write_request_units, old.write)?;
        all.set(index, OnDemand { read, write });
        Ok(())
    }
}
