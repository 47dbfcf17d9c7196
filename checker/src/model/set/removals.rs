//! Finds stale reads of elements that are removed. Each such element by itself must behave as a one-bit register. This
//! is necessary for linearizability, but not sufficient.
//!
//! This is part of the linearizability check of a set. A *job* is an operation with the interval in which it may take effect.

use std::collections::BTreeMap;

use crate::anomaly::NONLINEARIZABLE;
use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::general::Job;
use crate::linearizability::modelled::Unexplained;
use crate::specification::register::Symbol;
use crate::specification::set::SetOp;

/// The adds of one element, or its removes, as indices of jobs that are arranged for binary search by time.
#[derive(Default)]
struct Changes {
    /// Acknowledged changes, thinned so that both responses and invocations ascend. The last entry that returned before
    /// a moment is thus the latest to be invoked among all that did.
    ended: Vec<usize>,
    /// Changes of any outcome, thinned in the same way. The last entry that was invoked before a moment is thus the
    /// latest to end among all that were.
    begun: Vec<usize>,
}

impl Changes {
    fn of(mut begun: Vec<usize>, jobs: &[Job<SetOp>]) -> Self {
        let mut ended: Vec<usize> = begun.iter().copied().filter(|&job| jobs[job].must).collect();
        ended.index_sort_by_key(|&job| jobs[job].ret);
        ended.dedup_by(|next, before| jobs[*next].call <= jobs[*before].call);
        begun.index_sort_by_key(|&job| jobs[job].call);
        begun.dedup_by(|next, before| jobs[*next].ret <= jobs[*before].ret);
        Self { ended, begun }
    }
}

/// The first read in `jobs` that contradicts an add or remove which had returned before its invocation, and which nothing can
/// have undone. Considers only elements that are removed at some time. The result names the read and the changes that prove it.
pub(super) fn stale_read(jobs: &[Job<SetOp>]) -> Option<Unexplained> {
    // For each element that is ever removed: its removes, then its adds.
    let mut removed: BTreeMap<Symbol, [Vec<usize>; 2]> = BTreeMap::new();
    for (at, job) in jobs.iter().enumerate() {
        if let SetOp::Remove(element) = job.op {
            removed.entry(element).or_default()[0].push(at);
        }
    }
    for (at, job) in jobs.iter().enumerate() {
        if let SetOp::Add(element) = job.op {
            removed.entry(element).and_modify(|changes| changes[1].push(at));
        }
    }
    let removed: Vec<(Symbol, [Changes; 2])> = removed
        .into_iter()
        .map(|(element, both)| (element, both.map(|all| Changes::of(all, jobs))))
        .collect();
    let last = |all: &[usize], moment: fn(&Job<SetOp>) -> Moment, before: Moment| {
        all[..all.partition_point(|&job| moment(&jobs[job]) < before)].last().copied()
    };
    jobs.iter().enumerate().filter(|(_, job)| job.must).find_map(|(job, read)| {
        let SetOp::Read { shown, open } = &read.op else { return None };
        removed.iter().filter(|(element, _)| !open.has(*element)).find_map(|(element, changes)| {
            let is_shown = shown.has(*element);
            let (same, opposite) = (&changes[usize::from(is_shown)], &changes[usize::from(!is_shown)]);
            // The read contradicts `missed`. That is legal only if a change that agrees with the read can have taken
            // effect between the two.
            let missed = last(&opposite.ended, |job| job.ret, read.call)?;
            let undone = last(&same.begun, |job| job.call, read.ret);
            if undone.is_some_and(|undone| jobs[undone].ret > jobs[missed].call) {
                return None;
            }
            let why = if is_shown {
                "A read shows an element whose removal had been acknowledged"
            } else {
                "A read lacks an element whose add had been acknowledged"
            };
            let others = std::iter::once(missed).chain(undone).collect();
            Some(Unexplained::blaming(job, others, NONLINEARIZABLE, why))
        })
    })
}
