//! The tests of a suite, and their results in one run.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use growler_results::files::app::{AppFailure, ReportedTest};

/// What passes or fails.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Test {
    /// The command as a whole. It fails if no named test accounts for its exit status.
    Command,
    Named(TestName),
}

/// A test case of a JUnit report.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TestName {
    /// With the enclosing suites that `short` does not mention.
    pub(super) full: String,
    /// The class and the name. A baseline may list only these.
    pub(super) short: String,
}

impl TestName {
    /// Tests whose names and suites are equal are numbered in the order of the report.
    pub(super) fn of_all(tests: &[ReportedTest]) -> Vec<Self> {
        let mut names: Vec<_> = tests.iter().map(Self::of).collect();
        let mut indexes: HashMap<String, Vec<usize>> = HashMap::new();
        for (index, name) in names.iter().enumerate() {
            indexes.entry(name.full.clone()).or_default().push(index);
        }

        for namesakes in indexes.into_values().filter(|indexes| indexes.len() > 1) {
            for (number, index) in (1..).zip(namesakes) {
                names[index].full = format!("{} #{number}", names[index].full);
            }
        }
        names
    }

    fn of(test: &ReportedTest) -> Self {
        let suites = test.suites.iter().filter(|suite| !test.name.starts_with(*suite));
        let parts: Vec<_> = suites.chain([&test.name]).map(String::as_str).collect();
        Self { full: parts.join(" > "), short: test.name.clone() }
    }

    pub(super) fn without_suites(&self) -> Self {
        Self { full: self.short.clone(), short: self.short.clone() }
    }
}

impl Test {
    pub(super) fn name(&self) -> Option<&TestName> {
        match self {
            Self::Command => None,
            Self::Named(name) => Some(name),
        }
    }
}

/// The JUnit results of one run. It is empty without `--junit`.
#[derive(Debug, Clone, Default)]
pub(super) struct TestReport {
    pub(super) passed: BTreeSet<TestName>,
    pub(super) skipped: BTreeSet<TestName>,
    pub(super) failed: BTreeMap<TestName, AppFailure>,
    /// The failed tests in the order of the report, which is usually that of their runs.
    pub(super) failure_order: Vec<TestName>,
}

impl TestReport {
    pub(super) fn names(&self) -> BTreeSet<&TestName> {
        self.passed.iter().chain(&self.skipped).chain(self.failed.keys()).collect()
    }

    /// Names each failure by its short name, unless another test has that too.
    pub(super) fn label_failures(&mut self) {
        let mut counts: HashMap<String, usize> = HashMap::new();
        for name in self.names() {
            *counts.entry(name.short.clone()).or_default() += 1;
        }

        for (name, failure) in &mut self.failed {
            let label = if counts[&name.short] > 1 { &name.full } else { &name.short };
            failure.test = Some(label.clone());
        }
    }

    pub(super) fn without_suites(&self) -> Self {
        let failed = self.failed.iter().map(|(name, failure)| (name.without_suites(), failure.clone()));
        Self {
            passed: self.passed.iter().map(TestName::without_suites).collect(),
            skipped: self.skipped.iter().map(TestName::without_suites).collect(),
            failed: failed.collect(),
            failure_order: self.failure_order.iter().map(TestName::without_suites).collect(),
        }
    }

    /// Whether two runs of the same tests name their suites differently, as with a time in the name.
    pub(super) fn has_other_suites(&self, other: &Self) -> bool {
        let other_names = other.names();
        let other_shorts: BTreeSet<_> = other_names.iter().map(|name| &name.short).collect();
        self.names().iter().any(|name| !other_names.contains(name) && other_shorts.contains(&name.short))
    }
}

#[cfg(test)]
mod tests {
    use growler_results::files::app::TestOutcome;

    use super::*;

    #[test]
    fn each_test_of_a_report_has_a_name_of_its_own() {
        let tests = [("users", "lists"), ("", "lists"), ("users", "lists"), ("Shop", "Shop: adds")].map(
            |(suite, name)| ReportedTest {
                suites: Vec::from_iter((!suite.is_empty()).then(|| suite.to_owned())),
                name: name.to_owned(),
                outcome: TestOutcome::Passed,
            },
        );

        let names = Vec::from_iter(TestName::of_all(&tests).into_iter().map(|name| name.full));
        assert_eq!(names, ["users > lists #1", "lists", "users > lists #2", "Shop: adds"]);
    }
}
