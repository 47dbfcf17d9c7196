//! The checks of a run itself, as opposed to its history: `recovery`, `crashes`, the placement of replicas, and the figures.

use growler_checker::Evaluation;
use growler_checker::anomaly::{NODE_CRASHED, NOT_RECOVERED};
use growler_checker::evaluation::with_run;
use growler_checker::finding::facts::run::RunFacts;
use growler_checker::finding::{Finding, NoteKind};
use growler_checker::verdict::{Report, Validity};

use super::Checked;
use crate::analysis::objective::Assessment;
use crate::baseline::Gate;
use crate::files::contents::RecordedRun;
use crate::text::words::seconds;
use crate::verdict::findings::{run_finding, run_report};
use crate::verdict::service::{RecoveryCheck, ServiceVerdict};
use crate::verdict::{Crash, Ending, Reason, RunEnd, Verdict};

/// What became of a run's nodes. For a history without a run, it is empty.
#[derive(Debug, Default)]
pub(super) struct RunChecks {
    pub(super) service: ServiceVerdict,
    recovery: RecoveryCheck,
    /// Whether a crash would pass.
    pub(super) permits_crashes: bool,
}

impl RunChecks {
    pub(super) fn of(checked: &Checked, run: Option<&RecordedRun>, baseline: Option<&Gate>) -> Self {
        let Some(RecordedRun { test, end, .. }) = run else { return Self::default() };
        let permits =
            |name| baseline.is_some_and(|gate| gate.accepts(name)) || checked.expectations.permit(name);
        let service = ServiceVerdict::of(test, end);
        let recovery = service.recovery(end, checked.outcomes.unserved_final_reads(), permits(NOT_RECOVERED));
        Self { service, recovery, permits_crashes: permits(NODE_CRASHED) }
    }

    /// Why `recovery` and `crashes` leave the verdict undecided.
    pub(super) fn undecided(&self) -> impl Iterator<Item = Reason> {
        let recovery = self.recovery.undecided.iter().map(|(verdict, why)| (*verdict, "recovery", why));
        let restarts = self.service.unknown_restarts.iter().filter(|_| !self.permits_crashes);
        let all = recovery.chain(restarts.map(|why| (Verdict::Unknown, "crashes", why)));
        all.map(|(verdict, check, why)| {
            Reason::new(verdict, format!("the check {check} is undecided: {why}"))
        })
    }

    /// The evaluation of the history, extended with the coverage of the final reads and the checks of the run. Results that a
    /// failed heal or a hidden replica can explain are then discounted. A run without operations shows only `recovery` and
    /// `crashes`, and only if they have findings.
    pub(super) fn extend(
        &self,
        checked: &Checked,
        assessment: &Assessment,
        run: Option<&RecordedRun>,
    ) -> Evaluation {
        let counts = checked.outcomes.counts();
        let final_reads = run.map(|RecordedRun { end, .. }| {
            let ending = end.coverage.ending.as_ref().filter(|_| !end.has(Verdict::Interrupted));
            ending.map(Ending::coverage).unwrap_or_default()
        });
        let mut evaluation = with_run(checked.evaluation.clone(), counts.ok, final_reads);
        assessment.add_to(&mut evaluation, &checked.expectations, checked.outcomes.unserved());
        let Some(run) = run else { return evaluation };

        if let Some(placement) = &run.test.placement {
            let (name, report) = placement.report();
            let excuse = self.service.shortage().filter(|_| !report.findings.is_empty());
            evaluation.add_report(name, excuse.map_or(report, Report::undecided));
        }
        if counts.ops == 0 {
            evaluation.reports.clear();
        }
        for (name, report) in self.of_nodes(run) {
            // The first workload of a run reports the crashes.
            let is_own = name != "crashes" || run.test.chosen.is_none();
            if is_own && (counts.ops > 0 || !report.findings.is_empty()) {
                evaluation.add_report(name, report);
            }
        }
        self.service.excuse_history(&mut evaluation);
        self.service.doubt_convergence(&mut evaluation);
        evaluation
    }

    fn of_nodes(&self, RecordedRun { test, end, .. }: &RecordedRun) -> [(&'static str, Report); 2] {
        let report = |findings: Vec<Finding>, unchecked: Option<&str>| {
            let report = run_report(findings);
            Report {
                unchecked: unchecked.filter(|_| report.valid == Validity::Valid).map(str::to_owned),
                ..report
            }
        };
        let unwatched = test.notes.iter().find(|note| note.kind == NoteKind::NodesNotWatched);
        let unrecorded = (*end == RunEnd::unrecorded()).then_some("the run has no recorded end");

        let undecided = self.recovery.undecided.as_ref().map(|_| "it is undecided");
        // A run without faults tests recovery only on growler's own nodes, where failed final reads count as not recovered.
        let is_foreign = end.coverage.ending.as_ref().map_or(unwatched.is_some(), |ending| !ending.ours);
        // Only the first workload of a run has the record of its faults.
        let why = if test.chosen.is_some() {
            "it is left to the run's first workload"
        } else {
            "no fault was injected"
        };
        let no_faults = (is_foreign && end.coverage.faults.is_empty()).then_some(why);
        let cut_short = end.is_cut_short().then_some("the run was cut short, or its environment failed");
        let recovery =
            report(self.recovery.findings.clone(), undecided.or(unrecorded).or(no_faults).or(cut_short));

        let undecided = (!self.service.unknown_restarts.is_empty()).then_some("it is undecided");
        let unchecked = undecided.or(unwatched.map(|note| note.text.as_str())).or(unrecorded);
        [("recovery", recovery), ("crashes", report(end.crashed.iter().map(crash).collect(), unchecked))]
    }
}

fn crash(crash: &Crash) -> Finding {
    let Crash { node, at_ns, reason } = crash.clone();
    let sentence = format!("{node} crashed at {}: {reason}", seconds(at_ns));
    run_finding(NODE_CRASHED, RunFacts::Crash { node, at_ns, reason }, sentence)
}
