//! Reads and writes the durations of a step as text, such as `2s`.

use std::time::Duration;

use jiff::SignedDuration;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// Sums of durations must fit in 64 bits of nanoseconds.
const LONGEST: Duration = Duration::from_secs(365 * 86_400);

pub(super) fn serialize<S: Serializer>(time: &Option<Duration>, serializer: S) -> Result<S::Ok, S::Error> {
    time.map(|time| format!("{time:?}")).serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    let Some(written) = Option::<Value>::deserialize(deserializer)? else { return Ok(None) };
    let error =
        || serde::de::Error::custom(format!(r#"{written} is not a duration, such as "2s" or "1.5m""#));
    written.as_str().and_then(parse).map(Some).ok_or_else(error)
}

fn parse(text: &str) -> Option<Duration> {
    // `1,500ms` has two readings.
    if text.contains(',') {
        return None;
    }
    let signed: SignedDuration = text.trim().parse().ok()?;
    Some(Duration::try_from(signed).ok()?.min(LONGEST))
}
