//! The part of the check `restore` that examines one restored table: its items, its transactions and its index.
//!
//! The *window* is the span of time whose state the restore may show. A *put* is a write that is not a delete. A *phantom* is a
//! restored item that no write explains or that appears twice. A transaction is *torn* if the table has only some of its writes.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use serde_json::Value;

use super::format::Contents;
use super::writes::{Window, Write, Writes, changes};
use crate::anomaly::dynamodb::{
    RESTORE_FUTURE_WRITE, RESTORE_INDEX_MISMATCH, RESTORE_MISSING_WRITE, RESTORE_PHANTOM,
    RESTORE_TORN_TRANSACTION,
};
use crate::collections::collect_tree::CollectTree;
use crate::finding::facts::copies::{CopyFacts, Restore};
use crate::finding::{Facts, Finding, Op};
use crate::history::{TRANSACTION, key_name};

/// The most rows or expected values that a finding lists.
const LISTED: usize = 50;

pub(super) struct Restored<'a, 'h> {
    pub(super) restore: Restore,
    pub(super) window: Window,
    /// The time at which the restore completed, including the scans of the restored table.
    pub(super) ended: u64,
    pub(super) writes: &'a Writes<'h>,
    /// One finding for each cause, with the number of items.
    pub(super) found: Vec<Finding>,
}

/// The writes that can have left an item as it was restored. None stands for its initial absence.
type Sources<'a, 'h> = Vec<Option<&'a Write<'h>>>;

type Rows<'c> = BTreeMap<String, Vec<&'c Value>>;

fn by_key(rows: &[Value]) -> Rows<'_> {
    let mut by_key = Rows::new();
    for row in rows {
        by_key.entry(key_name(&row[0])).or_default().push(row);
    }
    by_key
}

fn owned(rows: &[&Value]) -> Vec<Value> {
    rows.iter().take(LISTED).map(|&row| row.clone()).collect()
}

impl<'a, 'h> Restored<'a, 'h> {
    pub(super) fn check(mut self, contents: &Contents, whole_transactions: bool) -> Vec<Finding> {
        let (items, writes) = (by_key(&contents.items), self.writes);
        let mut sources = BTreeMap::new();
        for (key, rows) in &items {
            if rows.len() > 1 {
                let facts = CopyFacts::RepeatedItem { restore: self.restore.clone(), observed: owned(rows) };
                self.report(&[RESTORE_PHANTOM], key, &[], facts);
            }
            let shown: Sources<'a, 'h> =
                rows.iter().filter_map(|row| self.check_item(key, &row[1])).map(Some).collect();
            sources.insert(key.as_str(), shown);
        }
        let is_too_new = sources.values().flatten().flatten().any(|write| self.is_future(write));
        for key in writes.keys().filter(|key| !items.contains_key(*key)) {
            sources.insert(key, self.check_absence(key, is_too_new));
        }
        if self.found.iter().any(|finding| finding.name() != RESTORE_PHANTOM) {
            // The restore is already known to violate its window. So for the check of transactions, an absent item may
            // come from any delete or from the initial state.
            for (key, own) in
                sources.iter_mut().filter(|(key, own)| !items.contains_key(**key) && !own.is_empty())
            {
                *own = [None].into_iter().chain(writes.of(key).deletes().map(Some)).collect();
            }
        }
        if whole_transactions {
            self.check_transactions(&sources);
        }
        let Some(index) = contents.index.as_deref().map(by_key) else { return self.found };
        for key in items.keys().chain(index.keys()).collect_tree::<BTreeSet<_>>() {
            let [item, entry] = [&items, &index].map(|rows| rows.get(key).map_or(&[][..], Vec::as_slice));
            if item != entry {
                let restore = self.restore.clone();
                let facts = CopyFacts::IndexMismatch { restore, table: owned(item), index: owned(entry) };
                self.report(&[RESTORE_INDEX_MISMATCH], key, &[], facts);
            }
        }
        self.found
    }

