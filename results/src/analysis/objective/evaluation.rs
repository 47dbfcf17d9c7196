//! Whether one objective is met, missed, or beyond what the run can tell.

use super::limit::Objective;
use crate::files::test_file::Pacing;
use crate::text::words::{count, duration};
use crate::verdict::figures::{
    Evaluation, Figure, Measurement, Metric, Performance, QUIET, SAMPLES_MIN, SURVIVOR, Scope, Status,
};

/// To show that a failure rate is below a limit, there must be enough samples to expect this many failures at that limit.
/// See [`Metric::min_samples`].
const FAILURES_EXPECTED: f64 = 3.0;

/// `is_broken`: the run was interrupted, or its environment failed.
pub(super) fn evaluate(
    objective: &Objective,
    performance: Option<&Performance>,
    pacing: Option<&Pacing>,
    is_broken: bool,
) -> Evaluation {
    let measured = performance.and_then(|performance| performance.get(objective.figure()));
    let (status, explanation) = match (performance, measured) {
        _ if is_broken => (Status::Undecided, "the run did not end normally".to_owned()),
        (Some(performance), Some(measured)) => decide(objective, performance, measured, pacing),
        (Some(performance), None) => (Status::Undecided, absence(objective.figure(), performance)),
        (None, _) => (Status::Undecided, "no load was measured".to_owned()),
    };
    Evaluation { objective: objective.to_string(), status, measured, explanation }
}

fn decide(
    objective: &Objective,
    performance: &Performance,
    measured: Measurement,
    pacing: Option<&Pacing>,
) -> (Status, String) {
    let figure = objective.figure();
    let found = describe(figure, performance, measured);
    if let Some(why) = &performance.starved {
        return (Status::Undecided, format!("{found}, but {why}"));
    }
    let is_met = objective.is_met_by(measured.value);
    let needed = samples_needed(objective);
    if measured.samples < needed && (is_met || !is_conclusive(figure.metric, measured)) {
        return (Status::Undecided, format!("{found}, and a decision needs {}", count(needed)));
    }
    let is_of_noise = figure.operation.as_deref() == Some(QUIET);
    if let Some(why) = performance.weak_noise.as_ref().filter(|_| is_met && is_of_noise) {
        return (Status::Undecided, format!("{found}, but {why}"));
    }
    if is_met {
        return (Status::Met, found);
    }
    let delay_ns = pacing.map_or(0, |pacing| pacing.delay_ns(figure.metric));
    if delay_ns > 0 && objective.is_met_by(measured.value - delay_ns as f64) {
        let why =
            format!("growler was short of CPU, and its own delay of {} can explain that", duration(delay_ns));
        return (Status::Undecided, format!("{found}, but {why}"));
    }
    (Status::Missed, format!("{found}, but must be {}", objective.demand()))
}

fn samples_needed(objective: &Objective) -> u64 {
    match objective.figure().metric {
        Metric::Availability if objective.limit < 1.0 => {
            ((FAILURES_EXPECTED / (1.0 - objective.limit)).round() as u64).max(SAMPLES_MIN)
        }
        metric => metric.min_samples(),
    }
}

/// Whether the objective would be missed even if all the missing samples were good.
fn is_conclusive(metric: Metric, measured: Measurement) -> bool {
    match metric {
        Metric::Max | Metric::Recovery => true,
        Metric::Availability => {
            measured.samples >= SAMPLES_MIN
                && ((1.0 - measured.value) * measured.samples as f64).round() > FAILURES_EXPECTED
        }
        _ => false,
    }
}

/// `read.p99 is 12.4 ms over 1 200 requests`.
fn describe(figure: &Figure, performance: &Performance, measured: Measurement) -> String {
    let is_recovery = figure.metric == Metric::Recovery;
    let noun = if is_recovery { "completed measurement" } else { "request" };
    let samples =
        format!("{} {noun}{}", count(measured.samples), if measured.samples == 1 { "" } else { "s" });
    if measured.value.is_finite() {
        return format!("{figure} is {} over {samples}", figure.metric.unit().format(measured.value));
    }
    let why = match performance.get(&Figure { metric: Metric::Availability, ..figure.clone() }) {
        Some(served) if !is_recovery => {
            format!("only {} were served", Metric::Availability.unit().format(served.value))
        }
        _ => "the system did not recover".to_owned(),
    };
    format!("{figure} is infinite over {samples} ({why})")
}

fn absence(figure: &Figure, performance: &Performance) -> String {
    let kind = figure.operation.as_ref().map_or_else(String::new, |operation| format!("{operation} "));
    match figure.scope {
        _ if figure.metric == Metric::Recovery => format!("no {kind}recovery from a fault was measured"),
        _ if figure.operation.as_deref() == Some(SURVIVOR) => {
            "only survivor.availability is measured, and it needs the fault `cell` and a table in another cell".to_owned()
        }
        _ if figure.metric.is_relative() => "the quiet table has no baseline, or no time with noise, outside faults".to_owned(),
        Scope::Faults if performance.faults_ns == 0 => "no fault took effect".to_owned(),
        Scope::Faults => format!("no {kind}request was sent during a fault"),
        Scope::Healthy => format!("no {kind}request was sent outside faults"),
        Scope::Overall => format!("no {kind}request was sent"),
    }
}
