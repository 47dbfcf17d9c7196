//! Checks a Query or Scan, with all its pages, against the reference model of DynamoDB. Scan order and the order of ties are
//! free, and a page may end early.
//!
//! A global index may lag, and its replicas may differ, so a read of it cannot be compared with the table. Instead, the
//! read is compared with unpaged Scans of the index (*snapshots*) taken before and after it. The snapshots may show any
//! entry that the index ever had to hold.
//!
//! The read and the snapshots are equally likely to reach a stale replica. So if the snapshots agree for
//! [`CONFIRMATIONS`] rounds, and the read differs from them every time, lag is not the cause.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use super::evaluation::{holds, project};
use super::limits;
use super::mismatch::{Aspect, Difference};
use super::request::{Index, KeySchema, Search, Select, Syntax};
use super::response::{Page, Read};
use super::table::{Content, Table};
use super::value::{AttributeValue, Item, canonical, sorted};
use crate::collections::collect_tree::CollectTree;
use crate::collections::index_sort::IndexSort;

/// The number of rounds after which a read that keeps differing from the snapshots is reported.
///
/// Each round has at least as many Scans as the read has pages. Suppose that this many requests reach a stale replica
/// with probability q. Then n rounds show the pattern by chance with probability (q (1 − q))^n ≤ 4^−n.
pub const CONFIRMATIONS: u32 = 12;

/// What the model expects of a Query or Scan: the items that it must return, those that it may return, and its counts.
#[derive(Default)]
pub(super) struct Expectation {
    /// The items that match, each with its sort key.
    items: Vec<(Vec<AttributeValue>, Item)>,
    /// Items that the read may return or leave out.
    optional: Vec<Item>,
    /// The keys of items whose content the model does not know.
    unknown: Vec<Item>,
    /// A lower bound on the size in bytes of each item in the key range. Exact in length only if `is_inexact` is false.
    scanned: Vec<usize>,
    /// Whether the key condition leaves room for more items after any that was read.
    is_open_ended: bool,
    is_inexact: bool,
}

struct Reader<'a> {
    table: &'a Table,
    search: &'a Search,
    syntax: Syntax,
    index: Option<&'a Index>,
    keys: &'a KeySchema,
    expectation: Expectation,
}

impl<'a> Reader<'a> {
    fn new(table: &'a Table, search: &'a Search, syntax: Syntax) -> Self {
        let index = search.index.as_ref().and_then(|name| table.schema.index(name));
        let keys = index.map_or(&table.schema.key, |index| &index.key);
        let is_open_ended = search.key.is_empty() || (search.key.len() == 1 && keys.sort.is_some());

        Self {
            table,
            search,
            syntax,
            index,
            keys,
            expectation: Expectation { is_open_ended, ..Expectation::default() },
        }
    }

    fn sort_key(&self, item: &Item) -> Vec<AttributeValue> {
        self.keys.sort_attributes().filter_map(|key| item.get(&key.name).cloned()).collect()
    }

    fn is_in_range(&self, item: &Item) -> bool {
        let after = if self.search.descending { Ordering::Less } else { Ordering::Greater };

        self.keys.attributes().all(|key| item.contains_key(&key.name))
            && self.search.key.iter().all(|part| holds(part, item, Syntax::Expression) == Some(true))
            && self
                .search
                .start
                .as_ref()
                .is_none_or(|start| compare(&self.sort_key(item), &self.sort_key(start)) == after)
    }

    fn add(&mut self, item: &Item, is_certain: bool) {
        if !self.is_in_range(item) {
            return;
        }
        let search = self.search;
        let entry = self.index.and_then(|index| self.table.schema.entry(index, item));
        let entry = entry.as_ref().unwrap_or(item);
        // A local index fetches other attributes from the table. No source says that it does so for a filter.
        let passes = search.filter.as_ref().map_or(Some(true), |filter| {
            holds(filter, item, self.syntax)
                .filter(|passes| holds(filter, entry, self.syntax) == Some(*passes))
        });
        let fetches = !search.projection.is_empty() || search.select == Some(Select::AllAttributes);
        let returned = project(if fetches { item } else { entry }, &search.projection);
        let sort_key = self.sort_key(item);
        let expectation = &mut self.expectation;
        expectation.scanned.push(limits::bytes_min(entry));
        expectation.is_inexact |= !is_certain || passes.is_none();
        match passes {
            Some(false) => {}
            Some(true) if is_certain => expectation.items.push((sort_key, returned)),
            _ => expectation.optional.push(returned),
        }
    }

