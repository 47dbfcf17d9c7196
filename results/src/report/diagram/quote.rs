//! How the diagrams of ranges and elements cite operations, and what they need to know about the history.

use growler_checker::history::{Operation, Outcome};
use serde::Serialize;
use serde_json::Value;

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
    pub(super) fn of(op: &Operation<'_>) -> Self {
        let who = if op.invocation.client.is_some() { "client" } else { "process" };
        let who = op.session().map_or_else(|| "a client".to_owned(), |number| format!("{who} {number}"));
        let node = op.node().map(|node| format!(" through {}", text(node))).unwrap_or_default();
        let when = if op.end_ns().unwrap_or(op.start_ns()) > 0 {
            seconds(op.start_ns()).replace(' ', "\u{a0}")
        } else {
            format!("event {}", op.index)
        };
        Self { index: op.index, call: call(op), by: format!("by {who}{node} at {when}") }
    }
}

/// The API call, or the function where the history names none.
pub(super) fn call(op: &Operation<'_>) -> String {
    op.api().map_or_else(|| text(op.f()), str::to_owned)
}

/// The same as the subject of a sentence: `GetItem`, or `a read`.
pub(super) fn caller(op: &Operation<'_>) -> String {
    let article = if op.f() == "add" { "an" } else { "a" };
    op.api().map_or_else(|| format!("{article} {}", call(op)), str::to_owned)
}

/// Text from the history, shortened and escaped.
pub(super) fn text(text: &str) -> String {
    visible(&clipped(text)).into_owned()
}

/// Whether `first` was acknowledged before `second` was invoked.
pub(super) fn precedes(first: &Operation<'_>, second: &Operation<'_>) -> bool {
    first.outcome() == Outcome::Ok && first.ret.is_some_and(|ret| ret < second.call)
}

/// Whether `write` may have taken effect before `read` completed.
pub(super) fn may_affect(write: &Operation<'_>, read: &Operation<'_>) -> bool {
    write.outcome() != Outcome::Fail && read.ret.is_none_or(|ret| write.call < ret)
}

/// Whether counters start at 0 and sets empty.
pub(super) fn starts_empty(contents: &Contents<'_>) -> bool {
    contents.results.iter().all(|results| results.initial.is_none())
}

/// The model that was checked. If that is not recorded, the first operation of a distinctive shape decides.
pub(super) fn model<'c>(contents: &'c Contents<'_>) -> Option<&'c str> {
    if let Some(results) = contents.results.as_ref().filter(|results| !results.model.is_empty()) {
        return Some(&results.model);
    }
    if let Some(test) = contents.test.as_ref().filter(|test| !test.model.is_empty()) {
        return Some(&test.model);
    }
    if !contents.operations.iter().any(|op| op.f() == "add") {
        return contents.operations.iter().any(|op| op.f() == "transfer").then_some("bank");
    }
    contents.operations.iter().filter(|op| op.outcome() == Outcome::Ok).find_map(|op| {
        match if op.f() == "add" { op.observed()? } else { op.result()? } {
            _ if op.f() == "remove" => Some("set"),
            Value::Number(_) => Some("counter"),
            Value::Array(_) => Some("set"),
            _ => None,
        }
    })
}
