//! What one window of a watch adds to the decision on an objective. [`super::sequential`] makes the decision.

use super::sequential::{Decision, SequentialTest};
use super::{Objective, Observations, describe, unserved};
use crate::verdict::figures::{Evaluation, Measurement, Metric, Performance, Scope, Status, WindowCounts};

/// A window's result: its counts, and what they prove without any other window.
pub(super) fn evaluate(objective: &Objective, seen: &Observations<'_, '_>) -> Evaluation {
    let mut evaluation = super::evaluate(objective, seen);
    let Some((performance, measured)) = seen.performance.zip(evaluation.measured) else { return evaluation };
    // The signal that ends a watch cuts requests short.
    if seen.is_interrupted {
        return evaluation;
    }
    let counts = counts(objective, seen, performance, measured);
    let figure = objective.figure();
    let found = describe(figure, performance, measured);
    (evaluation.status, evaluation.explanation) =
        match SequentialTest::new(figure.metric, objective.samples_needed()).add(&counts) {
            Some(Decision::Missed(_)) => {
                (Status::Missed, format!("{found}, but must be {}", objective.demand()))
            }
            Some(Decision::Met(_)) => (Status::Met, found),
            None => (Status::Undecided, format!("{found}; the watch decides it together with other windows")),
        };
    evaluation.counts = Some(counts);
    evaluation
}

fn counts(
    objective: &Objective,
    seen: &Observations<'_, '_>,
    performance: &Performance,
    measured: Measurement,
) -> WindowCounts {
    let is_doubtful = seen.is_broken || seen.was_busy() || performance.starved.is_some();
    let (figure, samples) = (objective.figure(), measured.samples);
    let failures = |samples: u64, [observed, certain]: [u64; 2], allowed_share: f64| {
        let certain = if is_doubtful { 0 } else { certain };
        WindowCounts::new(samples, observed, certain, samples as f64 * allowed_share)
    };
    match (figure.metric, figure.metric.permille()) {
        (_, Some(rank)) => failures(samples, seen.beyond(objective), (1000 - rank) as f64 / 1000.0),
        (Metric::Availability, _) => failures(samples, [unserved(measured); 2], 1.0 - objective.limit),
        (Metric::Throughput, _) => {
            let length_ns = match figure.scope {
                Scope::Overall => performance.duration_ns,
                Scope::Healthy => performance.duration_ns - performance.faults_ns,
                Scope::Faults => performance.faults_ns,
            };
            let [served, expected] =
                [measured.value, objective.limit].map(|rate| rate * length_ns as f64 / 1e9);
            let certain = if is_doubtful { served.max(expected.ceil()) } else { served };
            WindowCounts::new(samples, served.round() as u64, certain.round() as u64, expected)
        }
        // Only the longest recovery is known.
        _ => {
            let missed = u64::from(!objective.is_met_by(measured.value));
            failures(samples.max(missed), [missed; 2], 0.0)
        }
    }
}
