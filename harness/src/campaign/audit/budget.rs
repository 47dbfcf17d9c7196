//! Divides an audit's load time and caps among its runs by what each needs for a verdict.

use std::time::Duration;

use crate::run::{Need, cap_advice};
use crate::spec::TestSpec;

/// The highest rate that is advised.
const RATE_MAX: u32 = 10_000;

/// What the runs of an audit need.
pub(super) struct Budget {
    /// The operations of each run, and the seconds that it needs at any rate.
    needs: Vec<(f64, f64)>,
    /// The least caps of each run.
    caps: Vec<[f64; 3]>,
    /// The rate of each run.
    rate: Option<f64>,
}

impl Budget {
    pub(super) fn new(specs: &[TestSpec]) -> Self {
        let rate = specs.first().and_then(|spec| spec.load.rate);
        let needs: Vec<_> = specs.iter().map(Need::of).collect();
        let caps = needs.iter().zip(specs).map(|(need, spec)| need.caps(spec, rate)).collect();
        Self { needs: needs.iter().map(|need| (need.operations, need.seconds)).collect(), caps, rate }
    }

    /// The seconds of load that each run needs at this rate.
    fn seconds(&self, rate: Option<f64>) -> impl Iterator<Item = f64> {
        self.needs
            .iter()
            .map(move |(operations, least)| rate.map_or(0.0, |rate| operations / rate).max(*least))
    }

    fn mean_seconds(&self, rate: Option<f64>) -> f64 {
        self.seconds(rate).sum::<f64>() / self.needs.len() as f64
    }

    /// The load of each run, with a mean of `load`. A run that needs more takes it from the others, if that is enough for all.
    pub(super) fn loads(&self, load: Duration) -> Vec<Duration> {
        if self.mean_seconds(self.rate) > load.as_secs_f64() {
            return vec![load; self.needs.len()];
        }
        let mut descending = Vec::from_iter(self.seconds(self.rate));
        descending.sort_by(|one, other| other.total_cmp(one));
        let (mut left, mut level) = (load.as_secs_f64() * descending.len() as f64, 0.0);
        for (served, seconds) in descending.iter().enumerate() {
            level = left / (descending.len() - served) as f64;
            if *seconds <= level {
                break;
            }
            left -= seconds;
        }
        // A run lasts at least a second.
        let millis = |seconds: f64| (seconds.max(level).max(1.0) * 1000.0).round() as u64;
        self.seconds(self.rate).map(|seconds| Duration::from_millis(millis(seconds))).collect()
    }

    /// Each run's part of the cap at this position, which is at least their number.
    pub(super) fn parts(&self, at: usize, cap: u64) -> Vec<u64> {
        let needs = || self.caps.iter().map(|caps| u128::from(caps[at] as u64).saturating_sub(1));
        let (total, spare) = (needs().sum::<u128>().max(1), u128::from(cap - self.caps.len() as u64));
        needs().map(|need| 1 + u64::try_from(spare * need / total).unwrap_or(0)).collect()
    }

    /// A warning with advice, if these caps and this mean `load` may leave guarantees undecided. `peak` runs share the
    /// audit's rate, and `time_for` gives the audit's `--time` for a load.
    pub(super) fn shortfall(
        &self,
        caps: [Option<u64>; 3],
        load: Duration,
        peak: u32,
        time_for: impl Fn(f64) -> f64,
    ) -> Vec<String> {
        let (needed, given) = (self.mean_seconds(self.rate), load.as_secs_f64());
        let mut lines = Vec::new();
        if needed > given {
            let suffices = |rate: &u32| self.mean_seconds(Some(f64::from(*rate) / f64::from(peak))) <= given;
            let rate = self.rate.and_then(|_| (1..=RATE_MAX).find(suffices));
            let rate = rate.map(|rate| format!("--rate {rate}, or ")).unwrap_or_default();
            lines.push(format!("  the load has too few operations: use {rate}--time {}s", time_for(needed)));
        }
        lines.extend(cap_advice(caps, std::array::from_fn(|at| self.caps.iter().map(|caps| caps[at]).sum())));
        if !lines.is_empty() {
            lines.insert(0, "warning: this audit may leave guarantees undecided".to_owned());
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_run_gets_what_it_needs_if_there_is_enough_for_all() {
        let caps = vec![[100.0; 3], [700.0; 3], [200.0; 3]];
        let budget = Budget { needs: vec![(2.0, 0.0), (20.0, 3.0), (1.0, 8.0)], caps, rate: Some(1.0) };
        for (load, expected) in
            [(9, [9, 9, 9]), (10, [2, 20, 8]), (11, [5, 20, 8]), (14, [11, 20, 11]), (30, [30; 3])]
        {
            assert_eq!(budget.loads(Duration::from_secs(load)), expected.map(Duration::from_secs));
        }
        assert_eq!((budget.parts(0, 1000), budget.parts(0, 3)), (vec![100, 700, 200], vec![1; 3]));
        assert!(budget.parts(0, 2345).iter().sum::<u64>() <= 2345);
    }
}
