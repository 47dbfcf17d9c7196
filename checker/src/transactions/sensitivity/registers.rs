//! Measures the isolation check's sensitivity on registers: how many *mutations* (faults injected into copies of the history)
//! it detects. A *site* is a point in the history at which a mutation can be applied. In the table, a *check* is a read whose
//! expected value is a condition of its transaction, and an *update* reads a register and then writes it.
//!
//! | kind | mutation | sites |
//! |---|---|---|
//! | `stale-read` | a read returns the previous value | each read whose previous value is known |
//! | `fractured-read` | a read shows only one of a transaction's writes | each read of two registers with the same writer |
//! | `lost-update` | a transaction overwrites an outdated value | each update whose previous value is known |
//! | `check-ignored` | a transaction commits though a checked register changed | each check whose previous value is known |
//! | `long-fork` | a read sees two writes in the opposite order | each read that sees just one of two write-once registers |
//!
//! A value's predecessor is what its writer read. The only write to a register replaced null.

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::super::Isolation;
use super::{CHECK_IGNORED, LONG_FORK, is_amid, is_read, keep, steps, value_read};
use crate::anomaly::{FRACTURED_READ, LOST_UPDATE, STALE_READ};
use crate::history::{Event, Operation, Outcome};
use crate::linearizability::mutants::{Candidates, copied};
use crate::sensitivity::{Sensitivity, SensitivityPlan};

static NOTHING: Value = Value::Null;

/// One mutation: the transaction with index `at` reads wrong values.
#[derive(Debug, Clone)]
struct Fault<'h> {
    at: usize,
    /// Registers, and the wrong values returned for them.
    wrong_values: Vec<(&'h Value, &'h Value)>,
    /// The registers in whose history it may show.
    concerned: Vec<&'h Value>,
}

/// The writer of a value, and the value that it replaced, if known.
#[derive(Debug, Clone, Copy)]
struct Written<'h> {
    by: usize,
    before: Option<&'h Value>,
}

/// An index of the history by register.
#[derive(Debug, Default)]
struct Registers<'h> {
    written: FxHashMap<(&'h Value, &'h Value), Written<'h>>,
    /// The only value written to a register. `None` if it was written more than once.
    only: FxHashMap<&'h Value, Option<&'h Value>>,
    /// The transactions that access each register.
    users: FxHashMap<&'h Value, Vec<usize>>,
}

