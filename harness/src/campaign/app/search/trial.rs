//! One run in the evidence, and the rules that it points to.

use std::collections::{BTreeMap, BTreeSet};

use super::super::run::Run;
use super::super::test_report::Test;

/// Rules, by their indexes in the evidence.
pub(super) type RuleSet = BTreeSet<usize>;

/// The rules that each test has passed with.
pub(super) type Harmless<'t> = BTreeMap<&'t Test, RuleSet>;

/// What chose the rules of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// They are many, and mostly harmless.
    Schedule,
    Planner,
}

pub(super) struct Trial {
    pub(super) rules: RuleSet,
    /// Those that a test's pass clears. One that has spared a call may have spared the test's.
    pub(super) tested: RuleSet,
    /// The rule of each deviation that the application does not seem to have coped with, in the order of the requests.
    pub(super) suspicious: Vec<usize>,
    /// The rule at which the program stopped, if it sent fewer requests than in a clean run.
    pub(super) last: Option<usize>,
    pub(super) failed: BTreeSet<Test>,
    /// The tests that the run did not get to.
    pub(super) not_run: BTreeSet<Test>,
    /// The tests whose failure has been dealt with, although no single rule is its cause.
    pub(super) closed: BTreeSet<Test>,
    pub(super) source: Source,
    pub(super) run: Run,
}

impl Trial {
    /// A crash or a hang says nothing of the named tests.
    pub(super) fn has_passed(&self, test: &Test) -> bool {
        !self.failed.contains(test) && !self.failed.contains(&Test::Command) && !self.not_run.contains(test)
    }

    /// Where a test failed. None if its report does not say.
    pub(super) fn stack_of(&self, test: &Test) -> Option<&[String]> {
        let failure = self.run.report.failed.get(test.name()?)?;
        Some(&failure.frames[..]).filter(|frames| !frames.is_empty())
    }

    /// Those of a test's `suspects` to try first. A wrong guess only costs runs.
    pub(super) fn likeliest(&self, test: &Test, suspects: RuleSet, harmless: &Harmless<'_>) -> RuleSet {
        let last = self.last.filter(|_| *test == Test::Command);
        let guesses =
            [last.as_slice(), self.suspects_by_order(test, harmless).unwrap_or_default(), &self.suspicious];

        let mut guesses =
            guesses.into_iter().map(|rules| &suspects & &RuleSet::from_iter(rules.iter().copied()));
        guesses.find(|rules| !rules.is_empty()).unwrap_or(suspects)
    }

    /// If tests run one by one, they fail in the order of their deviations. The failures before and after that of a test
    /// then leave these for it.
    fn suspects_by_order(&self, test: &Test, harmless: &Harmless<'_>) -> Option<&[usize]> {
        let order = self.run.report.failure_order.iter().map(|name| Test::Named(name.clone()));
        let order: Vec<_> = order.filter(|other| self.failed.contains(other)).collect();
        let position = order.iter().position(|other| other == test)?;

        let forwards = self.suspicious.iter();
        let start = deviations_taken(order[..position].iter(), forwards.clone(), harmless);
        let end = self.suspicious.len()
            - deviations_taken(order[position + 1..].iter().rev(), forwards.rev(), harmless);
        // One deviation may have failed several tests.
        self.suspicious.get(start.min(end.saturating_sub(1))..end.max(start + 1).min(self.suspicious.len()))
    }
}

/// How many of the `deviations` are used up once each of the `tests` has had the next one that can have failed it.
fn deviations_taken<'a>(
    tests: impl Iterator<Item = &'a Test>,
    mut deviations: impl Iterator<Item = &'a usize> + Clone,
    harmless: &Harmless<'_>,
) -> usize {
    let mut taken = 0;
    for test in tests {
        let can_fail = |rule: &usize| harmless.get(test).is_none_or(|rules| !rules.contains(rule));
        if let Some(skipped) = deviations.clone().position(can_fail) {
            deviations.nth(skipped);
            taken += skipped + 1;
        }
    }
    taken
}
