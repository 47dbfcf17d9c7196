//! How much of an invalid history can be linearized.
//!
//! Other checkers report the longest linearization that they found. Here it needs no search. An object's history is
//! linearizable without the observations that its anomalies exclude, so the operations that completed before the first
//! excluded observation are too. No linearization extends past the end of the first certificate.

use serde::{Deserialize, Serialize};

use crate::history::Key;

/// How far an order of the operations of one object gets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Reach {
    /// Whose operations they are; none where events carry no key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Key>,
    /// How many of them say something.
    pub operations: u64,
    /// So many of them, those that ended first, can be put in an order. None where that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ordered: Option<u64>,
    /// No order goes past the end of this one: the `index` of its invocation.
    pub ends_at: u64,
}

impl Reach {
    /// A clause that describes this, to end a sentence about the object.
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