impl<'h> Registers<'h> {
    fn new(operations: &[Operation<'h>]) -> Self {
        let mut found = Self::default();
        for (by, operation) in operations.iter().enumerate() {
            let mut seen: Vec<(&Value, &Value)> = Vec::new();
            for (act, key, value) in steps(operation) {
                let users = found.users.entry(key).or_default();
                if users.last() != Some(&by) {
                    users.push(by);
                }
                if is_read(act) {
                    seen.push((key, value));
                    continue;
                }
                found.only.entry(key).and_modify(|only| *only = None).or_insert(Some(value));
                let before = seen.iter().find(|(of, _)| *of == key).map(|(_, seen)| *seen);
                let before = before.filter(|_| operation.outcome() == Outcome::Ok);
                found.written.insert((key, value), Written { by, before });
            }
        }
        for (key, value) in found.only.iter().filter_map(|(key, only)| Some((*key, (*only)?))) {
            if let Some(written) = found.written.get_mut(&(key, value)) {
                written.before = Some(&NOTHING);
            }
        }
        found
    }

    /// The value that `value` replaced in a register, and the transaction that wrote `value`. `None` if the replaced
    /// value is unknown, or if `reader` itself is the writer.
    fn before(&self, key: &'h Value, value: &'h Value, reader: usize) -> Option<(&'h Value, usize)> {
        let written = self.written.get(&(key, value)).filter(|written| written.by != reader)?;
        Some((written.before?, written.by))
    }

    /// Adds to `candidates` the mutations that can be applied to the reads of the transaction with index `at`.
    fn add_candidates(
        &self,
        operations: &[Operation<'h>],
        at: usize,
        candidates: &mut Candidates<Fault<'h>>,
    ) {
        let operation = &operations[at];
        let all: Vec<_> = steps(operation).collect();
        let written: Vec<&Value> =
            all.iter().filter(|(act, ..)| !is_read(act)).map(|(_, key, _)| *key).collect();
        let reads: Vec<_> =
            all.iter().filter(|(act, ..)| is_read(act)).map(|(_, key, seen)| (*key, *seen)).collect();
        // The reads whose previous value is known: the key, the value read, the previous value, and the writer that was
        // read.
        let known_reads: Vec<_> = reads
            .iter()
            .filter_map(|&(key, seen)| self.before(key, seen, at).map(|(before, by)| (key, seen, before, by)))
            .collect();
        for &(key, _, before, by) in &known_reads {
            let (kind, concerned) = match written.as_slice() {
                [] => (STALE_READ, vec![key]),
                all if all.contains(&key) => (LOST_UPDATE, vec![key]),
                all => (CHECK_IGNORED, all.iter().copied().chain([key]).collect()),
            };
            let amid_writes = is_amid(&operations[by], operation);
            candidates.add(kind, amid_writes, Fault { at, wrong_values: vec![(key, before)], concerned });
        }
        let [(key, seen, before, by), ..] = known_reads.as_slice() else { return };
        if !written.is_empty() {
            return;
        }
        if let Some((other, ..)) =
            known_reads[1..].iter().find(|(other, .., writer)| other != key && writer == by)
        {
            let fault = Fault { at, wrong_values: vec![(key, before)], concerned: vec![key, other] };
            candidates.add(FRACTURED_READ, false, fault);
        }
        let missed = |(other, seen): &(&'h Value, &'h Value)| {
            let only = self.only.get(other).copied().flatten();
            only.filter(|_| seen.is_null()).map(|value| (*other, value))
        };
        let is_only = self.only.get(key).copied().flatten() == Some(*seen);
        if let Some((other, value)) = reads.iter().find_map(missed).filter(|_| is_only) {
            let fault = Fault {
                at,
                wrong_values: vec![(key, &NOTHING), (other, value)],
                concerned: vec![key, other],
            };
            // One write was concurrent with the read. Otherwise only one order could be observed.
            candidates.add(LONG_FORK, true, fault);
        }
    }

    /// The mutant for `fault`: the events of the transactions on the affected registers, reduced to their steps on those
    /// registers, with the wrong values put into the faulty transaction's reads.
    fn copy(&self, operations: &[Operation<'h>], fault: &Fault<'h>) -> Vec<Event> {
        let users = fault.concerned.iter().filter_map(|key| self.users.get(*key));
        let mut concerned: Vec<usize> = users.flatten().copied().collect();
        concerned.sort_unstable();
        concerned.dedup();
        let wrong = operations[fault.at].index;
        let concerned = concerned.iter().map(|&at| &operations[at]);
        let mut events = copied(concerned, |operation, completion| {
            let steps = completion.value.as_array_mut().into_iter().flatten();
            for step in steps.filter(|_| operation.index == wrong) {
                let replacement = fault.wrong_values.iter().find(|(key, _)| step[1] == **key);
                if let Some(((_, wrong_value), seen)) = replacement.zip(value_read(step)) {
                    *seen = (*wrong_value).clone();
                }
            }
        });
        keep(&mut events, wrong, |list| fault.concerned.contains(&list));
        events
    }
}

/// Measures how many of a sample of the mutations `check` detects. The history must have passed the check.
pub(super) fn measure(
    check: &Isolation,
    operations: &[Operation<'_>],
    plan: &SensitivityPlan<'_>,
) -> Option<Sensitivity> {
    let registers = Registers::new(operations);
    let mut candidates = Candidates::new();
    for (at, operation) in operations.iter().enumerate() {
        if operation.outcome() == Outcome::Ok && !operation.is_eventual() {
            registers.add_candidates(operations, at, &mut candidates);
        }
    }
    candidates.measure(check, plan, |fault| registers.copy(operations, fault))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::super::{Objects, find};
    use super::*;
    use crate::history::{History, HistoryBuilder};
    use crate::verdict::Check;

    fn measured(history: HistoryBuilder) -> Vec<(String, u64, u64)> {
        let events = history.events();
        let history = History::new(&events).unwrap();
        let check = Isolation::new(Objects::Registers, find("dynamodb-region").unwrap());
        let measured = check.sensitivity(&history, &SensitivityPlan::new(1)).unwrap();
        measured.kinds.into_iter().map(|(kind, tally)| (kind, tally.injected, tally.refuted)).collect()
    }

    fn txn(history: HistoryBuilder, client: u64, steps: Value) -> HistoryBuilder {
        history.invoke(client, "txn", steps.clone()).ok(client, steps)
    }

    #[test]
    fn what_others_wrote_and_read_shows_what_would_have_been_wrong() {
        let history = txn(
            HistoryBuilder::new(),
            0,
            json!([["r", "x", null], ["w", "x", 1], ["r", "y", null], ["w", "y", 2]]),
        );
        let history = txn(history, 1, json!([["r", "x", 1], ["r", "y", 2]]));
        let history = txn(history, 1, json!([["r", "x", 1], ["w", "x", 3]]));
        let history = txn(history, 1, json!([["r", "y", 2], ["r", "x", 3], ["w", "x", 4]]));
        let expected =
            [("check-ignored", 1, 1), ("fractured-read", 1, 1), ("lost-update", 2, 2), ("stale-read", 2, 2)];
        assert_eq!(
            measured(history),
            expected.map(|(kind, candidates, found)| (kind.to_owned(), candidates, found))
        );
    }

    #[test]
    fn two_who_see_the_same_order_would_have_shown_a_fork() {
        // Both writes are open while two clients read.
        let (x, y) = (json!([["w", "x", 1]]), json!([["w", "y", 2]]));
        let seen = json!([["r", "x", 1], ["r", "y", null]]);
        let history = HistoryBuilder::new().invoke(0, "txn", x.clone()).invoke(1, "txn", y.clone());
        let history = txn(txn(history, 2, seen.clone()), 3, seen).ok(0, x).ok(1, y);
        let found = measured(history);
        assert!(found.contains(&("long-fork-amid-writes".to_owned(), 2, 2)), "{found:?}");
    }
}
