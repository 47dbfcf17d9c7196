//! Compares the performance figures of each row. Times and rates are compared as logarithms, availability directly.
//!
//! A is the baseline, and B the candidate. A *row* is one named test, with its runs. A *figure* is a measured quantity such as
//! `read.p99`. The *noise floor* is the smallest standard deviation that is assumed between runs (`--noise`). A run is *starved*
//! if growler was short of CPU.
//!
//! Runs under faults are paired if their seeds match. A single run's interval rests on six slices of it and the noise floor.
//! Starved, vacuous and interrupted runs, figures with too few samples, and percentiles that fall on unserved requests in
//! only some runs are not comparable. A vacuous run of B in which many requests failed is compared all the same.
//!
//! An infinite value has no interval, failures in bursts give a wide one, and so do two runs or a large suite. These rules
//! cover such cases:
//!
//! | change | outcome |
//! |---|---|
//! | A percentile or recovery time is infinite, or a throughput is zero, in every run of B and in none of A. | regression; inconclusive for one or two runs under faults, which often differ so by chance |
//! | The same in most runs of B, outside faults. | inconclusive |
//! | B's best availability is below A's worst by more than `--availability-threshold`, and by more than the noise floor and the number of requests can explain. | regression |
//! | B's best run is worse than A's worst, by more than both the threshold and what the noise floor can explain. | inconclusive |
//!
//! For example, with three runs on each side and no faults, the last rule needs a gap of 29 % in `p50`. If a side has fewer
//! than three runs, it needs a larger gap and applies only outside faults. It does not apply to a single run on each side.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;

use super::file::{Change, FigureChange, Options, Outcome, Rule};
use super::input::Row;
use super::interval::{Difference, Sample, mean};
use crate::analysis::performance::{Figure, Metric, Performance, Scope, Unit};

/// The minimum recovery time, ns. Shorter ones are rounded up, because they depend on when a probe happened to be sent.
pub(super) const RECOVERY_MIN: f64 = 250e6;

/// Limits the ends of an interval to a factor of about a million, so that they stay finite.
const LOG_MAX: f64 = 14.0;

/// With fewer runs on a side, all of B's are often worse than all of A's by chance.
const RUNS_MIN: usize = 3;

/// For each pair of rows, how each figure changed from A to B; empty if a side lacks the row or the workloads differ. Also
/// returns the total number of figures that have a confidence interval.
pub(super) fn compare(
    pairs: &[(Option<&Row>, Option<&Row>)],
    options: &Options,
) -> (Vec<Vec<FigureChange>>, usize) {
    let estimates = |pair: &(Option<&Row>, Option<&Row>)| match *pair {
        (Some(a), Some(b)) if a.other_workload(b).is_none() => estimates(a, b, options),
        _ => Vec::new(),
    };
    let rows: Vec<Vec<Estimate>> = pairs.iter().map(estimates).collect();
    let compared = rows.iter().flatten().filter(|estimate| estimate.difference.is_ok()).count();
    let finish =
        |row: &Vec<Estimate>| row.iter().map(|estimate| estimate.finish(compared, options)).collect();
    (rows.iter().map(finish).collect(), compared)
}

/// The estimated difference in one figure. Its interval comes later, because that depends on how many figures are compared.
struct Estimate {
    figure: Figure,
    is_headline: bool,
    under_faults: bool,
    a: Values,
    b: Values,
    difference: Result<Difference, String>,
}

fn estimates(a: &Row, b: &Row, options: &Options) -> Vec<Estimate> {
    let runs = || a.measured().chain(b.measured()).map(|(_, performance)| performance);
    let has_faults = runs().any(|performance| performance.faults_ns > 0);
    let mut figures: BTreeSet<Figure> = options.figures.iter().cloned().collect_tree();
    if figures.is_empty() {
        // The maximum is a single request: any interval would be arbitrary.
        let stored = runs().flat_map(|performance| performance.figures().into_keys());
        figures.extend(stored.filter(|figure| figure.metric != Metric::Max));
    }
    let planners_differ = have_other_planners(a, b);
    let estimate = |figure: Figure| {
        let (mut a, mut b) = (Values::of(a, &figure), Values::of(b, &figure));
        if planners_differ && figure.scope != Scope::Healthy {
            for side in [&mut a, &mut b] {
                side.problem = Some("different planners");
                side.unbounded = None;
            }
        }
        let under_faults = has_faults && figure.scope != Scope::Healthy;
        let difference = difference(&a, &b, under_faults, options.noise * floor(figure.metric, under_faults));
        let is_headline = !options.figures.is_empty() || is_headline(&figure);
        Estimate { figure, is_headline, under_faults, a, b, difference }
    };
    figures.into_iter().map(estimate).collect()
}

