//! Compares the performance figures of each row. Times and rates are compared as logarithms, availability directly.

use std::collections::{BTreeMap, BTreeSet};

use super::file::{Change, FigureChange, Options, Outcome};
use super::input::Row;
use super::interval::{Difference, Sample, mean};
use crate::analysis::performance::{Figure, Metric, Performance, Scope, Unit};

/// Shorter recoveries count as this long, ns: they depend on when a probe happened to be sent.
pub(super) const RECOVERY_MIN: f64 = 250e6;

/// Limits the ends of an interval to a factor of about a million, so that they stay finite.
const LOG_MAX: f64 = 14.0;

/// The figures of each pair of rows, and the number of those that have an interval.
pub(super) fn compare(
    pairs: &[(Option<&Row>, Option<&Row>)],
    options: &Options,
) -> (Vec<Vec<FigureChange>>, usize) {
    let estimates = |pair: &(Option<&Row>, Option<&Row>)| match *pair {
        (Some(a), Some(b)) => estimates(a, b, options),
        _ => Vec::new(),
    };
    let rows: Vec<Vec<Estimate>> = pairs.iter().map(estimates).collect();
    let compared = rows.iter().flatten().filter(|estimate| estimate.difference.is_ok()).count();
    let finish =
        |row: &Vec<Estimate>| row.iter().map(|estimate| estimate.finish(compared, options)).collect();
    (rows.iter().map(finish).collect(), compared)
}

/// A figure's difference, before the number of figures is known.
struct Estimate {
    figure: Figure,
    is_headline: bool,
    a: Values,
    b: Values,
    difference: Result<Difference, String>,
}

fn estimates(a: &Row, b: &Row, options: &Options) -> Vec<Estimate> {
    let runs = || a.measured().chain(b.measured()).map(|(_, performance)| performance);
    let has_faults = runs().any(|performance| performance.faults_ns > 0);
    let mut figures: BTreeSet<Figure> = options.figures.iter().cloned().collect();
    if figures.is_empty() {
        // The maximum is a single request: any interval would be arbitrary.
        let stored = runs().flat_map(|performance| performance.figures().into_keys());
        figures.extend(stored.filter(|figure| figure.metric != Metric::Max));
    }
    let estimate = |figure: Figure| {
        let (a, b) = (Values::of(a, &figure), Values::of(b, &figure));
        let under_faults = has_faults && figure.scope != Scope::Healthy;
        let difference = difference(&a, &b, under_faults, options.noise * floor(figure.metric, under_faults));
        let is_headline = !options.figures.is_empty() || is_headline(&figure);
        Estimate { figure, is_headline, a, b, difference }
    };
    figures.into_iter().map(estimate).collect()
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
    // A seed fixes the fault plan, and different plans give different figures.
    let is_single = a.seeds.len().min(b.seeds.len()) == 1;
    match (under_faults, a.seeds == b.seeds, is_single) {
        (true, true, false) => Ok(Difference::paired(&a.sample.runs, &b.sample.runs, floor)),
        (true, false, true) => Err("a single run with other faults (use the same seeds)".to_owned()),
        _ => Ok(Difference::independent(&a.sample, &b.sample, floor)),
    }
}

/// One side's values of a figure, transformed and ordered by seed.
struct Values {
    seeds: Vec<u64>,
    sample: Sample,
    /// Why they cannot be compared.
    problem: Option<&'static str>,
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
        let runs: BTreeMap<u64, f64> =
            row.measured().filter_map(|(seed, run)| Some((seed, value(run, enough)?))).collect();
        let problem = if row.measured().next().is_none() {
            Some("no comparable run")
        } else if row.measured().all(|(_, run)| run.get(figure).is_none()) {
            Some("not measured")
        } else if runs.is_empty() {
            Some("too few samples")
        } else if runs.values().all(|value| value.is_finite()) {
            None
        } else if figure.metric == Metric::Recovery {
            Some("no recovery")
        } else {
            // Leaving such runs out would hide the worst ones. Availability compares them.
            Some("too many unserved requests")
        };
        let slices = row.slices.iter().filter_map(|slice| value(slice, 1)).filter(|value| value.is_finite());
        let sample = Sample { runs: runs.values().copied().collect(), slices: slices.collect() };
        Self { seeds: runs.into_keys().collect(), sample, problem }
    }

    fn mean(&self, unit: Unit) -> Option<f64> {
        let mean = self.problem.is_none().then(|| mean(&self.sample.runs))?;
        Some(if unit == Unit::Share { mean } else { mean.exp() })
    }
}

impl Estimate {
    fn finish(&self, compared: usize, options: &Options) -> FigureChange {
        let (metric, unit) = (self.figure.metric, self.figure.metric.unit());
        let judged = self.difference.as_ref().ok().map(|found| assess(found, metric, compared, options));
        FigureChange {
            name: self.figure.to_string(),
            outcome: judged.map_or(Outcome::NotComparable, |(_, outcome)| outcome),
            a: self.a.mean(unit),
            b: self.b.mean(unit),
            runs_a: self.a.seeds.len(),
            runs_b: self.b.seeds.len(),
            change: judged.map(|(change, _)| change),
            reason: self.difference.as_ref().err().cloned(),
            unit,
            is_headline: self.is_headline,
        }
    }
}

fn assess(difference: &Difference, metric: Metric, compared: usize, options: &Options) -> (Change, Outcome) {
    let is_share = metric.unit() == Unit::Share;
    let relative = |x: f64| if is_share { x.clamp(-1.0, 1.0) } else { x.clamp(-LOG_MAX, LOG_MAX).exp_m1() };
    let threshold = if is_share { options.availability_threshold } else { options.threshold };
    // The sign of a change for the worse.
    let worse = if metric.higher_is_better() { -1.0 } else { 1.0 };
    let limit = if is_share { worse * threshold } else { (worse * threshold).max(-1.0).ln_1p() };
    let margin = difference.margin(compared);
    let change = Change {
        estimate: relative(difference.estimate),
        low: relative(difference.estimate - margin),
        high: relative(difference.estimate + margin),
        detectable: relative(limit + worse * difference.detectable(compared)),
        basis: difference.basis,
    };
    let (low, high) = (worse * change.low, worse * change.high);
    let outcome = match (low.min(high), low.max(high)) {
        (least, _) if least > threshold => Outcome::Regression,
        (least, _) if least > 0.0 => Outcome::Worse,
        (_, most) if most < -threshold => Outcome::Improvement,
        (_, most) if most < 0.0 => Outcome::Better,
        _ => Outcome::NoClearChange,
    };
    (change, outcome)
}
