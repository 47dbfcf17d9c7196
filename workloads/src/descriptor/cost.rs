//! The requests and capacity units that a workload is expected to spend.
//!
//! The figures in the descriptors are averages of each workload's mix of operations, on a healthy server.
//! `tools/systems/aws/spending.py` compares them with metered runs: repeat it when a mix changes.

use crate::generator::written_once::keys_written_once;
use crate::generator::{Life, final_reads};
use crate::workload::Mode;

/// Requests to tables, and their capacity units.
#[derive(Debug, Clone, Copy, Default)]
pub struct Spending {
    /// Requests.
    pub requests: f64,
    /// Write units.
    pub writes: f64,
    /// Write units of failed conditions, which AWS bills and no response reports.
    pub failed: f64,
    /// Read units.
    pub reads: f64,
}

/// A [`Spending`], in the order of its fields.
#[must_use]
pub const fn spending(requests: f64, writes: f64, failed: f64, reads: f64) -> Spending {
    Spending { requests, writes, failed, reads }
}

impl Spending {
    /// This, and `count` times `each`.
    #[must_use]
    pub fn plus(self, count: f64, each: Self) -> Self {
        spending(
            self.requests + count * each.requests,
            self.writes + count * each.writes,
            self.failed + count * each.failed,
            self.reads + count * each.reads,
        )
    }
}

/// What a workload spends.
#[derive(Debug, Default)]
pub struct Cost {
    /// In the load.
    pub per_operation: Spending,
    /// The items that it touches.
    pub items: f64,
    /// In set-up and in the final phase.
    pub per_item: Spending,
    /// On expensive probes, which a run skips if it has an existing table or a cap on units.
    pub probes: Spending,
}

impl Cost {
    /// The cost of a workload without expensive probes.
    pub(crate) fn new(per_operation: Spending, items: f64, per_item: Spending) -> Self {
        Self { per_operation, items, per_item, probes: Spending::default() }
    }
}

/// What one operation of the load contributes to the floors of a verdict, with the default keys and clients.
#[derive(Debug, Clone, Copy)]
pub struct Contribution {
    /// Towards `--min-ok`. An operation on several items counts once for each.
    pub ok: f64,
    /// Towards `--min-exposure`, at the lowest concurrency at which that is enforced. Zero if it never is.
    pub contended: f64,
}

/// The size of one operation in a history, as measured on runs of the bundled store.
#[derive(Debug, Clone, Copy)]
pub struct Footprint {
    /// In `history.jsonl`.
    pub disk_bytes: u32,
    /// The growth of the peak memory of `growler check`, if the whole history is in memory.
    pub memory_bytes: u32,
    /// Whether its API calls add checks that need the whole history, whatever its model's checks need.
    pub has_checks_across_keys: bool,
}

/// The size of a run.
#[derive(Debug)]
pub struct Load {
    /// How it reads.
    pub mode: Mode,
    /// Whether the checks assume that real time orders writes.
    pub has_ordered_writes: bool,
    /// Operations in all.
    pub operations: f64,
    /// Its duration.
    pub seconds: f64,
    /// Keys in use at a time.
    pub keys: f64,
    /// Operations on one key before it retires.
    pub ops_per_key: f64,
    /// Workers.
    pub clients: f64,
    /// Nodes that can be asked.
    pub nodes: u64,
    /// At least one.
    pub regions: f64,
    /// As in [`crate::workload::Shape`].
    pub is_remote: bool,
}

impl Load {
    /// The keys of a pool in which they retire after `life` operations, or after `--ops-per-key`.
    pub(crate) fn pool(&self, life: f64) -> f64 {
        self.keys + self.operations / life.min(self.ops_per_key)
    }

    /// The keys of an eventual load of registers: such a pool, and those that are written once.
    pub(crate) fn eventual_registers(&self, life: f64) -> f64 {
        let once =
            if self.has_ordered_writes { 0.0 } else { keys_written_once(self.operations, self.seconds) };
        self.pool(life) + once
    }

    /// The epochs that it begins, if no write is indeterminate.
    pub(crate) fn epochs(&self, life: Life) -> f64 {
        1.0 + (self.operations / life.operations as f64).round()
    }

    /// A read of the final phase, which repeats each on several nodes.
    pub(crate) fn final_read(&self, requests: f64, units: f64) -> Spending {
        let repeats = final_reads(self.mode, self.nodes) as f64;
        spending(repeats * requests, 0.0, 0.0, repeats * units)
    }
}
