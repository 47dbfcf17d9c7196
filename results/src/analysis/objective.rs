//! Objectives (`--slo 'read.p99<10ms'`): limits on figures, and what they and the check `goodput` add to a verdict.
//!
//! A missed objective is the anomaly [`SLO_MISSED`] of the check [`CHECK`]. One that the run cannot decide makes it vacuous,
//! unless the run is a *window*, one of the consecutive runs of `growler watch`. A *figure* is a measured quantity such as
//! `read.p99`. A *surge* is a fault that raises the load for a while.
//!
//! An objective is undecided with too few samples, unless those already prove a miss. A `p99` needs 300 requests and allows
//! three slow ones among them, so four slow requests miss it in a shorter run too.

mod goodput;
mod observations;
pub mod sequential;
mod window;

use std::fmt;
use std::str::FromStr;

use growler_checker::finding::Note;
use growler_checker::finding::facts::run::RunFacts;
use growler_checker::history::Operation;
use growler_checker::verdict::Report;
use growler_plan::Plan;

use self::goodput::{add_goodput, undecided_goodput};
use self::observations::{Beyond, Observations};
use crate::analysis::performance::{
    Interference, SurgeOutcome, failed_requests, measure_all, surge_outcomes,
};
use crate::files::test_file::TestFile;
use crate::history::long::Operations;
use crate::text::words::{count, counted, duration};
use crate::verdict::errors::ErrorCounts;
pub(crate) use crate::verdict::figures::CHECK;
pub use crate::verdict::figures::{Evaluation, Status, WindowCounts};
use crate::verdict::figures::{
    Figure, Measurement, Metric, NEIGHBOUR_GROUPS, Performance, QUIET, SAMPLES_MIN, SURVIVOR, Scope, Unit,
};
use crate::verdict::findings::{run_finding, run_report};
use crate::verdict::{Expectations, FailedRequests, RunEnd, Verdict};
pub use growler_checker::anomaly::SLO_MISSED;

/// The performance of a run, and its result for each objective.
#[derive(Debug, Clone, Default)]
pub struct Assessment {
    performance: Option<Performance>,
    pub(crate) evaluations: Vec<Evaluation>,
    surge_outcomes: Vec<SurgeOutcome>,
    notes: Vec<String>,
    pub(crate) failed_requests: Option<FailedRequests>,
    /// Whether it is a window of a watch, which need not decide its objectives.
    is_window: bool,
    /// Whether an objective was missed because requests failed, and not because they were slow.
    pub(crate) has_missed_by_failures: bool,
    /// If the machine was busy, the assessment that would result if that excused nothing.
    pub(crate) unexcused: Option<Box<Self>>,
}

