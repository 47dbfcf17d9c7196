//! Error answers: DynamoDB's exceptions, their HTTP status and their shape on the wire.
//!
//! Which exception an outcome becomes is decided here alone. What matters most: a write whose fate is
//! unknown must be a 500, and nothing that may have happened may look like a refusal.

use http::StatusCode;
use serde::Serialize;
use serde::ser::{SerializeMap, Serializer};

use super::arn::{self, WrongArn};
use super::backend::{BackendError, Extension};
use super::features::NamedException;
use super::throttling::Limit;
use crate::expression::{ExpressionError, KeyConditionError, PlaceholderError};
use crate::item::json::{ValueError, Wire};
use crate::item::{Item, SchemaMismatch};
use crate::mutation::{MutationRefused, Throttled};
use crate::partiql::StatementError;

/// The exceptions that the store answers with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exception {
    /// The request makes no sense.
    Validation,
    /// The request is not the JSON that the operation takes.
    Serialization,
    /// No such operation, or none that this store has.
    UnknownOperation,
    /// The request is not signed.
    MissingAuthenticationToken,
    /// A part of the signature is missing.
    IncompleteSignature,
    /// The request is signed in two ways.
    InvalidSignature,
    /// The condition does not hold.
    ConditionalCheckFailed,
    /// No such table.
    ResourceNotFound,
    /// There is such a table already.
    ResourceInUse,
    /// There is such an item already.
    DuplicateItem,
    /// More than there can be, or than can be done at once.
    LimitExceeded,
    /// A transaction did not take place.
    TransactionCanceled,
    /// A transaction holds the item.
    TransactionConflict,
    /// There is no capacity for it.
    ProvisionedThroughputExceeded,
    /// An earlier request with the same token has not ended.
    TransactionInProgress,
    /// The token stands for another request.
    IdempotentParameterMismatch,
    /// The records that a reader of a stream wants are trimmed.
    TrimmedDataAccess,
    /// It belongs to somebody else.
    AccessDenied,
    /// The outcome is unknown.
    InternalServerError,
    /// The store cannot serve this now.
    ServiceUnavailable,
}

impl Exception {
    /// The `__type` on the wire.
    #[must_use]
    pub fn type_name(self) -> &'static str {
        match self {
            Self::Validation => "com.amazon.coral.validate#ValidationException",
            Self::Serialization => "com.amazon.coral.service#SerializationException",
            Self::UnknownOperation => "com.amazon.coral.service#UnknownOperationException",
            Self::MissingAuthenticationToken => {
                "com.amazon.coral.service#MissingAuthenticationTokenException"
            }
            Self::IncompleteSignature => "com.amazon.coral.service#IncompleteSignatureException",
            Self::InvalidSignature => "com.amazon.coral.service#InvalidSignatureException",
            Self::ConditionalCheckFailed => {
                "com.amazonaws.dynamodb.v20120810#ConditionalCheckFailedException"
            }
            Self::ResourceNotFound => "com.amazonaws.dynamodb.v20120810#ResourceNotFoundException",
            Self::ResourceInUse => "com.amazonaws.dynamodb.v20120810#ResourceInUseException",
            Self::DuplicateItem => "com.amazonaws.dynamodb.v20120810#DuplicateItemException",
            Self::LimitExceeded => "com.amazonaws.dynamodb.v20120810#LimitExceededException",
            Self::TransactionCanceled => "com.amazonaws.dynamodb.v20120810#TransactionCanceledException",
            Self::TransactionConflict => "com.amazonaws.dynamodb.v20120810#TransactionConflictException",
            Self::ProvisionedThroughputExceeded => {
                "com.amazonaws.dynamodb.v20120810#ProvisionedThroughputExceededException"
            }
            Self::TransactionInProgress => "com.amazonaws.dynamodb.v20120810#TransactionInProgressException",
            Self::IdempotentParameterMismatch => {
                "com.amazonaws.dynamodb.v20120810#IdempotentParameterMismatchException"
            }
            Self::TrimmedDataAccess => "com.amazonaws.dynamodb.v20120810#TrimmedDataAccessException",
            Self::AccessDenied => "com.amazon.coral.service#AccessDeniedException",
            Self::InternalServerError => "com.amazonaws.dynamodb.v20120810#InternalServerError",
            Self::ServiceUnavailable => "com.amazon.coral.service#ServiceUnavailableException",
        }
    }

    /// The code of the error in answers that carry several.
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::Validation => "ValidationError",
            Self::InternalServerError | Self::ServiceUnavailable => "InternalServerError",
            other => {
                let name = other.type_name().rsplit('#').next().unwrap_or_default();
                name.strip_suffix("Exception").unwrap_or(name)
            }
        }
    }

    /// The HTTP status.
    #[must_use]
    pub fn status(self) -> StatusCode {
        match self {
            Self::InternalServerError => StatusCode::INTERNAL_SERVER_ERROR,
            Self::ServiceUnavailable => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::BAD_REQUEST,
        }
    }
}

