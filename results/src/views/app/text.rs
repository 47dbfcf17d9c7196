//! Formats the results of `growler app` as text, for the terminal and all reports.
//!
//! A *deviation* is unusual behaviour that DynamoDB's documentation allows and `growler app` injects. A *clean run* has none.
//! A request's *shape* is the request without its values. A *finding* is a failure of the command under some deviations.

use crate::files::app::{
    AppFailure, AppFile, AppFinding, CommandResult, Coverage, DeviationRecord, ExchangeRecord, FindingStatus,
    SetAsideTest, Tally,
};
use crate::files::test_file::command_line;
use crate::text::words::{clip, counted, duration, join_and};
use crate::verdict::Standing;

/// The most characters that the terminal shows of a request, a response or a line of an error message.
const BODY_CHARS: usize = 240;
/// How many of the last lines of the command's output the terminal shows.
const OUTPUT_LINES: usize = 8;

/// The most failures that the terminal explains.
const FAILURES: usize = 3;
/// The most stack frames that the terminal shows of a failure.
const FRAMES: usize = 5;

/// How many tests or request shapes the terminal lists.
const NAMES: usize = 5;

/// The most deviations of one finding that are described individually.
const DESCRIBED: usize = 4;

/// A label and its text.
pub(super) type Fact = (&'static str, String);

impl ExchangeRecord {
    /// The operation and its result, such as `PutItem again → 400 ConditionalCheckFailedException`.
    pub(super) fn outcome(&self) -> String {
        let status = self.status.map_or("no response".to_owned(), |status| status.to_string());
        let error = self.error.as_ref().map(|error| format!(" {error}")).unwrap_or_default();
        format!("{}{} → {status}{error}", self.operation, if self.retry { " again" } else { "" })
    }
}

impl DeviationRecord {
    /// The kind of deviation and its target, such as `ambiguous-write: PutItem on orders`.
    pub(super) fn title(&self) -> String {
        let tables = self.tables.join(", ");
        if self.is_of_tables() {
            return format!("{}: {tables}", self.kind);
        }
        let on = if tables.is_empty() { "" } else { " on " };
        format!("{}: {}{on}{tables}", self.kind, self.operation)
    }

    /// Whether the deviation affects whole tables, as a late TTL expiry does, rather than single requests.
    fn is_of_tables(&self) -> bool {
        self.shape.is_empty() && self.operation == "UpdateTimeToLive"
    }

    /// Names the request shape and which of its requests deviated. `None` for a deviation of whole tables.
    pub(super) fn shape_description(&self) -> Option<String> {
        if self.is_of_tables() {
            return None;
        }

        let shape = if self.shape.is_empty() { &self.operation } else { &self.shape };
        Some(match &self.scope {
            Some(scope) if scope.numbers.is_empty() => {
                format!("{shape} (each request of this shape that could deviate)")
            }
            Some(scope) => format!("{shape} ({} of this shape deviated)", counted(scope.hits, "request")),
            None => format!("{shape} (request {} of this shape)", self.occurrence),
        })
    }

    /// The requests that followed the deviation, with their results. `None` if no request was recorded, or for a
    /// deviation of whole tables.
    pub(super) fn next(&self) -> Option<String> {
        let next: Vec<_> = self.exchanges.get(1..)?.iter().map(ExchangeRecord::outcome).collect();
        self.shape_description()?;
        Some(if next.is_empty() { "no further request to this table".to_owned() } else { next.join("; ") })
    }

    fn facts(&self) -> Vec<Fact> {
        let first = self.exchanges.first();
        let request = first.map(|first| format!("{} {}", first.operation, clip(&first.request, BODY_CHARS)));
        let response =
            first.filter(|first| first.status == Some(200)).map(|first| clip(&first.response, BODY_CHARS));
        let facts = [
            ("deviation", Some(self.explanation.clone())),
            ("shape", self.shape_description()),
            ("request", request),
            ("response", response),
            ("sent next", self.next()),
            ("rule", Some(self.rule.clone())),
            ("source", Some(self.source.clone())),
            ("remedy", Some(self.remedy.clone())),
        ];
        facts.into_iter().filter_map(|(label, text)| Some((label, text?))).collect()
    }
}

impl AppFailure {
    fn facts(&self) -> Vec<Fact> {
        let test = self.test.iter().map(|test| ("failed", test.clone()));
        let message = self.message.iter().map(|line| ("message", format!("| {}", clip(line, BODY_CHARS))));
        let frames = self.frames.iter().take(FRAMES).map(|frame| ("at", frame.clone()));
        test.chain(message).chain(frames).collect()
    }
}

impl CommandResult {
    /// Every string that came from the command, so that the caller can redact secrets in it.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let failures = self.failures.iter_mut().flat_map(AppFailure::texts_mut);
        self.output.iter_mut().chain(&mut self.failed_tests).chain(&mut self.rejections).chain(failures)
    }

    /// Whether any failure has a stack trace, which makes the command's raw output less useful.
    pub(super) fn has_frames(&self) -> bool {
        self.failures.iter().any(|failure| !failure.frames.is_empty())
    }

    /// The names of the failed tests, apart from those of the failures in `shown`.
    pub(super) fn other_tests(&self, shown: &[AppFailure]) -> Vec<String> {
        let mut names = self.failed_tests.clone();
        if names.is_empty() {
            names.extend(self.failures.iter().filter_map(|failure| failure.test.clone()));
        }
        names.retain(|name| shown.iter().all(|failure| failure.test.as_ref() != Some(name)));
        names
    }

    fn facts(&self) -> Vec<Fact> {
        let output = &self.output[self.output.len().saturating_sub(OUTPUT_LINES)..];
        let mut shown: Vec<AppFailure> = Vec::new();
        for failure in &self.failures {
            if shown.len() < FAILURES && adds_information(failure, &shown, output) {
                shown.push(failure.clone());
            }
        }

        let mut facts: Vec<_> = shown.iter().flat_map(AppFailure::facts).collect();
        facts.extend(abridged(&self.other_tests(&shown)).into_iter().map(|test| ("failed", test)));
        facts.extend(self.rejections.iter().map(|rejection| ("rejected", rejection.clone())));
        if !self.has_frames() {
            facts.extend(output.iter().map(|line| ("output", format!("| {line}"))));
        }
        facts
    }

    /// Indented lines that show the failed tests with their messages and stack frames. If there are no frames, the end
    /// of the output follows.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        indented(&self.unindented_lines())
    }

    pub(super) fn unindented_lines(&self) -> Vec<String> {
        aligned(self.facts())
    }
}

