//! One restored table: its items, its transactions and its index.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::format::{Contents, key_name};
use super::writes::{Window, Write, Writes, changes};
use crate::anomaly::dynamodb::{
    RESTORE_FUTURE_WRITE, RESTORE_INDEX_MISMATCH, RESTORE_MISSING_WRITE, RESTORE_PHANTOM,
    RESTORE_TORN_TRANSACTION,
};
use crate::findings::Findings;
use crate::history::{Operation, TRANSACTION};
use crate::wording::{call, capitalised, clipped, listed, shown};

pub(super) struct Restored<'a, 'h> {
    pub(super) operation: &'a Operation<'h>,
    pub(super) backup: Option<Operation<'h>>,
    /// The subject of a finding's first sentence.
    pub(super) name: String,
    pub(super) window: Window,
    /// When its scans were complete.
    pub(super) ended: u64,
    pub(super) writes: &'a Writes<'h>,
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

fn told(rows: &[&Value]) -> String {
    let rows: Vec<_> = rows.iter().map(|row| shown(Some(row))).collect();
    if rows.is_empty() { "nothing".to_owned() } else { listed(&rows) }
}

impl<'a, 'h> Restored<'a, 'h> {
    pub(super) fn check(&self, contents: &Contents, whole_transactions: bool, findings: &mut Findings) {
        let (items, before) = (by_key(&contents.items), findings.count());
        let mut sources = BTreeMap::new();
        for (key, rows) in &items {
            sources.insert(key.as_str(), self.check_item(key, rows, findings));
        }
        let is_too_new = sources.values().flatten().flatten().any(|write| self.is_future(write));
        for key in self.writes.0.keys().filter(|key| !items.contains_key(*key)) {
            sources.insert(key, self.check_absence(key, is_too_new, findings));
        }
        if findings.count() > before {
            // Which delete an absence shows is inferred from the window, and this restore does not keep to it.
            sources.retain(|key, _| items.contains_key(*key));
        }
        if whole_transactions {
            self.check_transactions(&sources, findings);
        }
        let Some(index) = contents.index.as_deref().map(by_key) else { return };
        for key in items.keys().chain(index.keys()).collect::<BTreeSet<_>>() {
            let [item, entry] = [&items, &index].map(|rows| rows.get(key).map_or(&[][..], Vec::as_slice));
            if item != entry {
                self.report(findings, RESTORE_INDEX_MISMATCH, key, &[], || {
                    format!("has {} in its table, but {} in its index", told(item), told(entry))
                });
            }
        }
    }

    fn report(
        &self,
        findings: &mut Findings,
        kind: &'static str,
        key: &str,
        cited: &[&Write<'_>],
        predicate: impl FnOnce() -> String,
    ) {
        let ops = cited.iter().map(|write| &write.operation).chain(&self.backup).chain([self.operation]);
        findings.anomaly(kind, Some(&key.into()), ops.map(|op| op.index).collect(), Vec::new(), || {
            format!("{} is wrong on key {}: it {}.", self.name, clipped(key), predicate())
        });
    }

    fn writes_of(&self, key: &str) -> &'a [Write<'h>] {
        self.writes.0.get(key).map_or(&[], Vec::as_slice)
    }

    fn is_future(&self, write: &Write<'_>) -> bool {
        write.start > self.window.to.min(self.ended)
    }

    /// Of the writes that were acknowledged before the window, the last to begin. It replaced all that had ended by then.
    fn settled(&self, key: &str) -> Option<&'a Write<'h>> {
        self.writes_of(key)
            .iter()
            .filter(|write| write.end < self.window.from)
            .max_by_key(|write| write.start)
    }

    /// What a correct restore could have shown.
    fn expectation(&self, key: &str) -> String {
        let values = self.possible(key).into_iter().map(|write| shown(write.map(|write| write.value)));
        let values: Vec<_> = values.collect::<BTreeSet<_>>().into_iter().collect();
        format!(
            "Expected what the item held at some instant {}: {}",
            self.window,
            listed(&values).replace("; ", ", ")
        )
    }

