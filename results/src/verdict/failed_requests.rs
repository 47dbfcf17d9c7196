//! `failed_requests` in `results.json`: many requests failed although no fault was active.

use std::fmt;

use growler_checker::dynamodb::error_class::ErrorClass;
use serde::{Deserialize, Serialize};

use super::errors::ErrorCounts;
use crate::text::visible::visible;
use crate::text::words::{count, share};

/// Failures are reported if more than one in this many requests failed.
const ONE_IN: u64 = 20;

/// The minimum number of failures that is reported.
const FAILED_MIN: u64 = 5;

/// The requests of a run's main phase that failed while no fault was active. False conditions and conflicts are not failures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FailedRequests {
    /// The number of requests that were made while no fault was active.
    pub requests: u64,
    /// The number of those requests that were not served.
    pub failed: u64,
    /// The name of the commonest error.
    pub error: String,
    /// The number of requests that ended with `error`.
    pub with_error: u64,
    /// The number of requests that ended with `error` and may have taken effect.
    #[serde(default)]
    pub indeterminate: u64,
    /// The number of requests during which a custom client exited, panicked, did not respond, or sent an invalid response.
    #[serde(default)]
    pub protocol_errors: u64,
}

impl FailedRequests {
    pub(crate) fn are_many(failed: u64, requests: u64) -> bool {
        failed >= FAILED_MIN && failed > requests / ONE_IN
    }

    fn has_broken_client(&self) -> bool {
        Self::are_many(self.protocol_errors, self.requests)
    }

    /// Whether the failures make the run vacuous: most requests failed, or a custom client often broke the protocol.
    pub(crate) fn prevent_a_pass(&self) -> bool {
        self.failed > self.requests / 2 || self.has_broken_client()
    }

    /// Describes the failures, and quotes the most frequent message that `errors` has for the commonest error.
    pub(crate) fn quoting(&self, errors: &ErrorCounts) -> String {
        let error = errors.named(&self.error).filter(|error| !error.message.is_empty());
        self.sentence(&error.map(|error| format!(": “{}”", error.message)).unwrap_or_default())
    }

    fn sentence(&self, quotation: &str) -> String {
        let advice = self.advice().map(|advice| format!("; {advice}")).unwrap_or_default();
        format!(
            "{} of {} requests ({}) failed while no fault was active; the commonest error is {} ({}){quotation}{advice}",
            count(self.failed),
            count(self.requests),
            share(self.failed, self.requests),
            visible(&self.error),
            count(self.with_error)
        )
    }

    fn advice(&self) -> Option<String> {
        let advice = match self.error.as_str() {
            _ if self.has_broken_client() => {
                return Some(format!("the client broke the protocol {} times", count(self.protocol_errors)));
            }
            error if ErrorClass::of(error).is_throttling() => "a lower --rate or --concurrency may help",
            "timeout" | "connect-timeout" | "client:timeout" => {
                "a lower --rate or --concurrency, or a longer --timeout, may help"
            }
            // A rejection is definite, so calling these requests rejected would cause false alarms.
            error if error.starts_with("client:") && self.indeterminate > 0 => {
                "if they timed out, a lower --rate or --concurrency, or a longer --timeout, may help"
            }
            error if error.starts_with("client:") => {
                "if that is a normal rejection by the server, the client must report it as `condition-failed` or `conflict`"
            }
            _ => return None,
        };
        Some(advice.to_owned())
    }
}

impl fmt::Display for FailedRequests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.sentence(""))
    }
}
