//! The revisions of the rules of the check `api`. A baseline knows only the results of the revision that wrote it.
//!
//! A *case* is a short sequence of requests, its *steps*. The *sweep* is the fixed list of cases. A *baseline* stores the
//! outcomes of cases, for comparison with later runs.
//!
//! A new rule must apply only to a response that the older ones accept, so that it hides none of their results.

use serde::{Deserialize, Serialize};

use super::exchange::Exchange;
use crate::api::feature::Feature;
use crate::api::mismatch::{Aspect, Kind, Mismatch};
use crate::api::response::VALIDATION;

/// The current revision of the model's rules. Raise it with each release that adds a rule, or words a result differently.
pub const RULES_REVISION: u32 = 3;

/// Whether the sweep gained the case `id` after this `revision` of the rules. Always false for revision 1, whose
/// baselines count as incomplete.
#[must_use]
pub fn is_newer_case(id: &str, revision: u32) -> bool {
    const OF_REVISION_3: [&str; 2] = ["stream/probe/", "transaction/condition-first/"];
    revision == 2 && OF_REVISION_3.iter().any(|prefix| id.starts_with(prefix))
}

/// How a revision changed the result of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RuleChange {
    /// Before this revision, the response was accepted.
    Added(u32),
    /// Before this revision, the response was wrong too, with the same name but another result.
    Reworded(u32),
}

impl RuleChange {
    /// The change of the rules that affects this mismatch. None if all revisions give the same result.
    pub(super) fn of(mismatch: &Mismatch, exchange: &Exchange<'_>) -> Option<Self> {
        match mismatch.difference.aspect {
            Aspect::Reasons | Aspect::RepeatedPage => Some(Self::Added(2)),
            Aspect::Outcome if rejects_in_of_booleans(mismatch) => Some(Self::Added(2)),
            Aspect::Outcome if hides_false_condition(mismatch) => Some(Self::Added(3)),
            // Revision 1 followed the cursor for 256 pages.
            _ => exchange.has_repeated_page().then_some(Self::Reworded(2)),
        }
    }
}

fn rejects_in_of_booleans(mismatch: &Mismatch) -> bool {
    let is_rejection =
        mismatch.kind == Kind::ValidRequestRejected && mismatch.difference.actual == VALIDATION;
    is_rejection && mismatch.features.has(Feature::In) && mismatch.features.has(Feature::Bool)
}

fn hides_false_condition(mismatch: &Mismatch) -> bool {
    mismatch.kind == Kind::WrongErrorType(None) && mismatch.difference.actual == VALIDATION
}
