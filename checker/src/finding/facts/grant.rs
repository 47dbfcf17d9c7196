//! The facts of findings about what may be granted only once: a leased lock, a fencing token, an id.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them.

use serde_json::Value;

use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{capitalised, quoted};

facts! {
    enum GrantFacts {
        /// The acquire `second` was acknowledged while `first`, with a lease of `lease_ms`, certainly still held the
        /// lock.
        HeldTwice { first: Op, lease_ms: u64, second: Op },
        /// The tokens are equal, or the later grant, `second`, has the lesser one.
        StaleToken { first: Op, first_token: Value, second: Op, second_token: Value },
        DuplicateId { first: Op, second: Op, id: Value },
    }
}

impl GrantFacts {
    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let lock = anomaly.key.as_ref().map_or_else(|| "the lock".to_owned(), |key| format!("lock {key}"));
        capitalised(&match self {
            Self::HeldTwice { first, lease_ms, second } => format!(
                "{}. Before that lease could expire or its release began, {}, so both held it at once.",
                text.did(*first, &format!("acquired {lock} with a lease of {lease_ms} ms")),
                text.did(*second, "acquired it too"),
            ),
            Self::StaleToken { first, first_token, second, second_token } => {
                let first =
                    text.did(*first, &format!("acquired {lock} with fencing token {}", quoted(first_token)));
                if first_token == second_token {
                    format!("{first}, and {}.", text.did(*second, "acquired it with the same token"))
                } else {
                    let lesser = format!("acquired it with the lesser token {}", quoted(second_token));
                    format!("{first}. Later, {}.", text.did(*second, &lesser))
                }
            }
            Self::DuplicateId { first, second, id } => format!(
                "{}, and {}.",
                text.did(*first, &format!("generated the id {}", quoted(id))),
                text.did(*second, "generated the same id"),
            ),
        })
    }
}
