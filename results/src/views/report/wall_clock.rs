//! Wall-clock times, so that a report can be matched with dashboards and server logs.
//!
//! A run records when it began, and measures everything else with a monotonic clock. Times are UTC, so that the page does not
//! depend on where it is built or read.

use std::time::Duration;

use jiff::Timestamp;
use minijinja::{Value, context};

/// For the templates: `started_us`, and the functions `time(ns, digits)` and `date(ns)`.
pub(super) fn wall_clock(started: Timestamp) -> Value {
    context! {
        started_us => started.as_microsecond(),
        time => Value::from_function(move |ns: u64, digits: u8| time(started, ns, digits)),
        date => Value::from_function(move |ns: u64| formatted(started, ns, "%Y-%m-%d")),
    }
}

/// Formats the time of day `ns` after `started`, with `digits` decimals: `03:04:05.678`.
fn time(started: Timestamp, ns: u64, digits: u8) -> String {
    formatted(started, ns, &format!("%H:%M:%S%.{digits}f"))
}

/// Formats the wall-clock time `ns` after `started`. Returns an empty string for a time beyond the year 9999.
fn formatted(started: Timestamp, ns: u64, format: &str) -> String {
    started
        .checked_add(Duration::from_nanos(ns))
        .map(|at| at.strftime(format).to_string())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_count_from_the_beginning_of_the_run() {
        let started = "2026-11-21T23:59:58.5Z".parse().unwrap();
        assert_eq!([1, 3].map(|digits| time(started, 2_031_900_000, digits)), ["00:00:00.5", "00:00:00.531"]);
        assert_eq!(formatted(started, 2_000_000_000, "%Y-%m-%d"), "2026-11-22");
        assert_eq!(time(Timestamp::MAX, 1_000_000_000, 3), "");
    }
}
