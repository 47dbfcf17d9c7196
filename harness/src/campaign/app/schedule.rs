//! The order in which rules are tried, and what became of each.
//!
//! Every shape first gets each kind once, so a short test still covers the whole program. Then every call gets each kind,
//! and then each effect. If the order of the tests decides which call a rule hits, the calls are *sampled*: their rules are
//! repeated for several rounds.

mod entry;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use growler_checker::collections::index_sort::IndexSort;
use growler_results::files::app::Coverage;
use growler_workloads::deviation::{Effect, Kind, Rule, Shape, Survey, Target};
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;

pub(super) use self::entry::{Outcome, SAMPLING_ROUNDS};

use self::entry::{Entry, RETRIES_MAX};
use super::batch::{Batch, RETRIES_TOLERATED};
use super::gate::{DeviationCase, Gate, Standing, is_variant};
use super::run::Run;

/// A rule is given up after so many runs that did not reach it. Others may have changed the program's path.
const MISSES_MAX: u8 = 3;

/// One call in so many is retried in the first run, and at least so many. Each further batch may have twice as many.
const RETRY_RATIO: usize = 3;
const RETRIES_MIN: usize = 8;

/// How many untested shapes are listed for a kind.
const LISTED: usize = 50;

pub(super) struct Schedule<'s> {
    pub(super) survey: &'s Survey,
    entries: Vec<Entry>,
    /// The cases that have a finding.
    set_aside: HashSet<DeviationCase>,
    /// The most retries in a run.
    budget: usize,
    /// Whether a run has had too many.
    is_cautious: bool,
    /// Whether the baseline is being updated, so that known findings must be found again.
    is_update: bool,
    /// The most equivalent calls in a run, for the shapes whose retries were too many.
    limits: HashMap<Arc<Shape>, usize>,
}

impl<'s> Schedule<'s> {
    pub(super) fn new(survey: &'s Survey, gate: &Gate, seed: u64) -> Self {
        let mut targets = survey.targets.clone();
        targets.shuffle(&mut ChaCha8Rng::seed_from_u64(seed));
        targets.index_sort_by_key(|target| !target.is_regular);

        let mut cases = HashSet::new();
        let mut calls = HashSet::new();
        let mut effects = HashSet::new();
        let mut ranked = Vec::new();
        for target in targets {
            let rule = &target.rule;
            let standing = gate.standing(rule);
            let is_new_case = cases.insert(DeviationCase::of(rule));
            let is_new_call = calls.insert((DeviationCase::of(rule), rule.filter.clone()));
            let is_new_effect = effects.insert((DeviationCase::of(rule), rule.effect));

            let rank = (standing, !is_new_case, !is_new_call && !is_new_effect, rule.effect.is_transient());
            ranked.push((rank, Entry::new(target, standing)));
        }
        ranked.index_sort_by_key(|(rank, _)| *rank);

        let calls = survey.calls.values().sum::<u32>() as usize;
        Self {
            survey,
            entries: ranked.into_iter().map(|(_, entry)| entry).collect(),
            set_aside: HashSet::new(),
            budget: (calls / RETRY_RATIO).clamp(RETRIES_MIN, RETRIES_MAX),
            is_cautious: false,
            is_update: gate.is_update,
            limits: HashMap::new(),
        }
    }

