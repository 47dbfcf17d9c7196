//! The queue of events that the recorder holds back until an earlier event has been amended.
//!
//! With client sessions, only the response reveals which `process` and `client` an invocation belongs to. Most responses arrive
//! quickly. An invocation that waits longer is written provisionally, so that a `kill -9` cannot lose the events behind it. Its
//! line is padded with spaces, and is overwritten before its completion is appended.

use std::collections::VecDeque;
use std::ops::Range;

use growler_checker::history::{Event, EventType, Process};

/// How long an invocation may keep later events in memory.
const WAIT_MAX_NS: u64 = 250_000_000;
/// The number of spaces added to a provisional line, which leaves room for any `process` and `client`.
pub(super) const PADDING: usize = 64;
/// The first process number for provisional invocations. It is higher than that of any worker.
const FIRST_UNUSED_PROCESS: u64 = 1_000_000_000_000;

/// Which fields of a queued event may still be amended. An event is held back unless this is `Nothing`.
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

    /// A copy of the event for writing now. An invocation whose session is still unknown gets a unique process and no client,
    /// because a wrong guess could cause a false violation.
    pub(super) fn as_known(&self) -> Event {
        let mut event = self.event.clone();
        if self.is_open_invocation() {
            event.process = Process::Client(FIRST_UNUSED_PROCESS + event.index);
            event.client = None;
        }
        event
    }

    /// Whether the event may be written once all earlier ones are: it is final, or it is an invocation that has waited
    /// `WAIT_MAX_NS` for its session.
    pub(super) fn is_due(&self, now_ns: u64) -> bool {
        let is_overdue = now_ns.saturating_sub(self.event.time) >= WAIT_MAX_NS;
        self.hold == Hold::Nothing || (self.is_open_invocation() && is_overdue)
    }
}

/// The first held event and all later events, in order.
#[derive(Default)]
pub(super) struct HeldEvents {
    pub(super) entries: VecDeque<Entry>,
    /// How many of the first entries are already written.
    pub(super) written: usize,
}

impl HeldEvents {
    pub(super) fn find(&mut self, index: u64) -> Option<&mut Entry> {
        let position = self.entries.binary_search_by_key(&index, |entry| entry.event.index).ok()?;
        self.entries.get_mut(position)
    }

    pub(super) fn first_unwritten(&mut self) -> Option<&mut Entry> {
        self.entries.get_mut(self.written)
    }

    /// Removes the first event, and returns it with whether it is already written. `None` if it may still be amended, or the
    /// queue is empty.
    pub(super) fn pop_released(&mut self) -> Option<(Event, bool)> {
        if self.entries.front()?.hold != Hold::Nothing {
            return None;
        }

        let is_written = self.written > 0;
        self.written = self.written.saturating_sub(1);
        Some((self.entries.pop_front()?.event, is_written))
    }
}
