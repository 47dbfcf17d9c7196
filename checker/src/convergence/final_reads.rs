//! Which reads show the final state of a key. Every check uses this one rule.
//!
//! A *heal* is the end of a fault. A *replica read* returns one node's local state.
//!
//! A write to the key starts a new [`Round`] of reads. A read is *settled* if the replicas had time to converge before
//! it. In the last round, those are the reads that the test marked (`"via": "final"`, or Jepsen's `:final? true`).
//! Without marks, they are the reads that began at least [`SETTLE`] after the write and the last heal. If the last
//! round has neither, the last round with marks is used, and shows the state up to then.
//!
//! A *provisional* read (`"via": "checkpoint"`) says that the test was still waiting for the replicas. Neither it nor any earlier
//! read is settled, and in its round only marked reads are.
//!
//! The final reads are the last settled ones of each [`Reader`]. If they disagree, the replicas have diverged, and a write
//! that all of them lack is lost. They prove neither if one began during a fault.
//!
//! A write that timed out may be applied at any time. A final read must show it only if [`SETTLE`] has passed and an
//! earlier final read shows it.
//! Whether reads that are not settled show a loss is decided in [`crate::finding::absence`].

use std::collections::BTreeMap;
use std::time::Duration;

use super::faults::{Fault, faults};
use crate::finding::absence::Delay;
use crate::history::version_index::Action;
use crate::history::{Event, Operation, Outcome};

/// How long ordinary reads may lag behind, unless they are marked as final.
pub const SETTLE: Duration = Duration::from_secs(5);

/// The final reads of one key, and whether they began late enough to show its final state.
#[derive(Debug)]
pub(crate) struct FinalReads<'o, 'h> {
    /// In order of invocation. All succeeded; there may be none.
    pub(crate) reads: Vec<&'o Operation<'h>>,
    /// Whether they must show the final state.
    pub(crate) timing: Timing,
}

/// When a key's final reads began, relative to its last write and to faults. Only settled reads can show a violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timing {
    /// The replicas had time to converge.
    Settled,
    /// After the last write, but too soon.
    Early,
    /// While the test was still waiting for the replicas.
    Provisional,
    /// While the fault that began at the event with this index was active.
    DuringFault(u64),
}

/// Whose state a read shows: its node's, or its client's where nodes are unnamed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reader<'h> {
    Node(&'h str),
    Client(Option<u64>),
}

impl<'h> Reader<'h> {
    pub(crate) fn of(read: &Operation<'h>) -> Self {
        read.node().map_or_else(|| Self::Client(read.session()), Self::Node)
    }
}

/// The faults of a history and the time allowed for convergence. It decides which reads are settled and final.
pub(crate) struct QuietPeriods<'h> {
    faults: Vec<Fault<'h>>,
    events: &'h [Event],
    settle: Duration,
    /// The time of the last heal.
    healed_ns: u64,
}

impl<'h> QuietPeriods<'h> {
    pub(crate) fn new(events: &'h [Event], settle: Duration) -> Self {
        let faults = faults(events);
        let healed_ns = faults.iter().filter_map(|fault| Some(events[fault.healed?].time)).max().unwrap_or(0);
        Self { faults, events, settle, healed_ns }
    }

    /// Selects the final reads among `operations`, which are those of one key in order of invocation. Successful reads and
    /// replica reads qualify. If none is settled, it returns each reader's last read after the last write, with `Timing::Early`.
    pub(crate) fn final_reads<'o, 'e>(
        &self,
        operations: impl IntoIterator<Item = &'o Operation<'e>>,
    ) -> FinalReads<'o, 'e> {
        let mut reads = Vec::new();
        let mut writes = Vec::new();
        for operation in operations {
            if operation.f() == "read" || operation.is_replica_read() {
                reads.extend((operation.outcome() == Outcome::Ok).then_some(operation));
            } else if may_write(operation) {
                writes.push(operation);
            }
        }

        self.final_reads_among(reads, &writes)
    }

