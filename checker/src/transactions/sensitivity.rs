//! The sensitivity of the isolation check. [`registers`] has the mutations for registers. Those for lists are:
//!
//! | kind | mutation | sites |
//! |---|---|---|
//! | `lost-write` | no read invoked after an acknowledged append returns it | each acknowledged append |
//! | `duplicate-element` | an append is applied twice, as if its token were ignored | each acknowledged append |
//! | `incompatible-order` | a read swaps the last two elements | each read of two or more elements |
//! | `check-ignored` | a transaction commits although a list that it only checks has grown | each acknowledged check |
//! | `fractured-read` | a read shows only one of a transaction's appends | each read of two lists with one last writer |
//!
//! Each mutant contains only the affected lists. A cycle there is also a cycle in the whole history.
//!
//! A *mutation*, or fault, is an error injected into a copy of the history (the *mutant*), to test whether the isolation
//! check detects it. A *site* is a point in the history at which a mutation can be applied. In the table, a *check* is a read
//! whose expected value is a condition of its transaction.

mod registers;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::Isolation;
use super::observations::step::{LAST, LENGTH, Objects, elements};
use crate::anomaly::{DUPLICATE_ELEMENT, FRACTURED_READ, INCOMPATIBLE_ORDER, LOST_WRITE};
use crate::history::{Event, History, Operation, Outcome};
use crate::linearizability::mutants::{Candidates, copied};
use crate::sensitivity::{CHECK_IGNORED, LONG_FORK, Sensitivity, SensitivityPlan};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Validity};

#[derive(Debug, Clone, Copy)]
struct Fault<'h> {
    kind: &'static str,
    /// The index of the faulty transaction.
    at: usize,
    /// The list in which it shows.
    list: &'h Value,
    element: &'h Value,
    /// Another list of the same transaction, or `list` again.
    other: &'h Value,
}

/// Measures the sensitivity of `check`: how many of a sample of the mutations of `history` it detects, by kind. Handles lists
/// and registers. `None` unless the history passes the check.
pub(crate) fn measure(
    check: &Isolation,
    history: &History<'_>,
    plan: &SensitivityPlan<'_>,
) -> Option<Sensitivity> {
    if check.check(history, &Budget::default(), &Interim::default()).valid != Validity::Valid {
        return None;
    }
    let operations = history.operations();
    if check.objects == Objects::Registers {
        return registers::measure(check, operations, plan);
    }
    let mut of_list: FxHashMap<&Value, Vec<usize>> = FxHashMap::default();
    let mut appended: FxHashMap<(&Value, &Value), usize> = FxHashMap::default();
    for (at, operation) in operations.iter().enumerate() {
        for (act, list, value) in steps(operation) {
            let all = of_list.entry(list).or_default();
            if all.last() != Some(&at) {
                all.push(at);
            }
            if act == "append" {
                appended.insert((list, value), at);
            }
        }
    }
    let mut candidates = Candidates::new();
    for (at, operation) in operations.iter().enumerate() {
        if operation.outcome() != Outcome::Ok || operation.is_eventual() {
            continue;
        }
        for (_, list, element) in steps(operation).filter(|(act, ..)| *act == "append") {
            for kind in [LOST_WRITE, DUPLICATE_ELEMENT] {
                candidates.add(kind, false, Fault { kind, at, list, element, other: list });
            }
        }
        let asked = elements(operation.argument());
        for (step, (_, list, seen)) in steps(operation).enumerate().filter(|(_, (act, ..))| is_read(act)) {
            let is_check = asked.get(step).is_some_and(|asked| !asked[2].is_null());
            let changed = asked.iter().find(|asked| asked[0] == "append").map(|asked| &asked[1]);
            match (elements(seen), changed) {
                ([.., element], Some(other)) if is_check => {
                    let by = appended.get(&(list, element)).map(|&by| &operations[by]);
                    let amid_writes = by.is_none_or(|by| is_amid(by, operation));
                    candidates.add(
                        CHECK_IGNORED,
                        amid_writes,
                        Fault { kind: CHECK_IGNORED, at, list, element, other },
                    );
                }
                ([.., _, element], _) if !is_check => {
                    let fault = Fault { kind: INCOMPATIBLE_ORDER, at, list, element, other: list };
                    candidates.add(INCOMPATIBLE_ORDER, false, fault);
                }
                _ => {}
            }
        }
        if let Some((list, element, other)) = torn(operation, &appended) {
            candidates.add(FRACTURED_READ, false, Fault { kind: FRACTURED_READ, at, list, element, other });
        }
    }
    candidates.measure(check, plan, |fault| copy(operations, &of_list, fault))
}

fn is_read(act: &str) -> bool {
    matches!(act, "r" | "read")
}

/// The value in a step that reads. `None` for a write, and for a read of the short form `["r", key]`.
fn value_read(step: &mut Value) -> Option<&mut Value> {
    if step[0].as_str().is_some_and(is_read) { step.get_mut(2) } else { None }
}

/// Whether a write may still have been in progress when another transaction began.
fn is_amid(write: &Operation<'_>, other: &Operation<'_>) -> bool {
    write.outcome() != Outcome::Ok || write.ret.is_none_or(|ret| ret > other.call)
}

/// The steps of a transaction: from its response if it has one, or else from its invocation.
fn steps<'h>(operation: &Operation<'h>) -> impl Iterator<Item = (&'h str, &'h Value, &'h Value)> {
    let answer = operation.result().filter(|answer| operation.outcome() == Outcome::Ok && !answer.is_null());
    let steps = elements(answer.unwrap_or_else(|| operation.argument()));
    steps.iter().filter_map(|step| match elements(step) {
        [act, list, value] => Some((act.as_str()?, list, value)),
        _ => None,
    })
}

