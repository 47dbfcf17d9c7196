//! The responses of the workload `api`, as a history records them: DynamoDB's JSON, with a few fields for operations of several
//! requests.
//!
//! A *member* is one read or write of a batch or transaction. In *canonical* form, numbers are normalised and sets are sorted.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::request::IteratorType;
use super::value::{Item, Text, canonical};

pub(super) const CONDITION_FAILED: &str = "ConditionalCheckFailedException";
pub(super) const DUPLICATE_ITEM: &str = "DuplicateItemException";
pub(super) const VALIDATION: &str = "ValidationException";
pub(super) const NOT_FOUND: &str = "ResourceNotFoundException";
pub(super) const TOKEN_MISMATCH: &str = "IdempotentParameterMismatchException";
pub(super) const CANCELED: &str = "TransactionCanceledException";

/// How a request ended.
#[derive(Debug, Clone)]
pub enum Outcome {
    /// The server executed the request, or rejected it because of its content.
    Response(Box<Response>),
    /// The request had no effect, for a transient reason such as throttling.
    Failed,
    /// It may take effect, now or later.
    Indeterminate,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Response {
    /// The error's type, if the request was rejected.
    pub(super) error: Option<Text>,
    pub(super) item: Option<Item>,
    pub(super) attributes: Option<Item>,
    /// What a PartiQL statement on one item returns.
    pub(super) items: Vec<Item>,
    pub(super) cancellation_reasons: Vec<Reason>,
    pub(super) responses: Option<Responses>,
    pub(super) unprocessed_items: BTreeMap<Text, Vec<Unprocessed>>,
    pub(super) unprocessed_keys: BTreeMap<Text, Keys>,
    /// The distinct results of a Query or Scan.
    pub(super) reads: Vec<Read>,
    /// The distinct contents of a global index, from the unpaged Scans before and after `reads`.
    pub(super) snapshots: Vec<Vec<Item>>,
    pub(super) records: Vec<Delivery>,
    /// Whether the read of the stream failed after `records`.
    pub(super) unfinished: bool,
}

impl Response {
    #[must_use]
    pub fn error(&self) -> Option<&str> {
        self.error.as_deref()
    }

    /// The item that a GetItem returned, in canonical form.
    #[must_use]
    pub fn item(&self) -> Option<Item> {
        returned(self.item.as_ref())
    }

    /// The number of empty maps among the items of a read by key.
    pub(super) fn empty_items(&self) -> usize {
        let mut items: Vec<&Item> = self.item.iter().chain(&self.items).collect();

        match &self.responses {
            Some(Responses::ByMember(members)) => {
                items.extend(members.iter().filter_map(|member| member.item.as_ref()));
            }
            Some(Responses::ByTable(tables)) => items.extend(tables.values().flatten()),
            None => {}
        }

        items.iter().filter(|item| item.is_empty()).count()
    }

    /// Whether the server evaluated the request: it succeeded, failed by a condition, or was a transaction that was cancelled for
    /// any reason.
    #[must_use]
    pub fn is_served(&self) -> bool {
        matches!(self.error(), None | Some(CONDITION_FAILED | DUPLICATE_ITEM | CANCELED))
    }
}

/// Why one member of a transaction or a PartiQL batch failed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Reason {
    pub(super) code: Option<Text>,
    pub(super) item: Option<Item>,
}

impl Reason {
    /// The error type that the member would have had as a single request: a failed condition, a duplicate item, a validation
    /// error or a missing table. None for any other code.
    pub(super) fn error(&self) -> Option<&'static str> {
        match self.code.as_deref()?.trim_end_matches("Exception") {
            "ConditionalCheckFailed" => Some(CONDITION_FAILED),
            "DuplicateItem" => Some(DUPLICATE_ITEM),
            "ValidationError" | "Validation" => Some(VALIDATION),
            "ResourceNotFound" => Some(NOT_FOUND),
            _ => None,
        }
    }

    /// Whether the member failed with a code other than a failed condition, a duplicate item, a validation error or a missing
    /// table. Transient codes count too.
    pub(super) fn is_unexplained(&self) -> bool {
        self.error().is_none() && self.code.as_deref().is_some_and(|code| code != "None")
    }

    /// Whether the reason is transient, like a conflict or throttling, and so says nothing about the request. Any other
    /// code would recur on a retry.
    pub(super) fn is_transient(&self) -> bool {
        const PASSING: [&str; 8] =
            ["Abort", "InProgress", "Conflict", "Throttl", "Exceeded", "Internal", "Unavailable", "Timeout"];
        self.code.as_deref().is_some_and(|code| PASSING.iter().any(|part| code.contains(part)))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Deserialize)]
#[serde(untagged)]
pub(super) enum Responses {
    ByMember(Vec<Member>),
    ByTable(BTreeMap<Text, Vec<Item>>),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Member {
    pub(super) item: Option<Item>,
    pub(super) error: Option<Reason>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all_fields = "PascalCase")]
pub(super) enum Unprocessed {
    PutRequest { item: Item },
    DeleteRequest { key: Item },
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Keys {
    pub(super) keys: Vec<Item>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Read {
    pub(super) pages: Vec<Page>,
    /// The client stopped before the last page.
    pub(super) unfinished: bool,
    /// The client stopped because it got the same page and cursor a second time.
    pub(super) repeats: bool,
}

impl Read {
    pub(super) fn items(&self) -> impl Iterator<Item = Item> {
        self.pages.iter().flat_map(|page| &page.items).map(canonical)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Page {
    pub(super) items: Vec<Item>,
    pub(super) count: Option<usize>,
    pub(super) scanned_count: Option<usize>,
}

/// A stream record that the client received, with its shard and the type of iterator that fetched it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Delivery {
    pub(super) shard: Text,
    /// The type of its iterator, if it is the first record since GetShardIterator.
    pub(super) iterator: Option<IteratorType>,
    pub(super) event_name: Text,
    /// The record's `eventID`. Only a stream probe records it; an ordinary read of the stream leaves it empty.
    pub(super) event_id: Text,
    pub(super) sequence_number: Text,
    pub(super) keys: Item,
    pub(super) old_image: Option<Item>,
    pub(super) new_image: Option<Item>,
}

/// A returned item in canonical form. An empty map counts as no item; the checks of a response's shape decide whether
/// it should be there.
pub(super) fn returned(item: Option<&Item>) -> Option<Item> {
    item.filter(|item| !item.is_empty()).map(canonical)
}
