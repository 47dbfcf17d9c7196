//! An order of an object of any model.
//!
//! All that is known of it is what it does ([`Model::step`]). Strong operations are placed one after another, with weak ones
//! before them where these change something. The moment of an order so far is the latest call in it, and whatever comes
//! next must not have ended before. So where clients take turns, there is little to choose from, however many members
//! there are.
//!
//! A strong operation that only looks, and fits, has its place at once: it is in nobody's way.

use super::super::placed::Placed;
use super::super::search::Exhausted;
use super::equivalent::{Alike, sorted};
use super::visited::{Tried, Used, using};
use crate::history::Moment;
use crate::model::{Job, Model};

/// Whether the strong operations can be ordered, with any of the weak ones between them.
pub(in super::super) fn can_be_ordered<M: Model>(
    model: &M,
    strong: &[&Job<M::Op>],
    weak: &[&Job<M::Op>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    // What may have happened is no stronger than what is weak.
    let (mut musts, maybes): (Vec<&Job<M::Op>>, Vec<_>) = strong.iter().partition(|job| job.must);
    musts.sort_by_key(|job| job.call);
    let maybes: Vec<&Job<M::Op>> = maybes.into_iter().chain(weak.iter().copied()).collect();
    Search { model, musts, sorts: sorted(&maybes), ends: maybes.iter().map(|job| job.ret).collect() }
        .run(steps)
}

struct Search<'a, M: Model> {
    model: &'a M,
    /// By their calls.
    musts: Vec<&'a Job<M::Op>>,
    /// What else may happen, by what it does.
    sorts: Vec<(&'a M::Op, Alike)>,
    /// When each of those ends.
    ends: Vec<Moment>,
}

/// An order so far, as far as it matters to the rest.
#[derive(Debug, Clone)]
struct Here<S> {
    placed: Placed,
    used: Used,
    now: Moment,
    state: S,
}

impl<M: Model> Search<'_, M> {
    fn run(&self, steps: &mut u64) -> Result<bool, Exhausted> {
        let mut tried = Tried::default();
        let (placed, used) = (Placed::default(), Used::default());
        let mut open = vec![Here { placed, used, now: Moment::START, state: self.model.initial() }];
        while let Some(mut here) = open.pop() {
            self.look(&mut here, steps)?;
            let left = || here.placed.open(self.musts.len());
            let Some(first) = left().next() else { return Ok(true) };
            // What is called after one has ended cannot end before it.
            let rivals = left().take_while(|&at| self.musts[at].call <= self.musts[first].ret);
            let deadline = rivals.map(|at| self.musts[at].ret).fold(self.musts[first].ret, Moment::min);
            let place = (here.placed.clone(), here.state.clone());
            if here.now > deadline
                || !tried
                    .is_new(place, [here.now, Moment::START], &here.used, |id| self.is_over(id, here.now))
            {
                continue;
            }
            // The last one is tried first: who ends first, and without help.
            for (op, alike) in &self.sorts {
                spend(steps)?;
                for taken in alike.worth_a_try(here.now, here.now, deadline, &here.used) {
                    for state in self.model.step(&here.state, op) {
                        if state != here.state && !self.model.is_worst(&state) {
                            let used =
                                using(&here.used, Some(taken.id), &|id| self.is_over(id, taken.moment));
                            open.push(Here { placed: here.placed.clone(), used, now: taken.moment, state });
                        }
                    }
                }
            }
            let mut next: Vec<usize> = left().take_while(|&at| self.musts[at].call <= deadline).collect();
            next.sort_by_key(|&at| std::cmp::Reverse(self.musts[at].ret));
            for at in next {
                spend(steps)?;
                let now = here.now.max(self.musts[at].call);
                for state in self.model.step(&here.state, &self.musts[at].op) {
                    let used = using(&here.used, None, &|id| self.is_over(id, now));
                    open.push(Here { placed: here.placed.and(at), used, now, state });
                }
            }
        }
        Ok(false)
    }

    /// Places all that only looks and fits.
    fn look(&self, here: &mut Here<M::State>, steps: &mut u64) -> Result<(), Exhausted> {
        let open = here.placed.open(self.musts.len()).take_while(|&at| self.musts[at].call <= here.now);
        for at in open.collect::<Vec<_>>() {
            spend(steps)?;
            let Job { op, ret, .. } = self.musts[at];
            if *ret >= here.now && self.model.is_read(op) && self.model.step(&here.state, op).next().is_some()
            {
                here.placed = here.placed.and(at);
            }
        }
        Ok(())
    }

    fn is_over(&self, id: u32, now: Moment) -> bool {
        self.ends[id as usize] < now
    }
}

/// Counts a step.
pub(super) fn spend(steps: &mut u64) -> Result<(), Exhausted> {
    *steps = steps.checked_sub(1).ok_or(Exhausted)?;
    Ok(())
}