    /// Adds a finding about the item `key`, with the writes `cited` in its proof. `causes` are the anomaly names that fit, and it
    /// takes the mildest. If a finding with the first name exists, only its count grows, except that each kind of phantom is
    /// its own finding.
    fn report(&mut self, causes: &[&str], key: &str, cited: &[&Write<'_>], facts: CopyFacts) {
        let has_rule = |found: &&mut Finding| {
            let is_same_rule =
                matches!(&found.facts, Facts::Copies(own) if discriminant(own) == discriminant(&facts));
            found.name() == causes[0] && (is_same_rule || causes[0] != RESTORE_PHANTOM)
        };
        if let Some(first) = self.found.iter_mut().find(has_rule) {
            first.count += 1;
            return;
        }
        let restore = self.restore.backup.into_iter().chain([self.restore.op]).filter_map(Op::index);
        let ops = cited.iter().map(|write| write.operation.index).chain(restore).collect();
        self.found.push(Finding::new(causes[0], Some(&key.into()), ops, facts).named_after_mildest(causes));
    }

    fn is_future(&self, write: &Write<'_>) -> bool {
        write.start > self.window.to.min(self.ended)
    }

    /// Of the writes that were acknowledged before the window, the last to begin. It overwrote every write that
    /// completed before it began, so the restore must show none of those.
    fn settled(&self, key: &str) -> Option<&'a Write<'h>> {
        self.writes.of(key).settled(self.window.from)
    }

    /// The distinct values that a correct restore could have shown for `key`, at most `LISTED`. Null stands for absence.
    fn expected(&self, key: &str) -> Vec<Value> {
        let mut values = Vec::new();
        for value in self.possible(key).map(|write| write.map_or(&Value::Null, |write| write.value)) {
            if !values.contains(value) {
                values.push(value.clone());
            }
            if values.len() == LISTED {
                break;
            }
        }
        values
    }

    /// The writes of `key` that can have been current within the window, with `None` if its initial absence can have been.
    fn possible(&self, key: &str) -> impl Iterator<Item = Option<&'a Write<'h>>> + use<'a, 'h> {
        let settled = self.settled(key);
        let since = settled.map_or(0, |settled| settled.start);
        let writes = self.writes.of(key).overlapping(since, self.window.to.min(self.ended));
        settled.is_none().then_some(None).into_iter().chain(writes.map(Some))
    }

    /// Reports the restored `value` of `key` if it is a phantom, was written after the window, or was overwritten before it.
    /// Returns its write, unless there is none or it failed.
    fn check_item(&mut self, key: &str, value: &Value) -> Option<&'a Write<'h>> {
        let restore = self.restore.clone();
        let Some(write) = self.writes.of(key).put_of(value) else {
            let facts = CopyFacts::UnwrittenItem { restore, observed: value.clone() };
            self.report(&[RESTORE_PHANTOM], key, &[], facts);
            return None;
        };
        if write.failed() {
            let facts = CopyFacts::FailedWriteRestored { restore, write: write.facts() };
            self.report(&[RESTORE_PHANTOM], key, &[write], facts);
            return None;
        }
        if self.is_future(write) {
            let facts = CopyFacts::FutureWriteRestored {
                restore,
                write: write.facts(),
                expected: self.expected(key),
            };
            self.report(&[RESTORE_FUTURE_WRITE], key, &[write], facts);
        } else if let Some(newer) = self.settled(key).filter(|settled| write.end < settled.start) {
            let (older, expected) = (Some(write.facts()), self.expected(key));
            let facts = CopyFacts::WriteNotRestored { restore, write: newer.facts(), older, expected };
            self.report(&[RESTORE_MISSING_WRITE], key, &[write, newer], facts);
        }
        Some(write)
    }

    /// Checks an item that the restored table lacks. Returns the deletes that explain its absence, with `None` for the initial
    /// state. If nothing explains it, reports that and returns an empty list.
    ///
    /// A wrong absence is either a missing put or a delete from after the window. The delete is assumed if
    /// `is_too_new`, which says that another item shows a write from after the window.
    fn check_absence(&mut self, key: &str, is_too_new: bool) -> Sources<'a, 'h> {
        let sources: Sources<'a, 'h> =
            self.possible(key).filter(|source| source.is_none_or(|write| write.value.is_null())).collect();
        let Some(put) = self.settled(key).filter(|_| sources.is_empty()) else { return sources };
        let is_late_delete = |write: &&Write<'_>| self.is_future(write) && write.start < self.ended;
        let (restore, expected) = (self.restore.clone(), self.expected(key));
        let late_delete = self.writes.of(key).deletes().find(is_late_delete);
        match late_delete {
            Some(delete) if is_too_new => {
                let facts = CopyFacts::FutureDeleteRestored {
                    restore,
                    put: put.facts(),
                    delete: delete.facts(),
                    expected,
                };
                self.report(&[RESTORE_FUTURE_WRITE, RESTORE_MISSING_WRITE], key, &[put, delete], facts);
            }
            delete => {
                let facts =
                    CopyFacts::WriteNotRestored { restore, write: put.facts(), older: None, expected };
                let causes = &[RESTORE_MISSING_WRITE, RESTORE_FUTURE_WRITE][..=usize::from(delete.is_some())];
                self.report(causes, key, &[put], facts);
            }
        }
        sources
    }

    /// Reports torn transactions. If an item certainly shows a transaction, the transaction's other items must show it too, or a
    /// write that can have followed it. `sources` has, for each key, the writes that can have left it as it was restored.
    fn check_transactions(&mut self, sources: &BTreeMap<&str, Sources<'a, 'h>>) {
        let mut torn = BTreeSet::new();
        for (&key, own) in sources {
            let [Some(write)] = own[..] else { continue };
            let transaction = &write.operation;
            if transaction.f() != TRANSACTION || torn.contains(&transaction.index) {
                continue;
            }
            let can_follow = |other: &Write<'_>| {
                // Had a later transaction written this key as well, the key would not show the earlier one.
                let overwrites =
                    || changes(&other.operation).is_some_and(|changes| changes.contains_key(key));
                other.operation.index == transaction.index || (other.end >= write.start && !overwrites())
            };
            // If this item is older than the window, another item of the transaction may have been deleted since, and
            // then it is correctly absent.
            let is_too_old = self.settled(key).is_some_and(|settled| write.end < settled.start);
            let lacking = changes(transaction).unwrap_or_default().into_keys().find_map(|other| {
                let found = sources.get(other.as_str())?;
                let is_deleted = found.iter().flatten().any(|source| source.value.is_null());
                if is_too_old && is_deleted {
                    return None;
                }
                (!found.is_empty() && !found.iter().flatten().any(|source| can_follow(source)))
                    .then_some((other, found))
            });
            let Some((other, found)) = lacking else { continue };
            torn.insert(transaction.index);
            let older = found.last().copied().flatten();
            let cited: Vec<_> = older.into_iter().chain([write]).collect();
            let facts = CopyFacts::TornTransaction {
                restore: self.restore.clone(),
                transaction: transaction.into(),
                shown_on: key.to_owned(),
                older: older.map(Write::facts),
            };
            self.report(&[RESTORE_TORN_TRANSACTION], &other, &cited, facts);
        }
    }
}
