//! Validates times from files: nanoseconds since the start of a run, up to 292 years.
//!
//! Files are untrusted input, and reports draw axes up to their times. So every time passes [`check`], and fields of a run's
//! files use [`read`]. The sum of two valid times cannot overflow.

use growler_checker::history::{Event, Number};
use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// The latest valid time: 292 years, which also allows histories whose times count from 1970.
const LATEST_NS: u64 = i64::MAX.unsigned_abs();

/// Fails with a message for the user if `time_ns` exceeds 292 years.
pub(crate) fn check(time_ns: u64) -> Result<(), String> {
    if time_ns <= LATEST_NS {
        return Ok(());
    }
    Err(format!(
        "time {time_ns} is more than 292 years after the beginning: times are nanoseconds since then"
    ))
}

/// Deserializes a field that holds one or several times, and fails if any exceeds 292 years.
pub(crate) fn read<'de, D: Deserializer<'de>, T: Deserialize<'de> + Times>(json: D) -> Result<T, D::Error> {
    let times = T::deserialize(json)?;
    check(times.latest()).map_err(D::Error::custom)?;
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

impl<A: Times, B: Times> Times for (A, B) {
    fn latest(&self) -> u64 {
        self.0.latest().max(self.1.latest())
    }
}

/// Subtracts `origin_ns` from an event's time and its intended send time. Earlier times become 0.
pub(crate) fn shift(event: &mut Event, origin_ns: u64) {
    event.time = event.time.saturating_sub(origin_ns);
    event.intended = event.intended.and_then(|due| Number::new(due.get().saturating_sub(origin_ns)));
}
