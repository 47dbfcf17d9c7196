//! Error responses, and their shape on the wire.
//!
//! A write whose outcome is indeterminate must get a 500: nothing that may have been applied may look like a rejection.

use serde::Serialize;
use serde::ser::{SerializeMap, Serializer};

use super::arn::{self, ArnError};
use super::backend::{BackendError, Extension, Limit};
use super::exception::Exception;
use crate::expression::{ExpressionError, KeyConditionError, PlaceholderError};
use crate::item::json::{ValueError, Wire};
use crate::item::schema_encoding::DamagedSettings;
use crate::item::{Item, SchemaMismatch};
use crate::mutation::{MutationRefused, Throttled};
use crate::partiql::StatementError;

#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("{exception:?}: {message}")]
pub(crate) struct ApiError {
    pub(crate) exception: Exception,
    pub(crate) message: String,
    /// The item on which a condition failed, if the client requested it.
    pub(crate) item: Option<Item>,
    /// The partition that served the request, for the response header.
    pub(crate) partition: Option<String>,
    /// The version headers: a failed condition has read the item.
    pub(crate) extension: Option<Box<Extension>>,
    /// Details that only some exceptions have.
    pub(crate) reason: Option<Box<Reason>>,
}

/// Why a request was rejected.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Reason {
    /// The error of each part of a transaction.
    Parts(Vec<Option<ApiError>>),
    Capacity(Limit, Throttled),
}

/// An element of `ThrottlingReasons`.
#[derive(Serialize)]
struct ThrottlingReason {
    reason: String,
    resource: String,
}

impl ThrottlingReason {
    /// None for an overloaded node, for which DynamoDB has no reason.
    fn new(limit: Limit, throttled: &Throttled) -> Option<Self> {
        let limit = match limit {
            Limit::Provisioned => "Provisioned",
            Limit::OnDemand => "MaxOnDemand",
            Limit::Queue => return None,
        };
        let what = if throttled.index.is_some() { "Index" } else { "Table" };
        let how = if throttled.reads { "Read" } else { "Write" };
        let index = throttled.index.as_ref().map(|index| format!("/index/{index}"));
        Some(Self {
            reason: format!("{what}{how}{limit}ThroughputExceeded"),
            resource: arn::of_table(&throttled.table) + &index.unwrap_or_default(),
        })
    }
}

/// An element of `CancellationReasons`.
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
        let code = reason.map_or("None", |error| error.exception.code());
        let item = reason.and_then(|reason| reason.item.as_ref()).map(Wire);
        Self { code, message: reason.map(|reason| reason.message.as_str()), item }
    }
}

impl ApiError {
    pub(crate) fn new(exception: Exception, message: impl Into<String>) -> Self {
        Self {
            exception,
            message: message.into(),
            item: None,
            partition: None,
            extension: None,
            reason: None,
        }
    }

    /// The error of a throttled request.
    fn throttled(limit: Limit, what: Throttled) -> Self {
        let error = match limit {
            Limit::Provisioned => Self::new(Exception::ProvisionedThroughputExceeded, what.to_string()),
            Limit::OnDemand => Self::new(
                Exception::Throttling,
                "Throughput exceeds the maximum OnDemandThroughput configured on table or index",
            ),
            Limit::Queue => Self::new(
                Exception::Throttling,
                "Rate of requests exceeds the allowed throughput: the node is overloaded",
            ),
        };
        Self { reason: Some(Box::new(Reason::Capacity(limit, what))), ..error }
    }

    /// The error of a step that followed a change. It must not look like a rejection.
    pub(crate) fn after_success(error: &impl std::error::Error) -> Self {
        Self::new(
            Exception::InternalServerError,
            format!("the change was made, but cannot be described: {error}"),
        )
    }

    pub(crate) fn validation(message: impl Into<String>) -> Self {
        Self::new(Exception::Validation, message)
    }

    /// The error of a rejected mutation. `with_item` includes the item on which its condition failed.
    pub(crate) fn refused(refused: MutationRefused, partition: String, with_item: bool) -> Self {
        let message = refused.to_string();
        let (exception, item) = match refused {
            MutationRefused::ConditionalCheckFailed { item } => {
                (Exception::ConditionalCheckFailed, item.filter(|_| with_item))
            }
            MutationRefused::Validation(_) | MutationRefused::ItemTooLarge { .. } => {
                (Exception::Validation, None)
            }
            MutationRefused::Conflict => (Exception::TransactionConflict, None),
            MutationRefused::Throttled(what) => {
                return Self::throttled(Limit::Provisioned, what).at(Some(partition));
            }
        };
        Self { item, partition: Some(partition), ..Self::new(exception, message) }
    }

