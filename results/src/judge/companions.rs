//! Joins the results of a run's workloads into one verdict.
//!
//! A *companion* is a workload that ran beside the *lead*. A violation in it always counts, and so does a check that could not
//! decide, unless it lacked operations. One that tested too little counts only if the user named it, or if the system failed its
//! requests.

use std::collections::BTreeSet;

use growler_checker::collections::collect_tree::CollectTree;

use crate::files::contents::RecordedRun;
use crate::verdict::{Choice, Companion, FailedRequests, Limitation, Reason, Results, Verdict};

/// The operations from which a function that never succeeded says something about the system.
const OPERATIONS_MIN: u64 = 50;

/// Almost nothing has succeeded if fewer than one in so many operations did.
const ONE_OK_IN: u64 = 20;

impl Companion {
    /// The companion whose `run` has these results.
    #[must_use]
    pub fn of(run: &RecordedRun, results: Results) -> Self {
        let (coverage, stats) = (&run.end.coverage, results.stats);
        let is_refused = coverage.refused.iter().any(|(f, refused)| refused.too_many(f).is_some());
        let fails_often = results.failed_requests.as_ref().is_some_and(FailedRequests::prevent_a_pass);
        // If nothing failed, a function that was never ok was never called. The checks may then have nothing to decide.
        let lacks_calls = !coverage.never_ok.is_empty() && stats.ok == stats.ops;
        let serves_nothing = stats.ok * ONE_OK_IN < stats.ops
            || (stats.ops >= OPERATIONS_MIN && !coverage.never_ok.is_empty() && !lacks_calls);
        let lacks_final_reads =
            coverage.ending.as_ref().is_some_and(|one| one.coverage().has_many_failures());

        let has_failed = is_refused || fails_often || serves_nothing || lacks_final_reads;
        // A cap that ends so small a load may also refuse its final reads.
        let is_starved =
            coverage.cut.is_some() && results.reasons.iter().any(|one| one.verdict == Verdict::Vacuous);
        let is_only_undecided = results.findings.is_empty()
            && results.reasons.iter().all(|one| one.verdict == Verdict::Vacuous || one.is_undecided_check());
        let has_tested_little = results.verdict == Verdict::Vacuous
            || (results.verdict == Verdict::Unknown && is_only_undecided && (lacks_calls || is_starved));
        let is_too_small = has_tested_little && !has_failed;
        let counts = run.test.chosen == Some(Choice::Named) || !is_too_small;
        Self { workload: run.test.workload.clone(), counts, results }
    }
}

/// The reasons of the companions with a verdict that `is_wanted`, apart from those that the lead `has` itself, such as an
/// interruption.
pub(super) fn reasons(
    companions: &[Companion],
    has: &[Reason],
    is_wanted: impl Fn(Verdict) -> bool,
) -> Vec<Reason> {
    let is_shared = |own: &Reason| has.iter().any(|one| one.anomaly.is_none() && one.text == own.text);
    let all = companions.iter().flat_map(Companion::reasons);
    all.filter(|(own, _)| is_wanted(own.verdict) && !is_shared(own)).map(|(_, reason)| reason).collect()
}

/// A reason for each workload that the baseline has and that could not be set up. An update accepts that one is no longer offered.
pub(super) fn lost_workloads(run: &RecordedRun) -> impl Iterator<Item = Reason> {
    let is_update = run.test.baseline.as_ref().is_some_and(|gate| gate.update);
    let omitted = run.test.omitted_workloads.iter();
    omitted
        .filter(move |(_, omission)| omission.is_in_baseline && !(is_update && omission.is_regression()))
        .map(|(name, omission)| {
            let (verdict, what) = match omission.limitation {
                Limitation::NotOffered => (Verdict::Violation, format!("new: {name} is no longer offered")),
                Limitation::Untestable => {
                    (Verdict::Vacuous, format!("{name} is in the baseline, but did not run"))
                }
            };
            Reason {
                workload: Some(name.clone()),
                ..Reason::new(verdict, format!("{what}: {}", omission.why))
            }
        })
}

/// Extends the lead's results, whose reasons already cover the companions, with the rest.
pub(super) fn joined(mut lead: Results, companions: &[Companion], run: Option<&RecordedRun>) -> Results {
    if companions.is_empty() {
        return lead;
    }
    let notes = Vec::from_iter(companions.iter().flat_map(|companion| companion.notes(&lead.notes)));
    lead.notes.extend(notes);
    lead.workload = run.map(|run| run.test.workload.clone());
    lead.companions = companions.to_vec();
    lead.valid = lead.of_each_workload().map(|results| results.valid).fold(lead.valid, Ord::max);

    let fails_somewhere = |name: &String| {
        lead.of_each_workload().any(|results| {
            !results.allowed.contains(name) && results.findings.iter().any(|finding| finding.name() == name)
        })
    };
    let allowed = lead.of_each_workload().flat_map(|results| &results.allowed);
    let allowed: BTreeSet<String> = allowed.filter(|name| !fails_somewhere(name)).cloned().collect_tree();
    Results { allowed: allowed.into_iter().collect(), ..lead }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::tests::Input;
    use crate::verdict::OpCounts;

    #[test]
    fn a_function_that_was_never_ok_counts_only_if_it_may_have_been_called() {
        let mut run = RecordedRun::default();
        run.end.coverage.never_ok = vec!["add".to_owned()];
        let undecided = "the check set-full could not decide";
        for (verdict, why, fail, counts) in [
            (Verdict::Vacuous, "", 0, false),
            (Verdict::Unknown, undecided, 0, false),
            (Verdict::Unknown, "`ok` responses without a usable result could not be checked: 1", 0, true),
            (Verdict::Violation, "", 0, true),
            (Verdict::Vacuous, "", 9, true),
            (Verdict::Unknown, undecided, 9, true),
        ] {
            let stats = OpCounts { ops: 60 + fail, ok: 60, fail, info: 0 };
            let reasons = vec![Reason::new(verdict, why)];
            let results = Results { verdict, stats, reasons, ..Input::default().results() };
            assert_eq!(Companion::of(&run, results).counts, counts, "{verdict:?}, {why}, {fail}");
        }
    }
}