    /// Allows the read to return the item with this key up to twice, with any content, and marks the expectation as inexact. Does
    /// nothing if the read is of the table itself and the key is valid and outside its range.
    fn add_unknown(&mut self, key: &Item) {
        if self.index.is_some() || !self.table.is_valid_key(key) || self.is_in_range(key) {
            // It may move between two pages, and be read twice.
            self.expectation.unknown.extend([key.clone(), key.clone()]);
            self.expectation.is_inexact = true;
        }
    }
}

impl Expectation {
    /// Computes what a strongly consistent `search` of the table or of a local index must return, from the model's `table`.
    pub(super) fn of_table(table: &Table, search: &Search, syntax: Syntax) -> Self {
        let mut reader = Reader::new(table, search, syntax);
        for (key, cell) in &table.cells {
            match cell.content.versions() {
                Some(all) => all.iter().flatten().for_each(|item| reader.add(item, all.len() == 1)),
                None => reader.add_unknown(key),
            }
        }
        reader.expectation
    }

    /// Computes what `search` must return from a global index that holds `entries`. An entry whose item is uncertain in the
    /// model's `table` is optional.
    pub(super) fn of_entries(table: &Table, search: &Search, syntax: Syntax, entries: &[Item]) -> Self {
        let mut reader = Reader::new(table, search, syntax);
        for entry in entries {
            let key = table.schema.key.extract(entry);
            match table.content(&key) {
                Content::Unknown => reader.add_unknown(&key),
                content => reader.add(entry, content.certain().is_some()),
            }
        }
        reader.expectation
    }

    pub(super) fn check(&self, search: &Search, syntax: Syntax, read: &Read) -> Option<Difference> {
        let total = |count: fn(&Page) -> Option<usize>| {
            read.pages.iter().try_fold(0_usize, |sum, page| Some(sum.saturating_add(count(page)?)))
        };
        let is_exact = !self.is_inexact && !read.unfinished;
        let count = |aspect, expected: usize, actual: Option<usize>| {
            Difference::between(aspect, &expected, &actual.filter(|_| is_exact)?)
        };
        // Empty items hold no data, and are left to `check_shape`.
        let actual: Vec<Item> = read.items().filter(|item| !item.is_empty()).collect();
        let lists_items = search.select != Some(Select::Count);
        let is_ordered = !search.key.is_empty() && (syntax != Syntax::Partiql || search.order_by.is_some());
        let largest = largest_page(read);
        let limit = search.limit.map(|limit| limit as usize);
        let items = match lists_items {
            true => self.check_items(&actual, read.unfinished),
            false => Difference::between(Aspect::Items, &Vec::new(), &sorted(actual.clone())),
        };
        items
            .or_else(|| (lists_items && is_ordered && is_exact).then(|| self.check_order(search, &actual))?)
            .or_else(|| count(Aspect::Count, self.items.len(), total(|page| page.count)))
            .or_else(|| count(Aspect::ScannedCount, self.scanned.len(), total(|page| page.scanned_count)))
            .or_else(|| {
                Some(Difference::new(Aspect::PageSize, [limit.filter(|limit| largest > *limit)?], largest))
            })
            .or_else(|| Difference::between(Aspect::RepeatedPage, &false, &read.repeats))
    }

    /// Checks a read whose data is right for a page over 1 MB and, except in PartiQL, for a wrong number of empty items and a
    /// full last page without a cursor. Returns the first difference. Skips an unfinished read or an inexact expectation.
    pub(super) fn check_shape(&self, search: &Search, syntax: Syntax, read: &Read) -> Option<Difference> {
        if self.is_inexact || read.unfinished {
            return None;
        }

        let largest = largest_page(read);

        if let Some(capacity) = limits::page_capacity(&self.scanned).filter(|capacity| largest > *capacity) {
            return Some(Difference::new(Aspect::PageSize, [capacity], largest));
        }

        if syntax == Syntax::Partiql {
            return None;
        }

        let expected = self.items.len() - self.returned().count();
        let actual = read.items().filter(Item::is_empty).count();

        Difference::between(Aspect::EmptyMaps, &expected, &actual).or_else(|| self.check_cursor(search, read))
    }

    /// Returns a difference if the last page evaluated `Limit` items: DynamoDB does not look beyond `Limit`, so it returns a
    /// cursor with a full page. Checks only sequential Scans, and Queries with just a partition key condition on a key with a
    /// sort key.
    fn check_cursor(&self, search: &Search, read: &Read) -> Option<Difference> {
        let is_full = read.pages.last()?.scanned_count? == search.limit? as usize;

        // Skip parallel Scans: an item's segment depends on its key, so the outcome would vary from run to run.
        (is_full && self.is_open_ended && search.segments.is_none())
            .then(|| Difference::new(Aspect::Cursor, [true], false))
    }

