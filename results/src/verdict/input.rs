//! The input of a verdict, and the checks and notes that follow from how a run ended.

use std::borrow::Cow;
use std::collections::BTreeMap;

use growler_checker::Evaluation;
use growler_checker::accounting::final_coverage::FinalCoverage;
use growler_checker::anomaly::{NODE_CRASHED, NOT_RECOVERED, admits};
use growler_checker::evaluation::{features_of, with_run};
use growler_checker::finding::facts::run::RunFacts;
use growler_checker::finding::{Finding, Note, NoteKind};
use growler_checker::verdict::features::FeatureSupport;
use growler_checker::verdict::{Anomaly, Report, Validity};

use super::busy_time::BusyTime;
use super::errors::ErrorCounts;
use super::service::{RecoveryCheck, ServiceVerdict};
use super::{Crash, Ending, Expectations, FailureReason, OpCounts, RunEnd, Verdict, violation_notes};
use crate::baseline::Gate;
use crate::text::words::seconds;
use crate::verdict::figures;

/// Everything that affects a verdict.
#[derive(Debug, Clone, Default)]
pub struct VerdictInput {
    /// What the checks found.
    pub evaluation: Evaluation,
    /// The counts of operations.
    pub stats: OpCounts,
    /// Why operations failed.
    pub failures: Vec<FailureReason>,
    /// The errors of the requests that were not served.
    pub errors: ErrorCounts,
    /// The subset of `errors` that comes from the final reads.
    pub final_read_errors: ErrorCounts,
    /// `--allow` and `--expect`.
    pub expectations: Expectations,
    /// `--baseline`.
    pub baseline: Option<Gate>,
    /// How the run ended. `None` for a bare history.
    pub run: Option<RunEnd>,
    /// The verdict on the nodes' outages. If it is absent, it is derived from the missed recoveries in `run`.
    pub service: Option<ServiceVerdict>,
    /// The run's failovers and restarts, and the minimum number of failovers that it requires.
    pub disruptions: Option<super::nodes::failovers::Disruptions>,
    /// The run's notes. `RunEnd::notes` holds only their text, and is not read.
    pub run_notes: Vec<Note>,
    /// Whether the server has each optional feature that the run probed before its load.
    pub features: FeatureSupport,
    /// The reasons why the run's measurements make it vacuous, whatever the checks found.
    pub inconclusive: Vec<String>,
    /// The verdict and reason for each step after the load that did not finish. A later `growler check` can repeat these steps.
    pub unfinished: Vec<(Verdict, String)>,
}

