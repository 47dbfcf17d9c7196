//! Classifies operations as reads, writes and deletes, independently of the model.

use serde_json::Value;

use crate::history::Operation;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Action {
    /// `read`.
    Read,
    /// `write` or `cas` of a non-null value, `add`, `remove`.
    Write,
    /// `write` or `cas` of null.
    Delete,
    /// Anything else, `replica-read` among them.
    Other,
}

impl Action {
    pub(crate) fn of(operation: &Operation<'_>) -> Self {
        let written = match operation.f() {
            "read" => return Self::Read,
            "write" => operation.argument(),
            "cas" => operation.argument().get(1).unwrap_or(&Value::Null),
            "add" | "remove" => return Self::Write,
            _ => return Self::Other,
        };
        if written.is_null() { Self::Delete } else { Self::Write }
    }

    /// Whether it creates a version.
    pub(crate) fn writes(self) -> bool {
        matches!(self, Self::Write | Self::Delete)
    }
}
