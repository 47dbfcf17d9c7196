//! What the reference model of DynamoDB knows of one table: its items, the entries that its global indexes may show, and its
//! stream.
//!
//! An item is *unknown* after a write whose result the model cannot predict. A *plain* Scan, which has no options, makes it known
//! again. In a *canonical* key, numbers are normalised. A *source* is AWS's documentation or a public test suite.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use super::mismatch::Origin;
use super::request::{Call, Index, Request, Schema, Syntax};
use super::stream::{ExpectedRecord, Record, Stream};
use super::validation::Validation;
use super::value::{AttributeValue, Item, Type};
use crate::collections::collect_tree::CollectTree;

/// An item, or its absence.
pub(super) type Version = Option<Arc<Item>>;

#[derive(Debug, Clone)]
pub(super) enum Content {
    Certain(Version),
    /// Before and after an indeterminate write, which may still take effect.
    Either([Version; 2]),
    Unknown,
}

impl Content {
    /// The states that the item may be in: one if it is certain, or those before and after an indeterminate write. None if the
    /// item is unknown.
    pub(super) fn versions(&self) -> Option<&[Version]> {
        match self {
            Self::Certain(version) => Some(std::slice::from_ref(version)),
            Self::Either(versions) => Some(versions),
            Self::Unknown => None,
        }
    }

    pub(super) fn certain(&self) -> Option<Option<&Item>> {
        if let Self::Certain(version) = self { Some(version.as_deref()) } else { None }
    }

    pub(super) fn admits(&self, item: Option<&Item>) -> bool {
        self.versions().is_none_or(|versions| versions.iter().any(|version| version.as_deref() == item))
    }
}

#[derive(Debug, Clone)]
pub(super) struct Cell {
    pub(super) content: Content,
    /// The item had an indeterminate write, which may still take effect, or its key is invalid. Any further write makes
    /// its content unknown.
    pub(super) is_frozen: bool,
    /// The last write that was applied, or may be.
    pub(super) written: Option<Arc<Origin>>,
    /// Whether a read has shown that write's result.
    pub(super) is_verified: bool,
    /// A rejected write since the last read.
    pub(super) rejected: Option<Arc<Origin>>,
}

const ABSENT: Cell = Cell {
    content: Content::Certain(None),
    is_frozen: false,
    written: None,
    is_verified: true,
    rejected: None,
};

#[derive(Debug)]
pub struct Table {
    pub schema: Arc<Schema>,
    pub(super) cells: BTreeMap<Item, Cell>,
    /// The model has lost track. Nothing is checked until a plain Scan shows the items.
    pub(super) is_stale: bool,
    /// Some item is unknown, and a plain Scan would show it.
    pub(super) has_unknown_item: bool,
    /// Hashes of all entries that its global indexes ever had to hold. A lagging index may show any of them.
    pub(super) entries: HashSet<u64>,

    pub(super) stream: Stream,
    /// A write had an unknown result, such as an invalid write that was accepted. So the table may hold items with
    /// invalid keys.
    pub(super) may_have_invalid_keys: bool,
}

