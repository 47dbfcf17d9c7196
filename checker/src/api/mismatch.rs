//! A *mismatch*: a response that the reference model of DynamoDB does not allow.
//!
//! A *trial* is a sequence of requests that tries to reproduce one. In a *canonical* item, numbers are normalised and sets are
//! sorted.
//!
//! `wrong-response-shape` means that an empty map stands for none or the reverse, that a full page has no cursor, that a
//! page exceeds 1 MB, or that the `CancellationReasons` of a transaction are missing or name no failure.
//! `valid-request-rejected` includes an ignored `ReturnValuesOnConditionCheckFailure`.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::feature::Features;
use super::request::Request;
use super::validation::Invalid;
use crate::anomaly::dynamodb as names;

/// The outcome of a request that succeeded. The outcome of one that failed is its error type.
pub(super) const SUCCESS: &str = "success";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    WrongItem,
    RejectedRequestApplied,
    /// A write that is invalid for this reason was accepted, and destroyed data that it did not ask to replace or
    /// remove.
    InvalidWriteDestroyedData(Invalid),
    WrongConditionResult,
    WrongWriteResult,
    WrongReadResult,
    WrongIndexEntry,
    WrongStreamContent,
    MissingTable,
    ServerCrash,
    InvalidRequestAccepted(Invalid),
    /// A valid request was rejected, or one of its options was ignored without returning wrong data.
    ValidRequestRejected,
    /// The request failed with the wrong error. It had to fail for this reason or, with `None`, because of its
    /// condition.
    WrongErrorType(Option<Invalid>),
    /// The data is right, but an empty map stands for an absent one or the reverse, a page ends elsewhere, or a
    /// cancellation has no reason.
    WrongResponseShape,
}

impl Kind {
    /// The name of the anomaly or warning.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::WrongItem => names::WRONG_ITEM,
            Self::RejectedRequestApplied => names::REJECTED_REQUEST_APPLIED,
            Self::InvalidWriteDestroyedData(_) => names::INVALID_WRITE_DESTROYED_DATA,
            Self::WrongConditionResult => names::WRONG_CONDITION_RESULT,
            Self::WrongWriteResult => names::WRONG_WRITE_RESULT,
            Self::WrongReadResult => names::WRONG_READ_RESULT,
            Self::WrongIndexEntry => names::WRONG_INDEX_ENTRY,
            Self::WrongStreamContent => names::WRONG_STREAM_CONTENT,
            Self::MissingTable => names::MISSING_TABLE,
            Self::ServerCrash => names::SERVER_CRASH,
            Self::InvalidRequestAccepted(_) => names::INVALID_REQUEST_ACCEPTED,
            Self::ValidRequestRejected => names::VALID_REQUEST_REJECTED,
            Self::WrongErrorType(_) => names::WRONG_ERROR_TYPE,
            Self::WrongResponseShape => names::WRONG_RESPONSE_SHAPE,
        }
    }

    /// Whether this kind is an anomaly, not a warning. The warnings are: an invalid request accepted, a valid one rejected, a
    /// wrong error type and a wrong response shape.
    #[must_use]
    pub fn is_violation(self) -> bool {
        !is_warning_name(self.name())
    }
}

pub(super) fn is_warning_name(name: &str) -> bool {
    matches!(
        name,
        names::INVALID_REQUEST_ACCEPTED
            | names::VALID_REQUEST_REJECTED
            | names::WRONG_ERROR_TYPE
            | names::WRONG_RESPONSE_SHAPE
    )
}

