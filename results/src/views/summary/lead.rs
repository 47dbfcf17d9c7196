//! The sentence that says what the verdict of a run means.

use growler_checker::finding::Finding;
use growler_checker::verdict::Validity;

use crate::analysis::meaning::{is_of_the_promise, is_sequential};
use crate::baseline::Changes;
use crate::files::contents::Contents;
use crate::text::words::{grouped, join_and};
use crate::verdict::{Companion, Omission, Results, Verdict};

/// What the verdict means here, in one sentence.
pub(super) fn of(contents: &Contents<'_>) -> String {
    if let Some(companion) = contents.results.as_ref().and_then(culprit) {
        let own = Contents { results: Some(companion.results.clone()), ..Contents::default() };
        return format!("Workload {}: {}", companion.workload, of(&own));
    }

    let verdict = contents.results.as_ref().map(|results| results.verdict);
    let promise = contents.promise();
    let promised = if is_sequential(contents) {
        "DynamoDB's documented behaviour".to_owned()
    } else if promise.is_empty() {
        "The consistency model".to_owned()
    } else {
        format!("The consistency model “{promise}”")
    };
    let changes = contents.results.as_ref().and_then(|results| results.baseline.as_ref());
    match verdict {
        Some(Verdict::Pass) if changes.is_some_and(|changes| changes.written) => {
            "The baseline now records this run.".to_owned()
        }
        Some(Verdict::Pass) if changes.is_some() => {
            "The gate found no regression from the baseline.".to_owned()
        }
        Some(Verdict::Violation) if changes.is_some_and(Changes::has_only_rises) => {
            "A known anomaly has become far more frequent than in the baseline.".to_owned()
        }
        Some(Verdict::Violation) if changes.is_some_and(Changes::is_worse) => {
            "The run found failures that the baseline does not have.".to_owned()
        }
        Some(Verdict::Violation) if changes.is_some() && lacks_workload(contents) => {
            "The system no longer offers a workload that the baseline has.".to_owned()
        }
        Some(Verdict::Pass)
            if contents.results.iter().flat_map(|all| &all.companions).any(|one| one.counts) =>
        {
            passed(contents, "Each workload’s consistency model")
        }
        Some(Verdict::Pass) => passed(contents, &promised),
        Some(Verdict::Violation) => violated(contents, &promised),
        Some(Verdict::Unknown) if has_undecided_rise(contents) => {
            "A known anomaly was far more frequent than in the baseline, and the run cannot tell whether by chance.".to_owned()
        }
        Some(Verdict::Unknown) => "A check could not decide whether the history is valid.".to_owned(),
        Some(Verdict::Vacuous) => "Too little was tested for a pass.".to_owned(),
        Some(Verdict::Environment) => "A problem of the environment prevented the test.".to_owned(),
        Some(Verdict::Interrupted) => "The run was interrupted; what was recorded was checked.".to_owned(),
        Some(Verdict::Usage) => "The test's options are invalid.".to_owned(),
        Some(Verdict::Internal) => "Growler itself failed.".to_owned(),
        None => "This run was not checked.".to_owned(),
    }
}

/// The companion that makes the verdict a violation, if the lead does not.
fn culprit(results: &Results) -> Option<&Companion> {
    let first = results.reasons.iter().find(|reason| reason.verdict == Verdict::Violation);
    let name = first.filter(|_| results.verdict == Verdict::Violation)?.workload.as_ref()?;
    results.companions.iter().find(|companion| companion.workload == *name)
}

fn has_undecided_rise(contents: &Contents<'_>) -> bool {
    let all = contents.results.iter().flat_map(Results::of_each_workload);
    all.flat_map(|results| &results.baseline).any(|changes| !changes.undecided_rises.is_empty())
}

fn lacks_workload(contents: &Contents<'_>) -> bool {
    contents.test.iter().flat_map(|test| test.omitted_workloads.values()).any(Omission::is_regression)
}

fn passed(contents: &Contents<'_>, promised: &str) -> String {
    let known: Vec<&String> = contents.results.iter().flat_map(|results| &results.allowed).collect();
    if known.is_empty() {
        return format!("{promised} held throughout this run.");
    }
    format!("Only allowed or expected anomalies were found: {}.", join_and(&known, "and"))
}

/// Lists the names of these findings, each once and in their order.
fn names(found: Vec<&Finding>) -> String {
    let by_name = grouped(found.into_iter().map(|finding| (finding.name(), ())));
    join_and(&Vec::from_iter(by_name.into_iter().map(|(name, _)| name)), "and")
}

fn violated(contents: &Contents<'_>, promised: &str) -> String {
    let allowed = |kind: &String| contents.results.iter().any(|results| results.allowed.contains(kind));
    let found = contents.findings().iter().filter(|finding| !allowed(&finding.anomaly.kind));
    let (broken, others): (Vec<_>, Vec<_>) = found.partition(|finding| is_of_the_promise(&finding.check));
    let mut checks = contents.results.iter().flat_map(|results| &results.checks);
    let is_undecided =
        checks.any(|(name, check)| is_of_the_promise(name) && check.valid == Validity::Unknown);
    match (broken.is_empty(), others.is_empty()) {
        (true, true) if has_failing_case(contents) => format!("{promised} was violated."),
        (true, true) => "The expected anomaly was not found.".to_owned(),
        (true, false) if is_undecided => {
            format!("{promised} was not decided, but the run found: {}.", names(others))
        }
        (true, false) => format!("{promised} was not violated, but the run found: {}.", names(others)),
        (false, true) => format!("{promised} was violated: {}.", names(broken)),
        (false, false) => {
            format!("{promised} was violated: {}; the run also found {}.", names(broken), names(others))
        }
    }
}

/// Whether a test case of the check `api` failed the run, which can happen even if the finding that counts it is allowed.
fn has_failing_case(contents: &Contents<'_>) -> bool {
    contents.results.iter().flat_map(|results| &results.reasons).any(|reason| reason.anomaly.is_some())
}
