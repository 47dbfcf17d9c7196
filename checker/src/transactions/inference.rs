//! Decides isolation levels where reads leave the version order open: blind writes to registers, and appends that no read returned.
//!
//! Levels are tried from the strongest down, because one that holds settles all below it, and real time makes the search local.
//! The weakest levels that fail are reported, so that allowing a mild anomaly does not hide a worse one.
//!
//! Read committed, read atomic and causal take polynomial time. Snapshot isolation and serializability are NP-complete,
//! and are searched with clause learning. The cost is close to linear if commits roughly follow real time. A finding then
//! has one cycle for each possible order of the writes involved. The reads at fault are excluded and the search is
//! repeated, up to 12 times.
//!
//! This is a stage of the isolation check. A *strength* is an isolation level, given as the mildest class of cycle
//! (*phenomenon*) that it forbids and the order, such as real time, that it respects. A level *includes* those that it
//! implies. A *case* is a cycle together with the order of writes that it assumes.

pub(crate) mod clauses;
pub(crate) mod dag;
pub(crate) mod polygraph;
pub(crate) mod solver;
pub(crate) mod timing;
pub(crate) mod visibility;

use super::cycles::exclusion::Excluded;
use super::graph::Relation;
use super::observations::ParsedHistory;
use super::phenomena::{Phenomenon, Strength, Within};
use super::subhistory::{CycleCase, Decision, Subhistory};
use super::versions::Versions;
use crate::collections::index_sort::IndexSort;
use crate::verdict::Budget;

/// The levels that depend on the version order, each before those that it includes.
const LADDER: [Strength; 10] = [
    Strength(Phenomenon::Any, Within::RealTime),
    Strength(Phenomenon::Nonadjacent, Within::RealTime),
    Strength(Phenomenon::Any, Within::Items),
    Strength(Phenomenon::Nonadjacent, Within::Items),
    Strength(Phenomenon::Any, Within::Sessions),
    Strength(Phenomenon::Nonadjacent, Within::Sessions),
    Strength(Phenomenon::Any, Within::Nothing),
    Strength(Phenomenon::Nonadjacent, Within::Nothing),
    Strength(Phenomenon::MissedCause, Within::Sessions),
    Strength(Phenomenon::FracturedRead, Within::Nothing),
];

/// The step limit for a level other than the requested one: an amount per transaction, and a minimum.
const STEPS: (u64, u64) = (500, 1_000_000);

/// The most transactions in a counterexample that is minimized. Minimizing takes a search per transaction.
const MINIMIZED: usize = 200;

/// A counterexample: cycles which show that some transactions violate the level `strength` in every version order.
pub(crate) struct Refutation {
    pub(crate) strength: Strength,
    /// The most plausible case comes first.
    pub(crate) cases: Vec<CycleCase>,
    /// Whether each transaction was shown to be necessary.
    pub(crate) is_minimal: bool,
}

#[derive(Default)]
pub(crate) struct Inferred {
    /// The weakest levels that fail.
    pub(crate) refutations: Vec<Refutation>,
    /// Levels that were not tried, or whose search ran out of budget.
    pub(crate) undecided: Vec<Strength>,
}

/// Decides `wanted`, and with a small budget the related levels, for the committed transactions `members`. Returns the weakest
/// levels that fail and those left undecided. Skips the levels for which `is_open` is false. The counterexamples that violate
/// `wanted` are minimized.
pub(crate) fn infer(
    (parsed, versions, excluded): (&ParsedHistory<'_>, &Versions, Excluded<'_>),
    members: &[u32],
    wanted: Strength,
    is_open: impl Fn(Strength) -> bool,
    budget: &Budget,
) -> Inferred {
    let history = std::cell::LazyCell::new(|| Subhistory::new(parsed, versions, members, excluded));
    let mut inferred = Inferred::default();
    let mut satisfied = Vec::<Strength>::new();

    for strength in LADDER.into_iter().filter(|&strength| is_open(strength)) {
        if satisfied.iter().any(|stronger| stronger.includes(strength)) {
            continue;
        }

        // The few transactions that refute a stronger level often refute this one too, which saves a search of all.
        let refutes = |stronger: &Refutation| {
            let members = Some(stronger.members(parsed)).filter(|members| members.len() <= MINIMIZED)?;
            let few = Subhistory::new(parsed, versions, &members, excluded);
            Some(decide(&few, strength, &brief_budget(budget, 0)))
                .filter(|decision| matches!(decision, Decision::Refuted(_)))
        };
        let decision = if strength == wanted || is_shortcut(strength, wanted) || wanted.includes(strength) {
            let budget = if strength == wanted { *budget } else { brief_budget(budget, members.len()) };
            inferred
                .refutations
                .iter()
                .rev()
                .find_map(refutes)
                .unwrap_or_else(|| decide(&history, strength, &budget))
        } else {
            Decision::Unknown
        };

        match decision {
            Decision::Satisfied => satisfied.push(strength),
            Decision::Unknown => inferred.undecided.push(strength),
            Decision::Refuted(cases) => {
                // Every stronger level fails with this one, and needs no report of its own.
                inferred.refutations.retain(|stronger| !stronger.strength.includes(strength));
                inferred.undecided.retain(|stronger| !stronger.includes(strength));
                inferred.refutations.push(Refutation { strength, cases, is_minimal: false });
            }
        }
    }

    for refutation in inferred.refutations.iter_mut().filter(|found| wanted.includes(found.strength)) {
        refutation.minimize(parsed, versions, excluded, &brief_budget(budget, 0));
        refutation.cases.index_sort_by_key(implausibility);
    }
    inferred
}

