//! An integer whose `Option` takes no extra space.

use std::fmt;
use std::num::NonZeroU64;

use serde::{Serialize, Serializer};

/// A whole number below 2^64 - 1. An `Option` of it takes eight bytes and not sixteen, and a history has two of them
/// in each of its millions of events.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Number(NonZeroU64);

impl Number {
    /// Wraps a number. None for `u64::MAX`.
    #[must_use]
    pub fn new(number: u64) -> Option<Self> {
        number.checked_add(1).and_then(NonZeroU64::new).map(Self)
    }

    /// The number.
    #[must_use]
    pub fn get(self) -> u64 {
        self.0.get() - 1
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}

impl fmt::Debug for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}

impl Serialize for Number {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_u64(self.get())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_any_number_but_the_greatest_and_takes_no_room_for_its_absence() {
        for number in [0, 1, u64::MAX - 1] {
            assert_eq!(Number::new(number).map(Number::get), Some(number));
        }
        assert_eq!(Number::new(u64::MAX), None);
        assert_eq!(size_of::<Option<Number>>(), 8);
    }
}