    fn entry(&self, rule: &Rule) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.is_for(rule))
    }

    fn waiting(&self) -> impl Iterator<Item = &Entry> {
        let open = self.entries.iter().filter(|entry| !entry.left.is_empty() && entry.misses < MISSES_MAX);
        open.filter(|entry| !self.set_aside.contains(&entry.case))
    }

    /// The next rules, which have the same standing. They leave out those that are `held`, and the variants of `suspects`.
    pub(super) fn batch(&self, held: &[Rule], suspects: &[&Rule]) -> Vec<Rule> {
        let priority = self.waiting().map(Entry::priority).min();
        let mut entries: Vec<_> = self.waiting().filter(|entry| Some(entry.priority()) == priority).collect();
        let is_held = |entry: &Entry| {
            held.iter().any(|rule| entry.is_for(rule))
                || suspects.iter().any(|suspect| is_variant(&entry.target.rule, suspect))
        };

        // A handler that mistakes every cancellation is reported for conflicts, so those go first.
        let conflicts =
            entries.iter().filter(|entry| entry.target.rule.effect == Effect::Conflict && !self.is_update);
        let shapes: HashSet<_> = conflicts.map(|entry| Arc::clone(&entry.case.shape)).collect();
        entries.retain(|entry| {
            entry.target.rule.effect != Effect::CancelledForThrottling || !shapes.contains(&entry.case.shape)
        });
        self.pack(entries.into_iter().filter(|entry| !is_held(entry)))
    }

    fn pack<'e>(&self, entries: impl Iterator<Item = &'e Entry>) -> Vec<Rule> {
        let mut batch = Batch::default();
        for entry in entries {
            let rule = entry.next_rule(self.limits.get(&entry.case.shape).copied());
            self.offer(&mut batch, rule, entry);
        }
        batch.rules
    }

    fn offer(&self, batch: &mut Batch, rule: Rule, entry: &Entry) {
        // Until an overload shows otherwise, equivalent calls on different tables belong to different tests.
        let equivalent_calls = rule.numbers.len();
        let weight =
            if self.is_cautious { equivalent_calls } else { equivalent_calls.min(entry.target.load) };
        batch.offer(rule, &entry.target, weight, self.budget);
    }

    /// Whether one run can have all these rules.
    pub(super) fn fit_together(&self, rules: &[&Rule]) -> bool {
        let mut batch = Batch::default();
        for &rule in rules {
            let Some(entry) = self.entry(rule) else {
                return rules.len() == 1;
            };
            self.offer(&mut batch, rule.clone(), entry);
        }
        batch.rules.len() == rules.len()
    }

    /// Whether other deviations have kept a rule from a call that came. A write cannot conflict, for example, if an
    /// earlier test failed before it created the item.
    pub(super) fn has_spared(&self, rule: &Rule, run: &Run) -> bool {
        let has_others = run.hits(rule).count() < run.journal.applied.len();
        has_others && self.entry(rule).is_some_and(|entry| entry.has_spared(rule, run))
    }

    /// Notes which rules a run had for all their equivalent calls. Call it for every run, whatever its result.
    pub(super) fn observe(&mut self, run: &Run) {
        for entry in &mut self.entries {
            if run.journal.equivalent_calls.contains_key(&entry.target.rule) {
                entry.observe(run);
            }
        }
    }

    /// Notes the rules that a run has tried. Returns the rules that got no further.
    pub(super) fn advance(&mut self, plan: &[Rule], run: &Run, outcome: Outcome) -> Vec<Rule> {
        let mut missed = Vec::new();
        for rule in plan {
            let Some(entry) = self.entries.iter_mut().find(|entry| entry.is_for(rule)) else { continue };

            match entry.strike(rule, run, outcome) {
                0 => missed.push(rule.clone()),
                _ if outcome == Outcome::Failed => entry.has_failed = true,
                count if entry.rounds == 0 => entry.passed += count,
                _ => {}
            }
            entry.renew(self.survey, self.is_update);
        }
        missed
    }

    /// Like [`advance`](Self::advance), for a batch: its rules are given up if they are missed too often.
    pub(super) fn finish(&mut self, batch: &[Rule], run: &Run, has_failed: bool) {
        let missed = self.advance(batch, run, Outcome::of(has_failed));
        // A failure may have kept the program from the rest.
        if has_failed && missed.len() < batch.len() {
            return;
        }

        // Then another try would be the same.
        let is_final = run.journal.applied.is_empty() && self.survey.is_ordered;
        for rule in &missed {
            let Some(entry) = self.entries.iter_mut().find(|entry| entry.is_for(rule)) else { continue };

            entry.misses = if is_final { MISSES_MAX } else { entry.misses + 1 };
            if entry.misses == MISSES_MAX && entry.target.is_regular && entry.is_untouched() {
                let standing = entry.standing;
                self.add_unfiltered(rule, standing);
            }
        }
    }

    /// A call is lost if a value changes that the clean runs agreed on. Then all calls of its shape get the effect.
    fn add_unfiltered(&mut self, lost: &Rule, standing: Standing) {
        let rule = self.for_shape(lost);
        if self.entry(&rule).is_some() {
            return;
        }

        let target = Target {
            possible: rule.numbers.clone(),
            equivalent_calls: rule.numbers.last().copied().unwrap_or(0),
            load: rule.numbers.len(),
            written: Vec::new(),
            is_regular: false,
            rule,
        };
        self.entries.push(Entry::new(target, standing));
    }

    /// The rule for all calls that are equivalent to this one's.
    pub(super) fn for_equivalent_calls(&self, rule: &Rule) -> Rule {
        self.entry(rule).map_or(rule, |entry| &entry.target.rule).clone()
    }

    /// The rule for all calls of its shape, if any of them may have its effect.
    pub(super) fn for_shape(&self, rule: &Rule) -> Rule {
        if rule.effect.is_blanket() || matches!(rule.effect, Effect::Rollover | Effect::Conflict) {
            return self.for_equivalent_calls(rule);
        }

        let calls = self.survey.calls.get(&rule.shape).copied().unwrap_or(1);
        Rule { filter: None, numbers: (1..=calls).collect(), ..rule.clone() }
    }

    /// Lets later runs have more retries than this batch, until there is an overload.
    pub(super) fn raise_budget(&mut self, run: &Run) {
        if !self.is_cautious && run.journal.applied.len() >= self.budget / 2 {
            self.budget = RETRIES_MAX.min(2 * self.budget);
        }
    }

    /// Lets later runs have fewer retries than these. Returns whether that is possible.
    pub(super) fn lower_budget(&mut self, retries: usize) -> bool {
        self.is_cautious = true;
        let lower = RETRIES_TOLERATED.max(self.budget.min(retries) / 2);
        std::mem::replace(&mut self.budget, lower) > lower
    }

    /// Lets at most so many equivalent calls of a shape deviate in a run. Returns whether that is fewer than before.
    pub(super) fn lower_limit(&mut self, shape: &Arc<Shape>, equivalent_calls: usize) -> bool {
        let limit = self.limits.entry(Arc::clone(shape)).or_insert(usize::MAX);
        let before = *limit;
        *limit = before.min(equivalent_calls.max(RETRIES_TOLERATED));
        *limit < before
    }

    /// The fewest complete rounds of any calls that are sampled, and their case.
    pub(super) fn least_sampled(&self) -> Option<(usize, &DeviationCase)> {
        let sampled =
            self.entries.iter().filter(|entry| entry.rounds > 0 && !self.set_aside.contains(&entry.case));
        sampled.map(|entry| (entry.rounds + usize::from(entry.left.is_empty()), &entry.case)).min()
    }

    /// Tries no further rule of this case.
    pub(super) fn set_aside(&mut self, case: DeviationCase) {
        self.set_aside.insert(case);
    }

    pub(super) fn restore(&mut self, case: &DeviationCase) {
        self.set_aside.remove(case);
    }

    /// Makes the other rules of a finding's case a gap until they are tried. Its variants will fail too, so they go last,
    /// where they hide no other failure.
    pub(super) fn require_rest(&mut self, blamed: &Rule) {
        let case = DeviationCase::of(blamed);
        for entry in self.entries.iter_mut().filter(|entry| entry.case == case) {
            entry.is_required = true;
            if is_variant(&entry.target.rule, blamed) {
                entry.standing = Standing::Known;
            }
        }
    }

    /// Whether all of its rules have been tried, and none has failed.
    pub(super) fn has_passed(&self, case: &DeviationCase) -> bool {
        let mut entries = self.entries.iter().filter(|entry| entry.case == *case).peekable();
        entries.peek().is_some()
            && !self.set_aside.contains(case)
            && entries.all(|entry| entry.left.is_empty() && !entry.has_failed)
    }

    /// The entries of the cases that never had a result.
    fn untested(&self) -> impl Iterator<Item = &Entry> {
        let touched = self.entries.iter().filter(|entry| !entry.is_untouched());
        let tested: HashSet<_> = touched.map(|entry| &entry.case).chain(&self.set_aside).collect();
        self.entries.iter().filter(move |entry| !tested.contains(&entry.case))
    }

    /// The untested cases that could have a new finding.
    pub(super) fn gaps(&self) -> Gaps {
        let mut cases: BTreeMap<&DeviationCase, Vec<&Entry>> = BTreeMap::new();
        let untested = self.untested().filter(|entry| entry.standing <= Standing::KnownByTests);
        let unfinished = self.waiting().filter(|entry| entry.may_fail_unlisted_test());
        for entry in untested.chain(unfinished) {
            cases.entry(&entry.case).or_default().push(entry);
        }

        let mut gaps = Gaps::default();
        let mut next = Vec::new();
        for (case, entries) in cases {
            match entries.iter().find(|entry| entry.misses < MISSES_MAX) {
                Some(&entry) => next.push(entry),
                None if self.survey.sporadic.contains(&case.shape)
                    || entries.iter().any(|entry| entry.target.is_regular) =>
                {
                    gaps.unreached.push(case.clone());
                }
                None => gaps.irregular.push(case.clone()),
            }
        }

        gaps.untried = next.iter().map(|entry| entry.case.clone()).collect();
        // Known rules wait for all others.
        if next.iter().any(|entry| entry.may_fail_unlisted_test()) {
            next = self
                .waiting()
                .filter(|entry| entry.standing <= Standing::KnownByTests && entry.rounds == 0)
                .collect();
        }
        gaps.runs = self.runs_for(next);
        gaps
    }

    /// Packs the first batches, and extrapolates from them.
    fn runs_for(&self, mut entries: Vec<&Entry>) -> usize {
        const PACKED: usize = 20;

        let total = entries.len();
        let mut runs = 0;
        while !entries.is_empty() && runs < PACKED {
            let batch = self.pack(entries.iter().copied());
            entries.retain(|entry| !batch.iter().any(|rule| entry.is_for(rule)));
            runs += 1;
        }
        (runs * total).div_ceil((total - entries.len()).max(1))
    }

    pub(super) fn coverage(&self, kind: &Kind) -> Coverage {
        let mut coverage =
            Coverage { kind: kind.name.to_owned(), needs: kind.needs.to_owned(), ..Coverage::default() };
        for entry in self.entries.iter().filter(|entry| entry.case.kind == kind.name) {
            let possible = entry.target.possible.len();
            coverage.possible += possible;
            if self.set_aside.contains(&entry.case) {
                coverage.set_aside += possible;
                continue;
            }

            let left =
                if entry.misses < MISSES_MAX { &mut coverage.untried } else { &mut coverage.unreached };
            let pending = if entry.rounds == 0 { entry.left.len() } else { 0 };
            *left += pending;
            coverage.passed += entry.passed;
            coverage.set_aside += possible - entry.passed - pending;
        }

        let untested = self.untested().filter(|entry| entry.case.kind == kind.name);
        let shapes: BTreeSet<_> = untested.map(|entry| &entry.case.shape).collect();
        coverage.untested = shapes.iter().take(LISTED).map(ToString::to_string).collect();

        let lacking = self.survey.too_little_data.iter().filter(|(lacking, _)| *lacking == kind);
        coverage.too_little_data = lacking.take(LISTED).map(|(_, shape)| shape.to_string()).collect();
        coverage
    }
}

/// The cases without a result.
#[derive(Debug, Default)]
pub(super) struct Gaps {
    pub(super) untried: Vec<DeviationCase>,
    /// About how many more runs would try those.
    pub(super) runs: usize,
    /// Their requests did not come again.
    pub(super) unreached: Vec<DeviationCase>,
    /// They depend on timing or on random data: both clean runs had the shape, but only one allowed the kind.
    pub(super) irregular: Vec<DeviationCase>,
}
