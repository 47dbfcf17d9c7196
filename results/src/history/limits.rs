//! Limits on how much of a history is kept in memory. A *long* history goes to a temporary file, and a *short* one stays in
//! memory. Sizes in bytes are sums of [`footprint`]s.
//!
//! A history is long if it has over 300,000 operations, or would take over 512 MB or a third of the available memory. The
//! exception is an *indivisible* history, which some check needs as a whole or whose transactions form one large group of keys.
//! It stays in memory while it takes under a quarter of the available memory.

use growler_checker::history::Event;
use growler_checker::history::binary::footprint;

/// The memory limits for reading and checking one history.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// The memory that is available.
    pub room_bytes: u64,
    /// A history with more events is long.
    pub short_events: usize,
    /// A history with more bytes is long.
    pub short_bytes: u64,
    /// The limit that replaces `short_events` and `short_bytes` if some check needs the whole history in memory anyway.
    pub indivisible_bytes: u64,
    /// The size of the parts of a long history that are loaded at once: a batch of keys to check, or the excerpt for a report.
    pub batch_bytes: u64,
}

impl Limits {
    /// Unbounded limits, under which every history stays in memory.
    pub const NONE: Self = Self {
        short_events: usize::MAX,
        short_bytes: u64::MAX,
        indivisible_bytes: u64::MAX,
        room_bytes: u64::MAX,
        batch_bytes: u64::MAX,
    };

    /// The limits for a process that may use this much more memory.
    #[must_use]
    pub fn within(room_bytes: u64) -> Self {
        Self {
            room_bytes,
            short_events: 600_000,
            short_bytes: (room_bytes / 3).min(512 << 20),
            // Beyond this, a prefix is checked first, in case the memory runs out.
            indivisible_bytes: room_bytes / 4,
            // Transactions with findings take about twice their footprint.
            batch_bytes: (room_bytes / 12).min(48 << 20),
        }
    }

    /// Whether a history of these events is short: within both `short_events` and `short_bytes`.
    #[must_use]
    pub fn is_short(self, events: &[Event]) -> bool {
        events.len() <= self.short_events && events.iter().map(footprint).sum::<u64>() <= self.short_bytes
    }

    /// Whether memory is too scarce for parsing on all CPUs, which takes tens of megabytes.
    pub(crate) fn is_tight(self) -> bool {
        self.room_bytes < 256 << 20
    }

    /// The budget of events and bytes within which a history is short.
    pub(crate) fn short(self) -> Allowance {
        Allowance::new(self.short_bytes, self.short_events)
    }

    /// The budget within which an indivisible history stays in memory.
    pub(crate) fn indivisible(self) -> Allowance {
        Allowance::new(self.indivisible_bytes, usize::MAX)
    }

    /// The budget of a history that can only be read as a whole: three quarters of the available memory.
    pub(crate) fn whole(self) -> Allowance {
        Allowance::new(self.room_bytes / 4 * 3, usize::MAX)
    }
}

/// A budget of bytes and events for a list of events that grows while a history is read.
#[derive(Debug)]
pub(crate) struct Allowance {
    bytes_left: u64,
    events_max: usize,
    counted: usize,
    /// The earliest time among the events that did not fit.
    pub(crate) earliest_skipped_ns: Option<u64>,
}

/// Readers check their allowance at least once per this many events.
const BLOCK_EVENTS: usize = 8_192;

impl Allowance {
    fn new(bytes: u64, events: usize) -> Self {
        let fitting = usize::try_from(bytes).unwrap_or(usize::MAX) / (2 * size_of::<Event>());
        Self { bytes_left: bytes, events_max: events.min(fitting), counted: 0, earliest_skipped_ns: None }
    }

    /// Tries to reserve capacity in `events` for `expected` events in all plus a margin, capped near the budget's limit on
    /// events. A vector needs twice its memory while it is reallocated.
    pub(crate) fn reserve(&self, events: &mut Vec<Event>, expected: usize) {
        let ample = expected.saturating_add((expected / 4).min(2 * BLOCK_EVENTS));
        let _ =
            events.try_reserve_exact(ample.min(self.events_max + BLOCK_EVENTS).saturating_sub(events.len()));
    }

    /// Charges the events that were appended to `events` since the last call, and returns whether the budget has room for more.
    /// May also grow the vector's capacity.
    pub(crate) fn admits(&mut self, events: &mut Vec<Event>) -> bool {
        self.bytes_left = self.bytes_left.saturating_sub(events[self.counted..].iter().map(footprint).sum());
        self.counted = events.len();
        // Reallocate to the final capacity early, while there is still memory for both copies.
        if events.len() > self.events_max / 4 && events.len() + BLOCK_EVENTS > events.capacity() {
            self.reserve(events, usize::MAX);
        }
        !self.is_spent()
    }

    /// Lowers `earliest_skipped_ns` to the time, if known, of an event that does not fit. In an unsorted file, it may precede
    /// events that were kept.
    pub(crate) fn skip(&mut self, time_ns: Option<u64>) {
        self.earliest_skipped_ns = self.earliest_skipped_ns.into_iter().chain(time_ns).min();
    }

    /// Appends `event` if the budget has room. Otherwise drops it, and records its time in `earliest_skipped_ns`.
    pub(crate) fn push(&mut self, events: &mut Vec<Event>, event: Event) {
        if self.admits(events) {
            events.push(event);
        } else {
            self.skip(Some(event.time));
        }
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.bytes_left == 0 || self.counted > self.events_max
    }
}