    fn returned(&self) -> impl Iterator<Item = &(Vec<AttributeValue>, Item)> {
        self.items.iter().filter(|(_, item)| !item.is_empty())
    }

    fn check_items(&self, actual: &[Item], is_unfinished: bool) -> Option<Difference> {
        let expected: Vec<&Item> = self.returned().map(|(_, item)| item).collect();
        let (mut missing, mut optional) = (expected.clone(), self.optional.iter().collect::<Vec<_>>());
        let (mut unknown, mut judged, mut has_extra) = (self.unknown.clone(), Vec::new(), false);
        for item in actual {
            let take = |list: &mut Vec<&Item>| {
                list.iter().position(|one| *one == item).map(|at| list.remove(at).len())
            };
            // A projection may have dropped the key.
            let fits =
                |key: &Item| key.iter().all(|(name, value)| item.get(name).is_none_or(|own| own == value));
            if take(&mut missing).is_some() {
                judged.push(item);
            } else if take(&mut optional).is_none()
                && unknown.iter().position(fits).map(|at| unknown.remove(at)).is_none()
            {
                has_extra = true;
                judged.push(item);
            }
        }
        (has_extra || (!missing.is_empty() && !is_unfinished))
            .then(|| Difference::new(Aspect::Items, [sorted(expected)], sorted(judged)))
    }

    fn check_order(&self, search: &Search, actual: &[Item]) -> Option<Difference> {
        let mut items: Vec<_> = self.returned().collect();
        items.index_sort_by(|(a, _), (b, _)| {
            let order = compare(a, b);
            if search.descending { order.reverse() } else { order }
        });
        let ties = items.chunk_by(|(a, _), (b, _)| a == b);
        let expected: Vec<Vec<&Item>> =
            ties.map(|tie| sorted(tie.iter().map(|(_, item)| item).collect())).collect();
        let mut rest = actual.iter();
        let actual = expected.iter().map(|tie| sorted(rest.by_ref().take(tie.len()).collect())).collect();
        Difference::between(Aspect::Order, &expected, &actual)
    }
}

/// The order of two sort keys: that of the first attribute in which they differ.
fn compare(left: &[AttributeValue], right: &[AttributeValue]) -> Ordering {
    let orders = left.iter().zip(right).filter_map(|(left, right)| left.compare(right));

    orders.fold(Ordering::Equal, Ordering::then)
}

/// The most items that a page returned or evaluated.
fn largest_page(read: &Read) -> usize {
    let sizes = read.pages.iter().flat_map(|page| [Some(page.items.len()), page.count, page.scanned_count]);

    sizes.flatten().max().unwrap_or(0)
}

/// An unpaged Scan of a global index, compared with the table.
pub(super) struct Snapshot {
    pub(super) entries: Vec<Item>,
    /// The key of an entry that the index never had to hold.
    pub(super) wrong: Option<Item>,
    /// The keys whose entries are out of date.
    pub(super) lagging: BTreeSet<Item>,
}

impl Snapshot {
    pub(super) fn new(table: &Table, index: &Index, entries: &[Item]) -> Self {
        let entries: Vec<Item> = entries.iter().map(canonical).collect();
        let mut by_key: BTreeMap<Item, Vec<&Item>> =
            table.cells.keys().map(|key| (key.clone(), Vec::new())).collect_tree();
        entries
            .iter()
            .for_each(|entry| by_key.entry(table.schema.key.extract(entry)).or_default().push(entry));
        let (mut wrong, mut lagging) = (None, BTreeSet::new());
        for (key, shown) in by_key {
            let Some(versions) = table.content(&key).versions() else { continue };
            let is_current = |version: &super::table::Version| {
                version
                    .as_ref()
                    .and_then(|item| table.schema.entry(index, item))
                    .iter()
                    .eq(shown.iter().copied())
            };
            if !shown.iter().all(|entry| table.ever_had(index, entry)) {
                wrong = Some(key);
            } else if !versions.iter().any(is_current) {
                lagging.insert(key);
            }
        }
        Self { entries, wrong, lagging }
    }

    /// The entries that `index` should hold for the known items of `table` (expected), and this snapshot's entries (actual), both
    /// sorted. Items whose content the model does not know for certain are left out. The two lists may be equal.
    pub(super) fn difference(&self, table: &Table, index: &Index) -> Difference {
        let expected = table.items().filter_map(|item| table.schema.entry(index, item)).collect();
        let is_certain = |entry: &&Item| table.content(&table.schema.key.extract(entry)).certain().is_some();
        Difference::new(
            Aspect::Index,
            [sorted(expected)],
            sorted(self.entries.iter().filter(is_certain).collect()),
        )
    }
}
