//! Classifies the result of a request. Every verdict depends on this table.
//!
//! A write is *fail* only if it certainly has no effect, now or later; otherwise it is *info*. [`TABLE`] has one row for
//! each possible result, with DynamoDB's documented meaning, and nothing else decides an outcome. A read has no effect, so
//! each of its failures is *fail*. An error that is not in the table is *info*.
//!
//! To follow a response, read this module (`ok`, `fail` or `info`), `run/load.rs`, `history/writer.rs`.

use growler_checker::history::{CONDITION_FAILED, EventType};
use std::fmt;

use growler_checker::dynamodb::error_class::is_cancelled_as_invalid;
use serde_json::Value;

use super::extension::Versioning;
use super::value::Item;

/// Whether a failure is definite.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// Certainly not applied.
    Fail,
    /// Applied or not, now or later.
    Info,
}

/// What was seen instead of a successful response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Seen {
    /// A cap was reached: the request was not sent.
    CapReached,
    /// The request could not be built or signed: it was not sent.
    Unsendable,
    /// The connection was refused.
    Refused,
    /// No connection within the connection's deadline, TLS included.
    ConnectTimeout,
    /// No connection, because the server's certificate does not prove who it is.
    Untrusted,
    /// No connection for another reason: name resolution, an unreachable network.
    NotConnected,
    /// The connection was closed before a byte of the request was written.
    ClosedBefore,
    /// The connection went away before a response began.
    ConnectionLost,
    /// The deadline of the whole call passed.
    Timeout,
    /// The body ended early.
    Truncated,
    /// The body is longer than any that can be meant.
    Oversized,
    /// The body does not have the checksum that the server sent with it.
    Checksum,
    /// What came is not HTTP, or its body not the JSON that the operation is answered with.
    Garbage,
    /// A 4xx status with this error name.
    Service(&'static str),
    /// A 4xx status with an error name that is not in the table.
    UnknownService,
    /// Status 500, whatever the body says.
    InternalError,
    /// Status 503, whatever the body says.
    Unavailable,
    /// Any other status, whatever the body says.
    OtherStatus,
}

/// One row: what was seen, what it means for a write, and the name that the history records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Row {
    /// What was seen.
    pub seen: Seen,
    /// What it means for a write.
    pub class: Class,
    /// The error's name in the history. Empty: the name that the server sent.
    pub error: &'static str,
    /// Whether the system rejects the request as such, and not because of the data or of overload.
    pub refusal: bool,
}

/// What the history records when a cap refused the request.
pub const CAP_REACHED: &str = "cap-reached";

/// Another region of a strongly consistent global table is writing the item.
pub(crate) const REPLICATED_WRITE_CONFLICT: &str = "ReplicatedWriteConflictException";

const fn row(seen: Seen, class: Class, error: &'static str) -> Row {
    Row { seen, class, error, refusal: false }
}

/// Not applied, for a reason that passes: overload, a conflict, or credentials that are due for a refresh.
const fn rejected(name: &'static str) -> Row {
    row(Seen::Service(name), Class::Fail, name)
}

/// Not applied, and a retry would not help.
const fn refused(name: &'static str) -> Row {
    Row { refusal: true, ..rejected(name) }
}

