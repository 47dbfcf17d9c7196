//! Phrases that all checks use to explain an anomaly: client, time, key and value.

use serde_json::Value;

use crate::history::json_line::numbers::as_given;
use crate::history::{Key, Operation};

/// Appended to an explanation in which an older value came back and stayed, if a repeated write is the likely cause.
pub(crate) const APPLIED_AGAIN: &str = " The older value had been read before, and its write was indeterminate, so it was probably applied again.";

/// The most characters of a value that are printed.
const LETTERS: usize = 60;

/// When an operation was invoked and completed, in parentheses: `(0.951 s to 0.953 s)`. Uses event indexes if the history is not
/// `timed`, that is, has no usable times.
pub(crate) fn when(operation: &Operation<'_>, timed: bool) -> String {
    if let Some(write) = operation.carried() {
        return format!("(acknowledged at {})", clipped(&write.acknowledged));
    }
    let start = operation.invocation;
    match operation.completion {
        Some(end) if timed => format!("({} to {})", seconds(start.time), seconds(end.time)),
        Some(end) if end.index > start.index => format!("(events {} to {})", start.index, end.index),
        None if timed => format!("(from {}, indeterminate)", seconds(start.time)),
        _ => format!("(event {})", operation.index),
    }
}

/// Names the invoker of an operation: `client 3`, else `process 3`, or `someone` for the nemesis. A carried write has `window 2`.
#[must_use]
pub fn who(operation: &Operation<'_>) -> String {
    if let Some(write) = operation.carried() {
        return format!("window {}", write.window);
    }
    match (operation.invocation.client, operation.session()) {
        (Some(client), _) => format!("client {client}"),
        (None, Some(process)) => format!("process {process}"),
        (None, None) => "someone".to_owned(),
    }
}

/// Formats nanoseconds as seconds, rounded down to milliseconds: `0.951 s`.
pub(crate) fn seconds(nanoseconds: u64) -> String {
    let milliseconds = nanoseconds / 1_000_000;
    format!("{}.{:03} s", milliseconds / 1000, milliseconds % 1000)
}

/// The most operations that an explanation lists.
const LISTED_MAX: usize = 8;

/// Joins the first `LISTED_MAX` entries with semicolons, and counts the rest: `a; b; and 3 more`.
pub(crate) fn listed(entries: &[String]) -> String {
    match entries.len() {
        0..=LISTED_MAX => entries.join("; "),
        all => format!("{}; and {} more", entries[..LISTED_MAX].join("; "), all - LISTED_MAX),
    }
}

/// Truncates a value to `LETTERS` characters, and appends `…` if it was longer.
pub(crate) fn clipped(value: &str) -> String {
    match value.char_indices().nth(LETTERS) {
        Some((end, _)) => format!("{}…", &value[..end]),
        None => value.to_owned(),
    }
}

/// Converts the first letter to upper case.
pub(crate) fn capitalised(sentence: &str) -> String {
    let mut letters = sentence.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

/// `key k7`, or `the object` where there are no keys.
pub(crate) fn named(key: Option<&Key>) -> String {
    key.map_or_else(|| "the object".to_owned(), |key| format!("key {key}"))
}

/// A value as a sentence quotes it, shortened if it is long. Null and `None` become `nothing`.
pub(crate) fn shown(value: Option<&Value>) -> String {
    match value {
        None | Some(Value::Null) => "nothing".to_owned(),
        Some(value) => quoted(value),
    }
}

/// A value as JSON text, with numbers written as in the history, truncated if it is long.
pub(crate) fn quoted(value: &Value) -> String {
    clipped(&as_given(&value.to_string()))
}