/// Whether a failure is worth printing: its stack trace is not among those `shown`, or it has no trace and part of its
/// message is missing from `output`.
fn adds_information(failure: &AppFailure, shown: &[AppFailure], output: &[String]) -> bool {
    if failure.frames.is_empty() {
        return failure.message.iter().any(|text| !output.iter().any(|line| line.contains(text)));
    }
    shown.iter().all(|other| other.frames != failure.frames)
}

/// The first `NAMES` names, followed by `and N more` if there are others.
pub(super) fn abridged(names: &[String]) -> Vec<String> {
    let (first, rest) = names.split_at(names.len().min(NAMES));
    let more = (!rest.is_empty()).then(|| format!("and {} more", rest.len()));
    first.iter().cloned().chain(more).collect()
}

/// Blanks each label that repeats the label of the line before.
fn without_repeated_labels(mut facts: Vec<Fact>) -> Vec<Fact> {
    let mut previous = "";
    for (label, _) in &mut facts {
        if std::mem::replace(&mut previous, label) == *label {
            *label = "";
        }
    }
    facts
}

fn aligned(facts: Vec<Fact>) -> Vec<String> {
    without_repeated_labels(facts).iter().map(|(label, text)| format!("{label:<10} {text}")).collect()
}

fn indented(lines: &[String]) -> Vec<String> {
    lines.iter().map(|line| format!("  {line}")).collect()
}

