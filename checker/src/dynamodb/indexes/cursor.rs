//! The part of the check `indexes` that blames missing index entries on *short cursors*: a `LastEvaluatedKey` without the index
//! key.
//!
//! The cursor is blamed only if every read that lacks entries had a short cursor, and another read shows that the index
//! did hold a missing entry.

use super::entries::{IndexRead, is_successful};
use crate::anomaly::dynamodb::WRONG_CURSOR;
use crate::dynamodb::call::Calls;
use crate::dynamodb::item::INDEX_KEY;
use crate::finding::Finding;
use crate::finding::facts::dynamodb::index::IndexRule;
use crate::finding::facts::dynamodb::page::{CursorEffect, PageRule};
use crate::finding::facts::dynamodb::{CallFacts, DynamodbFacts};
use crate::history::{History, Operation};

/// A read of an index that lacks entries.
pub(super) struct Skip<'h> {
    read: Operation<'h>,
    /// The key and value of each missing entry.
    entries: Vec<(String, i64)>,
}

impl<'h> Skip<'h> {
    /// Collects the missing entries among the `differences` of `read`. None if no entry is missing.
    pub(super) fn of(read: &IndexRead<'h>, differences: &[(&str, IndexRule)]) -> Option<Self> {
        let entries = differences.iter().filter_map(|(key, rule)| match rule {
            IndexRule::MissingEntry { write } => Some(((*key).to_owned(), write.value?)),
            _ => None,
        });
        let entries: Vec<_> = entries.collect();
        (!entries.is_empty()).then_some(Self { read: read.operation, entries })
    }

    /// Whether `other` read the same index and returned one of the missing entries, with the same value.
    fn is_contradicted_by(&self, other: &IndexRead<'_>) -> bool {
        let shows = |(key, value): &(String, i64)| {
            other
                .entries
                .get(key.as_str())
                .is_some_and(|all| all.iter().any(|one| one.as_i64() == Some(*value)))
        };
        self.read.via() == Some(other.index) && self.entries.iter().any(shows)
    }
}

/// A `wrong-cursor` finding for the first read in `skips` that lacks an entry which another read showed. None unless
/// every read in `skips` had a short cursor.
pub(super) fn blame(history: &History<'_>, skips: &[Skip<'_>]) -> Option<Finding> {
    if skips.is_empty() || skips.iter().any(|skip| short_cursor(&skip.read).is_none()) {
        return None;
    }
    let reads: Vec<_> =
        history.operations().iter().filter(is_successful).filter_map(IndexRead::new).collect();
    short_cursor(&skips.iter().find(|skip| reads.iter().any(|other| skip.is_contradicted_by(other)))?.read)
}

fn short_cursor(read: &Operation<'_>) -> Option<Finding> {
    let calls = Calls::of(read)?.ok()?;
    let (at, call) = calls.list.iter().enumerate().find(|(_, call)| call.short_cursor().is_some())?;
    let rule = PageRule::CursorWithoutIndexKey { attribute: INDEX_KEY.into(), effect: CursorEffect::Skipped };
    let (api, index) = (call.api.clone(), call.index().map(str::to_owned));
    let facts = CallFacts { rule: rule.into(), operation: read.into(), call: at, api, index };
    let key = calls.table.key_of(call.short_cursor()?);
    Some(Finding::new(WRONG_CURSOR, Some(&key), vec![read.index], DynamodbFacts::Call(facts)))
}
