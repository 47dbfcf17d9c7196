//! Finds many linearizability violations of one kind in a queue's history, in one pass.
//!
//! A *job* is an operation with the interval in which it may take effect. To *weaken* it is to make it optional. A *stay* is
//! the interval in which an element is certainly in the queue. An element *overtakes* another if it is enqueued later but
//! dequeued earlier.
//!
//! The number of violations in a broken queue grows with its history, so one pass per violation would take quadratic
//! time. This module returns many jobs to weaken at once. Each of these jobs is still a violation after the jobs before
//! it are weakened.

use std::collections::BTreeSet;

use super::{Mark, Occupancy, Stay};
use crate::anomaly::{DOUBLE_DEQUEUE, FALSE_EMPTY, LOST_ENQUEUE, OUT_OF_ORDER_DEQUEUE};
use crate::history::Moment;

impl Occupancy<'_> {
    /// The indices of the jobs to blame for violations of the anomaly named `kind`: dequeues, or enqueues for `lost-enqueue`.
    /// Each comes with the dequeue that shows it. It may miss some, and is empty for an anomaly that is not a queue's. With
    /// `is_fifo`, the dequeue of a later element also proves a loss.
    pub(crate) fn at_fault(&self, kind: &str, is_fifo: bool) -> Vec<[usize; 2]> {
        let (taken, left): (Vec<Stay>, Vec<Stay>) =
            self.stays().into_iter().partition(|stay| stay.taken.is_some());
        let dequeues = match kind {
            DOUBLE_DEQUEUE => self.repeated_takes(),
            FALSE_EMPTY => self.empties(&taken).1,
            OUT_OF_ORDER_DEQUEUE => self.overtakers(&taken).1,
            LOST_ENQUEUE => {
                let span = |job: usize| (self.jobs[job].call, self.jobs[job].ret, job);
                let mut witnesses: Vec<_> = self.empties(&taken).0.into_iter().map(span).collect();
                if is_fifo {
                    witnesses.extend(
                        self.overtakers(&taken).0.iter().map(|(put, take)| (put.at, take.at, take.job)),
                    );
                }
                return self.lost(&left, witnesses);
            }
            _ => Vec::new(),
        };
        dequeues.into_iter().map(|job| [job; 2]).collect()
    }

    /// The dequeues after the first of each element that was enqueued once. Skips an element whose first dequeue returned
    /// before its enqueue was invoked.
    fn repeated_takes(&self) -> Vec<usize> {
        let again = self.elements().filter_map(|marks| match marks {
            ([put], [first, again @ ..]) if put.at <= first.at => Some(again),
            _ => None,
        });
        again.flatten().map(|take| take.job).collect()
    }

    /// Splits the jobs that found the queue empty into two lists: those that the stays in `taken` allow, and those that
    /// the stays rule out.
    fn empties(&self, taken: &[Stay]) -> (Vec<usize>, Vec<usize>) {
        let gaps = self.gaps(taken);
        self.found_empty.iter().partition(|&&job| self.meets(job, &gaps))
    }

    /// Checks FIFO order against the stays in `taken`. Returns the enqueue and dequeue of each element that overtakes
    /// none of them, and the dequeues to blame for the other elements.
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
                // Only one element was passed: blame its late dequeue once, however many overtake it.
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

    /// The enqueues of the lost elements, each with its witness: those in `left`, which no dequeue returned, that indeterminate
    /// dequeues cannot have removed in time.
    ///
    /// A *witness* is a job with two moments, `before` and `gone`: every element that was in the queue before `before` had left
    /// it by `gone`. A response that found the queue empty is a witness, and so is an in-order dequeue from a FIFO queue.
    fn lost(&self, left: &[Stay], mut witnesses: Vec<(Moment, Moment, usize)>) -> Vec<[usize; 2]> {
        witnesses.sort_unstable_by_key(|&(_, gone, _)| gone);
        let (mut left, mut takers) = (left.iter().peekable(), self.takers.iter().peekable());
        let mut lost = Vec::new();
        for (before, gone, witness) in witnesses {
            while let Some(&(_, most)) = takers.next_if(|&&(call, _)| call <= gone) {
                left.by_ref().take(usize::try_from(most).unwrap_or(usize::MAX)).for_each(drop);
            }
            while let Some(stay) = left.next_if(|stay| stay.from < before) {
                lost.push([stay.put, witness]);
            }
        }
        lost
    }
}
