//! Logical time: moments in real-time order.
//!
//! Each event has its own moment, later than those of all earlier events. [`Moment::START`] precedes all events and
//! [`Moment::END`] follows them. An indeterminate operation ends at `END`, so comparisons need no special case.
//!
//! Moments do not measure durations. Use the events' times for that.

/// A moment of a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
#[repr(transparent)]
pub struct Moment(u32);

impl Moment {
    /// Before all events.
    pub const START: Self = Self(0);

    /// After all events.
    pub const END: Self = Self(u32::MAX);

    /// The moment of the event at this zero-based position in the history.
    #[inline]
    #[must_use]
    pub fn of(position: usize) -> Self {
        Self(crate::collections::ids::number(position).get())
    }

    /// The moment of the event at this position, or `END` if there is no event.
    #[inline]
    pub(crate) fn or_end(position: Option<usize>) -> Self {
        position.map_or(Self::END, Self::of)
    }

    /// The number of moments since `other`; 0 if `other` is not earlier.
    #[must_use]
    pub fn since(self, other: Self) -> u32 {
        self.0.saturating_sub(other.0)
    }

    /// The next moment, saturating at `END`.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The previous moment, saturating at `START`.
    #[must_use]
    pub fn previous(self) -> Self {
        Self(self.0.saturating_sub(1))
    }

    /// The position of its event. Not valid for `START` or `END`.
    #[inline]
    pub(crate) fn position(self) -> usize {
        self.0 as usize - 1
    }
}

/// 0 is the start, and each event adds one.
impl From<u32> for Moment {
    #[inline]
    fn from(number: u32) -> Self {
        Self(number)
    }
}

impl std::fmt::Display for Moment {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl From<Moment> for u32 {
    #[inline]
    fn from(moment: Moment) -> Self {
        moment.0
    }
}
