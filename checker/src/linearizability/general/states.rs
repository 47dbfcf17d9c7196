//! Interns states and caches the model's transitions, for the linearizability search.
//!
//! A *job* is an operation to be ordered. A *configuration* is a state with the pending jobs that have taken effect.
//!
//! Configurations often share a state, and the same operation is tried in it repeatedly. With the cache, an expensive
//! transition (appending to a string, copying a set) is computed once for many configurations.

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashSet};

use super::hash::{Index, finish, mix};
use super::{Input, JobId};
use crate::collections::ids::Id;
use crate::specification::{Model, NextSteps};

/// The successor states of applying an operation in a state, by their numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// The operation cannot take effect in that state.
    Nowhere,
    /// To this state.
    To(u32),
    /// To several states: their offset in `choices`, and their count.
    Choice(u32, u32),
}

/// A cached transition: the state, the operation, and the result.
type Transition = (u32, u32, Next);

const NO_STATE: u32 = u32::MAX;

/// The minimum number of interned states at which garbage collection runs.
const FEW: usize = 1 << 12;

/// The maximum size of the transition cache.
const STEPS: usize = 1 << 14;

pub(super) struct States<'a, M: Model> {
    model: &'a M,
    states: Vec<M::State>,
    index: Index,
    steps: Vec<Transition>,
    choices: Vec<u32>,
    bytes: u64,
    /// The number of states after the last collection.
    kept: usize,
}

impl<'a, M: Model> States<'a, M> {
    /// An empty table. `jobs` is the size of the problem.
    pub(super) fn new(model: &'a M, jobs: usize) -> Self {
        let size = (jobs * 4).clamp(64, STEPS).next_power_of_two();
        let steps = vec![(NO_STATE, 0, Next::Nowhere); size];
        let (states, index, choices) = (Vec::new(), Index::default(), Vec::new());
        Self { model, states, index, steps, choices, bytes: 0, kept: 0 }
    }

    pub(super) fn get(&self, number: u32) -> &M::State {
        &self.states[number as usize]
    }

    /// The successors of `state` under `op`, from the cache if possible. `name` is the operation's number, which equal
    /// operations share.
    pub(super) fn next(&mut self, state: u32, op: &M::Op, name: u32) -> Next {
        let at = finish(mix(mix(0, u64::from(state)), u64::from(name))) & (self.steps.len() - 1);
        let (known, of, next) = self.steps[at];
        if known == state && of == name {
            return next;
        }
        let next = self.step(state, op);
        self.steps[at] = (state, name, next);
        next
    }

    /// Announces the `(state, job)` pairs that are about to be tried, so that a model in another process can compute them
    /// in one batch. Does nothing for other models, or for a single pair.
    pub(super) fn prefetch(&self, input: &Input<'_, M>, steps: impl Iterator<Item = (u32, JobId)>) {
        let Some(prefetch) = input.prefetch else { return };
        let steps: Vec<_> =
            steps.map(|(state, job)| (self.get(state), &input.jobs[job.index()].op)).collect();
        if steps.len() > 1 {
            prefetch(NextSteps(&steps));
        }
    }

    fn step(&mut self, state: u32, op: &M::Op) -> Next {
        let model = self.model;
        let from = &self.states[state as usize];
        let mut reached = model.step(from, op);
        let Some(first) = reached.next() else { return Next::Nowhere };
        let Some(second) = reached.next() else {
            drop(reached);
            // A step that leaves the state unchanged, as a read does, needs no lookup.
            return Next::To(if first == *from { state } else { self.number(first) });
        };
        let all: Vec<M::State> = [first, second].into_iter().chain(reached).collect();
        let start = self.choices.len();
        let mut distinct = FxHashSet::with_capacity_and_hasher(all.len(), FxBuildHasher);
        for state in all {
            let number = self.number(state);
            if distinct.insert(number) {
                self.choices.push(number);
            }
        }
        let narrow = |at: usize| u32::try_from(at).unwrap_or(u32::MAX);
        Next::Choice(narrow(start), narrow(self.choices.len() - start))
    }

    /// The number of the successor state with index `at` in `next`, if there is one.
    pub(super) fn choice(&self, next: Next, at: u32) -> Option<u32> {
        match next {
            Next::Nowhere => None,
            Next::To(state) => (at == 0).then_some(state),
            Next::Choice(start, len) => (at < len).then(|| self.choices[(start + at) as usize]),
        }
    }

    /// Whether `op`, whose number is `name`, can take effect in `state` and leave it unchanged.
    pub(super) fn stays(&mut self, state: u32, op: &M::Op, name: u32) -> bool {
        self.leads(state, op, name, state)
    }

    /// Whether `op`, whose number is `name`, can lead from the state `from` to the state `to`.
    pub(super) fn leads(&mut self, from: u32, op: &M::Op, name: u32, to: u32) -> bool {
        match self.next(from, op, name) {
            Next::Nowhere => false,
            Next::To(next) => next == to,
            Next::Choice(start, len) => self.choices[start as usize..][..len as usize].contains(&to),
        }
    }

    /// Interns a state and returns its number.
    pub(super) fn number(&mut self, state: M::State) -> u32 {
        let states = &self.states;
        self.index.reserve(|at| FxBuildHasher.hash_one(&states[at as usize]));
        let (slot, found) =
            self.index.find(FxBuildHasher.hash_one(&state), |at| states[at as usize] == state);
        if let Some(number) = found {
            return number;
        }
        let number = u32::try_from(states.len()).unwrap_or(NO_STATE);
        self.index.set(slot, number);
        self.bytes += self.model.bytes(&state) as u64;
        self.states.push(state);
        number
    }

    /// Whether unused states should be freed: there are at least `FEW` states, and twice as many as after the last collection.
    pub(super) fn is_due(&self) -> bool {
        self.states.len() >= FEW.max(2 * self.kept)
    }

    /// Frees all states but those in `numbers`, and overwrites each of these with its state's new number. Clears the cache.
    pub(super) fn collect<'r>(&mut self, numbers: impl Iterator<Item = &'r mut u32>) {
        let mut moved = vec![NO_STATE; self.states.len()];
        let mut old: Vec<Option<M::State>> = self.states.drain(..).map(Some).collect();
        self.index.clear();
        self.choices.clear();
        self.bytes = 0;
        self.steps.fill((NO_STATE, 0, Next::Nowhere));
        for number in numbers {
            if let Some(state) = old[*number as usize].take() {
                moved[*number as usize] = self.number(state);
            }
            *number = moved[*number as usize];
        }
        self.kept = self.states.len();
    }

    /// The memory of all states, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes + (self.choices.len() * size_of::<u32>()) as u64
    }
}
