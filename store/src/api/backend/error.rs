//! The errors of a backend.

use serde::{Deserialize, Serialize};

use crate::api::exception::Exception;
use crate::item::schema_encoding::DamagedSettings;
use crate::mutation::Throttled;

/// Why a backend's operation failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum BackendError {
    /// There is no such table.
    #[error("Requested resource not found: Table: {0} not found")]
    TableNotFound(String),
    /// There is already such a table.
    #[error("Table already exists: {0}")]
    TableInUse(String),
    /// It was throttled, and not applied. HTTP 400.
    #[error("{1}")]
    Throttled(Limit, Throttled),
    /// It definitely was not and will not be applied. HTTP 503.
    #[error("the store cannot serve this now: {0}")]
    Unavailable(String),
    /// It is indeterminate: it may have been applied, or may yet be. HTTP 500.
    #[error("the outcome is unknown: {0}")]
    Unknown(String),
    /// The request is invalid. HTTP 400.
    #[error("{0}")]
    Validation(String),
    /// The table has no such index. HTTP 400.
    #[error("Requested resource not found")]
    IndexNotFound,
    /// A limit on a table, or on concurrent changes, is exceeded. HTTP 400.
    #[error("{0}")]
    LimitExceeded(String),
    /// This replication mode lacks the operation. HTTP 400.
    #[error("The operation is not supported by this style of the store")]
    NotOffered,
    /// The table is not there yet, so it cannot be deleted.
    #[error("Attempt to change a resource which is still in use: Table is being created: {0}")]
    TableBeingCreated(String),
    /// The request did not happen, and the client gets this exception and message.
    #[error("{1}")]
    Rejected(Exception, String),
}

impl From<Throttled> for BackendError {
    fn from(what: Throttled) -> Self {
        Self::Throttled(Limit::Provisioned, what)
    }
}

/// It may be found after a change, so it must not look like a rejection.
impl From<DamagedSettings> for BackendError {
    fn from(error: DamagedSettings) -> Self {
        Self::Unknown(error.to_string())
    }
}

impl BackendError {
    /// The rejection of `DeleteTable` under deletion protection.
    pub(crate) fn protected() -> Self {
        Self::Validation(String::from(
            "Resource cannot be deleted as it is currently protected against deletion. Disable deletion protection first.",
        ))
    }
}

/// Why a request was throttled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Limit {
    /// `ProvisionedThroughput`, or the setting `capacity=N`.
    Provisioned,
    /// `OnDemandThroughput`.
    OnDemand,
    /// The node's queue was full, or the request waited too long in it.
    Queue,
}

impl Exception {
    pub(crate) fn error(self, message: impl Into<String>) -> BackendError {
        BackendError::Rejected(self, message.into())
    }
}
