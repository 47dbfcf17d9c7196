//! The verdict as JUnit XML, for CI systems.
//!
//! The run is a test suite, and each check is a case. A violation is a `failure`. Any other verdict but a pass is an `error`
//! whose type is the verdict. A check that did not run is `skipped`. Every verdict but a pass fails at least one case, so
//! the file never looks better than the exit code. Messages contain keys and values, so each line passes through
//! [`visible()`].

use std::time::Duration;

use growler_checker::anomaly::SLO_MISSED;
use growler_checker::evaluation::is_violation;
use growler_checker::verdict::{Report, Validity};
use quick_junit::{NonSuccessKind, Property, TestCase, TestCaseStatus, TestSuite};

use crate::baseline::{Changes, Digest, rerun_note};
use crate::files::contents::{Contents, ReportError, results_of};
use crate::files::former_names::recorded_expectations;
use crate::files::run::RunFolder;
use crate::files::test_file::TestFile;
use crate::text::escape::xml_text;
use crate::text::visible::visible;
use crate::verdict::figures::{CHECK, Evaluation, Status};
use crate::verdict::{Companion, Expectations, Results, Verdict};
use crate::views::summary::data::Summary;
use crate::views::summary::diagnostic::Diagnostic;
use crate::views::summary::text::{Layout, WIDTH};

/// The most findings that one case shows in full.
const DETAILED_MAX: usize = 10;

/// Writes `junit.xml` from `results.json` and `test.json`.
///
/// # Errors
/// [`ReportError`] when there is no verdict, or a file cannot be read or written.
pub fn write(run: &RunFolder) -> Result<(), ReportError> {
    let results = results_of(run)?;
    let test = run.read_json(&run.test_json())?.unwrap_or_default();
    write_from(run, &results, &test, &Summary::of_run(run.path(), &results))
}

/// Writes the run's `junit.xml` like [`write()`], from files that were already read.
pub(crate) fn write_from(
    run: &RunFolder,
    results: &Results,
    test: &TestFile,
    summary: &Summary,
) -> Result<(), ReportError> {
    let xml = render_from(results, test, summary)?;
    Ok(run.write_bytes(&run.junit_xml(), xml.as_bytes())?)
}

/// Returns the text of `junit.xml` for these results. Characters that are invalid in XML are escaped.
///
/// # Errors
/// [`ReportError::Render`] on a defect of the XML writer.
pub fn render(results: &Results, test: &TestFile) -> Result<String, ReportError> {
    let contents =
        Contents { test: Some(test.clone()), results: Some(results.clone()), ..Contents::default() };
    let folder = results.run.as_deref().unwrap_or_default();
    render_from(results, test, &Summary::of_contents(&contents, folder.as_ref()))
}

fn render_from(results: &Results, test: &TestFile, summary: &Summary) -> Result<String, ReportError> {
    let subject = if test.workload.is_empty() { "history" } else { &test.workload };
    let mut suite = TestSuite::new(xml_text(if test.name.is_empty() { subject } else { &test.name }));
    for (name, value) in properties(results, test) {
        suite.add_property(Property::new(name, visible(&value).as_ref()));
    }

    let expectations = recorded_expectations(test, results);
    let all = Vec::from_iter(results.of_each_workload().filter_map(|one| one.baseline.as_ref()));
    let mut checks = Vec::from_iter(baseline_case(results, subject, &all));
    checks.extend(check_cases(results, summary, (subject, None), &expectations));
    for Companion { workload, results, .. } in results.companions.iter().filter(|one| one.counts) {
        checks.extend(baseline_case(results, workload, &all));
        checks.extend(check_cases(results, summary, (workload, Some(workload)), &expectations));
    }
    let objectives: Vec<_> =
        results.objectives.iter().map(|one| objective_case(one, subject, &expectations)).collect();
    let has_failure = checks.iter().any(|case| problem(case).is_some())
        || objectives.iter().any(|case| problem(case) == Some(NonSuccessKind::Failure));
    suite.add_test_cases(checks.into_iter().chain(objectives));

    let mut whole = new_case("run", subject, whole_status(results, has_failure));
    if let Some(end_ns) = test.timings.phases.iter().map(|phase| phase.end_ns).max() {
        whole.set_time(Duration::from_nanos(end_ns));
        suite.set_time(Duration::from_nanos(end_ns));
    }
    suite.add_test_case(whole);
    if !test.timings.started.is_empty() {
        suite.extra.insert("timestamp".into(), xml_text(&test.timings.started));
    }

    xml("growler", suite, summary)
}

