//! How much of a history is kept in memory. Bytes are sums of [`footprint`]s.
//!
//! A history is long if it has over 300,000 operations, or would take over 512 MB or a third of the available memory. One
//! that some check needs as a whole, or whose transactions form one large group, is not long while it takes under a
//! quarter of the available memory.

use growler_checker::history::Event;
use growler_checker::internal::batches::footprint;

/// The limits for one history.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// The most that fits.
    pub room_bytes: u64,
    /// A history with more events is long.
    pub short_events: usize,
    /// So is a larger one.
    pub short_bytes: u64,
    /// Replaces both if some check needs the whole history in memory anyway.
    pub indivisible_bytes: u64,
    /// The size of a batch, and of a report's excerpt.
    pub batch_bytes: u64,
}

impl Limits {
    /// No history is long.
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

    /// Whether these events are few and small enough for any history to stay in memory.
    #[must_use]
    pub fn is_short(self, events: &[Event]) -> bool {
        events.len() <= self.short_events && events.iter().map(footprint).sum::<u64>() <= self.short_bytes
    }

    /// Whether the tens of megabytes that parsing on all CPUs takes cannot be spared.
    pub(crate) fn is_tight(self) -> bool {
        self.room_bytes < 256 << 20
    }

    /// What a short history may take.
    pub(crate) fn short(self) -> Allowance {
        Allowance::new(self.short_bytes, self.short_events)
    }

    /// What a history may take that some check needs as a whole.
    pub(crate) fn indivisible(self) -> Allowance {
        Allowance::new(self.indivisible_bytes, usize::MAX)
    }

    /// What a history may take that can only be read as a whole.
    pub(crate) fn whole(self) -> Allowance {
        Allowance::new(self.room_bytes / 4 * 3, usize::MAX)
    }
}

/// Follows a growing list of events.
#[derive(Debug)]
pub(crate) struct Allowance {
    bytes_left: u64,
    events_max: usize,
    counted: usize,
    /// The earliest time among the events that did not fit.
    pub(crate) earliest_skipped_ns: Option<u64>,
}

/// Readers look at their allowance at least once in so many events.
const BLOCK_EVENTS: usize = 8_192;

impl Allowance {
    fn new(bytes: u64, events: usize) -> Self {
        let fitting = usize::try_from(bytes).unwrap_or(usize::MAX) / (2 * size_of::<Event>());
        Self { bytes_left: bytes, events_max: events.min(fitting), counted: 0, earliest_skipped_ns: None }
    }

    /// Reserves space for the expected events, because a growing vector needs twice its memory while it moves.
    pub(crate) fn reserve(&self, events: &mut Vec<Event>, expected: usize) {
        let ample = expected.saturating_add((expected / 4).min(2 * BLOCK_EVENTS));
        let _ =
            events.try_reserve_exact(ample.min(self.events_max + BLOCK_EVENTS).saturating_sub(events.len()));
    }

    /// Counts the events that were added, and returns whether more may follow.
    pub(crate) fn admits(&mut self, events: &mut Vec<Event>) -> bool {
        self.bytes_left = self.bytes_left.saturating_sub(events[self.counted..].iter().map(footprint).sum());
        self.counted = events.len();
        // The last move must come while there is room for it.
        if events.len() > self.events_max / 4 && events.len() + BLOCK_EVENTS > events.capacity() {
            self.reserve(events, usize::MAX);
        }
        !self.is_spent()
    }

    /// Notes the time of an event that does not fit, which may belong before those that did.
    pub(crate) fn skip(&mut self, time_ns: Option<u64>) {
        self.earliest_skipped_ns = self.earliest_skipped_ns.into_iter().chain(time_ns).min();
    }

    /// Appends an event if it fits.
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
