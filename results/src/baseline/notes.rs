//! The notes below the differences from a baseline: what the comparison left out, and what to do about it.
//!
//! An update accepts every regression, so no note advises one while data is newly wrong.

use growler_checker::anomaly::dynamodb::SERVER_CRASH;

use super::changes::Changes;
use crate::text::words::{count, counted, distinct};

pub(crate) fn left_undecided(cases: &str, example: &str) -> String {
    format!("timeouts, errors or a cap left {cases} undecided, such as {example}")
}

/// A note, in two parts of which either may be absent.
struct Note {
    text: Option<String>,
    /// The advice to update the baseline.
    update: Option<&'static str>,
}

impl Note {
    fn plain(text: impl Into<String>) -> Self {
        Self { text: Some(text.into()), update: None }
    }

    fn advice(update: &'static str) -> Self {
        Self { text: None, update: Some(update) }
    }

    fn with_advice(text: impl Into<String>, update: &'static str) -> Self {
        Self { text: Some(text.into()), update: Some(update) }
    }
}

const RECORD_THEM: &str = "record them with --baseline-update";

/// The notes on `runs`. They advise an update only if `may_update`.
pub(super) fn of(runs: &[Changes], may_update: bool) -> Vec<String> {
    let is_worse = runs.iter().any(Changes::is_worse);
    let mut notes = Vec::new();
    for run in runs {
        notes.extend(on_cases(run));
        notes.extend(next_steps(run, is_worse));
    }

    // A workload with cases needs no note, because its verdict already reports the missing results.
    let absent = runs.iter().filter(|run| !run.recorded && !run.update && run.sweep == 0);
    let absent = distinct(absent.map(|run| &run.workload));
    if !absent.is_empty() {
        notes.push(Note::with_advice(
            format!("the baseline has no results of {}", absent.join(", ")),
            RECORD_THEM,
        ));
    }

    let unwritten = runs.iter().filter(|run| run.update && !run.written);
    let unwritten: Vec<String> = unwritten.map(|run| unwritten_part(&run.workload, runs)).collect();
    let unwritten = distinct(unwritten.iter());
    if !unwritten.is_empty() {
        let has_cases = runs.iter().any(|run| run.sweep > 0);
        let exception = if has_cases { ", or a case that may have crashed the server" } else { "" };
        notes.push(Note::plain(format!(
            "not updated for {}: only a run that otherwise passes is recorded{exception}",
            unwritten.join(", ")
        )));
    }

    let lines = notes.iter().map(|Note { text, update }| {
        Vec::from_iter(text.as_deref().into_iter().chain(update.filter(|_| may_update))).join("; ")
    });
    distinct(Vec::from_iter(lines).iter().filter(|line| !line.is_empty()))
}

/// Names the runs of `workload` that were not written to the baseline: `counter`, or `some runs of counter` if others were.
fn unwritten_part(workload: &str, runs: &[Changes]) -> String {
    let is_partly_written = runs.iter().any(|run| run.workload == workload && run.written);
    if is_partly_written { format!("some runs of {workload}") } else { workload.to_owned() }
}

/// How to record this run's fixes and lost support, and what to do about undecided cases and features. `is_worse` says whether
/// any run fails the gate.
fn next_steps(run: &Changes, is_worse: bool) -> Vec<Note> {
    let has_fixes = !run.fixed.is_empty() || !run.gained_features.is_empty();
    let has_losses = !run.unsupported.is_empty() || !run.lost_features.is_empty();
    let mut notes = Vec::new();
    if has_fixes && !run.update && !is_worse {
        notes.push(Note::advice("record the fixes with --baseline-update, so that the gate protects them"));
    }
    if !run.uncounted.is_empty() && !is_worse {
        notes.push(Note::with_advice(
            "the baseline lacks counts, so a known anomaly may have got worse",
            RECORD_THEM,
        ));
    }
    for rise in &run.possible_rises {
        let (name, workload, figures) = (&rise.name, &run.workload, rise.detail());
        notes.push(Note::plain(format!("{name} rose in {workload}, but chance can explain that{figures}")));
    }
    if has_losses && !run.update {
        notes
            .push(Note::advice("if the server is meant to support less, accept that with --baseline-update"));
    }
    if run.incomparable_cases().next().is_some() {
        notes.push(Note::advice(
            "if the cases that failed differently are no regression, record them with --baseline-update",
        ));
    }
    if !run.undecided.is_empty() {
        notes.push(Note::plain(
            "if the server is up and a case stays undecided, raise the caps or --timeout, or list it under `skip`",
        ));
    }
    if !run.undecided_features.is_empty() {
        notes.push(Note::plain(
            "to accept that a feature stays undecided, delete its entry from the baseline",
        ));
    }
    for rise in &run.undecided_rises {
        let (name, workload) = (&rise.name, &run.workload);
        notes.push(Note::plain(format!(
            "one fault or many may have caused the rise of {name} in {workload}; run other seeds to see whether it is rare"
        )));
    }
    notes
}

fn on_cases(run: &Changes) -> Vec<Note> {
    let mut notes = Vec::new();
    if run.unrecorded.iter().any(|change| !change.warning && change.before.is_none()) {
        let when = if run.strict { "because" } else { "only if" };
        notes.push(Note::plain(format!(
            "unrecorded violations fail the gate {when} the baseline has the whole sweep and no violation"
        )));
    }
    let has_crashed =
        run.new.iter().chain(&run.added).chain(&run.unrecorded).any(|one| one.name == SERVER_CRASH);
    if has_crashed {
        let crash = "a case crashed the server, which needs a restart";
        notes.push(if run.written {
            Note::plain(format!("{crash}; later runs skip it, and any hazards after it"))
        } else {
            Note::with_advice(crash, "--baseline-update makes later runs skip it")
        });
    }
    // The missing cases need no note if a crash or the unfinished cases explain them, since those have their own notes.
    let is_explained = run.written && (has_crashed || run.lacking <= run.unfinished.len());
    if run.lacking > 0 && !is_explained {
        let gap =
            format!("the baseline lacks {} of {}", count(run.lacking as u64), counted(run.sweep, "case"));
        notes.push(Note::with_advice(gap, RECORD_THEM));
    }
    if let Some(first) = run.unfinished.first().filter(|_| run.written) {
        let cases = counted(run.unfinished.len(), "case");
        notes.push(Note::plain(format!("not recorded: {}", left_undecided(&cases, first))));
    }
    if run.outdated {
        notes.push(Note::with_advice(
            "the baseline is from an earlier release",
            "an update of all its cases adds the newer rules",
        ));
    }
    if run.skipped > 0 {
        notes.push(Note::plain(format!("the baseline skips {}", counted(run.skipped, "case"))));
    }
    if run.retired > 0 {
        let cases = counted(run.retired, "case");
        notes.push(Note::plain(format!("ignored: {cases} that this release's sweep does not have")));
    }
    notes
}
