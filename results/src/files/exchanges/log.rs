//! The exchange log: every *exchange* (request and response) of a run, held until the checks show which ones matter.
//!
//! Workers copy bodies into a batch without parsing them, and one thread compresses and writes full batches. A worker
//! never waits for the disk: if the queue is full, its batch is dropped and the loss is recorded.
//!
//! The file is unlinked as soon as it is open, so no way of ending the process leaves it behind. A write error closes
//! it, which returns its space to the history. The log never changes a verdict.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::ring::{Ring, widen};

/// The cap on compressed bytes. It is lowered to a quarter of the free disk space.
const DISK_BYTES_MAX: u64 = 256 << 20;
const BATCH_BYTES: usize = 128 << 10;
const QUEUED_BYTES_MAX: usize = 64 << 20;
const CACHED_BYTES_MAX: usize = 16 << 20;
const ZSTD_LEVEL: i32 = -1;

/// The calls that define a table. They are kept in memory, because every reproduction script needs them.
const SET_UP_APIS: [&str; 4] = ["CreateTable", "UpdateTable", "UpdateTimeToLive", "DescribeTable"];
const SET_UP_MAX: usize = 32;

/// One request and its response, unparsed and unredacted.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct RawExchange {
    /// The API call, such as `PutItem`.
    pub api: std::borrow::Cow<'static, str>,
    /// The index of the node that it was sent to.
    pub node: usize,
    /// When it was sent, in ns since the run began.
    pub sent_ns: u64,
    /// When the response arrived or the client gave up.
    pub received_ns: u64,
    /// The request's body.
    pub request: Bytes,
    /// The HTTP status, if a response arrived.
    pub status: Option<u16>,
    /// The `x-amzn-RequestId` header.
    pub request_id: Option<String>,
    /// The response's body, if it was captured.
    pub response: Option<Bytes>,
    /// The error as the history names it.
    pub error: Option<String>,
}

/// The exchanges of one invocation, and the indexes of its operations in the history.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) ops: Vec<u64>,
    pub(super) exchanges: Vec<RawExchange>,
}

/// Collects the exchanges of a run. Any thread may append.
#[derive(Debug)]
pub struct ExchangeLog {
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    batch: Vec<u8>,
    batch_ops: Option<RangeInclusive<u64>>,
    /// A range that covers the operations whose batches were dropped because the queue was full.
    dropped: Option<RangeInclusive<u64>>,
    set_up: Vec<RawExchange>,
    writer: io::Result<Writer>,
}

#[derive(Debug)]
struct Writer {
    queue: mpsc::Sender<(Vec<u8>, RangeInclusive<u64>)>,
    queued_bytes: Arc<AtomicUsize>,
    thread: JoinHandle<io::Result<Ring>>,
}

impl ExchangeLog {
    /// Starts a log on the file system of `directory`. If that fails, findings will say why they have no exchanges.
    #[must_use]
    pub fn create(directory: &Path) -> Self {
        Self::on(unlinked_ring(directory))
    }

    pub(super) fn on(ring: io::Result<Ring>) -> Self {
        let writer = ring.and_then(Writer::start);
        let state = State { batch: Vec::new(), batch_ops: None, dropped: None, set_up: Vec::new(), writer };
        Self { state: Mutex::new(state) }
    }

    /// Logs `exchanges` as the calls of the operations whose invocations have the history indexes `ops`. Successful calls that
    /// define a table are also kept in memory; if `ops` is empty, only those are kept.
    pub fn append(&self, ops: Vec<u64>, exchanges: Vec<RawExchange>) {
        let entry = Entry { ops, exchanges };
        let mut state = self.state.lock();
        for exchange in &entry.exchanges {
            if exchange.error.is_none() && SET_UP_APIS.contains(&&*exchange.api) {
                state.keep_set_up(exchange);
            }
        }
        let (Some(first), Some(last)) = (entry.ops.iter().min(), entry.ops.iter().max()) else { return };
        widen(&mut state.batch_ops, &(*first..=*last));
        // Writing plain data to a vector cannot fail.
        let _ = postcard::to_io(&entry, &mut state.batch);
        if state.batch.len() >= BATCH_BYTES {
            state.flush();
        }
    }

    /// Flushes the last batch, waits for the writing thread, and returns the log for reading. Later appends are lost.
    pub(super) fn close(&self) -> ClosedLog {
        let mut state = self.state.lock();
        state.flush();
        let writer = std::mem::replace(&mut state.writer, Err(io::Error::other("it was already closed")));
        let ring = writer.and_then(|Writer { queue, thread, .. }| {
            drop(queue);
            thread.join().unwrap_or_else(|_| Err(io::Error::other("its thread panicked")))
        });
        ClosedLog {
            ring,
            dropped: state.dropped.take(),
            set_up: std::mem::take(&mut state.set_up),
            cache: Cache::default(),
        }
    }
}

