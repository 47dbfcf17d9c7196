//! Times since the beginning of a run, as files tell them: nanoseconds, and no more than a life span.
//!
//! Files come from anywhere, and whoever draws an axis up to a time must be able to rely on it. So every time that is
//! read passes [`check`]; the fields of a run's files do by [`read`]. What lies within two of them can be added
//! without a thought.

use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// The latest one: 292 years. Histories whose times count from 1970 lie within it.
const LATEST_NS: u64 = i64::MAX.unsigned_abs();

/// Whether something can have happened then; if not, why.
pub(crate) fn check(time_ns: u64) -> Result<(), String> {
    if time_ns <= LATEST_NS {
        return Ok(());
    }
    Err(format!(
        "time {time_ns} is more than 292 years after the beginning: times are nanoseconds since then"
    ))
}

/// Reads a field that holds one or several times.
pub(crate) fn read<'de, D: Deserializer<'de>, T: Deserialize<'de> + Times>(json: D) -> Result<T, D::Error> {
    let times = T::deserialize(json)?;
    check(times.latest()).map_err(D::Error::custom)?;
    Ok(times)
}

/// One or several times.
pub(crate) trait Times {
    /// The latest of them, 0 where there is none.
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