impl AppFinding {
    /// The deviations to describe individually. Empty if there are too many, or if the command also fails without them.
    pub(super) fn described(&self) -> &[DeviationRecord] {
        let is_cause = self.without.failed == 0 && self.deviations.len() <= DESCRIBED;
        if is_cause { &self.deviations } else { &[] }
    }

    /// A phrase that names the deviations that make the command fail, prefixed with `flaky:` or `unconfirmed:` unless that is
    /// confirmed. If they are too many it counts them, and if the command also fails without them it says so instead.
    pub(super) fn cause(&self) -> String {
        let titles: Vec<_> = self.described().iter().map(DeviationRecord::title).collect();
        let cause = match titles.is_empty() {
            false if self.status == FindingStatus::Confirmed => titles.join(" together with "),
            false => titles.join(" or "),
            true if self.without.failed > 0 => "the command also fails without deviations".to_owned(),
            true => format!("a run with {} failed", counted(self.deviations.len(), "deviation")),
        };
        let status = match self.status {
            FindingStatus::Confirmed => "",
            FindingStatus::Flaky => "flaky: ",
            FindingStatus::Unfinished | FindingStatus::Rare => "unconfirmed: ",
        };
        format!("{status}{cause}")
    }

    /// The finding's heading: its cause, with a remark if it is allowed, known or recorded.
    #[must_use]
    pub fn title(&self) -> String {
        let has_new_tests = !self.new_tests.is_empty();
        let label = self.standing().label().or(has_new_tests.then_some("known, but new tests fail"));
        let cause = self.cause();
        label.map_or_else(|| cause.clone(), |label| format!("{cause} ({label})"))
    }

    pub(super) fn standing(&self) -> Standing {
        if self.recorded { Standing::Recorded } else { Standing::of(None, self.allowed) }
    }

    /// One or two sentences on how the command ended and how often it failed with and without the deviations.
    pub(super) fn evidence(&self) -> String {
        let these = if self.deviations.len() == 1 { "this deviation" } else { "these deviations" };
        let counts = failure_counts(self.with, these, self.without);
        let often = if counts.is_empty() { String::new() } else { format!(" It failed in {counts}.") };
        match self.result.failed_tests.len() {
            0 => format!("The command {}.{often}", self.result.ending),
            _ if counts.is_empty() => format!("The command {}.", self.result.ending),
            1 => format!("The test failed in {counts}."),
            _ => format!("The first of the tests failed in {counts}."),
        }
    }

    /// The cause, request shapes and failed tests in one line, shown under the finding that this one is merged into.
    pub(super) fn brief(&self) -> String {
        let shapes: Vec<_> = self.deviations.iter().map(|deviation| deviation.shape.as_str()).collect();
        let tests = abridged(&self.result.failed_tests).join(", ");
        let parts = [self.cause(), shapes.join(", "), tests];
        let parts: Vec<_> = parts.into_iter().filter(|part| !part.is_empty()).collect();
        parts.join("; ")
    }

    /// Indented lines that describe the deviations, their remedies and the resulting failures.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        indented(&aligned(self.rows()))
    }

    pub(super) fn rows(&self) -> Vec<Fact> {
        let deviations = self.described().iter().flat_map(DeviationRecord::facts);
        let mut facts: Vec<_> = deviations.chain([("result", self.evidence())]).collect();
        facts.extend(abridged(&self.new_tests).into_iter().map(|test| ("new test", test)));
        facts.extend(self.result.facts());
        without_repeated_labels(facts)
    }
}

/// Says how often the command failed with and without the deviations, which the phrase `deviations` names:
/// `3 of 3 runs with this deviation, and in 0 of 1 run without any`.
fn failure_counts(with: Tally, deviations: &str, without: Tally) -> String {
    let mut counts = Vec::new();
    for (tally, which) in [(with, format!("with {deviations}")), (without, "without any".to_owned())] {
        if tally.runs > 0 {
            counts.push(format!("{} of {} {which}", tally.failed, counted(tally.runs, "run")));
        }
    }
    counts.join(", and in ")
}

