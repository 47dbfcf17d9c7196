//! Which tests count, and how each has fared in the runs so far.

use std::collections::{BTreeMap, BTreeSet};

use growler_results::internal::{AppFailure, SetAsideTest, Tally};

use super::run::Run;
use super::test_report::{Test, TestName};

/// The failures of one test.
#[derive(Debug, Default)]
struct Record {
    with: u32,
    without: u32,
    first: AppFailure,
    is_set_aside: bool,
}

#[derive(Debug, Default)]
pub(super) struct Roster {
    /// The tests that a baseline sets aside.
    accepted: BTreeSet<String>,
    /// The tests that each clean run reported.
    expected: BTreeSet<TestName>,
    /// Those that passed in the first.
    passing: BTreeSet<TestName>,
    records: BTreeMap<Test, Record>,
    runs_with: u32,
    runs_without: u32,
}

impl Roster {
    pub(super) fn new(clean_runs: &[&Run], accepted: BTreeSet<String>) -> Self {
        let mut roster = Self { accepted, ..Self::default() };
        if let Some(first) = clean_runs.first() {
            roster.passing.clone_from(&first.report.passed);
            roster.expected = first.report.names().into_iter().cloned().collect();
        }

        for run in clean_runs {
            let names = run.report.names();
            roster.expected.retain(|name| names.contains(name));
        }
        for run in clean_runs {
            roster.observe(run);
        }
        roster
    }

    /// Counts a run. A test that fails without deviations is set aside.
    pub(super) fn observe(&mut self, run: &Run) {
        let has_deviated = !run.journal.applied.is_empty();
        *(if has_deviated { &mut self.runs_with } else { &mut self.runs_without }) += 1;

        for (name, failure) in &run.report.failed {
            let record = self.count_failure(Test::Named(name.clone()), has_deviated);
            if record.with + record.without == 1 {
                record.first = failure.clone();
            }
            record.is_set_aside |= !has_deviated;
        }
        if self.failures(run).contains(&Test::Command) {
            self.count_failure(Test::Command, has_deviated);
        }
    }

    fn count_failure(&mut self, test: Test, has_deviated: bool) -> &mut Record {
        let record = self.records.entry(test).or_default();
        *(if has_deviated { &mut record.with } else { &mut record.without }) += 1;
        record
    }

    /// The tests that count, and that failed in this run.
    pub(super) fn failures(&self, run: &Run) -> BTreeSet<Test> {
        let named = run.report.failed.keys().map(|name| Test::Named(name.clone()));
        let mut failed: BTreeSet<_> = named.filter(|test| !self.is_set_aside(test)).collect();

        // A test that is set aside accounts for the exit status, and so could hide a crash.
        let reported = run.report.names();
        let is_cut_short = self.expected.iter().any(|name| !reported.contains(name));
        if run.has_failed() && failed.is_empty() && (run.report.failed.is_empty() || is_cut_short) {
            failed.insert(Test::Command);
        }
        failed
    }

    pub(super) fn set_aside(&mut self, name: &TestName) {
        self.records.entry(Test::Named(name.clone())).or_default().is_set_aside = true;
    }

    pub(super) fn is_set_aside(&self, test: &Test) -> bool {
        let is_accepted = test.name().is_some_and(|name| name.is_in(&self.accepted));
        is_accepted || self.records.get(test).is_some_and(|record| record.is_set_aside)
    }

    /// Whether the suite names its tests, and none is left that could show a finding.
    pub(super) fn is_exhausted(&self) -> bool {
        let mut passing = self.passing.iter().map(|name| Test::Named(name.clone()));
        !self.passing.is_empty() && passing.all(|test| self.is_set_aside(&test))
    }

    pub(super) fn failure_count(&self, test: &Test) -> u32 {
        self.records.get(test).map_or(0, |record| record.with + record.without)
    }

    /// The number of runs in which a test passed.
    pub(super) fn passes(&self, test: &Test) -> u32 {
        let concerned = BTreeSet::from([test, &Test::Command]);
        let failures: u32 = concerned.into_iter().map(|test| self.failure_count(test)).sum();
        (self.runs_with + self.runs_without).saturating_sub(failures)
    }

    /// The tests that failed, and are set aside. An update accepts them all.
    pub(super) fn set_aside_tests(&self, is_update: bool) -> Vec<SetAsideTest> {
        let mut tests = Vec::new();
        for (test, record) in self.records.iter().filter(|(test, _)| self.is_set_aside(test)) {
            let Some(name) = test.name() else { continue };
            tests.push(SetAsideTest {
                name: name.full.clone(),
                allowed: is_update || name.is_in(&self.accepted),
                with: Tally { runs: self.runs_with, failed: record.with },
                without: Tally { runs: self.runs_without, failed: record.without },
                failure: record.first.clone(),
            });
        }
        tests
    }

    /// The tests that the baseline sets aside, and that never failed.
    pub(super) fn recovered(&self) -> Vec<&TestName> {
        let accepted = self.passing.iter().filter(|name| name.is_in(&self.accepted));
        accepted.filter(|&name| !self.records.contains_key(&Test::Named(name.clone()))).collect()
    }
}
