//! A failure, as far as it is explained, and whether the gate accepts it.

use std::collections::BTreeSet;

use growler_results::files::app::{FindingStatus, Tally};

use super::gate::{DeviationCase, Gate, Standing};
use super::run::Run;
use super::test_report::Test;

#[derive(Debug)]
pub(super) struct Finding {
    pub(super) status: FindingStatus,
    /// A run that failed, with only the rules that are blamed.
    pub(super) run: Run,
    pub(super) with: Tally,
    pub(super) without: Tally,
    /// The case that is blamed.
    pub(super) case: Option<DeviationCase>,
    /// The tests that it fails. The run has their failures.
    pub(super) tests: BTreeSet<Test>,
}

impl Finding {
    /// That of one run, in which these tests failed.
    pub(super) fn new(run: Run, tests: BTreeSet<Test>) -> Self {
        let once = Tally { runs: 1, failed: 1 };
        let finding = Self {
            status: FindingStatus::Unfinished,
            run,
            with: once,
            without: Tally::default(),
            case: None,
            tests,
        };
        if finding.run.journal.applied.is_empty() {
            return Self { status: FindingStatus::Flaky, with: Tally::default(), without: once, ..finding };
        }
        finding
    }

    /// A gate judges a finding of several rules differently from one of a single rule.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        (self.run.rules().len() > 1) == (other.run.rules().len() > 1)
    }

    /// Whether it has the cause of the tests for which another one had only rare suspects.
    pub(super) fn supersedes(&self, other: &Self) -> bool {
        other.status == FindingStatus::Rare && !other.has_cause() && other.tests.is_subset(&self.tests)
    }

    /// Adds the tests of another finding of its case.
    pub(super) fn absorb(&mut self, other: Self) {
        for (name, failure) in other.run.report.failed {
            let test = Test::Named(name.clone());
            if other.tests.contains(&test) && !self.tests.contains(&test) {
                self.run.report.failed.insert(name, failure);
            }
        }
        self.tests.extend(other.tests);
    }

    /// If its case is known, the tests that the baseline lacks.
    pub(super) fn new_tests(&self, gate: &Gate) -> Option<BTreeSet<Test>> {
        let known = gate.known.get(self.case.as_ref()?).filter(|_| !self.is_allowed(gate))?;
        let is_new = |test: &&Test| test.name().is_some_and(|name| !gate.is_listed(name, known));
        Some(self.tests.iter().filter(is_new).cloned().collect())
    }

    /// Whether one case is blamed that failed it each time, so that a baseline may list it.
    pub(super) fn has_cause(&self) -> bool {
        matches!(self.status, FindingStatus::Confirmed | FindingStatus::Rare) && self.case.is_some()
    }

    pub(super) fn is_recorded(&self, gate: &Gate) -> bool {
        gate.is_update && self.has_cause() && !self.run.rules().iter().any(|rule| gate.allows(rule))
    }

    pub(super) fn is_allowed(&self, gate: &Gate) -> bool {
        let standings: Vec<_> = self.run.rules().iter().map(|rule| gate.standing(rule)).collect();
        let Some(&least) = standings.iter().min() else { return false };

        match self.status {
            // A baseline cannot list what two known findings do together.
            FindingStatus::Confirmed if standings.len() > 1 && least > Standing::New => true,
            FindingStatus::Confirmed | FindingStatus::Rare => {
                (gate.is_update && self.has_cause()) || least == Standing::Accepted
            }
            FindingStatus::Flaky => least > Standing::KnownByTests,
            FindingStatus::Unfinished => least == Standing::Accepted,
        }
    }
}
