//! `growler check` of a suite or an audit: checks each of its runs again, and changes no file.
//!
//! A *row* is one test of the suite, with one run per seed. Each run is checked in its own process, because a check keeps its
//! history in memory until its process ends.
//!
//! A run whose models, verdict and anomaly names are unchanged counts as it did, so an audit's known violations still
//! pass. Any other run counts by its new verdict.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::Context;
use growler_checker::finding::Finding;
use growler_results::files::run::read_json;
use growler_results::files::schema::Versioned;
use growler_results::files::suite::{Run, SuiteFile, SuiteFolder};
use growler_results::verdict::{Results, Verdict};
use growler_results::views::suite::runs::SuiteRuns;
use growler_results::views::summary::data::Summary;

use crate::campaign::suite::{add_note, add_results};
use crate::cli::results::print_summary;
use crate::error::{Blame, CommandError};
use crate::terminal::{print_json, say};

/// A run's verdict and reasons, where they replace the recorded ones.
struct Revision {
    verdict: Verdict,
    /// Secondary verdicts that the run did not have before. They may count even in a row whose result does not.
    also: Vec<Verdict>,
    reasons: Vec<String>,
}

/// How the attempt to check a run again ended.
enum Recheck {
    /// The run never began.
    Needless,
    Failed(Revision),
    Done {
        results: Box<Results>,
        recorded: Option<Box<Results>>,
    },
}

/// Checks the suite in `directory` again, prints its summary (or JSON), and returns its verdict. `given` is the suite's path as
/// written on the command line.
pub(super) fn check(directory: &Path, given: &Path, json: bool) -> Result<Verdict, CommandError> {
    let folder = SuiteFolder::at(directory);
    // Any JSON object reads as an empty suite, which must not pass.
    let suite = folder.read().usage()?.filter(|suite| !suite.rows.is_empty());
    let mut suite =
        suite.with_context(|| format!("{} lists no runs", folder.suite_json().display())).usage()?;

    let recorded_notes = suite.notes.clone();
    let recorded_baselines = suite.baselines.clone();
    let mut is_revised = false;
    for row in 0..suite.rows.len() {
        is_revised |= check_row(&mut suite, row, &folder, given).environment()?;
    }
    if is_revised || suite.verdict.is_none() {
        suite.conclude();
    }

    if json {
        print_json(&Versioned::new(&suite)).internal()?;
    } else {
        // Details from the runs' own files describe the recorded results, so show them only if nothing has changed.
        let is_as_recorded =
            !is_revised && suite.notes == recorded_notes && suite.baselines == recorded_baselines;
        let runs = if is_as_recorded { SuiteRuns::read(&folder, &suite) } else { SuiteRuns::default() };
        print_summary(&Summary::of_suite(&suite, &runs));
    }
    Ok(suite.verdict.unwrap_or(Verdict::Internal))
}

/// Checks the runs of a row again, and updates their verdicts and notes in `suite`. Returns whether any run's result changed.
fn check_row(suite: &mut SuiteFile, row: usize, folder: &SuiteFolder, given: &Path) -> anyhow::Result<bool> {
    let name = suite.rows[row].name.clone();
    let mut recorded_notes = BTreeSet::new();
    let mut current_notes = BTreeSet::new();
    let mut is_revised = false;
    for at in 0..suite.rows[row].runs.len() {
        let run = suite.rows[row].runs[at].clone();
        say(&format!("checking {name}, seed {}", run.seed));
        let revision = match recheck(&run, folder, given)? {
            Recheck::Needless => None,
            Recheck::Failed(revision) => Some(revision),
            Recheck::Done { results, recorded } => {
                if let Some(note) = recorded.as_ref().and_then(|recorded| other_model(recorded, &results)) {
                    add_note(suite, row, note);
                }
                add_results(suite, row, run.seed, Some(&results));
                recorded_notes.extend(recorded.iter().flat_map(|recorded| recorded.note_texts()));
                current_notes.extend(results.note_texts());
                revision(&run, &results, recorded.as_deref())
            }
        };
        // Leave an unchanged run as it was counted. That cannot be recomputed, since an audit counts a run by the others too.
        let Some(revision) = revision else { continue };

        let run = &mut suite.rows[row].runs[at];
        run.verdict = Some(revision.verdict);
        run.also.extend(revision.also);
        run.reasons = revision.reasons;
        suite.note_end(row, at);
        is_revised = true;
    }

    // Drop the recorded notes that the new checks no longer produce. Keep the others, which the suite added, such as warnings.
    for by_row in [&mut suite.notes, &mut suite.minor_notes, &mut suite.not_tested] {
        let Some(listed) = by_row.get_mut(&name) else { continue };
        listed.retain(|note| !recorded_notes.contains(note) || current_notes.contains(note));
    }
    Ok(is_revised)
}