/// Every outcome but a successful response. The first row that matches decides.
pub const TABLE: &[Row] = &[
    // Never sent.
    row(Seen::CapReached, Class::Fail, CAP_REACHED),
    row(Seen::Unsendable, Class::Fail, "unsendable"),
    row(Seen::Refused, Class::Fail, "connection-refused"),
    row(Seen::ConnectTimeout, Class::Fail, "connect-timeout"),
    row(Seen::Untrusted, Class::Fail, "untrusted-certificate"),
    row(Seen::NotConnected, Class::Fail, "not-connected"),
    row(Seen::ClosedBefore, Class::Fail, "connection-closed"),
    // Sent, and no response that can be trusted.
    row(Seen::ConnectionLost, Class::Info, "connection-lost"),
    row(Seen::Timeout, Class::Info, "timeout"),
    row(Seen::Truncated, Class::Info, "truncated-answer"),
    row(Seen::Oversized, Class::Info, "oversized-answer"),
    row(Seen::Checksum, Class::Info, "wrong-checksum"),
    row(Seen::Garbage, Class::Info, "garbled-answer"),
    // Refused before anything was applied.
    row(Seen::Service("ConditionalCheckFailedException"), Class::Fail, CONDITION_FAILED),
    refused("ValidationException"),
    refused("SerializationException"),
    refused("UnknownOperationException"),
    refused("ResourceNotFoundException"),
    refused("ResourceInUseException"),
    rejected("LimitExceededException"),
    refused("DuplicateItemException"),
    refused("ItemCollectionSizeLimitExceededException"),
    refused("AccessDeniedException"),
    refused("UnrecognizedClientException"),
    refused("InvalidSignatureException"),
    refused("IncompleteSignatureException"),
    refused("MissingAuthenticationTokenException"),
    rejected("ExpiredTokenException"),
    rejected("ProvisionedThroughputExceededException"),
    rejected("ThrottlingException"),
    rejected("RequestLimitExceeded"),
    rejected("TransactionCanceledException"),
    rejected("TransactionConflictException"),
    rejected(REPLICATED_WRITE_CONFLICT),
    // Backups and restores.
    refused("TableNotFoundException"),
    refused("TableAlreadyExistsException"),
    refused("BackupNotFoundException"),
    refused("PointInTimeRecoveryUnavailableException"),
    rejected("TableInUseException"),
    rejected("BackupInUseException"),
    rejected("ContinuousBackupsUnavailableException"),
    rejected("InvalidRestoreTimeException"),
    // Not applied by this request; the token's first request did something else.
    refused("IdempotentParameterMismatchException"),
    // The same token is still running.
    row(Seen::Service("TransactionInProgressException"), Class::Info, "TransactionInProgressException"),
    row(Seen::UnknownService, Class::Info, ""),
    // The server itself does not know.
    row(Seen::InternalError, Class::Info, "http-500"),
    row(Seen::Unavailable, Class::Info, "http-503"),
    row(Seen::OtherStatus, Class::Info, ""),
];

impl Seen {
    /// What a status says by itself, or with the error name in its body.
    #[must_use]
    pub(crate) fn from_status(status: u16, error: &str) -> Self {
        match status {
            500 => Self::InternalError,
            503 => Self::Unavailable,
            400..500 => TABLE
                .iter()
                .map(|row| row.seen)
                .find(|seen| matches!(seen, Self::Service(name) if *name == error))
                .unwrap_or(Self::UnknownService),
            _ => Self::OtherStatus,
        }
    }

    /// What it means in response to this operation. A batch may have applied some writes before one met a conflict.
    pub(crate) fn in_response_to(self, operation: &str) -> Self {
        match (self, operation) {
            (Self::Service(REPLICATED_WRITE_CONFLICT), "BatchWriteItem") => Self::UnknownService,
            _ => self,
        }
    }

    /// The row that decides.
    #[must_use]
    pub fn row(self) -> &'static Row {
        const UNKNOWN: Row = row(Seen::OtherStatus, Class::Info, "");
        TABLE.iter().find(|row| row.seen == self).unwrap_or(&UNKNOWN)
    }
}

/// Whether an error in the history means that the system rejects such operations: it does not support them, lacks their
/// resource, or denies access. `details` is what came with the name.
///
/// An unknown name counts as a rejection: growler's own names are in [`TABLE`], or in lower case.
#[must_use]
pub fn is_refusal(error: &str, details: &str) -> bool {
    if error == "TransactionCanceledException" {
        return is_cancelled_as_invalid(details);
    }
    let is_unknown = || {
        error.starts_with(|c: char| c.is_ascii_uppercase())
            || (error.starts_with("http-4") && !matches!(error, "http-408" | "http-429"))
    };
    TABLE.iter().find(|row| row.error == error).map_or_else(is_unknown, |row| row.refusal)
}

