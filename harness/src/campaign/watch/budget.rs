//! Cost caps per hour, for any 60 minutes and not only those of the clock.
//!
//! The load is slowed to a [`Pace`] that the caps can sustain. Besides, a window is granted what is left of the last hour as
//! its own caps, which the client enforces request by request. Its spending counts from its end, which can only overstate
//! the last hour. Windows must not overlap. The watch pauses only if they cost more than expected, or if a cap cannot
//! pay for two.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::Args;

use super::metrics::Metrics;
use super::pace::{Pace, Pacer};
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
    /// Send at most this many requests in any hour, besides probes and heartbeats, by lowering the rate
    #[arg(long, value_name = "N", help_heading = "Cost")]
    #[arg(value_parser = clap::value_parser!(u64).range(HELD_BACK[0] + WINDOW_MIN..))]
    max_requests_per_hour: Option<u64>,

    /// Spend at most this many write units in any hour
    #[arg(long, value_name = "N", help_heading = "Cost")]
    #[arg(value_parser = clap::value_parser!(u64).range(HELD_BACK[1] + WINDOW_MIN..))]
    max_write_units_per_hour: Option<u64>,

    /// Spend at most this many read units in any hour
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
    pacer: Pacer,
    metrics: Arc<Metrics>,
}

impl Budget {
    pub(super) fn new(options: &BudgetOptions, pacer: Pacer, metrics: &Arc<Metrics>) -> Self {
        Self { caps: options.caps(), spent: VecDeque::new(), pacer, metrics: Arc::clone(metrics) }
    }

    /// The pace of the next window, if the watch has this `time` left. None if the caps allow the requested one.
    pub(super) fn pace(&self, time: Duration) -> Option<Pace> {
        self.pacer.pace(self.usable(), self.left(Instant::now()), time)
    }

    fn usable(&self) -> [Option<u64>; 3] {
        std::array::from_fn(|at| Some(self.caps[at]?.saturating_sub(HELD_BACK[at])))
    }

    /// See [`Pacer::learn`].
    pub(super) fn learn(&mut self, spent: [u64; 3], operations: u64, keys: usize, was_capped: bool) {
        self.pacer.learn(spent, operations, keys, was_capped);
    }

