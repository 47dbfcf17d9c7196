//! When something happened: moments, in the order of real time.
//!
//! Every event of a history is a moment of its own, later than those of all events before it. Before them all comes
//! [`Moment::START`], after them all [`Moment::END`]: so an operation that may still take effect has an end like any
//! other, and whatever is compared with it needs no exception.
//!
//! Moments say nothing of how much time passed. For that events have times.

/// A moment of a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
#[repr(transparent)]
pub struct Moment(u32);

impl Moment {
    /// Before all events.
    pub const START: Self = Self(0);

    /// After all events.
    pub const END: Self = Self(u32::MAX);

    /// That of the event at a position of the history.
    #[inline]
    #[must_use]
    pub fn of(position: usize) -> Self {
        Self(crate::collections::ids::number(position).get())
    }

    /// That of an event which may not have come: if it did not, the end.
    #[inline]
    pub(crate) fn or_end(position: Option<usize>) -> Self {
        position.map_or(Self::END, Self::of)
    }

    /// How many moments it is after another one; 0 if it is none.
    #[must_use]
    pub fn since(self, other: Self) -> u32 {
        self.0.saturating_sub(other.0)
    }

    /// The one after it; of the end, itself.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The one before it; of the start, itself.
    #[must_use]
    pub fn previous(self) -> Self {
        Self(self.0.saturating_sub(1))
    }

    /// The position of its event. There must be one.
    #[inline]
    pub(crate) fn position(self) -> usize {
        self.0 as usize - 1
    }
}

/// Moments as they are counted: 0 is the start, and each event is one more.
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
