//! The CPU that processes outside a run took: `outside_cpu` in `test.json` (`docs/checks/performance.md#busy-machines`).

use serde::{Deserialize, Serialize};

/// The machine is busy while other processes take this fraction of the cores, and less than [`IDLE_MAX`] is idle.
const OUTSIDE_MIN: f64 = 0.25;
const IDLE_MAX: f64 = 0.5;

/// After each this many periods, longer gaps between them are bridged, which bounds the size of the file.
const PERIODS_PER_DOUBLING: usize = 500;

/// The CPU that processes outside the run took from the cores that growler may use.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
#[non_exhaustive]
pub struct OutsideCpu {
    /// The length of the measurement, ns.
    pub measured_ns: u64,
    /// The CPU time that they took in it, ns per core.
    pub taken_ns: u64,
    /// When they took a quarter of the cores or more, and less than half were idle. In order.
    pub busy: Vec<BusyPeriod>,
}

/// A period in which the run competed with other processes for the CPU.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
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

impl OutsideCpu {
    /// Adds the next interval, given the fractions of the cores that other processes took and that were idle.
    #[doc(hidden)]
    pub fn record(&mut self, [start_ns, end_ns]: [u64; 2], outside: f64, idle: f64) {
        let length_ns = end_ns.saturating_sub(start_ns);
        let taken_ns = (outside * length_ns as f64) as u64;
        self.measured_ns += length_ns;
        self.taken_ns += taken_ns;
        if outside < OUTSIDE_MIN || idle >= IDLE_MAX {
            return;
        }
        let doublings = (self.busy.len() / PERIODS_PER_DOUBLING).min(32);
        let bridged_ns = length_ns.saturating_mul((1 << doublings) - 1);
        match self.busy.last_mut().filter(|last| start_ns.saturating_sub(last.end_ns) <= bridged_ns) {
            Some(last) => (last.end_ns, last.taken_ns) = (end_ns, last.taken_ns + taken_ns),
            None => self.busy.push(BusyPeriod { start_ns, end_ns, taken_ns }),
        }
    }
}
