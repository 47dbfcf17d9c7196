//! Measures how many injected single faults the linearizability check detects in a history of registers.
//!
//! Faults are injected into a simulated store. It replays the linearization (the order that makes the history valid) up
//! to some position, makes one mistake, and then responds correctly for its state until that converges with the
//! recorded one ([`mutations`]). For example, losing the write in write 1, read 1 makes the read return null, which is
//! detected. Losing the first write in write 1, write 2 changes no response.
//!
//! | kind | fault |
//! |---|---|
//! | `stale-read` | a read, or a rejection with an old image, returns a value that was overwritten before its call (usually one version back) |
//! | `lost-write` | a write of a value is acknowledged but not applied |
//! | `lost-update` | a write with an old image, or a rejected condition, is evaluated against the state before the preceding write, and overwrites that write |
//! | `delete-undone` | an item reappears between an acknowledged delete and the next write |
//!
//! Each is counted separately for operations that overlap another write of the item
//! ([`AMID_WRITES`](crate::sensitivity::AMID_WRITES)).
//!
//! Linearizability is local, so only the affected key is checked again, in O(n log n). [`verdict`] gives the result, and the
//! reason for a miss. Positions are sampled from the whole history, one at random in each of as many strata as faults. Keys
//! without a linearization (an allowed anomaly, or an undecided check) are skipped.
//!
//! Operations in a period of only writes get no faults. Such a period exists to let a follower fall behind. Its writes overwrite
//! each other unread, and they are so many that they would hide how sensitive the rest of the run was. A read of an
//! expired item gets no `stale-read`, since a server may show such an item for any time.

mod linearization;
mod mutations;
mod verdict;

#[cfg(test)]
mod tests;

use linearization::{Linearization, Position};
use mutations::{Fault, FaultKind, Images};

use super::register::object::Object;
use super::register::problem::Problem;
use super::register::solve::Engine;
use super::{Limits, entries_of, in_parallel, share};
use crate::collections::ids::Id;
use crate::collections::index_sort::IndexSort;
use crate::history::History;
use crate::sensitivity::{
    self as sampling, Reason, Sensitivity, SensitivityPlan, one_of_each_stratum, random_stream, tallies,
};
use crate::verdict::Budget;
use crate::verdict::features::EXPIRY;

/// One key: its history, its linearization, and the positions where faults can be injected.
struct Subject<'o, 'h> {
    object: &'o Object<'h>,
    whole: Problem,
    engine: Engine,
    linearization: Linearization,
    /// Positions in the linearization, by kind of fault.
    sites: [Vec<Position>; FaultKind::COUNT],
}

#[derive(Debug, Clone, Copy)]
struct SelectedFault {
    subject: usize,
    kind: FaultKind,
    /// Its position in the linearization.
    position: Position,
    /// Its index among all candidates of its kind, which selects its random stream.
    number: u64,
}

/// `Ok` if the fault was detected, or else the reason why not.
type Outcome = Result<(), &'static Reason>;

