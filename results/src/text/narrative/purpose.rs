//! Explains why a counterexample shows a context operation, one that is not part of the proof.
//!
//! A check cites such operations without a reason. One can often be inferred: the operation wrote what another cited
//! operation observed, or observed what another one wrote. Otherwise it is shown "for comparison".

use growler_checker::finding::action::Action;
use growler_checker::history::{Operation, Outcome};
use serde_json::Value;

use super::{returned, total};

/// Says in a few words why `op` is shown: its relation to the first related operation among `others`, such as
/// `wrote what 12 read`. Without one, it says that `op` is indeterminate, or is shown for comparison.
pub(super) fn of<'o, 'a: 'o>(op: &Operation<'a>, others: impl Iterator<Item = &'o Operation<'a>>) -> String {
    { others }.find_map(|other| relation(op, other)).unwrap_or_else(|| {
        match read_result(op).and_then(total) {
            Some(total) => format!("for comparison: a total of {total}"),
            None if op.outcome() == Outcome::Info => {
                "indeterminate: it may have been applied in between".to_owned()
            }
            None => "for comparison".to_owned(),
        }
    })
}

/// A phrase that relates `op` to `other`, named by its index: `op` wrote a value that `other` read, replaced, observed or
/// required, or it read what `other` wrote or also read. Otherwise `None`.
fn relation(op: &Operation<'_>, other: &Operation<'_>) -> Option<String> {
    let index = other.invocation.index;
    if let Some(value) = written(op) {
        let how = if read_result(other).is_some_and(|seen| shows(seen, value)) {
            "read"
        } else if other.observed() == Some(value) {
            if other.outcome() == Outcome::Ok { "replaced" } else { "observed" }
        } else if Action::of(other).required() == Some(value) {
            "required"
        } else {
            return None;
        };
        return Some(match (op.outcome(), value.is_null()) {
            (Outcome::Fail, _) => format!("it failed, and {index} {how} its value"),
            (_, true) => format!("left the absence that {index} {how}"),
            (_, false) => format!("wrote what {index} {how}"),
        });
    }
    let seen = read_result(op)?;
    if written(other).is_some_and(|value| shows(seen, value)) {
        return Some(format!("observed the result of {index}"));
    }
    (read_result(other) == Some(seen) && total(seen).is_none())
        .then(|| format!("observed the same value as {index}"))
}

/// The value that the operation wrote or tried to write. JSON null for a delete.
fn written<'a>(op: &Operation<'a>) -> Option<&'a Value> {
    match Action::of(op) {
        Action::Add(element) => Some(element),
        action => action.written(),
    }
}

/// The result of a successful read.
fn read_result<'a>(op: &Operation<'a>) -> Option<&'a Value> {
    returned(op).filter(|_| Action::of(op).is_read())
}

/// Whether a result is this value, or a list that contains it.
fn shows(seen: &Value, value: &Value) -> bool {
    seen == value || seen.as_array().is_some_and(|list| list.contains(value))
}

#[cfg(test)]
mod tests {
    use growler_checker::history::HistoryBuilder;
    use serde_json::json;

    use super::*;
    use growler_checker::history::pair;

    /// The purpose of a history's first operation, given the others.
    fn first(history: HistoryBuilder) -> String {
        let events = history.events();
        let operations = pair(&events).unwrap();
        of(&operations[0], operations[1..].iter())
    }

    #[test]
    fn the_purpose_is_its_relation_to_the_proof() {
        let new = HistoryBuilder::new;
        let read = |history: HistoryBuilder, value: Value| history.invoke(1, "read", ()).ok(1, value);
        assert_eq!(first(read(new().write(0, 1), json!(1))), "wrote what 2 read");
        assert_eq!(first(read(new().write(0, 1), json!([3, 1]))), "wrote what 2 read");
        assert_eq!(first(read(new().write(0, ()), Value::Null)), "left the absence that 2 read");
        assert_eq!(
            first(read(new().invoke(0, "write", 1).fail(0), json!(1))),
            "it failed, and 2 read its value"
        );
        assert_eq!(first(new().write(0, 1).invoke(1, "cas", json!([1, 2])).info(1)), "wrote what 2 required");
        assert_eq!(first(read(new(), json!(5)).write(0, 5)), "observed the result of 2");
        assert_eq!(first(read(read(new(), json!(5)), json!(5))), "observed the same value as 2");
        assert_eq!(first(read(read(new(), json!(5)), json!(6))), "for comparison");
        let [right, wrong] = [json!({"a": 3, "b": 7}), json!({"a": 3, "b": 6})];
        assert_eq!(first(read(read(new(), right), wrong)), "for comparison: a total of 10");
    }

    #[test]
    fn an_indeterminate_write_may_have_come_in_between() {
        let history = HistoryBuilder::new().invoke(0, "write", 4).info(0).write(1, 5);
        assert_eq!(first(history), "indeterminate: it may have been applied in between");
    }
}