impl Assessment {
    /// Measures a run, or without `run` a bare history, and evaluates the objectives and surges.
    #[must_use]
    pub fn new(
        objectives: &[Objective],
        operations: &[Operation<'_>],
        run: Option<(&TestFile, &RunEnd)>,
        plan: Option<&Plan>,
    ) -> Self {
        Self::of(objectives, Operations::Short(operations), run, plan)
    }

    fn of(
        objectives: &[Objective],
        operations: Operations<'_>,
        run: Option<(&TestFile, &RunEnd)>,
        plan: Option<&Plan>,
    ) -> Self {
        let test = run.map(|(test, _)| test);
        let performance = measure_all(operations, test, plan);
        // An unreachable endpoint or a full disk must not count as a slow system.
        let is_broken = run.is_some_and(|(_, end)| end.is_cut_short());
        let is_interrupted = run.is_some_and(|(_, end)| end.has(Verdict::Interrupted));
        let seen = Observations {
            operations,
            test,
            plan,
            performance: performance.as_ref(),
            is_broken,
            is_interrupted,
        };
        let failed_requests = run.and_then(|(test, end)| failed_requests(operations, test, end, plan));

        // A busy machine changes only how the figures are evaluated, so both assessments share the same figures.
        let unexcused = test.filter(|_| seen.was_busy()).map(|test| {
            let quiet = TestFile { outside_cpu: None, ..test.clone() };
            let seen = Observations { test: Some(&quiet), ..seen };
            Box::new(Self::judge(objectives, &seen, failed_requests.clone()))
        });
        Self { unexcused, ..Self::judge(objectives, &seen, failed_requests) }
    }

    /// Evaluates the objectives and surges of a measured run. A miss that a busy machine can explain becomes undecided.
    fn judge(
        objectives: &[Objective],
        seen: &Observations<'_, '_>,
        failed_requests: Option<FailedRequests>,
    ) -> Self {
        let Observations { operations, test, plan, performance, is_broken, .. } = *seen;
        let is_window = test.is_some_and(|test| test.window.is_some());
        let interference = Interference::of(operations, test, plan);
        let evaluation = |objective: &Objective| {
            let mut evaluation = evaluate(objective, seen);
            interference.excuse(&mut evaluation, objective.figure(), |value| objective.is_met_by(value));
            if is_window {
                window::reconsider(&mut evaluation, objective, seen);
            }
            evaluation
        };
        let evaluations: Vec<_> = objectives.iter().map(evaluation).collect();
        let has_missed_by_failures = objectives.iter().zip(&evaluations).any(|(objective, evaluation)| {
            evaluation.status == Status::Missed && objective.figure().metric == Metric::Availability
        });
        let mut notes = Vec::new();
        if let Some(performance) = performance.filter(|_| !objectives.is_empty()) {
            notes.clone_from(&performance.notes);
            let counts_requests = |objective: &Objective| {
                !matches!(objective.figure().metric, Metric::Throughput | Metric::Recovery)
            };
            if test.is_some() && !performance.open_loop && objectives.iter().any(counts_requests) {
                notes.push(CLOSED_LOOP.to_owned());
            }
        }
        let surged = test.zip(plan).filter(|_| !is_broken);
        let surge_outcomes =
            surged.map(|(test, plan)| surge_outcomes(operations, test, plan)).unwrap_or_default();

        Self {
            performance: performance.cloned(),
            evaluations,
            surge_outcomes,
            notes,
            failed_requests,
            is_window,
            has_missed_by_failures,
            unexcused: None,
        }
    }

    /// The figures, unless no load ran or the history has no times.
    #[must_use]
    pub fn performance(&self) -> Option<&Performance> {
        self.performance.as_ref()
    }

    /// Adds two checks to `evaluation`, with their notes: the objectives, and goodput after surges. `errors` are those of the
    /// requests that were not served.
    pub(crate) fn add_to(
        &self,
        evaluation: &mut growler_checker::Evaluation,
        expectations: &Expectations,
        errors: &ErrorCounts,
    ) {
        if !self.evaluations.is_empty() {
            evaluation.add_report(CHECK, self.report());
            evaluation.remarks.extend(self.notes.iter().map(Note::remark));
        }
        if !self.surge_outcomes.is_empty() {
            add_goodput(evaluation, &self.surge_outcomes);
        }
        let many = self.failed_requests.as_ref().filter(|_| self.too_many_failed(expectations).is_none());
        evaluation.remarks.extend(many.map(|failed| Note::remark(failed.quoting(errors))));
    }

    /// Why the figures make the run vacuous: too many requests failed, or the goodput or an objective is undecided.
    pub(crate) fn gaps(
        &self,
        expectations: &Expectations,
        errors: &ErrorCounts,
    ) -> impl Iterator<Item = String> {
        let failed = self.too_many_failed(expectations).map(|failed| failed.quoting(errors));
        let goodput = undecided_goodput(&self.surge_outcomes)
            .map(|why| format!("the check goodput is undecided: {why}"));
        let objectives = self.with_status(Status::Undecided).filter(|_| !self.is_window).map(|undecided| {
            format!("the objective {} is undecided: {}", undecided.objective, undecided.explanation)
        });
        failed.into_iter().chain(goodput).chain(objectives)
    }

    fn too_many_failed(&self, expectations: &Expectations) -> Option<&FailedRequests> {
        // An anomaly that is expected, or a metastable failure that is allowed, may well make requests fail.
        let is_metastable = |outcome: &SurgeOutcome| matches!(outcome, SurgeOutcome::Metastable(..));
        let are_explained = !expectations.expect.is_empty() || self.surge_outcomes.iter().any(is_metastable);
        self.failed_requests.as_ref().filter(|failed| failed.prevent_a_pass() && !are_explained)
    }

    fn with_status(&self, status: Status) -> impl Iterator<Item = &Evaluation> {
        self.evaluations.iter().filter(move |evaluation| evaluation.status == status)
    }

    fn report(&self) -> Report {
        let mut check = run_report(self.with_status(Status::Missed).map(|missed| {
            let measured = missed.measured.as_ref();
            let facts = RunFacts::ObjectiveMissed {
                objective: missed.objective.clone(),
                observed: measured.map(|measured| measured.value).filter(|value| value.is_finite()),
                samples: measured.map_or(0, |measured| measured.samples),
            };
            run_finding(SLO_MISSED, facts, missed.explanation.clone())
        }));
        if check.findings.is_empty() && self.with_status(Status::Undecided).next().is_some() {
            check.unchecked = Some("an objective is undecided".to_owned());
        }
        check
    }
}

impl Operations<'_> {
    /// Measures these operations, and evaluates the objectives and surges. It is [`Assessment::new`] for a history of any length.
    #[must_use]
    pub fn assess(
        self,
        objectives: &[Objective],
        run: Option<(&TestFile, &RunEnd)>,
        plan: Option<&Plan>,
    ) -> Assessment {
        Assessment::of(objectives, self, run, plan)
    }
}

