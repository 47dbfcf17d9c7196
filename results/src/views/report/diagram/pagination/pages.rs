//! The recorded pages of one Query or Scan, and the position among them of an item that they lack.

use std::collections::BTreeMap;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::dynamodb::item::INDEX_KEY;
use growler_checker::history::{Operation, Outcome};
use serde_json::Value;

use crate::views::report::diagram::table::{list, text};

/// How far back, in operations, `Pages::of` searches for the first operation of a request.
const OPERATIONS_MAX: usize = 5_000;

/// The most other Scans that are examined to infer where a skipped item belongs.
const WITNESSES_MAX: usize = 32;

/// The key of a returned item, or a cursor (`ExclusiveStartKey` or `LastEvaluatedKey`).
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Item {
    /// The key in the history's notation: `pk` or `pk/sk`.
    pub(super) key: String,
    pk: String,
    pub(super) sk: String,
    pub(super) index_key: Option<String>,
}

impl Item {
    /// Parses `[pk, sk, value, index key]` or DynamoDB's JSON, and strips `prefix` from the partition key.
    fn new(item: &Value, prefix: &str) -> Self {
        let part = |at: usize, name: &str| item[at].as_str().or(item[name]["S"].as_str());
        let pk = part(0, "pk").map_or("(none)", |pk| pk.strip_prefix(prefix).unwrap_or(pk));
        let sk = part(1, "sk").filter(|sk| *sk != "-");
        Self {
            key: sk.map_or_else(|| pk.to_owned(), |sk| format!("{pk}/{sk}")),
            pk: pk.to_owned(),
            sk: sk.unwrap_or_default().to_owned(),
            index_key: part(3, INDEX_KEY).map(str::to_owned),
        }
    }

    /// Its key for display, with its index key if it has one.
    pub(super) fn name(&self) -> String {
        let index_key = self.index_key.as_deref().map(|key| format!(" ({})", text(key))).unwrap_or_default();
        text(&self.key) + &index_key
    }
}

#[derive(Debug)]
pub(super) struct Page {
    /// Its position in the operation's `calls`.
    call: usize,
    is_query: bool,
    pub(super) request: Value,
    pub(super) segment: Option<u64>,
    /// The partition key that a Query of the table names.
    partition: Option<String>,
    /// The page's number within its segment, from 1, as the check counts it.
    pub(super) number: usize,
    pub(super) start: Option<Item>,
    pub(super) items: Vec<Item>,
    pub(super) count: Value,
    pub(super) scanned: Value,
    pub(super) last: Option<Item>,
}

impl Page {
    pub(super) fn name(&self) -> String {
        let segment = self.segment.map(|segment| format!(" of segment {segment}")).unwrap_or_default();
        format!("page {}{segment}", self.number)
    }

    /// Whether a Query of the table must return `one` before `other`.
    fn precedes(&self, one: &Item, other: &Item) -> bool {
        if self.request["ScanIndexForward"] == false { one.sk > other.sk } else { one.sk < other.sk }
    }

    /// The expression in the request's field `member`, such as `FilterExpression`, with the placeholders of string values
    /// replaced by those values. `None` if the request has no such field.
    pub(super) fn expression(&self, member: &str) -> Option<String> {
        let fill = |word: &str| match &self.request["ExpressionAttributeValues"][word]["S"] {
            Value::Null => word.to_owned(),
            value => value.to_string(),
        };
        Some(self.request[member].as_str()?.splitn(16, ' ').map(fill).collect::<Vec<_>>().join(" "))
    }
}

/// The index of a page in `Pages::list`, and the index of an item on that page.
pub(super) type ItemPosition = (usize, usize);

/// The pages of one read, segment by segment.
#[derive(Debug)]
pub(super) struct Pages {
    pub(super) list: Vec<Page>,
    /// Some responses were too large to be recorded.
    pub(super) is_truncated: bool,
}

pub(super) fn is_paged(operation: &Operation<'_>) -> bool {
    matches!(operation.api(), Some("Query" | "Scan"))
}

