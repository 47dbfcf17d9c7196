//! Counts the operations of a load while it runs.

use std::sync::atomic::{AtomicU64, Ordering};

use growler_checker::history::EventType;

/// The numbers of a load's operations that have completed so far, by outcome, and of those that are still open.
#[derive(Debug, Default)]
pub struct Counters {
    /// Operations that took effect.
    pub ok: AtomicU64,
    /// Operations that definitely had no effect.
    pub fail: AtomicU64,
    /// Indeterminate operations, which may or may not have taken effect.
    pub info: AtomicU64,
    /// Operations that are open right now.
    pub open: AtomicU64,
}

impl Counters {
    pub(super) fn count(&self, completion: EventType) {
        let counter = match completion {
            EventType::Ok => &self.ok,
            EventType::Fail => &self.fail,
            EventType::Info | EventType::Invoke => &self.info,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }
}
