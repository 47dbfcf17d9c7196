//! The facts of the check `indexes`, whose rules compare one read of a secondary index with the operations on its table.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them.

use serde_json::Value;

use crate::anomaly::dynamodb as names;
use crate::finding::narrator::Narrator;
use crate::finding::op::{Op, facts};
use crate::finding::wording::{capitalised, shown};
use crate::history::Operation;

facts! {
    /// A read of an index that shows an item wrongly.
    struct IndexFacts { #[serde(flatten)] rule: IndexRule, read: Op, index: String, is_local: bool, is_eventual: bool }

    enum IndexRule {
        UnwrittenEntry { observed: Value },
        /// The read ended before the write began.
        FutureEntry { write: ItemState },
        /// The value that was written has no index key.
        UnindexedEntry { write: ItemState },
        /// The entry is that of `write`, and the item still has its index key.
        StaleEntry { write: ItemState, later: ItemState },
        /// The entry is that of `write`, and the item has another index key or none.
        OrphanedEntry { write: ItemState, later: ItemState },
        TwoEntries { write: ItemState, other: ItemState },
        MissingEntry { write: ItemState },
        /// A single page has the item neither where `write` nor where the `concurrent` write put it.
        VanishedEntry { write: ItemState, concurrent: ItemState },
    }

    /// What an operation on the table wrote or read. Without a value, the item is absent.
    struct ItemState { operation: Op, is_read: bool, value: Option<i64>, index_key: Option<String> }
}

impl ItemState {
    /// A clause that says what the operation wrote or read, with `item` as the phrase for the item:
    /// `PutItem by client 3 (0.951 s to 0.958 s) wrote 5 to key g0/01, with index key p1`.
    fn clause(&self, text: &Narrator<'_, '_>, item: &str) -> String {
        let index_key =
            self.index_key.as_ref().map_or("no index key".to_owned(), |key| format!("index key {key}"));
        let what = match (self.value, self.is_read) {
            (None, true) => format!("did not find {item} in the table"),
            (None, false) => format!("deleted {item}"),
            (Some(value), true) => format!("read {value} from {item} in the table, with {index_key}"),
            (Some(value), false) => format!("wrote {value} to {item}, with {index_key}"),
        };
        format!("{} {what}", text.call(self.operation))
    }
}

impl IndexRule {
    /// The name of the anomaly that a violation of this rule is reported as.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::UnwrittenEntry { .. } | Self::FutureEntry { .. } | Self::UnindexedEntry { .. } => {
                names::PHANTOM_INDEX_ENTRY
            }
            Self::StaleEntry { .. } => names::STALE_INDEX_ENTRY,
            Self::OrphanedEntry { .. } | Self::TwoEntries { .. } => names::ORPHANED_INDEX_ENTRY,
            Self::MissingEntry { .. } => names::MISSING_INDEX_ENTRY,
            Self::VanishedEntry { .. } => names::VANISHED_INDEX_ENTRY,
        }
    }

    /// The operations on the table that prove the violation, at most two. The first is the write whose entry is wrong.
    #[must_use]
    pub fn states(&self) -> Vec<&ItemState> {
        match self {
            Self::UnwrittenEntry { .. } => Vec::new(),
            Self::FutureEntry { write } | Self::UnindexedEntry { write } | Self::MissingEntry { write } => {
                vec![write]
            }
            Self::StaleEntry { write, later: other }
            | Self::OrphanedEntry { write, later: other }
            | Self::TwoEntries { write, other }
            | Self::VanishedEntry { write, concurrent: other } => vec![write, other],
        }
    }
}

impl IndexFacts {
    pub(crate) fn explain(&self, text: &Narrator<'_, '_>, item: &str) -> String {
        let (kind, scope) = match (self.is_local, self.is_eventual) {
            (true, false) => ("a strongly consistent", "local"),
            (true, true) => ("a", "local"),
            (false, false) => ("the final", "global"),
            (false, true) => ("a", "global"),
        };
        let operation = text.find(self.read);
        let api = operation.and_then(Operation::api).unwrap_or("read");
        let when = operation.map(|read| text.when(read)).unwrap_or_default();
        let read = format!("{kind} {api} of {scope} index {} by {} {when}", self.index, text.who(self.read));
        let duty = match (self.is_local, self.is_eventual) {
            (true, _) => " A local index must reflect every acknowledged write.",
            (false, false) => " A global index must converge after the writes have stopped.",
            (false, true) => "",
        };
        let first = |state: &ItemState| state.clause(text, item);
        let next = |state: &ItemState| state.clause(text, "the item");
        let value = |state: &ItemState| shown(Some(&state.value.into()));
        match &self.rule {
            IndexRule::UnwrittenEntry { observed } => format!(
                "{} returned {item} with value {}, {}.",
                capitalised(&read),
                shown(Some(observed)),
                if observed.is_object() {
                    "whose attributes do not come from one write"
                } else {
                    "which no successful or indeterminate write gave it"
                }
            ),
            IndexRule::FutureEntry { write } => {
                format!(
                    "{} returned {item} with value {}. Only later, {}.",
                    capitalised(&read),
                    value(write),
                    next(write)
                )
            }
            IndexRule::UnindexedEntry { write } => format!(
                "{}. But {read} returned the item with that value. An item without an index key has no entry.",
                first(write)
            ),
            IndexRule::StaleEntry { write, later } | IndexRule::OrphanedEntry { write, later } => format!(
                "{}. Later, {}. But {read} still returned the old value {}{}.{duty}",
                first(write),
                next(later),
                value(write),
                if self.rule.name() == names::STALE_INDEX_ENTRY {
                    ""
                } else {
                    ", under an index key that the item no longer has"
                }
            ),
            IndexRule::TwoEntries { write, other } => format!(
                "{}, and {}. Both were acknowledged before {read} began, but it returned both values. An item has at most \
                 one entry.",
                first(write),
                next(other)
            ),
            IndexRule::MissingEntry { write } => {
                format!("{}. But {read} returned no entry for the item.{duty}", first(write))
            }
            IndexRule::VanishedEntry { write, concurrent } => format!(
                "{}. While {}, {read} returned a single page without the item under either index key.",
                first(write),
                next(concurrent)
            ),
        }
    }
}
