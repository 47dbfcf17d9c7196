//! One run in the evidence, and the rules that it points to.

use std::collections::BTreeSet;

use super::super::run::Run;
use super::super::test_report::Test;

/// Rules, by their indexes in the evidence.
pub(super) type RuleSet = BTreeSet<usize>;

pub(super) struct Trial {
    pub(super) rules: RuleSet,
    /// The rule of each deviation that the application does not seem to have coped with, in the order of the requests.
    pub(super) suspicious: Vec<usize>,
    /// The rule at which the program stopped, if it sent fewer requests than in a clean run.
    pub(super) last: Option<usize>,
    pub(super) failed: BTreeSet<Test>,
    /// The tests whose failure has been dealt with, although no single rule is its cause.
    pub(super) closed: BTreeSet<Test>,
    /// Whether its rules came from the schedule, and so are many.
    pub(super) is_batch: bool,
    pub(super) run: Run,
}

impl Trial {
    /// A crash or a hang says nothing of the named tests.
    pub(super) fn has_passed(&self, test: &Test) -> bool {
        !self.failed.contains(test) && !self.failed.contains(&Test::Command)
    }

    /// Where a test failed. None if its report does not say.
    pub(super) fn stack_of(&self, test: &Test) -> Option<&[String]> {
        let failure = self.run.report.failed.get(test.name()?)?;
        Some(&failure.frames[..]).filter(|frames| !frames.is_empty())
    }

    /// Those of a test's `suspects` to try first. A wrong guess only costs runs.
    pub(super) fn likeliest(&self, test: &Test, suspects: RuleSet) -> RuleSet {
        let last = self.last.filter(|_| *test == Test::Command);
        let guesses = [last.as_slice(), self.at_place_of(test), &self.suspicious];

        let mut guesses =
            guesses.into_iter().map(|rules| &suspects & &RuleSet::from_iter(rules.iter().copied()));
        guesses.find(|rules| !rules.is_empty()).unwrap_or(suspects)
    }

    /// If tests run one by one, the third to fail usually had the third suspicious deviation. Where their numbers differ,
    /// it may have had one of the neighbours.
    fn at_place_of(&self, test: &Test) -> &[usize] {
        let order = self.run.report.failure_order.iter().map(|name| Test::Named(name.clone()));
        let order: Vec<_> = order.filter(|other| self.failed.contains(other)).collect();
        let Some(place) = order.iter().position(|other| other == test) else { return &[] };

        let deviations = self.suspicious.len();
        let start = place.saturating_sub(order.len().saturating_sub(deviations));
        let end = place + deviations.saturating_sub(order.len()) + 1;
        self.suspicious.get(start..end.min(deviations)).unwrap_or_default()
    }
}
