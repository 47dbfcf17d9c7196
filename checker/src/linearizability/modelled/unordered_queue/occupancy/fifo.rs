//! The rule that a FIFO queue adds to an unordered one: no element overtakes another. For example, in the sequence enqueue
//! 1, enqueue 2, dequeue 2, dequeue 1, element 2 overtakes 1.
//!
//! An element overtakes if its enqueue was invoked while another element stayed in the queue, and its dequeue returned
//! before that stay ended. Indeterminate dequeues may have removed elements that nobody returned, one each, oldest first.
//!
//! For unique elements there is no other way to be wrong (Henzinger, Sezgin and Vafeiadis, "Aspect-oriented
//! linearizability proofs", 2013; Bouajjani, Emmi, Enea and Hamza, "On reducing linearizability to state reachability",
//! 2015). Real time orders enqueues and dequeues as two interval orders, and their union has a cycle only if it has one of
//! two elements.

use super::{Fault, Occupancy, Stay, Unexplained, anomaly};

impl Occupancy<'_> {
    /// The first dequeue to return an element that overtook another.
    pub(in super::super::super) fn overtaken(&self) -> Option<Unexplained> {
        let (mut taken, left): (Vec<Stay>, Vec<Stay>) =
            self.stays().into_iter().partition(|stay| stay.taken.is_some());
        // Keeps the stays that end later than all before them.
        taken.dedup_by(|next, before| next.to <= before.to);
        let overtakes = self.elements().filter_map(|(puts, takes)| {
            let (&[put], &[take]) = (puts, takes) else { return None };
            let before = |stays: &[Stay]| stays.partition_point(|stay| stay.from < put.at);
            let passed = taken[..before(&taken)].last().filter(|stay| stay.to > take.at);
            let removed = self.takers.partition_point(|&(call, _)| call <= take.at);
            (passed.is_some() || before(&left) > removed).then_some((put, take, passed, removed))
        });
        let (put, take, passed, removed) = overtakes.min_by_key(|(_, take, ..)| take.at)?;
        let mut others = vec![put.job];
        let fault = if let Some(&Stay { put, taken: Some(late), .. }) = passed {
            others.extend([put, late]);
            // A delayed element is overtaken by many, and is still one finding.
            let is_hasty = taken
                .iter()
                .any(|stay| stay.put != put && stay.from < self.jobs[others[0]].call && stay.to > take.at);
            let why = "An element was dequeued before one that had been enqueued earlier";
            Fault { kind: anomaly::OUT_OF_ORDER_DEQUEUE, why, denied: if is_hasty { take.job } else { late } }
        } else {
            others.extend(left[..=removed].iter().map(|stay| stay.put));
            let why = if removed == 0 {
                "An element was skipped: it was never dequeued, although a later one was"
            } else {
                "An element was skipped: more were never dequeued than indeterminate dequeues can have removed \
                 before a later one was"
            };
            Fault { kind: anomaly::LOST_ENQUEUE, why, denied: left[removed].put }
        };
        Some(Unexplained { job: take.job, others, fault: Some(fault) })
    }
}
