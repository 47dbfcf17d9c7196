//! What all runs of a search show together, for failures that cannot be repeated at will.
//!
//! Whether a short page is empty depends on the data, which may be random. And one exception may crash the command in one
//! run, and fail a test in the next.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use growler_results::files::app::Tally;
use growler_workloads::deviation::Rule;

use super::super::gate::{DeviationCase, is_variant};
use super::super::roster::Roster;
use super::super::run::Run;
use super::super::test_report::Test;

#[derive(Default)]
pub(super) struct RunLog {
    entries: Vec<LoggedRun>,
    /// Each test's last failure, with only the rules of its ignored empty pages, if it had any.
    pub(super) page_failures: BTreeMap<Test, Rc<Run>>,
}

struct LoggedRun {
    /// Kept only if a test failed.
    rules: Vec<Rule>,
    /// The cases of the empty pages at which the application stopped.
    empty_pages: BTreeSet<DeviationCase>,
    /// With those that are set aside.
    failed: BTreeSet<Test>,
    not_run: BTreeSet<Test>,
}

/// The rules that gave an empty page, whose cursor the application did not follow.
pub(super) fn ignored_empty_pages(run: &Run) -> impl Iterator<Item = &Rule> {
    let pages = run.journal.applied.iter().filter(|applied| applied.is_empty_page && !applied.is_recovered);
    pages.map(|applied| &*applied.hit.rule)
}

impl RunLog {
    pub(super) fn add(&mut self, run: &Run, roster: &Roster) {
        let mut failed = roster.failures(run);
        failed.extend(run.report.failed.keys().cloned().map(Test::Named));

        let pages: Vec<_> = ignored_empty_pages(run).cloned().collect();
        if !failed.is_empty() && !pages.is_empty() {
            let failure = Rc::new(run.with_only(&pages));
            self.page_failures.extend(failed.iter().map(|test| (test.clone(), Rc::clone(&failure))));
        }

        self.entries.push(LoggedRun {
            rules: if failed.is_empty() { Vec::new() } else { run.rules() },
            empty_pages: pages.iter().map(DeviationCase::of).collect(),
            failed,
            not_run: roster.not_run(run),
        });
    }

    /// How a test fared in the runs in which the application stopped at an empty page of this case.
    pub(super) fn with_empty_page(&self, case: &DeviationCase, test: &Test) -> Tally {
        let mut tally = Tally::default();
        for entry in self.entries.iter().filter(|entry| entry.empty_pages.contains(case)) {
            tally.runs += u32::from(!entry.not_run.contains(test));
            tally.failed += u32::from(entry.failed.contains(test));
        }
        tally
    }

    /// Whether a test has failed only in runs with this rule, or a variant of it.
    pub(super) fn has_failed_only_with(&self, rule: &Rule, test: &Test) -> bool {
        let mut failures = self.entries.iter().filter(|entry| entry.failed.contains(test));
        failures.all(|entry| entry.rules.iter().any(|applied| is_variant(applied, rule)))
    }
}
