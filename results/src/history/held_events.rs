//! The events that wait for an earlier one to be amended.
//!
//! With client sessions, only a response tells which `process` and `client` an invocation belongs to. Most come at once. An
//! invocation that waits longer is written provisionally, so that a `kill -9` cannot lose the events behind it. Its line is
//! padded with spaces, and is overwritten before its completion is appended.

use std::collections::VecDeque;
use std::ops::Range;

use growler_checker::history::{Event, EventType, Process};

/// How long an invocation may keep later events in memory.
const WAIT_MAX_NS: u64 = 250_000_000;
/// Room for any `process` and `client` in a provisional line.
pub(super) const PADDING: usize = 64;
/// No worker's process numbers get this far.
const FIRST_UNUSED_PROCESS: u64 = 1_000_000_000_000;

/// What may still change in an event.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Hold {
    Nothing,
    /// Its `process` and `client`.
    Session,
    Anything,
}

pub(super) struct Entry {
    pub(super) event: Event,
    pub(super) hold: Hold,
    /// The bytes of the file that hold its provisional line, without the line break.
    pub(super) provisional: Option<Range<u64>>,
}

impl Entry {
    fn is_open_invocation(&self) -> bool {
        self.hold == Hold::Session && self.event.kind == EventType::Invoke
    }

    /// The event as far as it is known. An open invocation gets a session of its own, because a guess could cause a false alarm.
    pub(super) fn as_known(&self) -> Event {
        let mut event = self.event.clone();
        if self.is_open_invocation() {
            event.process = Process::Client(FIRST_UNUSED_PROCESS + event.index);
            event.client = None;
        }
        event
    }

    /// Whether it is written once all earlier events are.
    pub(super) fn is_due(&self, now_ns: u64) -> bool {
        let is_overdue = now_ns.saturating_sub(self.event.time) >= WAIT_MAX_NS;
        self.hold == Hold::Nothing || (self.is_open_invocation() && is_overdue)
    }
}

/// The events from the first held one on.
#[derive(Default)]
pub(super) struct HeldEvents {
    pub(super) entries: VecDeque<Entry>,
    /// How many of the first entries are already written.
    pub(super) written: usize,
}

impl HeldEvents {
    pub(super) fn find(&mut self, index: u64) -> Option<&mut Entry> {
        let place = self.entries.binary_search_by_key(&index, |entry| entry.event.index).ok()?;
        self.entries.get_mut(place)
    }

    pub(super) fn first_unwritten(&mut self) -> Option<&mut Entry> {
        self.entries.get_mut(self.written)
    }

    /// Removes the first event unless it is held. Also returns whether it is already written.
    pub(super) fn pop_released(&mut self) -> Option<(Event, bool)> {
        if self.entries.front()?.hold != Hold::Nothing {
            return None;
        }

        let is_written = self.written > 0;
        self.written = self.written.saturating_sub(1);
        Some((self.entries.pop_front()?.event, is_written))
    }
}
