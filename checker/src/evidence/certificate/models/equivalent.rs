//! Groups weak operations with the same effect, so that a search tries only a few of each group.
//!
//! This is part of the verifier of linearizability counterexamples. A *weak* operation is one outside the counterexample, and
//! may take effect within its interval or never. A *candidate* is one that the search could apply next.
//!
//! Of two candidates, the one that ends first suffices if it can be taken no later: if an order also uses it afterwards, the
//! two can be swapped, because the other lasts at least as long. At moment 4, with intervals 1..5 and 2..9, only 1..5 is
//! tried.

use std::collections::HashMap;
use std::hash::Hash;

use crate::history::Moment;
use crate::specification::{END, Job};

/// Weak operations that differ in their intervals alone.
#[derive(Debug, Default)]
pub(super) struct EquivalenceClass {
    /// The operations, sorted by the end of their intervals.
    all: Vec<Weak>,
    /// The earliest call in each suffix of `all`.
    first_call: Vec<Moment>,
}

#[derive(Debug, Clone, Copy)]
struct Weak {
    ret: Moment,
    call: Moment,
    id: u32,
}

/// A candidate, and the moment at which it would take effect.
#[derive(Debug, Clone, Copy)]
pub(super) struct Taken {
    pub(super) id: u32,
    pub(super) moment: Moment,
}

/// Groups operations by effect. An operation's id is its position in `jobs`.
pub(super) fn sorted<'j, O: Hash + Eq>(jobs: &[&'j Job<O>]) -> Vec<(&'j O, EquivalenceClass)> {
    let mut positions: HashMap<&O, usize> = HashMap::new();
    let mut sorts: Vec<(&O, Vec<Weak>)> = Vec::new();
    for (id, job) in (0..).zip(jobs) {
        let position = *positions.entry(&job.op).or_insert(sorts.len());
        if position == sorts.len() {
            sorts.push((&job.op, Vec::new()));
        }
        sorts[position].1.push(Weak { ret: job.ret, call: job.call, id });
    }
    sorts.into_iter().map(|(op, all)| (op, EquivalenceClass::new(all))).collect()
}

impl EquivalenceClass {
    fn new(mut all: Vec<Weak>) -> Self {
        all.sort_unstable_by_key(|weak| (weak.ret, weak.call, weak.id));
        let mut first_call = vec![END; all.len()];
        let mut first = END;
        for (weak, first_call) in all.iter().zip(&mut first_call).rev() {
            first = first.min(weak.call);
            *first_call = first;
        }
        Self { all, first_call }
    }

    /// The candidates to try, each with its earliest moment in `now..=deadline`. Skips those whose ids are in `used` (sorted),
    /// those that ended before `since`, and those that cannot be taken earlier than one that ends first.
    pub(super) fn worth_a_try(
        &self,
        since: Moment,
        now: Moment,
        deadline: Moment,
        used: &[u32],
    ) -> Vec<Taken> {
        let from = self.all.partition_point(|weak| weak.ret < since);
        let (mut found, mut soonest) = (Vec::new(), deadline.next());
        for (weak, &first_call) in self.all[from..].iter().zip(&self.first_call[from..]) {
            if first_call.max(now) >= soonest {
                break;
            }
            let moment = weak.call.max(now);
            if moment < soonest && used.binary_search(&weak.id).is_err() {
                soonest = moment;
                found.push(Taken { id: weak.id, moment });
            }
        }
        found
    }
}
