//! Searches for a linearization in any model, using only [`Model::step`].
//!
//! This is part of the verifier of linearizability counterexamples. The *members* (the counterexample's operations) are
//! *strong*: they count as recorded. All others are *weak*: optional, and without their responses.
//!
//! Strong operations are placed one at a time, preceded by weak ones that change the state. The moment of a partial
//! linearization is its latest call, and the next operation must not have ended before it: after an operation called at 6,
//! one with the interval 1..5 cannot follow. So with little concurrency there are few choices, however many members there
//! are.
//!
//! A strong read that matches the state is placed at once, which loses no order.

use super::super::placed::Placed;
use super::super::search::{Exhausted, spend};
use super::equivalent::{EquivalenceClass, sorted};
use super::visited::{Used, Visited, using};
use crate::history::Moment;
use crate::specification::{Job, Model};

/// Whether the strong operations have a linearization, with any of the weak ones between them. Deducts its work from the budget
/// `steps`, and fails if that runs out.
pub(in super::super) fn can_be_ordered<M: Model>(
    model: &M,
    strong: &[&Job<M::Op>],
    weak: &[&Job<M::Op>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    // An indeterminate strong operation is optional, like a weak one.
    let (mut musts, maybes): (Vec<&Job<M::Op>>, Vec<_>) = strong.iter().partition(|job| job.must);
    musts.sort_by_key(|job| job.call);
    let maybes: Vec<&Job<M::Op>> = maybes.into_iter().chain(weak.iter().copied()).collect();
    Search { model, musts, sorts: sorted(&maybes), ends: maybes.iter().map(|job| job.ret).collect() }
        .run(steps)
}

struct Search<'a, M: Model> {
    model: &'a M,
    /// The required operations, in call order.
    musts: Vec<&'a Job<M::Op>>,
    /// The optional operations, grouped by effect.
    sorts: Vec<(&'a M::Op, EquivalenceClass)>,
    /// When each optional operation ends.
    ends: Vec<Moment>,
}

/// A partial linearization, reduced to what affects its continuation.
#[derive(Debug, Clone)]
struct Configuration<S> {
    placed: Placed,
    used: Used,
    now: Moment,
    state: S,
}

impl<M: Model> Search<'_, M> {
    fn run(&self, steps: &mut u64) -> Result<bool, Exhausted> {
        let mut tried = Visited::default();
        let (placed, used) = (Placed::default(), Used::default());
        let mut open = vec![Configuration { placed, used, now: Moment::START, state: self.model.initial() }];
        while let Some(mut here) = open.pop() {
            self.look(&mut here, steps)?;
            let left = || here.placed.open(self.musts.len());
            let Some(first) = left().next() else { return Ok(true) };
            // An operation called after the first one ended cannot end before it.
            let rivals = left().take_while(|&at| self.musts[at].call <= self.musts[first].ret);
            let deadline = rivals.map(|at| self.musts[at].ret).fold(self.musts[first].ret, Moment::min);
            let key = (here.placed.clone(), here.state.clone());
            if here.now > deadline
                || !tried.is_new(key, [here.now, Moment::START], &here.used, |id| self.is_over(id, here.now))
            {
                continue;
            }
            // `open` is a stack: the required operation that ends first is tried first, and weak operations last.
            for (op, alike) in &self.sorts {
                spend(steps)?;
                for taken in alike.worth_a_try(here.now, here.now, deadline, &here.used) {
                    for state in self.model.step(&here.state, op) {
                        if state != here.state && !self.model.is_worst(&state) {
                            let used =
                                using(&here.used, Some(taken.id), &|id| self.is_over(id, taken.moment));
                            open.push(Configuration {
                                placed: here.placed.clone(),
                                used,
                                now: taken.moment,
                                state,
                            });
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
                    open.push(Configuration { placed: here.placed.and(at), used, now, state });
                }
            }
        }
        Ok(false)
    }

    /// Linearizes in `here` every pending required read that is in progress at its moment and matches its state.
    fn look(&self, here: &mut Configuration<M::State>, steps: &mut u64) -> Result<(), Exhausted> {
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
