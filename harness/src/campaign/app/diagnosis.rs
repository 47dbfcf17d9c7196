//! Finds where and why a run failed: in its JUnit file, or else in the output that a clean run did not have.
//!
//! Messages and frames are found by the conventions of common runtimes. They only inform the reader, and decide nothing.

mod frames;
mod messages;
#[cfg(test)]
mod tests;

use std::collections::HashSet;

use growler_results::files::app::{AppFailure, CommandResult, ReportedTest, TestOutcome};
use growler_results::text::redaction::known::masked_name;

use self::frames::{Frame, stack};
use self::messages::{ends_section, error_message, final_lines, first_lines, heading};
use super::redaction::Secrets;
use super::test_report::{TestName, TestReport};
use crate::spec::redacted;

/// What is kept of the output.
const OUTPUT_LINES: usize = 100;
const LINE_CHARS: usize = 500;

/// More failed tests than this are only named.
const FAILURES_MAX: usize = 20;

#[derive(Default)]
pub(super) struct Diagnosis {
    /// The [`pattern`] of each line in the first run that passed.
    clean_lines: Option<HashSet<String>>,
}

impl Diagnosis {
    /// Adds the failed tests and the failures to the result of a run. Without a stack in the report, they come from the output.
    pub(super) fn explain(
        &mut self,
        result: &mut CommandResult,
        output: &str,
        report: &TestReport,
        secrets: &Secrets,
    ) {
        if result.exit_code == Some(0) {
            self.clean_lines.get_or_insert_with(|| patterns(output, secrets));
            return;
        }

        list_failures(result, report.failed.values());
        if result.failures.iter().all(|failure| failure.frames.is_empty()) {
            result.failures.extend(from_output(&self.new_lines(output, secrets)));
        }
    }

    fn new_lines(&self, output: &str, secrets: &Secrets) -> Vec<String> {
        let mut lines = trace_lines(output, secrets);
        if let Some(clean) = &self.clean_lines {
            lines.retain(|line| !clean.contains(&pattern(line)));
        }
        lines
    }
}

/// Replaces the failed tests of a result.
pub(super) fn list_failures<'f>(
    result: &mut CommandResult,
    failures: impl Iterator<Item = &'f AppFailure> + Clone,
) {
    result.failed_tests = failures.clone().filter_map(|failure| failure.test.clone()).collect();
    result.failures = failures.take(FAILURES_MAX).filter(|failure| has_details(failure)).cloned().collect();
}

/// The tests of a run, without secrets. The exit status decides: none has failed unless the command has.
pub(super) fn test_report(tests: &[ReportedTest], has_failed: bool, secrets: &Secrets) -> TestReport {
    let mut report = TestReport::default();
    for (test, TestName { full, short }) in tests.iter().zip(TestName::of_all(tests)) {
        let name = TestName { full: masked_name(&full).into(), short: masked_name(&short).into() };
        match &test.outcome {
            TestOutcome::Failed { message, trace } if has_failed => {
                report.failure_order.push(name.clone());
                report.failed.entry(name).or_insert_with(|| from_junit(message, trace, secrets));
            }
            TestOutcome::Passed | TestOutcome::Failed { .. } => drop(report.passed.insert(name)),
            TestOutcome::Skipped => drop(report.skipped.insert(name)),
        }
    }

    report.passed.retain(|name| !report.failed.contains_key(name));
    report.label_failures();
    report
}

/// The line of the application at which a result's first test failed.
pub(super) fn line_of_failure(result: &CommandResult) -> Option<&String> {
    let innermost = result.failures.iter().find_map(|failure| failure.frames.first())?;
    Frame::parse(innermost).filter(|frame| !frame.is_in_library()).map(|_| innermost)
}

/// The last lines of the output, without colours and secrets.
pub(super) fn last_lines(output: &str, secrets: &Secrets) -> Vec<String> {
    let output = secrets.redact(output);
    let lines: Vec<&str> = output.trim_end().lines().collect();
    lines[lines.len().saturating_sub(OUTPUT_LINES)..].iter().map(|line| plain(line, secrets)).collect()
}

/// A line without colours and secrets. A progress bar keeps its last state.
pub(super) fn plain(line: &str, secrets: &Secrets) -> String {
    let last = line.trim_end().rsplit('\r').next().unwrap_or_default();
    let text = anstream::adapter::strip_str(last).to_string().replace('\t', "    ");
    redacted(&secrets.redact(&text)).chars().take(LINE_CHARS).collect()
}

/// The [`plain`] lines that are not blank, with paths relative to the working directory.
fn trace_lines(text: &str, secrets: &Secrets) -> Vec<String> {
    let directory = std::env::current_dir().unwrap_or_default();
    let prefix = format!("{}/", directory.display());
    let text = secrets.redact(text);
    let lines = text.lines().map(|line| plain(line, secrets)).filter(|line| !line.trim().is_empty());
    lines.map(|line| without_directory(&line.replace("file://", ""), &prefix)).collect()
}

/// Removes a directory, which ends in a slash, from the first path that begins with it.
fn without_directory(line: &str, directory: &str) -> String {
    match line.split_once(directory) {
        Some((before, after))
            if directory != "/" && (before.is_empty() || before.ends_with([' ', '(', '"', '\''])) =>
        {
            format!("{before}{after}")
        }
        _ => line.to_owned(),
    }
}

fn patterns(output: &str, secrets: &Secrets) -> HashSet<String> {
    trace_lines(output, secrets).iter().map(|line| pattern(line)).collect()
}

/// A line without the words that hold digits, since times and IDs differ in each run. A frame keeps its line number.
fn pattern(line: &str) -> String {
    let words = line.split_whitespace().filter(|word| !word.contains(|c: char| c.is_ascii_digit()));
    let frame = Frame::parse(line).map(|frame| frame.to_string());
    words.chain(frame.as_deref()).collect::<Vec<_>>().join(" ")
}

fn has_details(failure: &AppFailure) -> bool {
    !failure.message.is_empty() || !failure.frames.is_empty()
}

fn from_junit(message: &str, trace: &str, secrets: &Secrets) -> AppFailure {
    let mut failure = from_section(None, &trace_lines(trace, secrets));

    // Go's converters write "Failed" for every test.
    let message = first_lines(&trace_lines(message, secrets));
    if !message.is_empty() && message != ["Failed"] {
        failure.message = message;
    }
    failure
}

/// The failure in the lines that are about one test.
fn from_section(test: Option<&str>, lines: &[String]) -> AppFailure {
    AppFailure {
        test: test.map(str::to_owned),
        message: error_message(lines).unwrap_or_else(|| first_lines(lines)),
        frames: stack(lines),
    }
}

/// A failure for each test that has a heading and a stack, or else one for all the lines.
fn from_output(lines: &[String]) -> Vec<AppFailure> {
    let mut failures = Vec::new();
    for section in lines.chunk_by(|_, next| heading(next).is_none() && !ends_section(next)) {
        let Some(test) = heading(&section[0]) else { continue };
        let failure = from_section(Some(test), &section[1..]);

        // Jest repeats the failures in its summary.
        if !failure.frames.is_empty() && !failures.contains(&failure) && failures.len() < FAILURES_MAX {
            failures.push(failure);
        }
    }

    if failures.is_empty() {
        let message = error_message(lines).unwrap_or_else(|| final_lines(lines));
        failures.extend(Some(AppFailure { test: None, message, frames: stack(lines) }).filter(has_details));
    }
    failures
}
