//! Finds many violations of one kind in one pass.
//!
//! A broken queue has violations in proportion to its history, so a pass for each would take quadratic time. Each function
//! here returns jobs to weaken. Each of them is still refuted when those before it are weakened.

use std::collections::BTreeSet;

use super::{Mark, Occupancy, Stay};
use crate::anomaly::{DOUBLE_DEQUEUE, FALSE_EMPTY, LOST_ENQUEUE, OUT_OF_ORDER_DEQUEUE};
use crate::history::Moment;

impl Occupancy<'_> {
    /// The jobs at fault in violations of this kind. It may miss some.
    pub(crate) fn at_fault(&self, kind: &str, is_fifo: bool) -> Vec<usize> {
        let (taken, left): (Vec<Stay>, Vec<Stay>) =
            self.stays().into_iter().partition(|stay| stay.taken.is_some());
        match kind {
            DOUBLE_DEQUEUE => self.repeated_takes(),
            FALSE_EMPTY => self.empties(&taken).1,
            OUT_OF_ORDER_DEQUEUE => self.overtakers(&taken).1,
            LOST_ENQUEUE => {
                let span = |job: usize| (self.jobs[job].call, self.jobs[job].ret);
                let mut witnesses: Vec<_> = self.empties(&taken).0.into_iter().map(span).collect();
                if is_fifo {
                    witnesses.extend(self.overtakers(&taken).0.iter().map(|(put, take)| (put.at, take.at)));
                }
                self.lost(&left, witnesses)
            }
            _ => Vec::new(),
        }
    }

    /// The dequeues after the first of each element that was enqueued once.
    fn repeated_takes(&self) -> Vec<usize> {
        let again = self.elements().filter_map(|marks| match marks {
            ([put], [first, again @ ..]) if put.at <= first.at => Some(again),
            _ => None,
        });
        again.flatten().map(|take| take.job).collect()
    }

    /// The jobs that found the queue empty: those that the `taken` elements allow, and those that they refute.
    fn empties(&self, taken: &[Stay]) -> (Vec<usize>, Vec<usize>) {
        let gaps = self.gaps(taken);
        self.found_empty.iter().partition(|&&job| self.meets(job, &gaps))
    }

    /// The enqueues and dequeues of the elements that overtake none of the `taken`, and the dequeues at fault for the rest.
    fn overtakers(&self, taken: &[Stay]) -> (Vec<(Mark, Mark)>, Vec<usize>) {
        let once = self.elements().filter_map(|marks| match marks {
            (&[put], &[take]) => Some((put, take)),
            _ => None,
        });
        let mut elements: Vec<(Mark, Mark)> = once.collect();
        elements.sort_unstable_by_key(|(_, take)| take.at);
        let mut ends: Vec<usize> = (0..taken.len()).collect();
        ends.sort_unstable_by_key(|&stay| taken[stay].to);
        let mut ends = ends.into_iter().peekable();
        let mut unended: BTreeSet<usize> = (0..taken.len()).collect();
        let (mut in_order, mut at_fault, mut late) = (Vec::new(), Vec::new(), BTreeSet::new());
        for (put, take) in elements {
            while let Some(stay) = ends.next_if(|&stay| taken[stay].to <= take.at) {
                unended.remove(&stay);
            }
            if late.contains(&take.job) {
                continue;
            }
            let mut passed = unended.iter().copied().take_while(|&stay| taken[stay].from < put.at);
            match (passed.next(), passed.next()) {
                (None, _) => in_order.push((put, take)),
                // A delayed element is overtaken by many, and is still one violation.
                (Some(delayed), None) => {
                    unended.remove(&delayed);
                    late.extend(taken[delayed].taken);
                    at_fault.extend(taken[delayed].taken);
                }
                (Some(_), Some(_)) => at_fault.push(take.job),
            }
        }
        (in_order, at_fault)
    }

    /// The enqueues of the `left` elements that indeterminate dequeues cannot excuse. A witness shows that whatever was in
    /// the queue before its first moment was gone by its second.
    fn lost(&self, left: &[Stay], mut witnesses: Vec<(Moment, Moment)>) -> Vec<usize> {
        witnesses.sort_unstable_by_key(|&(_, gone)| gone);
        let (mut left, mut takers) = (left.iter().peekable(), self.takers.iter().peekable());
        let mut lost = Vec::new();
        for (before, gone) in witnesses {
            while let Some(&(_, most)) = takers.next_if(|&&(call, _)| call <= gone) {
                left.by_ref().take(usize::try_from(most).unwrap_or(usize::MAX)).for_each(drop);
            }
            while let Some(stay) = left.next_if(|stay| stay.from < before) {
                lost.push(stay.put);
            }
        }
        lost
    }
}
