//! The verdict in Markdown, for pull requests.
//!
//! It has the verdict, a table, at most ten lines of the counterexample, and the commands that repeat the run. Text from the
//! system under test is escaped, so a value cannot become a link, a tag or a heading.

use std::fmt::Write as _;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::Path;

use growler_checker::internal::CheckStatus;
use growler_checker::verdict::Anomaly;

use crate::analysis::performance::headlines;
use crate::baseline::{Changes, Digest};
use crate::files::contents::{Contents, ReportError, open, results_of};
use crate::files::run::{RunError, RunFolder};
use crate::files::test_file::check_line;
use crate::narrative::{fault_sentence, tell};
use crate::text::escape::{code_block, escaped};
use crate::text::words::{clip, count, counted, join_and, share};
use crate::verdict::figures::{CHECK, Status};
use crate::verdict::{Results, Verdict, by_kind, failure_lines, on_keys, total_of, within};

/// Lines of the counterexample.
const LINES_MAX: usize = 10;

/// The most characters in one line, because a CI shows at most 1 MiB. The HTML report has the full text.
const LINE_CHARS_MAX: usize = 10_000;

/// Writes `summary.md`, and appends it to `step_summary`, the file that `GITHUB_STEP_SUMMARY` names.
///
/// # Errors
/// [`ReportError`] when there is no verdict, or a file cannot be read or written.
pub fn write(run: &RunFolder, step_summary: Option<&Path>) -> Result<(), ReportError> {
    results_of(run)?;
    open(run, |contents| write_from(contents, run, step_summary))
}

/// Like [`write()`], from contents that were already read.
pub(crate) fn write_from(
    contents: &Contents<'_>,
    run: &RunFolder,
    step_summary: Option<&Path>,
) -> Result<(), ReportError> {
    let text = render(contents, &run.path().to_string_lossy());
    run.write_bytes(&run.summary_md(), text.as_bytes())?;
    Ok(append_to(step_summary, &text)?)
}

/// Appends a summary to the file that `GITHUB_STEP_SUMMARY` names, if any.
///
/// # Errors
/// [`RunError::Io`] when it cannot be written.
#[doc(hidden)]
pub fn append_to(step_summary: Option<&Path>, text: &str) -> Result<(), RunError> {
    let Some(path) = step_summary else { return Ok(()) };
    let append = OpenOptions::new().create(true).append(true).open(path);
    let io = |source| RunError::Io { doing: "append the summary to", path: path.to_owned(), source };
    append.and_then(|mut file| file.write_all(text.as_bytes())).map_err(io)
}

fn render(contents: &Contents<'_>, folder: &str) -> String {
    let Some(results) = &contents.results else { return String::new() };
    let mut text = String::new();
    heading(&mut text, contents, results);
    table(&mut text, contents, results);
    let found = results.all_worth_telling();
    let mut news = found.into_iter().filter(|(_, anomaly)| !results.passes_baseline(anomaly));
    if let Some((_, anomaly)) = news.find(|(_, anomaly)| !anomaly.ops.is_empty()) {
        counterexample(&mut text, contents, results, anomaly);
    }
    text.push_str("\n### Run it again\n\n");
    if let Some(test) = &contents.test {
        text += &code_block("sh", &test.command_line());
    }
    if let Some(line) = check_line(contents.test.as_ref(), folder) {
        text += &code_block("sh", &line);
    }
    if results.verdict == Verdict::Violation {
        text.push_str(
            "\nA seed repeats the fault plan and the random streams, but not the timing: a rare anomaly \
             may take a few runs to recur. `growler check` rechecks the recorded run.\n",
        );
    }
    text
}

fn heading(text: &mut String, contents: &Contents<'_>, results: &Results) {
    let (sign, meaning) = meaning(results.verdict);
    let name = contents.test.as_ref().map_or("a history", |t| &t.name);
    // Formatting into a string cannot fail.
    let _ = writeln!(text, "## {sign} {} — {}\n", results.verdict, escaped(name));
    if !meaning.is_empty() {
        let _ = writeln!(text, "{meaning}\n");
    }
    text.push_str(&baseline_section(results.baseline.as_slice(), results.rerun.as_deref()));
    for reason in results.reasons.iter().take(LINES_MAX) {
        let _ = writeln!(text, "- {}", escaped(reason));
    }
    for note in &results.notes {
        let _ = writeln!(text, "- Note: {}", escaped(note));
    }
    if !results.reasons.is_empty() || !results.notes.is_empty() {
        text.push('\n');
    }
}

/// What differs from a baseline, and the command that reruns one case. Empty without a baseline.
pub(crate) fn baseline_section(changes: &[Changes], rerun: Option<&str>) -> String {
    let Some(digest) = Digest::of(changes) else { return String::new() };

    let mut text = format!("**{}**\n\n", escaped(&digest.headline));
    for line in digest.details() {
        let _ = writeln!(text, "- {}", escaped(&line));
    }
    if let Some(command) = rerun {
        let _ = write!(text, "\nTo rerun one case:\n\n{}", code_block("sh", command));
    }
    text + "\n"
}

