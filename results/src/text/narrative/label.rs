//! The short label of an operation, which the terminal, the pictures and traces all show: `GetItem → 12`, `cas 17 if 12`.

use growler_checker::anomaly::{WRONG_TOTAL, admits};
use growler_checker::finding::Facts;
use growler_checker::finding::action::Action;
use growler_checker::history::{Operation, Outcome};
use growler_checker::verdict::Anomaly;
use serde_json::Value;

use super::{restored, returned, total};
use crate::text::words::{LABEL_CHARS_MAX, clip, clipped, unquoted};

/// The most characters of a whole label.
pub(crate) const CALL_CHARS_MAX: usize = 56;

/// What a label takes from the place where it is shown.
#[derive(Clone, Copy, Default)]
pub(crate) struct Label {
    /// Whether it names the operation's key.
    pub(crate) with_key: bool,
    /// Whether a read of a key returns the balances of a bank, rather than the attributes of an item.
    pub(crate) is_of_bank: bool,
}

/// Whether a finding is about a bank. A stored finding may have no facts.
pub(crate) fn is_of_bank(anomaly: &Anomaly, facts: &Facts) -> bool {
    matches!(facts, Facts::Bank(_)) || admits(WRONG_TOTAL, &anomaly.kind)
}

/// The label of an operation, without its key.
pub(crate) fn label(op: &Operation<'_>) -> String {
    Label::default().of(op)
}

impl Label {
    pub(crate) fn of(self, op: &Operation<'_>) -> String {
        let action = Action::of(op);
        let key = op.key().filter(|_| self.with_key).map(|key| format!(" {}", clipped(&key.to_string())));
        let key = key.unwrap_or_default();

        let text = match (self.arguments(op, &action), op.api()) {
            (Some(arguments), _) => format!("{}{key} {arguments}", call_name(op)),
            (None, Some(api)) => format!("{api}{key}: {}", function(op, &action)),
            (None, None) if key.is_empty() => function(op, &action),
            (None, None) => format!("{} on{key}", function(op, &action)),
        };
        clip(text.trim_end(), CALL_CHARS_MAX)
    }

    /// The text after the call's name, if that name says what the operation does: `→ 12`, `17 if 12`.
    fn arguments(self, op: &Operation<'_>, action: &Action<'_>) -> Option<String> {
        let is_named_delete = matches!(op.api(), None | Some("DeleteItem"));
        let stored = |new: &Value| if new.is_null() && is_named_delete { String::new() } else { brief(new) };
        Some(match *action {
            Action::ReadIndex | Action::PollLog(_) | Action::PollStream if op.api().is_some() => {
                String::new()
            }
            Action::Read | Action::ReadReplica => {
                returned(op).map(|value| format!("→ {}", self.found(op, value))).unwrap_or_default()
            }
            Action::Write(new) => stored(new),
            Action::Cas { required, new } => {
                let condition = if required.is_null() { "absent".to_owned() } else { brief(required) };
                format!("{} if {condition}", stored(new)).trim_start().to_owned()
            }
            Action::Transaction(all) => steps(all, op.outcome())?,
            _ => return None,
        })
    }

    /// What a read returned. Balances that are too long to show become their total.
    fn found(self, op: &Operation<'_>, value: &Value) -> String {
        let are_balances = self.is_of_bank || op.key().is_none();
        let total = total(value).filter(|_| are_balances && value.to_string().len() > LABEL_CHARS_MAX);
        total.map_or_else(|| brief(value), |total| format!("a total of {total}"))
    }
}

/// The name of the operation's API call, such as `GetItem`. Without one, its `f`, or `delete` for a write of null.
pub(crate) fn call_name(op: &Operation<'_>) -> String {
    let is_delete = Action::of(op).written().is_some_and(Value::is_null);
    clipped(op.api().unwrap_or(if is_delete { "delete" } else { op.f() }))
}

/// The operation's function with its argument or result: `add 34`, `dequeue → 4`.
fn function(op: &Operation<'_>, action: &Action<'_>) -> String {
    let f = clipped(op.f());
    let with = |value: &Value| if value.is_null() { f.clone() } else { format!("{f} {}", brief(value)) };
    let gave =
        |result: Option<&Value>| result.map(|value| format!(" → {}", brief(value))).unwrap_or_default();
    let value = returned(op).filter(|value| !value.is_null()).unwrap_or(op.argument());
    match action {
        Action::Custom(call) => with(call.argument) + &gave(call.result),
        Action::Request(request) => request.summary(),
        Action::Dequeue => format!("{f}{}", gave(returned(op))),
        Action::PollLog(from) => format!("poll from {from} → {}", offsets(op)),
        Action::PollStream => f,
        Action::ReadIndex => format!("read {}", op.via().unwrap_or("index")),
        Action::Restore(request) => {
            format!("restore {}", restored(request).unwrap_or_else(|| brief(request)))
        }
        Action::Transfer { amount, from, to } => {
            let [amount, from, to] = [amount, from, to].map(|field| clipped(&unquoted(field)));
            format!("move {amount}: {from} → {to}")
        }
        Action::Acquire(_) | Action::Release(_) if op.api().is_some() && value.is_number() => {
            format!("{f}, token {value}")
        }
        _ => with(value),
    }
}

/// Formats a transaction's steps: `r(1) = [4, 5], append(2, 7)`. `None` unless the value is a list of steps.
fn steps(value: &Value, outcome: Outcome) -> Option<String> {
    let mut steps = Vec::new();
    for step in value.as_array()? {
        let [function, key, value] = step.as_array()?.as_slice() else { return None };
        let key = unquoted(key);
        steps.push(match function.as_str()? {
            "r" | "read" if outcome != Outcome::Ok => format!("r({key})"),
            "r" | "read" => format!("r({key}) = {}", list_end(value)),
            write => format!("{write}({key}, {})", brief(value)),
        });
    }
    Some(steps.join(", "))
}

/// Formats only the last elements of a list, since appends change only its end.
fn list_end(value: &Value) -> String {
    const SHOWN: usize = 2;
    let Some(elements) = value.get("last").unwrap_or(value).as_array() else { return brief(value) };

    let length = value["length"].as_u64().unwrap_or(0).max(elements.len() as u64);
    let last: Vec<_> = elements[elements.len().saturating_sub(SHOWN)..].iter().map(brief).collect();
    let earlier = if length > last.len() as u64 { "…, " } else { "" };
    format!("[{earlier}{}]", last.join(", "))
}

/// Describes the offsets that a poll of a log returned: `4 records, 3 to 9`, a single offset, or `nothing`. `?` if the poll did
/// not succeed.
fn offsets(op: &Operation<'_>) -> String {
    match returned(op).and_then(Value::as_array).map(Vec::as_slice) {
        None => "?".to_owned(),
        Some([]) => "nothing".to_owned(),
        Some([only]) => brief(&only[0]),
        Some(records @ [first, .., last]) => {
            format!("{} records, {} to {}", records.len(), brief(&first[0]), brief(&last[0]))
        }
    }
}

/// A value as short text for a label. Null becomes `nothing`, a long list `12 elements`, and other long JSON is truncated.
pub(crate) fn brief(value: &Value) -> String {
    if value.is_null() {
        return "nothing".to_owned();
    }
    let text = value.to_string();
    match value {
        Value::Array(items) if text.chars().count() > LABEL_CHARS_MAX => format!("{} elements", items.len()),
        _ => clipped(&text),
    }
}