    /// Selects the final reads of an object from its successful `reads`, in order of invocation, given its `writes` that did not
    /// fail. If none is settled, it returns each reader's last read after the last write, with `Timing::Early`.
    pub(crate) fn final_reads_among<'o, 'e>(
        &self,
        mut reads: Vec<&'o Operation<'e>>,
        writes: &[&'o Operation<'e>],
    ) -> FinalReads<'o, 'e> {
        if let Some(last) = reads.iter().rposition(|read| read.is_provisional()) {
            let is_last_round = writes.iter().all(|write| write.call < reads[last].call);
            if is_last_round && !reads[last..].iter().any(|read| read.is_marked_final()) {
                reads.retain(|read| read.is_provisional());
                return FinalReads { reads: last_of_each_reader(reads), timing: Timing::Provisional };
            }
            reads.drain(..=last);
        }

        let settled = self.settled_reads(&reads, writes);
        if settled.is_empty() {
            let written = writes.iter().map(|write| write.ret.unwrap_or(write.call)).max();
            reads.retain(|read| Some(read.call) > written);
            return FinalReads { reads: last_of_each_reader(reads), timing: Timing::Early };
        }

        let reads = last_of_each_reader(settled);
        let fault = reads.iter().find_map(|read| self.fault_during(read));
        FinalReads { reads, timing: fault.map_or(Timing::Settled, Timing::DuringFault) }
    }

    fn settled_reads<'o, 'e>(
        &self,
        reads: &[&'o Operation<'e>],
        writes: &[&'o Operation<'e>],
    ) -> Vec<&'o Operation<'e>> {
        let mut marked: Vec<_> = reads.iter().copied().filter(|read| read.is_marked_final()).collect();
        if let Some(last) = marked.last().map(|read| read.call) {
            let round = Round::at(last, writes.iter().copied());
            marked.retain(|read| read.call >= round.start);
            if round.is_last() {
                return marked;
            }
        }

        let written_ns = writes.iter().map(|write| write.last_event_ns()).max();
        let late = reads.iter().copied().filter(|read| written_ns.is_none_or(|ns| self.is_settled(read, ns)));
        let late: Vec<_> = late.collect();
        if late.is_empty() { marked } else { late }
    }

    /// Whether a key's replica reads are out of date: a write was invoked after the last of them, and the key's final reads are
    /// not early and all began after that write. `operations` are the key's, in order of invocation.
    pub(super) fn outdates_replica_reads<'o, 'e: 'o>(
        &self,
        operations: impl DoubleEndedIterator<Item = &'o Operation<'e>> + Clone,
    ) -> bool {
        let last = operations.clone().rfind(|operation| operation.is_replica_read() || may_write(operation));
        let Some(write) = last.filter(|operation| !operation.is_replica_read()) else { return false };

        let FinalReads { reads, timing } = self.final_reads(operations);
        timing != Timing::Early && reads.iter().all(|read| read.call > write.call)
    }

    /// Whether `read` began at least the settle time after both `written_ns`, the time of a write, and the history's last heal.
    /// It ignores whether the read is marked as final.
    pub(crate) fn is_settled(&self, read: &Operation<'_>, written_ns: u64) -> bool {
        u128::from(read.start_ns()) >= u128::from(written_ns.max(self.healed_ns)) + self.settle.as_nanos()
    }

    /// Whether a write may be applied during the final reads, so that they may legitimately differ. `first` is the
    /// first final read. `is_shown` is true if it showed the write, and ended before the other final reads began.
    pub(crate) fn is_open(&self, write: &Operation<'_>, first: &Operation<'_>, is_shown: bool) -> bool {
        match (write.outcome(), write.end_ns()) {
            (Outcome::Fail, _) => false,
            (_, None) => true,
            _ if write.ret > Some(first.call) => true,
            (Outcome::Ok, _) => false,
            (Outcome::Info, Some(timed_out_ns)) => !(is_shown && self.is_settled(first, timed_out_ns)),
        }
    }

    /// How long after the write at `written_ns` a read began, how long after both that write and the last heal, and whether
    /// the read counts as settled.
    pub(crate) fn delay(&self, read: &Operation<'_>, written_ns: u64) -> Delay {
        let is_late = read.is_marked_final() || self.is_settled(read, written_ns);
        // A replica may have had no way to catch up before the heal.
        let quiet_since_ns = written_ns.max(self.healed_before(read.call));
        let quiet_ns = read.start_ns().saturating_sub(quiet_since_ns);
        let is_during_fault = self.fault_during(read).is_some();
        let is_catching_up = quiet_since_ns > written_ns && Duration::from_nanos(quiet_ns) < self.settle;
        Delay {
            is_settled: is_late && !is_during_fault,
            may_be_cut_off: !read.is_marked_final() && (is_during_fault || is_catching_up),
            since_write_ns: read.start_ns().saturating_sub(written_ns),
            quiet_ns,
        }
    }

    /// All faults of the history, in the order in which they began.
    pub(super) fn faults(&self) -> &[Fault<'h>] {
        &self.faults
    }

    /// Whether `read` is provisional, and belongs to an earlier checkpoint than `last`. If it is its node's last read, the node has
    /// left since.
    pub(super) fn is_of_earlier_checkpoint(&self, read: &Operation<'_>, last: &Operation<'_>) -> bool {
        let next = self.faults.partition_point(|fault| fault.begun < read.call);
        read.is_provisional() && self.faults.get(next).is_some_and(|fault| fault.begun < last.call)
    }

    /// Whether a fault that moves clocks may have been in effect at some time from `from_ns` until `to_ns`.
    pub(super) fn may_be_skewed(&self, from_ns: u64, to_ns: u64) -> bool {
        self.faults.iter().filter(|fault| fault.moves_clocks()).any(|fault| {
            self.events[fault.begun].time.saturating_sub(fault.lead_ns) <= to_ns
                && fault.healed.is_none_or(|healed| self.events[healed].time >= from_ns)
        })
    }

    /// Whether `write` and `read` went through one node, which no fault between them hit.
    pub(crate) fn is_undisturbed(&self, write: &Operation<'_>, read: &Operation<'_>) -> bool {
        let mut faults = self
            .faults
            .iter()
            .filter(|fault| fault.keeps_from_answering() && fault.is_active_between(write.call, read.call));
        read.node().is_some_and(|node| write.node() == Some(node) && faults.all(|fault| fault.spares(node)))
    }

    /// The index of the event that began a fault which keeps this read from being final. `None` if no such fault was
    /// active when the read began.
    pub(crate) fn fault_during(&self, read: &Operation<'_>) -> Option<u64> {
        // A test that marks its final reads is trusted to have healed faults of kinds that growler does not know.
        if read.is_marked_final() {
            return self.known_fault_during(read);
        }
        self.active_at(read.call).next().map(|fault| fault.index)
    }

    /// The index of the event that began a fault which kept nodes from responding when `read` began, if any. Only kinds of fault
    /// whose heal growler would have recognised count.
    pub(crate) fn known_fault_during(&self, read: &Operation<'_>) -> Option<u64> {
        self.active_at(read.call).find(|fault| fault.is_known).map(|fault| fault.index)
    }

    /// The faults that keep nodes from responding at this position of the history.
    pub(super) fn active_at(&self, position: usize) -> impl Iterator<Item = &Fault<'h>> {
        self.faults.iter().filter(move |fault| {
            fault.keeps_from_answering()
                && fault.begun < position
                && fault.healed.is_none_or(|healed| healed > position)
        })
    }

    /// The time in nanoseconds of the last heal before this position in the history, or 0 if there was none.
    pub(super) fn healed_before(&self, position: usize) -> u64 {
        let heals = self.faults.iter().filter_map(|fault| fault.healed).filter(|&healed| healed < position);
        heals.map(|healed| self.events[healed].time).max().unwrap_or(0)
    }
}

