//! The final phase of a load: how many reads it takes, and what generators keep for it.

use std::collections::BTreeSet;

use growler_checker::history::{Event, EventType};

use super::{Checkpoints, FinalReads};
use crate::workload::{Context, Invocation, Mode, Next};
use growler_checker::history::REPLICA_READ;

/// How many reads of a key the end takes at least, with so many nodes.
#[must_use]
pub fn final_reads(mode: Mode, nodes: u64) -> u64 {
    match mode {
        Mode::Strong => FinalReads::of_a_key(nodes),
        Mode::Eventual => FinalReads::of_a_key(nodes) + Checkpoints::final_reads_of_a_key(nodes),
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