impl SetAsideTest {
    /// The test's name, and how often it failed with and without deviations.
    pub(super) fn describe(&self) -> String {
        let standing = if self.allowed { " (in the baseline)" } else { "" };
        format!(
            "{}{standing}: failed in {}",
            self.name,
            failure_counts(self.with, "deviations", self.without)
        )
    }
}

impl Coverage {
    /// A sentence that counts the shapes on which too little data prevented this kind of deviation, and advises using more items.
    pub(super) fn data_remedy(&self) -> String {
        let shapes = counted(self.too_little_data.len(), "shape");
        format!("{} could not occur on {shapes}; let a test use two items or more there", self.kind)
    }

    /// Lines that list the first request shapes to which this kind of deviation could apply, but was never applied.
    pub(super) fn untested_lines(&self) -> Vec<String> {
        let mut shapes: Vec<_> =
            self.untested.iter().take(NAMES).map(|shape| ("untested", shape.clone())).collect();
        shapes.extend((self.untested.len() > NAMES).then(|| ("untested", "and more".to_owned())));
        aligned(shapes)
    }

    /// Counts this kind's deviations by outcome, such as `3 passed and 1 not tried`, or says why none was possible.
    pub(super) fn describe(&self) -> String {
        if self.possible == 0 {
            return format!("no chance to occur: it needs {}", self.needs);
        }
        let counts = [
            (self.passed, "passed"),
            (self.set_aside, "set aside after a finding"),
            (self.unreached, "not reached"),
            (self.untried, "not tried"),
        ];
        let counts =
            counts.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}"));
        join_and(&counts.collect::<Vec<_>>(), "and")
    }
}

impl AppFile {
    /// The application's command, quoted for a shell.
    pub(super) fn command_line(&self) -> String {
        self.command
            .iter()
            .map(|word| crate::files::test_file::shell_quoted(word))
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// The command that replays finding `number`, counted from 1. `None` if the failure also occurs without deviations.
    pub(super) fn replay(&self, number: usize) -> Option<String> {
        self.findings.get(number - 1).filter(|finding| finding.without.failed == 0)?;
        let arguments = ["replay", &self.directory, "--finding", &number.to_string(), "--allow-commands"];
        Some(command_line(&arguments.map(str::to_owned)))
    }

    /// The result of the first clean run, if that run sent no requests or failed. A failure does not count if tests were excluded
    /// from the verdict, and the baseline file accepts all those exclusions.
    pub(super) fn clean_run_problem(&self) -> Option<&CommandResult> {
        let baseline = self.baseline.as_ref()?;
        let is_accepted =
            !self.set_aside_tests.is_empty() && self.set_aside_tests.iter().all(|test| test.allowed);
        let has_failed = baseline.result.exit_code != Some(0) && !is_accepted;
        (has_failed || baseline.requests == 0).then_some(&baseline.result)
    }

    /// One numbered line for each finding that reports show under finding `number`, counted from 1, because it is of the same
    /// kind and at the same line of the application.
    pub(super) fn merged_lines(&self, number: usize) -> Vec<String> {
        let merged = (1..).zip(&self.findings).filter(|(_, finding)| finding.merged_into == Some(number));
        merged.map(|(own, finding): (usize, _)| format!("{own}. {}", finding.brief())).collect()
    }

    /// Whether reports show `finding` under an earlier one: its `merged_into` names a finding that is not itself merged.
    pub(super) fn is_merged(&self, finding: &AppFinding) -> bool {
        let first = finding.merged_into.and_then(|number| self.findings.get(number.checked_sub(1)?));
        first.is_some_and(|first| first.merged_into.is_none())
    }

    pub(super) fn figures(&self) -> Vec<Fact> {
        let time = |ms: u64| duration(ms.saturating_mul(1_000_000));
        let baseline = self.baseline.as_ref();
        let baseline = baseline.map(|run| {
            ("clean run", format!("{} in {}", counted(run.requests, "request"), time(run.took_ms)))
        });
        let runs = ("runs", format!("{} in {}", self.runs, time(self.took_ms)));
        baseline.into_iter().chain([runs]).collect()
    }
}
