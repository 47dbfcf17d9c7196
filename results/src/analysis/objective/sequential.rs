//! Decides an objective (`--slo`) from the counts of any number of *windows*, the consecutive runs of `growler watch`.
//!
//! A watch evaluates its objectives after every window, indefinitely, so comparing a figure with its limit would raise false
//! alarms: if 0.5 % of the requests are slow, one in 15 windows of 300 requests has a slow p99. Instead, each decision needs a
//! count that would be improbable if the system were exactly at the limit. The probability is at most e^-x, where x is the
//! Kullback-Leibler divergence of the count (Chernoff's bound). Every suffix of the windows is tried, as in a CUSUM chart, so
//! that a long past hides neither a miss nor the recovery from it.
//!
//! For a `p99`, 16 slow requests of 300 or 68 of 3,300 prove a miss, and 0 of 700 or 1 of 1,100 meet it. Unless it is
//! currently missed, so do as many samples as a single run needs, if none is slow. With 300 requests a window, a `p99` is
//! missed in one window if 10 % are slow, in about 12 if 2 % are, and in about 40 if 1.5 % are. One request or heal beyond
//! the limit misses `max`, `recovery` or an availability of 100 %.
//!
//! Three things never prove a miss: a window with an outage, requests that a shortage of CPU can explain, and a throughput
//! that `--rate` limits. They can turn a met objective into an undecided one.

use crate::verdict::figures::{Metric, Status, WindowCounts};

/// The divergence at which any suffix of the windows decides the objective. It means a probability below one in a million.
const PROVEN: f64 = 14.0;

/// The divergence at which all windows since the last decision together meet an objective, or at which a bad suffix turns a met
/// objective into an undecided one. It means a probability below one in a thousand.
const LIKELY: f64 = 7.0;

/// The most windows that are stored separately. Older ones are merged.
const WINDOWS_MAX: usize = 256;

/// The counts of one or more windows, added up.
#[derive(Debug, Clone, Copy, Default)]
struct Sum {
    samples: f64,
    /// The number of bad samples, or for a throughput the number of served requests.
    observed: f64,
    /// What `observed` would be if the system were exactly at the limit.
    expected: f64,
}

impl Sum {
    fn plus(self, other: Self) -> Self {
        Self {
            samples: self.samples + other.samples,
            observed: self.observed + other.observed,
            expected: self.expected + other.expected,
        }
    }

    /// The Kullback-Leibler divergence of the observed count from the expected one, with a sign: positive if the count is worse
    /// than at the limit. A throughput is a Poisson count, and the others are binomial.
    fn divergence(self, is_throughput: bool) -> f64 {
        let poisson = |observed: f64, expected: f64| {
            if observed > 0.0 {
                observed * (observed / expected).ln() - observed + expected
            } else {
                expected
            }
        };
        let Self { samples, observed, expected } = self;
        let others =
            if is_throughput { 0.0 } else { poisson(samples - observed, (samples - expected).max(0.0)) };
        let size = poisson(observed, expected) + others;
        if (observed > expected) == is_throughput { -size } else { size }
    }
}

/// Consecutive windows, the oldest first.
#[derive(Debug, Clone, Default)]
struct Period(Vec<Sum>);

impl Period {
    fn push(&mut self, window: Sum) {
        if self.0.len() == WINDOWS_MAX {
            let oldest = self.0.remove(0);
            self.0[0] = self.0[0].plus(oldest);
        }
        self.0.push(window);
    }

    fn total(&self) -> Sum {
        self.0.iter().copied().fold(Sum::default(), Sum::plus)
    }

    /// The sums of the last window, the last two, and so on.
    fn suffixes(&self) -> impl Iterator<Item = Sum> {
        self.0.iter().rev().scan(Sum::default(), |suffix, window| {
            *suffix = suffix.plus(*window);
            Some(*suffix)
        })
    }
}

/// A decision on an objective, proven by the latest windows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// The objective is met. The string describes the counts that show it.
    Met(String),
    /// The objective is missed. The string describes the counts that show it.
    Missed(String),
}

/// A sequential statistical test of one objective, fed one window at a time. Its memory use is bounded.
#[derive(Debug, Clone)]
pub struct SequentialTest {
    metric: Metric,
    samples_needed: u64,
    status: Status,
    /// The windows since the last decision, as measured. They can show that the objective is met.
    measured: Period,
    /// The counts without what may not be the system's fault, since their sum was last within the limit. They can show a miss.
    certain: Period,
}