fn unlinked_ring(directory: &Path) -> io::Result<Ring> {
    let file = tempfile::tempfile_in(directory)?;
    // Some network file systems report no size at all.
    let disk = nix::sys::statvfs::fstatvfs(&file).ok().filter(|disk| disk.blocks() > 0);
    // The integer types of these fields differ between platforms.
    let free = disk.map(|disk| u128::from(disk.blocks_available()) * u128::from(disk.fragment_size()));
    let free = free.and_then(|bytes| u64::try_from(bytes).ok()).unwrap_or(u64::MAX);
    Ok(Ring::new(file, DISK_BYTES_MAX.min(free / 4)))
}

impl State {
    /// Stores a call that defines a table, unless `SET_UP_MAX` are stored. Of calls with the same request, such as polls of
    /// `DescribeTable`, only the last is kept.
    fn keep_set_up(&mut self, new: &RawExchange) {
        self.set_up.retain(|old| old.api != new.api || old.request != new.request);
        if self.set_up.len() < SET_UP_MAX {
            self.set_up.push(new.clone());
        }
    }

    fn flush(&mut self) {
        let batch = std::mem::replace(&mut self.batch, Vec::with_capacity(BATCH_BYTES + BATCH_BYTES / 8));
        let (Some(ops), Ok(writer)) = (self.batch_ops.take(), &self.writer) else { return };
        if writer.queued_bytes.load(Ordering::Relaxed) > QUEUED_BYTES_MAX {
            return widen(&mut self.dropped, &ops);
        }
        writer.queued_bytes.fetch_add(batch.len(), Ordering::Relaxed);
        // A writer that has stopped reports its error when the log is closed.
        let _ = writer.queue.send((batch, ops));
    }
}

impl Writer {
    fn start(mut ring: Ring) -> io::Result<Self> {
        let (queue, batches) = mpsc::channel::<(Vec<u8>, _)>();
        let queued_bytes = Arc::new(AtomicUsize::new(0));
        let queued = Arc::clone(&queued_bytes);
        let thread = std::thread::Builder::new().name("exchanges".to_owned()).spawn(move || {
            let mut compressor = zstd::bulk::Compressor::new(ZSTD_LEVEL)?;
            for (batch, ops) in batches {
                ring.push(&compressor.compress(&batch)?, ops)?;
                queued.fetch_sub(batch.len(), Ordering::Relaxed);
            }
            Ok(ring)
        })?;
        Ok(Self { queue, queued_bytes, thread })
    }
}

/// A log that can be read. Dropping it frees its disk space.
pub(super) struct ClosedLog {
    ring: io::Result<Ring>,
    dropped: Option<RangeInclusive<u64>>,
    pub(super) set_up: Vec<RawExchange>,
    cache: Cache,
}

impl ClosedLog {
    /// The logged exchanges of the operation with the history index `op`, or a message that says why there are none.
    pub(super) fn find(&mut self, op: u64) -> Result<Rc<Entry>, String> {
        let ring = self.ring.as_ref().map_err(|e| format!("the exchange log could not be written: {e}"))?;
        let entry =
            self.cache.search(ring, op).map_err(|e| format!("the exchange log could not be read: {e}"))?;
        let within = |span: &Option<RangeInclusive<u64>>| span.as_ref().is_some_and(|s| s.contains(&op));
        entry.ok_or_else(|| {
            if within(&ring.evicted) {
                format!(
                    "the exchange log reached its cap of {} MiB and kept only the start and the end of the run; use \
                     --fail-fast or a shorter --time",
                    ring.capacity.div_ceil(1 << 20)
                )
            } else if within(&self.dropped) {
                "the disk was too slow for the exchange log".to_owned()
            } else {
                "no request was recorded".to_owned()
            }
        })
    }
}

/// The log's entries from the batches read last, by operation index. The operations of a finding are usually close together.
#[derive(Default)]
struct Cache {
    entries: BTreeMap<u64, Rc<Entry>>,
    bytes: usize,
}

impl Cache {
    fn search(&mut self, ring: &Ring, op: u64) -> io::Result<Option<Rc<Entry>>> {
        let mut batches = ring.batches_with(op);
        while !self.entries.contains_key(&op)
            && let Some(batch) = batches.next()
        {
            if self.bytes > CACHED_BYTES_MAX {
                *self = Self::default();
            }
            let batch = zstd::decode_all(&batch?[..])?;
            self.bytes += batch.len();
            let mut rest = &batch[..];
            while !rest.is_empty() {
                let entry: Rc<Entry>;
                (entry, rest) = postcard::take_from_bytes(rest).map_err(io::Error::other)?;
                self.entries.extend(entry.ops.iter().map(|op| (*op, Rc::clone(&entry))));
            }
        }
        Ok(self.entries.get(&op).cloned())
    }
}
