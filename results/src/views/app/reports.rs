//! The output directory of `growler app`, with its HTML, JUnit and Markdown reports.
//!
//! A *deviation* is unusual behaviour that DynamoDB's documentation allows and `growler app` injects. A *clean run* has none.

use std::path::{Path, PathBuf};
use std::time::Duration;

use minijinja::value::Serde;
use minijinja::{Value, context};
use quick_junit::{NonSuccessKind, TestCase, TestCaseStatus, TestSuite};

use super::summary::diagnostics;
use crate::files::app::{AppFile, AppFinding, CommandResult, DeviationRecord, FindingStatus, SetAsideTest};
use crate::files::contents::ReportError;
use crate::files::directory::ResultDirectory;
use crate::files::run::{RunError, RunFolder, create_folder, read_json, replace_file};
use crate::text::visible::visible;
use crate::text::words::moment;
use crate::verdict::Verdict;
use crate::views::render::junit;
use crate::views::render::junit::{failed, skipped, verdict_status};
use crate::views::report::{STYLE, render_page};
use crate::views::summary::append_to;
use crate::views::summary::data::Summary;
use crate::views::summary::text::WIDTH;

const TEMPLATES: [(&str, &str); 1] = [("app.html", include_str!("app.html"))];

/// The output directory of one `growler app` test: `<out>/app/<start time>/`.
#[derive(Debug, Clone)]
pub struct AppFolder(PathBuf);

impl AppFolder {
    /// Creates the directory, and points `<out>/latest` at it.
    ///
    /// # Errors
    /// When either cannot be made.
    pub fn create(out: &Path, started: jiff::Timestamp) -> Result<Self, RunError> {
        create_folder(out, "app", started).map(Self)
    }

    /// Opens the test at `path`, which is its directory or one of its files, and reads its `app.json`, with `directory` set to
    /// the current location. Returns `None` if there is no `app.json`.
    ///
    /// # Errors
    /// Those of [`read_json`].
    pub fn open(path: &Path) -> Result<Option<(Self, AppFile)>, RunError> {
        let Some(directory) = ResultDirectory::app(path) else { return Ok(None) };
        let json = directory.join("app.json");
        let file: Option<AppFile> = if json.is_file() { read_json(&json)? } else { None };
        let Some(mut file) = file else { return Ok(None) };

        // The directory may have been moved since the test, so the recorded path is replaced.
        let folder = Self(crate::files::run::real(&directory));
        file.directory = folder.0.display().to_string();
        Ok(Some((folder, file)))
    }

    /// The directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Replaces `app.json`.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn write(&self, file: &AppFile) -> Result<(), RunError> {
        RunFolder::at(self.0.clone()).write_json(&self.0.join("app.json"), file)
    }

    /// Writes `index.html`, and returns its path.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn write_page(&self, file: &AppFile) -> Result<PathBuf, ReportError> {
        self.write_page_from(file, &Summary::of_app(file))
    }

    fn write_page_from(&self, file: &AppFile, summary: &Summary) -> Result<PathBuf, ReportError> {
        let path = self.0.join("index.html");
        replace_file(&path, page(file, summary)?.as_bytes())?;
        Ok(path)
    }

    /// Writes `app.json` and all reports, and appends the Markdown summary to the file `step_summary`.
    ///
    /// A failed write does not prevent the others. Returns all errors.
    #[must_use]
    pub fn publish(&self, file: &AppFile, step_summary: Option<&Path>) -> Vec<ReportError> {
        let summary = Summary::of_app(file);
        let markdown = summary.markdown();
        let write = |name: &str, text: &str| Ok(replace_file(&self.0.join(name), text.as_bytes())?);
        let results = [
            self.write(file).map_err(ReportError::from),
            self.write_page_from(file, &summary).map(drop),
            junit_xml(file, &summary).and_then(|xml| write("junit.xml", &xml)),
            write("summary.md", &markdown),
            append_to(step_summary, &markdown).map_err(ReportError::from),
        ];
        results.into_iter().filter_map(Result::err).collect()
    }
}

