//! For the index of a store's version metadata: classifies operations as reads, writes and deletes, independently of the model,
//! and into the kinds by which checks break down the rates that they report.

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

/// The kinds seen: `write`, and reads by consistency and access path (`eventual`, `strong`, `eventual query`, …).
#[derive(Debug, Default)]
pub(crate) struct OperationKinds<'h> {
    /// For each kind of read: whether it is eventually consistent, and its access path. In order of first use. The
    /// entry at position `n` is kind `n + 1`, because kind 0 is `write`.
    known: Vec<(bool, Option<&'h str>)>,
}

impl<'h> OperationKinds<'h> {
    /// The index of the `write` kind.
    const WRITE: u16 = 0;

    /// The index of an operation's kind, which is added if it is new. Anything but a read has the kind `WRITE`.
    pub(super) fn of(&mut self, operation: &Operation<'h>, act: Action) -> u16 {
        if act != Action::Read {
            return Self::WRITE;
        }
        let kind = (operation.is_eventual(), operation.via().filter(|&via| via != "get"));
        let at = self.known.iter().position(|&known| known == kind).unwrap_or_else(|| {
            self.known.push(kind);
            self.known.len() - 1
        });
        u16::try_from(at + 1).unwrap_or(u16::MAX)
    }

    pub(crate) fn name(&self, kind: usize) -> String {
        let Some(&(eventual, via)) = kind.checked_sub(1).and_then(|at| self.known.get(at)) else {
            return "write".to_owned();
        };
        let promise = if eventual { "eventual" } else { "strong" };
        via.map_or_else(|| promise.to_owned(), |via| format!("{promise} {via}"))
    }
}