impl Pages {
    /// Finds the recorded pages of `read`. A request that covers several items is recorded as one operation for each
    /// item, and only the first holds the calls, so this searches backwards among the client's overlapping operations.
    pub(super) fn of(read: &Operation<'_>, operations: &[Operation<'_>]) -> Option<Self> {
        let earlier = &operations[..operations.partition_point(|other| other.call <= read.call)];
        let same_client =
            earlier.iter().rev().take(OPERATIONS_MAX).filter(|op| op.session() == read.session());
        let mut request = same_client.take_while(|op| op.api() == read.api() && op.ret > Some(read.call));
        // The checker exposes `calls` only as a field of the JSON line, so the event is serialized to read it.
        request.find_map(|op| Some(Self::new(serde_json::to_value(op.completion?).ok()?.get("calls")?)))
    }

    fn new(calls: &Value) -> Self {
        let prefix = calls["table"]["prefix"].as_str().unwrap_or_default();
        let item = |item: &Value| Item::new(item, prefix);
        let is_page = |(_, call): &(usize, &Value)| {
            (call["api"] == "Query" || call["api"] == "Scan")
                && call["error"].is_null()
                && !call["response"].is_null()
        };
        let mut numbers = BTreeMap::new();
        let page = |(at, call): (usize, &Value)| {
            let (request, response) = (&call["request"], &call["response"]);
            let segment = request["Segment"].as_u64();
            Page {
                call: at,
                is_query: call["api"] == "Query",
                request: request.clone(),
                segment,
                partition: request["ExpressionAttributeValues"][":pk"]["S"]
                    .as_str()
                    .map(|pk| pk.strip_prefix(prefix).unwrap_or(pk).to_owned()),
                number: *numbers.entry(segment).and_modify(|number| *number += 1).or_insert(1),
                start: request.get("ExclusiveStartKey").map(item),
                items: list(&response["Items"]).iter().map(item).collect(),
                count: response["Count"].clone(),
                scanned: response["ScannedCount"].clone(),
                last: response.get("LastEvaluatedKey").map(item),
            }
        };
        let mut list: Vec<Page> = list(&calls["list"]).iter().enumerate().filter(is_page).map(page).collect();
        list.index_sort_by_key(|page| page.segment);
        Self { list, is_truncated: calls["truncated"] == true }
    }

    /// The page that the operation's call number `call` returned, with its index in `list`.
    pub(super) fn of_call(&self, call: usize) -> Option<(usize, &Page)> {
        self.list.iter().enumerate().find(|(_, page)| page.call == call)
    }

    pub(super) fn items(&self) -> impl Iterator<Item = (ItemPosition, &Item)> {
        let pages = self.list.iter().enumerate();
        pages.flat_map(|(at, page)| page.items.iter().enumerate().map(move |(slot, item)| ((at, slot), item)))
    }

    pub(super) fn find(&self, key: &str) -> impl Iterator<Item = (ItemPosition, &Item)> {
        self.items().filter(move |(_, item)| item.key == key)
    }

    /// The position at which a Query of the table should have returned the item `key`, going by the order of sort keys.
    /// `None` for a Scan or a Query of an index, or if the position is ambiguous.
    pub(super) fn position_in_query(&self, key: &str) -> Option<ItemPosition> {
        let (pk, sk) = key.rsplit_once('/')?;
        let first = self.list.first().filter(|page| page.is_query && page.request["IndexName"].is_null())?;
        let missing = Item { sk: sk.to_owned(), ..Item::default() };
        let covers = |page: &Page| page.partition.as_ref().is_none_or(|own| own == pk);
        self.find_position(covers, |item| (item.pk == pk).then(|| first.precedes(item, &missing)))
    }

    /// The position at which the Scan `read` should have returned the item `key`, and the other Scan from which it was
    /// inferred. A Scan has no documented order, so this uses the nearest Scan with the same `TotalSegments` that
    /// returned the item and determines a position. `None` if there is none.
    pub(super) fn position_in_scan<'h>(
        &self,
        key: &str,
        read: &Operation<'_>,
        operations: &'h [Operation<'h>],
    ) -> Option<(ItemPosition, &'h Operation<'h>)> {
        let segments = &self.list.first().filter(|page| !page.is_query)?.request["TotalSegments"];
        let returned_it = |op: &&Operation<'_>| {
            op.key() == read.key()
                && op.api() == Some("Scan")
                && op.outcome() == Outcome::Ok
                && op.result().is_some_and(|value| !value.is_null())
        };
        let mut scans: Vec<_> = operations.iter().filter(returned_it).collect();
        scans.index_sort_by_key(|scan| scan.call.abs_diff(read.call));
        scans.into_iter().take(WITNESSES_MAX).find_map(|scan| {
            let other = Self::of(scan, operations)?;
            let (position, _) = other.find(key).next()?;
            let page =
                Some(&other.list[position.0]).filter(|page| page.request["TotalSegments"] == *segments)?;
            let in_segment = other.items().filter(|((at, _), _)| other.list[*at].segment == page.segment);
            let is_before: BTreeMap<_, _> =
                in_segment.map(|(at, item)| (&item.key, at < position)).collect_tree();
            Some((
                self.find_position(
                    |own| own.segment == page.segment,
                    |item| is_before.get(&item.key).copied(),
                )?,
                scan,
            ))
        })
    }

    /// Finds the position of a missing item: just after the last item or cursor that precedes it.
    ///
    /// `covers` selects the pages that could hold the item. `is_before` says whether another item precedes it, or
    /// returns `None` if that is unknown. The result is `None` if the answers contradict each other or allow several
    /// positions.
    fn find_position(
        &self,
        covers: impl Fn(&Page) -> bool,
        is_before: impl Fn(&Item) -> Option<bool>,
    ) -> Option<ItemPosition> {
        let pages = self.list.iter().enumerate().filter(|(_, page)| covers(page));
        let start = (pages.clone().next()?.0, 0);
        // Each item and cursor, with the gap that follows it.
        let marks = pages.flat_map(|(at, page)| {
            let items = page.items.iter().zip(1..).map(move |(item, slot)| (item, (at, slot)));
            items.chain(page.last.iter().map(move |cursor| (cursor, (at + 1, 0))))
        });
        let marks: Vec<_> = marks.map(|(item, gap)| (is_before(item), gap)).collect();
        let split = marks.iter().rposition(|(side, _)| *side == Some(true)).map_or(0, |at| at + 1);
        let (before, after) = marks.split_at(split);
        let is_certain = before.iter().all(|(side, _)| *side != Some(false))
            && after.first().is_none_or(|(side, _)| side.is_some());
        let gap = before.last().map_or(start, |(_, gap)| *gap);
        (is_certain && covers(self.list.get(gap.0)?)).then_some(gap)
    }
}
