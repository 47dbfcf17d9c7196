//! The inputs for deciding objectives (`--slo`), and counts of the requests that violate their limits.
//!
//! Growler's *own delay* is the latency that the harness itself adds when it is short of CPU.

use growler_plan::Plan;

use super::Objective;
use crate::analysis::performance::for_each_sample;
use crate::files::test_file::TestFile;
use crate::history::long::Operations;
use crate::verdict::figures::{Measurement, Metric, Performance};

pub(super) struct Observations<'r, 'h> {
    pub(super) operations: Operations<'h>,
    pub(super) test: Option<&'r TestFile>,
    pub(super) plan: Option<&'r Plan>,
    pub(super) performance: Option<&'r Performance>,
    /// Whether the run was interrupted, or its environment failed.
    pub(super) is_broken: bool,
    pub(super) is_interrupted: bool,
}

/// The number of requests that exceeded a limit on latency, or that failed.
pub(super) struct Beyond {
    pub(super) observed: u64,
    /// The number of them that neither growler's own delay nor a busy machine can explain.
    pub(super) certain: u64,
}

/// A percentile of growler's own delay, and the number of slow requests that a delay of that length cannot explain.
struct DelayBound {
    permille: u64,
    delay_ns: u64,
    /// The number of requests that are still too slow after `delay_ns` is subtracted.
    slow: u64,
}

impl DelayBound {
    /// A lower bound on the requests that the system itself made too slow. Only the fraction of `requests` above the percentile
    /// can have been delayed by more than `delay_ns`, so that many are subtracted.
    fn certainly_slow(&self, requests: u64) -> u64 {
        let delayed_longer = (requests * (1000 - self.permille)).div_ceil(1000);
        self.slow.saturating_sub(delayed_longer)
    }
}

impl Observations<'_, '_> {
    /// Whether processes outside the run took much of the CPU at some time.
    pub(super) fn was_busy(&self) -> bool {
        self.test.and_then(|test| test.outside_cpu.as_ref()).is_some_and(|cpu| !cpu.busy.is_empty())
    }

    /// Growler's own delay at the percentile `metric`, such as `p99`. It is 0 if none was recorded.
    pub(super) fn delay_ns(&self, metric: Metric) -> u64 {
        self.test.and_then(|test| test.pacing.as_ref()).map_or(0, |pacing| pacing.delay_ns(metric))
    }

    /// Counts the requests that violate an objective on latency or availability, in all and without those that a shortage of CPU
    /// can explain. `measured` is the run's value of the objective's figure.
    pub(super) fn beyond(&self, objective: &Objective, measured: Measurement) -> Beyond {
        let figure = objective.figure();
        if figure.metric != Metric::Availability {
            return self.too_slow(objective);
        }

        let mut excused = 0;
        for_each_sample(self.operations, self.test, self.plan, figure, &mut |sample| {
            excused += u64::from(sample.was_busy && sample.latency_ns.is_infinite());
        });
        let observed = ((1.0 - measured.value) * measured.samples as f64).round() as u64;
        Beyond { observed, certain: observed.saturating_sub(excused) }
    }

    fn too_slow(&self, objective: &Objective) -> Beyond {
        let mut bounds = self.delay_bounds(objective.figure().metric);
        let mut requests = 0;
        let mut observed = 0;
        for_each_sample(self.operations, self.test, self.plan, objective.figure(), &mut |sample| {
            requests += 1;
            observed += u64::from(!objective.is_met_by(sample.latency_ns));
            for bound in &mut bounds {
                let is_slow = !objective.is_met_by(sample.latency_ns - bound.delay_ns as f64);
                bound.slow += u64::from(is_slow && !sample.was_busy);
            }
        });

        let certain = bounds.iter().map(|bound| bound.certainly_slow(requests)).max().unwrap_or(0);
        Beyond { observed, certain }
    }

    fn delay_bounds(&self, limited: Metric) -> Vec<DelayBound> {
        let mut bounds = Vec::new();
        let mut delay_ns = 0;
        // The percentile bounds hold only on average. For `max`, where one request proves a miss, only the longest delay is safe.
        for &metric in Metric::ALL.iter().filter(|metric| limited != Metric::Max || **metric == Metric::Max) {
            let Some(permille) = metric.permille() else { continue };
            delay_ns = self.delay_ns(metric).max(delay_ns);
            bounds.push(DelayBound { permille, delay_ns, slow: 0 });
        }
        bounds
    }
}
