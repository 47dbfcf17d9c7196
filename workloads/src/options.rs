//! What only the workloads of global tables and restores need to know.

use std::time::{Duration, Instant};

use crate::tables::TABLE_WAIT;

/// Additions to a [`Shape`](crate::workload::Shape). Start from the default.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Options {
    /// The region of each node, as in [`ClientOptions::regions`](crate::dynamodb::ClientOptions::regions).
    pub regions: Vec<String>,
    /// The zero of the run's clock.
    pub clock_start: Instant,
    /// How long the load is planned to last.
    pub duration: Duration,
    /// How far a restored item may be from the requested time.
    pub restore_tolerance: Duration,
    /// Whether the store declares that a restore holds whole transactions.
    pub restore_transactions: bool,
    /// How long one restore may take.
    pub table_wait: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            regions: Vec::new(),
            clock_start: Instant::now(),
            duration: Duration::from_secs(30),
            // What AWS documents for backups.
            restore_tolerance: Duration::from_secs(60),
            restore_transactions: false,
            table_wait: TABLE_WAIT,
        }
    }
}
