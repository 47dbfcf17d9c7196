//! The summary of a suite, and its Markdown for pull requests.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::finding::Severity;

use super::runs::SuiteRuns;
use super::table;
use crate::files::suite::{Row, Run, SuiteFile, reason};
use crate::files::test_file::{command_line, rerun_line};
use crate::text::words::{abridged, counted, grouped};
use crate::verdict::Verdict;
use crate::views::summary::data::{Command, Fact, Summary};
use crate::views::summary::diagnostic::Diagnostic;
use crate::views::summary::workloads;

const RERUNS_MAX: usize = 5;

/// The most kinds of finding that get a diagnostic. Further kinds are only named among the reasons.
const KINDS_MAX: usize = 500;

/// Renders `summary.md` from `suite.json` alone, without the evidence stored in the runs' directories.
#[must_use]
pub fn render(suite: &SuiteFile) -> String {
    Summary::of_suite(suite, &SuiteRuns::default()).markdown()
}

impl Summary {
    /// The summary of a suite with these runs.
    #[must_use]
    pub fn of_suite(suite: &SuiteFile, runs: &SuiteRuns) -> Self {
        let mut summary = Self {
            verdict: suite.verdict,
            name: suite.title(),
            lead: lead(suite),
            reasons: suite.partial_note().into_iter().chain(reasons(suite, runs)).collect(),
            scope: vec![Fact::new("target", target(suite)), Fact::new("tested", tested(suite, runs))],
            baseline: suite.baselines.digest(suite.rows.iter().map(|row| row.name.as_str())),
            findings: findings(suite, runs),
            table: table::of(suite),
            outcomes: vec![Fact::new("runs", tally(suite))],
            next: Vec::from_iter(bug_reports(runs)),
            again: vec![Command::repeat(rerun_line(&suite.command))],
            ..Self::default()
        };
        summary.add_suite_notes(suite);

        let reruns = suite.rows.iter().flat_map(|row| suite.baselines.reruns(&row.name));
        let reruns: Vec<String> = reruns.take(RERUNS_MAX).collect();
        summary.add_reruns(reruns.iter());
        summary
    }
}

/// One diagnostic for each kind of finding in the runs that count as violations, the most severe first. Each has the
/// evidence of the first run with that kind, and the total count of all runs. Kinds beyond `KINDS_MAX` are dropped.
fn findings(suite: &SuiteFile, runs: &SuiteRuns) -> Vec<Diagnostic> {
    let mut merged: Vec<Diagnostic> = Vec::new();
    for (row, run) in suite.runs_with_rows() {
        for finding in runs.failing(row, run) {
            if let Some(earlier) = merged.iter_mut().find(|earlier| earlier.is_like(finding)) {
                earlier.count = earlier.count.saturating_add(finding.count);
                earlier.is_symptom &= finding.is_symptom;
            } else if merged.len() < KINDS_MAX {
                let mut first = finding.clone();
                first.notes.push(format!("in {}, seed {}", row.name, run.seed));
                let of_companion =
                    finding.workload.as_deref().and_then(workloads::report).zip(run.run.as_ref());
                first.report =
                    of_companion.map(|(page, run)| format!("{run}/{page}")).or_else(|| run.report());
                merged.push(first);
            }
        }
    }
    merged.sort_by_key(|finding| Reverse(Severity::of(&finding.kind)));
    merged
}

/// The suite's reasons. For a run whose findings the summary shows, the reason is shortened to their names.
fn reasons(suite: &SuiteFile, runs: &SuiteRuns) -> Vec<String> {
    let mut reasons = suite.reasons.clone();
    for (row, run) in suite.runs_with_rows() {
        let findings = runs.failing(row, run);
        let by_kind = grouped(findings.iter().map(|finding| (finding.kind.as_str(), ())));
        let kinds: Vec<&str> = by_kind.into_iter().map(|(kind, _)| kind).collect();
        if kinds.is_empty() {
            continue;
        }

        let recorded = reason(row, run);
        if let Some(listed) = reasons.iter_mut().find(|listed| **listed == recorded) {
            let is_new = findings.iter().any(|finding| finding.standing.is_from_baseline());
            let new = if is_new { "new: " } else { "" };
            *listed = format!("{}, seed {}: violation: {new}{}", row.name, run.seed, kinds.join(", "));
        }
    }
    reasons
}

