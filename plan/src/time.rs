//! The limit of the times in a run's files, which are nanoseconds since its start.

/// The latest valid time: 292 years, which also allows histories whose times count from 1970.
const LATEST_NS: u64 = i64::MAX.unsigned_abs();

/// Fails with a message for the user if `time_ns` exceeds 292 years. The sum of two valid times cannot overflow.
pub fn check_time(time_ns: u64) -> Result<(), String> {
    if time_ns <= LATEST_NS {
        return Ok(());
    }
    Err(format!(
        "time {time_ns} is more than 292 years after the beginning: times are nanoseconds since then"
    ))
}
