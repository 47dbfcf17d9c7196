//! The facts of the check `pagination`, whose rules concern the pages of a Query or Scan. `position` is that of an item on its
//! page, from 0.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. Its explanation is written from them.

use std::fmt;

use serde_json::Value;

use crate::finding::op::facts;
use crate::finding::wording::shown;
use crate::history::Key;

facts! {
    enum PageRule {
        PhantomItem { position: usize },
        RepeatedItem { first: Place, again: Place },
        /// `expression` is the member of the request that has the comparison.
        ItemOutsideQuery { position: usize, expression: String, comparison: Comparison },
        /// `observed` and `previous` are values of the sort key `attribute`.
        ItemOutOfOrder {
            position: usize,
            attribute: String,
            observed: String,
            previous: String,
            previous_key: Key,
            /// None for the request's ExclusiveStartKey.
            previous_position: Option<usize>,
            is_descending: bool,
        },
        /// A count in the response, named by `member`, does not fit the number of `items`. `may_exceed` is true where
        /// it may be greater, as ScannedCount may under a filter.
        WrongCount { member: String, items: usize, observed: Value, may_exceed: bool },
        OverLimit { limit: usize, evaluated: usize },
        /// LastEvaluatedKey, given by the finding's key and `index_key`, is not the key of the page's last item.
        CursorNotLastItem { index_key: Option<String>, last_key: Key, last_index_key: Option<String>, is_full: bool },
        IncompleteCursor {},
        CursorOutsideQuery { comparison: Comparison },
        /// The cursor of an index lacks the index key `attribute`, and the read went wrong after it.
        CursorWithoutIndexKey { attribute: String, effect: CursorEffect },
    }

    /// What went wrong in a read that continued from a cursor.
    choice CursorEffect { Rejected, Repeated, Skipped }

    /// Where a read returned an item. `page` counts from 1 in each segment.
    struct Place { call: usize, segment: Option<u64>, page: usize, position: usize }

    /// A comparison that an item fails, because its `attribute` is `observed`.
    struct Comparison { attribute: String, operator: String, operand: String, observed: String }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "page {}", self.page)?;
        self.segment.map_or(Ok(()), |segment| write!(f, " of segment {segment}"))
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { attribute, operator, operand, observed } = self;
        write!(f, "`{attribute} {operator} {operand:?}` with {observed:?}")
    }
}

impl PageRule {
    /// Says how a Query or Scan broke this rule, as the rest of a sentence whose subject is that call, without the full stop.
    /// `item` is the phrase for the finding's key, such as `key 7`.
    pub(super) fn predicate(&self, item: &str) -> String {
        let in_index = |key: &Option<String>| {
            key.as_ref().map(|key| format!(" (index key {key:?})")).unwrap_or_default()
        };
        match self {
            Self::PhantomItem { .. } => format!("returned {item}, which was never written"),
            Self::RepeatedItem { first, again } if first.call == again.call => {
                format!("returned {item} twice on {first}")
            }
            Self::RepeatedItem { first, again } => format!("returned {item} on {first} and again on {again}"),
            Self::ItemOutsideQuery { expression, comparison, .. } => {
                format!("returned {item}, which fails the {expression} {comparison}")
            }
            Self::ItemOutOfOrder { attribute, observed, previous, previous_key, is_descending, .. } => {
                format!(
                    "returned {item} (`{attribute}` = {observed:?}) after key {previous_key} (`{attribute}` = {previous:?}), \
                 but the order is {}",
                    if *is_descending { "descending" } else { "ascending" }
                )
            }
            Self::WrongCount { member, items, observed, .. } => format!(
                "returned a page of {items} item{} with {member} {}",
                if *items == 1 { "" } else { "s" },
                shown(Some(observed))
            ),
            Self::OverLimit { limit, evaluated } => format!("evaluated {evaluated} items with Limit {limit}"),
            Self::CursorNotLastItem { index_key, last_key, last_index_key, .. } => format!(
                "returned {item}{} as LastEvaluatedKey, but the page ends with key {last_key}{}",
                in_index(index_key),
                in_index(last_index_key)
            ),
            Self::IncompleteCursor {} => {
                format!("returned {item} as LastEvaluatedKey, which is no primary key")
            }
            Self::CursorWithoutIndexKey { attribute, effect } => format!(
                "returned {item} as LastEvaluatedKey without the index key `{attribute}`, which is no position in the \
                 index. {}",
                match effect {
                    CursorEffect::Rejected => "The server then rejected that key as ExclusiveStartKey",
                    CursorEffect::Repeated => "The next page repeated an entry",
                    CursorEffect::Skipped => "This read skipped an entry that another read showed",
                }
            ),
            Self::CursorOutsideQuery { comparison } => {
                format!("returned {item} as LastEvaluatedKey, which fails the key condition {comparison}")
            }
        }
    }
}
