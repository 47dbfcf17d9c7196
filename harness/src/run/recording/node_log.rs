//! The append-only log of what happens to a run's nodes, and its file `node-events.jsonl`.
//!
//! A *round* is a set of probes that begin together, as after a heal. Each is repeated until it is served or the round ends.

use std::path::Path;
use std::sync::Arc;

use growler_results::text::escape::json_line;
use growler_results::verdict::node_events::{NodeEvent, Round};
use parking_lot::Mutex;

use super::line_file::LineFile;

/// The events of a run's nodes. Clones share one log.
#[derive(Clone)]
pub(crate) struct NodeLog(Arc<Mutex<Entries>>);

struct Entries {
    /// The verdict is computed from this copy in memory, so that a full disk cannot hide a crash.
    events: Vec<NodeEvent>,
    file: LineFile,
}

impl NodeLog {
    pub(crate) fn new(directory: &Path) -> Self {
        let file = LineFile::new(directory.join("node-events.jsonl"));
        Self(Arc::new(Mutex::new(Entries { events: Vec::new(), file })))
    }

    pub(crate) fn append(&self, event: NodeEvent) {
        let line = json_line(&event).expect("an event has only texts and numbers");
        let mut entries = self.0.lock();
        entries.file.append(&line);
        entries.events.push(event);
    }

    pub(crate) fn extend(&self, events: impl IntoIterator<Item = NodeEvent>) {
        events.into_iter().for_each(|event| self.append(event));
    }

    /// Calls `reader` with the events so far, and returns its result. The log is locked meanwhile, so `reader` must not use it.
    pub(crate) fn read<T>(&self, reader: impl FnOnce(&[NodeEvent]) -> T) -> T {
        reader(&self.0.lock().events)
    }

    /// The rounds in which a probe missed its deadline.
    pub(crate) fn missed_rounds(&self) -> Vec<Round> {
        let entries = self.0.lock();
        let rounds = entries.events.iter().filter_map(|event| match event {
            NodeEvent::Probes(round) if round.has_missed() => Some(round.clone()),
            _ => None,
        });
        rounds.collect()
    }

    /// A note for the report with the error that left `node-events.jsonl` incomplete, if there was one.
    pub(crate) fn note(&self) -> Option<String> {
        self.0.lock().file.note()
    }
}
