//! Extracts the transactions that are needed to verify and diagnose some findings.
//!
//! The verifier and the diagnosis unpack every transaction that they look at, which takes several times the memory of
//! the check. But they need only the keys of the transactions that a finding cites. They must also know whether an
//! indeterminate transaction on such a key committed, which its other keys may show. So they get just the transactions
//! on these keys.
//!
//! Those transactions may also read keys whose writes are left out, so the part must not be checked as a history.

use rustc_hash::FxHashSet;

use crate::anomaly::Anomaly;
use crate::finding::Finding;
use crate::history::key_groups::{KeyGroups, connected_keys, has_keys_in_steps};
use crate::history::{Event, History, Operation, Outcome, has_usable_indexes};
use crate::transactions::CHECK;

/// The events needed for these findings, which must all come from one check. `None` if the caller should use the whole
/// history: the check is not `isolation`, some keys are unknown, or over half of the operations are needed.
pub(super) fn showing(findings: &[Finding], history: &History<'_>) -> Option<Vec<Event>> {
    let operations = history.operations();
    if findings.first()?.check != CHECK || !operations.iter().all(|op| has_keys_in_steps(op.invocation)) {
        return None;
    }

    // Group the keys that share an indeterminate transaction, since any of them may show that it committed.
    let mut groups = KeyGroups::default();
    for indeterminate in operations.iter().filter(|operation| operation.outcome() == Outcome::Info) {
        groups.add(indeterminate);
    }

    let mut wanted = FxHashSet::default();
    for index in findings.iter().flat_map(|finding| cited(&finding.anomaly)) {
        let position = operations.binary_search_by_key(&index, |operation| operation.index).ok()?;
        connected_keys(&operations[position], &mut |key| _ = wanted.insert(groups.group_of(key))).ok()?;
    }

    let mut part = Vec::new();
    for operation in operations {
        let mut is_wanted = false;
        connected_keys(operation, &mut |key| is_wanted |= wanted.contains(&groups.group_of(key))).ok()?;
        part.extend(is_wanted.then_some(operation));
    }

    // A copy of most of the history would only add to its memory.
    (2 * part.len() <= operations.len()).then(|| events_of(&part, history.events()))
}

fn cited(anomaly: &Anomaly) -> impl Iterator<Item = u64> {
    let edges =
        anomaly.dependencies.iter().flat_map(|edge| [Some(edge.before), Some(edge.after), edge.witness]);
    let dropped = anomaly.dropped.iter().map(|dropped| dropped.op);

    anomaly.ops.iter().chain(&anomaly.context).copied().chain(edges.chain(dropped).flatten())
}

/// Copies the events of these operations, in order, numbered so that the operations keep their indexes.
fn events_of(operations: &[&Operation<'_>], events: &[Event]) -> Vec<Event> {
    let mut positions: Vec<usize> =
        operations.iter().flat_map(|operation| [Some(operation.call), operation.ret]).flatten().collect();
    positions.sort_unstable();

    let keeps_indexes = has_usable_indexes(events);
    let copies = positions.into_iter().map(|position| {
        let event = &events[position];
        Event { index: if keeps_indexes { event.index } else { position as u64 }, ..event.clone() }
    });
    copies.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::finding::Verification;
    use crate::history::{HistoryBuilder, Names};
    use crate::{Options, evaluate};

    fn committed(history: HistoryBuilder, steps: Value) -> HistoryBuilder {
        history.invoke(0, "txn", steps.clone()).ok(0, steps)
    }

    /// A read misses an indeterminate append, whose commit only a chain of conditions on other keys shows. Many
    /// transactions follow, all in the same group of keys.
    fn stale_read_in_a_long_group() -> Vec<Event> {
        let indeterminate = HistoryBuilder::new()
            .invoke(1, "txn", json!([["append", "x", 1], ["append", "y", 1]]))
            .invoke(2, "txn", json!([["r", "y", [1]], ["append", 0, 1]]));
        let seen = committed(indeterminate, json!([["r", 0, [1]], ["append", 1, 1]]));
        let stale = committed(seen, json!([["r", "x", []], ["r", 1, [1]]]));

        (1..50)
            .fold(stale, |history, key| committed(history, json!([["r", key, [1]], ["append", key + 1, 1]])))
            .events()
    }

    #[test]
    fn a_finding_is_confirmed_from_the_transactions_on_its_keys() {
        let numbered = stale_read_in_a_long_group();
        let unnumbered = numbered.iter().map(|event| Event { index: 0, ..event.clone() }).collect();

        for events in [numbered, unnumbered] {
            let history = History::new(&events).unwrap();
            let evaluation = evaluate(&history, &Options::default()).unwrap();
            let findings: Vec<Finding> = evaluation.findings().cloned().collect();

            assert_eq!((findings.len(), &evaluation.defects[..]), (1, &[][..]));
            assert_eq!(findings[0].verification, Verification::Confirmed);
            assert_eq!(showing(&findings, &history).unwrap().len(), 8);
        }
    }

    #[test]
    fn explaining_a_finding_leaves_the_other_transactions_packed() {
        let lines = stale_read_in_a_long_group().into_iter().map(|event| serde_json::to_vec(&event).unwrap());
        let events: Vec<Event> = lines.map(|line| Names::default().event(&line).unwrap()).collect();

        let evaluation = evaluate(&History::new(&events).unwrap(), &Options::default()).unwrap();

        assert_eq!(evaluation.findings().count(), 1);
        assert!(!events[events.len() / 2..].iter().any(|event| event.value.is_unpacked()));
    }
}
