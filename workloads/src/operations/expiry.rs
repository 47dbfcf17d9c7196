//! The expiry of an item or a lock, which the service applies at an unknown time or never.
//!
//! The history records it as an indeterminate operation that goes [`with`](Invocation::with) the write that set the time.
//! If clocks are reliable, it is invoked only when that time [is near](Invocation::after), so that an early expiry shows.

use std::time::SystemTime;

use growler_checker::history::EventType;
pub(crate) use growler_checker::verdict::features::EXPIRY;

use crate::dynamodb::Number;
use crate::workload::{Completion, Invocation};

/// Seconds that outlast every run, and every jump of a clock.
pub(crate) const MONTH: u64 = 30 * 24 * 3600;

/// The Unix time so many seconds from now.
pub(crate) fn in_seconds(seconds: u64) -> Number {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Number(i64::try_from(now.as_secs() + seconds).unwrap_or(i64::MAX))
}

/// The completion of a write with its expiries, which are indeterminate unless the write failed.
pub(crate) fn may_follow(op: &Invocation, written: Completion) -> Completion {
    let kind = if written.kind == EventType::Fail { EventType::Fail } else { EventType::Info };
    let expiry = |one: &Invocation| Completion {
        kind,
        value: one.value.clone(),
        observed: None,
        error: Some(EXPIRY.into()),
        ..written.clone()
    };
    Completion { with: op.with.iter().filter(|one| one.after.is_none()).map(expiry).collect(), ..written }
}
