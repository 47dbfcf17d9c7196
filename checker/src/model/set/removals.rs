//! A necessary condition for elements that are removed: each by itself behaves as a register of one bit.

use std::collections::BTreeMap;

use crate::anomaly::NONLINEARIZABLE;
use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::general::Job;
use crate::linearizability::modelled::Unexplained;
use crate::specification::register::Symbol;
use crate::specification::set::SetOp;

/// The adds of one element, or its removes.
#[derive(Default)]
struct Changes {
    /// The acknowledged ones that were invoked later than all that returned before them.
    ended: Vec<usize>,
    /// Those that end later than all that were invoked before them.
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

/// The first read that contradicts an add or remove which had returned, and which nothing can have undone.
pub(super) fn stale_read(jobs: &[Job<SetOp>]) -> Option<Unexplained> {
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
