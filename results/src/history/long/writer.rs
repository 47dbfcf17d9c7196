//! Writes a long history to its temporary file. It rejects the same pairing errors as are rejected in a short history.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use growler_checker::evaluation::batches::{Extent, Sample};
use growler_checker::history::binary::decode;
use growler_checker::history::key_groups::KeyGroups;
use growler_checker::history::{Event, EventType, History, Names, PairError, Process};
use rustc_hash::FxHashMap;

use super::LongHistory;
use super::chunks::Chunks;
use super::record::{self, each_record};
use crate::history::limits::Limits;
use crate::history::requests::{Clients, RequestCollector};
use crate::history::tape::Tape;
use crate::history::temporary_file::TemporaryFile;

const BLOCK_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub(crate) enum WriteError {
    Pair(PairError),
    Disk(String),
}

pub(crate) struct Writer {
    log: Tape,
    record: Vec<u8>,
    nemesis: Vec<Event>,
    extent: Extent,
    chunks: Chunks,
    /// A bit for each process that ended with `info`, in words of 64 processes.
    retired: FxHashMap<u64, u64>,
    digest: Digest,
}

/// What is collected from the operations while they are written: a sample, the groups of keys that share operations, and the
/// requests' timings.
struct Digest {
    sample: Sample,
    groups: KeyGroups,
    requests: RequestCollector,
}

impl Writer {
    pub(crate) fn new(history: &Path, limits: Limits, clients: Clients) -> Self {
        let file = TemporaryFile::for_history(history);
        Self {
            log: Tape::new(&file, BLOCK_BYTES),
            record: Vec::new(),
            nemesis: Vec::new(),
            extent: Extent {
                batch_bytes: limits.batch_bytes,
                room_bytes: limits.room_bytes,
                ..Extent::default()
            },
            chunks: Chunks::default(),
            retired: FxHashMap::default(),
            digest: Digest {
                sample: Sample::default(),
                groups: KeyGroups::default(),
                requests: RequestCollector::new(clients, Some(Tape::new(&file, BLOCK_BYTES))),
            },
        }
    }

    pub(crate) fn push(&mut self, event: Event) -> Result<(), WriteError> {
        let Process::Client(process) = event.process else {
            self.nemesis.push(event);
            return Ok(());
        };
        let bit = 1 << (process % 64);
        if self.retired.get(&(process / 64)).is_some_and(|bits| bits & bit != 0) {
            let retired = self.retirement_of(event.process);
            return Err(WriteError::Pair(PairError::Retired { index: event.index, process, retired }));
        }
        if event.kind == EventType::Info {
            *self.retired.entry(process / 64).or_default() |= bit;
        }

        let (operation, hash) = self.chunks.note(&event).map_err(WriteError::Pair)?;
        self.extent.operations += u64::from(event.kind == EventType::Invoke);
        self.extent.bytes += record::write(&event, operation, hash, &mut self.record);
        self.log.push(&self.record).map_err(WriteError::Disk)?;

        let mut written = Ok(());
        let mut visit = |chunk: &History<'_>| written = self.digest.add(chunk);
        self.chunks.push(event, &mut visit).map_err(WriteError::Pair)?;
        written.map_err(WriteError::Disk)
    }

    /// The index of the `info` event that retired a process, or 0 if there is none. This scans the file, so it is only used for
    /// an error message.
    fn retirement_of(&self, process: Process) -> u64 {
        let mut names = Names::default();
        let found = each_record(&self.log, |record| match decode(record.event, &mut names) {
            Some(event) if event.process == process && event.kind == EventType::Info => {
                ControlFlow::Break(event.index)
            }
            _ => ControlFlow::Continue(()),
        });
        found.unwrap_or_default()
    }

    /// Returns the history and a sample of its events. `is_cut` says that only a prefix of the history was read.
    pub(crate) fn finish(mut self, is_cut: bool) -> Result<(LongHistory, Vec<Event>), WriteError> {
        let mut written = Ok(());
        let mut visit = |chunk: &History<'_>| written = self.digest.add(chunk);
        self.chunks.finish(&mut visit).map_err(WriteError::Pair)?;
        written.map_err(WriteError::Disk)?;

        let history = LongHistory {
            log: self.log,
            nemesis: self.nemesis,
            extent: Extent { is_cut, ..self.extent },
            groups: self.digest.groups,
            requests: Arc::new(self.digest.requests.finish()),
            division: OnceLock::new(),
        };
        Ok((history, self.digest.sample.into_events()))
    }
}

impl Digest {
    fn add(&mut self, chunk: &History<'_>) -> Result<(), String> {
        self.sample.add(chunk.operations());
        chunk.operations().iter().for_each(|operation| self.groups.add(operation));

        self.requests.write_older()?;
        self.requests.add(chunk.operations());
        Ok(())
    }
}
