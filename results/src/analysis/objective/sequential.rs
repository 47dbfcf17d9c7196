//! Decides an objective from the counts of any number of windows.
//!
//! A watch looks after every window, for ever, so comparing a figure with its limit would raise false alarms: if 0.5 % of
//! the requests are slow, one window of 300 in 15 has a slow p99. Instead, each decision needs a count that would be
//! improbable if the system were exactly at the limit. The probability is at most e^-x, where x is the Kullback-Leibler
//! divergence of the count (Chernoff's bound). A miss is looked for in every suffix of the windows, as in a CUSUM chart,
//! so that a long good past does not hide it.

use crate::verdict::figures::{Metric, Status, WindowCounts};

/// The divergence that proves a miss: a chance of about one in a million.
const MISSED: f64 = 14.0;

/// The divergence that shows an objective to be met, or that ends the trust in that: about one in a thousand.
const LIKELY: f64 = 7.0;

/// The most windows that are kept apart. Older ones are added up.
const WINDOWS_MAX: usize = 256;

/// The sum of some windows.
#[derive(Debug, Clone, Copy, Default)]
struct Sum {
    samples: f64,
    observed: f64,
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

    /// Positive if the count is worse than at the limit. A throughput is a Poisson count, and the others are binomial.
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

/// The windows since the last decision, the oldest first.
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

    /// The suffix that speaks most for a miss, and its divergence.
    fn worst(&self, is_throughput: bool) -> (Sum, f64) {
        let (mut suffix, mut worst) = (Sum::default(), (Sum::default(), 0.0));
        for window in self.0.iter().rev() {
            suffix = suffix.plus(*window);
            let divergence = suffix.divergence(is_throughput);
            if divergence > worst.1 {
                worst = (suffix, divergence);
            }
        }
        worst
    }
}

/// What the windows since the last decision have shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// The objective is met. With the counts, in words.
    Met(String),
    /// It is missed. With the counts, in words.
    Missed(String),
}

/// The state of one objective in a watch. Its size is bounded.
#[derive(Debug, Clone)]
pub struct SequentialTest {
    metric: Metric,
    samples_needed: u64,
    status: Status,
    /// As measured. It can show that the objective is met.
    measured: Period,
    /// Without what may not be the system's fault. It can show that the objective is missed.
    certain: Period,
}

impl SequentialTest {
    /// For an objective on `metric` that a single run decides with `samples_needed`.
    #[must_use]
    pub fn new(metric: Metric, samples_needed: u64) -> Self {
        let (measured, certain) = (Period::default(), Period::default());
        Self { metric, samples_needed, status: Status::Undecided, measured, certain }
    }

    /// The last decision. `Met` gives way to `Undecided` when later windows speak against it.
    #[must_use]
    pub fn status(&self) -> Status {
        self.status
    }

    /// Adds the next window.
    pub fn add(&mut self, counts: &WindowCounts) -> Option<Decision> {
        let is_throughput = self.metric == Metric::Throughput;
        let sum = |observed: u64| Sum {
            samples: counts.samples as f64,
            observed: observed as f64,
            expected: counts.expected,
        };
        self.measured.push(sum(counts.observed));
        self.certain.push(sum(counts.certain));

        let (worst, divergence) = self.certain.worst(is_throughput);
        if divergence >= MISSED {
            self.restart(Status::Missed);
            return Some(Decision::Missed(self.describe(worst)));
        }
        let (_, doubt) = self.measured.worst(is_throughput);
        if doubt >= LIKELY && self.status == Status::Met {
            self.status = Status::Undecided;
        }
        if doubt >= MISSED {
            // An outage or a stall of growler is no miss, but it must not weigh on the windows after it for days.
            self.measured = Period::default();
            return None;
        }
        let total = self.measured.total();
        // The first holds with a confidence of 95 %, as in a single run.
        let is_shown =
            (total.observed == 0.0 && !is_throughput) || total.divergence(is_throughput) <= -LIKELY;
        (is_shown && doubt < LIKELY && total.samples >= self.samples_needed as f64).then(|| {
            self.restart(Status::Met);
            Decision::Met(self.describe(total))
        })
    }

    fn restart(&mut self, status: Status) {
        (self.status, self.measured, self.certain) = (status, Period::default(), Period::default());
    }

    fn describe(&self, Sum { samples, observed, expected }: Sum) -> String {
        let what = match self.metric {
            Metric::Throughput => {
                return format!("{observed} requests were served, and the limit asks for {expected:.0}");
            }
            Metric::Recovery => return format!("{observed} of {samples} recoveries took too long"),
            Metric::Availability => "failed",
            _ => "were too slow or failed",
        };
        format!("{observed} of {samples} requests {what}, and the limit allows {}", (expected + 1e-6).floor())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_undecided_objective_keeps_its_counts_in_bounded_memory() {
        let mut test = SequentialTest::new(Metric::P99, 300);
        for _ in 0..1000 {
            assert_eq!(test.add(&WindowCounts::new(300, 3, 3, 3.0)), None);
        }
        assert_eq!((test.measured.0.len(), test.certain.0.len()), (WINDOWS_MAX, WINDOWS_MAX));
        assert_eq!(test.measured.total().samples as u64, 300_000);
    }
}
