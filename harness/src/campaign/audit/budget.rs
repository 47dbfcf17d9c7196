//! Divides an audit's load time and caps among its runs by what each needs for a verdict.
//!
//! Time is divided equally, but a run that needs more load for a verdict takes time from the others. If too little is
//! left for the faults, or less than one second of load per run, the audit takes longer and says so. Caps are divided in
//! advance, and a run's unused part is not passed on.

use std::time::Duration;

use growler_checker::collections::index_sort::IndexSort;

use crate::run::Need;
use crate::spec::TestSpec;

/// A run gives up no load below this many seconds, which its faults, indexes and expiring items take at any rate.
const KEPT: f64 = 10.0;

/// What the runs of an audit need.
pub(super) struct Budget<'s> {
    pub(super) needs: Vec<Need<'s>>,
    /// The rate of each run.
    rate: Option<f64>,
    /// How many runs follow each other in one slot.
    rounds: f64,
}

impl<'s> Budget<'s> {
    pub(super) fn new(specs: &'s [TestSpec], rounds: usize) -> Self {
        let rate = specs.first().and_then(|spec| spec.load.rate);
        // Recorded cases need the share that the audit which recorded them had.
        let needs = specs.iter().map(|spec| Need::of(spec, spec.min_ok_without_baseline())).collect();
        Self { needs, rate, rounds: rounds as f64 }
    }

    /// The load, in seconds, that the most demanding run needs at this rate.
    pub(super) fn longest_load(&self, rate: Option<f64>) -> f64 {
        self.needs.iter().map(|need| need.seconds(rate)).fold(0.0, f64::max)
    }

    /// The least mean load, in seconds, with which [`Self::loads`] gives each run its need at this rate.
    pub(super) fn least_load(&self, rate: Option<f64>) -> f64 {
        let longest = self.longest_load(rate);
        let mean =
            self.needs.iter().map(|need| need.seconds(rate).max(KEPT)).sum::<f64>() / self.needs.len() as f64;
        mean.max(longest / self.rounds).min(longest)
    }

    /// The load of each run, with a mean of `load`. None gets more than a whole slot.
    pub(super) fn loads(&self, load: Duration) -> Vec<Duration> {
        let load = load.as_secs_f64();
        let needs = self.needs.iter().map(|need| need.seconds(self.rate).max(KEPT.min(load)));
        let needs: Vec<_> = needs.map(|seconds| seconds.min(load * self.rounds)).collect();
        let parts = share(&needs, load * needs.len() as f64).into_iter();
        parts.map(|seconds| Duration::from_millis((seconds * 1000.0).round() as u64)).collect()
    }

    /// Each run's part of the cap at this position.
    pub(super) fn parts(&self, at: usize, cap: u64) -> Vec<u64> {
        let needs: Vec<_> = self.needs.iter().map(|need| need.caps(self.rate)[at]).collect();
        share(&needs, cap as f64).into_iter().map(|part| part as u64).collect()
    }
}

/// Divides `total` as equally as the needs allow. If it suffices, each gets at least its need. Otherwise the smallest needs
/// are met first, so that as many runs as possible reach a verdict.
fn share(needs: &[f64], total: f64) -> Vec<f64> {
    let suffices = needs.iter().sum::<f64>() <= total;
    let part = if suffices { f64::max } else { f64::min };
    let mut ordered = needs.to_vec();
    ordered.index_sort_by(|one, other| if suffices { other.total_cmp(one) } else { one.total_cmp(other) });
    let (mut left, mut level) = (total, 0.0);
    for (served, need) in ordered.iter().enumerate() {
        level = left / (needs.len() - served) as f64;
        left -= part(*need, level);
    }
    needs.iter().map(|need| part(*need, level)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_as_equal_as_the_needs_allow() {
        for (total, expected) in [
            (3, [1, 1, 1]),
            (14, [2, 6, 6]),
            (27, [2, 17, 8]),
            (30, [2, 20, 8]),
            (33, [5, 20, 8]),
            (42, [11, 20, 11]),
            (90, [30, 30, 30]),
        ] {
            assert_eq!(share(&[2.0, 20.0, 8.0], total.into()), expected.map(f64::from), "{total}");
        }
    }
}
