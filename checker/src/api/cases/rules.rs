//! Finds the traits that distinguish failing cases from passing ones.
//!
//! The check `api` groups its failures by them. A *case* is a short sequence of requests. A *trait* is an API feature that the
//! case uses, or a part of its id. A *symptom* is how a failure shows, such as a wrong condition result.
//!
//! A rule is a conjunction of a few traits. Its cost is the number of bits needed to state the rule, plus the bits
//! needed to say which of the matching cases fail. The best rule is the one with the most failures among those that
//! cost at most `GOOD_BITS` per failure, or else the one with the lowest cost per failure. It takes its failures, and
//! the search repeats until none is left: a greedy set cover by minimum description length (Quinlan, "MDL and
//! categorical theories", 1995).
//!
//! Example: 20 cases fail, all with `REMOVE` and a list index, and no passing case has both. That rule costs 24 bits
//! and 4 for each trait, or 1.6 bits per failure. `REMOVE` alone is shorter, but if 60 passing cases have it too,
//! picking out the 20 failures costs 65 more bits.

use std::collections::{BTreeMap, BTreeSet};

use super::traits::{Symptom, Trait};

const TRAITS_MAX: usize = 3;
const RULE_BITS: f64 = 24.0;
const TRAIT_BITS: f64 = 4.0;
/// Among the rules that cost at most this many bits per failure, the one with the most failures wins.
const GOOD_BITS: f64 = 3.0;
/// The most passing cases that a rule may match per failing case. It is generous, because many cases trigger a defect
/// without being able to observe it.
const PASSES_MAX: f64 = 4.0;
/// Replaces `PASSES_MAX` for a rule whose failures have different symptoms.
const MIXED_PASSES_MAX: f64 = 0.5;
/// The most failures that serve as seeds in the search for one rule. Candidate rules are subsets of a seed's traits.
const SEEDS: usize = 32;
/// The most rules to search for, since more would only describe chance. The remaining failures are grouped by their symptom.
const RULES_MAX: usize = 80;

pub(super) struct Failing<'a> {
    pub(super) traits: BTreeSet<Trait<'a>>,
    pub(super) symptom: Symptom<'a>,
}

pub(super) struct Rule<'a> {
    pub(super) traits: Vec<Trait<'a>>,
    /// The positions of its failures.
    pub(super) members: Vec<usize>,
}

/// A set of cases, by their indexes in the list of failing or of passing cases.
#[derive(Clone, Default)]
struct BitSet(Vec<u64>);

impl BitSet {
    fn of(positions: impl IntoIterator<Item = usize>) -> Self {
        let mut set = Self::default();
        positions.into_iter().for_each(|at| set.insert(at));
        set
    }

    fn insert(&mut self, at: usize) {
        self.0.resize(self.0.len().max(at / 64 + 1), 0);
        self.0[at / 64] |= 1 << (at % 64);
    }

    fn contains(&self, at: usize) -> bool {
        self.0.get(at / 64).is_some_and(|word| word >> (at % 64) & 1 == 1)
    }

    fn intersection(&self, other: &Self) -> Self {
        Self(self.0.iter().zip(&other.0).map(|(a, b)| a & b).collect())
    }

    fn count(&self) -> f64 {
        self.0.iter().map(|word| word.count_ones()).sum::<u32>().into()
    }
}

/// The failing and the passing cases that have all traits of a given set.
#[derive(Clone, Default)]
struct Extent {
    failing: BitSet,
    passing: BitSet,
}

struct Candidate<'a> {
    traits: Vec<Trait<'a>>,
    members: BitSet,
    /// The cost per failure.
    bits: f64,
}

impl Candidate<'_> {
    /// The sort key of a candidate; lower is better.
    fn rank(&self) -> [f64; 3] {
        [self.bits.max(GOOD_BITS), -self.members.count(), self.bits]
    }
}

/// The search for one rule.
struct Search<'s, 'a> {
    extents: &'s BTreeMap<Trait<'a>, Extent>,
    /// The failures with the symptom of the current seed.
    alike: BitSet,
    chosen: Vec<Trait<'a>>,
    best: Candidate<'a>,
}

