//! Cost caps per hour, for any 60 minutes and not only those of the clock.
//!
//! A window is granted what is left of the last hour as its own caps, which the client enforces request by request. Its
//! spending counts from its end, which can only overstate the last hour. Windows must not overlap:
//!
//! ```text
//! let caps = budget.grant(spec.load.caps).await;   // may pause; drop the future to stop waiting
//! … run a window with `caps` …
//! budget.spend(used);                              // also set-up, and reads of carried keys
//! ```

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::Args;

use super::metrics::Metrics;
use crate::terminal::warn;

const HOUR: Duration = Duration::from_secs(3600);

/// In the order of the caps.
const FLAGS: [&str; 3] =
    ["--max-requests-per-hour", "--max-write-units-per-hour", "--max-read-units-per-hour"];

/// Held back for what the client never rejects: an hour of heartbeats, one every 30 s, and a window's recovery probes.
const HELD_BACK: [u64; 3] = [0, 120 + 30, 30];

/// The smallest remaining budget for which a window starts.
const WINDOW_MIN: u64 = 50;

/// The flags of the hourly caps.
#[derive(Debug, Clone, Args)]
pub(crate) struct BudgetOptions {
    /// Send at most this many requests in any hour; pause when they are used up
    #[arg(long, value_name = "N", help_heading = "Cost")]
    #[arg(value_parser = clap::value_parser!(u64).range(HELD_BACK[0] + WINDOW_MIN..))]
    max_requests_per_hour: Option<u64>,

    /// Spend at most this many write request units in any hour
    #[arg(long, value_name = "N", help_heading = "Cost")]
    #[arg(value_parser = clap::value_parser!(u64).range(HELD_BACK[1] + WINDOW_MIN..))]
    max_write_units_per_hour: Option<u64>,

    /// Spend at most this many read request units in any hour
    #[arg(long, value_name = "N", help_heading = "Cost")]
    #[arg(value_parser = clap::value_parser!(u64).range(HELD_BACK[2] + WINDOW_MIN..))]
    max_read_units_per_hour: Option<u64>,
}

impl BudgetOptions {
    /// Requests, write units and read units per hour, like `spec.load.caps`. An external client cannot obey them:
    /// reject that.
    pub(crate) fn caps(&self) -> [Option<u64>; 3] {
        [self.max_requests_per_hour, self.max_write_units_per_hour, self.max_read_units_per_hour]
    }
}

/// A cap that leaves too little for a window.
#[derive(Debug, PartialEq, Eq)]
struct Pause {
    until: Instant,
    flag: &'static str,
    cap: u64,
}

/// What was spent in the last hour.
#[derive(Debug)]
pub(crate) struct Budget {
    caps: [Option<u64>; 3],
    /// When each amount stops counting, earliest first.
    spent: VecDeque<(Instant, [u64; 3])>,
    metrics: Arc<Metrics>,
}

impl Budget {
    pub(crate) fn new(options: &BudgetOptions, metrics: &Arc<Metrics>) -> Self {
        Self { caps: options.caps(), spent: VecDeque::new(), metrics: Arc::clone(metrics) }
    }

    /// The caps for the next window: its `own`, or less. Pauses, and says so, while too little is left.
    pub(crate) async fn grant(&mut self, own: [Option<u64>; 3]) -> [Option<u64>; 3] {
        if let Some(Pause { until, flag, cap }) = self.pause(Instant::now()) {
            let seconds = until.saturating_duration_since(Instant::now()).as_secs() + 1;
            let (minutes, seconds) = (seconds / 60, seconds % 60);
            self.metrics.paused.set(1);
            warn(&format!("paused for {minutes}m {seconds}s: {flag} {cap} leaves too little for a window"));
            tokio::time::sleep_until(until.into()).await;
            self.metrics.paused.set(0);
            warn("resumed: the hourly caps allow another window");
        }
        let left = self.left(Instant::now());
        std::array::from_fn(|at| own[at].into_iter().chain(left[at]).min())
    }

    /// Records the requests, write units and read units that were spent since the last call. Call it with or
    /// without caps: it feeds the metrics.
    pub(crate) fn spend(&mut self, amounts: [u64; 3]) {
        self.spend_at(Instant::now(), amounts);
    }

    fn spend_at(&mut self, now: Instant, amounts: [u64; 3]) {
        self.metrics.spend(amounts);
        self.spent.retain(|(expiry, _)| *expiry > now);
        self.spent.push_back((now + HOUR, amounts));
    }

    fn left(&self, now: Instant) -> [Option<u64>; 3] {
        std::array::from_fn(|at| {
            let counted = self.spent.iter().filter(|(expiry, _)| *expiry > now);
            let usable = self.caps[at]?.saturating_sub(HELD_BACK[at]);
            Some(counted.fold(usable, |left, (_, amounts)| left.saturating_sub(amounts[at])))
        })
    }

    /// The longest wait that a cap demands. A window needs twice the most that one has spent, because its load may
    /// leave half of its caps for the final reads.
    fn pause(&self, now: Instant) -> Option<Pause> {
        let pauses = (0..3).filter_map(|at| {
            let cap = self.caps[at]?;
            let most = self.spent.iter().map(|(_, amounts)| amounts[at]).max()?;
            let needed = most.saturating_mul(2).max(WINDOW_MIN).min(cap.saturating_sub(HELD_BACK[at]));
            let moments = std::iter::once(now).chain(self.spent.iter().map(|(expiry, _)| *expiry));
            let until = moments.filter(|&t| t >= now).find(|&t| self.left(t)[at] >= Some(needed))?;
            (until > now).then_some(Pause { until, flag: FLAGS[at], cap })
        });
        pauses.max_by_key(|pause| pause.until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_hour_exceeds_the_cap_and_most_of_it_is_used() {
        const WINDOW: Duration = Duration::from_secs(30);
        for (cap, appetite) in [(10_000, 300), (10_000, 7), (50, 300), (1000, 999)] {
            let caps = [Some(cap), None, None];
            let mut budget = Budget { caps, spent: VecDeque::new(), metrics: Metrics::new() };
            let (start, mut windows) = (Instant::now(), Vec::new());
            let mut now = start;
            while now < start + 4 * HOUR {
                now = budget.pause(now).map_or(now, |pause| pause.until);
                let spent = budget.left(now)[0].unwrap().min(appetite);
                windows.push((now, spent));
                now += WINDOW;
                budget.spend_at(now, [spent, 0, 0]);
            }
            // A window may spend everything in its first moment, or in its last.
            for &(last, _) in &windows {
                let within =
                    windows.iter().filter(|(begin, _)| *begin <= last && *begin + WINDOW + HOUR > last);
                assert!(within.map(|(_, spent)| spent).sum::<u64>() <= cap, "{cap} {appetite}");
            }
            let total: u64 = windows.iter().map(|(_, spent)| spent).sum();
            assert!(total >= 3 * cap.min(120 * appetite), "{cap} {appetite}: {total}");
            assert!(budget.spent.len() <= 121);
        }
    }
}