/// Whether `read` failed with the error `not-a-replica`, by which a node says that it does not store the key.
pub(crate) fn is_not_a_replica(read: &Operation<'_>) -> bool {
    read.outcome() == Outcome::Fail && read.error().is_some_and(|error| *error == "not-a-replica")
}

pub(super) fn may_write(operation: &Operation<'_>) -> bool {
    Action::of(operation).writes() && Round::is_started_by(operation)
}

/// The reads of an object between the invocations of two writes. Its bounds are positions in the history.
pub(crate) struct Round {
    /// Zero for the first round.
    pub(crate) start: usize,
    /// `usize::MAX` for the last round.
    pub(crate) end: usize,
}

impl Round {
    /// Whether a write starts a new round. One that failed leaves the earlier reads current.
    pub(crate) fn is_started_by(write: &Operation<'_>) -> bool {
        write.outcome() != Outcome::Fail
    }

    /// The round of the read that was invoked at `position`: from the invocation of the last of `writes` before it to that of the
    /// next. Failed writes are ignored.
    pub(crate) fn at<'o, 'h: 'o>(position: usize, writes: impl Iterator<Item = &'o Operation<'h>>) -> Self {
        let mut round = Self { start: 0, end: usize::MAX };
        for write in writes.filter(|write| Self::is_started_by(write)) {
            if write.call < position {
                round.start = round.start.max(write.call);
            } else {
                round.end = round.end.min(write.call);
            }
        }
        round
    }

    fn is_last(&self) -> bool {
        self.end == usize::MAX
    }
}

/// Keeps each reader's last read, and any of its earlier reads that overlap the last one.
pub(crate) fn last_of_each_reader<'o, 'h>(mut reads: Vec<&'o Operation<'h>>) -> Vec<&'o Operation<'h>> {
    let mut last_calls = BTreeMap::new();
    last_calls.extend(reads.iter().map(|read| (Reader::of(read), read.call)));
    reads.retain(|read| read.ret > Some(last_calls[&Reader::of(read)]));
    reads
}
