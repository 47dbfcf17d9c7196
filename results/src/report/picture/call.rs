//! Formats an operation's request and response as the two short lines on its bar in the picture of a counterexample.

use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::history::{Event, Operation, Outcome, is_transaction};
use serde_json::Value;

use crate::narrative::{label, returned};
use crate::text::visible::visible;
use crate::text::words::fitted;

/// The most characters shown of a value or a name.
const VALUE_CHARS_MAX: usize = 32;

/// The most steps of a transaction that are spelled out.
const STEPS_MAX: usize = 2;

pub(super) fn short(text: &str) -> String {
    fitted(text, VALUE_CHARS_MAX)
}

/// Formats a value, shortened to fit a bar. Null becomes `nothing`, an object becomes `{name:value …}`, and a list of
/// more than four elements shows only its last element and its length.
pub(super) fn text(value: &Value) -> String {
    match value {
        Value::Null => "nothing".to_owned(),
        Value::Array(items) if items.len() > 4 => {
            format!("[…, {}] ({} elements)", short(&items[items.len() - 1].to_string()), items.len())
        }
        Value::Object(members) => {
            let members = members.iter().take(VALUE_CHARS_MAX).map(|(name, value)| format!("{name}:{value}"));
            short(&format!("{{{}}}", members.collect::<Vec<_>>().join(" ")))
        }
        _ => short(&value.to_string()),
    }
}

/// The value that a `write` or `cas` sets, whatever its outcome; null for a delete. `None` for any other operation.
pub(super) fn written<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    match op.f() {
        "write" => Some(op.argument()),
        "cas" => op.argument().get(1),
        _ => None,
    }
}

/// The value that a `cas` expects to find; null if it requires the item to be absent. `None` for any other operation.
pub(super) fn required<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    op.argument().get(0).filter(|_| op.f() == "cas")
}

/// The register value that the operation observed: the result of a read, a returned old image, or the expected value of a
/// successful `cas`. `None` if it observed none.
pub(super) fn seen<'h>(op: &Operation<'h>) -> Option<&'h Value> {
    if matches!(op.f(), "read" | FINAL_READ) {
        return returned(op);
    }
    op.observed().or_else(|| required(op).filter(|_| op.outcome() == Outcome::Ok))
}

/// The name of the operation's API call, such as `GetItem`. Without one, its `f`, or `delete` for a write of null.
pub(super) fn name(op: &Operation<'_>) -> String {
    let is_delete = op.f() == "write" && op.argument().is_null();
    short(op.api().unwrap_or(if is_delete { "delete" } else { op.f() }))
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

/// The operation's result if it succeeded with one that is not null, and otherwise its argument.
fn payload<'h>(op: &Operation<'h>) -> &'h Value {
    returned(op).filter(|value| !value.is_null()).unwrap_or_else(|| op.argument())
}

/// A bar's first line: `GetItem → 12`, `UpdateItem 17 if value = 12`.
pub(super) fn title(op: &Operation<'_>) -> String {
    let value = payload(op);
    let is_register = |value: &Value| !value.is_object() || op.key().is_some();
    match (op.f(), required(op)) {
        (_, Some(required)) => format!("{} if {}", request(op), condition(required)),
        ("write", _) => request(op),
        ("read" | FINAL_READ | "dequeue" | "get", _) if is_register(value) => {
            returned(op).map_or_else(|| name(op), |value| format!("{} → {}", name(op), text(value)))
        }
        (f @ ("acquire" | "release"), _) if op.api().is_some() && !value.is_null() => {
            format!("{}: {f}, token {}", name(op), text(value))
        }
        _ if is_transaction(value) => name(op),
        _ => {
            let label = label(op);
            op.api().map_or_else(|| visible(&label).into_owned(), |api| format!("{api}: {}", visible(&label)))
        }
    }
}

fn steps(transaction: &Value) -> String {
    let steps = transaction.as_array().map_or(&[][..], Vec::as_slice);
    let step = |step: &Value| {
        let key = step[1].as_str().map_or_else(|| text(&step[1]), short);
        let sign = match step[0].as_str() {
            Some("r" | "read") => "→",
            Some("append") => "+=",
            _ => ":=",
        };
        match step[2].get("last").unwrap_or(&step[2]).as_array().map(Vec::as_slice) {
            Some([_, .., last]) => format!("{key} {sign} […, {}]", text(last)),
            _ => format!("{key} {sign} {}", text(&step[2])),
        }
    };
    let mut words: Vec<String> = steps.iter().take(STEPS_MAX).map(step).collect();
    words.extend((steps.len() > STEPS_MAX).then(|| format!("{} more", steps.len() - STEPS_MAX)));
    words.join(", ")
}

/// A bar's second line: whichever apply of the key (if `with_key`), a transaction's steps, the old image or the error, a
/// qualifier such as `eventual`, `final` or `short TTL`, and the node, joined by ` · `.
pub(super) fn detail(op: &Operation<'_>, with_key: bool) -> String {
    let key = op.key().filter(|_| with_key).map(|key| short(&key.to_string()));
    let steps = Some(payload(op)).filter(|value| is_transaction(value)).map(steps);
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
    [key, steps, response, manner.map(str::to_owned), op.node().map(short)]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(" · ")
}
