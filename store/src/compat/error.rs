//! The released error responses, `api::error`. They lack the exceptions of backups, global tables and on-demand limits.

use http::StatusCode;
use serde::{Serialize, Serializer};

use crate::api::backend::{BackendError, Extension, Limit};
use crate::api::{api_error as own, exception};
use crate::expression::{ExpressionError, KeyConditionError, PlaceholderError};
use crate::item::json::ValueError;
use crate::item::{Item, SchemaMismatch};
use crate::mutation::{MutationRefused, Throttled};
use crate::partiql::StatementError;

macro_rules! exceptions {
    ($($name:ident)+) => {
        /// The released exceptions.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Exception {
            $(#[doc = stringify!($name)] $name,)+
        }

        impl Exception {
            fn own(self) -> exception::Exception {
                match self {
                    $(Self::$name => exception::Exception::$name,)+
                }
            }

            /// No released constructor gives a later exception. All of those are rejections, as `Validation` is.
            fn of(own: exception::Exception) -> Self {
                match own {
                    $(exception::Exception::$name => Self::$name,)+
                    _ => Self::Validation,
                }
            }
        }
    };
}

exceptions! {
    Validation Serialization UnknownOperation MissingAuthenticationToken IncompleteSignature InvalidSignature
    ConditionalCheckFailed ResourceNotFound ResourceInUse DuplicateItem LimitExceeded TransactionCanceled
    TransactionConflict ProvisionedThroughputExceeded TransactionInProgress IdempotentParameterMismatch
    TrimmedDataAccess AccessDenied InternalServerError ServiceUnavailable
}

impl Exception {
    /// The `__type` on the wire.
    pub fn type_name(self) -> &'static str {
        self.own().type_name()
    }

    /// Its code in responses that carry several errors.
    pub fn code(self) -> &'static str {
        self.own().code()
    }

    /// The HTTP status.
    pub fn status(self) -> StatusCode {
        self.own().status()
    }
}

/// An error response.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{exception:?}: {message}")]
pub struct ApiError {
    pub exception: Exception,
    pub message: String,
    pub item: Option<Item>,
    pub partition: Option<String>,
    pub extension: Option<Box<Extension>>,
    pub reason: Option<Box<Reason>>,
}

/// Why a request was rejected.
#[derive(Clone, Debug, PartialEq)]
pub enum Reason {
    /// The error of each part of a transaction.
    Parts(Vec<Option<ApiError>>),
    /// What has no capacity left.
    Capacity(Throttled),
}

impl ApiError {
    /// An error with a message.
    pub fn new(exception: Exception, message: impl Into<String>) -> Self {
        Self::of(own::ApiError::new(exception.own(), message))
    }

    /// A ValidationException.
    pub fn validation(message: impl Into<String>) -> Self {
        Self::new(Exception::Validation, message)
    }

    /// The error of a rejected mutation.
    pub fn refused(refused: MutationRefused, partition: String, with_item: bool) -> Self {
        Self::of(own::ApiError::refused(refused, partition, with_item))
    }

    /// The error of a cancelled transaction.
    pub fn cancelled(reasons: Vec<Option<Self>>) -> Self {
        Self::of(own::ApiError::cancelled(reasons.into_iter().map(|part| part.map(Self::own)).collect()))
    }

    /// Sets the extension.
    pub fn with(self, extension: Option<Box<Extension>>) -> Self {
        Self { extension, ..self }
    }

    /// Sets the partition, unless it is known.
    pub fn at(self, partition: Option<String>) -> Self {
        Self { partition: self.partition.or(partition), ..self }
    }

    fn own(self) -> own::ApiError {
        let Self { exception, message, item, partition, extension, reason } = self;
        let reason = reason.map(|reason| match *reason {
            Reason::Parts(all) => {
                own::Reason::Parts(all.into_iter().map(|part| part.map(Self::own)).collect())
            }
            Reason::Capacity(what) => own::Reason::Capacity(Limit::Provisioned, what),
        });
        let reason = reason.map(Box::new);
        own::ApiError { exception: exception.own(), message, item, partition, extension, reason }
    }

    fn of(error: own::ApiError) -> Self {
        let own::ApiError { exception, message, item, partition, extension, reason } = error;
        let reason = reason.map(|reason| match *reason {
            own::Reason::Parts(all) => {
                Reason::Parts(all.into_iter().map(|part| part.map(Self::of)).collect())
            }
            own::Reason::Capacity(_, what) => Reason::Capacity(what),
        });
        let reason = reason.map(Box::new);
        Self { exception: Exception::of(exception), message, item, partition, extension, reason }
    }
}

macro_rules! conversions {
    ($($error:ident)+) => {$(
        impl From<$error> for ApiError {
            fn from(error: $error) -> Self {
                Self::of(error.into())
            }
        }
    )+};
}

conversions! {
    BackendError ExpressionError KeyConditionError PlaceholderError SchemaMismatch StatementError ValueError
}

impl Serialize for ApiError {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.clone().own().serialize(serializer)
    }
}
