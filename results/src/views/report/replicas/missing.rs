//! The acknowledged writes of a key that some replica lacks, as the rows of a table.

use growler_checker::finding::details::{Replicas, ReplicatedWrite, WriteStatus};
use growler_checker::history::{Operation, Version};
use growler_checker::verdict::Anomaly;
use growler_plan::Plan;
use serde::Serialize;

use super::cells::source;
use super::status::all_writes;
use crate::text::narrative::Step;
use crate::text::words::{clipped, join_and, seconds};

/// The most rows in the folded part of the table.
const FOLDED_MAX: usize = 100;

/// The writes that some replica lacks.
#[derive(Debug, Default, Serialize)]
pub(super) struct Missing {
    /// The rows that are always shown.
    writes: Vec<Write>,
    /// How many more such writes there are, and the rows of the first of them.
    more: usize,
    folded: Vec<Write>,
    /// The indexes of all writes that some replica lacks, sorted.
    #[serde(skip)]
    lacked: Vec<u64>,
    /// When the first of the writes was invoked.
    #[serde(skip)]
    pub(super) first_ns: Option<u64>,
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
    time: String,
    sentence: String,
    version: String,
    /// Replicas that hold it.
    shown: String,
    /// Replicas that received it, and hold another version.
    known: String,
    /// Replicas that have not received it.
    missing: String,
    /// The faults that were active when it was written.
    meanwhile: String,
    /// Whether the finding is about it.
    proof: bool,
}

impl Missing {
    /// The rows of all writes that are listed, folded or not.
    pub(super) fn rows(&self) -> impl Iterator<Item = &Write> {
        self.writes.iter().chain(&self.folded)
    }

    /// Whether the finding is about the write with this index.
    pub(super) fn is_proof(&self, index: u64) -> bool {
        self.writes.iter().any(|write| write.proof && write.index == index)
    }

    /// Whether some replica lacks the write with this index.
    pub(super) fn is_lacked(&self, index: u64) -> bool {
        self.lacked.binary_search(&index).is_ok()
    }
}

/// Builds a row for each write that some replica in `compared` lacks, and for the write `named` that the finding's text is about.
/// `of_key` has the key's operations, sorted by index.
pub(super) fn missing(
    anomaly: &Anomaly,
    compared: &Replicas,
    named: Option<u64>,
    of_key: &[Operation<'_>],
    plan: Option<&Plan>,
    run_ns: u64,
) -> Missing {
    let find = |index: u64| of_key.binary_search_by_key(&index, |op| op.index).ok().map(|at| of_key[at]);
    let Some(reads) = compared.reads.iter().map(|&read| find(read)).collect::<Option<Vec<_>>>() else {
        return Missing::default();
    };
    let all = all_writes(compared, of_key, &reads, named, &anomaly.ops);
    let is_proof = |index: u64| Some(index) == named || anomaly.ops.contains(&index);
    let row = |write: &ReplicatedWrite| {
        let by: Vec<_> = reads.iter().zip(write.statuses.iter().copied()).collect();
        Some(write_row(&find(write.op)?, &by, is_proof(write.op), plan, run_ns))
    };

    let (first, rest): (Vec<_>, Vec<_>) = all
        .iter()
        .partition(|write| is_proof(write.op) || compared.writes.iter().any(|listed| listed.op == write.op));
    // The page of a long history has only some of the key's operations, but the finding counted them all.
    let more = rest.len().max((compared.writes.len() + compared.omitted).saturating_sub(first.len()));
    let lacked = all.iter().filter(|write| write.statuses.contains(&Some(WriteStatus::Absent)));
    let writes: Vec<Write> = first.into_iter().filter_map(row).collect();
    let folded: Vec<Write> = rest.iter().copied().take(FOLDED_MAX).filter_map(row).collect();
    let any = |cell: fn(&Write) -> &String| writes.iter().chain(&folded).any(|write| !cell(write).is_empty());
    Missing {
        versions: any(|write| &write.version),
        known: any(|write| &write.known),
        faults: any(|write| &write.meanwhile),
        forgetful: compared.may_forget && !writes.is_empty(),
        lacked: lacked.map(|write| write.op).collect(),
        first_ns: all.iter().filter_map(|write| find(write.op)).map(|op| op.start_ns()).min(),
        more,
        writes,
        folded,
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
    let end = op.last_event_ns();
    let faults = plan.into_iter().flat_map(|plan| &plan.faults);
    let mut meanwhile: Vec<String> = faults
        .filter(|fault| fault.overlaps(op.start_ns(), end, run_ns))
        .map(|fault| format!("{} of {}{}", fault.fault, join_and(&fault.targets, "and"), fault.reach()))
        .collect();
    meanwhile.dedup();
    let version = op.completion.and_then(|event| event.extra().version.as_ref());
    Write {
        index: op.invocation.index,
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
        missing(&anomaly, &compared, None, operations, None, 1)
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
        assert_eq!((missing.writes.len(), missing.more, missing.folded.len()), (8, 12, 12));
        let versions: Vec<_> = missing.writes.iter().map(|w| w.version.as_str()).collect();
        assert_eq!(versions[..3], ["n1/1:1", "n1/1:3", "n1/1:15"]);
    }
}
