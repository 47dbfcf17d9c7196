//! Finds stale reads of elements that are removed. Each such element by itself must behave as a one-bit register. This
//! is necessary for linearizability, but not sufficient.
//!
//! This is part of the linearizability check of a set. A *job* is an operation with the interval in which it may take effect.

use std::collections::{BTreeMap, BTreeSet};

use crate::anomaly::NONLINEARIZABLE;
use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::general::{END, Job};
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
    if removed.is_empty() {
        return None;
    }
    for (at, job) in jobs.iter().enumerate() {
        if let SetOp::Add(element) = job.op {
            removed.entry(element).and_modify(|changes| changes[1].push(at));
        }
    }
    let removed: BTreeMap<Symbol, [Changes; 2]> = removed
        .into_iter()
        .map(|(element, both)| (element, both.map(|all| Changes::of(all, jobs))))
        .collect();

    // Each acknowledged add obliges the reads that are invoked after it, and return by the first remove that may follow it.
    let mut obligations = Vec::new();
    for (&element, [removes, adds]) in &removed {
        for &add in &adds.ended {
            let earlier = removes.begun.partition_point(|&remove| jobs[remove].ret <= jobs[add].call);
            let until = removes.begun.get(earlier).map_or(END, |&remove| jobs[remove].call);
            obligations.push((jobs[add].ret, until, element));
        }
    }
    obligations.sort_unstable();
    let mut obligations = obligations.into_iter().peekable();

    let mut reads: Vec<usize> =
        (0..jobs.len()).filter(|&at| jobs[at].must && matches!(jobs[at].op, SetOp::Read { .. })).collect();
    reads.index_sort_by_key(|&read| jobs[read].call);
    let mut in_force = BTreeSet::new();
    reads.into_iter().find_map(|job| {
        let Job { op: SetOp::Read { shown, open }, call, ret, .. } = &jobs[job] else { return None };
        while let Some((_, until, element)) = obligations.next_if(|(since, ..)| since < call) {
            in_force.insert((until, element));
        }
        let required = in_force.range((*ret, 0)..).map(|&(_, element)| element);
        let suspects = shown.iter().chain(required.filter(|&element| !shown.has(element)));
        let wrong = suspects.filter(|&element| !open.has(element)).filter_map(|element| {
            Some((element, contradiction(jobs, job, shown.has(element), removed.get(&element)?)?))
        });
        wrong.min_by_key(|&(element, _)| element).map(|(_, found)| found)
    })
}

/// The violation, if the read `job` contradicts the `changes` (removes, then adds) of an element that it shows or lacks.
fn contradiction(
    jobs: &[Job<SetOp>],
    job: usize,
    is_shown: bool,
    changes: &[Changes; 2],
) -> Option<Unexplained> {
    let last = |all: &[usize], moment: fn(&Job<SetOp>) -> Moment, before: Moment| {
        all[..all.partition_point(|&job| moment(&jobs[job]) < before)].last().copied()
    };
    let (same, opposite) = (&changes[usize::from(is_shown)], &changes[usize::from(!is_shown)]);
    // The read contradicts `missed`. That is legal only if a change that agrees with the read can have taken effect between
    // the two.
    let missed = last(&opposite.ended, |job| job.ret, jobs[job].call)?;
    let undone = last(&same.begun, |job| job.call, jobs[job].ret);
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
}
