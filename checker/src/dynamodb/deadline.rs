//! The last read of a stream or global index that has not caught up.
//!
//! DynamoDB bounds the lag of neither. The history says whether the run did: with a bound, this read is not marked
//! eventual, and what it lacks is a violation. Without one it is eventual, and what it lacks is undecided.

use crate::history::Operation;

/// The argument of a `poll` or `index-read` that is sent because the time to catch up is over.
pub const DEADLINE: &str = "deadline";

/// Whether the run stopped waiting with this read, and no bound applied.
pub(super) fn is_unbounded(read: &Operation<'_>) -> bool {
    read.is_eventual() && read.invocation.value.as_str() == Some(DEADLINE)
}

/// Says that `subject` still lacked something in this read.
pub(super) fn missed(subject: &str, read: &Operation<'_>, lacking: &str) -> String {
    let when = crate::wording::when(read, true);
    format!(
        "{subject} had not caught up at the deadline {when}. It may only be late: --catch-up waits longer, and \
         --max-lag makes this a violation. {lacking}"
    )
}
