//! The last read of a stream or global index that has not caught up.
//!
//! A `poll` reads a stream's new records, and an `index-read` reads an index. *Marked eventual* means that the history records
//! the read as eventually consistent.
//!
//! DynamoDB does not bound the lag of either, but a run can (`--max-lag`). With a bound, the last read is not marked
//! eventual, and any data missing from it is a violation. Without a bound, the read is marked eventual, and missing
//! data leaves the result undecided.
//!
//! The invocation of that eventual read has the value `["deadline"]`.

use serde_json::{Value, json};

use crate::history::Operation;

const DEADLINE: &str = "deadline";

/// The argument of a `poll` or `index-read` that is sent because the time to catch up is over. It is a list, because an
/// operation may complete with a different value only if it was invoked with a list.
#[must_use]
pub fn argument() -> Value {
    json!([DEADLINE])
}

/// Whether `value`, the argument of a read, is `["deadline"]`.
#[must_use]
pub fn is_argument(value: &Value) -> bool {
    value.as_array().is_some_and(|list| *list == [DEADLINE])
}

/// Whether `read` is the last read of a run that does not bound the lag: it is marked eventual and has `["deadline"]`.
pub(super) fn is_unbounded(read: &Operation<'_>) -> bool {
    read.is_eventual() && is_argument(read.argument())
}

/// The message that `subject`, a stream or an index, had not caught up by this read. `lacking` says what was missing.
pub(super) fn missed(subject: &str, read: &Operation<'_>, lacking: &str) -> String {
    let when = crate::finding::wording::when(read, true);
    format!(
        "{subject} had not caught up at the deadline {when}. It may only be late: --catch-up waits longer, and \
         --max-lag makes this a violation. {lacking}"
    )
}