/// The part or property of a response in which it differs from the model. Items are compared in canonical form, and an empty
/// item counts as absent except in `EmptyMaps`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Aspect {
    /// `"success"`, or the error's type. The error of a batch or transaction member is named like that of a single request.
    Outcome,
    /// The item that was read, or that came with a failed condition. Null if there is none.
    Item,
    /// What `ReturnValues` or `RETURNING` gave. Null if nothing.
    Attributes,
    /// The items of all pages, in any order. With a member: those that BatchGetItem returned for its table.
    Items,
    /// The items of all pages, cut into lists of the expected lengths. Each list holds items with equal sort keys.
    Order,
    /// The sum of `Count` over all pages.
    Count,
    /// The sum of `ScannedCount` over all pages.
    ScannedCount,
    /// The most items that a page returned or evaluated. The expected value is an upper bound.
    PageSize,
    /// The length of `Responses` or `CancellationReasons`.
    Members,
    /// The items of an unpaged Scan of the global index, in any order.
    Index,
    /// The next stream record of an item. Null if there is none.
    Record,
    /// The number of empty maps among the returned items and `Attributes`.
    EmptyMaps,
    /// Whether a stream record has an empty map as an image.
    EmptyImage,
    /// Whether each page that reached `Limit` has a `LastEvaluatedKey`.
    Cursor,
    /// Whether a page came again with the same cursor, so that the read would never end.
    RepeatedPage,
    /// Whether the `CancellationReasons` of a cancelled transaction name a member that failed.
    Reasons,
    /// Whether two stream records have the same `eventID`.
    SharedEventId,
    /// Whether a stream that was enabled again has records of earlier writes.
    OldRecords,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Difference {
    pub aspect: Aspect,
    /// The member of a batch or transaction that it is about, from 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<usize>,
    /// The values that the model allows.
    pub expected: Vec<Value>,
    pub actual: Value,
}

impl Difference {
    pub(super) fn new<T: Serialize>(
        aspect: Aspect,
        expected: impl IntoIterator<Item = T>,
        actual: impl Serialize,
    ) -> Self {
        let expected = expected.into_iter().map(json).collect();
        Self { aspect, member: None, expected, actual: json(actual) }
    }

    /// A difference in `aspect` with `expected` as the only allowed value. None if `actual` equals it.
    pub(super) fn between<T: Serialize + PartialEq>(
        aspect: Aspect,
        expected: &T,
        actual: &T,
    ) -> Option<Self> {
        (expected != actual).then(|| Self::new(aspect, [expected], actual))
    }

    pub(super) fn of_member(self, member: usize) -> Self {
        Self { member: Some(member), ..self }
    }
}

fn json(value: impl Serialize) -> Value {
    serde_json::to_value(value).unwrap_or_default()
}

/// The kind and difference of a mismatch, without the requests that led to it.
pub(super) type Defect = (Kind, Difference);

#[derive(Debug, Clone)]
pub struct Mismatch {
    pub kind: Kind,
    pub difference: Difference,
    /// The index of the earlier write that is to blame. None if the request itself is.
    pub origin: Option<u64>,
    /// The features of the request that is suspected.
    pub features: Features,
    /// Requests that should reproduce the mismatch on empty tables: puts of the items, the origin, and the request
    /// itself.
    pub sequence: Vec<Arc<Request>>,
}

impl Mismatch {
    /// Whether this mismatch reproduces one of the kind `original`, in a trial that began at history index `start`. The kinds
    /// must be equal, except that `WrongItem` and `RejectedRequestApplied` reproduce any kind that is not a mere warning.
    /// False if the mismatch is blamed on a write before `start`.
    #[must_use]
    pub fn reproduces(&self, original: Kind, start: u64) -> bool {
        let is_stored = matches!(self.kind, Kind::WrongItem | Kind::RejectedRequestApplied);
        (self.kind == original || (is_stored && original.is_violation()))
            && self.origin.is_none_or(|origin| origin >= start)
    }
}

/// A write request that may be blamed for a later mismatch.
#[derive(Debug)]
pub(super) struct Origin {
    pub(super) op: u64,
    pub(super) request: Arc<Request>,
    /// For each of its writes, the item before the write. None if the item was absent or uncertain.
    pub(super) before: Vec<Option<Arc<super::value::Item>>>,
}
