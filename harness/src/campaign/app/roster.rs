//! Which tests count, and how each has fared in the runs so far.

use std::collections::{BTreeMap, BTreeSet};

use growler_results::files::app::{AppFailure, SetAsideTest, Tally};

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
    /// Whether the clean runs named different tests, as with a random value in a name.
    has_random_names: bool,
    /// The failed tests of the first clean run, and its exit code.
    clean_ending: Option<(Vec<TestName>, Option<i32>)>,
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
            roster.clean_ending =
                Some((first.report.failed.keys().cloned().collect(), first.result.exit_code));
        }

        for run in clean_runs {
            let names = run.report.names();
            roster.expected.retain(|name| names.contains(name));
        }
        roster.has_random_names = has_random_names(clean_runs);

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
            if !self.is_recognized(name) {
                continue;
            }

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
        let mut failed: BTreeSet<_> = run.report.failed.keys().map(|name| self.test_of(name)).collect();
        failed.retain(|test| !self.is_set_aside(test));

        if run.has_failed() && failed.is_empty() && !self.is_failed_by_set_aside_tests(run) {
            failed.insert(Test::Command);
        }
        failed
    }

    /// A name that changes in each run cannot be followed, so its failure is the command's.
    fn test_of(&self, name: &TestName) -> Test {
        if self.is_recognized(name) { Test::Named(name.clone()) } else { Test::Command }
    }

    /// A hook may be reported only when it fails.
    fn is_recognized(&self, name: &TestName) -> bool {
        !self.has_random_names || self.expected.contains(name) || self.accepted.contains(&name.full)
    }

    /// Whether such tests account for the whole failure. They could hide a crash, or the failure of a later step.
    fn is_failed_by_set_aside_tests(&self, run: &Run) -> bool {
        let same_failures =
            self.clean_ending.as_ref().filter(|(failed, _)| failed.iter().eq(run.report.failed.keys()));
        let has_other_exit_code = same_failures.is_some_and(|(_, code)| *code != run.result.exit_code);
        !run.report.failed.is_empty() && self.missing(run).is_empty() && !has_other_exit_code
    }

    /// The tests without a result in a run: its report lacks them, or skips them although they pass in a clean run.
    pub(super) fn not_run(&self, run: &Run) -> BTreeSet<Test> {
        let skipped = self.passing.intersection(&run.report.skipped);

        let mut tests = self.missing(run);
        tests.extend(skipped.cloned().map(Test::Named));
        tests.retain(|test| !self.is_set_aside(test));
        tests
    }

    /// The tests that a run's report lacks.
    fn missing(&self, run: &Run) -> BTreeSet<Test> {
        let reported = run.report.names();
        self.expected.iter().filter(|name| !reported.contains(name)).cloned().map(Test::Named).collect()
    }

    pub(super) fn set_aside(&mut self, name: &TestName) {
        self.records.entry(Test::Named(name.clone())).or_default().is_set_aside = true;
    }

    pub(super) fn restore(&mut self, test: &Test) {
        if let Some(record) = self.records.get_mut(test) {
            record.is_set_aside = false;
        }
    }

    fn is_accepted(&self, test: &Test) -> bool {
        test.name().is_some_and(|name| self.accepted.contains(&name.full))
    }

    pub(super) fn is_set_aside(&self, test: &Test) -> bool {
        self.is_accepted(test) || self.records.get(test).is_some_and(|record| record.is_set_aside)
    }

    /// Whether the suite names its tests, and none is left that could show a finding.
    pub(super) fn is_exhausted(&self) -> bool {
        let mut passing = self.passing.iter().map(|name| Test::Named(name.clone()));
        !self.passing.is_empty() && passing.all(|test| self.is_set_aside(&test))
    }

    /// The runs without deviations, apart from the two clean ones.
    pub(super) fn controls(&self) -> u32 {
        self.runs_without.saturating_sub(2)
    }

    /// The exit code of the first clean run, if tests failed in it.
    pub(super) fn clean_exit_code(&self) -> Option<i32> {
        self.clean_ending.as_ref().filter(|(failed, _)| !failed.is_empty())?.1
    }

    /// The tests that have failed in any run.
    pub(super) fn failed_tests(&self) -> impl Iterator<Item = &Test> {
        self.records.keys()
    }

    pub(super) fn first_failure(&self, test: &Test) -> AppFailure {
        self.records.get(test).map(|record| record.first.clone()).unwrap_or_default()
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

    /// The tests that are set aside, and have failed only with deviations. They may have a rare bug, so no update accepts them.
    pub(super) fn doubtful_tests(&self) -> impl Iterator<Item = &Test> {
        let doubtful = self.records.iter().filter(|(_, record)| record.is_set_aside && record.without == 0);
        doubtful.map(|(test, _)| test).filter(|test| !self.is_accepted(test))
    }

    /// The tests that failed, and are set aside.
    pub(super) fn set_aside_tests(&self) -> Vec<SetAsideTest> {
        let mut tests = Vec::new();
        for (test, record) in self.records.iter().filter(|(test, _)| self.is_set_aside(test)) {
            let Some(name) = test.name() else { continue };
            tests.push(SetAsideTest {
                name: name.full.clone(),
                allowed: self.accepted.contains(&name.full),
                with: Tally { runs: self.runs_with, failed: record.with },
                without: Tally { runs: self.runs_without, failed: record.without },
                failure: record.first.clone(),
            });
        }
        tests
    }

    /// The tests that the baseline sets aside, and that never failed.
    pub(super) fn recovered(&self) -> Vec<&TestName> {
        let accepted = self.passing.iter().filter(|name| self.accepted.contains(&name.full));
        accepted.filter(|&name| !self.records.contains_key(&Test::Named(name.clone()))).collect()
    }
}

/// Whether two runs went alike, and still name different tests. A hook that fails in one of them changes the names too.
fn has_random_names(clean_runs: &[&Run]) -> bool {
    let [first, second] = clean_runs else { return false };
    first.report.failed.len() == second.report.failed.len()
        && first.report.names().len() == second.report.names().len()
        && first.report.names() != second.report.names()
}
