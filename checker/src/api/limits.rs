//! DynamoDB's limits on the size and depth of an item, and on the size of a page.
//!
//! AWS documents the size of a number only approximately, so each size has a lower and an upper bound.

use super::request::Schema;
use super::value::{AttributeValue, Item, sorted};

const ITEM_BYTES_MAX: usize = 400 * 1024;
const PAGE_BYTES_MAX: usize = 1024 * 1024;

/// The deepest nesting that DynamoDB allows in an item. An attribute's own value is on level 1.
const LEVELS_MAX: usize = 32;

const NUMBER_BYTES_MIN: usize = 1;
const NUMBER_BYTES_MAX: usize = 22;

/// The overhead of a list or map in bytes. Each element adds one more byte to its own size.
const DOCUMENT_BYTES: usize = 3;

fn item_bytes(item: &Item, number_bytes: usize) -> usize {
    item.iter().map(|(name, value)| name.len() + value_bytes(value, number_bytes)).sum()
}

fn value_bytes(value: &AttributeValue, number_bytes: usize) -> usize {
    match value {
        AttributeValue::S(text) => text.len(),
        AttributeValue::N(_) => number_bytes,
        AttributeValue::B(binary) => binary.0.len(),
        AttributeValue::Bool(_) | AttributeValue::Null(_) => 1,
        AttributeValue::L(list) => {
            DOCUMENT_BYTES + list.iter().map(|element| 1 + value_bytes(element, number_bytes)).sum::<usize>()
        }
        AttributeValue::M(members) => DOCUMENT_BYTES + members.len() + item_bytes(members, number_bytes),
        AttributeValue::Ss(set) => set.iter().map(smol_str::SmolStr::len).sum(),
        AttributeValue::Ns(set) => set.len() * number_bytes,
        AttributeValue::Bs(set) => set.iter().map(|binary| binary.0.len()).sum(),
    }
}

/// A lower bound on the size of an item, in bytes.
pub(super) fn bytes_min(item: &Item) -> usize {
    item_bytes(item, NUMBER_BYTES_MIN)
}

pub(super) fn is_too_large(bytes: usize) -> bool {
    bytes > ITEM_BYTES_MAX
}

/// Whether an upper bound on the item's size exceeds the limit. The item counts once more for each local index.
pub(super) fn may_be_too_large(item: &Item, schema: &Schema) -> bool {
    let copies = 1 + schema.indexes.iter().filter(|index| !index.is_global).count();

    is_too_large(copies * item_bytes(item, NUMBER_BYTES_MAX))
}

fn levels(value: &AttributeValue) -> usize {
    let inner = match value {
        AttributeValue::L(list) => list.iter().map(levels).max(),
        AttributeValue::M(members) => members.values().map(levels).max(),
        _ => None,
    };

    1 + inner.unwrap_or(0)
}

pub(super) fn is_too_deep(value: &AttributeValue) -> bool {
    levels(value) > LEVELS_MAX
}

/// The most items that one page of a Query or Scan can evaluate, given the items' `sizes` in bytes. It takes the smallest
/// first, and counts the item that crosses the 1 MB limit. None if all fit.
pub(super) fn page_capacity(sizes: &[usize]) -> Option<usize> {
    let mut total = 0;

    for (count, bytes) in (1..).zip(sorted(sizes.to_vec())) {
        total += bytes;

        if total > PAGE_BYTES_MAX {
            return Some(count);
        }
    }

    None
}