/// Finds rules that cover the failures, so that each failure is a member of exactly one rule. `passing` gives the traits of each
/// passing case. Failures that no traits distinguish get rules without traits.
pub(super) fn cover<'a>(
    failing: &[Failing<'a>],
    passing: impl Iterator<Item = BTreeSet<Trait<'a>>>,
) -> Vec<Rule<'a>> {
    let mut extents: BTreeMap<Trait<'a>, Extent> = BTreeMap::new();
    let mut all = Extent::default();
    for (at, case) in failing.iter().enumerate() {
        case.traits.iter().for_each(|one| extents.entry(*one).or_default().failing.insert(at));
    }
    for (at, traits) in passing.take_while(|_| !failing.is_empty()).enumerate() {
        all.passing.insert(at);
        traits.into_iter().for_each(|one| extents.entry(one).or_default().passing.insert(at));
    }

    let mut rules = Vec::new();
    let mut left: Vec<usize> = (0..failing.len()).collect();
    while let Some(&first) = left.first() {
        let alike = |seed: usize| {
            BitSet::of(left.iter().copied().filter(|at| failing[*at].symptom == failing[seed].symptom))
        };
        let alone = Candidate { traits: Vec::new(), members: BitSet::of([first]), bits: RULE_BITS };
        let mut search =
            Search { extents: &extents, alike: BitSet::default(), chosen: Vec::new(), best: alone };

        if rules.len() < RULES_MAX {
            all.failing = BitSet::of(left.iter().copied());
            for &seed in left.iter().step_by(left.len().div_ceil(SEEDS)) {
                search.alike = alike(seed);
                search.narrow(&all, &Vec::from_iter(failing[seed].traits.iter().copied()));
            }
        } else {
            search.best.members = alike(first);
        }

        let members = left.extract_if(.., |at| search.best.members.contains(*at)).collect();
        rules.push(Rule { traits: search.best.traits, members });
    }
    rules
}

impl<'a> Search<'_, 'a> {
    /// Tries adding each of `traits` to the chosen ones, recursively, and keeps the best rule in `best`. `extent` has the cases
    /// that match the chosen traits.
    fn narrow(&mut self, extent: &Extent, traits: &[Trait<'a>]) {
        let fixed_bits = RULE_BITS + TRAIT_BITS * (self.chosen.len() + 1) as f64;
        for (at, next) in traits.iter().enumerate() {
            let failing = extent.failing.intersection(&self.extents[next].failing);
            // Prune if the rule could not beat the best one even without any passing case.
            let least_bits = fixed_bits / failing.count();
            if [least_bits.max(GOOD_BITS), -failing.count(), least_bits] >= self.best.rank() {
                continue;
            }

            let narrower =
                Extent { failing, passing: extent.passing.intersection(&self.extents[next].passing) };
            let passes = narrower.passing.count();
            self.chosen.push(*next);
            self.consider(narrower.failing.intersection(&self.alike), passes, fixed_bits);
            self.consider(narrower.failing.clone(), passes, fixed_bits);

            if self.chosen.len() < TRAITS_MAX && passes > 0.0 {
                self.narrow(&narrower, &traits[at + 1..]);
            }
            self.chosen.pop();
        }
    }

    fn consider(&mut self, members: BitSet, passes: f64, fixed_bits: f64) {
        let failures = members.count();
        let unlike = failures - members.intersection(&self.alike).count();
        if passes > failures * if unlike > 0.0 { MIXED_PASSES_MAX } else { PASSES_MAX } {
            return;
        }

        let bits = (fixed_bits + selection_bits(failures, passes) + unlike) / failures;
        let candidate = Candidate { traits: self.chosen.clone(), members, bits };
        if candidate.rank() < self.best.rank() {
            self.best = candidate;
        }
    }
}

/// The number of bits needed to say which of `failures + passes` cases are the failures.
fn selection_bits(failures: f64, passes: f64) -> f64 {
    [failures, passes]
        .into_iter()
        .filter(|count| *count > 0.0)
        .map(|count| count * ((failures + passes) / count).log2())
        .sum()
}
