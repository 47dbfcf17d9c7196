//! The operations of a history, counted by outcome.

use growler_checker::history::{Event, EventType, Process};
use serde::{Deserialize, Serialize};

/// Operations by outcome. One that is still open counts as `info`, so the three add up to `ops`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct OpCounts {
    /// Client invocations.
    pub ops: u64,
    /// Those that succeeded.
    pub ok: u64,
    /// Those that definitely failed.
    pub fail: u64,
    /// Those that are indeterminate.
    pub info: u64,
}

impl OpCounts {
    /// Counts a history.
    #[must_use]
    pub fn of(events: &[Event]) -> Self {
        let mut counts = Self::default();
        for event in events.iter().filter(|e| e.process != Process::Nemesis) {
            match event.kind {
                EventType::Invoke => counts.ops += 1,
                EventType::Ok => counts.ok += 1,
                EventType::Fail => counts.fail += 1,
                EventType::Info => {}
            }
        }
        counts.info = counts.ops.saturating_sub(counts.ok + counts.fail);
        counts
    }
}
