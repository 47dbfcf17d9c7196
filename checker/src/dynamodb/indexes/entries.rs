//! Compares what an index read shows of one item with the item's versions.

use serde_json::Value;

use super::read::IndexRead;
use super::versions::{Requirement, Versions};
use crate::anomaly::dynamodb::{
    MISSING_INDEX_ENTRY, ORPHANED_INDEX_ENTRY, PHANTOM_INDEX_ENTRY, STALE_INDEX_ENTRY, VANISHED_INDEX_ENTRY,
};
use crate::dynamodb::item::index_key;
use crate::history::Operation;
use crate::wording::{call, shown};

/// A difference between index and table.
pub(super) struct Discrepancy {
    pub(super) kind: &'static str,
    /// The operations on the table that prove it.
    pub(super) ops: Vec<u64>,
    /// The rest of a sentence whose subject is the read.
    pub(super) predicate: String,
}

/// An entry that no write explains. No index may have one, however far behind it is.
pub(super) fn phantom(
    read: &IndexRead<'_>,
    key: &str,
    versions: Option<&Versions<'_>>,
    value: &Value,
) -> Option<Discrepancy> {
    let version = value.as_i64().and_then(|value| versions?.find(value));
    let why = match version {
        None if value.is_object() => "whose attributes do not come from one write",
        None => "which no successful or indeterminate write gave it",
        Some(version) if read.operation.ret < Some(version.write.call) => "before that was written",
        Some(version) if index_key(key, version.value?).is_none() => "which has no index key",
        Some(_) => return None,
    };
    let predicate = format!("returned key {key} with value {}, {why}", shown(Some(value)));
    let ops = version.iter().map(|version| version.write.index).collect();
    Some(Discrepancy { kind: PHANTOM_INDEX_ENTRY, ops, predicate })
}

/// One item in a read that has to be current.
pub(super) struct Comparison<'a, 'h> {
    pub(super) read: &'a IndexRead<'h>,
    pub(super) requirement: Requirement,
    pub(super) key: &'a str,
    pub(super) versions: &'a Versions<'h>,
}

impl Comparison<'_, '_> {
    /// What is wrong if the read has entries with these values for the item.
    pub(super) fn discrepancy(&self, values: &[&Value]) -> Option<Discrepancy> {
        if values.is_empty() {
            return self.missing();
        }
        values.iter().find_map(|value| self.outdated(value.as_i64()?)).or_else(|| self.doubled(values))
    }

    fn outdated(&self, value: i64) -> Option<Discrepancy> {
        let Self { read, requirement, key, versions } = *self;
        let version = versions.find(value)?;
        let by = version.obsoleted_by(&read.operation, requirement)?;
        let position = index_key(key, value)?;
        let mut current = versions.visible(&read.operation, requirement).filter_map(|version| version.value);
        let belongs = current.any(|current| index_key(key, current) == Some(position));
        let (kind, but) = if belongs {
            (STALE_INDEX_ENTRY, "")
        } else {
            (ORPHANED_INDEX_ENTRY, " The item no longer has that index key.")
        };
        let predicate = format!(
            "returned key {key} with the old value {value}, under index key {position}.{but} {}",
            self.action(by)
        );
        Some(Discrepancy { kind, ops: vec![version.write.index, by.index], predicate })
    }

    /// Two versions at once need a write that is concurrent with the read.
    fn doubled(&self, values: &[&Value]) -> Option<Discrepancy> {
        let mut settled = values.iter().filter_map(|value| self.versions.find(value.as_i64()?));
        let mut settled = settled.by_ref().filter(|version| version.acknowledged < self.read.operation.call);
        let one = settled.next()?;
        let other = settled.find(|other| other.value != one.value)?;
        let predicate = format!(
            "returned key {} with both {} and {}, although both writes were acknowledged before it began",
            self.key, one.value?, other.value?
        );
        Some(Discrepancy {
            kind: ORPHANED_INDEX_ENTRY,
            ops: vec![one.write.index, other.write.index],
            predicate,
        })
    }

    fn missing(&self) -> Option<Discrepancy> {
        let Self { read, requirement, key, versions } = *self;
        if versions.may_be_unwritten(&read.operation, requirement) {
            return None;
        }
        let visible = versions.visible(&read.operation, requirement);
        // Any version without an entry explains the absence.
        let visible: Vec<_> =
            visible.map(|version| Some((version, index_key(key, version.value?)?))).collect::<Option<_>>()?;
        let &(settled, position) = visible.iter().min_by_key(|(version, _)| version.acknowledged)?;
        let is_written = visible.iter().any(|(version, _)| version.acknowledged > read.operation.call);
        let may_move = is_written && matches!(requirement, Requirement::Acknowledged);
        match visible.iter().find(|(_, other)| may_move && *other != position) {
            None => Some(Discrepancy {
                kind: MISSING_INDEX_ENTRY,
                ops: vec![settled.write.index],
                predicate: format!("returned no entry for key {key}. {}", self.action(&settled.write)),
            }),
            // It may have moved behind the cursor between two pages.
            Some(_) if read.pages > 1 => None,
            Some((mover, target)) => Some(Discrepancy {
                kind: VANISHED_INDEX_ENTRY,
                ops: vec![settled.write.index, mover.write.index],
                predicate: format!(
                    "returned a single page without key {key}, while {} changed its index key from {position} to {target}",
                    call(&mover.write)
                ),
            }),
        }
    }

    /// What an operation on the table shows of the item.
    fn action(&self, operation: &Operation<'_>) -> String {
        let is_read = operation.f() == "read";
        let value = if is_read { operation.result() } else { Some(operation.argument()) };
        let what = match (value.and_then(Value::as_i64), is_read) {
            (None, true) => "found no such item in the table".to_owned(),
            (None, false) => "had deleted the item".to_owned(),
            (Some(value), _) => {
                let verb = if is_read { "read" } else { "had written" };
                let position = index_key(self.key, value)
                    .map_or("no index key".to_owned(), |key| format!("index key {key}"));
                format!("{verb} {value}, with {position}")
            }
        };
        format!("{} {what}", call(operation))
    }
}
