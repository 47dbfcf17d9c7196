//! Whether a history can be checked a few keys at a time.

use crate::accounting::checks::is_per_key;
use crate::history::{Event, EventType, INDEX_READ};
use crate::verdict::Check;

/// Which checks can take a history in batches of keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Divisibility {
    /// All of them.
    Full,
    /// Some of them.
    Partial,
    /// Each needs the whole history.
    Indivisible,
}

impl Divisibility {
    /// `sample` has some events of the history, if that exists yet.
    #[must_use]
    pub fn of(checks: &[Box<dyn Check>], model: &str, sample: Option<&[Event]>) -> Self {
        if !sample.is_none_or(has_separate_keys) {
            return Self::Indivisible;
        }
        match checks.iter().filter(|check| is_per_key(check.as_ref(), model)).count() {
            count if count == checks.len() => Self::Full,
            0 => Self::Indivisible,
            _ => Self::Partial,
        }
    }
}

/// An index read has no key, and counts as a read of every item in it.
fn has_separate_keys(events: &[Event]) -> bool {
    events.iter().any(|event| event.kind == EventType::Invoke && event.key.is_some())
        && !events.iter().any(|event| event.f.as_str() == INDEX_READ)
}
