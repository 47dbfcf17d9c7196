//! The CPU that processes outside a run took: `outside_cpu` in `test.json` (`docs/checks/performance.md#busy-machines`).

use serde::{Deserialize, Serialize};

/// The CPU that processes outside the run took from the cores that growler may use.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
#[non_exhaustive]
pub struct OutsideCpu {
    /// The length of the measurement, ns.
    pub measured_ns: u64,
    /// When they took a quarter of the CPU or more, and little was idle. In order.
    pub busy: Vec<BusyPeriod>,
}

/// A period in which the run competed with other processes for the CPU.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct BusyPeriod {
    /// Its start, ns since the run began.
    pub start_ns: u64,
    /// Its end, ns since the run began.
    pub end_ns: u64,
    /// The CPU time that the other processes took in it, ns per core.
    pub taken_ns: u64,
}