/// An error answer.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{exception:?}: {message}")]
pub struct ApiError {
    /// Which exception.
    pub exception: Exception,
    /// What the client is told.
    pub message: String,
    /// The item that a failed condition met, when the client asked for it.
    pub item: Option<Item>,
    /// The partition that answered, for the response header.
    pub partition: Option<String>,
    /// What a store with versions says besides: a condition that failed has seen the item.
    pub extension: Option<Box<Extension>>,
    /// What only some exceptions say.
    pub reason: Option<Box<Reason>>,
}

/// Why something did not take place.
#[derive(Clone, Debug, PartialEq)]
pub enum Reason {
    /// What there was against each part of a transaction.
    Parts(Vec<Option<ApiError>>),
    /// What has no capacity left.
    Capacity(Throttled),
}

/// Why there is no capacity, as the client sees it.
#[derive(Serialize)]
struct ThrottlingReason {
    reason: String,
    resource: String,
}

impl ThrottlingReason {
    /// None for an overloaded node, for which DynamoDB has no reason.
    fn new(throttled: &Throttled) -> Option<Self> {
        let (limit, table) = match throttled.limit() {
            (Limit::Provisioned, table) => ("Provisioned", table),
            (Limit::OnDemand, table) => ("MaxOnDemand", table),
            (Limit::Queue, _) => return None,
        };
        let what = if throttled.index.is_some() { "Index" } else { "Table" };
        let how = if throttled.reads { "Read" } else { "Write" };
        let index = throttled.index.as_ref().map(|index| format!("/index/{index}"));
        Some(Self {
            reason: format!("{what}{how}{limit}ThroughputExceeded"),
            resource: arn::of_table(table) + &index.unwrap_or_default(),
        })
    }
}

/// One of [`Reason::Parts`] as the client sees it.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct PartReason<'a> {
    code: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    item: Option<Wire<'a, Item>>,
}

impl<'a> PartReason<'a> {
    fn new(reason: Option<&'a ApiError>) -> Self {
        let code = reason.map_or("None", ApiError::code);
        let item = reason.and_then(|reason| reason.item.as_ref()).map(Wire);
        Self { code, message: reason.map(|reason| reason.message.as_str()), item }
    }
}

impl ApiError {
    /// An error with a message.
    pub fn new(exception: Exception, message: impl Into<String>) -> Self {
        Self {
            exception,
            message: message.into(),
            item: None,
            partition: None,
            extension: None,
            reason: None,
        }
    }

    /// Whether it is a ThrottlingException on the wire. The released [`Exception`] cannot gain that variant.
    fn is_throttling(&self) -> bool {
        matches!(self.reason.as_deref(), Some(Reason::Capacity(what)) if what.limit().0 != Limit::Provisioned)
    }

    /// Its code in responses that carry several errors.
    pub(crate) fn code(&self) -> &'static str {
        if self.is_throttling() {
            "ThrottlingError"
        } else if NamedException::split(&self.message).is_some() {
            // The only one that a write can get.
            "ReplicatedWriteConflict"
        } else {
            self.exception.code()
        }
    }

    /// What the client is told.
    pub(crate) fn text(&self) -> &str {
        NamedException::split(&self.message).map_or(&self.message, |(_, text)| text)
    }

    /// The error of a step that followed a change. It must not look like a rejection.
    pub(crate) fn after_success(error: &BackendError) -> Self {
        Self::new(
            Exception::InternalServerError,
            format!("the change was made, but cannot be described: {error}"),
        )
    }

    /// A ValidationException.
    pub fn validation(message: impl Into<String>) -> Self {
        Self::new(Exception::Validation, message)
    }

    /// What a refused mutation becomes. The item goes along when it was asked for.
    #[must_use]
    pub fn refused(refused: MutationRefused, partition: String, with_item: bool) -> Self {
        let message = refused.to_string();
        let mut reason = None;
        let (exception, item) = match refused {
            MutationRefused::ConditionalCheckFailed { item } => {
                (Exception::ConditionalCheckFailed, item.filter(|_| with_item))
            }
            MutationRefused::Validation(_) | MutationRefused::ItemTooLarge { .. } => {
                (Exception::Validation, None)
            }
            MutationRefused::Conflict => (Exception::TransactionConflict, None),
            MutationRefused::Throttled(what) => {
                reason = Some(Box::new(Reason::Capacity(what)));
                (Exception::ProvisionedThroughputExceeded, None)
            }
        };
        Self { item, partition: Some(partition), reason, ..Self::new(exception, message) }
    }

    /// A transaction that did not take place, for what there was against each of its parts.
    #[must_use]
    pub fn cancelled(reasons: Vec<Option<Self>>) -> Self {
        let codes: Vec<_> = reasons.iter().map(|reason| PartReason::new(reason.as_ref()).code).collect();
        let message = format!(
            "Transaction cancelled, please refer cancellation reasons for specific reasons [{}]",
            codes.join(", ")
        );
        let reason = Some(Box::new(Reason::Parts(reasons)));
        Self { reason, ..Self::new(Exception::TransactionCanceled, message) }
    }

    /// The same error; that of an insertion where there is such an item has a name of its own.
    #[must_use]
    pub(crate) fn of_insertion(self, inserts: bool) -> Self {
        if !inserts || self.exception != Exception::ConditionalCheckFailed {
            return self;
        }
        let message = String::from("Duplicate primary key exists in table");
        Self { exception: Exception::DuplicateItem, message, ..self }
    }

    /// The same error, with what the store says besides.
    #[must_use]
    pub fn with(self, extension: Option<Box<Extension>>) -> Self {
        Self { extension, ..self }
    }

    /// The partition that the request was for.
    #[must_use]
    pub fn at(mut self, partition: Option<String>) -> Self {
        self.partition = self.partition.or(partition);
        self
    }
}