/// Why an operation is not *ok*.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The error's name, as the history records it.
    pub error: String,
    /// The message of the server or the operating system. May be empty.
    pub message: String,
    /// The item that failed the condition, if the server returned it.
    pub item: Option<Item>,
    /// Why a transaction was cancelled: one reason for each of its items, in their order.
    pub reasons: Vec<Reason>,
}

/// The cancellation reason of one item of a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reason {
    /// `None`, `ConditionalCheckFailed` and so on.
    pub code: String,
    /// The item that failed its condition, if the server returned it.
    pub met: Option<Item>,
}

impl Failure {
    /// A failure without item and reasons.
    pub(crate) fn new(error: impl Into<String>, message: impl Into<String>) -> Self {
        Self { error: error.into(), message: message.into(), item: None, reasons: Vec::new() }
    }

    fn codes(&self) -> impl Iterator<Item = &str> {
        self.reasons.iter().map(|reason| reason.code.as_str())
    }

    /// Whether the system refuses such requests as a matter of principle.
    pub(crate) fn is_refusal(&self) -> bool {
        is_refusal(&self.error, &self.message)
    }

    /// Whether the server says that the request's credentials have expired.
    pub(crate) fn is_expired_token(&self) -> bool {
        matches!(self.error.as_str(), "ExpiredTokenException" | "ExpiredToken")
    }

    /// What the history's `error` field says: the name alone, or an array of the name and what came with it.
    #[must_use]
    pub fn recorded(&self) -> Value {
        let name = self.error.as_str();
        if !self.reasons.is_empty() {
            return std::iter::once(name).chain(self.codes()).collect();
        }
        if self.message.is_empty() || name == CONDITION_FAILED {
            return Value::from(name);
        }
        Value::from(vec![name, self.message.as_str()])
    }

    /// Parses the history's `error` field. Cancellation codes become part of the message.
    #[must_use]
    pub(crate) fn read_back(recorded: &Value) -> Self {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        match recorded.as_array().map(Vec::as_slice) {
            Some([name, rest @ ..]) => {
                Self::new(text(name), rest.iter().map(text).collect::<Vec<_>>().join(", "))
            }
            _ => Self::new(text(recorded), ""),
        }
    }
}

/// An error and what came with it, for a message.
impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.error)?;
        if !self.message.is_empty() {
            write!(f, ": {}", self.message)?;
        }
        if !self.reasons.is_empty() {
            write!(f, " ({})", self.codes().collect::<Vec<_>>().join(", "))?;
        }
        Ok(())
    }
}

/// How a request ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome<T> {
    /// A successful response.
    Ok(T),
    /// Certainly not applied, or a read.
    Fail(Failure),
    /// Applied or not.
    Info(Failure),
}

impl<T> Outcome<T> {
    /// What `seen` means for an operation that writes, or that `only_reads`.
    pub(crate) fn failed(seen: Seen, only_reads: bool, mut failure: Failure) -> Self {
        let row = seen.row();
        if !row.error.is_empty() {
            row.error.clone_into(&mut failure.error);
        }
        match row.class {
            Class::Info if !only_reads => Self::Info(failure),
            Class::Info | Class::Fail => Self::Fail(failure),
        }
    }

    /// A response that cannot answer its request.
    pub(crate) fn garbled(only_reads: bool, why: impl Into<String>) -> Self {
        Self::failed(Seen::Garbage, only_reads, Failure::new("", why))
    }

    /// How a history records it.
    pub(crate) fn kind(&self) -> EventType {
        match self {
            Self::Ok(_) => EventType::Ok,
            Self::Fail(_) => EventType::Fail,
            Self::Info(_) => EventType::Info,
        }
    }