/// Renders the JUnit report. It has a test case for each finding, each kind of deviation without a finding and each
/// excluded test, and the case `run` for the overall verdict.
fn junit_xml(file: &AppFile, summary: &Summary) -> Result<String, ReportError> {
    let mut suite = TestSuite::new("app");
    let mut add = |name: &str, status: TestCaseStatus, output: &[String]| {
        let mut case = TestCase::new(visible(name).as_ref(), status);
        case.set_classname("growler.app");
        if !output.is_empty() {
            case.set_system_out(junit::text(output));
        }
        suite.add_test_case(case);
    };
    for ((number, finding), diagnostic) in (1..).zip(&file.findings).zip(diagnostics(file)) {
        let name = format!("{number}. {}", finding.title());
        let lines = diagnostic.body(WIDTH, false);
        let kind = &diagnostic.kind;
        match finding.status {
            _ if finding.allowed => add(&name, TestCaseStatus::success(), &lines),
            FindingStatus::Confirmed => {
                add(&name, failed(NonSuccessKind::Failure, kind, &finding.evidence(), &lines), &[]);
            }
            _ => add(&name, failed(NonSuccessKind::Error, "unknown", &finding.evidence(), &lines), &[]),
        }
    }
    for kind in file.coverage.iter().filter(|kind| kind.set_aside == 0) {
        let is_incomplete = kind.passed == 0 || !kind.untested.is_empty();
        let status = if is_incomplete { skipped(&kind.describe()) } else { TestCaseStatus::success() };
        add(&kind.kind, status, &[vec![kind.describe()], kind.untested_lines()].concat());
    }
    for test in &file.set_aside_tests {
        add(&format!("set aside: {}", test.name), skipped(&test.describe()), &test.failure.message);
    }
    let output = file.clean_run_problem().map(CommandResult::lines).unwrap_or_default();
    // A violation already fails the cases of its findings, so `run` passes.
    let verdict = file.verdict.filter(|&verdict| verdict != Verdict::Violation).unwrap_or(Verdict::Pass);
    add("run", verdict_status(verdict, &[file.reasons.clone(), output].concat()), &file.notes);
    suite.set_time(Duration::from_millis(file.took_ms));
    junit::xml("growler", suite, summary)
}

fn result_context(result: &CommandResult) -> Value {
    context! {
        failures => Value::from(Serde(result.failures.clone())),
        other_tests => result.other_tests(&result.failures),
        has_frames => result.has_frames(),
        rejections => result.rejections.clone(),
        output => result.output.clone(),
    }
}

fn page(file: &AppFile, summary: &Summary) -> Result<String, ReportError> {
    let deviation = |record: &DeviationRecord| {
        let exchanges = record
            .exchanges
            .iter()
            .map(|exchange| Value::from(Serde((exchange.outcome(), exchange.clone()))));
        context! {
            record => Value::from(Serde(record.clone())),
            title => record.title(),
            shape => record.shape_description(),
            next => record.next(),
            // `app.json` is untrusted input, so only AWS's documentation becomes a link.
            is_link => record.source.starts_with("https://docs.aws.amazon.com/"),
            exchanges => exchanges.collect::<Vec<_>>(),
        }
    };
    let finding = |(number, finding): (usize, &AppFinding)| {
        context! {
            number,
            merged => file.merged_lines(number),
            title => finding.title(),
            evidence => finding.evidence(),
            new_tests => finding.new_tests.clone(),
            deviations => finding.described().iter().map(deviation).collect::<Vec<_>>(),
            result => result_context(&finding.result),
            replay => file.replay(number),
        }
    };
    let shown = (1..).zip(&file.findings).filter(|(_, finding)| !file.is_merged(finding));
    let set_aside = |test: &SetAsideTest| Value::from(Serde((test.describe(), test.failure.clone())));
    let coverage = file.coverage.iter();
    let coverage =
        coverage.map(|kind| Value::from(Serde((kind.clone(), kind.describe(), kind.data_remedy()))));
    let page = context! {
        style => Value::from_safe_string(STYLE.to_owned()),
        started => moment(&file.started),
        figures => Value::from(Serde(file.figures())),
        clean_run => file.clean_run_problem().map(result_context),
        findings => shown.map(finding).collect::<Vec<_>>(),
        set_aside => file.set_aside_tests.iter().map(set_aside).collect::<Vec<_>>(),
        coverage => coverage.collect::<Vec<_>>(),
    };
    render_page(&TEMPLATES, summary, page)
}
