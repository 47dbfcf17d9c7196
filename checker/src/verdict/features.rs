//! Whether a server has the optional features that a run tried. A *baseline*, the stored results of an earlier run, records
//! them for comparison.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// How many requests for a feature must be rejected for it to count as missing. Once is too few: a node may not yet know of a
/// new index, or have lost the write whose old image is requested.
pub const TRIES: usize = 3;

/// The marker of an item's expiry (time to live) in a history. The server's removal of the item is recorded as an indeterminate
/// delete, with this string as its `via` (API call) and as its error.
pub const EXPIRY: &str = "expiry";

/// Whether the server supports an optional feature.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum FeatureStatus {
    /// The server supports the feature.
    Supported,
    /// The server rejects or ignores the feature.
    Missing,
    /// The run could not decide, for example because the requests for the feature timed out.
    Undecided,
}

/// The status of each feature that was tried. Baselines store the names, so those must not change.
pub type FeatureSupport = BTreeMap<String, FeatureStatus>;

/// The numbers of requests for one optional feature that the server served, rejected, or neither, in one history.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Attempts {
    pub(crate) served: usize,
    pub(crate) rejected: usize,
    /// The requests that were neither served nor rejected.
    pub(crate) failed: usize,
}

impl Attempts {
    pub(crate) fn status(self) -> FeatureStatus {
        if self.served > 0 {
            FeatureStatus::Supported
        } else if self.rejected >= TRIES {
            FeatureStatus::Missing
        } else {
            FeatureStatus::Undecided
        }
    }
}
