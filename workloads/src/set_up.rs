//! Why a workload could not be set up or torn down: said with what to do, and sorted by whose matter it is.

use std::time::Duration;

use crate::dynamodb::Client;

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
    /// Somebody answers, and says nothing that DynamoDB would.
    #[error("{endpoint} does not respond like DynamoDB: {reason}")]
    NotUnderstood {
        /// The endpoint as the user named it.
        endpoint: String,
        /// What was asked, and the beginning of what came.
        reason: String,
    },
    /// The system answers, and did not get done what set-up or tear-down asks.
    #[error("{endpoint} did not complete {operation} within {patience:?}: {reason}")]
    NotReady {
        /// The endpoint as the user named it.
        endpoint: String,
        /// The DynamoDB operation.
        operation: &'static str,
        /// How long it had.
        patience: Duration,
        /// Its last answer.
        reason: String,
    },
    /// The system answered, and lacks something that the workload needs.
    #[error("{endpoint} cannot run the {workload} workload: {reason}")]
    Unsupported {
        /// The endpoint as the user named it.
        endpoint: String,
        /// The workload.
        workload: &'static str,
        /// What is missing.
        reason: String,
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

impl SetUpError {
    /// That a client's own node cannot run a workload, and why.
    pub(crate) fn unsupported(client: &Client, workload: &'static str, reason: impl Into<String>) -> Self {
        let endpoint = client.endpoint(client.home()).url.clone();
        Self::Unsupported { endpoint, workload, reason: reason.into() }
    }
}