impl Table {
    pub(super) fn new(schema: Arc<Schema>) -> Self {
        Self {
            schema,
            cells: BTreeMap::new(),
            is_stale: false,
            has_unknown_item: false,
            entries: HashSet::new(),

            stream: Stream::default(),
            may_have_invalid_keys: false,
        }
    }

    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.is_stale
    }

    /// Whether the model needs a plain Scan to know its items again.
    #[must_use]
    pub fn needs_scan(&self) -> bool {
        self.is_stale || self.has_unknown_item
    }

    /// Whether the item with this canonical key had an indeterminate write or condition check, or has an invalid key. Any
    /// further write makes its content unknown to the model.
    #[must_use]
    pub fn is_frozen(&self, key: &Item) -> bool {
        self.cells.get(key).is_some_and(|cell| cell.is_frozen)
    }

    /// The item with this canonical key, if it certainly exists.
    #[must_use]
    pub fn item(&self, key: &Item) -> Option<&Item> {
        self.cells.get(key)?.content.certain()?
    }

    /// The items that certainly exist.
    pub fn items(&self) -> impl Iterator<Item = &Item> {
        self.cells.values().filter_map(|cell| cell.content.certain()?)
    }

    /// The expected records that the table's stream has not delivered yet, including optional ones, in order for each item.
    pub fn pending_records(&self) -> impl Iterator<Item = &ExpectedRecord> {
        self.stream.pending()
    }

    pub(super) fn content(&self, key: &Item) -> &Content {
        const NONE: &Content = &Content::Certain(None);
        if self.is_stale { &Content::Unknown } else { self.cells.get(key).map_or(NONE, |cell| &cell.content) }
    }

    pub(super) fn cell(&mut self, key: &Item) -> &mut Cell {
        self.cells.entry(key.clone()).or_insert(ABSENT)
    }

    pub(super) fn is_valid_key(&self, key: &Item) -> bool {
        Validation::of_item(key, &self.schema).invalid.is_empty()
    }

    /// Records a write, and the stream record that it must produce. `after` is `None` if the result is unknown, and
    /// `Some(None)` if the item ends up absent. `origin` is the request that wrote. `is_certain` is false for an indeterminate
    /// write, after which the item may be in its old or its new state, and any further write makes it unknown.
    pub(super) fn write(
        &mut self,
        key: &Item,
        after: Option<Option<Item>>,
        origin: &Arc<Origin>,
        is_certain: bool,
    ) {
        let before = self.content(key).clone();
        let after = after.filter(|_| !self.is_frozen(key)).map(|after| after.map(Arc::new));
        after.iter().flatten().for_each(|item| self.note_entries(item));
        if let Some(view) = self.schema.stream {
            let is_transaction = matches!(origin.request.call, Call::TransactWrite(_));
            let expected = match (before.certain(), after.as_ref().map(Option::as_deref)) {
                // No source says what a transaction or a statement records when it deletes nothing.
                (Some(None), Some(None)) if !is_transaction && origin.request.syntax != Syntax::Partiql => {
                    None
                }
                (Some(None), Some(None)) => Some(ExpectedRecord {
                    record: Some(Record::new(view, key, None, None)),
                    is_optional: true,
                }),
                (Some(before), Some(after)) if before == after && is_silent(&origin.request, after) => None,
                (Some(before), Some(after)) => Some(ExpectedRecord {
                    record: Some(Record::new(view, key, before, after)),
                    is_optional: !is_certain || before == after,
                }),
                _ => Some(ExpectedRecord { record: None, is_optional: true }),
            };
            expected.into_iter().for_each(|expected| self.stream.expect(key, expected, Some(origin)));
        }
        self.has_unknown_item |= after.is_none();
        self.may_have_invalid_keys |= after.is_none();
        if after.is_none() && !self.is_valid_key(key) {
            // Only a lenient server has stored it, which the Scan will show.
            return;
        }
        let cell = self.cell(key);
        cell.content = match (before, after) {
            (_, Some(after)) if is_certain => Content::Certain(after),
            (Content::Certain(before), Some(after)) if before == after => Content::Certain(before),
            (Content::Certain(before), Some(after)) => Content::Either([before, after]),
            _ => Content::Unknown,
        };
        cell.is_frozen |= !is_certain;
        (cell.written, cell.is_verified, cell.rejected) = (Some(Arc::clone(origin)), false, None);
    }

    /// Records that a read returned `item`, which the caller has checked against the model. Reading the result of an
    /// indeterminate write makes that result certain.
    pub(super) fn verify(&mut self, key: &Item, item: Option<&Item>) {
        let Some(cell) = self.cells.get_mut(key) else { return };
        if let Content::Either([_, after]) = &cell.content
            && after.as_deref() == item
        {
            cell.content = Content::Certain(after.clone());
        }
        (cell.is_verified, cell.rejected) = (true, None);
    }

    /// Resynchronises the model with `items`, the result of a complete plain Scan by canonical key. Where the model disagreed or
    /// did not know an item, it takes the Scan's, and stops requiring that item's pending stream records. Such an item becomes or
    /// stays unknown if it is invalid or had an indeterminate write.
    pub(super) fn adopt(&mut self, mut items: BTreeMap<Item, Item>) {
        (self.is_stale, self.has_unknown_item) = (false, false);
        let keys: BTreeSet<Item> = self.cells.keys().chain(items.keys()).cloned().collect_tree();
        for key in keys {
            let (item, content) = (items.remove(&key), self.content(&key));
            let is_known = content.versions().is_some() && content.admits(item.as_ref());
            let stays_unknown = content.versions().is_none() && self.is_frozen(&key);
            item.iter().for_each(|item| self.note_entries(item));
            if is_known || stays_unknown {
                self.verify(&key, item.as_ref());
                continue;
            }
            self.stream.doubt(&key);
            if self.schema.stream.is_some() {
                self.stream.expect(&key, ExpectedRecord { record: None, is_optional: true }, None);
            }
            let is_valid =
                item.as_ref().is_none_or(|item| Validation::of_item(item, &self.schema).invalid.is_empty());
            let is_frozen = self.is_frozen(&key) || (item.is_some() && !self.is_valid_key(&key));
            let content =
                if is_valid && !is_frozen { Content::Certain(item.map(Arc::new)) } else { Content::Unknown };
            *self.cell(&key) = Cell { content, is_frozen, ..ABSENT };
        }
        // This keeps memory in proportion to the items that exist.
        self.cells.retain(|_, cell| cell.is_frozen || cell.content.certain() != Some(None));
    }

    fn note_entries(&mut self, item: &Item) {
        for index in self.schema.indexes.iter().filter(|index| index.is_global) {
            self.entries.extend(self.schema.entry(index, item).map(|entry| hash(index, &entry)));
        }
    }

    /// Whether the global index `index` has had to hold `entry` at any time, so that it may show it while it lags.
    pub(super) fn ever_had(&self, index: &Index, entry: &Item) -> bool {
        self.entries.contains(&hash(index, entry))
    }
}

fn hash(index: &Index, entry: &Item) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((&index.name, entry))
}

/// Whether a write that changes nothing must produce no stream record. No source shows that for PartiQL, or for items
/// with lists or sets, whose equal values may be stored differently.
fn is_silent(request: &Request, item: Option<&Item>) -> bool {
    request.syntax != Syntax::Partiql && item.is_some_and(|item| item.values().all(is_scalar_or_map))
}

fn is_scalar_or_map(value: &AttributeValue) -> bool {
    match value {
        AttributeValue::M(members) => members.values().all(is_scalar_or_map),
        other => other.kind() != Type::L && !other.kind().is_set(),
    }
}
