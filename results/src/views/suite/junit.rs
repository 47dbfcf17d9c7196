//! A suite as JUnit XML, with one case for each run.
//!
//! A run that does not count as a pass fails its case: a `failure` for a violation, and otherwise an `error` whose type is
//! the verdict. A run that never started is skipped, and a case for the suite itself then fails, so the file never looks
//! better than the exit code. A run that is only measured passes, and its output lists what was found.

use std::time::Duration;

use quick_junit::{NonSuccessKind, Property, TestCase, TestCaseStatus, TestSuite};

use super::runs::SuiteRuns;
use crate::files::contents::ReportError;
use crate::files::suite::{Row, Run, SuiteFile};
use crate::files::test_file::rerun_line;
use crate::text::escape::xml_text;
use crate::text::visible::visible;
use crate::text::words::counted;
use crate::verdict::Verdict;
use crate::views::render::junit::{class_name, finding_lines, skipped, text, verdict_status, xml};
use crate::views::summary::data::Summary;

/// The most notes of a row that each of its cases repeats. Every seed may add notes, so only the first case has all.
const REPEATED_NOTES_MAX: usize = 20;

/// Renders the JUnit file from `suite.json` alone, without the runs' findings. Characters that are invalid in XML are
/// escaped.
///
/// # Errors
/// [`ReportError::Render`] on a defect of the XML writer.
pub fn render(suite: &SuiteFile) -> Result<String, ReportError> {
    let runs = SuiteRuns::default();
    Summary::of_suite(suite, &runs).suite_junit(suite, &runs)
}

impl Summary {
    /// The JUnit file of the suite or the audit that this summarizes.
    ///
    /// # Errors
    /// [`ReportError::Render`] on a defect of the XML writer.
    pub fn suite_junit(&self, suite: &SuiteFile, runs: &SuiteRuns) -> Result<String, ReportError> {
        xml("growler suite", cases(suite, runs, self), self)
    }
}

fn cases(suite: &SuiteFile, runs: &SuiteRuns, summary: &Summary) -> TestSuite {
    let mut cases = TestSuite::new(xml_text(&suite.title()));
    let verdict = suite.verdict.map_or("none", Verdict::name);
    for (name, value) in [("verdict", verdict), ("again", rerun_line(&suite.command).as_str())] {
        cases.add_property(Property::new(name, visible(value).as_ref()));
    }
    // A stored audit may mark a finding as known although its run does not.
    let fails_command = |kind: &str| summary.failing().any(|finding| finding.kind == kind);
    for row in &suite.rows {
        let mut notes = suite.notes_of(row);
        // The last notes are the commands that rerun a case, which every failing case needs.
        let reruns_start = notes.len() - suite.baselines.reruns(&row.name).len();
        for (position, run) in row.runs.iter().enumerate() {
            let failing = runs.failing(row, run);
            let mut case = case(suite, row, run, &notes);
            if position == 0 && reruns_start > REPEATED_NOTES_MAX {
                let more = counted(reruns_start - REPEATED_NOTES_MAX, "more note");
                let pointer = format!("… and {more} in the case of seed {}", run.seed);
                notes.splice(REPEATED_NOTES_MAX..reruns_start, [pointer]);
            }
            if let Some(first) = failing.iter().find(|finding| fails_command(&finding.kind)) {
                case.status.set_message(visible(&first.heading()).as_ref());
            }

            let findings = finding_lines(failing.into_iter());
            if !findings.is_empty() {
                case.set_system_out(text(&findings));
            }
            cases.add_test_case(case);
        }
    }
    let of_runs = suite.runs().filter_map(|run| run.counts_as).fold(Verdict::Pass, Verdict::combine);
    if !suite.merge_problems().is_empty() {
        cases.add_test_case(whole(suite, Verdict::Environment, &suite.merge_problems().join("; ")));
    } else if suite.runs().any(|run| run.counts_as.is_none()) {
        cases.add_test_case(whole(suite, Verdict::Interrupted, "not all runs were started"));
    } else if let Some(verdict) = suite.verdict.filter(|verdict| *verdict != of_runs) {
        cases.add_test_case(whole(suite, verdict, suite.reasons.last().map_or("", String::as_str)));
    }
    if let Some(took_ms) = suite.runs().filter_map(|run| run.took_ms).reduce(|sum, took| sum + took) {
        cases.set_time(Duration::from_millis(took_ms));
    }
    cases
}

/// The JUnit case `suite`, an `error` with the type `verdict` and the message `why`, for a suite that fails for a reason
/// other than its runs.
fn whole(suite: &SuiteFile, verdict: Verdict, why: &str) -> TestCase {
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
    status.set_type(verdict.name()).set_message(visible(why).as_ref());
    let mut case = TestCase::new("suite", status);
    case.set_classname(class_name(&suite.name));
    case
}

fn case(suite: &SuiteFile, row: &Row, run: &Run, notes: &[String]) -> TestCase {
    let mut case = TestCase::new(format!("{}, seed {}", visible(&row.name), run.seed), status(run));
    case.set_classname(class_name(&suite.name));
    if let Some(took) = run.took_ms {
        case.set_time(Duration::from_millis(took));
    }
    for (name, value) in [("run", &run.run), ("log", &run.log)] {
        if let Some(value) = value {
            case.add_property(Property::new(name, xml_text(value)));
        }
    }
    let is_excused = run.verdict != run.counts_as && run.counts_as == Some(Verdict::Pass);
    if let (Some(verdict), true) = (run.verdict, is_excused && !run.is_skipped()) {
        let how = if row.judge { "expected" } else { "measured only" };
        case.set_system_out(format!("{how}: {verdict}\n{}", text(&run.reasons)));
    }
    if !notes.is_empty() {
        case.set_system_err(text(notes));
    }
    case
}

fn status(run: &Run) -> TestCaseStatus {
    match run.counts_as {
        _ if run.is_skipped() => skipped(&text(&run.reasons)),
        Some(verdict) => verdict_status(verdict, &run.reasons),
        None => skipped("it was not started"),
    }
}
