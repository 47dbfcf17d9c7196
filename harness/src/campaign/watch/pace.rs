//! The load that hourly caps can sustain: a lower rate, and longer windows if they would hold too few operations.
//!
//! A window costs its operations, and a fixed part: the set-up, and the final read and the deletion of each key. The price
//! of both is a guess at first, and then that of the last window.
//!
//! A window may spend all that it is granted at once, so its grant must fit beside the windows of the last hour. That much
//! of a cap stays unused: about 110 requests by default, which matters only for a small cap.

use std::fmt;
use std::time::Duration;

use growler_workloads::descriptor::TableKind;

use crate::spec::TestSpec;

const HOUR: f64 = 3600.0;

/// The requests of a set-up, with the deletion of its keys.
const SET_UP: f64 = 12.0;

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
    /// Whether the caps pay for only one window in an hour.
    pub(super) pauses: bool,
}

impl Pace {
    /// Sets the load, and the options that the window records.
    pub(super) fn apply(&self, spec: &mut TestSpec) {
        (spec.load.rate, spec.load.time, spec.load.keys) = (Some(self.rate), self.window, self.keys);
        (spec.options.rate, spec.options.time, spec.options.keys) =
            (Some(self.rate), Some(self.window), self.keys);
    }
}

impl fmt::Display for Pace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { rate, window, keys, pauses } = self;
        let then = if *pauses {
            "they probably pay for only one window in an hour, so raise them or lower --carried-keys to test without pauses"
        } else {
            "the pace and the cost below then follow what windows really spend, up to the caps"
        };
        write!(
            f,
            "the hourly caps lower this to {rate} ops/s in windows of {window:?} with {keys} keys; {then}"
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
        let is_register = spec.workload.tables() == Some(TableKind::Plain { carries_keys: true });
        let units = if is_register { 1.0 } else { SEVERAL_ITEMS };
        Self {
            requested: Pace { rate, window: spec.load.time, keys: spec.load.keys, pauses: false },
            carried_keys: carried_keys.into(),
            operations_min: 3.0 * spec.min_ok().max(10) as f64,
            prices: [1.0, units, units],
        }
    }

    /// The defaults of a canary.
    #[cfg(test)]
    pub(super) fn example() -> Self {
        let requested = Pace { rate: 10.0, window: Duration::from_secs(60), keys: 32, pauses: false };
        Self { requested, carried_keys: 16.0, operations_min: 30.0, prices: [1.0; 3] }
    }

    /// Takes the prices from what an undisturbed window has spent. `operations` includes its final reads, and those that
    /// a cap rejected, so a window that `was_capped` can only raise the prices.
    pub(super) fn learn(&mut self, spent: [u64; 3], operations: u64, keys: usize, was_capped: bool) {
        for (price, amount) in self.prices.iter_mut().zip(spent).filter(|_| operations > 0) {
            let paid = amount.max(1) as f64 / (operations as f64 + keys as f64 + SET_UP);
            *price = if was_capped { paid.max(*price) } else { paid };
        }
    }

    /// What must be left of each cap for a window of half the usual minimum.
    pub(super) fn least(&self) -> [u64; 3] {
        let operations = self.smallest() / 2.0;
        self.prices.map(|price| (price * self.grant(operations, self.keys(operations))) as u64)
    }

    /// The pace under these hourly `caps`, of which so much is `left` now. None if they allow the requested one. A
    /// lengthened window has its operations within the `time` that the watch has left.
    pub(super) fn pace(
        &self,
        caps: [Option<u64>; 3],
        left: [Option<u64>; 3],
        time: Duration,
    ) -> Option<Pace> {
        let (hourly, now, requested) = (self.affordable(caps)?, self.affordable(left)?, self.requested);
        // When a window starts, all that ended in the last hour still count.
        let windows_beside = |operations, keys| {
            ((hourly - self.grant(operations, keys)) / self.size(operations, keys)).floor()
        };
        let fits = |operations, keys, window: Duration| {
            self.grant(operations, keys) <= now
                && windows_beside(operations, keys) >= (HOUR / window.as_secs_f64()).ceil()
        };
        if fits(requested.rate * requested.window.as_secs_f64(), requested.keys, requested.window) {
            return None;
        }
        let (smallest, fewest) = (self.smallest(), self.smallest() / 2.0);
        let pauses = windows_beside(fewest, self.keys(fewest)) < 1.0;
        // An hour's pause follows in any case, so a long window would only mean fewer of them.
        let seconds =
            if pauses { 0.0 } else { HOUR / windows_beside(smallest, self.keys(smallest)).max(1.0) };
        let window = requested.window.max(Duration::from_secs(seconds.ceil() as u64));
        let is_affordable = |operations| {
            let keys = self.keys(operations);
            if pauses { self.size(operations, keys) <= now } else { fits(operations, keys, window) }
        };
        let mut operations = now.min(requested.rate * window.as_secs_f64());
        while operations > fewest && !is_affordable(operations) {
            operations *= 0.99;
        }
        let operations = operations.max(fewest);
        let window = window.min(Duration::from_secs(time.as_secs())).max(requested.window);
        // Three significant digits.
        let rate = format!("{:.2e}", (operations / window.as_secs_f64()).min(requested.rate)).parse().ok()?;
        Some(Pace { rate, window, keys: self.keys(operations), pauses })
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
    fn size(&self, operations: f64, keys: usize) -> f64 {
        operations + 2.0 * keys as f64 + self.carried_keys + SET_UP
    }

    /// What a window needs as its cap. The client reserves a query and a deletion for each key that it has used, although
    /// no query is needed and carried keys stay.
    fn grant(&self, operations: f64, keys: usize) -> f64 {
        MARGIN * self.size(operations, keys) + 2.0 * self.carried_keys + keys as f64
    }
}
