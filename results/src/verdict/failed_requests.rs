//! `failed_requests` in `results.json`: many requests failed although no fault was active.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::text::visible::visible;
use crate::text::words::{count, share};

/// The failures of a run's main phase outside faults. Failed conditions and conflicts are not failures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct FailedRequests {
    /// The requests outside faults.
    pub requests: u64,
    /// Those that were not served.
    pub failed: u64,
    /// The name of the commonest error.
    pub error: String,
    /// The requests that ended with it.
    pub with_error: u64,
}

impl FailedRequests {
    /// Whether more than half of the requests failed, so that the run cannot pass.
    #[must_use]
    pub fn are_most(&self) -> bool {
        self.failed > self.requests / 2
    }
}

impl fmt::Display for FailedRequests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} of {} requests ({}) failed while no fault was active; the commonest error is {} ({})",
            count(self.failed),
            count(self.requests),
            share(self.failed, self.requests),
            visible(&self.error),
            count(self.with_error)
        )
    }
}
