//! Validates times from files: nanoseconds since the start of a run, up to 292 years.
//!
//! Files are untrusted input, and reports draw axes up to their times. So every time passes [`check_time`], and fields of a run's
//! files use [`read`]. The sum of two valid times cannot overflow.

use growler_checker::history::{Event, Number};
use growler_plan::check_time;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// Deserializes a field that holds one or several times, and fails if any exceeds 292 years.
pub(crate) fn read<'de, D: Deserializer<'de>, T: Deserialize<'de> + Times>(json: D) -> Result<T, D::Error> {
    let times = T::deserialize(json)?;
    check_time(times.latest()).map_err(D::Error::custom)?;
    Ok(times)
}

/// A value that holds any number of times, in ns.
pub(crate) trait Times {
    /// The latest of them, or 0 if there is none.
    fn latest(&self) -> u64;
}

impl Times for u64 {
    fn latest(&self) -> u64 {
        *self
    }
}

impl<T: Times> Times for Option<T> {
    fn latest(&self) -> u64 {
        self.as_ref().map_or(0, Times::latest)
    }
}

/// Subtracts `origin_ns` from an event's time and its intended send time. Earlier times become 0.
pub(crate) fn shift(event: &mut Event, origin_ns: u64) {
    event.time = event.time.saturating_sub(origin_ns);
    event.intended = event.intended.and_then(|due| Number::new(due.get().saturating_sub(origin_ns)));
}