    /// Every state that the item can have had within the window.
    fn possible(&self, key: &str) -> Sources<'a, 'h> {
        let settled = self.settled(key);
        let is_possible = |write: &&Write<'_>| {
            !write.failed()
                && !self.is_future(write)
                && settled.is_none_or(|settled| write.end >= settled.start)
        };
        let initial = settled.is_none().then_some(None);
        initial.into_iter().chain(self.writes_of(key).iter().filter(is_possible).map(Some)).collect()
    }

    fn check_item(&self, key: &str, rows: &[&Value], findings: &mut Findings) -> Sources<'a, 'h> {
        let [row] = rows else {
            self.report(findings, RESTORE_PHANTOM, key, &[], || {
                format!("has the item more than once: {}", told(rows))
            });
            return Vec::new();
        };
        let value = &row[1];
        let Some(write) = self.writes_of(key).iter().find(|write| !value.is_null() && write.value == value)
        else {
            self.report(findings, RESTORE_PHANTOM, key, &[], || {
                format!("has {}, which nobody wrote", told(rows))
            });
            return Vec::new();
        };
        if write.failed() {
            self.report(findings, RESTORE_PHANTOM, key, &[write], || {
                format!("has {write}, which definitely failed")
            });
            return Vec::new();
        }
        if self.is_future(write) {
            self.report(findings, RESTORE_FUTURE_WRITE, key, &[write], || {
                format!("has {write}, which began too late. {}", self.expectation(key))
            });
        } else if let Some(newer) = self.settled(key).filter(|settled| write.end < settled.start) {
            self.report(findings, RESTORE_MISSING_WRITE, key, &[write, newer], || {
                format!("has {write}, and lacks {newer}, which had replaced it. {}", self.expectation(key))
            });
        }
        vec![Some(write)]
    }

    /// A wrong absence is a missing put or a future delete. It is taken for the latter if the restore `is_too_new` elsewhere.
    fn check_absence(&self, key: &str, is_too_new: bool, findings: &mut Findings) -> Sources<'a, 'h> {
        let mut sources = self.possible(key);
        sources.retain(|source| source.is_none_or(|write| write.value.is_null()));
        let Some(put) = self.settled(key).filter(|_| sources.is_empty()) else { return sources };
        let is_late_delete = |write: &&Write<'_>| {
            write.value.is_null() && !write.failed() && self.is_future(write) && write.start < self.ended
        };
        match self.writes_of(key).iter().find(is_late_delete).filter(|_| is_too_new) {
            Some(delete) => self.report(findings, RESTORE_FUTURE_WRITE, key, &[put, delete], || {
                format!("lacks the item, but {delete} began too late. {}", self.expectation(key))
            }),
            None => self.report(findings, RESTORE_MISSING_WRITE, key, &[put], || {
                format!("lacks the item, although {put} was acknowledged. {}", self.expectation(key))
            }),
        }
        sources
    }

    /// Where an item certainly shows a transaction, its other items must show it too, or a write that can have followed it.
    fn check_transactions(&self, sources: &BTreeMap<&str, Sources<'a, 'h>>, findings: &mut Findings) {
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
            let lacking = changes(transaction).unwrap_or_default().into_keys().find_map(|other| {
                let found = sources.get(other.as_str())?;
                (!found.is_empty() && !found.iter().flatten().any(|source| can_follow(source)))
                    .then_some((other, found))
            });
            let Some((other, found)) = lacking else { continue };
            torn.insert(transaction.index);
            let older = found.last().copied().flatten();
            let cited: Vec<_> = older.into_iter().chain([write]).collect();
            self.report(findings, RESTORE_TORN_TRANSACTION, &other, &cited, || {
                let instead = older.map_or_else(
                    || "the item is absent, as before any write".to_owned(),
                    |older| format!("the item has {older}, which cannot have followed the transaction"),
                );
                let (transaction, key) = (call(transaction), clipped(key));
                format!("shows {transaction} on key {key}, but not on this key. {}", capitalised(&instead))
            });
        }
    }
}