/// Each verdict's emoji, and an explanation of those other than pass and violation.
fn meaning(verdict: Verdict) -> (&'static str, &'static str) {
    match verdict {
        Verdict::Pass => ("✅", ""),
        Verdict::Violation => ("❌", ""),
        Verdict::Vacuous => ("⚠️", "Too little was tested: this run proves nothing."),
        Verdict::Unknown => ("❓", "A check could not decide."),
        Verdict::Interrupted => ("⏹️", "The run was interrupted; the recorded part has no violation."),
        Verdict::Environment => {
            ("🔌", "The environment failed: this says nothing about the system under test.")
        }
        Verdict::Usage => ("🚫", "The command line or an input file is invalid."),
        Verdict::Internal => ("💥", "Growler itself failed: this says nothing about the system under test."),
    }
}

fn table(text: &mut String, contents: &Contents<'_>, results: &Results) {
    let mut rows = Vec::new();
    if let Some(test) = &contents.test {
        rows.push(("system", escaped(&test.system.description)));
        rows.push(("workload", escaped(&test.workload)));
        rows.push(("promise", escaped(&test.promise)));
        rows.push(("seed", test.seed.to_string()));
    }
    let stats = &results.stats;
    let outcomes = [(stats.ok, "ok"), (stats.fail, "fail"), (stats.info, "info")];
    let outcomes = outcomes.map(|(n, name)| format!("{} {name}", count(n)));
    rows.push(("operations", format!("{}: {}", count(stats.ops), outcomes.join(", "))));
    for (whose, why) in failure_lines(&results.failures) {
        rows.push(("failures", format!("{}: {}", escaped(&whose), escaped(&why))));
    }
    if let Some(plan) = &contents.plan {
        let (installed, made, kinds) = plan.took_effect();
        let kinds = if kinds.is_empty() { "none".to_owned() } else { escaped(&join_and(&kinds, "and")) };
        rows.push(("faults", format!("{installed} of {made} took effect: {kinds}")));
    }
    rows.extend(results.performance.iter().flat_map(headlines));
    let totals: Vec<_> =
        results.totals().iter().map(|(name, n)| format!("{} {}", count(*n), escaped(name))).collect();
    if !totals.is_empty() {
        rows.push(("findings", totals.join(", ")));
    }
    text.push_str("| | |\n|---|---|\n");
    for (name, value) in rows {
        let _ = writeln!(text, "| {name} | {value} |");
    }
    for evaluation in &results.objectives {
        let stress = if evaluation.status == Status::Met { "" } else { "**" };
        let (objective, explanation) = (escaped(&evaluation.objective), escaped(&evaluation.explanation));
        let _ = writeln!(
            text,
            "| objective {objective} | {stress}{}{stress}: {explanation} |",
            evaluation.status.name()
        );
    }
    for (name, check) in results.checks.iter().filter(|(name, _)| *name != CHECK) {
        let answer = match CheckStatus::of(check) {
            CheckStatus::Passed => "held".to_owned(),
            CheckStatus::NotExamined(why) => format!("not checked: {}", escaped(why)),
            CheckStatus::Undecided => "**unknown**".to_owned(),
            CheckStatus::Failed => {
                format!("**broken**{}, {}", on_keys(check), counted(total_of(check), "finding"))
            }
        };
        let _ = writeln!(text, "| check {} | {answer} |", escaped(name));
    }
    if let Some(exposure) = &results.exposure {
        let _ = writeln!(
            text,
            "| contention: writes that overlapped another on the same key | {} |",
            exposure.words()
        );
    }
    sensitivity_rows(text, results);
}

fn sensitivity_rows(text: &mut String, results: &Results) {
    for (kind, tally) in by_kind(&results.sensitivity_details) {
        let rest: Vec<_> =
            tally.rest.iter().map(|(reason, n)| format!("{} {}", count(*n), escaped(reason))).collect();
        let rest = if rest.is_empty() { String::new() } else { format!("; not {}", join_and(&rest, "and")) };
        let of = format!("{} of {}", count(tally.refuted), count(tally.injected));
        let shown = share(tally.refuted, tally.injected);
        let _ = writeln!(
            text,
            "| sensitivity: {}{} | {shown}{} ({of} tried{rest}) |",
            escaped(kind),
            results.allowance(kind),
            within(tally.interval())
        );
    }
}

fn counterexample(text: &mut String, contents: &Contents<'_>, results: &Results, anomaly: &Anomaly) {
    let end_ns = contents.end_ns();
    let Some(story) = tell(anomaly, contents.operations, contents.plan.as_ref(), end_ns) else {
        return;
    };
    let key =
        anomaly.key.as_ref().map(|key| format!(" on {}", escaped(&key.to_string()))).unwrap_or_default();
    let _ = writeln!(text, "\n### Counterexample: {}{key}\n", escaped(&anomaly.kind));
    // The first finding of a forbidden name is among the reasons.
    if results.allowed.contains(&anomaly.kind) {
        let _ = writeln!(text, "{}\n", escaped(&anomaly.explanation));
    }
    for step in story.steps.iter().take(LINES_MAX) {
        let _ = writeln!(text, "- `{}` {}", step.time(), escaped(&clip(&step.sentence(), LINE_CHARS_MAX)));
    }
    let untold = story.steps.len().saturating_sub(LINES_MAX) + story.untold;
    if untold > 0 {
        let _ = writeln!(text, "- and {untold} more in the report");
    }
    let faults: Vec<_> = story.faults.iter().map(|f| escaped(&fault_sentence(f, end_ns))).collect();
    let faults = if faults.is_empty() { "nothing".to_owned() } else { faults.join("; ") };
    let _ = writeln!(text, "\nActive faults: {faults}.");
}
