//! The facts of copies: the regions of a global table, and restored tables.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them.

use serde_json::Value;

use crate::anomaly::{ABORTED_READ, Anomaly, DOUBLE_APPLY};
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{APPLIED_AGAIN, capitalised, clipped, listed, seconds, shown};
use crate::history::Outcome;

facts! {
    enum CopyFacts {
        UnwrittenValue { read: Regional },
        FailedWriteRead { write: Regional, read: Regional },
        FutureWriteRead { read: Regional, write: Regional },
        /// The `earlier` operations show that the read's value was superseded. `later` is the region's next operation with
        /// another value.
        SupersededValue { earlier: Vec<Regional>, read: Regional, later: Option<Regional> },
        /// The final reads differ.
        Diverged { reads: Vec<Regional> },
        /// Only one region wrote the key. Its final read `home` shows the last `write`, but the `reads` in other
        /// regions lack it.
        WriteNotReplicated { write: Regional, home: Regional, reads: Vec<Regional> },
        RepeatedItem { restore: Restore, observed: Vec<Value> },
        UnwrittenItem { restore: Restore, observed: Value },
        FailedWriteRestored { restore: Restore, write: Written },
        /// `expected` has the values that the item can have had within the window. Null is absence.
        FutureWriteRestored { restore: Restore, write: Written, expected: Vec<Value> },
        FutureDeleteRestored { restore: Restore, put: Written, delete: Written, expected: Vec<Value> },
        /// The item has the `older` write instead, or is absent.
        WriteNotRestored { restore: Restore, write: Written, older: Option<Written>, expected: Vec<Value> },
        /// The transaction shows on the key `shown_on`. The finding's key has the `older` write instead, or is absent.
        TornTransaction { restore: Restore, transaction: Op, shown_on: String, older: Option<Written> },
        /// The rows of one key in the table and in its index.
        IndexMismatch { restore: Restore, table: Vec<Value>, index: Vec<Value> },
    }

    /// An operation on a global table, and the value that it wrote or returned.
    struct Regional { op: Op, region: String, value: Value }

    /// A restore, either from `backup` or to the point in time `time_ns`. The copy may show the table as of any instant
    /// from `from_ns` to `to_ns`. If the backup was indeterminate, `to_ns` is None.
    struct Restore { op: Op, backup: Option<Op>, time_ns: Option<u64>, from_ns: u64, to_ns: Option<u64> }

    /// A write to the source of a restore. Null is a delete.
    struct Written { op: Op, value: Value }
}

impl Regional {
    /// A clause that describes the operation and its region: `process 3 wrote 17 (0.951 s to 0.958 s) in region east`.
    fn clause(&self, text: &Narrator<'_, '_>) -> String {
        format!("{} in region {}", text.clause(self.op), clipped(&self.region))
    }
}

impl Written {
    /// A clause that describes this one write or delete, even if it is part of a transaction, and says if it failed or is
    /// indeterminate: `process 3 wrote 17 (0.951 s to 0.958 s)`.
    fn clause(&self, text: &Narrator<'_, '_>) -> String {
        let (verb, past, object) = match &self.value {
            Value::Null => ("delete", "deleted", "the item".to_owned()),
            value => ("write", "wrote", shown(Some(value))),
        };
        let predicate = match text.outcome(self.op) {
            Some(Outcome::Fail) => format!("failed to {verb} {object}"),
            Some(Outcome::Info) => format!("tried to {verb} {object}, with an indeterminate outcome"),
            _ => format!("{past} {object}"),
        };
        text.did(self.op, &predicate)
    }
}

impl Restore {
    /// A sentence about the restore, and its backup if any, that ends with `predicate`. For `has 3`, it is `Process 0 restored
    /// the table as of 0.006 s (…), and the copy has 3.`
    fn sentence(&self, predicate: &str, text: &Narrator<'_, '_>) -> String {
        let restored = match (self.backup, self.time_ns) {
            (Some(backup), _) => {
                format!("{}, {}", text.did(backup, "requested a backup"), text.did(self.op, "restored it"))
            }
            (None, time) => {
                text.did(self.op, &format!("restored the table as of {}", seconds(time.unwrap_or(0))))
            }
        };
        format!("{}, and the copy {predicate}.", capitalised(&restored))
    }

    fn rule(&self, expected: &[Value]) -> String {
        let to = self.to_ns.map_or_else(|| "the restore".to_owned(), seconds);
        let values: Vec<_> = expected.iter().map(|value| shown(Some(value))).collect();
        format!(
            "It must have what the item held at some instant between {} and {to}: {}.",
            seconds(self.from_ns),
            if values.len() > 2 { listed(&values) } else { values.join(" or ") }
        )
    }
}

fn clauses(operations: &[Regional], text: &Narrator<'_, '_>) -> String {
    listed(&operations.iter().map(|operation| operation.clause(text)).collect::<Vec<_>>())
}

