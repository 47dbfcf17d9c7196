//! The CPU that processes outside a run took: `outside_cpu` in `test.json` (`docs/guides/performance.md#busy-machines`).

use serde::{Deserialize, Serialize};

pub use crate::verdict::busy_time::BusyPeriod;

/// The CPU that processes outside the run took from the cores that growler may use.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct OutsideCpu {
    /// The length of the measurement, ns.
    pub measured_ns: u64,
    /// The periods, in order, in which other processes took at least a quarter of the CPU, and little of it was idle.
    pub busy: Vec<BusyPeriod>,
}