    /// The error of a cancelled transaction, from those of its parts.
    pub(crate) fn cancelled(reasons: Vec<Option<Self>>) -> Self {
        let codes: Vec<_> = reasons.iter().map(|reason| PartReason::new(reason.as_ref()).code).collect();
        let message = format!(
            "Transaction cancelled, please refer cancellation reasons for specific reasons [{}]",
            codes.join(", ")
        );
        let reason = Some(Box::new(Reason::Parts(reasons)));
        Self { reason, ..Self::new(Exception::TransactionCanceled, message) }
    }

    /// Turns the failed condition of a PartiQL `INSERT` into a DuplicateItemException.
    pub(crate) fn of_insertion(self, inserts: bool) -> Self {
        if !inserts || self.exception != Exception::ConditionalCheckFailed {
            return self;
        }
        let message = String::from("Duplicate primary key exists in table");
        Self { exception: Exception::DuplicateItem, message, ..self }
    }

    /// Sets the version headers.
    pub(crate) fn with(self, extension: Option<Box<Extension>>) -> Self {
        Self { extension, ..self }
    }

    /// Sets the partition, unless it is known.
    pub(crate) fn at(mut self, partition: Option<String>) -> Self {
        self.partition = self.partition.or(partition);
        self
    }
}

/// A ValidationException with DynamoDB's prefix for invalid parameter values.
pub(crate) fn invalid(why: impl std::fmt::Display) -> ApiError {
    ApiError::validation(format!("One or more parameter values were invalid: {why}"))
}

impl From<BackendError> for ApiError {
    fn from(error: BackendError) -> Self {
        let exception = match &error {
            BackendError::TableNotFound(_) | BackendError::IndexNotFound => Exception::ResourceNotFound,
            BackendError::LimitExceeded(_) => Exception::LimitExceeded,
            BackendError::NotOffered => Exception::UnknownOperation,
            BackendError::TableInUse(_) | BackendError::TableBeingCreated(_) => Exception::ResourceInUse,
            BackendError::Throttled(limit, what) => return Self::throttled(*limit, what.clone()),
            BackendError::Rejected(exception, _) => *exception,
            BackendError::Unavailable(_) => Exception::ServiceUnavailable,
            BackendError::Unknown(_) => Exception::InternalServerError,
            BackendError::Validation(_) => Exception::Validation,
        };
        Self::new(exception, error.to_string())
    }
}

impl From<DamagedSettings> for ApiError {
    fn from(error: DamagedSettings) -> Self {
        BackendError::from(error).into()
    }
}

impl From<ArnError> for ApiError {
    fn from(error: ArnError) -> Self {
        let exception = match error {
            ArnError::NoTable(_) | ArnError::OtherRegion(_) => Exception::Validation,
            ArnError::OtherAccount { .. } => Exception::AccessDenied,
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
        map.serialize_entry("__type", self.exception.type_name())?;
        let is_capital = matches!(self.exception, Exception::Serialization | Exception::TransactionCanceled);
        let key = if is_capital { "Message" } else { "message" };
        if !self.message.is_empty() {
            map.serialize_entry(key, &self.message)?;
        }
        if let Some(item) = &self.item {
            map.serialize_entry("Item", &Wire(item))?;
        }
        match self.reason.as_deref() {
            Some(Reason::Parts(parts)) => {
                let reasons: Vec<_> = parts.iter().map(|part| PartReason::new(part.as_ref())).collect();
                map.serialize_entry("CancellationReasons", &reasons)?;
            }
            Some(Reason::Capacity(limit, throttled)) => {
                let key =
                    if *limit == Limit::Provisioned { "ThrottlingReasons" } else { "throttlingReasons" };
                if let Some(reason) = ThrottlingReason::new(*limit, throttled) {
                    map.serialize_entry(key, &[reason])?;
                }
            }
            None => {}
        }
        map.end()
    }
}