/// Whether `strength` is worth trying before `wanted`: `wanted` is at least snapshot isolation and so needs a search,
/// `strength` implies it, and the order of `strength` is not real time per item.
fn is_shortcut(strength: Strength, wanted: Strength) -> bool {
    wanted.0 >= Phenomenon::Nonadjacent && strength.includes(wanted) && strength.1 != Within::Items
}

/// The budget of a search that the verdict does not depend on: `budget`, with its steps capped by `STEPS` for `members`
/// transactions.
fn brief_budget(budget: &Budget, members: usize) -> Budget {
    Budget { steps: budget.steps.min(STEPS.1.max(STEPS.0 * members as u64)), ..*budget }
}

/// A sort key that puts the most plausible case first. A plausible case has an anti-dependency, keeps writes in order
/// of invocation, and is short.
fn implausibility(case: &CycleCase) -> (bool, usize, usize) {
    // Writes are numbered in order of invocation.
    let inversions = case.assumptions.iter().filter(|(earlier, later)| earlier > later).count();
    (anti_dependencies(case) == 0, inversions, case.steps.len())
}

fn decide(history: &Subhistory<'_>, Strength(forbids, within): Strength, budget: &Budget) -> Decision {
    if forbids < Phenomenon::Nonadjacent {
        visibility::decide(history, forbids == Phenomenon::MissedCause, budget)
    } else {
        solver::decide(history, forbids == Phenomenon::Nonadjacent, within, budget)
    }
}

fn anti_dependencies(case: &CycleCase) -> usize {
    case.steps.iter().filter(|step| step.label.relation() == Relation::Anti).count()
}

impl Refutation {
    /// The class of cycle to name this violation after: the one that the level forbids, but G-single if that is worse and no
    /// case has more than one anti-dependency.
    pub(crate) fn phenomenon(&self) -> Phenomenon {
        let is_single = self.cases.iter().all(|case| anti_dependencies(case) <= 1);
        if is_single { self.strength.0.min(Phenomenon::Single) } else { self.strength.0 }
    }

    /// The transactions involved, sorted.
    fn members(&self, parsed: &ParsedHistory<'_>) -> Vec<u32> {
        let mut members = Vec::new();
        for case in &self.cases {
            members.extend(case.steps.iter().map(|step| step.from).chain(case.writers(parsed)));
        }
        members.sort_unstable();
        members.dedup();
        members
    }

    /// Shrinks the counterexample by removing each transaction without which the level still fails, and sets `is_minimal`.
    /// Gives up if there are more than `MINIMIZED` transactions, or once a search runs out of budget.
    fn minimize(
        &mut self,
        parsed: &ParsedHistory<'_>,
        versions: &Versions,
        excluded: Excluded<'_>,
        budget: &Budget,
    ) {
        let candidates = self.members(parsed);
        self.is_minimal = candidates.len() <= MINIMIZED;
        for candidate in candidates {
            let mut rest = self.members(parsed);
            let Ok(at) = rest.binary_search(&candidate) else { continue };
            if !self.is_minimal {
                return;
            }
            rest.remove(at);
            match decide(&Subhistory::new(parsed, versions, &rest, excluded), self.strength, budget) {
                Decision::Refuted(cases) => self.cases = cases,
                Decision::Unknown => self.is_minimal = false,
                Decision::Satisfied => {}
            }
        }
    }
}
