//! The last read of a stream or global index that has not caught up.
//!
//! DynamoDB bounds neither lag, but a run may. The history records which: with a bound, this read is not marked
//! eventual, and what it lacks is a violation. Without one it is eventual, and what it lacks is undecided.
//!
//! The invocation of that eventual read has the value `["deadline"]`.

use serde_json::{Value, json};

use crate::history::Operation;

const DEADLINE: &str = "deadline";

/// The argument of a `poll` or `index-read` that is sent because the time to catch up is over. It is a list, since only a
/// list may be completed with another value.
#[must_use]
pub fn argument() -> Value {
    json!([DEADLINE])
}

/// Whether a read has that [`argument`].
#[must_use]
pub fn is_argument(value: &Value) -> bool {
    value.as_array().is_some_and(|list| *list == [DEADLINE])
}

/// Whether the run stopped waiting with this read, and no bound applied.
pub(super) fn is_unbounded(read: &Operation<'_>) -> bool {
    read.is_eventual() && is_argument(read.argument())
}

/// The sentence that `subject` had not caught up in this read.
pub(super) fn missed(subject: &str, read: &Operation<'_>, lacking: &str) -> String {
    let when = crate::finding::wording::when(read, true);
    format!(
        "{subject} had not caught up at the deadline {when}. It may only be late: --catch-up waits longer, and \
         --max-lag makes this a violation. {lacking}"
    )
}
