//! How backups and restores appear in a history.
//!
//! A restore's argument and result are lists of one object, because an operation may complete with a different value
//! only if it was invoked with a list.
//!
//! The table starts empty, and the functions are:
//!
//! - `write`: a value that is unique for the `key`; null deletes.
//! - `txn`: `[["w", key, value], …]`.
//! - `backup`: a unique number.
//! - `restore`: invoked with `[{"source": S, "tolerance_ns": N, "transactions": true}]`, where S is `{"backup": 3}` or
//!   `{"time_ns": T}`; completed with `[{"items": ROWS, "index": ROWS}]`.
//! - `read`, `restore-step`: ignored.
//!
//! A row is `[key, value]`, and may have further elements. The index must have the same rows as the table, or be null if
//! it was not scanned.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The operation name (`f`) for taking a backup. The operation's value is a unique number.
pub const BACKUP: &str = "backup";
/// The operation name (`f`) for a restore. The operation is invoked with a [`Request`], and returns the restored [`Contents`].
pub const RESTORE: &str = "restore";
/// The operation name (`f`) for any other request on the way to a restored table. No check reads it.
pub const RESTORE_STEP: &str = "restore-step";

/// The state to restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// The state in the [`BACKUP`] with this number.
    #[serde(rename = "backup")]
    Backup(u64),
    /// The state at this time, in nanoseconds on the history's clock.
    #[serde(rename = "time_ns")]
    Time(u64),
}

/// The request of a restore, and the bounds that it is checked against.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The state to restore.
    pub source: Source,
    /// How far the state of a restored item may lie before or after the requested state, in nanoseconds.
    pub tolerance_ns: u64,
    /// Whether the store declares that a restore holds whole transactions.
    pub transactions: bool,
}

impl Request {
    /// A request with these fields.
    #[must_use]
    pub fn new(source: Source, tolerance: Duration, transactions: bool) -> Self {
        Self { source, tolerance_ns: u64::try_from(tolerance.as_nanos()).unwrap_or(u64::MAX), transactions }
    }

    /// Encodes the request as the argument of a [`RESTORE`]: a list of one object.
    #[must_use]
    pub fn to_value(&self) -> Value {
        json!([self])
    }

    /// Parses the argument of a [`RESTORE`]. `None` if it is malformed.
    #[must_use]
    pub fn from_value(value: &Value) -> Option<Self> {
        <[Self; 1]>::deserialize(value).ok().map(|[request]| request)
    }
}

/// The scans of a restored table. A row is `[key, value]`, and may have further elements.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents {
    /// The rows of the table.
    pub items: Vec<Value>,
    /// The rows of its global index, which covers every item. `None` if no index was scanned.
    pub index: Option<Vec<Value>>,
}

impl Contents {
    /// Contents with these rows.
    #[must_use]
    pub fn new(items: Vec<Value>, index: Option<Vec<Value>>) -> Self {
        Self { items, index }
    }

    /// Encodes the contents as the result of a [`RESTORE`]: a list of one object.
    #[must_use]
    pub fn to_value(&self) -> Value {
        json!([self])
    }

    /// Parses the result of a [`RESTORE`]. `None` if it is malformed, or a row lacks its key or value.
    #[must_use]
    pub fn from_value(value: &Value) -> Option<Self> {
        let [contents] = <[Self; 1]>::deserialize(value).ok()?;
        let is_well_formed =
            contents.items.iter().chain(contents.index.iter().flatten()).all(|row| row.get(1).is_some());
        is_well_formed.then_some(contents)
    }
}

pub(crate) fn is_contents(value: &Value) -> bool {
    Contents::from_value(value).is_some()
}
