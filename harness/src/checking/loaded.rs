//! A history that was read from its file. It is leaked, because work that exceeds a limit is left running and still uses it.

use std::cell::Cell;
use std::time::{Duration, Instant};

use growler_checker::history::{History, PairError};
use growler_results::files::recording::Recording;
use growler_results::history::long::{LongHistory, Operations};

/// The time between two progress messages.
pub(super) const SAID_EVERY: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub(crate) struct Loaded {
    pub(crate) recording: &'static Recording,
    /// All of a short history, or the sample of a long one.
    pub(crate) history: &'static History<'static>,
}

impl Loaded {
    pub(crate) fn new(recording: Recording) -> Result<Self, PairError> {
        let recording = &*Box::leak(Box::new(recording));
        Ok(Self { recording, history: Box::leak(Box::new(History::new(&recording.events)?)) })
    }

    /// An empty history, in place of one that could not be read.
    pub(crate) fn empty() -> Self {
        Self { recording: Box::leak(Box::default()), history: Box::leak(Box::default()) }
    }

    pub(crate) fn long(self) -> Option<&'static LongHistory> {
        self.recording.long.as_ref()
    }

    pub(crate) fn operations(self) -> Operations<'static> {
        self.recording.operations(self.history.operations())
    }

    /// Removes the temporary files of a history that is too long for memory, which also ends any work left running on them.
    pub(crate) fn discard(self) {
        self.long().into_iter().for_each(LongHistory::discard);
    }
}

/// Returns a callback that takes the number of operations read so far, and passes a message with it to `say` at most every 10 s.
pub(crate) fn reading_progress(say: impl Fn(&str)) -> impl Fn(u64) {
    let said = Cell::new(Instant::now());
    move |operations| {
        if said.get().elapsed() >= SAID_EVERY {
            said.set(Instant::now());
            say(&format!("{operations} operations were read"));
        }
    }
}
