//! One effect on a group of equivalent calls, and which of them have had it.

use growler_workloads::deviation::{Effect, Rule, Survey, Target};

use super::super::gate::{DeviationCase, Standing};
use super::super::run::Run;

/// The most retries in any run.
pub(super) const RETRIES_MAX: usize = 128;

/// In random order, a round misses a call with a chance of at most 1/e. That makes less than 1 in 1,000 for all rounds.
pub(in crate::campaign::app) const SAMPLING_ROUNDS: usize = 7;

/// What became of the rules of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::campaign::app) enum Outcome {
    /// No test failed that counts.
    Passed,
    /// Other rules failed tests.
    Harmless,
    /// They failed tests, as expected.
    Failed,
}

impl Outcome {
    pub(in crate::campaign::app) fn of(has_failed: bool) -> Self {
        if has_failed { Self::Failed } else { Self::Passed }
    }
}

/// What the runs with all equivalent calls of an entry have shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    Unknown,
    /// Each call that came had the effect, so their numbers do not matter.
    Complete,
    /// A call came, and was spared.
    Partial,
}

pub(super) struct Entry {
    pub(super) target: Target,
    pub(super) case: DeviationCase,
    pub(super) standing: Standing,
    /// The equivalent calls that have not had the effect.
    pub(super) left: Vec<u32>,
    /// The equivalent calls that may not have had it. A test that fails skips its further calls, which shifts the later
    /// numbers.
    uncertain: Vec<u32>,
    reach: Reach,
    pub(super) passed: usize,
    pub(super) misses: u8,
    /// Whether its equivalent calls had the effect in different runs.
    is_split: bool,
    /// How often all equivalent calls have had the effect before those that are `left` now.
    pub(super) rounds: usize,
    pub(super) has_failed: bool,
    /// Whether an update needs it, to list all the tests of a finding.
    pub(super) is_required: bool,
}

impl Entry {
    pub(super) fn new(target: Target, standing: Standing) -> Self {
        Self {
            case: DeviationCase::of(&target.rule),
            left: target.possible.clone(),
            target,
            standing,
            uncertain: Vec::new(),
            reach: Reach::Unknown,
            passed: 0,
            misses: 0,
            is_split: false,
            rounds: 0,
            has_failed: false,
            is_required: false,
        }
    }

    pub(super) fn is_for(&self, rule: &Rule) -> bool {
        let own = &self.target.rule;
        own.effect == rule.effect && own.filter == rule.filter && own.shape == rule.shape
    }

    /// Any call of a shape with a finding may belong to another test.
    pub(super) fn may_fail_unlisted_test(&self) -> bool {
        (self.is_required || self.standing == Standing::KnownByTests) && self.rounds == 0
    }

    pub(super) fn is_untouched(&self) -> bool {
        self.rounds == 0 && self.left.len() == self.target.possible.len()
    }

    fn is_sampled(&self, survey: &Survey) -> bool {
        (self.is_split && !survey.is_ordered) || survey.is_shared_write(&self.target.rule)
    }

    /// Begins another round, if this one is complete and may have missed a new finding.
    pub(super) fn renew(&mut self, survey: &Survey, is_update: bool) {
        let is_due = self.left.is_empty() && self.rounds + 1 < SAMPLING_ROUNDS;
        let matters = is_update || self.standing <= Standing::KnownByTests;
        if is_due && matters && self.is_sampled(survey) {
            self.rounds += 1;
            self.left.clone_from(&self.target.possible);
            self.misses = 0;
        }
    }

    /// Lower ones go first.
    pub(super) fn priority(&self) -> (bool, Standing) {
        (self.rounds > 0, self.standing)
    }

    /// All equivalent calls go together if they can, since their numbers depend on the order of the tests.
    pub(super) fn next_rule(&self, limit: Option<usize>) -> Rule {
        let mut rule = self.target.rule.clone();
        let size = if limit.is_some() { rule.numbers.len() } else { self.target.load };
        let limit = if rule.effect == Effect::PersistentError { 1 } else { limit.unwrap_or(RETRIES_MAX) };
        if self.left.len() < self.target.possible.len() || size > limit {
            rule.numbers = self.left.iter().take(limit).copied().collect();
        }
        rule
    }

    /// Whether a call came that the rule selects, and did not get the effect.
    pub(super) fn has_spared(&self, rule: &Rule, run: &Run) -> bool {
        let possible = rule.numbers.iter().filter(|number| self.target.possible.contains(number)).count();
        let calls = run.journal.equivalent_calls.get(rule).map_or(0, |&count| count as usize);
        run.hits(rule).count() < possible.min(calls)
    }

    /// Once a call has been spared, only its number can bring the effect to it, so the uncertain ones are tried again.
    pub(super) fn observe(&mut self, run: &Run) {
        if !self.has_spared(&self.target.rule, run) {
            if self.reach == Reach::Unknown {
                self.reach = Reach::Complete;
            }
            return;
        }

        self.reach = Reach::Partial;
        self.left.append(&mut self.uncertain);
        self.left.sort_unstable();
        self.left.dedup();
        if self.rounds == 0 {
            self.passed = self.passed.min(self.target.possible.len() - self.left.len());
        }
    }

    /// Strikes the equivalent calls that a run hit, and returns their number.
    pub(super) fn strike(&mut self, rule: &Rule, run: &Run, outcome: Outcome) -> usize {
        let is_aligned = run
            .journal
            .equivalent_calls
            .get(rule)
            .is_some_and(|&count| count >= self.target.equivalent_calls);
        let hits = run.hits(rule).filter(|applied| is_aligned || !applied.hit.is_doubtful);
        let mut numbers: Vec<_> = hits.map(|applied| applied.hit.number).collect();

        if outcome != Outcome::Passed && !is_aligned {
            let first = run.journal.applied.first().filter(|first| *first.hit.rule == *rule);
            let is_certain = |number: &u32| first.is_some_and(|first| first.hit.number == *number);
            if self.reach == Reach::Complete {
                let struck = numbers.iter().filter(|number| self.left.contains(number));
                self.uncertain.extend(struck.filter(|number| !is_certain(number)));
            } else {
                numbers.retain(is_certain);
            }
        }

        let before = self.left.len();
        let is_whole = *rule == self.target.rule && numbers.len() >= self.target.possible.len();
        self.left.retain(|number| !is_whole && !numbers.contains(number));
        self.is_split |= (1..before).contains(&self.left.len());
        before - self.left.len()
    }
}
