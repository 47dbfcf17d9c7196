//! What a link does to single packets.

use std::collections::BTreeMap;

use growler_plan::NodeName;
use serde::{Deserialize, Serialize};

/// The impaired directions, as (from, to).
pub type Impairments = BTreeMap<(NodeName, NodeName), Impairment>;

/// What one direction of a link does to packets. The default does nothing.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Impairment {
    /// The probability that a packet is lost.
    pub loss: f64,
    /// Every packet is this late.
    pub delay_ms: u64,
    /// Every packet is up to this much later still. The order is kept.
    pub jitter_ms: u64,
    /// The probability that a packet is held back, so that later ones can overtake it.
    pub reorder: f64,
    /// The probability that a packet arrives twice.
    pub duplicate: f64,
}

impl Impairment {
    /// The worse of the two in each respect.
    pub(crate) fn max(self, other: Self) -> Self {
        Self {
            loss: self.loss.max(other.loss),
            delay_ms: self.delay_ms.max(other.delay_ms),
            jitter_ms: self.jitter_ms.max(other.jitter_ms),
            reorder: self.reorder.max(other.reorder),
            duplicate: self.duplicate.max(other.duplicate),
        }
    }
}
