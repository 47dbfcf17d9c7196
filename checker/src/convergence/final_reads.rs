//! Which reads show the final state of a key. Every check of eventual consistency uses this one rule.
//!
//! If the test marked reads of the key as final (`"via": "final"`, or Jepsen's `:final? true`), those count. Otherwise each
//! client's last successful read counts, if it began at least [`SETTLE`] after the key's last write and the last heal. So
//! does the last read of each node, because one client may read several nodes in turn.
//!
//! All final reads must agree. The check for lost writes ignores those that are [`superseded`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::faults::{Fault, faults};
use crate::history::version_index::Action;
use crate::history::{Event, Operation, Outcome};

/// How long ordinary reads may lag behind, unless they are marked as final.
pub const SETTLE: Duration = Duration::from_secs(5);

/// The final reads of one key.
#[derive(Debug)]
pub(crate) struct FinalReads<'o, 'h> {
    /// In order of invocation. All succeeded; there may be none.
    pub(crate) reads: Vec<&'o Operation<'h>>,
    /// Whether they must show the final state.
    pub(crate) timing: Timing,
}

/// When the final reads began. Only settled ones can show a violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timing {
    /// The replicas had time to converge.
    Settled,
    /// After the last write, but too soon.
    Early,
    /// While the fault that began at the event with this index was active.
    DuringFault(u64),
}

/// When the system was free of faults.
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

    /// The final reads among the operations of one key, which come in order of invocation.
    pub(crate) fn final_reads<'o, 'e>(
        &self,
        operations: impl IntoIterator<Item = &'o Operation<'e>>,
    ) -> FinalReads<'o, 'e> {
        let (mut reads, mut written) = (Vec::new(), None::<(usize, u64)>);
        for operation in operations {
            if operation.f() == "read" || operation.is_replica_read() {
                reads.push(operation);
            } else if Action::of(operation).writes() && operation.outcome() != Outcome::Fail {
                let (position, time) = written.unwrap_or_default();
                let end_ns = operation.end_ns().unwrap_or(operation.start_ns());
                written = Some((position.max(operation.ret.unwrap_or(operation.call)), time.max(end_ns)));
            }
        }
        reads.retain(|read| read.outcome() == Outcome::Ok);
        let is_marked = reads.iter().any(|read| read.is_marked_final());
        reads.retain(|read| read.is_marked_final() == is_marked);
        if !is_marked {
            reads = last_reads(reads);
            let quiet_ns = written.map_or(0, |(_, time)| time).max(self.healed_ns);
            let is_settled = |read: &&Operation<'_>| {
                written.is_none()
                    || u128::from(read.start_ns()) >= u128::from(quiet_ns) + self.settle.as_nanos()
            };
            if !reads.iter().any(is_settled) {
                reads.retain(|read| written.is_none_or(|(position, _)| read.call > position));
                return FinalReads { reads, timing: Timing::Early };
            }
            reads.retain(is_settled);
        }
        // A test that marks its final reads is trusted to have healed faults of kinds that growler does not know.
        let counts = |fault: &&Fault<'_>| !is_marked || fault.is_known;
        let active = reads.first().and_then(|first| self.active_at(first.call).find(counts));
        FinalReads { timing: active.map_or(Timing::Settled, |fault| Timing::DuringFault(fault.index)), reads }
    }

    /// The faults that keep nodes from responding at this position of the history.
    pub(super) fn active_at(&self, position: usize) -> impl Iterator<Item = &Fault<'h>> {
        self.faults.iter().filter(move |fault| {
            fault.keeps_from_answering()
                && fault.begun < position
                && fault.healed.is_none_or(|healed| healed > position)
        })
    }

    /// The time of the last heal before this position.
    pub(super) fn healed_before(&self, position: usize) -> u64 {
        let heals = self.faults.iter().filter_map(|fault| fault.healed).filter(|&healed| healed < position);
        heals.map(|healed| self.events[healed].time).max().unwrap_or(0)
    }
}

/// Returns a predicate: whether the node of a final read was read again afterwards. The node may have lost what it showed.
pub(crate) fn superseded<'o, 'h: 'o>(
    reads: impl IntoIterator<Item = &'o Operation<'h>>,
) -> impl Fn(&Operation<'_>) -> bool {
    let mut last_calls = BTreeMap::<&str, usize>::new();
    for read in reads {
        let Some(node) = read.node() else { continue };
        let last = last_calls.entry(node).or_default();
        *last = read.call.max(*last);
    }
    move |read| read.node().and_then(|node| last_calls.get(node)).is_some_and(|&last| Some(last) > read.ret)
}

/// The reads that are the last of their client, or of their node.
fn last_reads<'o, 'h>(mut reads: Vec<&'o Operation<'h>>) -> Vec<&'o Operation<'h>> {
    let (mut clients, mut nodes) = (BTreeSet::new(), BTreeSet::new());
    reads.reverse();
    reads.retain(|read| {
        let is_last_of_node = read.node().is_some_and(|node| nodes.insert(node));
        clients.insert(read.session()) || is_last_of_node
    });
    reads.reverse();
    reads
}