fn recheck(run: &Run, folder: &SuiteFolder, given: &Path) -> anyhow::Result<Recheck> {
    let has_operations = run.stats.as_ref().is_some_and(|stats| stats.ops > 0);
    let never_began = !has_operations && matches!(run.verdict, Some(Verdict::Usage | Verdict::Environment));
    let Some(relative) = run.run.as_ref().filter(|_| !never_began) else { return Ok(Recheck::Needless) };
    let Some(directory) = folder.directory(relative) else {
        return Ok(Recheck::Failed(unchecked(run, Verdict::Environment, format!("{relative} is missing"))));
    };

    let mut command = Command::new(std::env::current_exe()?);
    command.args(arguments(given, &directory)).stderr(Stdio::inherit());
    let output = command.output().context("cannot start a check")?;
    let Ok(mut results) = serde_json::from_slice::<Results>(&output.stdout) else {
        let mut failures = [Verdict::Usage, Verdict::Internal].into_iter();
        let verdict = failures.find(|verdict| output.status.code() == Some(verdict.exit_code().into()));
        let verdict = verdict.unwrap_or(Verdict::Environment);
        return Ok(Recheck::Failed(unchecked(
            run,
            verdict,
            format!("{relative} was not checked ({})", output.status),
        )));
    };

    let recorded: Option<Box<Results>> = read_json(&directory.join("results.json")).unwrap_or_default();
    // Copy the limitation, which only a run's set-up can detect.
    results.limitation = recorded.as_ref().and_then(|recorded| recorded.limitation);
    Ok(Recheck::Done { results: Box::new(results), recorded })
}

/// The revision that the new `results` require. `None` if the verdict, the models and the anomaly names are as recorded, and
/// there is no new secondary verdict `internal` or `environment`.
fn revision(run: &Run, results: &Results, recorded: Option<&Results>) -> Option<Revision> {
    let has_same_findings = recorded.is_some_and(|recorded| {
        names(recorded) == names(results) && other_model(recorded, results).is_none()
    });
    let also: Vec<Verdict> =
        results.also.iter().copied().filter(|verdict| !run.also.contains(verdict)).collect();
    let has_new_failure =
        also.iter().any(|verdict| matches!(verdict, Verdict::Internal | Verdict::Environment));
    let stands = has_same_findings && !has_new_failure && run.verdict == Some(results.verdict);
    (!stands).then_some(Revision { verdict: results.verdict, also, reasons: results.reason_texts() })
}

/// The revision of a run that could not be checked: it gets `verdict`, unless it was a violation that failed the suite, which
/// stays one. `why` is put before its recorded reasons.
fn unchecked(run: &Run, verdict: Verdict, why: String) -> Revision {
    let has_failed = run.verdict == Some(Verdict::Violation) && run.counts_as == run.verdict;
    let verdict = if has_failed { Verdict::Violation } else { verdict };
    Revision { verdict, also: Vec::new(), reasons: [vec![why], run.reasons.clone()].concat() }
}

/// A note, if the check had another data model or consistency model than the run.
fn other_model(recorded: &Results, results: &Results) -> Option<String> {
    let pairs = [(&recorded.model, &results.model), (&recorded.promise, &results.promise)];
    // Stored results may lack both.
    let (before, now) = pairs.into_iter().find(|(before, now)| !before.is_empty() && before != now)?;
    Some(format!("checked as {now}, not as {before}"))
}

fn names(results: &Results) -> BTreeSet<&str> {
    results.of_each_workload().flat_map(|one| &one.findings).map(Finding::name).collect()
}

/// This process's arguments for checking one run: with `run` in place of the suite's path `given`, and with `--json`.
fn arguments(given: &Path, run: &Path) -> Vec<OsString> {
    let mut words: Vec<OsString> = std::env::args_os().skip(1).collect();
    words.retain(|word| word != "--json" && word != "--");

    // An option's value may be the same word, as in `check set --model set`, so prefer an occurrence that follows no option.
    let positions = (1..words.len()).filter(|&at| words[at] == given.as_os_str());
    if let Some(at) = positions.min_by_key(|&at| words[at - 1].to_string_lossy().starts_with("--")) {
        words.remove(at);
    }
    words.extend(["--json".into(), "--".into(), run.into()]);
    words
}
