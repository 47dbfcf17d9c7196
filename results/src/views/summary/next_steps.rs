//! The commands that follow from the verdict of a run.

use growler_checker::finding::Facts;

use super::data::Command;
use super::diagnostic::Diagnostic;
use crate::files::contents::Contents;
use crate::files::phase_kind::PhaseKind;
use crate::files::test_file::{TestFile, check_line, command_line};
use crate::verdict::{Results, Verdict};

/// The command to suggest for the run's verdict, if any. `first` is its first finding, and `folder` its directory.
pub(super) fn next(contents: &Contents<'_>, first: Option<&Diagnostic>, folder: &str) -> Vec<Command> {
    let (Some(test), Some(results)) = (&contents.test, &contents.results) else { return Vec::new() };
    let step = match results.verdict {
        Verdict::Violation => shrink(contents, first, folder).or_else(|| bug_report(test, results, folder)),
        Verdict::Unknown => recheck(test, results, folder),
        Verdict::Vacuous => longer_run(test, results),
        // The reasons of these verdicts already say what to do, if anything.
        Verdict::Pass | Verdict::Environment | Verdict::Interrupted | Verdict::Usage | Verdict::Internal => {
            None
        }
    };
    Vec::from_iter(step)
}

/// The commands that repeat the test `test`, and that check the history at `folder` again. Each is omitted if it is not
/// available.
pub(super) fn again(test: Option<&TestFile>, folder: &str) -> Vec<Command> {
    let run = test.map(|test| Command::repeat(test.command_line()));
    let check = check_line(test, folder).map(|line| Command { purpose: "check its history again", line });
    run.into_iter().chain(check).collect()
}

/// Suggests `growler shrink` if the first finding followed a fault, because the script of a bug report cannot inject
/// one.
fn shrink(contents: &Contents<'_>, first: Option<&Diagnostic>, folder: &str) -> Option<Command> {
    let first = first.filter(|first| first.follows_fault && !first.is_accepted())?;
    let line = contents.shrink_line(folder, &first.kind)?;
    Some(Command { purpose: "find the faults that it needs", line })
}

/// Suggests `growler repro` for the first finding. That needs requests recorded by growler's own client, so for an
/// external client, or a finding about the run itself, this suggests repeating the test. `None` if there is no finding,
/// or the first is allowed or passes the baseline.
fn bug_report(test: &TestFile, results: &Results, folder: &str) -> Option<Command> {
    let (_, first) = results.all_findings().into_iter().next()?;
    if first.passes_baseline() || results.allowed.iter().any(|name| name == first.name()) {
        return None;
    }
    if test.has_external_client() || matches!(first.facts, Facts::Run(_)) {
        let line = test.command_line();
        return Some(Command { purpose: "repeat the test with the same faults", line });
    }
    Some(Command {
        purpose: "write a bug report",
        line: command_line(&["repro".to_owned(), folder.to_owned()]),
    })
}

/// Suggests `growler check` if a check was undecided: a run limits the time of its checks, and that command does not.
fn recheck(test: &TestFile, results: &Results, folder: &str) -> Option<Command> {
    // `durability` needs no search. It is undecided if a replica may still be lagging, which only another run can settle.
    let checks = results.of_each_workload().flat_map(|results| &results.checks);
    let mut searches = checks.filter(|(name, _)| *name != "durability");
    let has_undecided_check = searches.any(|(_, check)| check.why_undecided().next().is_some());
    let line = check_line(Some(test), folder).filter(|_| has_undecided_check)?;
    Some(Command { purpose: "check it without a time limit", line })
}

/// Suggests the same test with a longer `--time` if this run did too little. `None` if more time would not help, because
/// the load stopped early or too many requests failed, and if the run is one window of a longer test or its command is
/// unknown.
fn longer_run(test: &TestFile, results: &Results) -> Option<Command> {
    let is_sound = test.timings.stopped_early.is_none() && results.failed_requests.is_none();
    let coverage = &test.end.as_ref()?.coverage;
    let ok = results.of_each_workload().map(|results| results.stats.ok).sum();
    let did_too_little = coverage.needs_more_time(ok);
    if !is_sound || !did_too_little || test.window.is_some() || test.command.is_empty() {
        return None;
    }

    let seconds = longer_time(PhaseKind::load_ns(&test.timings)? / 1_000_000_000, ok, coverage.min_ok);
    let mut command = without_time(&test.command);
    command.extend(["--time".to_owned(), format!("{seconds}s")]);
    Some(Command { purpose: "test for longer", line: TestFile { command, ..test.clone() }.command_line() })
}

/// The duration of a longer run, in seconds: enough to reach 1.5 times `min_ok` successful operations at the rate of
/// `ok` in `seconds`, but at least three times as long, and at least 10 s.
fn longer_time(seconds: u64, ok: u64, min_ok: u64) -> u64 {
    let factor = min_ok.saturating_add(min_ok / 2).div_ceil(ok);
    seconds.max(1).saturating_mul(factor.max(3)).max(10)
}

fn without_time(arguments: &[String]) -> Vec<String> {
    let mut kept = Vec::new();
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        if argument == "--time" {
            arguments.next();
        } else if !argument.starts_with("--time=") {
            kept.push(argument.clone());
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_longer_run_can_reach_min_ok() {
        assert_eq!(super::longer_time(5, 747, 5_000), 55);
        assert_eq!(super::longer_time(5, 747, 500), 15);
    }
}
