//! Finds where and why a run failed: in its JUnit file, or else in the output that a clean run did not have.
//!
//! Messages and frames are found by the conventions of common runtimes. They only inform the reader, and decide nothing.

mod frames;
mod messages;
#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::path::Path;
use std::time::SystemTime;

use growler_results::internal::{AppFailure, CommandResult, FailedTest, failed_tests};

use self::frames::{Frame, stack};
use self::messages::{ends_section, error_message, final_lines, first_lines, heading};
use crate::spec::{Secrets, redacted};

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
    /// Adds the failed tests and the failures to the result of a run that began at `since`. An error says why the JUnit
    /// file could not be read; the failures then come from the output.
    pub(super) fn explain(
        &mut self,
        result: &mut CommandResult,
        output: &str,
        junit: Option<&Path>,
        since: SystemTime,
        secrets: &Secrets,
    ) -> Result<(), String> {
        let junit = junit.filter(|_| result.exit_code.is_some());
        let read = junit.map_or(Ok(Vec::new()), |path| failed_tests(path, since));
        let tests = read.as_deref().unwrap_or_default();
        result.failed_tests = tests.iter().map(|test| secrets.redact(&test.name)).collect();

        if result.exit_code == Some(0) {
            self.clean_lines.get_or_insert_with(|| patterns(output, secrets));
            return read.map(drop);
        }

        result.failures = tests.iter().take(FAILURES_MAX).map(|test| from_junit(test, secrets)).collect();
        result.failures.retain(has_details);
        if result.failures.iter().all(|failure| failure.frames.is_empty()) {
            result.failures.extend(from_output(&self.new_lines(output, secrets)));
        }
        read.map(drop)
    }

    fn new_lines(&self, output: &str, secrets: &Secrets) -> Vec<String> {
        let mut lines = trace_lines(output, secrets);
        if let Some(clean) = &self.clean_lines {
            lines.retain(|line| !clean.contains(&pattern(line)));
        }
        lines
    }
}

/// The last lines of the output, without colours and secrets.
pub(super) fn last_lines(output: &str, secrets: &Secrets) -> Vec<String> {
    let output = secrets.redact(output);
    let lines: Vec<&str> = output.trim_end().lines().collect();
    lines[lines.len().saturating_sub(OUTPUT_LINES)..].iter().map(|line| plain(line, secrets)).collect()
}

/// A line without colours and secrets. A progress bar keeps its last state.
fn plain(line: &str, secrets: &Secrets) -> String {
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

fn from_junit(test: &FailedTest, secrets: &Secrets) -> AppFailure {
    let mut failure = from_section(&secrets.redact(&test.name), &trace_lines(&test.trace, secrets));

    // Go's converters write "Failed" for every test.
    let message = first_lines(&trace_lines(&test.message, secrets));
    if !message.is_empty() && message != ["Failed"] {
        failure.message = message;
    }
    failure
}

/// The failure in the lines that are about one test.
fn from_section(test: &str, lines: &[String]) -> AppFailure {
    AppFailure {
        test: Some(test.to_owned()),
        message: error_message(lines).unwrap_or_else(|| first_lines(lines)),
        frames: stack(lines),
    }
}

/// A failure for each test that has a heading and a stack, or else one for all the lines.
fn from_output(lines: &[String]) -> Vec<AppFailure> {
    let mut failures = Vec::new();
    for section in lines.chunk_by(|_, next| heading(next).is_none() && !ends_section(next)) {
        let Some(test) = heading(&section[0]) else { continue };
        let failure = from_section(test, &section[1..]);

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