impl VerdictInput {
    pub(crate) fn service(&self) -> Cow<'_, ServiceVerdict> {
        match (&self.service, &self.run) {
            (Some(service), _) => Cow::Borrowed(service),
            (None, Some(end)) => Cow::Owned(ServiceVerdict::of_released(end, &BusyTime::default())),
            (None, None) => Cow::default(),
        }
    }

    fn permits(&self, anomaly: &str) -> bool {
        self.baseline.as_ref().is_some_and(|gate| gate.accepts(anomaly))
            || self.expectations.permit(anomaly, &admits)
    }

    /// Why the check `crashes` leaves the verdict undecided. Empty if it does not, or if a crash would pass anyway.
    pub(super) fn undecided_crashes(&self) -> Vec<String> {
        if self.permits(NODE_CRASHED) { Vec::new() } else { self.service().unknown_restarts.clone() }
    }

    pub(super) fn recovery(&self) -> RecoveryCheck {
        let is_permitted = self.permits(NOT_RECOVERED);
        self.run
            .as_ref()
            .map(|end| self.service().recovery(end, &self.final_read_errors, is_permitted))
            .unwrap_or_default()
    }

    /// Which optional features the server supports, according to the probes before the load and to the checks of the history.
    pub(super) fn feature_support(&self) -> FeatureSupport {
        let mut support = self.features.clone();
        support.extend(features_of(&self.evaluation).clone());
        support
    }

    /// Stores `report` as the result of the check `name`, replacing any earlier one, and labels its findings with that name. It
    /// is for checks of the run itself, not of its history.
    pub fn add_check(&mut self, name: &str, report: Report) {
        self.evaluation.reports.insert(name.to_owned(), named(name, report));
    }

    /// The evaluation of the history, extended with the coverage of the final reads and the checks `recovery` and `crashes`.
    /// Results that a failed heal or a node's outage can explain are then discounted.
    pub(super) fn whole_evaluation(&self) -> Evaluation {
        let final_reads = self.run.as_ref().map(|run| {
            let ending = run.coverage.ending.as_ref().filter(|_| run.interrupted.is_none());
            ending.map(Ending::coverage).unwrap_or_default()
        });

        let mut evaluation = with_run(self.evaluation.clone(), self.stats.ok, final_reads);
        evaluation.reports = self.reports();
        self.service().excuse_history(&mut evaluation);
        self.service().doubt_convergence(&mut evaluation);
        evaluation
    }

    /// The checks' reports, plus `recovery` and `crashes` for a run. A run without operations shows only those two, and only if
    /// they have findings.
    pub(crate) fn reports(&self) -> BTreeMap<String, Report> {
        let Some(run) = &self.run else { return self.evaluation.reports.clone() };
        let happened = self.stats.ops > 0;
        let mut reports = if happened { self.evaluation.reports.clone() } else { BTreeMap::new() };
        let mut add = |name: &str, findings: Vec<Finding>, unchecked: Option<&str>| {
            let mut report = named(name, run_report(findings));
            report.unchecked = unchecked.filter(|_| report.valid == Validity::Valid).map(str::to_owned);
            if happened || !report.findings.is_empty() {
                reports.insert(name.to_owned(), report);
            }
        };
        let recovery = self.recovery();
        let undecided = recovery.undecided.map(|_| "it is undecided");
        let unwatched = self.run_notes.iter().find(|note| note.kind == NoteKind::NodesNotWatched);
        // A run without faults tests recovery only on growler's own nodes, where failed final reads count as not recovered.
        let is_foreign = run.coverage.ending.as_ref().map_or(unwatched.is_some(), |ending| !ending.ours);
        let no_faults = (is_foreign && run.coverage.faults.is_empty()).then_some("no fault was injected");
        let unrecorded = (*run == RunEnd::unrecorded()).then_some("the run has no recorded end");
        let cut_short = run.is_cut_short().then_some("the run was cut short, or its environment failed");
        add("recovery", recovery.findings, undecided.or(unrecorded).or(no_faults).or(cut_short));

        let crashes = run.crashed.iter().map(crash);
        let undecided = (!self.service().unknown_restarts.is_empty()).then_some("it is undecided");
        add(
            "crashes",
            crashes.collect(),
            undecided.or(unwatched.map(|note| note.text.as_str())).or(unrecorded),
        );
        reports
    }

    /// The remarks that are shown with the verdict and do not affect it: those of the run and of the checks, what an early end
    /// of the load left untested, and details of violations.
    pub(crate) fn notes(&self) -> Vec<Note> {
        let of_run = self.run_notes.iter().filter(|note| note.kind != NoteKind::NodesNotWatched);
        let mut evaluation = self.whole_evaluation();
        // Most bare histories have keys without a final read. Omit the note about them if the verdict is a violation anyway.
        let is_refuted =
            evaluation.validity() == Validity::Invalid && self.expectations == Expectations::default();
        if is_refuted && self.run.is_none() {
            evaluation = with_run(evaluation, self.stats.ok, Some(FinalCoverage::default()));
        }

        let mut notes: Vec<Note> = of_run.chain(evaluation.notes()).cloned().collect();
        if self.permits(NODE_CRASHED) {
            notes.extend(self.service().unknown_restarts.iter().map(Note::remark));
        }
        let reports = &self.evaluation.reports;
        let mut of_history = reports.iter().filter(|(name, _)| *name != figures::CHECK).peekable();
        let is_idle = of_history.peek().is_some() && of_history.all(|(_, report)| report.unchecked.is_some());
        if is_idle && self.stats.ok > 0 && evaluation.vacuity().is_none() {
            notes.push(Note::new(NoteKind::BlindSpot, "no check had anything to examine"));
        }
        let run = self.run.as_ref();
        let cut = run.and_then(|run| run.coverage.untested_by_cut());
        notes.extend(cut.map(Note::remark));
        let facets = reports.values().filter_map(violation_notes::facets);
        notes.extend(facets.map(|text| Note::new(NoteKind::Detail, text)));
        notes.extend(reports.values().filter_map(violation_notes::ignores_conditions).map(Note::remark));
        notes
    }
}

fn named(name: &str, mut report: Report) -> Report {
    report.findings.iter_mut().for_each(|finding| name.clone_into(&mut finding.check));
    report
}

fn crash(crash: &Crash) -> Finding {
    let Crash { node, at_ns, reason } = crash.clone();
    let sentence = format!("{node} crashed at {}: {reason}", seconds(at_ns));
    run_finding(NODE_CRASHED, RunFacts::Crash { node, at_ns, reason }, sentence)
}

/// Creates a finding of the anomaly `name` that cites no operations, for a check of the run itself instead of its history.
pub(crate) fn run_finding(name: &str, facts: RunFacts, explanation: String) -> Finding {
    Finding::of(Anomaly { explanation, ..Anomaly::claim(name, &[]) }, facts)
}

pub(crate) fn run_report(findings: impl IntoIterator<Item = Finding>) -> Report {
    let findings: Vec<_> = findings.into_iter().collect();
    let valid = if findings.is_empty() { Validity::Valid } else { Validity::Invalid };
    Report { valid, findings, ..Report::valid() }
}
