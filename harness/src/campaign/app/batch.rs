//! The rules of one run: they must not hide each other, nor cause many retries.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use growler_workloads::deviation::{Applied, Effect, Filter, Rule, Shape, Target};

/// Any test is expected to survive so many retries.
pub(super) const RETRIES_TOLERATED: usize = 3;

/// Each rollover doubles the store's partitions.
const ROLLOVERS_MAX: usize = 4;

/// Whether the application, or its SDK, waits and tries again.
pub(super) fn causes_retry(effect: Effect) -> bool {
    !effect.is_blanket() && !effect.is_stale() && effect != Effect::Rollover
}

/// The waits that some deviations caused.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Retries {
    succeeded: usize,
    /// Whether any did not succeed. Each such one usually ends its test, so those do not add up.
    has_failed: bool,
}

impl Retries {
    pub(super) fn of<'a>(deviations: impl Iterator<Item = &'a Applied>) -> Self {
        let retried = deviations.filter(|applied| causes_retry(applied.hit.rule.effect));
        retried
            .map(|applied| Self { succeeded: applied.is_recovered.into(), has_failed: !applied.is_recovered })
            .sum()
    }

    pub(super) fn are_tolerated(self) -> bool {
        self.succeeded + usize::from(self.has_failed) <= RETRIES_TOLERATED
    }
}

impl std::iter::Sum for Retries {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |total, one| Self {
            succeeded: total.succeeded + one.succeeded,
            has_failed: total.has_failed || one.has_failed,
        })
    }
}

#[derive(Default)]
pub(super) struct Batch {
    pub(super) rules: Vec<Rule>,
    retries: usize,
    /// The calls that are taken. None stands for all of the shape.
    calls: HashMap<Arc<Shape>, Vec<Option<Filter>>>,
    /// The items that get an ambiguous write.
    items: HashSet<u64>,
}

impl Batch {
    /// Adds a rule for this target if it fits, as `weight` retries. Only one rule by itself may exceed the `budget` of retries.
    pub(super) fn offer(&mut self, rule: Rule, target: &Target, weight: usize, budget: usize) {
        let retries = if causes_retry(rule.effect) { weight } else { 0 };
        let is_too_much = retries > 0 && self.retries > 0 && self.retries + retries > budget;
        let items = if rule.effect.is_ambiguous() { &target.written[..] } else { &[] };
        if is_too_much
            || self.is_taken(&rule)
            || !self.admits(rule.effect)
            || items.iter().any(|item| self.items.contains(item))
        {
            return;
        }

        self.retries += retries;
        self.items.extend(items);
        self.calls.entry(Arc::clone(&rule.shape)).or_default().push(rule.filter.clone());
        self.rules.push(rule);
    }

    fn is_taken(&self, rule: &Rule) -> bool {
        let mut taken = self.calls.get(&rule.shape).into_iter().flatten();
        taken.any(|filter| filter.is_none() || rule.filter.is_none() || *filter == rule.filter)
    }

    fn admits(&self, effect: Effect) -> bool {
        let Some(first) = self.rules.first() else { return true };

        // A test that tolerates a persistent error stops before it checks anything else.
        ![first.effect, effect].contains(&Effect::PersistentError)
            && (effect != Effect::Rollover
                || self.rules.iter().filter(|rule| rule.effect == effect).count() < ROLLOVERS_MAX)
    }
}