impl From<BackendError> for ApiError {
    fn from(error: BackendError) -> Self {
        let exception = match &error {
            BackendError::TableNotFound(_) | BackendError::IndexNotFound => Exception::ResourceNotFound,
            BackendError::LimitExceeded(_) => Exception::LimitExceeded,
            BackendError::NotOffered => Exception::UnknownOperation,
            BackendError::TableInUse(_) | BackendError::TableBeingCreated(_) => Exception::ResourceInUse,
            BackendError::Throttled(_) => Exception::ProvisionedThroughputExceeded,
            BackendError::Unavailable(_) => Exception::ServiceUnavailable,
            BackendError::Unknown(_) => Exception::InternalServerError,
            BackendError::Validation(_) => Exception::Validation,
        };
        let (message, reason) = match error {
            BackendError::Throttled(what) => (what.message(), Some(Box::new(Reason::Capacity(what)))),
            error => (error.to_string(), None),
        };
        Self { reason, ..Self::new(exception, message) }
    }
}

impl From<WrongArn> for ApiError {
    fn from(error: WrongArn) -> Self {
        let exception = match error {
            WrongArn::NoTable(_) => Exception::Validation,
            WrongArn::OtherAccount { .. } => Exception::AccessDenied,
        };
        Self::new(exception, error.to_string())
    }
}

/// All of these are ValidationExceptions whose text is the message.
macro_rules! validation_errors {
    ($($error:ty),*) => {$(
        impl From<$error> for ApiError {
            fn from(error: $error) -> Self {
                Self::validation(error.to_string())
            }
        }
    )*};
}
validation_errors!(
    ExpressionError,
    KeyConditionError,
    PlaceholderError,
    SchemaMismatch,
    StatementError,
    ValueError
);

impl Serialize for ApiError {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        let (type_name, reasons_key) = if self.is_throttling() {
            ("com.amazonaws.dynamodb.v20120810#ThrottlingException", "throttlingReasons")
        } else {
            (self.exception.type_name(), "ThrottlingReasons")
        };
        match NamedException::split(&self.message) {
            Some((name, _)) => {
                map.serialize_entry("__type", &format!("com.amazonaws.dynamodb.v20120810#{name}Exception"))?;
            }
            None => map.serialize_entry("__type", type_name)?,
        }
        let is_capital = matches!(self.exception, Exception::Serialization | Exception::TransactionCanceled);
        let key = if is_capital { "Message" } else { "message" };
        if !self.message.is_empty() {
            map.serialize_entry(key, self.text())?;
        }
        if let Some(item) = &self.item {
            map.serialize_entry("Item", &Wire(item))?;
        }
        match self.reason.as_deref() {
            Some(Reason::Parts(parts)) => {
                let reasons: Vec<_> = parts.iter().map(|part| PartReason::new(part.as_ref())).collect();
                map.serialize_entry("CancellationReasons", &reasons)?;
            }
            Some(Reason::Capacity(throttled)) => {
                if let Some(reason) = ThrottlingReason::new(throttled) {
                    map.serialize_entry(reasons_key, &[reason])?;
                }
            }
            None => {}
        }
        map.end()
    }
}
