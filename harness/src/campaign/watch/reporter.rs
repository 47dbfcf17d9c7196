//! Turns what happens in a window into metrics and alarms.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use growler_checker::history::EventType;
use parking_lot::Mutex;

use super::alarm::{Alarm, Alarms};
use super::metrics::Metrics;
use crate::run::Listener;
use crate::terminal::warn;

pub(super) struct Reporter {
    pub(super) metrics: Arc<Metrics>,
    pub(super) alarms: Alarms,
    /// The number and directory of the window that is running.
    window: Mutex<(u64, Option<PathBuf>)>,
    operations: AtomicU64,
}

impl Reporter {
    pub(super) fn new(metrics: Arc<Metrics>, alarms: Alarms) -> Self {
        Self { metrics, alarms, window: Mutex::default(), operations: AtomicU64::new(0) }
    }

    /// The operations since the last call.
    pub(super) fn take_operations(&self) -> u64 {
        self.operations.swap(0, Ordering::Relaxed)
    }

    pub(super) fn stopped(&self, why: String) {
        self.raise("watch-stopped", why);
    }

    fn raise(&self, kind: &str, explanation: String) {
        let (number, folder) = self.window.lock().clone();
        self.alarms.raise(Alarm::new(kind, explanation, number, folder));
    }
}

impl Listener for Reporter {
    fn window_begins(&self, number: u64, folder: &Path) {
        *self.window.lock() = (number, Some(folder.to_owned()));
    }

    fn completed(&self, function: &str, outcome: EventType, latency: Duration) {
        self.operations.fetch_add(1, Ordering::Relaxed);
        self.metrics.operation(function, outcome, latency);
    }

    fn violation(&self, kind: &str, explanation: String) {
        self.raise(kind, explanation);
    }

    fn outage(&self, explanation: String) {
        self.metrics.up.set(0);
        self.raise("endpoint-down", explanation);
    }

    fn serves(&self, after: Option<Duration>) {
        self.metrics.up.set(1);
        if let Some(outage) = after {
            warn(&format!("the outage is over after {:.1} s", outage.as_secs_f64()));
        }
    }
}