/// Whether only one side scheduled its faults by scenarios, which differ from timed faults in number and length. False if a
/// side's options are unknown.
pub(super) fn have_other_planners(a: &Row, b: &Row) -> bool {
    has_scenarios(a).zip(has_scenarios(b)).is_some_and(|(a, b)| a != b)
}

fn has_scenarios(row: &Row) -> Option<bool> {
    let test = row.runs.iter().find_map(|run| run.test.as_ref())?;
    Some(test.options.get("planner").is_some_and(|planner| planner == "scenarios"))
}

fn is_headline(figure: &Figure) -> bool {
    let is_minor = matches!(figure.metric, Metric::P90 | Metric::P95 | Metric::P999);
    figure.operation.is_none() && figure.scope != Scope::Faults && !is_minor
}

/// A metric's noise floor, as a multiple of `--noise`. Tails vary more than medians. Everything varies more under faults,
/// whose effect depends on which node was the leader.
fn floor(metric: Metric, under_faults: bool) -> f64 {
    let healthy = match metric {
        Metric::Availability => return if under_faults { 0.5 } else { 0.02 },
        Metric::Recovery => return 3.0,
        Metric::P50 | Metric::Throughput | Metric::Goodput => 1.0,
        Metric::P90 => 1.5,
        Metric::P95 | Metric::Slowdown => 2.0,
        Metric::P99 => 3.0,
        Metric::P999 | Metric::Max => 4.0,
    };
    if under_faults { 2.0 * healthy } else { healthy }
}

fn difference(a: &Values, b: &Values, under_faults: bool, floor: f64) -> Result<Difference, String> {
    match (&a.problem, &b.problem) {
        (Some(a), Some(b)) if a == b => return Err(format!("{a} in A and B")),
        (Some(a), Some(b)) => return Err(format!("{a} in A, {b} in B")),
        (Some(a), None) => return Err(format!("{a} in A")),
        (None, Some(b)) => return Err(format!("{b} in B")),
        (None, None) => {}
    }
    if under_faults && has_other_faults(a, b) {
        Err("a single run with other faults (use the same seeds)".to_owned())
    } else if under_faults && a.seeds == b.seeds && a.seeds.len() > 1 {
        Ok(Difference::paired(&a.sample.runs, &b.sample.runs, floor))
    } else {
        Ok(Difference::independent(&a.sample, &b.sample, floor))
    }
}

/// Whether the sides' seeds differ and a side has only a single run. A seed fixes the fault plan, and different plans give
/// different figures.
fn has_other_faults(a: &Values, b: &Values) -> bool {
    a.seeds != b.seeds && a.seeds.len().min(b.seeds.len()) == 1
}

/// One side's values of a figure, ordered by seed. Times and rates are stored as logarithms.
struct Values {
    seeds: Vec<u64>,
    sample: Sample,
    /// The number of samples behind each value in `sample.runs`.
    requests: Vec<u64>,
    /// How often a time is infinite or a rate is zero. `None` if no run has enough samples.
    unbounded: Option<Frequency>,
    /// Why the values cannot be compared, if they cannot.
    problem: Option<&'static str>,
}

#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Frequency {
    Never,
    Sometimes,
    Mostly,
    Always,
}

