//! Why a workload could not be set up or torn down.

use std::time::Duration;

use growler_checker::dynamodb::error_class::{concerns_access, says_unsupported};

use crate::dynamodb::{Client, Failure};

/// Why a workload could not be set up or torn down.
#[derive(Debug, thiserror::Error)]
pub enum SetUpError {
    /// The system under test could not be reached, or did not answer in time.
    #[error("cannot reach {endpoint}: {reason}")]
    Unreachable {
        /// The endpoint as the user named it.
        endpoint: String,
        /// What happened.
        reason: String,
    },
    /// The server's responses are not DynamoDB's.
    #[error("{endpoint} does not respond like DynamoDB: {reason}")]
    NotUnderstood {
        /// The endpoint as the user named it.
        endpoint: String,
        /// What was asked, and the beginning of what came.
        reason: String,
    },
    /// The server responds, but did not complete a request of the set-up or tear-down in time.
    #[error("{endpoint} did not complete {operation} within {patience:?}: {reason}")]
    NotReady {
        /// The endpoint as the user named it.
        endpoint: String,
        /// The DynamoDB operation.
        operation: &'static str,
        /// How long it had.
        patience: Duration,
        /// Its last response.
        reason: String,
    },
    /// The workload cannot run on this system or table.
    #[error("{endpoint} cannot run the {workload} workload: {reason}")]
    Unsupported {
        /// The endpoint as the user named it.
        endpoint: String,
        /// The workload.
        workload: &'static str,
        /// What is missing. It ends with the name of the limitation, if there is one.
        reason: String,
        /// What accounts for it, if nothing is wrong with the server or the options.
        limitation: Option<Limitation>,
    },
    /// The system refused a request of the set-up.
    #[error("{endpoint} rejected {operation}: {reason}")]
    Refused {
        /// The endpoint as the user named it.
        endpoint: String,
        /// The DynamoDB operation.
        operation: &'static str,
        /// Its error, as it came.
        reason: String,
    },
    /// Items of the run stay in a table that was there before.
    #[error("{items} items in table {table} could not be removed: {reason}")]
    ItemsLeft {
        /// The table.
        table: String,
        /// How many.
        items: usize,
        /// Why the first of them could not.
        reason: String,
    },
}

/// Why a workload cannot run although nothing is wrong with the server or the options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limitation {
    /// The server states that it lacks the feature.
    NotOffered,
    /// The existing table does not suit this workload, or items expire too slowly for a run.
    Untestable,
}

impl Limitation {
    fn suffix(self) -> &'static str {
        match self {
            Self::NotOffered => " (not offered)",
            Self::Untestable => " (cannot be tested here)",
        }
    }
}

impl SetUpError {
    /// The server states that it lacks something that the workload needs.
    pub(crate) fn unsupported(client: &Client, workload: &'static str, reason: impl Into<String>) -> Self {
        Self::limited(Limitation::NotOffered, client, workload, reason.into())
    }

    /// The server may have the feature, but this run cannot test it.
    pub(crate) fn untestable(client: &Client, workload: &'static str, reason: &str) -> Self {
        Self::limited(Limitation::Untestable, client, workload, reason.to_owned())
    }

    fn limited(limitation: Limitation, client: &Client, workload: &'static str, reason: String) -> Self {
        let endpoint = client.endpoint(client.home()).url.clone();
        Self::Unsupported {
            endpoint,
            workload,
            reason: reason + limitation.suffix(),
            limitation: Some(limitation),
        }
    }

    /// The workload cannot run, and no [`Limitation`] accounts for that.
    pub(crate) fn cannot_run(client: &Client, workload: &'static str, reason: String) -> Self {
        let endpoint = client.endpoint(client.home()).url.clone();
        Self::Unsupported { endpoint, workload, reason, limitation: None }
    }

    /// The server rejected a request that the workload needs. `context` says which, beyond its operation.
    pub(crate) fn rejected(
        client: &Client,
        workload: &'static str,
        operation: &'static str,
        context: &str,
        failure: &Failure,
    ) -> Self {
        let reason = format!("it rejects {operation}{context}: {failure}");
        if concerns_access(&failure.error) {
            let endpoint = client.endpoint(client.home()).url.clone();
            Self::Refused { endpoint, operation, reason: failure.to_string() }
        } else if is_unsupported(failure) {
            Self::unsupported(client, workload, reason)
        } else {
            Self::cannot_run(client, workload, reason)
        }
    }
}

/// Whether the server states that it lacks what was requested.
pub(crate) fn is_unsupported(failure: &Failure) -> bool {
    says_unsupported(&failure.error, &failure.message)
}

/// Whether the server does not accept an optional parameter or call: it says so, or rejects a valid request as invalid.
pub(crate) fn rejects_shape(failure: &Failure) -> bool {
    const INVALID: [&str; 4] =
        ["ValidationException", "SerializationException", "TransactionCanceledException", "http-400"];
    is_unsupported(failure) || (failure.is_refusal() && INVALID.contains(&failure.error.as_str()))
}

/// Whether the server rejects a request for what it asks, whatever the error's name.
pub(crate) fn is_rejection(failure: &Failure) -> bool {
    is_unsupported(failure) || (failure.is_refusal() && !concerns_access(&failure.error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dynamodb::TABLE;

    #[test]
    fn an_error_that_may_pass_never_means_that_a_feature_is_missing() {
        for row in TABLE.iter().filter(|row| !row.refusal && row.error != "http-500") {
            let failure = Failure::new(row.error, "concurrent requests are not supported");
            assert!(!is_unsupported(&failure), "{failure}");
        }
    }

    #[test]
    fn only_the_servers_statement_means_that_a_feature_is_missing() {
        // Whether it states a missing feature, and whether it excuses an optional shape.
        for (name, message, expected) in [
            ("UnknownOperationException", "", (true, true)),
            ("http-501", "", (true, true)),
            ("ValidationException", "Streams not yet supported on this table", (true, true)),
            ("http-500", "The action has not been implemented", (true, true)),
            ("ValidationException", "1 validation error detected", (false, true)),
            ("http-500", "Internal server error", (false, false)),
            ("http-500", "no shard for table http-501", (false, false)),
            ("http-505", "HTTP Version Not Supported", (false, false)),
            ("AccessDeniedException", "no policy allows dynamodb:Scan", (false, false)),
            ("IncompleteSignatureException", "Unsupported AWS 'algorithm'", (false, false)),
            ("UnrecognizedClientException", "The security token is invalid", (false, false)),
            ("ExpiredTokenException", "", (false, false)),
            ("http-403", "anonymous requests are not supported", (false, false)),
            ("ResourceNotFoundException", "Table unsupported-1 not found", (false, false)),
            ("not-connected", "Address family not supported by protocol", (false, false)),
            ("ThrottlingException", "", (false, false)),
            ("TransactionCanceledException", "[ValidationError] not supported", (true, true)),
        ] {
            let failure = Failure::new(name, message);
            assert_eq!((is_unsupported(&failure), rejects_shape(&failure)), expected, "{failure}");
        }
    }
}
