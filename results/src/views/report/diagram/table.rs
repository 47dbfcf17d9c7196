//! What the diagrams of a table's pages, stream and indexes share: finding operations, naming them, and folding rows.

use std::ops::Range;

use growler_checker::finding::Op;
use growler_checker::history::{Operation, Outcome};
use serde::Serialize;
use serde_json::Value;

use super::Subject;
use crate::text::words::{displayed, duration};

/// The most characters shown of a key or value.
const TEXT_CHARS_MAX: usize = 64;

/// A violation in words: a headline, what was expected, and what was observed.
#[derive(Debug, Serialize)]
pub(super) struct Summary {
    pub(super) headline: String,
    pub(super) expected: String,
    pub(super) observed: String,
}

#[derive(Debug, Serialize)]
pub(super) struct Link {
    index: u64,
    text: String,
}

impl Link {
    pub(super) fn new(operation: &Operation<'_>, text: String) -> Self {
        Self { index: operation.index, text }
    }

    /// A link that names the call and its client: `PutItem by client 4`.
    pub(super) fn to(operation: &Operation<'_>) -> Self {
        let client = operation.session().map(|client| format!(" by client {client}")).unwrap_or_default();
        Self::new(operation, format!("{}{client}", api(operation)))
    }
}

/// Looks up `op`, a finding's reference to an operation, in the history. `None` if `op` has no index or the history lacks
/// it.
pub(super) fn find<'a>(subject: Subject<'a>, op: Op) -> Option<&'a Operation<'a>> {
    subject.contents.operation(op.index()?)
}

/// The name of the operation's API call, or else of its function, shortened and escaped.
pub(super) fn api(operation: &Operation<'_>) -> String {
    text(operation.api().unwrap_or(operation.f()))
}

pub(super) fn is_write(operation: &Operation<'_>) -> bool {
    matches!(operation.f(), "write" | "cas")
}

/// The formatted time from the completion of `first` to the invocation of `second`. `None` unless `first` succeeded
/// before `second` began.
pub(super) fn delay(first: &Operation<'_>, second: &Operation<'_>) -> Option<String> {
    let precedes = first.outcome() == Outcome::Ok && first.ret? < second.call;
    let ns = second.start_ns().saturating_sub(first.end_ns()?);
    precedes.then(|| duration(ns))
}

/// Text from the history, shortened and escaped.
pub(super) fn text(text: &str) -> String {
    displayed(text, TEXT_CHARS_MAX)
}

/// A value as JSON, shortened and escaped. Null becomes `none`.
pub(super) fn json(value: &Value) -> String {
    if value.is_null() { "none".to_owned() } else { text(&value.to_string()) }
}

/// The elements of a list. Empty for any other value.
pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// A row that is shown, or a run of rows that are only counted.
#[derive(Debug)]
pub(super) enum Part {
    Shown(usize),
    Folded(Range<usize>),
}

/// Divides the row indexes `0..rows` into those that are shown and the runs of hidden ones between them.
pub(super) fn fold(rows: usize, is_shown: impl Fn(usize) -> bool) -> Vec<Part> {
    let mut parts = Vec::new();
    for at in 0..rows {
        match parts.last_mut() {
            _ if is_shown(at) => parts.push(Part::Shown(at)),
            Some(Part::Folded(run)) => run.end = at + 1,
            _ => parts.push(Part::Folded(at..at + 1)),
        }
    }
    parts
}
