//! Reports a watch's events as they happen, and detects outages.

use std::sync::Arc;
use std::time::{Duration, Instant};

use growler_checker::history::EventType;
use parking_lot::Mutex;

/// Fewer failures in a row are no outage, however low the rate is.
const FAILURES_MIN: u32 = 3;

/// Receives a watch's events. No method may block.
pub(crate) trait Listener: Send + Sync {
    fn window_begins(&self, number: u64, folder: &std::path::Path);
    fn completed(&self, function: &str, outcome: EventType, latency: Duration);
    /// The online monitor is certain of a violation.
    fn violation(&self, kind: &str, explanation: String);
    /// The system has stopped serving.
    fn outage(&self, explanation: String);
    /// It serves: for the first time, or again after an outage of this length.
    fn serves(&self, after: Option<Duration>);
}

/// Whether the system serves, across windows.
pub(crate) struct Health {
    pub(crate) listener: Arc<dyn Listener>,
    outage_after: Duration,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    served: Option<Instant>,
    /// When the first request that failed since then was sent.
    failing: Option<Instant>,
    failures: u32,
    outage: Option<String>,
    /// The last outage in this window.
    of_window: Option<String>,
}

impl Health {
    pub(crate) fn new(listener: Arc<dyn Listener>, outage_after: Duration) -> Self {
        Self { listener, outage_after, state: Mutex::default() }
    }

    pub(crate) fn served(&self) {
        let mut state = self.state.lock();
        let length = state.failing.take().map(|since| since.elapsed());
        state.failures = 0;
        let is_first = state.served.replace(Instant::now()).is_none();
        if state.outage.take().is_some() {
            self.listener.serves(length);
        } else if is_first {
            self.listener.serves(None);
        }
    }

    /// A request that was sent at `sent` was not served.
    pub(crate) fn failed(&self, sent: Instant, error: &str) {
        let mut state = self.state.lock();
        let sent = state.served.map_or(sent, |served| served.max(sent));
        let length = state.failing.get_or_insert(sent).elapsed();
        state.failures = state.failures.saturating_add(1);
        if state.outage.is_none() && state.failures >= FAILURES_MIN && length >= self.outage_after {
            let why = format!("outage: no request succeeded for {:.1} s: {error}", length.as_secs_f64());
            (state.outage, state.of_window) = (Some(why.clone()), Some(why.clone()));
            self.listener.outage(why);
        }
    }

    /// Whether the latest requests have failed.
    pub(crate) fn is_failing(&self) -> bool {
        self.state.lock().failures >= FAILURES_MIN
    }

    /// Ends a window, and returns its outage. One that continues counts in the next window too.
    pub(crate) fn end_window(&self) -> Option<String> {
        let mut state = self.state.lock();
        let going_on = state.outage.clone();
        std::mem::replace(&mut state.of_window, going_on)
    }
}