impl Values {
    fn of(row: &Row, figure: &Figure) -> Self {
        let value = |performance: &Performance, samples: u64| {
            let measurement = performance.get(figure).filter(|measurement| measurement.samples >= samples)?;
            Some(match figure.metric {
                Metric::Availability | Metric::Goodput => measurement.value,
                Metric::Recovery => measurement.value.max(RECOVERY_MIN).ln(),
                _ => measurement.value.ln(),
            })
        };
        let enough = figure.metric.min_samples();
        let of_run =
            |(seed, run): (u64, &Performance)| Some((seed, (value(run, enough)?, run.get(figure)?.samples)));
        let runs: BTreeMap<u64, (f64, u64)> = row.measured().filter_map(of_run).collect_tree();
        let problem = if row.measured().next().is_none() {
            Some("no comparable run")
        } else if row.measured().all(|(_, run)| run.get(figure).is_none()) {
            Some("not measured")
        } else if runs.is_empty() {
            Some("too few samples")
        } else if runs.values().all(|(value, _)| value.is_finite()) {
            None
        } else if figure.metric == Metric::Recovery {
            Some("no recovery")
        } else {
            // Omitting the infinite values would hide the worst runs. The availability figure compares those runs instead.
            Some("too many unserved requests")
        };
        let slices = row.slices.iter().filter_map(|slice| value(slice, 1)).filter(|value| value.is_finite());
        let (values, requests) = runs.values().copied().unzip();
        let sample = Sample { runs: values, slices: slices.collect() };
        let all = row.measured().filter_map(|(_, run)| value(run, 0));
        let (worst, rest): (Vec<_>, Vec<_>) =
            all.partition(|value| worse(figure.metric) * value == f64::INFINITY);
        let unbounded = (!runs.is_empty()).then_some(match (worst.len(), rest.len()) {
            (0, _) => Frequency::Never,
            (_, 0) => Frequency::Always,
            (worst, rest) if worst > rest => Frequency::Mostly,
            _ => Frequency::Sometimes,
        });
        Self { seeds: runs.into_keys().collect(), sample, requests, unbounded, problem }
    }

    /// Each run's value and number of requests.
    fn runs(&self) -> impl Iterator<Item = (f64, u64)> {
        self.sample.runs.iter().copied().zip(self.requests.iter().copied())
    }

    fn mean(&self, unit: Unit) -> Option<f64> {
        let mean = (self.problem.is_none() || self.unbounded >= Some(Frequency::Mostly))
            .then(|| mean(&self.sample.runs))?;
        Some(if unit == Unit::Share { mean } else { mean.exp() })
    }
}

impl Estimate {
    fn finish(&self, compared: usize, options: &Options) -> FigureChange {
        let (metric, unit) = (self.figure.metric, self.figure.metric.unit());
        let mut figure = FigureChange {
            name: self.figure.to_string(),
            outcome: Outcome::NotComparable,
            rule: None,
            more_runs_could_decide: None,
            a: self.a.mean(unit),
            b: self.b.mean(unit),
            runs_a: self.a.seeds.len(),
            runs_b: self.b.seeds.len(),
            change: None,
            reason: None,
            unit,
            is_headline: self.is_headline,
        };
        match (&self.difference, self.unbounded_outcome()) {
            (_, Some((outcome, rule))) => {
                (figure.outcome, figure.rule) = (outcome, Some(rule));
                figure.more_runs_could_decide = (outcome == Outcome::Inconclusive).then_some(true);
            }
            (Ok(difference), None) => {
                assess(&mut figure, difference, metric, compared, options);
                // Outcomes are ordered worst first, so this rule can only make the outcome worse.
                let steady = self.steady_outcome(difference, compared, options);
                if let Some(outcome) = steady.filter(|outcome| *outcome < figure.outcome) {
                    (figure.outcome, figure.rule) = (outcome, Some(Rule::EveryRun));
                }
                let excess = worse(metric) * (difference.estimate - limit(metric, options));
                figure.more_runs_could_decide = (figure.outcome == Outcome::Inconclusive)
                    .then(|| excess > difference.least_margin(compared));
            }
            (Err(why), None) => figure.reason = Some(why.clone()),
        }
        figure
    }

    /// The outcome, and the rule that gives it, if one side's time is infinite or its rate is zero in all runs (for B also in
    /// most), and the other's in none. `None` if no such rule applies, so that the interval decides.
    fn unbounded_outcome(&self) -> Option<(Outcome, Rule)> {
        use Frequency::{Always, Mostly, Never};
        let (a, b) = (&self.a, &self.b);
        // Under faults, the fraction of unserved requests depends on which node happens to be the leader.
        let is_chance = self.under_faults && a.seeds.len().min(b.seeds.len()) < RUNS_MIN;
        match (a.unbounded?, b.unbounded?) {
            _ if self.under_faults && has_other_faults(a, b) => None,
            (Never, Always) if is_chance => Some((Outcome::Inconclusive, Rule::Unbounded)),
            (Never, Always) => Some((Outcome::Regression, Rule::Unbounded)),
            (Never, Mostly) if !self.under_faults => Some((Outcome::Inconclusive, Rule::MostlyUnbounded)),
            (Always, Never) if !is_chance => Some((Outcome::Improvement, Rule::Unbounded)),
            _ => None,
        }
    }

