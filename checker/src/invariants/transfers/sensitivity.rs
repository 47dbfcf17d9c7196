//! The sensitivity of the check `transfers`: how many lost and repeated transfers of this bank would it detect?
//!
//! | kind | mutation | sites |
//! |---|---|---|
//! | `lost-transfer` | an equal transfer is acknowledged at the same time, and no read shows it | each acknowledged transfer |
//! | `repeated-transfer` | the reads show a transfer that no request accounts for | each acknowledged transfer |
//!
//! Both change the transfers and keep the reads, so no balance becomes negative. A transfer that was applied twice differs
//! from the second mutation only by its first application, which the reads would show too.
//!
//! **Cost.** A violation among some of the reads is one in all of them. So the reads near the transfer are checked first,
//! which usually suffices. Otherwise all reads are compared with their bounds, and the search runs until the last near one.
//! Reads that are no snapshots count only through their bounds, so the check may detect more than is measured.
//!
//! A *mutation*, or fault, is an error injected into a copy of the history, and a *site* is where one can be applied. A
//! *strong* read must show every transfer that was acknowledged before it began. A balance's *bounds* are the least and the
//! most that the acknowledged and the possible transfers allow.

use std::ops::Range;

use super::bounds::Bounds;
use super::search::{Limits, Order, search};
use super::state::State;
use super::{Transfers, is_strong};
use crate::history::{History, Operation};
use crate::invariants::bank::{Transfer, reads};
use crate::sensitivity::{
    CONCURRENT, INDETERMINATE, LOST_TRANSFER, NO_LATER_READ, REPEATED_TRANSFER, Reason, Sampled, Sensitivity,
    SensitivityPlan, UNDECIDED, tallies,
};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Validity};

/// This many reads before a transfer, and after it, are near it.
const NEAR_READS: usize = 24;

/// The search gives up after this many steps without progress.
const STALLED_STEPS: u64 = 200_000;

#[derive(Debug, Clone, Copy)]
struct Fault {
    kind: &'static str,
    /// An index into `Subject::transfers`.
    transfer: usize,
}

/// The history of a bank that passed the check, prepared for mutation. Transfers and strong reads are in order of invocation.
struct Subject<'a, 'h> {
    check: &'a Transfers,
    accounts: Vec<&'a str>,
    transfers: &'a [Transfer<'h>],
    reads: &'a [&'a Operation<'h>],
}

/// Measures how many of a sample of lost and repeated transfers `check` detects. `None` if the history does not pass, or if
/// there is nothing to measure.
pub(super) fn measure(
    check: &Transfers,
    history: &History<'_>,
    plan: &SensitivityPlan<'_>,
) -> Option<Sensitivity> {
    if check.check(history, &Budget::default(), &Interim::default()).valid != Validity::Valid {
        return None;
    }

    let transfers: Vec<_> = history.operations().iter().filter_map(Transfer::of).collect();
    let reads: Vec<_> = reads(history.operations()).filter(|read| is_strong(read)).collect();
    let accounts = check.accounts(&transfers, &reads);
    let subject = Subject { check, accounts, transfers: &transfers, reads: &reads };

    let faults = [LOST_TRANSFER, REPEATED_TRANSFER].map(|kind| (kind, subject.faults(kind)));
    let kinds = (0..).zip(&faults).map(|(stream, (kind, all))| Sampled::of_stream(stream, kind, all, plan));
    let kinds = tallies(kinds.collect(), plan, |&&fault| subject.outcome(fault));
    (!kinds.is_empty()).then_some(Sensitivity { kinds })
}

impl<'h> Subject<'_, 'h> {
    fn faults(&self, kind: &'static str) -> Vec<Fault> {
        let moves_money = |one: &Transfer<'_>| one.ended().is_some() && one.amount != 0 && one.from != one.to;
        let sites = self.transfers.iter().enumerate().filter(|(_, transfer)| moves_money(transfer));
        sites.map(|(transfer, _)| Fault { kind, transfer }).collect()
    }

    /// `Ok` if the check detects the fault, or else the reason why it does not.
    fn outcome(&self, fault: Fault) -> Result<(), &'static Reason> {
        let ended = self.transfers[fault.transfer].ended();
        let next_read = self.reads.partition_point(|read| Some(read.call) < ended);
        if next_read == self.reads.len() {
            return Err(&NO_LATER_READ);
        }

        let near = self.near_reads(fault, next_read);
        let until = self.reads[near.clone()].iter().filter_map(|read| read.ret).max().unwrap_or(0);
        if near.start > 0 && self.validity(fault, near, until) == Validity::Invalid {
            return Ok(());
        }

        let is_indeterminate = |one: &Transfer<'_>| one.ended().is_none() && one.operation.call < until;
        match self.validity(fault, 0..self.reads.len(), until) {
            Validity::Invalid => Ok(()),
            _ if self.transfers.iter().any(is_indeterminate) => Err(&INDETERMINATE),
            Validity::Unknown => Err(&UNDECIDED),
            Validity::Valid => Err(&CONCURRENT),
        }
    }

    fn near_reads(&self, fault: Fault, next_read: usize) -> Range<usize> {
        let call = self.transfers[fault.transfer].operation.call;
        let earlier_reads = self.reads.partition_point(|read| read.call < call);
        earlier_reads.saturating_sub(NEAR_READS)..self.reads.len().min(next_read + NEAR_READS)
    }

    /// Checks the transfers, mutated by `fault`, against the strong reads at the indexes `reads`. All are compared with their
    /// bounds, but only those that complete by position `until` need an order.
    fn validity(&self, fault: Fault, reads: Range<usize>, until: usize) -> Validity {
        // Unless the reads start with the first one, treat the initial balances as unknown. They then absorb the
        // transfers that were acknowledged earlier.
        let from_unknown = Transfers::default();
        let (check, since) =
            if reads.start == 0 { (self.check, 0) } else { (&from_unknown, self.reads[reads.start].call) };

        let reads = &self.reads[reads];
        let last_response = reads.iter().filter_map(|read| read.ret).max().unwrap_or(0);
        let transfers = self.mutated(fault, since..last_response);
        if !Bounds::check(&check.initial, &transfers, reads, |_, _| true).wrong.is_empty() {
            return Validity::Invalid;
        }

        let due = &reads[..reads.partition_point(|read| read.call < until)];
        let problem = check.whole(&self.accounts, &transfers, due);
        let limits = Limits { until, stalled: STALLED_STEPS };
        match search(&problem, vec![State::start(&problem)], limits, &mut Budget::default()).0 {
            Order::Found { .. } => Validity::Valid,
            Order::GaveUp(_) => Validity::Unknown,
            Order::Impossible(_) => Validity::Invalid,
        }
    }

    /// Copies of the transfers that may take effect within these history positions. The fault's transfer appears twice if the
    /// fault is a loss, and not at all if it is a repetition.
    fn mutated(&self, fault: Fault, positions: Range<usize>) -> Vec<Transfer<'h>> {
        let mut mutated = Vec::new();
        for (at, transfer) in self.transfers.iter().enumerate() {
            if transfer.operation.call >= positions.end
                || transfer.ended().is_some_and(|end| end < positions.start)
            {
                continue;
            }
            let copies = match fault.kind {
                _ if at != fault.transfer => 1,
                LOST_TRANSFER => 2,
                _ => 0,
            };
            mutated.extend(std::iter::repeat_n(transfer, copies).cloned());
        }
        mutated
    }
}
