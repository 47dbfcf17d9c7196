//! How much of an invalid history can be linearized.
//!
//! Other checkers report the longest linearization that they found. Here it needs no search. An object's history is
//! linearizable without the observations that its anomalies exclude, so the operations that completed before the first
//! excluded observation are too. No linearization extends past the end of the first counterexample.

use serde::{Deserialize, Serialize};

use crate::history::Key;

/// How much of one object's invalid history can be linearized.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Reach {
    /// The object's key. Absent if the history has no keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Key>,
    /// The number of the object's operations that constrain the order. A failed read, for example, does not.
    pub operations: u64,
    /// How many of those operations, counted in order of completion, are known to be linearizable. Absent if that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ordered: Option<u64>,
    /// The invocation `index` of the operation that ends the earliest counterexample. No linearization extends past its
    /// completion.
    pub ends_at: u64,
}

impl Reach {
    /// Describes the reach as a clause, such as `no order of its 40 operations extends past event 17`.
    #[must_use]
    pub fn words(&self) -> String {
        let Self { operations, ordered, ends_at, .. } = self;
        match ordered {
            Some(ordered) => format!(
                "the first {ordered} of {operations} operations can be linearized; no order extends past \
                 event {ends_at}"
            ),
            None => format!("no order of its {operations} operations extends past event {ends_at}"),
        }
    }
}