    /// The failure, where it is one.
    #[must_use]
    pub fn failure(&self) -> Option<&Failure> {
        match self {
            Self::Ok(_) => None,
            Self::Fail(failure) | Self::Info(failure) => Some(failure),
        }
    }

    /// The output, or the failure, whether definite or not.
    ///
    /// # Errors
    /// The failure.
    pub fn into_result(self) -> Result<T, Failure> {
        match self {
            Self::Ok(answer) => Ok(answer),
            Self::Fail(failure) | Self::Info(failure) => Err(failure),
        }
    }

    /// The successful response changed by `f`.
    pub fn map<U>(self, f: impl FnOnce(T) -> U) -> Outcome<U> {
        match self {
            Self::Ok(answer) => Outcome::Ok(f(answer)),
            Self::Fail(failure) => Outcome::Fail(failure),
            Self::Info(failure) => Outcome::Info(failure),
        }
    }
}

/// A classified response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer<T> {
    /// How the request ended.
    pub outcome: Outcome<T>,
    /// The partition that answered, if the server reports it (`x-growler-partition`, an extension of the
    /// bundled store).
    pub partition: Option<String>,
    /// What a server that keeps versions says of them.
    pub versioning: Option<Box<Versioning>>,
}

impl<T> From<Outcome<T>> for Answer<T> {
    fn from(outcome: Outcome<T>) -> Self {
        Self { outcome, partition: None, versioning: None }
    }
}

impl<T> Answer<T> {
    /// The same response, the good one changed by `f`.
    pub fn map<U>(self, f: impl FnOnce(T) -> U) -> Answer<U> {
        let Self { outcome, partition, versioning } = self;
        Answer { outcome: outcome.map(f), partition, versioning }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn every_row_can_be_reached() {
        for (i, row) in TABLE.iter().enumerate() {
            assert_eq!(row.seen.row(), row, "row {i} is hidden by an earlier one");
            if let Seen::Service(name) = row.seen {
                assert_eq!(Seen::from_status(400, name), row.seen);
                assert_eq!(Seen::from_status(500, name), Seen::InternalError);
            }
        }
    }

    #[test]
    fn an_error_nobody_knows_is_never_certain() {
        assert_eq!(Seen::from_status(400, "BrandNewException").row().class, Class::Info);
        assert_eq!(Seen::from_status(404, "").row().class, Class::Info);
        assert_eq!(Seen::from_status(302, "ValidationException").row().class, Class::Info);
        assert_eq!(Seen::from_status(502, "ValidationException").row().class, Class::Info);
    }

    #[test]
    fn a_refusal_is_no_outcome_and_no_overload() {
        for refusal in ["ValidationException", "ResourceNotFoundException", "ItemNotFound", "http-404"] {
            assert!(is_refusal(refusal, ""), "{refusal}");
        }
        assert!(is_refusal("TransactionCanceledException", "None, ValidationError"));
        assert!(!is_refusal("TransactionCanceledException", "None, ConditionalCheckFailed"));
        for other in [CONDITION_FAILED, "ThrottlingException", "http-429", "http-503", "http-502", "timeout"]
        {
            assert!(!is_refusal(other, ""), "{other}");
        }
    }

    #[test]
    fn no_failure_of_a_read_is_indeterminate() {
        for row in TABLE {
            let outcome = Outcome::<()>::failed(row.seen, true, Failure::new("x", ""));
            assert!(matches!(outcome, Outcome::Fail(_)), "{row:?}");
        }
    }

    #[test]
    fn a_failed_condition_is_recorded_by_its_name_alone() {
        let failure = Failure::new(CONDITION_FAILED, "The conditional request failed");
        assert_eq!(failure.recorded(), json!("condition-failed"));
        assert_eq!(Failure::new("http-500", "oops").recorded(), json!(["http-500", "oops"]));
        assert_eq!(Failure::new("timeout", "").recorded(), json!("timeout"));
    }
}