pub(crate) fn measure(
    history: &History<'_>,
    objects: &[Object<'_>],
    engine: Engine,
    plan: &SensitivityPlan<'_>,
) -> Sensitivity {
    let images = Images::of(objects);
    let budget = Budget::default();
    let all = entries_of(objects);
    let limits = |object: &Object<'_>| share(&budget, object.entries.len(), all);
    let subjects = in_parallel(objects.iter(), |object| Subject::new(object, engine, limits(object)));
    let mut subjects: Vec<Subject<'_, '_>> = subjects.into_iter().flatten().collect();
    for subject in &mut subjects {
        subject.skip_write_only_periods(history);
        subject.skip_reads_of_expired_items();
    }

    let mut kinds = FaultKind::all().map(|kind| {
        let candidates = subjects.iter().map(|subject| subject.sites[kind.number()].len() as u64).sum();
        sampling::Sampled { name: kind.name(), site_count: candidates, picked: Vec::new() }
    });
    let mut picks = affordable(&subjects, plan);
    picks.index_sort_by_key(|pick| subjects[pick.subject].linearization.moments[pick.position.index()]);
    for pick in picks {
        kinds[pick.kind.number()].picked.push(pick);
    }
    let outcome = |pick: &SelectedFault| subjects[pick.subject].outcome(*pick, &images, plan.seed);
    Sensitivity { kinds: tallies(kinds.into(), plan, outcome) }
}

/// Samples the faults to inject: `plan.injections` of each kind. Each fault costs as many operations as its key has. If the
/// total would exceed `plan.operations`, samples proportionally fewer, but at least one of each kind that has a position.
fn affordable(subjects: &[Subject<'_, '_>], plan: &SensitivityPlan<'_>) -> Vec<SelectedFault> {
    let wanted = picks(subjects, plan.injections, plan.seed);
    let cost: u64 = wanted.iter().map(|pick| subjects[pick.subject].whole.jobs.len() as u64).sum();
    if cost <= plan.operations {
        return wanted;
    }
    let fewer = u128::from(plan.injections) * u128::from(plan.operations) / u128::from(cost);
    picks(subjects, u64::try_from(fewer).unwrap_or(plan.injections).max(1), plan.seed)
}

/// Samples `count` positions for each kind of fault, or all positions if there are fewer.
fn picks(subjects: &[Subject<'_, '_>], count: u64, seed: u64) -> Vec<SelectedFault> {
    let mut picks = Vec::new();
    for kind in FaultKind::all() {
        let mut rng = random_stream(seed, kind.number() as u64);
        let total: u64 = subjects.iter().map(|subject| subject.sites[kind.number()].len() as u64).sum();
        let mut numbers = one_of_each_stratum(&mut rng, total, count).peekable();
        let mut passed = 0;
        for (at, subject) in subjects.iter().enumerate() {
            let positions = &subject.sites[kind.number()];
            for (number, &position) in (passed..).zip(positions) {
                let is_wanted = numbers.next_if_eq(&number).is_some();
                picks.extend(is_wanted.then_some(SelectedFault { subject: at, kind, position, number }));
            }
            passed += positions.len() as u64;
        }
    }
    picks
}

impl<'o, 'h> Subject<'o, 'h> {
    /// Linearizes a key and finds the positions for each kind of fault. `None` if the engine finds no linearization.
    fn new(object: &'o Object<'h>, engine: Engine, limits: Limits) -> Option<Self> {
        let whole = Problem::whole(object);
        let linearization = Linearization::new(&object.entries, whole.solve(engine, limits).order?);
        let writes = mutations::writes(&object.entries);
        let positions =
            FaultKind::all().map(|kind| mutations::sites(&object.entries, &writes, &linearization, kind));
        Some(Self { object, whole, engine, linearization, sites: positions })
    }

    fn skip_write_only_periods(&mut self, history: &History<'_>) {
        let operation_at =
            |position: &Position| self.object.operation(self.linearization.order[position.index()].index());
        for positions in &mut self.sites {
            positions.retain(|position| !history.is_in_write_only_period(operation_at(position)));
        }
    }

    /// Removes the `stale-read` positions of operations that were called while the item was expired. A server may show an
    /// expired item for any length of time, so a read that misses an expiry is not stale.
    fn skip_reads_of_expired_items(&mut self) {
        let Self { object, linearization, sites: positions, .. } = self;
        let entry_at = |position: Position| linearization.order[position.index()].index();
        let follows_expiry = |position: &Position| {
            let last_write = linearization.last_write_before(object.entries[entry_at(*position)].call);
            last_write.is_some_and(|write| object.operation(entry_at(write)).via() == Some(EXPIRY))
        };

        for kind in FaultKind::all().into_iter().filter(|kind| kind.fault == Fault::StaleRead) {
            positions[kind.number()].retain(|position| !follows_expiry(position));
        }
    }

    fn outcome(&self, pick: SelectedFault, images: &Images<'_>, seed: u64) -> Outcome {
        let mut rng = random_stream(seed, (pick.number << 8) | (pick.kind.number() as u64 + 1));
        let mutation = mutations::inject(
            self.object,
            &self.linearization,
            images,
            pick.kind.fault,
            pick.position.index(),
            &mut rng,
        );
        verdict::of(self, &mutation)
    }
}
