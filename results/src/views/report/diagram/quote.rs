//! How the diagrams of ranges and elements cite operations.

use growler_checker::history::Operation;
use serde::Serialize;

use crate::files::contents::Contents;
use crate::text::visible::visible;
use crate::text::words::{clipped, seconds};

/// A link to an operation.
#[derive(Debug, Serialize)]
pub(super) struct Quote {
    index: u64,
    call: String,
    /// `by client 3 through n1 at 0.651 s`.
    by: String,
}

impl Quote {
    pub(super) fn at(contents: &Contents<'_>, index: u64) -> Option<Self> {
        contents.operation(index).map(Self::of)
    }

    pub(super) fn of(op: &Operation<'_>) -> Self {
        let who = if op.invocation.client.is_some() { "client" } else { "process" };
        let who = op.session().map_or_else(|| "a client".to_owned(), |number| format!("{who} {number}"));
        let node = op.node().map(|node| format!(" through {}", text(node))).unwrap_or_default();
        let when = if op.last_event_ns() > 0 {
            seconds(op.start_ns()).replace(' ', "\u{a0}")
        } else {
            format!("event {}", op.index)
        };
        Self { index: op.index, call: call(op), by: format!("by {who}{node} at {when}") }
    }
}

/// The name of the operation's API call, such as `GetItem`, or its `f` if the history names no API call.
pub(super) fn call(op: &Operation<'_>) -> String {
    op.api().map_or_else(|| text(op.f()), str::to_owned)
}

/// Names an operation as the subject of a sentence: its API call (`GetItem`), or else its `f` with an article (`a read`).
pub(super) fn caller(op: &Operation<'_>) -> String {
    let article = if op.f() == "add" { "an" } else { "a" };
    op.api().map_or_else(|| format!("{article} {}", call(op)), str::to_owned)
}

/// Shortens text from the history for display, and escapes its invisible characters.
pub(super) fn text(text: &str) -> String {
    visible(&clipped(text)).into_owned()
}
