//! The load that hourly caps can sustain: a lower rate, and longer windows if they would hold too few operations.
//!
//! A window costs its operations, and a fixed part: the set-up, and the final read and the deletion of each key. The price
//! of both is a guess at first, and then that of the last window.

use std::fmt;
use std::time::Duration;

use growler_workloads::internal::{TableKind, table_kind};

use crate::spec::TestSpec;

const HOUR: f64 = 3600.0;

/// The requests of a set-up.
const SET_UP: f64 = 10.0;

/// A window starts with so many times its expected cost, because the client reserves a part for the final reads.
const HEADROOM: f64 = 1.5;

/// For the variation between windows.
const MARGIN: f64 = 1.1;

/// The guessed units of an operation that may touch several items.
const SEVERAL_ITEMS: f64 = 8.0;

/// The operations per second of one client without `--rate`, as a dry run assumes them.
const CLIENT_RATE: f64 = 200.0;

/// A slowed window has so many operations for each key, and at least [`KEYS_MIN`] keys.
const OPERATIONS_PER_KEY: f64 = 8.0;
const KEYS_MIN: usize = 4;

/// The load of a slowed window.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Pace {
    pub(super) rate: f64,
    pub(super) window: Duration,
    pub(super) keys: usize,
}

impl Pace {
    /// Sets the load, and the options that the window records. A lengthened window lasts no longer than the time `left`.
    pub(super) fn apply(&self, spec: &mut TestSpec, left: Duration) {
        let time = self.window.min(Duration::from_secs(left.as_secs())).max(spec.load.time);
        (spec.load.rate, spec.load.time, spec.load.keys) = (Some(self.rate), time, self.keys);
        (spec.options.rate, spec.options.time, spec.options.keys) = (Some(self.rate), time, self.keys);
    }
}

impl fmt::Display for Pace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { rate, window, keys } = self;
        write!(
            f,
            "the hourly caps lower the rate to about {rate} ops/s, in windows of {window:?} with {keys} keys"
        )
    }
}

#[derive(Debug)]
pub(super) struct Pacer {
    /// What the options ask for.
    requested: Pace,
    carried_keys: f64,
    /// With fewer operations, a window might be vacuous by chance.
    operations_min: f64,
    /// The requests, write units and read units of an operation.
    prices: [f64; 3],
}

impl Pacer {
    pub(super) fn new(spec: &TestSpec, carried_keys: u8) -> Self {
        let rate = spec.load.rate.unwrap_or(spec.load.concurrency as f64 * CLIENT_RATE);
        let is_register = table_kind(spec.workload) == Some(TableKind::Plain { carries_keys: true });
        let units = if is_register { 1.0 } else { SEVERAL_ITEMS };
        Self {
            requested: Pace { rate, window: spec.load.time, keys: spec.load.keys },
            carried_keys: carried_keys.into(),
            operations_min: 3.0 * spec.options.min_ok.max(10) as f64,
            prices: [1.0, units, units],
        }
    }

    /// The defaults of a canary.
    #[cfg(test)]
    pub(super) fn example() -> Self {
        let requested = Pace { rate: 10.0, window: Duration::from_secs(60), keys: 32 };
        Self { requested, carried_keys: 16.0, operations_min: 30.0, prices: [1.0; 3] }
    }

    /// Takes the prices from what an undisturbed window has spent. `operations` includes its final reads.
    pub(super) fn learn(&mut self, spent: [u64; 3], operations: u64, keys: usize) {
        if operations > 0 {
            self.prices =
                spent.map(|amount| amount.max(1) as f64 / (operations as f64 + keys as f64 + SET_UP));
        }
    }

    /// What must be left of each cap for a window of half the usual minimum.
    pub(super) fn least(&self) -> [u64; 3] {
        let size = self.size(self.smallest() / 2.0);
        self.prices.map(|price| (HEADROOM * price * size) as u64)
    }

    /// The pace under these hourly `caps`, of which so much is `left` now. None if they allow the requested one.
    pub(super) fn pace(&self, caps: [Option<u64>; 3], left: [Option<u64>; 3]) -> Option<Pace> {
        let (hourly, now) = (self.affordable(caps)? / MARGIN, self.affordable(left)? / HEADROOM);
        let seconds = self.requested.window.as_secs_f64();
        // When a window starts, all that ended in the last hour still count.
        let most = (hourly / self.size(self.smallest()) - HEADROOM).floor().max(1.0);
        let seconds = seconds.max((HOUR / most).ceil());
        let size = now.min(hourly / ((HOUR / seconds).ceil() + HEADROOM));
        if size >= self.size(self.requested.rate * seconds) {
            return None;
        }
        let mut operations = size;
        while operations > 1.0 && self.size(operations) > size {
            operations *= 0.99;
        }
        let operations = operations.max(self.smallest() / 2.0);
        // Three significant digits.
        let rate = format!("{:.2e}", (operations / seconds).min(self.requested.rate)).parse().ok()?;
        let window = self.requested.window.max(Duration::from_secs(seconds as u64));
        Some(Pace { rate, window, keys: self.keys(operations) })
    }

    /// The operations that the tightest of these amounts pays for.
    fn affordable(&self, amounts: [Option<u64>; 3]) -> Option<f64> {
        let each = amounts.into_iter().zip(self.prices);
        each.filter_map(|(amount, price)| Some(amount? as f64 / price)).reduce(f64::min)
    }

    /// The operations of the smallest window that is planned.
    fn smallest(&self) -> f64 {
        self.operations_min.min(self.requested.rate * self.requested.window.as_secs_f64())
    }

    fn keys(&self, operations: f64) -> usize {
        ((operations / OPERATIONS_PER_KEY) as usize).max(KEYS_MIN).min(self.requested.keys)
    }

    /// A window's operations with its fixed part.
    fn size(&self, operations: f64) -> f64 {
        operations + 2.0 * self.keys(operations) as f64 + self.carried_keys + SET_UP
    }
}
