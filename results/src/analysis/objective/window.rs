//! What one *window*, a single run of `growler watch`, adds to the decision on an objective. [`super::sequential`] makes the
//! decision.

use super::observations::{Beyond, Observations};
use super::sequential::{Decision, SequentialTest};
use super::{Objective, describe, low_load};
use crate::verdict::figures::{Evaluation, Measurement, Metric, Performance, Status, WindowCounts};

/// Revises an `evaluation`, made as for a single run, for a window of a watch. It adds the window's counts, and sets the status
/// to what those prove alone. Nothing changes if the window was interrupted or has no measurement.
pub(super) fn reconsider(evaluation: &mut Evaluation, objective: &Objective, seen: &Observations<'_, '_>) {
    // The signal that ends a watch cuts requests short.
    let found = seen.performance.zip(evaluation.measured).filter(|_| !seen.is_interrupted);
    let Some((performance, measured)) = found else { return };
    let counts = counts(objective, seen, performance, measured, evaluation.status);
    let figure = objective.figure();
    let found = describe(figure, performance, measured);
    let mut test = SequentialTest::new(figure.metric, objective.samples_needed());
    (evaluation.status, evaluation.explanation) = match test.add(&counts) {
        Some(Decision::Missed(_)) => (Status::Missed, format!("{found}, but must be {}", objective.demand())),
        Some(Decision::Met(_)) => (Status::Met, found),
        None if test.is_excused(&counts) => {
            let why = match performance.starved.clone().or_else(|| low_load(objective, performance, measured))
            {
                _ if seen.is_broken => "the window did not end normally".to_owned(),
                Some(why) => why,
                None => "a shortage of CPU on growler's machine can explain that".to_owned(),
            };
            (Status::Undecided, format!("{found}, but {why}"))
        }
        None => (Status::Undecided, format!("{found}; the watch decides it together with other windows")),
    };
    evaluation.counts = Some(counts);
}

/// A window's counts for one objective: the samples, the bad ones (for a throughput, the served requests) as measured and as
/// certainly due to the system, and the number expected at the limit. `alone` is the status that the window would have as a
/// single run.
fn counts(
    objective: &Objective,
    seen: &Observations<'_, '_>,
    performance: &Performance,
    measured: Measurement,
    alone: Status,
) -> WindowCounts {
    let is_doubtful = seen.is_broken || performance.starved.is_some();
    // Throughput and recovery are not counted per request, so a busy machine excuses either the whole window or nothing.
    let is_all_excused = is_doubtful || (seen.was_busy() && alone != Status::Missed);
    let (figure, samples) = (objective.figure(), measured.samples);
    let requests = |allowed_share: f64| {
        let Beyond { observed, certain } = seen.beyond(objective, measured);
        let certain = if is_doubtful { 0 } else { certain };
        WindowCounts::new(samples, observed, certain, samples as f64 * allowed_share)
    };
    match (figure.metric, figure.metric.permille()) {
        (_, Some(rank)) => requests((1000 - rank) as f64 / 1000.0),
        (Metric::Availability, _) => requests(1.0 - objective.limit),
        (Metric::Throughput, _) => {
            let length_ns = performance.length_ns(figure.scope);
            let [served, expected] =
                [measured.value, objective.limit].map(|rate| rate * length_ns as f64 / 1e9);
            // An hourly cap may have lowered the rate.
            let is_excused = is_all_excused || low_load(objective, performance, measured).is_some();
            let certain = if is_excused { served.max(expected.ceil()) } else { served };
            WindowCounts::new(samples, served.round() as u64, certain.round() as u64, expected)
        }
        // Only the longest recovery is known.
        _ => {
            let missed = u64::from(!objective.is_met_by(measured.value));
            WindowCounts::new(samples.max(missed), missed, if is_all_excused { 0 } else { missed }, 0.0)
        }
    }
}
