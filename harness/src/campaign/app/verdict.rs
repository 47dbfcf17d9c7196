//! The verdict of a search, with its reasons and notes.

use std::time::Duration;

use growler_results::files::app::{AppFile, FindingStatus};
use growler_results::verdict::Verdict;

use super::gate::DeviationCase;
use super::runner::Stop;
use super::schedule::Gaps;
use crate::terminal::counted;

/// Later runs are slower by their retries, and some fail.
const TIME_MARGIN: f64 = 1.5;

/// Adds the reasons and notes to the file. `elapsed` is the time of its runs.
pub(super) fn conclude(file: &mut AppFile, stop: Option<Stop>, gaps: &Gaps, elapsed: Duration) -> Verdict {
    let mut reasons = Vec::new();
    match stop {
        Some(Stop::Time(_)) if gaps.untried.is_empty() => {
            let untried: usize = file.coverage.iter().map(|kind| kind.untried).sum();
            let left = if untried > 0 {
                format!("{} not tried", counted(untried, "deviation"))
            } else {
                "only repeats left".to_owned()
            };
            file.notes.push(format!("--time ended with {left}"));
        }
        Some(Stop::Time(_)) => {
            let time = time_for(elapsed, file.runs, gaps.runs);
            reasons.push((
                Verdict::Unknown,
                format!("--time ended with {}; --time {time} should do", untested(&gaps.untried)),
            ));
        }
        Some(Stop::Interrupted) => {
            reasons.push((Verdict::Interrupted, "the search was interrupted".to_owned()));
        }
        Some(Stop::Failed(why, _)) => reasons.push((Verdict::Environment, why)),
        None if gaps.untried.is_empty() => {}
        None => {
            reasons.push((Verdict::Unknown, format!("the search gave up with {}", untested(&gaps.untried))));
        }
    }

    if !gaps.unreached.is_empty() {
        let reason =
            format!("requests of the clean runs did not recur, which left {}", untested(&gaps.unreached));
        reasons.push((Verdict::Unknown, reason));
    }
    if !gaps.irregular.is_empty() {
        file.notes
            .push(format!("deviations that only one clean run allowed left {}", untested(&gaps.irregular)));
    }

    reasons.extend(set_aside_reasons(file).into_iter().map(|reason| (Verdict::Unknown, reason)));
    if has(file, FindingStatus::Flaky) {
        reasons.push((
            Verdict::Unknown,
            "the command is flaky: the same deviations gave different results".to_owned(),
        ));
    }
    if has(file, FindingStatus::Unfinished) {
        reasons.push((
            Verdict::Unknown,
            "the search ended before a failure was confirmed; it needs more --time".to_owned(),
        ));
    }
    if has(file, FindingStatus::Rare) {
        let reason =
            "a test failed on an empty page that its data rarely allows; fixed keys would confirm that";
        reasons.push((Verdict::Unknown, reason.to_owned()));
    }
    if file.findings.is_empty() && file.coverage.iter().all(|kind| kind.passed + kind.set_aside == 0) {
        reasons.push((Verdict::Vacuous, "no run with a deviation was completed".to_owned()));
    }

    let found = if has(file, FindingStatus::Confirmed) { Verdict::Violation } else { Verdict::Pass };
    let verdict = reasons.iter().fold(found, |worst, (verdict, _)| worst.combine(*verdict));
    file.reasons.extend(reasons.into_iter().map(|(_, reason)| reason));
    verdict
}

fn set_aside_reasons(file: &AppFile) -> Vec<String> {
    let unaccepted = file.set_aside_tests.iter().filter(|test| !test.allowed);
    let (failing, doubtful): (Vec<_>, Vec<_>) = unaccepted.partition(|test| test.without.failed > 0);

    let mut reasons = Vec::new();
    if !failing.is_empty() {
        let tests = counted(failing.len(), "test");
        reasons.push(format!(
            "{tests} failed without deviations; fix that, or accept it with --baseline-update"
        ));
    }
    if !doubtful.is_empty() {
        let tests = counted(doubtful.len(), "test");
        reasons.push(format!("{tests} failed only with deviations, but not repeatably; if it is no race, add the name to a baseline's app_set_aside"));
    }
    reasons
}

fn has(file: &AppFile, status: FindingStatus) -> bool {
    file.findings.iter().any(|finding| finding.status == status && !finding.allowed)
}

fn untested(cases: &[DeviationCase]) -> String {
    let example = cases.first().map(|DeviationCase { kind, shape }| format!(", such as {kind} for {shape}"));
    format!("{} of kind and shape{}", counted(cases.len(), "untested pair"), example.unwrap_or_default())
}

/// The `--time` for so many `more` runs than were `done`.
fn time_for(elapsed: Duration, done: u32, more: usize) -> String {
    let seconds = TIME_MARGIN * elapsed.as_secs_f64() * (1.0 + more as f64 / f64::from(done.max(1)));
    format!("{}m", (seconds / 60.0).ceil())
}