    /// The outcome if even B's best run is clearly worse than A's worst. It is `Regression` for an availability whose gap stays
    /// clear when all `compared` figures are tested at once, and otherwise `Inconclusive` if there are enough runs. The interval
    /// alone can be too wide to show such a change: after bursts of failures, for two runs that differ, and in a large suite.
    fn steady_outcome(&self, difference: &Difference, compared: usize, options: &Options) -> Option<Outcome> {
        let metric = self.figure.metric;
        let by_badness =
            |x: &(f64, u64), y: &(f64, u64)| (worse(metric) * x.0).total_cmp(&(worse(metric) * y.0));
        let (a, b) = (self.a.runs().max_by(by_badness)?, self.b.runs().min_by(by_badness)?);
        let is_availability = metric == Metric::Availability;
        let binomial = |(share, requests): (f64, u64)| share * (1.0 - share) / requests as f64;
        let variance = if is_availability { binomial(a) + binomial(b) } else { 0.0 };
        let runs = [self.a.seeds.len(), self.b.seeds.len()];
        let is_clear = |figures| {
            let margin = difference.margin_without_spread(runs, variance, figures);
            worse(metric) * (b.0 - a.0) > margin.max(worse(metric) * limit(metric, options))
        };
        if is_availability && is_clear(compared) {
            return Some(Outcome::Regression);
        }
        let is_steady = match runs {
            _ if runs.iter().all(|runs| *runs >= RUNS_MIN) => is_clear(1),
            [1, 1] => false,
            _ => !self.under_faults && is_clear(compared),
        };
        is_steady.then_some(Outcome::Inconclusive)
    }
}

/// The threshold for a regression, on the scale of the compared values: a logarithm for times and rates, and a plain difference
/// for fractions. It has the sign of a change for the worse.
fn limit(metric: Metric, options: &Options) -> f64 {
    match metric.unit() {
        Unit::Share => worse(metric) * options.availability_threshold,
        _ => (worse(metric) * options.threshold).max(-1.0).ln_1p(),
    }
}

/// The sign of a change for the worse: -1 if higher values of the metric are better, and otherwise 1.
fn worse(metric: Metric) -> f64 {
    if metric.higher_is_better() { -1.0 } else { 1.0 }
}

/// Sets `figure.change` to the estimated change with its confidence interval, and `figure.outcome` to what follows from that.
/// `compared` is the number of figures whose intervals must hold together.
fn assess(
    figure: &mut FigureChange,
    difference: &Difference,
    metric: Metric,
    compared: usize,
    options: &Options,
) {
    let is_share = metric.unit() == Unit::Share;
    let relative = |x: f64| if is_share { x.clamp(-1.0, 1.0) } else { x.clamp(-LOG_MAX, LOG_MAX).exp_m1() };
    let threshold = if is_share { options.availability_threshold } else { options.threshold };
    let worse = worse(metric);
    let margin = difference.margin(compared);
    let change = Change {
        estimate: relative(difference.estimate),
        low: relative(difference.estimate - margin),
        high: relative(difference.estimate + margin),
        detectable: relative(limit(metric, options) + worse * difference.detectable(compared)),
        basis: difference.basis,
    };
    let (low, high) = (worse * change.low, worse * change.high);
    figure.change = Some(change);
    figure.outcome = match (low.min(high), low.max(high)) {
        (least, _) if least > threshold => Outcome::Regression,
        (least, _) if least > 0.0 && worse * change.estimate > threshold => Outcome::Inconclusive,
        (least, _) if least > 0.0 => Outcome::Worse,
        (_, most) if most < -threshold => Outcome::Improvement,
        (_, most) if most < 0.0 => Outcome::Better,
        _ => Outcome::NoClearChange,
    };
}
