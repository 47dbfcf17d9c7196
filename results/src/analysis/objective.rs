//! Objectives (`--slo 'read.p99<10ms'`): limits on figures, and what they add to a verdict.
//!
//! A missed objective is the anomaly [`SLO_MISSED`] of the check [`CHECK`]. One that the run cannot decide makes it vacuous.

mod evaluation;
mod goodput;
mod limit;

use growler_checker::finding::Note;
use growler_checker::history::Operation;
use growler_checker::internal::facts::run::RunFacts;

use crate::analysis::performance::{Aftermath, aftermaths, measure};
use crate::files::test_file::TestFile;
use crate::plan::PlanFile;
pub use crate::verdict::figures::{CHECK, Evaluation, Status};
use crate::verdict::figures::{Metric, Performance};
use crate::verdict::{Judgement, Results, RunEnd, Verdict, VerdictInput, run_finding, run_report};
pub use growler_checker::anomaly::SLO_MISSED;
pub use limit::Objective;

/// The performance of a run, and its result for each objective.
#[derive(Debug, Clone, Default)]
pub struct Assessment {
    performance: Option<Performance>,
    evaluations: Vec<Evaluation>,
    aftermaths: Vec<Aftermath>,
    notes: Vec<String>,
}

impl Assessment {
    /// Measures a run, or without `run` a bare history.
    #[must_use]
    pub fn new(
        objectives: &[Objective],
        operations: &[Operation<'_>],
        run: Option<(&TestFile, &RunEnd)>,
        plan: Option<&PlanFile>,
    ) -> Self {
        let test = run.map(|(test, _)| test);
        let performance = measure(operations, test, plan);
        // An unreachable endpoint or a full disk must not count as a slow system.
        let is_broken = run.is_some_and(|(_, end)| {
            end.interrupted.is_some() || !end.environment.is_empty() || !end.usage.is_empty()
        });
        let pacing = test.and_then(|test| test.pacing.as_ref());
        let evaluate = |objective| evaluation::evaluate(objective, performance.as_ref(), pacing, is_broken);
        let evaluations = objectives.iter().map(evaluate).collect();
        let mut notes = Vec::new();
        if let Some(performance) = performance.as_ref().filter(|_| !objectives.is_empty()) {
            notes.clone_from(&performance.notes);
            let counts_requests = |objective: &Objective| {
                !matches!(objective.figure().metric, Metric::Throughput | Metric::Recovery)
            };
            if run.is_some() && !performance.open_loop && objectives.iter().any(counts_requests) {
                notes.push(CLOSED_LOOP.to_owned());
            }
        }
        let surged = test.zip(plan).filter(|_| !is_broken);
        let aftermaths = surged.map(|(test, plan)| aftermaths(operations, test, plan)).unwrap_or_default();
        Self { performance, evaluations, aftermaths, notes }
    }

    /// The figures, unless no load ran or the history has no times.
    #[must_use]
    pub fn performance(&self) -> Option<&Performance> {
        self.performance.as_ref()
    }

    /// Decides the verdict, with two more checks: the objectives, and goodput after surges.
    #[doc(hidden)]
    #[must_use]
    pub fn decide(&self, mut input: VerdictInput, admits: &dyn Fn(&str, &str) -> bool) -> Results {
        if !self.evaluations.is_empty() {
            self.add_to(&mut input);
        }
        let undecided =
            if self.aftermaths.is_empty() { None } else { goodput::add(&mut input, &self.aftermaths) };
        let mut results = Results::decide(&input, admits);
        if let Some(why) = undecided {
            results.add(Verdict::Vacuous, format!("the check goodput is undecided: {why}"));
        }
        for Evaluation { objective, explanation, .. } in self.with_status(Status::Undecided) {
            results.add(Verdict::Vacuous, format!("the objective {objective} is undecided: {explanation}"));
        }
        results.performance.clone_from(&self.performance);
        results.objectives.clone_from(&self.evaluations);
        results
    }

    fn with_status(&self, status: Status) -> impl Iterator<Item = &Evaluation> {
        self.evaluations.iter().filter(move |evaluation| evaluation.status == status)
    }

    fn add_to(&self, input: &mut VerdictInput) {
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
            // The expected miss may be the undecided one.
            if input.expectations.expect.iter().any(|name| name == SLO_MISSED) {
                input.expectations.relax();
            }
        }
        input.add_check(CHECK, check);
        input.evaluation.remarks.extend(self.notes.iter().map(Note::remark));
    }
}

const CLOSED_LOOP: &str = "without --rate, a stall delays only one request per client, so latency and availability \
                           look better than they would to independent users";
