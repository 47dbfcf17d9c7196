//! Formats an operation's request and response as the two short lines on its bar in the picture of a counterexample.

use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::finding::action::Action;
use growler_checker::history::{Event, Operation, Outcome};
use serde_json::Value;

use crate::text::narrative::label::{CALL_CHARS_MAX, Label, brief, call_name};
use crate::text::narrative::returned;
use crate::text::words::fitted;

/// The most characters shown of a value or a name.
const VALUE_CHARS_MAX: usize = 32;

pub(super) fn short(text: &str) -> String {
    fitted(text, VALUE_CHARS_MAX)
}

/// Formats a value as a label does, and escapes it.
pub(super) fn text(value: &Value) -> String {
    short(&brief(value))
}

/// The value that a write sets, whatever its outcome; null for a delete.
pub(super) fn written<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    Action::of(op).written()
}

/// The value that a conditional write expects to find; null if it requires the item to be absent.
pub(super) fn required<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    Action::of(op).required()
}

/// The register value that the operation observed: the result of a read, a returned old image, or the expected value of a
/// successful `cas`. `None` if it observed none.
pub(super) fn seen<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    match Action::of(op) {
        Action::Read => returned(op),
        action => op.observed().or_else(|| action.required().filter(|_| op.outcome() == Outcome::Ok)),
    }
}

/// The name of the operation's call, escaped.
pub(super) fn name(op: &Operation<'_>) -> String {
    short(&call_name(op))
}

/// The name of the operation's call, followed by the value that it writes unless that is null or absent: `PutItem 17`.
pub(super) fn request(op: &Operation<'_>) -> String {
    let value = written(op).filter(|value| !value.is_null());
    value.map_or_else(|| name(op), |value| format!("{} {}", name(op), text(value)))
}

/// What a conditional write requires: `value = 12`, `absent`.
pub(super) fn condition(required: &Value) -> String {
    if required.is_null() { "absent".to_owned() } else { format!("value = {}", text(required)) }
}

/// A bar's first line: the operation's label, escaped.
pub(super) fn title(op: &Operation<'_>, label: Label) -> String {
    fitted(&label.of(op), CALL_CHARS_MAX)
}

/// A bar's second line: whichever apply of the key (if `with_key`), the old image or the error, a
/// qualifier such as `eventual`, `final` or `short TTL`, and the node, joined by ` · `.
pub(super) fn detail(op: &Operation<'_>, with_key: bool) -> String {
    let key = op.key().filter(|_| with_key).map(|key| short(&key.to_string()));
    let response = match op.observed() {
        Some(found) if op.condition_failed() => Some(format!("rejected: found {}", text(found))),
        Some(old) => Some(format!("old: {}", text(old))),
        None => op.completion.and_then(Event::error_name).map(short),
    };
    let manner = match op.via() {
        Some("renewed") => Some("extends TTL"),
        Some("expires-soon") => Some("short TTL"),
        // On a final read, the `eventual` flag means only that the regions still had time to converge. The read itself
        // is strongly consistent.
        _ if op.f() == FINAL_READ => Some("final"),
        _ => op.is_eventual().then_some("eventual"),
    };
    [key, response, manner.map(str::to_owned), op.node().map(short)]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(" · ")
}
