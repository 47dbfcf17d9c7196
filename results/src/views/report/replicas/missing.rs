//! The acknowledged writes of a key that some replica lacks, as the rows of a table.

use growler_checker::finding::details::{Replicas, WriteStatus};
use growler_checker::history::{Operation, Version};
use growler_checker::verdict::Anomaly;
use growler_plan::Plan;
use serde::Serialize;

use super::cells::source;
use crate::text::narrative::Step;
use crate::text::words::{clipped, join_and, seconds};

/// The writes that some replica lacks.
#[derive(Debug, Default, Serialize)]
pub(super) struct Missing {
    pub(super) writes: Vec<Write>,
    /// How many more such writes are not listed.
    omitted: usize,
    /// Whether any write has a version. The column is hidden otherwise.
    versions: bool,
    /// Whether any write fills the column `known`.
    known: bool,
    /// Whether any write happened during a fault.
    faults: bool,
    /// Whether the key may have been deleted, so that replicas may have forgotten writes.
    forgetful: bool,
}

/// A row of the table: one acknowledged write, and which replicas hold it, have superseded it, or lack it.
#[derive(Debug, Serialize)]
pub(super) struct Write {
    pub(super) index: u64,
    #[serde(skip)]
    start_ns: u64,
    time: String,
    sentence: String,
    version: String,
    /// Replicas that hold it.
    pub(super) shown: String,
    /// Replicas that received it, and hold another version.
    known: String,
    /// Replicas that have not received it.
    pub(super) missing: String,
    /// The faults that were active when it was written.
    meanwhile: String,
    proof: bool,
}

impl Missing {
    /// When the first of the writes was invoked.
    pub(super) fn first_ns(&self) -> Option<u64> {
        self.writes.iter().map(|write| write.start_ns).min()
    }
}

