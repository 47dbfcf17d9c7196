//! Records events in real-time order, and writes them to disk continuously.
//!
//! [`Recorder::record`] assigns an event's index and time and serialises it into a buffer, all under one lock, so the buffer
//! is in real-time order. A separate thread swaps the buffer and appends it to the file, so workers never wait for the disk.
//! Bytes that reached the kernel survive a `kill -9` of the harness, which loses at most the last [`FLUSH_EVERY`].
//!
//! An event whose process is not known yet is [held](super::held_events) a little longer, with all later ones.
//!
//! After a write error, such as a full disk, the file is truncated to its last complete line, nothing more is written, and
//! [`Recorder::failure`] reports the error. No event may follow a lost one, because a history with a gap proves nothing.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use growler_checker::history::{Event, EventType};

use super::held_events::{Entry, HeldEvents, Hold, PADDING};
use crate::text::advice;
use crate::text::redaction::leaked::Leaks;

/// The longest time that an event stays in memory only, while the disk keeps up.
const FLUSH_EVERY: Duration = Duration::from_millis(20);

/// Buffered bytes that wake the writing thread early.
const WAKE_BYTES: usize = 1 << 20;

/// Records the events of one run. Clones share the run; any thread may record.
#[derive(Clone)]
pub struct Recorder {
    shared: Arc<Shared>,
    /// Stops the writing thread when the last clone is dropped.
    writer: Arc<WriterThread>,
}

/// The size of a recorded history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Written {
    /// Events in the file.
    pub events: u64,
    /// Bytes in the file.
    pub bytes: u64,
}

/// Why recording stopped.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The history could not be written.
    #[error("cannot {doing} the history {}: {message}; {advice}", path.display())]
    Io {
        /// The action that failed, as a verb.
        doing: &'static str,
        /// The history's file.
        path: PathBuf,
        /// The operating system's error.
        message: String,
        /// What to do about it.
        advice: &'static str,
    },
    /// An event arrived after the recording had ended, and is not in the history.
    #[error(
        "an event was recorded after the end of the history: a worker outlived the run (a bug in growler)"
    )]
    Late,
    /// An event could not be written as JSON.
    #[error("an event cannot be written as JSON: {0} (a bug in growler)")]
    Event(String),
}

/// The output: a file, or in tests a disk that fills up.
trait Sink: Send {
    fn append(&mut self, bytes: &[u8]) -> io::Result<usize>;
    fn overwrite(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()>;
    fn cut(&mut self, len: u64) -> io::Result<()>;
    fn sync(&mut self) -> io::Result<()>;
}

impl Sink for File {
    fn overwrite(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }
    fn append(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write(bytes)
    }
    fn cut(&mut self, len: u64) -> io::Result<()> {
        self.set_len(len)
    }
    fn sync(&mut self) -> io::Result<()> {
        self.sync_data()
    }
}

struct Shared {
    path: PathBuf,
    clock: Box<dyn Fn() -> u64 + Send + Sync>,
    state: Mutex<State>,
    /// The writer waits on it for bytes or the end.
    wake: Condvar,
    /// Mirrors `state.failure`, to be read without the lock.
    failed: AtomicBool,
}

#[derive(Default)]
struct State {
    /// Complete lines that are not yet written.
    buffer: Vec<u8>,
    held: HeldEvents,
    /// Amended lines, each with the byte range of the provisional line that it has yet to replace.
    amendments: Vec<(Range<u64>, Vec<u8>)>,
    leaks: Leaks,
    next_index: u64,
    last_time: u64,
    ended: bool,
    failure: Option<RecordError>,
    written: Written,
}

struct WriterThread {
    shared: Arc<Shared>,
    handle: Mutex<Option<JoinHandle<()>>>,
}

impl Recorder {
    /// Starts a history in a new file. `clock` returns ns since the run began, and must be monotonic.
    ///
    /// # Errors
    /// [`RecordError::Io`] when the file exists or cannot be created.
    pub fn create(path: &Path, clock: impl Fn() -> u64 + Send + Sync + 'static) -> Result<Self, RecordError> {
        let file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .open(path)
            .map_err(|e| record_error("create", path, &e))?;
        Self::start(path, Box::new(file), Box::new(clock))
    }

    fn start(
        path: &Path,
        sink: Box<dyn Sink>,
        clock: Box<dyn Fn() -> u64 + Send + Sync>,
    ) -> Result<Self, RecordError> {
        let shared = Arc::new(Shared {
            path: path.to_owned(),
            clock,
            state: Mutex::default(),
            wake: Condvar::new(),
            failed: AtomicBool::new(false),
        });
        let for_thread = Arc::clone(&shared);
        let handle = std::thread::Builder::new()
            .name("recorder".to_owned())
            .spawn(move || for_thread.write_until_end(sink))
            .map_err(|e| record_error("start a thread for", path, &e))?;
        let writer = WriterThread { shared: Arc::clone(&shared), handle: Mutex::new(Some(handle)) };
        Ok(Self { shared, writer: Arc::new(writer) })
    }