fn new_case(name: &str, subject: &str, status: TestCaseStatus) -> TestCase {
    let mut case = TestCase::new(xml_text(&format!("{} × {subject}", visible(name))), status);
    case.set_classname(class_name(subject));
    case
}

/// The JUnit class name, `growler.<subject>`. The subject is redacted before it is joined, because a secret that is a
/// plain word would not be recognized after the dot.
pub(crate) fn class_name(subject: &str) -> String {
    format!("growler.{}", visible(subject))
}

fn problem(case: &TestCase) -> Option<NonSuccessKind> {
    match case.status {
        TestCaseStatus::NonSuccess { kind, .. } => Some(kind),
        _ => None,
    }
}

/// A test case `<check> × <subject>` for each check, where `subject` is the workload's name. The check of the service-level
/// objectives is left out, because each objective gets its own case.
fn check_cases(
    results: &Results,
    summary: &Summary,
    (subject, companion): (&str, Option<&str>),
    expectations: &Expectations,
) -> Vec<TestCase> {
    let cut_short = results.applies(Verdict::Interrupted);
    let mut cases = Vec::new();
    for (name, check) in results.checks.iter().filter(|(name, _)| *name != CHECK) {
        let mut findings = diagnostics(summary, check);
        findings.retain(|finding| finding.workload.as_deref() == companion);
        let status = match not_done(name, check, cut_short) {
            Some(why) => skipped(why),
            None => status(check, expectations, &findings),
        };

        let mut case = new_case(name, subject, status);
        if check.valid == Validity::Invalid && matches!(case.status, TestCaseStatus::Success { .. }) {
            case.set_system_out(format!(
                "allowed or expected:\n{}",
                text(&finding_lines(findings.into_iter()))
            ));
        }
        cases.push(case);
    }
    cases
}

fn objective_case(evaluation: &Evaluation, subject: &str, expectations: &Expectations) -> TestCase {
    let mut case = new_case(&evaluation.objective, subject, objective_status(evaluation, expectations));
    case.set_system_out(format!("{}: {}", evaluation.status.name(), visible(&evaluation.explanation)));
    case
}

/// The test case `baseline`, if the run has a baseline. It fails if the run is worse than the baseline and its verdict
/// is a violation. `all` are the changes of every workload.
fn baseline_case(results: &Results, subject: &str, all: &[&Changes]) -> Option<TestCase> {
    let changes = results.baseline.as_ref()?;
    let digest = Digest::of_part(results.baseline.as_slice(), all)?;
    let mut lines = digest.lines();
    lines.extend(results.rerun.as_deref().map(rerun_note));

    let mut case = new_case("baseline", subject, TestCaseStatus::success());
    if changes.is_worse() && results.verdict == Verdict::Violation {
        case.status = failed(NonSuccessKind::Failure, "new", &digest.headline, &lines);
    } else {
        case.set_system_out(text(&lines));
    }
    Some(case)
}

/// The XML of a JUnit report called `name` that contains only `suite`. The summary's scope becomes properties of the suite,
/// and the verdict and the summary's text become its `system-out`.
pub(crate) fn xml(name: &str, mut suite: TestSuite, summary: &Summary) -> Result<String, ReportError> {
    for fact in &summary.scope {
        suite.add_property(Property::new(xml_text(&fact.label), visible(&fact.text).as_ref()));
    }
    let verdict = format!("verdict: {}", summary.verdict.map_or("none", Verdict::name));
    suite.set_system_out(text(&[vec![verdict], summary.lines(Layout::default())].concat()));

    let mut report = quick_junit::Report::new(name);
    report.add_test_suite(suite);
    report.to_string().map_err(|e| ReportError::Render { what: "junit.xml", reason: e.to_string() })
}

fn properties(results: &Results, test: &TestFile) -> Vec<(&'static str, String)> {
    let mut properties = vec![("verdict", results.verdict.to_string())];
    if let Some(seed) = results.seed {
        properties.push(("seed", seed.to_string()));
    }
    if let Some(run) = &results.run {
        properties.push(("plan", format!("{run}/plan.json")));
        properties.push(("report", format!("{run}/index.html")));
        properties.push(("again", test.command_line()));
    }
    properties.extend(results.notes.iter().map(|note| ("note", note.to_string())));
    properties
}

/// Why a check is reported as skipped, if it is. `cut_short` says whether the run was interrupted.
fn not_done<'c>(name: &str, check: &'c Report, cut_short: bool) -> Option<&'c str> {
    match (name, check.valid) {
        ("recovery", Validity::Valid) if cut_short => {
            Some("the run was cut short before the last heal was measured")
        }
        (_, Validity::Unknown) if cut_short => Some("the run was cut short before it was checked"),
        _ => check.unchecked.as_deref(),
    }
}

