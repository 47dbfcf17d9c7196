//! Auto scaling of provisioned capacity.
//!
//! Doubling takes use from above 70 % to above 35 %, and lowering takes it from below 20 % to at most 40 %. Neither crosses the
//! other threshold, so a steady load settles.

use crate::item::{Billing, TableSchema};
use crate::leader::options::Scaling;
use crate::leader::protocol::usage::Resource;

/// The capacity after a window in which this part of it was used.
pub(super) fn scaled(units: u64, utilization: f64, bounds: &Scaling) -> u64 {
    if utilization > 0.7 {
        units.saturating_mul(2).min(bounds.max).max(units)
    } else if utilization < 0.2 {
        (units.saturating_mul(4) / 5).max(bounds.min).min(units)
    } else {
        units
    }
}

/// Changes a provisioned capacity, unless a user has changed it since it was measured.
pub(super) fn rescale(schema: &mut TableSchema, resource: Resource, from: u64, to: u64) {
    let Billing::Provisioned { read, write } = &mut schema.billing else { return };
    let (read, write) = match resource.index {
        None => (read, write),
        Some(id) => {
            let index = schema.extras.global.iter_mut().find(|index| index.id == id);
            let Some((read, write)) = index.and_then(|index| index.throughput.as_mut()) else { return };
            (read, write)
        }
    };
    let units = if resource.reads { read } else { write };
    if *units == from {
        *units = to;
    }
}