/// Builds a row for each write in `compared`, with its status on each replica. `of_key` has the key's operations, sorted by
/// index.
pub(super) fn missing(
    anomaly: &Anomaly,
    compared: &Replicas,
    of_key: &[Operation<'_>],
    plan: Option<&Plan>,
    run_ns: u64,
) -> Missing {
    let find = |index: &u64| of_key.binary_search_by_key(index, |op| op.index).ok().map(|at| &of_key[at]);
    let mut writes = Vec::new();
    for write in &compared.writes {
        let statuses = compared.reads.iter().zip(&write.statuses);
        let by: Vec<_> = statuses.filter_map(|(read, status)| Some((find(read)?, *status))).collect();
        writes.extend(
            find(&write.op).map(|op| write_row(op, &by, anomaly.ops.contains(&write.op), plan, run_ns)),
        );
    }

    Missing {
        versions: writes.iter().any(|write| !write.version.is_empty()),
        known: writes.iter().any(|write| !write.known.is_empty()),
        faults: writes.iter().any(|write| !write.meanwhile.is_empty()),
        forgetful: compared.may_forget && !writes.is_empty(),
        writes,
        omitted: compared.omitted,
    }
}

fn write_row(
    op: &Operation<'_>,
    by: &[(&Operation<'_>, Option<WriteStatus>)],
    proof: bool,
    plan: Option<&Plan>,
    run_ns: u64,
) -> Write {
    let nodes = |what: WriteStatus| {
        let of = by.iter().filter(|(_, has)| *has == Some(what));
        let names: Vec<String> = of.map(|(answer, _)| clipped(&source(answer))).collect();
        join_and(&names, "and")
    };
    let end = op.end_ns().unwrap_or(op.start_ns());
    let faults = plan.into_iter().flat_map(|plan| &plan.faults);
    let mut meanwhile: Vec<String> = faults
        .filter(|fault| fault.overlaps(op.start_ns(), end, run_ns))
        .map(|fault| format!("{} of {}{}", fault.fault, join_and(&fault.targets, "and"), fault.reach()))
        .collect();
    meanwhile.dedup();
    let version = op.completion.and_then(|event| event.extra().version.as_ref());
    Write {
        index: op.invocation.index,
        start_ns: op.start_ns(),
        time: seconds(op.start_ns()),
        sentence: Step { op: *op, proof }.sentence(),
        version: version.map(plain).unwrap_or_default(),
        shown: nodes(WriteStatus::Visible),
        known: nodes(WriteStatus::Superseded),
        missing: nodes(WriteStatus::Absent),
        meanwhile: meanwhile.join(", "),
        proof,
    }
}

fn plain(version: &Version) -> String {
    version.as_str().map_or_else(|| clipped(&version.to_string()), clipped)
}

#[cfg(test)]
pub(super) mod tests {
    use growler_checker::evaluation::details::{Setting, details_of};
    use growler_checker::finding::{Facts, Finding};
    use growler_checker::history::{Event, HistoryBuilder, REPLICA_READ, pair};
    use serde_json::{Value, json};

    use super::*;

    fn dressed(history: HistoryBuilder, node: &str, version: Value, context: Value) -> HistoryBuilder {
        let node = node.to_owned();
        history.edit(move |event| {
            event.node = Some(node.as_str().into());
            event.extra_mut().version = Some(version.into());
            event.extra_mut().context = Some(context.into());
        })
    }

    fn replica(history: HistoryBuilder, value: impl Into<Value>) -> HistoryBuilder {
        history.invoke(9, REPLICA_READ, ()).ok(9, value)
    }

    pub(in crate::views::report::replicas) fn found(events: &[Event], named: &[u64]) -> Missing {
        let operations = &pair(events).unwrap();
        let anomaly = Anomaly { key: events[0].key.clone(), ..Anomaly::claim("diverged", named) };
        let setting = Setting { operations, model: "register", promise: "eventual", initial: None };
        let mut finding = Finding::of(anomaly.clone(), Facts::Unstated);
        "convergence".clone_into(&mut finding.check);
        let compared = details_of(&finding, setting, true).replicas.unwrap();
        missing(&anomaly, &compared, operations, None, 1)
    }

    fn rows(missing: &Missing) -> Vec<[&str; 4]> {
        missing.writes.iter().map(|w| [&*w.version, &*w.shown, &*w.known, &*w.missing]).collect()
    }

    #[test]
    fn a_write_is_missing_where_the_clock_does_not_cover_it() {
        let mut history = HistoryBuilder::new().on("k");
        history = dressed(history.write(0, 1), "n1", json!("n1/1:1"), json!({"n1/1": 1}));
        history = dressed(history.write(0, 2), "n1", json!("n1/1:2"), json!({"n1/1": 2}));
        history = dressed(history.write(1, 3), "n2", json!("n2/1:1"), json!({"n1/1": 1, "n2/1": 1}));
        history = history.invoke(2, "write", 4).info(2);
        history = dressed(replica(history, 2), "n1", json!("n1/1:2"), json!({"n1/1": 2}));
        history = dressed(replica(history, 3), "n2", json!("n2/1:1"), json!({"n1/1": 1, "n2/1": 1}));
        history = dressed(replica(history, 3), "n3", json!("n1/1:2|n2/1:1"), json!({"n1/1": 2, "n2/1": 1}));
        let missing = found(&history.events(), &[]);
        assert_eq!(
            rows(&missing),
            [["n1/1:2", "n1 and n3", "", "n2"], ["n2/1:1", "n2 and n3", "", "n1"]],
            "the first write reached all, and of the one that was never answered nothing is said"
        );
        assert!(!missing.forgetful);
    }

    #[test]
    fn after_a_delete_only_another_replica_shows_that_a_write_is_missing() {
        let history = |deleted: bool| {
            let mut history = HistoryBuilder::new().on("k");
            history = dressed(history.write(0, 1), "n1", json!("n1/1:1"), json!({"n1/1": 1}));
            if deleted {
                history = dressed(history.write(0, ()), "n1", json!("n1/1:2"), json!({"n1/1": 2}));
            }
            history = dressed(replica(history, ()), "n1", json!(""), json!({}));
            dressed(replica(history, ()), "n2", json!(""), json!({})).events()
        };
        assert_eq!(rows(&found(&history(false), &[])), [["n1/1:1", "", "", "n1 and n2"]]);
        assert!(found(&history(true), &[]).writes.is_empty(), "it may have been collected");
        assert_eq!(found(&history(true), &[0]).writes.len(), 1, "but what the anomaly names is told");
    }

    #[test]
    fn numbers_and_elements_compare_too_and_nothing_else_does() {
        let number = |history, node, n: i64| dressed(history, node, json!(n), Value::Null);
        let mut history = HistoryBuilder::new().on("k");
        history = number(history.write(0, 1), "n1", 1);
        history = number(history.write(0, 2), "n1", 2);
        history = number(replica(history, 1), "n2", 1);
        history = number(replica(history, 2), "n1", 2);
        assert_eq!(rows(&found(&history.events(), &[])), [["2", "n1", "", "n2"]]);

        let at = |history: HistoryBuilder, node: &str| {
            let node = node.to_owned();
            history.edit(move |event| event.node = Some(node.as_str().into()))
        };
        let add = |history: HistoryBuilder, e: u64| history.invoke(0, "add", e).ok(0, e);
        let mut history = add(add(add(HistoryBuilder::new().on("s"), 1), 2), 3);
        history = history.invoke(0, "remove", 3).info(0);
        history = at(replica(history, json!([1, 3])), "n1");
        history = at(replica(history, json!([1, 2])), "n2");
        assert_eq!(rows(&found(&history.events(), &[])), [["", "n2", "", "n1"]], "3 may have been removed");

        let plain = at(replica(HistoryBuilder::new().on("k").write(0, 1), 2), "n1");
        assert!(found(&plain.events(), &[]).writes.is_empty(), "values do not compare");
    }

    #[test]
    fn few_are_listed_and_those_that_matter_first() {
        let mut history = HistoryBuilder::new().on("k");
        for n in 1..=20_u64 {
            history = dressed(history.write(0, n), "n1", json!(format!("n1/1:{n}")), json!({"n1/1": n}));
        }
        history = dressed(replica(history, 3), "n1", json!("n1/1:3"), json!({"n1/1": 20}));
        history = dressed(replica(history, ()), "n2", json!(""), json!({}));
        let missing = found(&history.events(), &[0]);
        assert_eq!((missing.writes.len(), missing.omitted), (8, 12));
        let versions: Vec<_> = missing.writes.iter().map(|w| w.version.as_str()).collect();
        assert_eq!(versions[..3], ["n1/1:1", "n1/1:3", "n1/1:15"]);
    }
}
