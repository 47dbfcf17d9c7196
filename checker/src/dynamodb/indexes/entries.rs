//! The part of the check `indexes` that compares what one read of an index shows of an item with the item's versions.
//!
//! An *entry* is an item as the index returns it. A *version* is the result of one write that did not certainly fail.

use std::collections::BTreeMap;

use serde_json::Value;

use super::versions::{Requirement, Versions};
use crate::dynamodb::deadline;
use crate::dynamodb::item::index_key;
use crate::finding::facts::dynamodb::index::{IndexRule as Rule, ItemState};
use crate::history::{INDEX_READ, Operation, Outcome, elements};

/// A successful read of an index.
pub(super) struct IndexRead<'h> {
    pub(super) operation: Operation<'h>,
    pub(super) index: &'h str,
    /// The table's partition keys that the read covers. If empty, the read covers all.
    pub(super) partitions: &'h [Value],
    pub(super) pages: usize,
    /// The values of each item's entries.
    pub(super) entries: BTreeMap<&'h str, Vec<&'h Value>>,
}

pub(super) fn is_successful(operation: &&Operation<'_>) -> bool {
    operation.f() == INDEX_READ && operation.outcome() == Outcome::Ok
}

impl<'h> IndexRead<'h> {
    /// Parses an `index-read`. `None` if its result is missing or malformed, or it names no index.
    pub(super) fn new(operation: &Operation<'h>) -> Option<Self> {
        let pages = operation.result()?.as_array()?;
        let mut entries: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for page in pages {
            for entry in page.as_array()? {
                entries.entry(entry[0].as_str()?).or_default().push(entry.get(1)?);
            }
        }
        let partitions =
            if deadline::is_argument(operation.argument()) { &[] } else { elements(operation.argument()) };
        Some(Self { operation: *operation, index: operation.via()?, partitions, pages: pages.len(), entries })
    }
}

/// The state of the item `key` that a read or write of the table shows: its value, and the index key that follows from it.
fn state(key: &str, operation: &Operation<'_>) -> ItemState {
    let is_read = operation.f() == "read";
    let value = if is_read { operation.result() } else { Some(operation.argument()) }.and_then(Value::as_i64);
    let index_key = value.and_then(|value| index_key(key, value)).map(str::to_owned);
    ItemState { operation: operation.into(), is_read, value, index_key }
}

/// The rule that an entry with this `value` breaks, however far the index lags: the value was never written, was written after
/// the read, or belongs in no index. None if it breaks none of these.
pub(super) fn phantom(
    read: &IndexRead<'_>,
    key: &str,
    versions: Option<&Versions<'_>>,
    value: &Value,
) -> Option<Rule> {
    let Some(version) = value.as_i64().and_then(|value| versions?.find(value)) else {
        return Some(Rule::UnwrittenEntry { observed: value.clone() });
    };
    if read.operation.ret < Some(version.write.call) {
        return Some(Rule::FutureEntry { write: state(key, &version.write) });
    }
    index_key(key, version.value?)
        .is_none()
        .then(|| Rule::UnindexedEntry { write: state(key, &version.write) })
}

/// The comparison of one item's versions with its entries in an index read that must be up to date.
pub(super) struct Comparison<'a, 'h> {
    pub(super) read: &'a IndexRead<'h>,
    pub(super) requirement: Requirement,
    pub(super) key: &'a str,
    pub(super) versions: &'a Versions<'h>,
}

impl Comparison<'_, '_> {
    /// The rules that the read breaks if its entries for the item have these `values`: the entry is missing, vanished, stale,
    /// orphaned or doubled. Values that nobody wrote are ignored here.
    pub(super) fn discrepancies(&self, values: &[&Value]) -> Vec<Rule> {
        if values.is_empty() {
            return self.missing().into_iter().collect();
        }
        let (mut found, mut current) = (Vec::new(), Vec::new());
        for value in values.iter().filter_map(|value| value.as_i64()) {
            match self.outdated(value) {
                Some(rule) if found.contains(&rule) => {}
                Some(rule) => found.push(rule),
                None => current.push(value),
            }
        }
        found.extend(self.doubled(&current));
        found
    }

    fn outdated(&self, value: i64) -> Option<Rule> {
        let Self { read, requirement, key, versions } = *self;
        let version = versions.find(value)?;
        let by = version.obsoleted_by(&read.operation, requirement)?;
        let position = index_key(key, value)?;
        let mut current = versions.visible(&read.operation, requirement).filter_map(|version| version.value);
        let belongs = current.any(|current| index_key(key, current) == Some(position));
        let (write, later) = (state(key, &version.write), state(key, by));
        Some(if belongs { Rule::StaleEntry { write, later } } else { Rule::OrphanedEntry { write, later } })
    }

    /// The rule `TwoEntries`, if two different `values` of the item come from writes that were acknowledged before the read
    /// began.
    fn doubled(&self, values: &[i64]) -> Option<Rule> {
        let versions = values.iter().filter_map(|value| self.versions.find(*value));
        let mut settled = versions.filter(|version| version.acknowledged < self.read.operation.call);
        let one = settled.next()?;
        let other = settled.find(|other| other.value != one.value)?;
        Some(Rule::TwoEntries { write: state(self.key, &one.write), other: state(self.key, &other.write) })
    }

    fn missing(&self) -> Option<Rule> {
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
        let write = state(key, &settled.write);
        match visible.iter().find(|(_, other)| may_move && *other != position) {
            None => Some(Rule::MissingEntry { write }),
            // A concurrent write changes the item's index key, so the entry may have moved behind the cursor between
            // two pages.
            Some(_) if read.pages > 1 => None,
            Some((mover, _)) => Some(Rule::VanishedEntry { write, concurrent: state(key, &mover.write) }),
        }
    }
}