impl SequentialTest {
    /// Starts a test for an objective on `metric`. `samples_needed` is the number that a single run would need to meet it.
    #[must_use]
    pub fn new(metric: Metric, samples_needed: u64) -> Self {
        let (measured, certain) = (Period::default(), Period::default());
        Self { metric, samples_needed, status: Status::Undecided, measured, certain }
    }

    /// The last decision. `Met` reverts to `Undecided` if later windows make it unlikely.
    #[must_use]
    pub fn status(&self) -> Status {
        self.status
    }

    /// Whether a window is beyond the limit as measured, but within it once what may not be the system's fault is excluded.
    #[must_use]
    pub fn is_excused(&self, counts: &WindowCounts) -> bool {
        let [measured, certain] = sums(counts);
        self.divergence(measured) > 0.0 && self.divergence(certain) <= 0.0
    }

    /// Adds the next window and updates the status. Returns a decision if the windows now prove one, even if it repeats the last.
    /// The windows that proved it are then discarded.
    pub fn add(&mut self, counts: &WindowCounts) -> Option<Decision> {
        let [measured, certain] = sums(counts);
        self.measured.push(measured);
        self.certain.push(certain);

        let proof = self.certain.suffixes().find(|suffix| self.divergence(*suffix) >= PROVEN);
        // Start over after a miss, and drop a sum that is within the limit, which could only weaken a later proof.
        if proof.is_some() || self.divergence(self.certain.total()) <= 0.0 {
            self.certain = Period::default();
        }
        if let Some(proof) = proof {
            (self.status, self.measured) = (Status::Missed, Period::default());
            return Some(Decision::Missed(self.describe(proof)));
        }
        if let Some(proof) = self.proof_of_met() {
            (self.status, self.measured) = (Status::Met, Period::default());
            return Some(Decision::Met(self.describe(proof)));
        }
        let doubt = self.measured.suffixes().map(|suffix| self.divergence(suffix)).fold(0.0, f64::max);
        if doubt >= LIKELY && self.status == Status::Met {
            self.status = Status::Undecided;
        }
        // An outage or a stall of growler is not a miss. Drop its counts, so that later windows can still meet the objective.
        if doubt >= PROVEN {
            self.measured = Period::default();
        }
        None
    }

    /// The sum of windows that shows that the objective is met, if there is one.
    fn proof_of_met(&self) -> Option<Sum> {
        let total = self.measured.total();
        // No bad sample at all meets the objective with a confidence of 95 %, as in a single run. That is too weak to clear a
        // miss, unless the limit allows no bad sample, in which case no stronger evidence is possible.
        let is_clean = total.observed == 0.0
            && self.metric != Metric::Throughput
            && (self.status != Status::Missed || total.expected == 0.0);
        let whole = (is_clean || self.divergence(total) <= -LIKELY).then_some(total);
        let suffixes = self.measured.suffixes().filter(|suffix| self.divergence(*suffix) <= -PROVEN);
        whole.into_iter().chain(suffixes).find(|sum| sum.samples >= self.samples_needed as f64)
    }

    fn divergence(&self, sum: Sum) -> f64 {
        sum.divergence(self.metric == Metric::Throughput)
    }

    fn describe(&self, Sum { samples, observed, expected }: Sum) -> String {
        let what = match self.metric {
            Metric::Throughput => {
                return format!("{observed} requests were served, and the limit asks for {expected:.0}");
            }
            // Only the longest recovery of each window is known, so the late ones cannot be counted.
            Metric::Recovery if observed > 0.0 => return "a recovery took too long".to_owned(),
            Metric::Recovery => return format!("0 of {samples} recoveries took too long"),
            Metric::Availability => "failed",
            _ => "were too slow or failed",
        };
        format!("{observed} of {samples} requests {what}, and the limit allows {}", (expected + 1e-6).floor())
    }
}

/// Two sums for one window: as measured, and without what may not be the system's fault.
fn sums(counts: &WindowCounts) -> [Sum; 2] {
    [counts.observed, counts.certain].map(|observed| Sum {
        samples: counts.samples as f64,
        observed: observed as f64,
        expected: counts.expected,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_undecided_objective_keeps_its_counts_in_bounded_memory() {
        let mut test = SequentialTest::new(Metric::P99, 300);
        for slow in [4].into_iter().chain([3; 999]) {
            assert_eq!(test.add(&WindowCounts::new(300, slow, slow, 3.0)), None);
        }
        assert_eq!((test.measured.0.len(), test.certain.0.len()), (WINDOWS_MAX, WINDOWS_MAX));
        assert_eq!(test.measured.total().samples as u64, 300_000);
    }
}