    /// Sets the event's `index` and `time`, records it, and returns it.
    ///
    /// Call it before the first byte of a request is sent, and after the last byte of the response is read. It does not wait
    /// for the disk. After a failure the event is numbered but not stored: see [`Self::failure`].
    pub fn record(&self, event: Event) -> Event {
        self.add(event, Hold::Nothing)
    }

    /// As [`Self::record`], but neither this event nor a later one is written before [`Self::release`] or the end.
    pub fn hold(&self, event: Event) -> Event {
        self.add(event, Hold::Anything)
    }

    /// Applies `amend` to the held event with this index, if there is one, and lets it be written. Returns, in order, the events
    /// that this frees: those that no held event precedes any more.
    pub fn release(&self, index: u64, amend: impl FnOnce(&mut Event)) -> Vec<Event> {
        let mut state = self.shared.lock();
        if let Some(entry) = state.held.find(index) {
            amend(&mut entry.event);
            entry.hold = Hold::Nothing;
            if let Some((range, event)) = entry.provisional.take().map(|range| (range, entry.event.clone())) {
                let mut line = Vec::new();
                match append_event(&mut line, &event, &mut state.leaks) {
                    Ok(()) => state.amendments.push((range, line)),
                    Err(e) => self.shared.fail(&mut state, RecordError::Event(e.to_string())),
                }
            }
        }

        let mut released = Vec::new();
        while let Some((event, is_written)) = state.held.pop_released() {
            if !is_written {
                self.shared.serialise(&mut state, &event);
            }
            released.push(event);
        }
        released
    }

    fn add(&self, mut event: Event, hold: Hold) -> Event {
        let mut state = self.shared.lock();
        event.index = state.next_index;
        event.time = (self.shared.clock)().max(state.last_time);
        state.next_index += 1;
        state.last_time = event.time;
        if state.failure.is_some() {
            return event;
        }
        if state.ended {
            self.shared.fail(&mut state, RecordError::Late);
            return event;
        }
        if hold != Hold::Nothing || !state.held.entries.is_empty() {
            state.held.entries.push_back(Entry { event: event.clone(), hold, provisional: None });
        } else {
            self.shared.serialise(&mut state, &event);
        }
        event
    }

    /// Why recording stopped, if it did. The file then holds a prefix of the history. The driver polls this and ends the
    /// run. Without a failure it costs one atomic load.
    #[must_use]
    pub fn failure(&self) -> Option<RecordError> {
        if !self.shared.failed.load(Ordering::Acquire) {
            return None;
        }
        self.shared.lock().failure.clone()
    }

    /// Ends the recording. When it returns, all events are written and synced.
    ///
    /// # Errors
    /// The failure, if there was one.
    pub fn finish(&self) -> Result<Written, RecordError> {
        self.writer.end();
        let state = self.shared.lock();
        state.failure.clone().map_or(Ok(state.written), Err)
    }
}

/// Records and holds an event whose session is not known yet, and returns it with its index and time. [`Recorder::release`] may
/// amend only its `process` and `client`. An invocation that is held for too long is written provisionally, and corrected later.
pub fn hold_for_session(recorder: &Recorder, event: Event) -> Event {
    recorder.add(event, Hold::Session)
}

impl std::fmt::Debug for Recorder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Recorder").field("path", &self.shared.path).finish_non_exhaustive()
    }
}

fn record_error(doing: &'static str, path: &Path, error: &io::Error) -> RecordError {
    RecordError::Io { doing, path: path.to_owned(), message: error.to_string(), advice: advice(error) }
}

impl Shared {
    /// Locks the state and ignores poisoning, so that a panic elsewhere cannot lose the history. The state is consistent between
    /// statements.
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn fail(&self, state: &mut State, error: RecordError) {
        state.failure.get_or_insert(error);
        self.failed.store(true, Ordering::Release);
    }

    fn serialise(&self, state: &mut State, event: &Event) {
        if state.failure.is_some() {
            return;
        }
        let before = state.buffer.len();
        if let Err(e) = append_event(&mut state.buffer, event, &mut state.leaks) {
            state.buffer.truncate(before);
            return self.fail(state, RecordError::Event(e.to_string()));
        }
        state.buffer.push(b'\n');
        if before < WAKE_BYTES && state.buffer.len() >= WAKE_BYTES {
            self.wake.notify_one();
        }
    }

