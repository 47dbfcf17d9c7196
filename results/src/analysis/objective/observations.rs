//! What objectives are decided from, and how many requests are beyond a limit.

use super::Objective;
use crate::analysis::performance::samples;
use crate::files::test_file::TestFile;
use crate::history::long::Operations;
use crate::plan::PlanFile;
use crate::verdict::figures::{Measurement, Metric, Performance};

pub(super) struct Observations<'r, 'h> {
    pub(super) operations: Operations<'h>,
    pub(super) test: Option<&'r TestFile>,
    pub(super) plan: Option<&'r PlanFile>,
    pub(super) performance: Option<&'r Performance>,
    /// Whether the run was interrupted, or its environment failed.
    pub(super) is_broken: bool,
    pub(super) is_interrupted: bool,
}

/// The requests that are too slow for a limit on latency, or that failed.
pub(super) struct Beyond {
    pub(super) observed: u64,
    /// Those that neither growler's own delay nor a busy machine can explain.
    pub(super) certain: u64,
}

impl Observations<'_, '_> {
    /// Whether processes outside the run took much of the CPU at some time.
    pub(super) fn was_busy(&self) -> bool {
        self.test.and_then(|test| test.outside_cpu.as_ref()).is_some_and(|cpu| !cpu.busy.is_empty())
    }

    /// Growler's own delay at the percentile of a latency.
    pub(super) fn delay_ns(&self, metric: Metric) -> u64 {
        self.test.and_then(|test| test.pacing.as_ref()).map_or(0, |pacing| pacing.delay_ns(metric))
    }

    /// For an objective on latency or availability.
    pub(super) fn beyond(&self, objective: &Objective, measured: Measurement) -> Beyond {
        let all = samples(self.operations, self.test, self.plan, objective.figure());
        if objective.figure().metric == Metric::Availability {
            let observed = ((1.0 - measured.value) * measured.samples as f64).round() as u64;
            let excused = all.iter().filter(|sample| sample.was_busy && sample.latency_ns.is_infinite());
            return Beyond { observed, certain: observed.saturating_sub(excused.count() as u64) };
        }
        let observed = all.iter().filter(|sample| !objective.is_met_by(sample.latency_ns)).count() as u64;
        // Each percentile of growler's delay gives a lower bound: only the requests above it were delayed for longer.
        let (mut certain, mut delay_ns) = (0, 0);
        // Those bounds hold on average, which is not enough where a single request proves a miss.
        let is_usable =
            |metric: &&Metric| objective.figure().metric != Metric::Max || **metric == Metric::Max;
        let ranks =
            Metric::ALL.iter().filter(is_usable).filter_map(|&metric| Some((metric, metric.permille()?)));
        for (metric, rank) in ranks {
            delay_ns = self.delay_ns(metric).max(delay_ns);
            let slow = all.iter().filter(|sample| {
                !sample.was_busy && !objective.is_met_by(sample.latency_ns - delay_ns as f64)
            });
            let delayed_longer = (all.len() as u64 * (1000 - rank)).div_ceil(1000);
            certain = (slow.count() as u64).saturating_sub(delayed_longer).max(certain);
        }
        Beyond { observed, certain }
    }
}