pub(crate) fn skipped(why: &str) -> TestCaseStatus {
    let mut status = TestCaseStatus::skipped();
    status.set_message(xml_text(why));
    status
}

/// The status of a check's test case: a `failure` for an anomaly that is not allowed, an `error` if the check or one of
/// its findings is undecided, and otherwise a success.
fn status(check: &Report, expectations: &Expectations, diagnostics: &[&Diagnostic]) -> TestCaseStatus {
    let forbidden = check.findings.iter().filter(|finding| !expectations.permit_finding(finding));
    let permits = |anomaly: &str| expectations.permit(anomaly);
    let (proven, unproven): (Vec<_>, Vec<_>) = forbidden.partition(|finding| is_violation(finding, &permits));
    let findings = &finding_lines(diagnostics.iter().copied());
    let undecided: Vec<_> = check.why_undecided().map(str::to_owned).collect();
    match check.valid {
        Validity::Invalid if !proven.is_empty() || check.findings.is_empty() => {
            let first = diagnostics.first();
            let kind = first.map_or("violation", |first| &first.kind);
            let message = first.map_or("the check failed", |first| &first.explanation);
            failed(NonSuccessKind::Failure, kind, message, findings)
        }
        _ if !unproven.is_empty() => failed(
            NonSuccessKind::Error,
            "unknown",
            "a finding may be a case of an allowed anomaly",
            findings,
        ),
        _ if !undecided.is_empty() || check.valid == Validity::Unknown => {
            failed(NonSuccessKind::Error, "unknown", "the check could not decide", &undecided)
        }
        _ => TestCaseStatus::success(),
    }
}

fn objective_status(evaluation: &Evaluation, expectations: &Expectations) -> TestCaseStatus {
    let (kind, name) = match evaluation.status {
        Status::Missed if !expectations.permit(SLO_MISSED) => (NonSuccessKind::Failure, SLO_MISSED),
        Status::Undecided => (NonSuccessKind::Error, Verdict::Vacuous.name()),
        Status::Met | Status::Missed => return TestCaseStatus::success(),
    };
    failed(kind, name, &evaluation.explanation, std::slice::from_ref(&evaluation.explanation))
}

/// The status of the test case `run`. It fails unless the verdict is a pass, or a violation that another case already
/// reports (`is_reported`).
fn whole_status(results: &Results, is_reported: bool) -> TestCaseStatus {
    if results.verdict == Verdict::Violation && is_reported {
        return TestCaseStatus::success();
    }
    verdict_status(results.verdict, &results.reason_texts())
}

/// The status of a test case for a verdict: a success for a pass, a `failure` for a violation, and otherwise an `error`. The
/// first of `reasons` is its message, and all are its description.
pub(crate) fn verdict_status(verdict: Verdict, reasons: &[String]) -> TestCaseStatus {
    let kind = match verdict {
        Verdict::Pass => return TestCaseStatus::success(),
        Verdict::Violation => NonSuccessKind::Failure,
        _ => NonSuccessKind::Error,
    };
    failed(kind, verdict.name(), reasons.first().map_or("", String::as_str), reasons)
}

/// The status of a case that is a `failure` or an `error`, with this `type` and `message`, and `lines` as its description.
pub(crate) fn failed(
    kind: NonSuccessKind,
    type_name: &str,
    message: &str,
    lines: &[String],
) -> TestCaseStatus {
    let mut status = TestCaseStatus::non_success(kind);
    status.set_type(xml_text(type_name)).set_message(visible(message).as_ref()).set_description(text(lines));
    status
}

/// Redacts and escapes lines, and joins them with newlines.
pub(crate) fn text(lines: &[String]) -> String {
    lines.iter().map(|line| visible(line)).collect::<Vec<_>>().join("\n")
}

/// The summary's findings whose kinds of anomaly this check reported, in the summary's order.
fn diagnostics<'s>(summary: &'s Summary, check: &Report) -> Vec<&'s Diagnostic> {
    let is_reported = |finding: &&Diagnostic| check.findings.iter().any(|found| found.name() == finding.kind);
    summary.findings.iter().filter(is_reported).collect()
}

/// Describes the first `DETAILED_MAX` findings in full, and the others by their headings.
pub(crate) fn finding_lines<'d>(findings: impl Iterator<Item = &'d Diagnostic>) -> Vec<String> {
    let mut lines = Vec::new();
    for (at, finding) in findings.enumerate() {
        lines.extend(if at < DETAILED_MAX {
            finding.lines(WIDTH, false)
        } else {
            finding.brief_lines(WIDTH)
        });
    }
    lines
}