const CLOSED_LOOP: &str = "without --rate, a stall delays only one request per client, so latency and availability \
                           look better than they would to independent users";

/// A limit on a figure.
#[derive(Debug, Clone, PartialEq)]
pub struct Objective {
    figure: Figure,
    /// In the figure's unit.
    limit: f64,
    /// The limit as it was written.
    written: String,
    /// Whether a value equal to the limit meets the objective.
    is_inclusive: bool,
}

impl Objective {
    /// The figure that it limits.
    #[must_use]
    pub fn figure(&self) -> &Figure {
        &self.figure
    }

    /// The limit, in the figure's unit.
    pub(crate) fn limit(&self) -> f64 {
        self.limit
    }

    /// The minimum number of samples that can show that the objective is met.
    #[must_use]
    pub fn samples_needed(&self) -> u64 {
        let to_show = |share: f64| ((FAILURES_EXPECTED / (1.0 - share)).round() as u64).max(SAMPLES_MIN);
        match self.figure.metric {
            Metric::Availability if self.limit < 1.0 => to_show(self.limit),
            // For surviving cells, 100 % does not estimate a rate. It only says that this fault did not spread.
            Metric::Availability if self.figure.operation.as_deref() != Some(SURVIVOR) => to_show(NEARLY_ALL),
            metric => metric.min_samples(),
        }
    }

    /// Whether this value of its figure is within the limit.
    #[must_use]
    pub fn is_met_by(&self, value: f64) -> bool {
        let is_better =
            if self.figure.metric.higher_is_better() { value > self.limit } else { value < self.limit };
        is_better || (self.is_inclusive && value == self.limit)
    }

    /// The requirement in words, such as `below 10ms`.
    fn demand(&self) -> String {
        let relation = match (self.figure.metric.higher_is_better(), self.is_inclusive) {
            (true, true) => "at least",
            (true, false) => "above",
            (false, true) => "at most",
            (false, false) => "below",
        };
        format!("{relation} {}", self.written)
    }
}

fn sign(figure: &Figure) -> char {
    if figure.metric.higher_is_better() { '>' } else { '<' }
}

impl fmt::Display for Objective {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}{}{}{}",
            self.figure,
            sign(&self.figure),
            if self.is_inclusive { "=" } else { "" },
            self.written
        )
    }
}

impl FromStr for Objective {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text: String = text.split_whitespace().collect();
        let at =
            text.find(['<', '>']).ok_or("expected a figure and its limit, in quotes: 'read.p99<10ms'")?;
        let figure: Figure = text[..at].parse()?;
        let Some(rest) = text[at..].strip_prefix(sign(&figure)) else {
            let better = if figure.metric.higher_is_better() { "higher" } else { "lower" };
            return Err(format!("a {better} {figure} is better: use `{0}` or `{0}=`", sign(&figure)));
        };
        let written = rest.strip_prefix('=').unwrap_or(rest);
        let limit = super::limit::limit(written, figure.metric.unit())?;
        let objective =
            Self { limit, written: written.to_owned(), is_inclusive: rest.starts_with('='), figure };
        let best = match objective.figure.metric.unit() {
            Unit::Nanoseconds | Unit::Factor => 0.0,
            Unit::PerSecond => f64::INFINITY,
            Unit::Share => 1.0,
        };
        if !objective.is_met_by(best) {
            return Err(format!("{} cannot be {}", objective.figure, objective.demand()));
        }
        Ok(objective)
    }
}

/// To show that a failure rate is below a limit, there must be enough samples to expect this many failures at that limit.
/// See [`Metric::min_samples`].
const FAILURES_EXPECTED: f64 = 3.0;

/// The limit that sets the number of samples needed for an availability of 100 %, which no number of samples can prove.
const NEARLY_ALL: f64 = 0.9999;

/// A system keeps up with a load if it serves this fraction of it.
const KEPT_UP: f64 = 0.9;

fn evaluate(objective: &Objective, seen: &Observations<'_, '_>) -> Evaluation {
    let performance = seen.performance;
    let measured = performance.and_then(|performance| performance.get(objective.figure()));
    let (status, explanation) = match (performance, measured) {
        _ if seen.is_broken => (Status::Undecided, "the run did not end normally".to_owned()),
        (Some(performance), Some(measured)) => decide(objective, performance, measured, seen),
        (Some(performance), None) => (Status::Undecided, absence(objective.figure(), performance)),
        (None, _) => (Status::Undecided, "no load was measured".to_owned()),
    };
    Evaluation { objective: objective.to_string(), status, measured, explanation, counts: None }
}

