//! The final phase of a load: first the replica reads, if any, and then the ordinary reads.
//!
//! The order matters: read repair would make replicas agree that would never have converged by themselves.

use std::collections::BTreeSet;

use growler_checker::history::{Event, EventType};

use super::{FinalReads, ReplicaReads};
use crate::workload::{Context, Invocation, Mode, Next};
use growler_checker::history::REPLICA_READ;

/// How many reads of a key the end takes at least, with so many nodes.
#[must_use]
pub fn final_reads(mode: Mode, nodes: u64) -> u64 {
    match mode {
        Mode::Strong => FinalReads::of_a_key(nodes),
        Mode::Eventual => FinalReads::of_a_key(nodes) + ReplicaReads::of_a_key(nodes),
    }
}

/// The reads of the end.
#[derive(Debug, Clone)]
pub(crate) struct Ending {
    replicas: Option<ReplicaReads>,
    reads: FinalReads,
}

impl Ending {
    /// Replicas first, where they are asked at all.
    #[must_use]
    pub(crate) fn new(replicas: Option<ReplicaReads>, reads: FinalReads) -> Self {
        Self { replicas, reads }
    }

    /// The next read for this worker.
    pub(crate) fn next(&mut self, context: &Context) -> Next {
        if let Some(replicas) = &mut self.replicas {
            match replicas.next(context) {
                Next::Done => self.replicas = None,
                next => return next,
            }
        }
        self.reads.next(context)
    }

    /// Takes an event.
    pub(crate) fn update(&mut self, event: &Event) {
        match &mut self.replicas {
            Some(replicas) => replicas.update(event),
            None => self.reads.update(event),
        }
    }
}

/// The final reads of a generator, which begin when its load ends.
#[derive(Default)]
pub(crate) struct FinalPhase(Option<FinalReads>);

impl FinalPhase {
    /// Begins with these reads, unless it has begun.
    pub(crate) fn begin(&mut self, reads: impl IntoIterator<Item = Invocation>) {
        self.0.get_or_insert_with(|| FinalReads::new(reads.into_iter().collect()));
    }

    /// None during the load.
    pub(crate) fn next(&mut self, context: &Context) -> Option<Next> {
        self.0.as_mut().map(|reads| reads.next(context))
    }

    pub(crate) fn update(&mut self, event: &Event) {
        if let Some(reads) = &mut self.0 {
            reads.update(event);
        }
    }
}

/// Which sessions have a write open.
#[derive(Debug, Clone, Default)]
pub(crate) struct OpenWrites(BTreeSet<u64>);

impl OpenWrites {
    /// Takes an event.
    pub(crate) fn update(&mut self, event: &Event) {
        let Some(client) = event.session() else { return };
        if event.kind != EventType::Invoke {
            self.0.remove(&client);
        } else if event.f != "read" && event.f != REPLICA_READ {
            self.0.insert(client);
        }
    }

    /// The sessions.
    pub(crate) fn sessions(&self) -> impl Iterator<Item = u64> {
        self.0.iter().copied()
    }
}
