//! Parses the limit of an objective.

use crate::text::values::{duration, number, share};
use crate::verdict::figures::Unit;

/// Parses a limit such as `10ms`, `500/s`, `2x` or `99.9%` into a number in `unit`. Returns a message for the user if the text
/// does not fit the unit, or the value is negative or a fraction above 1.
pub(super) fn limit(text: &str, unit: Unit) -> Result<f64, String> {
    let (value, most, expected) = match unit {
        Unit::Nanoseconds => {
            (duration(text).map(|time| time.as_nanos() as f64), f64::MAX, "a duration such as 10ms or 1.5s")
        }
        Unit::PerSecond => {
            (number(text.strip_suffix("/s").unwrap_or(text)), f64::MAX, "requests per second, such as 500")
        }
        Unit::Factor => (number(text.strip_suffix('x').unwrap_or(text)), f64::MAX, "a multiple such as 2x"),
        Unit::Share => (share(text), 1.0, "a fraction such as 99.9% or 0.999"),
    };
    value
        .filter(|value| (0.0..=most).contains(value))
        .ok_or_else(|| format!("the limit `{text}` is not {expected}"))
}
