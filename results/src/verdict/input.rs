//! Everything that bears on a verdict, and the checks and notes that follow from how a run ended.

use std::collections::BTreeMap;

use growler_checker::Evaluation;
use growler_checker::anomaly::{NODE_CRASHED, NOT_RECOVERED};
use growler_checker::finding::{Note, NoteKind};
use growler_checker::internal::Report;
use growler_checker::verdict::{CheckResult, Validity};

use super::accidents::{accident_check, anomaly};
use super::{Crash, Ending, Expectations, FailureReason, OpCounts, RecoveryMiss, RunEnd, WHOLE, known};
use crate::figures;
use crate::words::seconds;

/// Everything that bears on a verdict.
#[derive(Debug, Clone, Default)]
pub struct VerdictInput {
    /// What the checks found.
    pub evaluation: Evaluation,
    /// What the history holds.
    pub stats: OpCounts,
    /// Why operations in it failed.
    pub failures: Vec<FailureReason>,
    /// `--allow` and `--expect`.
    pub expectations: Expectations,
    /// How the run ended. `None` for a bare history.
    pub run: Option<RunEnd>,
    /// The run's notes. `RunEnd::notes` is their view, and is not read.
    pub run_notes: Vec<Note>,
}

impl VerdictInput {
    /// Adds the result of a check that looks at the run, not at its history.
    pub fn add_check(&mut self, name: &str, result: CheckResult) {
        self.evaluation.reports.insert(name.to_owned(), report_of(name, result));
    }

    /// The checks' reports, with those about recovery and crashes. A run without operations shows no other checks.
    pub(super) fn reports(&self) -> BTreeMap<String, Report> {
        let Some(run) = &self.run else { return self.evaluation.reports.clone() };
        let happened = self.stats.ops > 0;
        let mut reports = if happened { self.evaluation.reports.clone() } else { BTreeMap::new() };
        let mut add = |name: &str, anomalies, unchecked: Option<&str>| {
            let mut report = report_of(name, accident_check(anomalies));
            report.unchecked = unchecked.filter(|_| report.valid == Validity::Valid).map(str::to_owned);
            if happened || !report.findings.is_empty() {
                reports.insert(name.to_owned(), report);
            }
        };
        let late = run.not_recovered.iter().map(miss_sentence);
        let silent = run.last_answers().filter(|ending| ending.is_not_recovered()).and_then(Ending::sentence);
        // On the bundled store, unanswered final reads count as a failed recovery too.
        let is_foreign = run.coverage.ending.as_ref().is_some_and(|ending| !ending.ours);
        let no_faults = (is_foreign && run.coverage.faults.is_empty()).then_some("no fault was injected");
        add("recovery", late.chain(silent).map(|why| anomaly(NOT_RECOVERED, why)).collect(), no_faults);
        let crashes = run.crashed.iter().map(|crash| anomaly(NODE_CRASHED, crash_sentence(crash)));
        let unwatched = self.run_notes.iter().find(|note| note.kind == NoteKind::NodesNotWatched);
        add("crashes", crashes.collect(), unwatched.map(|note| note.text.as_str()));
        reports
    }

    /// Everything that a person should know that is no failure.
    pub(super) fn notes(&self) -> Vec<Note> {
        let of_run = self.run_notes.iter().filter(|note| note.kind != NoteKind::NodesNotWatched);
        let mut notes: Vec<Note> = of_run.chain(self.evaluation.notes()).cloned().collect();
        let reports = &self.evaluation.reports;
        let mut of_history = reports.iter().filter(|(name, _)| *name != figures::CHECK).peekable();
        let is_idle = of_history.peek().is_some() && of_history.all(|(_, report)| report.unchecked.is_some());
        if is_idle && self.stats.ok > 0 && self.evaluation.vacuity().is_none() {
            notes.push(Note::new(NoteKind::BlindSpot, "no check had anything to examine"));
        }
        let run = self.run.as_ref();
        let cut = run.and_then(|run| run.coverage.cost_of_cut());
        let few = run.and_then(RunEnd::last_answers).filter(|ending| !ending.is_open());
        let remarks = cut.into_iter().chain(few.and_then(Ending::sentence));
        let remarks = remarks.chain(reports.values().filter_map(known::facets));
        notes.extend(remarks.chain(reports.values().filter_map(known::ignores_conditions)).map(Note::remark));
        notes
    }
}

fn report_of(name: &str, result: CheckResult) -> Report {
    let mut report = Report::from(result);
    report.findings.iter_mut().for_each(|finding| name.clone_into(&mut finding.check));
    report
}

fn miss_sentence(miss: &RecoveryMiss) -> String {
    let RecoveryMiss { healed_ns, allowed_ns, node, partition, asked, recovered_ns } = miss;
    let served = if asked == "write" { "acknowledged" } else { "served" };
    let outcome = match recovered_ns {
        Some(at) => format!("{served} its first {asked} only {}", seconds(at.saturating_sub(*healed_ns))),
        None => format!("{served} no {asked} within {}", seconds(*allowed_ns)),
    };
    let who = if partition == WHOLE { node.clone() } else { format!("partition {partition}, via {node},") };
    format!("{who} {outcome} after the heal at {}", seconds(*healed_ns))
}

fn crash_sentence(crash: &Crash) -> String {
    format!("{} crashed at {}: {}", crash.node, seconds(crash.at_ns), crash.reason)
}
