//! Checks an object's linearizability again under the assumption that reads may lag: they may take effect before their
//! invocation.
//!
//! A read that may begin at any time stays open for the whole search, which is slow. So the calls of the reads are
//! moved back in growing steps. An order found at any step shows that lag explains the object. Only the last step,
//! which allows any lag, can show that it does not. A model's own algorithm does not mind open reads, so it is tried first, with
//! any lag.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::{Modelled, Object, Vocabulary, Weak};
use crate::finding::cause::Persistence;
use crate::history::Moment;
use crate::linearizability::budget::ObjectBudget;
use crate::linearizability::general::{Answer, Job};
use crate::provenance::ObjectKind;
use crate::specification::register::Symbol;

/// The number of writes by which reads may lag at first, and the factor by which each further step raises it.
const GROWTH: usize = 16;
/// The most reads that `is_explained_by` allows to lag without bound. That many do not slow the search.
const FEW_READS: usize = 16;
/// The most reads that `is_explained_by_stuck_reads` allows to lag. Each costs a search.
const STUCK_READS: usize = 3;

pub(super) struct LagTrial<'a, 'h, V: Vocabulary> {
    check: &'a Modelled<V>,
    object: &'a Object<'h, V::Op>,
    /// The entries that only read, in order of invocation.
    reads: Vec<usize>,
    /// The invocations of the other entries, sorted.
    writes: Vec<Moment>,
}

impl<'a, 'h, V: Vocabulary> LagTrial<'a, 'h, V> {
    /// Prepares the searches in which the object's reads may lag. `None` unless the model is a built-in counter, set,
    /// string or multi-register.
    pub(super) fn new(check: &'a Modelled<V>, object: &'a Object<'h, V::Op>) -> Option<Self> {
        match V::OBJECT_KIND? {
            ObjectKind::Counter | ObjectKind::Elements | ObjectKind::Text | ObjectKind::Registers => {}
            ObjectKind::Register | ObjectKind::Queue | ObjectKind::Lock | ObjectKind::Bank => return None,
        }

        let mut reads = Vec::new();
        let mut writes = Vec::new();
        for (at, entry) in object.entries.iter().enumerate() {
            match entry.said.weak {
                Weak::Nothing => reads.push(at),
                Weak::Anytime(_) | Weak::InTime(_) => writes.push(entry.call),
            }
        }
        writes.sort_unstable();
        Some(Self { check, object, reads, writes })
    }

    /// Whether an order is found if only the reads `indexes` (indices in the object's operations) may lag. Returns false
    /// without a search if there are no such reads, or more than `FEW_READS`.
    pub(super) fn is_explained_by(&self, indexes: &BTreeSet<usize>, budget: &mut ObjectBudget) -> bool {
        let is_lagging = |&read: &usize| indexes.contains(&self.object.entries[read].op);
        let lagging: Vec<usize> = self.reads.iter().copied().filter(is_lagging).collect();
        (1..=FEW_READS).contains(&lagging.len())
            && self.solve(&lagging, usize::MAX, budget) == Answer::Linearizable
    }

    /// Searches for an order in which every read may lag by any amount. A write that is lost at the end also has such an order.
    pub(super) fn with_any_lag(&self, budget: &mut ObjectBudget) -> Answer {
        self.solve_in_steps(&self.reads, budget)
    }

    /// Searches for an order in which reads may lag, but not permanently: one of the last `Persistence::RESPONSES` reads must
    /// be current. `without_lag` is the result of the search without lag.
    pub(super) fn with_passing_lag(&self, without_lag: Answer, budget: &mut ObjectBudget) -> Answer {
        let (direct, steps) =
            self.check.solve_directly(&self.jobs(&self.all_but_last(0), usize::MAX), budget.for_trial());
        budget.searched(steps);
        let is_refuted = matches!(direct, Some(Answer::Not { .. }));
        if direct == Some(Answer::Linearizable)
            || (!is_refuted && self.is_explained_by_stuck_reads(without_lag, budget))
        {
            return Answer::Linearizable;
        }

        let mut result = Answer::Not { at: Moment::END };
        for from_end in usize::from(is_refuted)..Persistence::RESPONSES {
            let lagging = self.all_but_last(from_end);
            match self.solve_in_steps(&lagging, budget) {
                Answer::Linearizable => return Answer::Linearizable,
                Answer::Not { .. } => {}
                unknown @ Answer::Unknown { .. } => result = unknown,
            }
        }
        result
    }

    /// Whether an order is found by letting only those reads lag at which the search gets stuck, adding one at a time, up to
    /// `STUCK_READS`. The last reads must stay current. `answer` is the result of the search without lag.
    fn is_explained_by_stuck_reads(&self, mut answer: Answer, budget: &mut ObjectBudget) -> bool {
        let current = self.last_reads(0);
        let mut lagging = Vec::new();
        while let Answer::Not { at } = answer
            && lagging.len() < STUCK_READS
            && let Some(&read) = self.reads.iter().find(|&&read| self.object.entries[read].ret == at)
            && !current.contains(&read)
            && !lagging.contains(&read)
        {
            lagging.push(read);
            answer = self.solve(&lagging, usize::MAX, budget);
        }
        answer == Answer::Linearizable
    }

    /// The reads other than the `last_reads` for `from_end`.
    fn all_but_last(&self, from_end: usize) -> Vec<usize> {
        let current = self.last_reads(from_end);
        self.reads.iter().copied().filter(|read| !current.contains(read)).collect()
    }

    /// The entry index of the read that is followed by exactly `from_end` other reads, if any. If the object has several
    /// registers, one such read for each register.
    fn last_reads(&self, from_end: usize) -> BTreeSet<usize> {
        if V::OBJECT_KIND != Some(ObjectKind::Registers) {
            return self.reads.iter().copied().nth_back(from_end).into_iter().collect();
        }

        let mut later_reads: FxHashMap<Symbol, usize> = FxHashMap::default();
        let mut last = BTreeSet::new();
        for &read in self.reads.iter().rev() {
            for register in self.check.vocabulary.parts(&self.object.entries[read].said.op, &[]) {
                let later = later_reads.entry(register).or_default();
                if *later == from_end {
                    last.insert(read);
                }
                *later += 1;
            }
        }
        last
    }

    fn solve_in_steps(&self, lagging: &[usize], budget: &mut ObjectBudget) -> Answer {
        let mut lag = GROWTH;
        loop {
            let answer = self.solve(lagging, lag, budget);
            if !matches!(answer, Answer::Not { .. }) || lag > self.writes.len() {
                return answer;
            }
            lag *= GROWTH;
        }
    }

    fn solve(&self, lagging: &[usize], lag: usize, budget: &mut ObjectBudget) -> Answer {
        let (answer, steps) = self.check.solve_jobs(self.jobs(lagging, lag), budget.for_trial());
        budget.searched(steps);
        answer
    }

    /// The object's jobs, with each read in `lagging` (entry indices) free to precede the last `lag` writes invoked before it.
    fn jobs(&self, lagging: &[usize], lag: usize) -> Vec<Job<V::Op>> {
        let mut jobs = self.object.jobs();
        for &read in lagging {
            let earlier_writes = self.writes.partition_point(|&call| call < jobs[read].call);
            let first_missed = earlier_writes.checked_sub(lag);
            jobs[read].call = first_missed.map_or(Moment::START, |write| self.writes[write]);
        }
        jobs
    }
}
