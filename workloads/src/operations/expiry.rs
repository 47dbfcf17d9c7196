//! What the service does by itself, to an item or a lock whose time is over: at some time, or never, and nobody is told. So in the history
//! it is an operation of unknown outcome, which goes [`with`](Invocation::with) the write that gave the time. Where the clocks are to be relied on,
//! it is written down only when that time [is near](Invocation::after), so that what comes too early shows.

use std::time::SystemTime;

use growler_checker::history::EventType;

use crate::dynamodb::Number;
use crate::workload::{Completion, Invocation};

/// How the history calls it: how it was asked, and why there is no answer.
pub(crate) const EXPIRY: &str = "expiry";

/// Seconds that outlast every run, and every jump of a clock.
pub(crate) const MONTH: u64 = 30 * 24 * 3600;

/// The second since 1970 that comes so much later.
pub(crate) fn in_seconds(seconds: u64) -> Number {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Number(i64::try_from(now.as_secs() + seconds).unwrap_or(i64::MAX))
}

/// The completion of a write with all that the service may do after it, unless the write certainly failed.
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
