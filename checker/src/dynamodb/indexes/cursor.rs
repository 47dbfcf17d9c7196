//! Blames missing entries on cursors that lack the index key, if no other read misses any.

use crate::anomaly::dynamodb::WRONG_CURSOR;
use crate::dynamodb::call::Calls;
use crate::dynamodb::item::INDEX_KEY;
use crate::finding::Finding;
use crate::finding::facts::dynamodb::page::{CursorEffect, PageRule};
use crate::finding::facts::dynamodb::{CallFacts, DynamodbFacts};
use crate::history::Operation;

/// The finding for all these reads, each of which skipped an entry. None unless each has such a cursor.
pub(super) fn blame(reads: &[Operation<'_>]) -> Option<Finding> {
    let (first, others) = reads.split_first()?;
    let finding = short_cursor(first).filter(|_| others.iter().all(|read| short_cursor(read).is_some()))?;
    Some(Finding { count: reads.len() as u64, ..finding })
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