    /// How long a window that spent this must take, with the wait after it, for a series of them to use three quarters
    /// of the caps. No rate slows windows that a persistent bug ends at once.
    pub(super) fn period(&self, spent: [u64; 3]) -> Duration {
        let each = self.usable().into_iter().zip(spent);
        let shares = each.filter_map(|(cap, amount)| Some(amount as f64 / cap? as f64));
        HOUR.mul_f64((shares.fold(0.0, f64::max) / 0.75).min(1.0))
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

    /// Records the requests, write units and read units of a window, and the reads and writes of the health probes. Call
    /// it with or without caps: it feeds the metrics.
    pub(crate) fn spend(&mut self, window: [u64; 3], operations: u64, [reads, writes]: [u64; 2]) {
        let [requests, write_units, read_units] = window;
        // Without caps the client counts nothing.
        let amounts = if self.caps == [None; 3] {
            [operations, 0, 0]
        } else {
            [requests, write_units + writes, read_units + reads]
        };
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
            let usable = self.usable()[at]?;
            Some(counted.fold(usable, |left, (_, amounts)| left.saturating_sub(amounts[at])))
        })
    }

    /// The longest wait that a cap demands before the smallest useful window.
    fn pause(&self, now: Instant) -> Option<Pause> {
        let pauses = (0..3).filter_map(|at| {
            let cap = self.caps[at]?;
            let needed = self.pacer.least()[at].max(WINDOW_MIN).min(cap.saturating_sub(HELD_BACK[at]));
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

    /// When each window began and ended and what it spent, and the time in pauses.
    struct Day(Vec<(Instant, Instant, u64)>, Duration);

    /// Runs windows for a day under a cap on requests. Each operation takes `cost` requests. With a `bug`, each window
    /// ends after its fifth operation.
    fn simulate(cap: u64, cost: f64, bug: bool) -> Day {
        let (caps, pacer) = ([Some(cap), None, None], Pacer::example());
        let mut budget = Budget { caps, spent: VecDeque::new(), pacer, metrics: Metrics::new() };
        let (start, mut windows, mut paused) = (Instant::now(), Vec::new(), Duration::ZERO);
        let mut now = start;
        while now < start + 24 * HOUR {
            let began = budget.pause(now).map_or(now, |pause| pause.until);
            paused += began - now;
            let requested = Pace { rate: 10.0, window: Duration::from_secs(60), keys: 32, pauses: false };
            let pace = budget.pacer.pace(caps, budget.left(began), Duration::MAX);
            let Pace { rate, window, keys, .. } = pace.unwrap_or(requested);
            let window = if bug { Duration::from_secs_f64(5.0 / rate) } else { window };
            // With the final reads. Arrivals are random.
            let luck = [1.0, 1.2, 0.8][windows.len() % 3];
            let operations = (luck * rate * window.as_secs_f64()) as u64 + keys as u64 + 16;
            let wanted = (cost * operations as f64) as u64 + keys as u64 + 12;
            let spent = budget.left(began)[0].unwrap().min(wanted);
            now = began + window + Duration::from_millis(100);
            windows.push((began, now, spent));
            budget.spend_at(now, [spent, 0, 0]);
            if bug {
                now = now.max(began + budget.period([spent, 0, 0]));
            } else {
                budget.learn([spent, 0, 0], operations, keys, spent < wanted);
            }
            assert!(bug || budget.spent.len() <= 61);
        }
        // A window may spend everything in its first moment, or in its last.
        for &(last, ..) in &windows {
            let within = windows.iter().filter(|(began, ended, _)| *began <= last && *ended + HOUR > last);
            assert!(within.map(|(.., spent)| spent).sum::<u64>() <= cap, "{cap} {cost}");
        }
        Day(windows, paused)
    }

    #[test]
    fn no_hour_exceeds_the_cap_and_most_of_it_is_used() {
        for (cap, cost) in
            [(50, 1.0), (100, 1.0), (600, 1.0), (1000, 1.0), (2000, 3.0), (10_000, 1.0), (30_000, 2.0)]
        {
            let Day(windows, paused) = simulate(cap, cost, false);
            let total: u64 = windows.iter().map(|(.., spent)| spent).sum();
            // The smallest caps cannot pay for two windows in an hour.
            assert!(cap <= 100 || paused.is_zero(), "{cap} {cost}: {paused:?}");
            assert!(total >= 24 * cap * 3 / 4, "{cap} {cost}: {total}");
        }
    }

    /// A quarter of a small cap is less than a window needs, so using the other three would mean a pause.
    #[test]
    fn a_small_cap_is_used_as_far_as_it_can_be_without_a_pause() {
        for (cap, cost) in (150..=1000).step_by(10).map(|cap| (cap, 1.0)).chain([(1000, 3.0)]) {
            let Day(windows, paused) = simulate(cap, cost, false);
            let total: u64 = windows.iter().map(|(.., spent)| spent).sum();
            let (hourly, each) = (total / 24, total / windows.len() as u64);
            assert!(paused.is_zero(), "{cap} {cost}: {paused:?}");
            // No room is left for a further window, besides the next and what the client reserves in it.
            assert!(hourly + 2 * each + 40 >= cap && hourly >= cap / 3, "{cap} {cost}: {hourly}");
        }
    }

    #[test]
    fn windows_that_end_early_do_not_use_up_the_cap() {
        for cap in [1000, 10_000, 60_000] {
            assert_eq!(simulate(cap, 1.0, true).1, Duration::ZERO, "{cap}");
        }
    }

    #[test]
    fn a_cap_that_is_not_in_the_way_changes_nothing() {
        assert!(simulate(60_000, 1.0, false).0.iter().all(|(.., spent)| *spent >= 480 + 2 * 32 + 16 + 12));
    }
}