    /// Serialises held events into the buffer, in order, up to the first that must still wait; at the end, all of them. One that
    /// may still be amended gets a provisional line, padded so that it can be overwritten. Only the writing thread may call it,
    /// between two batches, when the buffer starts at the end of the file.
    fn serialise_held(&self, state: &mut State) {
        let has_ended = state.ended;
        while let Some(entry) = state.held.first_unwritten() {
            if !has_ended && !entry.is_due((self.clock)()) {
                return;
            }
            let is_provisional = entry.hold != Hold::Nothing && !has_ended;
            let event = entry.as_known();

            let start = state.written.bytes + state.buffer.len() as u64;
            self.serialise(state, &event);
            if state.failure.is_some() {
                return;
            }

            if is_provisional {
                let line_break = state.buffer.len() - 1;
                state.buffer.splice(line_break..line_break, [b' '; PADDING]);
                let end = state.written.bytes + (line_break + PADDING) as u64;
                state.held.entries[state.held.written].provisional = Some(start..end);
            }
            state.held.written += 1;
        }
    }

    /// The writing thread: appends the buffer until the recording ends or a write fails.
    fn write_until_end(&self, mut sink: Box<dyn Sink>) {
        let mut batch = Vec::new();
        let mut written = Written::default();
        loop {
            let mut state = self.lock();
            if state.buffer.len() < WAKE_BYTES && !state.ended {
                let waited = self.wake.wait_timeout(state, FLUSH_EVERY);
                state = waited.unwrap_or_else(PoisonError::into_inner).0;
            }
            self.serialise_held(&mut state);
            std::mem::swap(&mut state.buffer, &mut batch);
            let amendments = std::mem::take(&mut state.amendments);
            let ended = state.ended;
            drop(state);

            // Amend first: a completion must not reach the file before its invocation's line has the same process.
            let outcome = amend_lines(sink.as_mut(), &amendments)
                .and_then(|()| append_lines(sink.as_mut(), &mut written, &batch));
            batch.clear();
            let outcome = match outcome {
                Ok(()) if ended => sink.sync(),
                other => other,
            };
            let mut state = self.lock();
            state.written = written;
            if let Err(e) = outcome {
                self.fail(&mut state, record_error("write", &self.path, &e));
                state.buffer = Vec::new();
                return;
            }
            if ended {
                return;
            }
        }
    }
}

/// Appends an event as JSON, without the secrets that a server has leaked.
fn append_event(buffer: &mut Vec<u8>, event: &Event, leaks: &mut Leaks) -> serde_json::Result<()> {
    let start = buffer.len();
    serde_json::to_writer(&mut *buffer, event)?;
    if let Some(redacted) = leaks.redact(&buffer[start..], event.kind == EventType::Ok) {
        buffer.splice(start.., redacted.into_bytes());
    }
    Ok(())
}

/// Overwrites each byte range of the file, which holds a provisional line, with its amended one, padded with spaces.
fn amend_lines(sink: &mut dyn Sink, amendments: &[(Range<u64>, Vec<u8>)]) -> io::Result<()> {
    for (range, amended) in amendments {
        let mut line = vec![b' '; (range.end - range.start) as usize];
        line.as_mut_slice().write_all(amended)?;
        sink.overwrite(range.start, &line)?;
    }
    Ok(())
}

/// Appends complete lines, and counts them in `written`. After an error it tries to remove an incomplete last line.
fn append_lines(sink: &mut dyn Sink, written: &mut Written, lines: &[u8]) -> io::Result<()> {
    let mut done = 0;
    while done < lines.len() {
        match sink.append(&lines[done..]) {
            Ok(0) => return cut_back(sink, written, &lines[..done], io::ErrorKind::WriteZero.into()),
            Ok(n) => done += n,
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) => return cut_back(sink, written, &lines[..done], e),
        }
    }
    count_lines(written, lines);
    Ok(())
}

fn count_lines(written: &mut Written, lines: &[u8]) {
    written.events += lines.iter().filter(|&&b| b == b'\n').count() as u64;
    written.bytes += lines.len() as u64;
}

/// Cleans up after a write that failed with `e` once it had stored `appended`: counts the complete lines in `written`, tries to
/// remove the incomplete last line, and returns `e`.
fn cut_back(sink: &mut dyn Sink, written: &mut Written, appended: &[u8], e: io::Error) -> io::Result<()> {
    let whole = appended.iter().rposition(|&b| b == b'\n').map_or(0, |i| i + 1);
    count_lines(written, &appended[..whole]);
    if whole < appended.len() {
        // If this fails too, readers drop the incomplete line with a warning.
        let _ = sink.cut(written.bytes);
    }
    Err(e)
}

impl WriterThread {
    fn end(&self) {
        let mut state = self.shared.lock();
        state.ended = true;
        drop(state);
        self.shared.wake.notify_all();
        let handle = self.handle.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(handle) = handle
            && handle.join().is_err()
        {
            let mut state = self.shared.lock();
            self.shared.fail(&mut state, RecordError::Event("the writing thread panicked".to_owned()));
        }
    }
}

impl Drop for WriterThread {
    fn drop(&mut self) {
        self.end();
    }
}

#[cfg(test)]
mod tests;
