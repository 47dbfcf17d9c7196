//! A successful read of an index, as the history has it.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::dynamodb::deadline;
use crate::history::{INDEX_READ, Operation, Outcome, elements};

pub(super) struct IndexRead<'h> {
    pub(super) operation: Operation<'h>,
    pub(super) index: &'h str,
    /// The table's partition keys that it covers. Empty: all.
    pub(super) partitions: &'h [Value],
    pub(super) pages: usize,
    /// The values of each item's entries.
    pub(super) entries: BTreeMap<&'h str, Vec<&'h Value>>,
}

pub(super) fn is_successful(operation: &&Operation<'_>) -> bool {
    operation.f() == INDEX_READ && operation.outcome() == Outcome::Ok
}

impl<'h> IndexRead<'h> {
    /// None if the operation's lines are malformed.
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