fn decide(
    objective: &Objective,
    performance: &Performance,
    measured: Measurement,
    seen: &Observations<'_, '_>,
) -> (Status, String) {
    let figure = objective.figure();
    let found = describe(figure, performance, measured);
    if let Some(why) = &performance.starved {
        return (Status::Undecided, format!("{found}, but {why}"));
    }
    let is_met = objective.is_met_by(measured.value);
    let needed = objective.samples_needed();
    if measured.samples < needed {
        let too_few = format!("a decision needs {}", count(needed));
        let Beyond { observed, certain } = seen.beyond(objective, measured);
        if is_met || !is_conclusive(objective, observed) {
            return (Status::Undecided, format!("{found}, and {too_few}"));
        }
        if !is_conclusive(objective, certain) {
            let doubtful = count(observed.saturating_sub(certain));
            let why = format!(
                "a shortage of CPU on growler's machine can explain {doubtful} of the {} that missed it",
                count(observed)
            );
            return (Status::Undecided, format!("{found}, but {why}"));
        }
    }
    let is_of_noise = figure.operation.as_deref() == Some(QUIET);
    if let Some(why) = performance.weak_noise.as_ref().filter(|_| is_met && is_of_noise) {
        return (Status::Undecided, format!("{found}, but {why}"));
    }
    if is_met {
        return (Status::Met, found);
    }
    let delay_ns = seen.delay_ns(figure.metric);
    if delay_ns > 0 && objective.is_met_by(measured.value - delay_ns as f64) {
        let why =
            format!("growler was short of CPU, and its own delay of {} can explain that", duration(delay_ns));
        return (Status::Undecided, format!("{found}, but {why}"));
    }
    let cause = low_load(objective, performance, measured).map(|why| format!("; {why}")).unwrap_or_default();
    (Status::Missed, format!("{found}, but must be {}{cause}", objective.demand()))
}

/// Explains a missed throughput objective by a low `--rate`. `None` unless growler offered less load than the limit demands, and
/// the system served at least `KEPT_UP` of that load.
fn low_load(objective: &Objective, performance: &Performance, measured: Measurement) -> Option<String> {
    let figure = objective.figure();
    // The samples of a latency count all arrivals, including those that were never sent.
    let arrivals = performance.get(&Figure { metric: Metric::Max, ..figure.clone() })?.samples;
    let offered = arrivals as f64 * 1e9 / performance.length_ns(figure.scope) as f64;
    let is_ordinary = figure.operation.as_deref().is_none_or(|name| !NEIGHBOUR_GROUPS.contains(&name));
    let is_paced = figure.metric == Metric::Throughput && performance.open_loop && is_ordinary;
    (is_paced && !objective.is_met_by(offered) && measured.value >= KEPT_UP * offered)
        .then(|| format!("growler's rate asked for only {}", Unit::PerSecond.format(offered)))
}

/// Whether `bad` slow or failed requests miss the objective even if the run had as many samples as it needs, and the rest were
/// good. Always true for `max` and `recovery`, and false for figures that do not count bad requests, such as throughput.
fn is_conclusive(objective: &Objective, bad: u64) -> bool {
    let (metric, needed) = (objective.figure().metric, objective.samples_needed());
    match (metric, metric.permille()) {
        (Metric::Max | Metric::Recovery, _) => true,
        (Metric::Availability, _) => {
            let served = needed - bad;
            !objective.is_met_by(served as f64 / needed as f64)
        }
        (_, Some(rank)) => bad > needed - (needed * rank).div_ceil(1000),
        _ => false,
    }
}

/// Describes a measurement: `read.p99 is 12.4 ms over 1 200 requests`.
fn describe(figure: &Figure, performance: &Performance, measured: Measurement) -> String {
    let is_recovery = figure.metric == Metric::Recovery;
    let noun = if is_recovery { "completed measurement" } else { "request" };
    let samples = counted(measured.samples, noun);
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
        _ if figure.metric.is_relative() => "the quiet table was not measured both with and without noise, outside faults".to_owned(),
        Scope::Faults if performance.faults_ns == 0 => "no fault took effect".to_owned(),
        Scope::Faults => format!("no {kind}request was sent during a fault"),
        Scope::Healthy => format!("no {kind}request was sent outside faults"),
        Scope::Overall => format!("no {kind}request was sent"),
    }
}
