//! A DynamoDB stream record, as a history lists it in the result of a `poll`, the operation that reads a stream's new records.
//!
//! A record's *images* are the item before and after the change.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::dynamodb::item::{integer, shorten};

/// One change of an item, as the stream delivered it. A field that the server left out is null.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StreamRecord {
    /// The shard that was read.
    #[serde(default)]
    pub shard: String,
    /// Its `SequenceNumber`.
    #[serde(default)]
    pub sequence: Value,
    /// Its `eventID`.
    #[serde(default)]
    pub id: Value,
    /// Its `eventName`.
    #[serde(default)]
    pub event: Value,
    /// The item's partition key.
    pub key: Value,
    /// The value in its `OldImage`.
    #[serde(default)]
    pub old: Value,
    /// The value in its `NewImage`.
    #[serde(default)]
    pub new: Value,
    /// The `ParentShardId` of its shard and of that shard's ancestors, unless an earlier record has them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parents: BTreeMap<String, Option<String>>,
}

/// Identifies a change of an item: each value is written once, and deleted by a condition on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Change {
    /// This value was written.
    Write(i64),
    /// The item was deleted while it had this value.
    Delete(i64),
}

impl Change {
    /// The change made by a `write` of an integer, or by a `cas` of `[integer, null]`, with this `argument`. None for any other.
    #[must_use]
    pub fn of(argument: &Value) -> Option<Self> {
        match argument.as_array().map(Vec::as_slice) {
            Some([old, Value::Null]) => old.as_i64().map(Self::Delete),
            _ => argument.as_i64().map(Self::Write),
        }
    }
}

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Write(value) => write!(f, "the write of {value} to"),
            Self::Delete(value) => write!(f, "the delete of {value} from"),
        }
    }
}

impl StreamRecord {
    /// Extracts the fields from `record`, an element of GetRecords' `Records` that was read from `shard`. An image becomes its
    /// number `v`, null if it is empty, or else its JSON text. Long strings are shortened, and `parents` is left empty.
    #[must_use]
    pub fn new(shard: &str, record: &Value) -> Self {
        let bounded = |value: &Value| {
            let mut value =
                if value.is_array() || value.is_object() { value.to_string().into() } else { value.clone() };
            shorten(&mut value);
            value
        };
        let change = &record["dynamodb"];
        let image = |name: &str| match &change[name] {
            // An empty image counts as absent. The check `responses` notes the deviation.
            Value::Object(image) if image.is_empty() => Value::Null,
            image => integer(&image["v"]).map_or_else(|| bounded(image), Value::from),
        };
        Self {
            shard: bounded(&shard.into()).as_str().unwrap_or_default().to_owned(),
            sequence: bounded(&change["SequenceNumber"]),
            id: bounded(&record["eventID"]),
            event: bounded(&record["eventName"]),
            key: bounded(&change["Keys"]["pk"]["S"]),
            old: image("OldImage"),
            new: image("NewImage"),
            parents: BTreeMap::new(),
        }
    }

    /// The change that its images describe: a write of the new value or, if there is none, a delete of the old one. `None` if
    /// that value is not an integer.
    #[must_use]
    pub fn change(&self) -> Option<Change> {
        if self.new.is_null() {
            self.old.as_i64().map(Change::Delete)
        } else {
            self.new.as_i64().map(Change::Write)
        }
    }
}
