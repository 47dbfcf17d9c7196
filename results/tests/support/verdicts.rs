//! Decides verdicts, as the commands do.

use growler_checker::finding::{Facts, Finding};
use growler_checker::history::Event;
use growler_checker::verdict::{Anomaly, Report, Validity};
use growler_results::judge::{Checked, judge_findings};
use growler_results::verdict::outcomes::Outcomes;
use growler_results::verdict::{Results, RunEnd};
use growler_results::{RecordedRun, TestFile};

/// A history without operations, of which these checks reported.
pub(crate) fn checked(reports: impl IntoIterator<Item = (String, Report)>) -> Checked {
    let mut checked = Checked::default();
    for (check, report) in reports {
        checked.evaluation.add_report(&check, report);
    }
    checked
}

/// An invalid report whose findings have no facts.
pub(crate) fn invalid(anomalies: Vec<Anomaly>) -> Report {
    let findings = anomalies.into_iter().map(|anomaly| Finding::of(anomaly, Facts::Unstated)).collect();
    Report { valid: Validity::Invalid, findings, ..Report::valid() }
}

/// The report as a file without `findings` stores it.
pub(crate) fn without_facts(mut report: Report) -> Report {
    for finding in &mut report.findings {
        let general_names = finding.general_names.iter().take(1).cloned().collect();
        *finding = Finding::of(finding.anomaly.clone(), Facts::Unstated);
        finding.general_names = general_names;
    }
    report
}

pub(crate) fn outcomes(events: &[Event]) -> Outcomes {
    let mut outcomes = Outcomes::default();
    outcomes.add(events, |_, _| false);
    outcomes
}

/// The results of a history without a run.
pub(crate) fn results_of(checked: &Checked) -> Results {
    judge_findings(checked, None).results(None)
}

pub(crate) fn results_of_run(checked: &Checked, test: &TestFile, end: RunEnd) -> Results {
    let run = RecordedRun { test: test.clone(), end, ..RecordedRun::default() };
    judge_findings(checked, Some(&run)).results(Some(&run))
}