fn target(suite: &SuiteFile) -> String {
    let targets: BTreeSet<String> = suite.own_rows().map(target_of).collect_tree();
    abridged(&Vec::from_iter(targets))
}

fn target_of(row: &Row) -> String {
    let endpoints = row.endpoints();
    if !endpoints.is_empty() {
        return endpoints.join(", ");
    }
    row.option("cluster").map_or_else(|| "the bundled store".to_owned(), |file| format!("the cluster {file}"))
}

/// Describes what ran: `items and bank in 4 rows with 3 seeds, under kill`.
fn tested(suite: &SuiteFile, runs: &SuiteRuns) -> String {
    let started: Vec<&Row> = suite.rows.iter().filter(|row| row.runs.iter().any(has_tested)).collect();
    if started.is_empty() {
        return "nothing".to_owned();
    }

    let by_test = grouped(started.iter().map(|row| (row.test.clone(), ())));
    let tests: Vec<String> = by_test.into_iter().map(|(test, _)| test).collect();
    let rows = counted(started.len(), "row");
    format!(
        "{} in {rows} with {}{}",
        abridged(&tests),
        counted(suite.seeds.len(), "seed"),
        runs.under_faults()
    )
}

/// Whether a run tested anything. One with the verdict `usage` did not, even if it has operations: those are only the
/// probes that showed that the server cannot run the workload.
fn has_tested(run: &Run) -> bool {
    let has_operations = run.stats.is_some_and(|stats| stats.ops > 0);
    has_operations && run.verdict != Some(Verdict::Usage)
}

/// Counts the runs by their own verdicts, not by what they count as in the suite: `5 pass, 1 violation, 2 not started`.
fn tally(suite: &SuiteFile) -> String {
    let by_verdict = grouped(suite.runs().map(|run| (run.verdict.map_or("not started", Verdict::name), ())));
    let counts: Vec<_> =
        by_verdict.iter().map(|(verdict, runs)| format!("{} {verdict}", runs.len())).collect();
    counts.join(", ")
}

/// The `growler repro` command that writes a bug report for each kind of finding in the suite. `None` if the suite's
/// directory is unknown, or no finding has recorded requests.
pub(crate) fn bug_reports(runs: &SuiteRuns) -> Option<Command> {
    let directory = runs.directory.clone().filter(|_| runs.has_reproducible_finding)?;
    let line = command_line(&["repro".to_owned(), directory]);
    Some(Command { purpose: "write bug reports", line })
}

fn lead(suite: &SuiteFile) -> String {
    let all = suite.runs().count();
    let ended = suite.runs().filter(|run| run.verdict.is_some()).count();
    let judged: usize = suite.rows.iter().filter(|row| row.judge).map(|row| row.runs.len()).sum();
    let failed = suite.runs().filter(|run| run.fails()).count();
    let skipped = suite.runs().filter(|run| run.is_skipped()).count();
    let are = if failed == 1 { "is" } else { "are" };
    match suite.verdict {
        None => format!("It is still running, or was killed: {ended} of {all} runs have ended."),
        Some(Verdict::Pass) if all == 0 => "It has no runs.".to_owned(),
        Some(Verdict::Pass) if judged == 0 => {
            format!("{all} runs were measured; none counts towards the verdict.")
        }
        Some(Verdict::Pass) if judged < all => {
            format!("All {judged} runs that count passed, and {} were only measured.", all - judged)
        }
        Some(Verdict::Pass) if skipped > 0 => {
            format!("{} of {all} runs passed, and the rest were skipped.", all - skipped)
        }
        Some(Verdict::Pass) if all == 1 => "Its only run passed.".to_owned(),
        Some(Verdict::Pass) => format!("All {all} runs passed."),
        Some(_) if ended < all => {
            format!("{ended} of {all} runs have ended, {failed} of them {are} not passing.")
        }
        Some(_) if failed == 0 => "No run failed, but the suite did.".to_owned(),
        Some(_) => format!("{failed} of {all} runs {are} not passing."),
    }
}
