//! Weak operations with the same effect: of hundreds, a few are worth a try.
//!
//! Of two that could be taken now, the one that ends first will do if it can be taken no later: if the order takes it
//! afterwards as well, the two can change places, for the other one lasts at least as long.

use std::collections::HashMap;
use std::hash::Hash;

use crate::history::Moment;
use crate::model::{END, Job};

/// Weak operations that differ in their intervals alone.
#[derive(Debug, Default)]
pub(super) struct Alike {
    /// By the end of their intervals.
    all: Vec<Weak>,
    /// The first call among them from each place on.
    first_call: Vec<Moment>,
}

#[derive(Debug, Clone, Copy)]
struct Weak {
    ret: Moment,
    call: Moment,
    id: u32,
}

/// One that is worth a try, and the moment at which it would happen.
#[derive(Debug, Clone, Copy)]
pub(super) struct Taken {
    pub(super) id: u32,
    pub(super) moment: Moment,
}

/// Sorts operations by what they do. Each of them goes by its place among all.
pub(super) fn sorted<'j, O: Hash + Eq>(jobs: &[&'j Job<O>]) -> Vec<(&'j O, Alike)> {
    let mut places: HashMap<&O, usize> = HashMap::new();
    let mut sorts: Vec<(&O, Vec<Weak>)> = Vec::new();
    for (id, job) in (0..).zip(jobs) {
        let place = *places.entry(&job.op).or_insert(sorts.len());
        if place == sorts.len() {
            sorts.push((&job.op, Vec::new()));
        }
        sorts[place].1.push(Weak { ret: job.ret, call: job.call, id });
    }
    sorts.into_iter().map(|(op, all)| (op, Alike::new(all))).collect()
}

impl Alike {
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

    /// Those that are worth a try now, or until the deadline, if these, in order, were used. They may have happened `since`.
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