fn rows(rows: &[Value]) -> String {
    let rows: Vec<_> = rows.iter().map(|row| shown(Some(row))).collect();
    if rows.is_empty() { "nothing".to_owned() } else { listed(&rows) }
}

fn has(write: Option<&Written>) -> String {
    write.map_or_else(|| "lacks the item".to_owned(), |write| format!("has {}", shown(Some(&write.value))))
}

impl CopyFacts {
    pub(super) fn explain(&self, text: &Narrator<'_, '_>, anomaly: &Anomaly) -> String {
        let key = anomaly.key.as_ref().map(|key| clipped(&key.to_string())).unwrap_or_default();
        let body = self.of_regions(text).or_else(|| self.of_restore(text, &key)).unwrap_or_default();
        let cause = match (self, anomaly.kind.as_str()) {
            (Self::SupersededValue { .. }, DOUBLE_APPLY) => APPLIED_AGAIN,
            (Self::SupersededValue { .. }, ABORTED_READ) => {
                " A delete that failed in between would explain this."
            }
            _ => "",
        };
        format!("On key {key}, {body}{cause}")
    }

    fn of_regions(&self, text: &Narrator<'_, '_>) -> Option<String> {
        Some(match self {
            Self::UnwrittenValue { read } => format!("{}, but nobody wrote that value.", read.clause(text)),
            Self::FailedWriteRead { write, read } => {
                format!(
                    "{}, but {}. A failed write must have no effect.",
                    write.clause(text),
                    read.clause(text)
                )
            }
            Self::FutureWriteRead { read, write } => format!(
                "{}, before the only write of that value began: {}.",
                read.clause(text),
                write.clause(text)
            ),
            Self::SupersededValue { earlier, read, later } => format!(
                "{}. Yet {}. A write supersedes what its region had before, and a region never goes back, so no choice of \
                 timestamps explains this read. {}",
                clauses(earlier, text),
                read.clause(text),
                later.as_ref().map_or_else(
                    || "The region showed nothing else afterwards.".to_owned(),
                    |later| format!("Later, {}.", later.clause(text))
                )
            ),
            Self::Diverged { reads } => format!(
                "the regions still disagreed at the deadline, after the last write: {}.",
                clauses(reads, text)
            ),
            Self::WriteNotReplicated { write, home, reads } => format!(
                "{}. At the deadline, {}, but {}. No other region wrote the key, so all must end with that write.",
                write.clause(text),
                home.clause(text),
                clauses(reads, text)
            ),
            _ => return None,
        })
    }

    fn of_restore(&self, text: &Narrator<'_, '_>, key: &str) -> Option<String> {
        let then = |earlier: Option<&Written>, write: &Written| match earlier {
            Some(earlier) => format!("{}, and then {}", earlier.clause(text), write.clause(text)),
            None => write.clause(text),
        };
        Some(match self {
            Self::RepeatedItem { restore, observed } => format!(
                "a table can hold only one item. {}",
                restore.sentence(&format!("has several: {}", rows(observed)), text)
            ),
            Self::UnwrittenItem { restore, observed } => format!(
                "nobody wrote {0}. {1}",
                clipped(&observed.to_string()),
                restore.sentence("has that value", text)
            ),
            Self::FailedWriteRestored { restore, write } => format!(
                "{}. {} A failed write must have no effect.",
                write.clause(text),
                restore.sentence(&has(Some(write)), text)
            ),
            Self::FutureWriteRestored { restore, write, expected } => format!(
                "{}. {} {}",
                write.clause(text),
                restore.sentence(&format!("{}, which was written too late", has(Some(write))), text),
                restore.rule(expected)
            ),
            Self::FutureDeleteRestored { restore, put, delete, expected } => format!(
                "{}, and {}. {} {}",
                put.clause(text),
                delete.clause(text),
                restore.sentence("lacks the item, which was deleted too late", text),
                restore.rule(expected)
            ),
            Self::WriteNotRestored { restore, write, older, expected } => format!(
                "{}. {} {}",
                then(older.as_ref(), write),
                restore.sentence(&has(older.as_ref()), text),
                restore.rule(expected)
            ),
            Self::TornTransaction { restore, transaction, shown_on, older } => format!(
                "{}{}. {} The store declares that restores hold whole transactions.",
                older.as_ref().map(|older| format!("{}, and ", older.clause(text))).unwrap_or_default(),
                text.clause(*transaction),
                restore.sentence(
                    &format!(
                        "shows the transaction on key {}, but on key {key} it {}, a state from before the transaction",
                        clipped(shown_on),
                        has(older.as_ref())
                    ),
                    text
                )
            ),
            Self::IndexMismatch { restore, table, index } => format!(
                "an index must match its table. {}",
                restore.sentence(&format!("has {} in its table, but {} in its index", rows(table), rows(index)), text)
            ),
            _ => return None,
        })
    }
}
