//! The errors of a backend.

use serde::{Deserialize, Serialize};

use crate::api::exception::Exception;
use crate::mutation::Throttled;

/// Why a backend did not do what it was asked to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum BackendError {
    /// There is no such table.
    #[error("Requested resource not found: Table: {0} not found")]
    TableNotFound(String),
    /// There is already such a table.
    #[error("Table already exists: {0}")]
    TableInUse(String),
    /// There is no capacity for it. It did not happen. HTTP 400.
    #[error(transparent)]
    Throttled(#[from] Throttled),
    /// It did certainly not happen and will not. HTTP 503.
    #[error("the store cannot serve this now: {0}")]
    Unavailable(String),
    /// It may have happened, or may yet. HTTP 500.
    #[error("the outcome is unknown: {0}")]
    Unknown(String),
    /// The request makes no sense to the backend. HTTP 400.
    #[error("{0}")]
    Validation(String),
    /// The table has no such index. HTTP 400.
    #[error("Requested resource not found")]
    IndexNotFound,
    /// More than a table can have, or than can be done at once. HTTP 400.
    #[error("{0}")]
    LimitExceeded(String),
    /// This style of the store does not have it. HTTP 400.
    #[error("The operation is not supported by this style of the store")]
    NotOffered,
    /// The table is not there yet, so it cannot be deleted.
    #[error("Attempt to change a resource which is still in use: Table is being created: {0}")]
    TableBeingCreated(String),
}

/// The error of an operation on items, backups or replicas.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StoreError {
    #[error(transparent)]
    Backend(#[from] BackendError),
    /// The request met a limit, and did not happen.
    #[error("{1}")]
    Throttled(Limit, Throttled),
    /// The request did not happen, and the client gets this exception and message.
    #[error("{1}")]
    Rejected(Exception, String),
}

/// Why a request was throttled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    /// `ProvisionedThroughput`, or the setting `capacity=N`.
    Provisioned,
    /// `OnDemandThroughput`.
    OnDemand,
    /// The node's queue was full, or the request waited too long in it.
    Queue,
}

impl Exception {
    pub(crate) fn error(self, message: impl Into<String>) -> StoreError {
        StoreError::Rejected(self, message.into())
    }
}
