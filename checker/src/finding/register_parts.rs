//! The parts of a register's finding that a summary shows beside its operations.
//!
//! The finding's *facts* are the broken rule, with the operations and values concerned.

use super::facts::register::{RegisterFacts, applied_twice};

/// The sentence which says that a write appears to have been applied twice. None unless the facts suggest that.
#[must_use]
pub fn repeated_write(facts: &RegisterFacts) -> Option<String> {
    match facts {
        RegisterFacts::ReplacedTwice { value, between: Some(_), .. } => Some(applied_twice(value)),
        RegisterFacts::RolledBack { missed, seen_before: Some(_), failed: None, .. } => {
            Some(applied_twice(&missed.observed))
        }
        _ => None,
    }
}
