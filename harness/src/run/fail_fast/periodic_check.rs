//! Checks the history again and again, while it grows.
//!
//! This is the loop of `--fail-fast`. It ends at a *certain* violation: one that no later event can explain.
//!
//! The system under test may share the CPUs, so each check is followed by a pause of three times its duration.

use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use growler_checker::evaluation::batches::growing::Growing;
use growler_checker::finding::Finding;

use super::{Fed, Shared};

/// The least time between two checks.
const EVERY: Duration = Duration::from_millis(200);
/// The pause after a check is this multiple of the check's duration.
const PAUSE: u32 = 3;

/// A violation, with the index and time of the last event that was checked.
pub(super) struct Found {
    pub(super) finding: Finding,
    pub(super) index: u64,
    pub(super) time: u64,
}

/// Adds the incoming `events` to `history`, checks it periodically, and returns the first certain violation. `None` if the
/// events end, or `shared.stop` is set, before that. Sets `shared.is_full` if `history` left out events to save memory.
pub(super) fn until_violation(
    mut history: Growing,
    events: &Receiver<Fed>,
    shared: &Shared,
) -> Option<Found> {
    let (mut index, mut time) = (0, 0);
    let mut due = Instant::now() + EVERY;
    while !shared.stop.load(Ordering::Relaxed) {
        match events.recv_timeout(due.saturating_duration_since(Instant::now())) {
            Ok(Fed::Checkpoint) => {
                if let Some(finding) = history.violation_at_checkpoint() {
                    return Some(Found { finding, index, time });
                }
            }
            Ok(Fed::Event(event)) => {
                (index, time) = (event.index, event.time);
                history.push(event);
                shared.is_full.store(history.has_missed(), Ordering::Relaxed);
            }
            Err(RecvTimeoutError::Timeout) => {
                let began = Instant::now();
                if let Some(finding) = history.certain_violation() {
                    return Some(Found { finding, index, time });
                }
                due = Instant::now() + EVERY.max(began.elapsed() * PAUSE);
            }
            Err(RecvTimeoutError::Disconnected) => break,
        }
    }
    None
}
