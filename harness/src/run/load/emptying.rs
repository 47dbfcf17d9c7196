//! Empties the store for a scenario: the workers stop, read and delete every key of the run, and later read those keys again.
//!
//! A delete would hide the loss of a write, so each follows a read of its key, and a checkpoint if the workload has those. Like
//! the reads of a checkpoint, these operations ignore `--rate`, and their time counts as a pause of the load.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::Ordering;
use std::time::Duration;

use growler_checker::history::{Event, EventType, Key};
use growler_workloads::workload::{Deletion, Invocation};

use super::process_ids::Processes;
use super::{Load, NextRequest, Source};

/// How long an idle worker waits before it asks again.
const IDLE: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(super) struct Emptying {
    phase: Phase,
    /// The keys that the set-up used.
    earlier_keys: BTreeSet<Key>,
    keys: Vec<Key>,
    /// The operations that are left of each key. The last one is next.
    pending: VecDeque<Vec<Invocation>>,
    /// Those whose next operation is open, by worker.
    open: BTreeMap<u64, Vec<Invocation>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Off,
    /// Until no operation is open, and no fault is active.
    Draining,
    AtCheckpoint,
    /// Until all operations have succeeded, and then until the next order.
    Sending,
}

impl Emptying {
    /// Whether the ordinary load must wait.
    pub(super) fn is_active(&self) -> bool {
        self.phase != Phase::Off
    }

    /// Takes a recorded event. An operation that did not succeed is repeated later.
    pub(super) fn update(&mut self, event: &Event) {
        let worker = event.session().filter(|_| event.kind != EventType::Invoke);
        let Some(mut operations) = worker.and_then(|worker| self.open.remove(&worker)) else { return };
        if event.kind == EventType::Ok {
            operations.pop();
        }
        self.pending.extend(Some(operations).filter(|left| !left.is_empty()));
    }

    /// Sends these operations on each key, in order.
    fn send(&mut self, operations: &[Invocation]) {
        let on = |key: &Key| {
            operations.iter().rev().map(|op| Invocation { key: Some(key.clone()), ..op.clone() }).collect()
        };
        self.pending = self.keys.iter().map(on).collect();
        self.phase = Phase::Sending;
    }
}

impl Load {
    /// Notes the keys of the events that were recorded `before` the load.
    pub(crate) fn note_earlier_keys(&self, before: &[Event]) {
        self.source.lock().emptying.earlier_keys.extend(before.iter().filter_map(|event| event.key.clone()));
    }

    pub(crate) fn can_empty(&self) -> bool {
        self.source.lock().generator.deletion().is_some()
    }

    /// Stops the ordinary load, and begins to delete the keys. The workload must be able to.
    pub(crate) fn begin_emptying(&self) {
        let source = &mut *self.source.lock();
        source.emptying.phase = Phase::Draining;
        source.checkpoints.pause(self.clock.elapsed());
    }

    pub(crate) fn reread_deleted_keys(&self) {
        let Source { generator, emptying, .. } = &mut *self.source.lock();
        if let Some(Deletion { read, .. }) = generator.deletion().filter(|_| emptying.phase == Phase::Sending)
        {
            emptying.send(&[read]);
        }
    }

    /// Whether the deletes, or the reads after them, have all succeeded.
    pub(crate) fn has_emptied(&self) -> bool {
        let Emptying { phase, pending, open, .. } = &self.source.lock().emptying;
        *phase == Phase::Sending && pending.is_empty() && open.is_empty()
    }

    /// Resumes the ordinary load, unless it is running.
    pub(crate) fn end_emptying(&self) {
        let source = &mut *self.source.lock();
        if source.emptying.is_active() {
            source.emptying = Emptying::default();
            self.end_pause(source);
        }
    }

    /// A worker's next step while the store is emptied, whose invocation is recorded. `None` if it should go on with the load.
    pub(super) fn begin_emptying_request(
        &self,
        client: u64,
        processes: &mut Processes,
        home: usize,
    ) -> Option<NextRequest> {
        let context = self.context(client);
        let source = &mut *self.source.lock();
        let Source { generator, emptying, is_ending, checkpoints, .. } = source;
        match emptying.phase {
            Phase::Off => return None,
            _ if *is_ending => return None,
            Phase::Draining
                if self.counters.open.load(Ordering::Relaxed) == 0 && !checkpoints.has_fault() =>
            {
                generator.begin_checkpoint();
                emptying.phase = Phase::AtCheckpoint;
            }
            Phase::AtCheckpoint if generator.checkpoint().is_none() => {
                let Deletion { read, delete } = generator.deletion()?;
                emptying.keys =
                    generator.retire_keys(&Vec::from_iter(std::mem::take(&mut emptying.earlier_keys)));
                emptying.send(&[read, delete]);
            }
            Phase::Draining | Phase::AtCheckpoint | Phase::Sending => (),
        }

        let Some(operations) = emptying.pending.pop_front() else { return Some(NextRequest::Wait(IDLE)) };
        let mut op = operations.last()?.clone();
        emptying.open.insert(client, operations);
        op.node = Some(self.destination(source, &op, client, home, false));
        Some(NextRequest::Op(Box::new(self.invoke(source, op, &context, processes, None))))
    }
}
