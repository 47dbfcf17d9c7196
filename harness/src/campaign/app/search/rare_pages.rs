//! Explains a failure by an empty page that the test's data allows only now and then.
//!
//! A page is empty only if the filter rejects its first item. With random keys, a repeat of the run usually has no such page,
//! and its pass says nothing. Only the runs that had the page count.

use std::collections::BTreeSet;

use growler_results::files::app::{FindingStatus, Tally};
use growler_workloads::deviation::Rule;

use super::super::finding::Finding;
use super::super::gate::DeviationCase;
use super::super::run::Run;
use super::super::runner::Stop;
use super::super::test_report::Test;
use super::evidence::FAILURES_MIN;
use super::experiment::Experiment;
use super::run_log::ignored_empty_pages;

/// The further runs in which a page may come again.
const ATTEMPTS_MAX: usize = 6;

/// The rules of a failure's empty pages that have failed the test whenever they came, and most often.
pub(super) fn suspects(experiment: &Experiment<'_>, test: &Test, failure: &Run) -> Vec<Rule> {
    let mut pages: BTreeSet<_> = ignored_empty_pages(failure).collect();
    pages.retain(|rule| accounts_for_failures(experiment, rule, test));

    let most = pages.iter().map(|rule| tally(experiment, rule, test).failed).max();
    pages.retain(|rule| Some(tally(experiment, rule, test).failed) == most);
    pages.into_iter().cloned().collect()
}

fn tally(experiment: &Experiment<'_>, rule: &Rule, test: &Test) -> Tally {
    experiment.log.with_empty_page(&DeviationCase::of(rule), test)
}

/// A test that fails without the page is flaky, unless it has another cause.
fn accounts_for_failures(experiment: &Experiment<'_>, rule: &Rule, test: &Test) -> bool {
    let Tally { runs, failed } = tally(experiment, rule, test);
    let has_other_failures = experiment.roster.failure_count(test) > failed;
    failed == runs && (!has_other_failures || experiment.has_cause(test))
}

/// Tries to get the suspected pages again, one at a time. None if no suspect is left.
pub(super) fn pursue(
    experiment: &mut Experiment<'_>,
    test: &Test,
    failure: &Run,
) -> Result<Option<Finding>, Stop> {
    for attempt in 0..ATTEMPTS_MAX {
        let rules = suspects(experiment, test, failure);
        if rules.is_empty() || is_confirmed(experiment, &rules, test) {
            break;
        }
        experiment.run(std::slice::from_ref(&rules[attempt % rules.len()]))?;
    }

    let rules = suspects(experiment, test, failure);
    let Some(first) = rules.first() else { return Ok(None) };
    Ok(Some(Finding {
        status: if is_confirmed(experiment, &rules, test) {
            FindingStatus::Confirmed
        } else {
            FindingStatus::Rare
        },
        run: failure.with_only(&rules),
        with: tally(experiment, first, test),
        without: Tally { runs: experiment.roster.controls(), failed: 0 },
        case: (rules.len() == 1).then(|| DeviationCase::of(first)),
        tests: BTreeSet::from([test.clone()]),
    }))
}

fn is_confirmed(experiment: &Experiment<'_>, suspects: &[Rule], test: &Test) -> bool {
    matches!(suspects, [only] if tally(experiment, only, test).failed as usize >= FAILURES_MIN)
}
