//! Describes an entry of a global index that is still wrong at the deadline, although later writes have arrived.
//!
//! This is part of the check `indexes`. The *deadline* is when the run stops waiting for the index to catch up with its table.
//!
//! DynamoDB does not order the updates of different items, so this proves no loss. It makes one likely.

use super::entries::IndexRead;
use super::versions::Versions;
use crate::finding::Narrator;
use crate::finding::facts::dynamodb::index::IndexRule;
use crate::finding::wording::seconds;
use crate::history::{History, INDEX_READ, Operation};

/// A message that the oldest write which the index has not applied is probably lost. `None` unless `read` shows a write that
/// began after that write completed. `differences` are the wrong entries of `read` by key, and `versions` finds a key's writes.
pub(super) fn describe<'a, 'h: 'a>(
    history: &History<'h>,
    versions: impl Fn(&str) -> Option<&'a Versions<'h>>,
    read: &IndexRead<'h>,
    differences: &[(&str, IndexRule)],
) -> Option<String> {
    let text = Narrator::new(history.operations());
    let unapplied = differences.iter().filter_map(|(key, rule)| {
        let (state, flaw) = match rule {
            IndexRule::MissingEntry { write } => (write, "missing"),
            IndexRule::StaleEntry { later, .. } | IndexRule::OrphanedEntry { later, .. } => {
                (later, "outdated")
            }
            _ => return None,
        };
        let operation = text.find(state.operation)?;
        Some((operation.ret?, *key, flaw, operation))
    });
    let (end, key, flaw, operation) = unapplied.min_by_key(|(end, ..)| *end)?;
    let shown =
        read.entries.iter().filter_map(|(key, values)| versions(key)?.find(values.first()?.as_i64()?));
    let later = shown.filter(|version| version.write.call > end).count();
    let age = seconds(read.operation.start_ns().saturating_sub(operation.end_ns()?));
    (later > 0).then(|| {
        format!(
            "The entry of key {key} is probably lost: it was still {flaw} {age} after {}, although the index had applied \
             {later} later write{}. --max-lag {} makes this a violation.",
            text.call(operation.into()),
            if later == 1 { "" } else { "s" },
            waited(history, &read.operation)
        )
    })
}

/// How long the run waited before this read, rounded down and written as a value for `--max-lag`, such as `300ms` or `5s`. The
/// wait begins with the first read of an index after the last operation on the table.
fn waited(history: &History<'_>, read: &Operation<'_>) -> String {
    let before = history.operations().iter().rev().skip_while(|other| other.call > read.call);
    let first = before.take_while(|other| other.f() == INDEX_READ).last().unwrap_or(read);
    match read.start_ns().saturating_sub(first.start_ns()) / 1_000_000 {
        milliseconds @ ..1000 => format!("{}ms", (milliseconds / 100 * 100).max(1)),
        milliseconds => format!("{}s", milliseconds / 1000),
    }
}
