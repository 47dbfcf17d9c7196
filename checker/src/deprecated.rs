//! Names from earlier releases, re-exported at their old paths. See docs/upgrading.md.

use crate::anomaly::AnomalyKind;
use crate::history::Operation;
use crate::model::set::Elements;

/// An entry of the anomaly catalogue.
#[deprecated(note = "use `AnomalyKind`")]
pub type Kind = AnomalyKind;

/// How versions are ordered.
#[deprecated(note = "use `history::{Order, Rules}`")]
pub mod order {
    pub use crate::history::{Order, Rules};
}

impl Operation<'_> {
    /// Whether the system served it, even if its condition failed.
    #[deprecated(note = "use `is_served`")]
    #[must_use]
    pub fn served(&self) -> bool {
        self.is_served()
    }
}

impl Elements {
    /// Whether `self` minus `others` equals `set`.
    #[deprecated(note = "use `is_but_for`, which ignores `others` on both sides")]
    #[must_use]
    pub fn is_without(&self, others: &Self, set: &Self) -> bool {
        self.is_but_for(&[others], set) && set.iter().all(|element| !others.has(element))
    }
}