/// The site of a fractured read in the transaction `read`: the last list that it read whose last element has a known writer,
/// that element, and another list that it read whose last element has the same writer. `appended` maps a list and an element to
/// that writer.
fn torn<'h>(
    read: &Operation<'h>,
    appended: &FxHashMap<(&Value, &Value), usize>,
) -> Option<(&'h Value, &'h Value, &'h Value)> {
    let last = |(act, list, value): (&str, &'h Value, &'h Value)| {
        let element = elements(value).last().filter(|_| is_read(act))?;
        Some((list, element, *appended.get(&(list, element))?))
    };
    let ends: Vec<_> = steps(read).filter_map(last).collect();
    let (list, element, by) = *ends.last()?;
    let (other, ..) = ends.iter().find(|(other, _, writer)| *other != list && *writer == by)?;
    Some((list, element, other))
}

/// The mutant for `fault`: the events of the transactions on the affected lists, reduced to their steps on those lists, with
/// the fault injected. `of_list` has the indexes of the operations that access each list.
fn copy(
    operations: &[Operation<'_>],
    of_list: &FxHashMap<&Value, Vec<usize>>,
    fault: &Fault<'_>,
) -> Vec<Event> {
    let mut concerned: Vec<usize> =
        [fault.list, fault.other].iter().filter_map(|list| of_list.get(*list)).flatten().copied().collect();
    concerned.sort_unstable();
    concerned.dedup();
    let wrong = &operations[fault.at];
    let mut events = copied(concerned.iter().map(|&at| &operations[at]), |operation, completion| {
        let is_wrong = if [LOST_WRITE, DUPLICATE_ELEMENT].contains(&fault.kind) {
            wrong.ret.is_some_and(|ret| operation.call > ret)
        } else {
            operation.index == wrong.index
        };
        let asked = elements(&operation.invocation.value);
        let steps = completion.value.as_array_mut().into_iter().flatten().enumerate();
        // Only `check-ignored` mutates conditions. The other kinds mutate plain reads.
        let is_answer = |at: usize| asked.get(at).is_none_or(|asked| asked[2].is_null());
        let steps = steps.filter(|(at, _)| is_answer(*at) != (fault.kind == CHECK_IGNORED));
        let of_faulty_list = steps.map(|(_, step)| step).filter(|step| is_wrong && step[1] == *fault.list);
        for seen in of_faulty_list.filter_map(value_read) {
            break_list(seen, fault);
        }
    });
    keep(&mut events, wrong.index, |list| list == fault.list || list == fault.other);
    events
}

/// Keeps only the steps whose key `is_kept` accepts. Clears the expected values of the reads in the event with index `wrong`,
/// the faulty transaction's invocation.
fn keep(events: &mut [Event], wrong: u64, is_kept: impl Fn(&Value) -> bool) {
    for event in events {
        let Some(steps) = event.value.as_array_mut() else { continue };
        steps.retain(|step| is_kept(&step[1]));
        if event.index == wrong {
            steps.iter_mut().filter_map(value_read).for_each(|expected| *expected = Value::Null);
        }
    }
}

/// Mutates `seen`, a list that a read returned, according to the fault's kind: duplicates the fault's element
/// (`duplicate-element`), swaps it with its predecessor (`incompatible-order`), or else removes it.
fn break_list(seen: &mut Value, fault: &Fault<'_>) {
    // An abbreviated list changes its length even if the element is among those omitted.
    if let Some(length) = seen.get(LENGTH).and_then(Value::as_u64) {
        seen[LENGTH] = match fault.kind {
            INCOMPATIBLE_ORDER => length,
            DUPLICATE_ELEMENT => length + 1,
            _ => length.saturating_sub(1),
        }
        .into();
    }
    let shown = if seen.is_object() { &mut seen[LAST] } else { seen };
    let Some(list) = shown.as_array_mut() else { return };
    let Some(index) = list.iter().position(|element| element == fault.element) else { return };
    match fault.kind {
        INCOMPATIBLE_ORDER => list.swap(index, index.saturating_sub(1)),
        DUPLICATE_ELEMENT => list.insert(index, fault.element.clone()),
        _ => drop(list.remove(index)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::find;
    use super::*;
    use crate::history::HistoryBuilder;

    #[test]
    fn a_later_read_detects_mutations_however_it_is_spelled() {
        let cases = [
            ("r", json!([["append", "x", 1], ["append", "y", 2]])),
            ("r", json!([["r", "x"], ["append", "x", 1], ["append", "y", 2]])),
            ("read", json!([["read", "x"], ["append", "x", 1], ["append", "y", 2]])),
        ];
        for (act, first) in cases {
            let events = HistoryBuilder::new()
                .invoke(0, "txn", first.clone())
                .ok(0, first.clone())
                .invoke(1, "txn", json!([[act, "x", null], [act, "y", null]]))
                .ok(1, json!([[act, "x", [1]], [act, "y", [2]]]))
                .invoke(0, "txn", json!([["append", "x", 3]]))
                .ok(0, json!([["append", "x", 3]]))
                .events();
            let history = History::new(&events).unwrap();
            let check = Isolation::new(Objects::Lists, find("dynamodb-region").unwrap());
            let measured = check.sensitivity(&history, &SensitivityPlan::new(1)).unwrap();
            let of = |kind: &str| (measured.kinds[kind].injected, measured.kinds[kind].refuted);
            assert_eq!(
                (of("lost-write"), of("duplicate-element"), of("fractured-read")),
                ((3, 2), (3, 2), (1, 1)),
                "{first}"
            );
        }
    }
}
