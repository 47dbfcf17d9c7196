//! Starts the two operations of a race together.
//!
//! A *race* is two conflicting operations, the *rivals*, that a generator wants the server to handle at the same time. It is
//! *due* when they are the generator's next two operations, and has *occurred* if they overlapped and the server evaluated both.
//!
//! Workers are busy or wait for their arrivals, so two consecutive operations may be milliseconds apart. The first worker that
//! finds a race due therefore waits for a second one, before either takes an operation.

use std::time::Duration;

use growler_checker::finding::{Note, NoteKind};
use growler_workloads::race_source::RaceSource;
use tokio::sync::{oneshot, watch};

use super::{Load, Mode};

/// How long the first worker of a race waits for the second, before it sends its operation alone.
const RIVAL_WAIT: Duration = Duration::from_millis(250);

/// How many kinds of race a note names.
const NAMED: usize = 2;

/// How a worker's wait for the second worker of a race ended: it did not wait, it waited, or the load was paused or stopped.
pub(super) enum Start {
    AtOnce,
    AfterWaiting,
    ModeChanged,
}

impl Load {
    pub(super) async fn await_rival(&self, mode: &mut watch::Receiver<Mode>) -> Start {
        let Some(rival) = self.line_up() else { return Start::AtOnce };
        tokio::select! {
            biased;
            _ = mode.wait_for(|mode| *mode != Mode::Go) => Start::ModeChanged,
            _ = tokio::time::timeout(RIVAL_WAIT, rival) => Start::AfterWaiting,
        }
    }

    /// Pairs up the workers of a race that is due. The first gets a receiver to wait on. The second wakes the first, and gets
    /// `None`, as does any worker while no race is due.
    fn line_up(&self) -> Option<oneshot::Receiver<()>> {
        let mut source = self.source.lock();
        if source.is_ending || !source.generator.races().is_some_and(RaceSource::is_next) {
            return None;
        }
        if source.first_racer.take().is_some_and(|first| first.send(()).is_ok()) {
            return None;
        }

        let (sender, receiver) = oneshot::channel();
        source.first_racer = Some(sender);
        Some(receiver)
    }

    /// A note on the kinds of race that never occurred, if there are any.
    pub(crate) fn missing_races(&self) -> Option<Note> {
        let missing = self.source.lock().generator.races()?.missing();
        let named = missing.chunks(NAMED).next()?.join(", ");
        let others = if missing.len() > NAMED {
            format!(", and {} more", missing.len() - NAMED)
        } else {
            String::new()
        };
        Some(Note::new(
            NoteKind::MissingRaces,
            format!("races of {named}{others}; they need more --time or a higher --rate"),
        ))
    }
}
