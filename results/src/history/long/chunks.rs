//! Splits a stream of client events into chunks, each a small valid history. An invocation that is still open at the end of a
//! chunk moves to the chunk that has its completion.

use growler_checker::history::binary::footprint;
use growler_checker::history::key_groups::first_key;
use growler_checker::history::{Event, EventType, History, PairError, Process};
use rustc_hash::FxHashMap;

/// The size in memory at which a chunk is full: some thousands of register operations.
const CHUNK_BYTES: u64 = 4 << 20;

#[derive(Default)]
pub(super) struct Chunks {
    events: Vec<Event>,
    bytes: u64,
    /// By process: the index of its open operation, and the hash of its first key.
    open: FxHashMap<Process, (u64, u32)>,
}

impl Chunks {
    /// Opens an operation for an invocation, or closes the process's open one for a completion. Returns the index of the
    /// operation's invocation and the hash of its first key. Fails if the process has one open already, or none to close.
    pub(super) fn note(&mut self, event: &Event) -> Result<(u64, u32), PairError> {
        let Process::Client(process) = event.process else {
            unreachable!("the nemesis' events are kept apart")
        };
        let index = event.index;
        if event.kind != EventType::Invoke {
            return self.open.remove(&event.process).ok_or_else(|| PairError::NotOpen {
                index,
                process,
                f: event.f.to_string(),
            });
        }

        let operation = (index, first_key(event));
        match self.open.insert(event.process, operation) {
            Some((open, _)) => Err(PairError::StillOpen { index, process, open }),
            None => Ok(operation),
        }
    }

    /// Adds the event that was just passed to `note`. If the chunk is then full, passes it to `visit` and starts the next.
    pub(super) fn push(
        &mut self,
        event: Event,
        visit: &mut dyn FnMut(&History<'_>),
    ) -> Result<(), PairError> {
        self.bytes += footprint(&event);
        self.events.push(event);
        if self.bytes < CHUNK_BYTES || self.events.len() < 2 * self.open.len() {
            return Ok(());
        }

        // Keep the open invocations for the next chunk.
        let oldest = self.open.values().map(|&(index, _)| index).min().unwrap_or(u64::MAX);
        let first = self.events.partition_point(|event| event.index < oldest);
        let is_open =
            |event: &mut Event| self.open.get(&event.process).is_some_and(|&(index, _)| index == event.index);
        let waiting: Vec<Event> = self.events.extract_if(first.., is_open).collect();
        visit(&History::new(&self.events)?);

        self.events.clear();
        self.events.extend(waiting);
        self.bytes = 0;
        Ok(())
    }

    pub(super) fn finish(self, visit: &mut dyn FnMut(&History<'_>)) -> Result<(), PairError> {
        visit(&History::new(&self.events)?);
        Ok(())
    }
}
