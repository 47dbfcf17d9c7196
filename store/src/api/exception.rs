//! DynamoDB's exceptions: their names on the wire and their HTTP status.

use http::StatusCode;
use serde::{Deserialize, Serialize};

macro_rules! exceptions {
    ($($name:ident = $type_name:literal,)+) => {
        /// The exceptions that the store responds with.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Exception {
            $($name,)+
        }

        impl Exception {
            /// The `__type` on the wire.
            pub(crate) fn type_name(self) -> &'static str {
                match self {
                    $(Self::$name => $type_name,)+
                }
            }
        }
    };
}

exceptions! {
    AccessDenied = "com.amazon.coral.service#AccessDeniedException",
    BackupInUse = "com.amazonaws.dynamodb.v20120810#BackupInUseException",
    BackupNotFound = "com.amazonaws.dynamodb.v20120810#BackupNotFoundException",
    ConditionalCheckFailed = "com.amazonaws.dynamodb.v20120810#ConditionalCheckFailedException",
    ContinuousBackupsUnavailable = "com.amazonaws.dynamodb.v20120810#ContinuousBackupsUnavailableException",
    DuplicateItem = "com.amazonaws.dynamodb.v20120810#DuplicateItemException",
    IdempotentParameterMismatch = "com.amazonaws.dynamodb.v20120810#IdempotentParameterMismatchException",
    IncompleteSignature = "com.amazon.coral.service#IncompleteSignatureException",
    InternalServerError = "com.amazonaws.dynamodb.v20120810#InternalServerError",
    InvalidRestoreTime = "com.amazonaws.dynamodb.v20120810#InvalidRestoreTimeException",
    InvalidSignature = "com.amazon.coral.service#InvalidSignatureException",
    LimitExceeded = "com.amazonaws.dynamodb.v20120810#LimitExceededException",
    MissingAuthenticationToken = "com.amazon.coral.service#MissingAuthenticationTokenException",
    PointInTimeRecoveryUnavailable = "com.amazonaws.dynamodb.v20120810#PointInTimeRecoveryUnavailableException",
    ProvisionedThroughputExceeded = "com.amazonaws.dynamodb.v20120810#ProvisionedThroughputExceededException",
    ReplicatedWriteConflict = "com.amazonaws.dynamodb.v20120810#ReplicatedWriteConflictException",
    ResourceInUse = "com.amazonaws.dynamodb.v20120810#ResourceInUseException",
    ResourceNotFound = "com.amazonaws.dynamodb.v20120810#ResourceNotFoundException",
    Serialization = "com.amazon.coral.service#SerializationException",
    ServiceUnavailable = "com.amazon.coral.service#ServiceUnavailableException",
    TableAlreadyExists = "com.amazonaws.dynamodb.v20120810#TableAlreadyExistsException",
    TableInUse = "com.amazonaws.dynamodb.v20120810#TableInUseException",
    TableNotFound = "com.amazonaws.dynamodb.v20120810#TableNotFoundException",
    Throttling = "com.amazonaws.dynamodb.v20120810#ThrottlingException",
    TransactionCanceled = "com.amazonaws.dynamodb.v20120810#TransactionCanceledException",
    TransactionConflict = "com.amazonaws.dynamodb.v20120810#TransactionConflictException",
    TransactionInProgress = "com.amazonaws.dynamodb.v20120810#TransactionInProgressException",
    TrimmedDataAccess = "com.amazonaws.dynamodb.v20120810#TrimmedDataAccessException",
    UnknownOperation = "com.amazon.coral.service#UnknownOperationException",
    Validation = "com.amazon.coral.validate#ValidationException",
}

impl Exception {
    /// Its code in responses that carry several errors.
    pub(crate) fn code(self) -> &'static str {
        match self {
            Self::Validation => "ValidationError",
            Self::Throttling => "ThrottlingError",
            Self::InternalServerError | Self::ServiceUnavailable => "InternalServerError",
            other => {
                let name = other.type_name().rsplit('#').next().unwrap_or_default();
                name.strip_suffix("Exception").unwrap_or(name)
            }
        }
    }

    pub(crate) fn status(self) -> StatusCode {
        match self {
            Self::InternalServerError => StatusCode::INTERNAL_SERVER_ERROR,
            Self::ServiceUnavailable => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::BAD_REQUEST,
        }
    }
}
