//! The check `pagination`: the pages of a Query or Scan against their requests and against each other.
//!
//! Whether an item was skipped depends on concurrent writes. The general engines decide that from the projected reads.

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::call::Call;
use super::indexes::LOCAL_INDEX;
use super::item::{INDEX_KEY, Item, LARGE, padding, scalar};
use super::rule::{self, Inspection};
use crate::anomaly::dynamodb::{
    ITEM_OUTSIDE_QUERY, PAGE_OUT_OF_ORDER, PAGE_OVER_LIMIT, PHANTOM_ITEM, REPEATED_ITEM, WRONG_COUNT,
    WRONG_CURSOR,
};
use crate::history::{History, Key, Operation, TRANSACTION, objects_of};
use crate::verdict::{Budget, Check, CheckResult};
use crate::wording::shown;

const PAGE_BYTES_MAX: usize = 1 << 20;

pub(super) struct Pagination;

pub(crate) fn is_paged(operation: &Operation<'_>) -> bool {
    matches!(operation.api(), Some("Query" | "Scan"))
}

impl Check for Pagination {
    fn name(&self) -> &'static str {
        "pagination"
    }

    fn judge(&self, history: &History<'_>, _budget: &Budget) -> CheckResult {
        let written = written_keys(history);
        let paged = history.operations().iter().filter(|operation| is_paged(operation));
        let findings = rule::apply(paged, |_, inspection| {
            inspect(inspection);
            // The models of sets and banks see every item of a page themselves.
            if inspection.table.layout.is_composite() {
                inspection.each(|inspection, call| phantoms(inspection, call, &written));
            }
        });
        findings.answer()
    }
}

fn written_keys(history: &History<'_>) -> FxHashSet<Key> {
    let mut keys = FxHashSet::default();
    for operation in history.operations() {
        match operation.f() {
            "write" | "cas" => keys.extend(operation.key().cloned()),
            TRANSACTION => {
                let steps = operation.argument_told().to_value();
                keys.extend(
                    objects_of(&steps).filter(|(_, is_written)| *is_written).map(|(key, _)| key.into()),
                );
            }
            _ => {}
        }
    }
    keys
}

fn phantoms(inspection: &mut Inspection<'_>, call: &Call, written: &FxHashSet<Key>) {
    for item in call.items().filter(|_| call.index().is_none()) {
        let key = inspection.key(item);
        if !written.contains(&key) {
            inspection.violation(
                PHANTOM_ITEM,
                Some(item),
                format!("returned key {key}, which was never written"),
            );
        }
    }
}

/// The rules that need nothing but the calls of one operation.
pub(super) fn inspect(inspection: &mut Inspection<'_>) {
    let (mut seen, mut pages) = (BTreeMap::new(), BTreeMap::new());
    inspection.each(|inspection, call| {
        if !call.is_page() {
            return;
        }
        let segment = call.request["Segment"].as_u64();
        let page = (segment, *pages.entry(segment).and_modify(|page| *page += 1).or_insert(1));
        let mut repeats = false;
        for item in call.items() {
            // An item that is rewritten during the read may come again at its new position in an index.
            let version = call.index().and_then(|_| item.value(inspection.table.layout));
            if let Some(first) = seen.insert((item.key(), version), page) {
                let (key, first, again) = (inspection.key(item), page_name(first), page_name(page));
                let predicate = format!("returned key {key} on {first} and again on {again}");
                inspection.violation(REPEATED_ITEM, Some(item), predicate);
                repeats = true;
            }
            membership(inspection, call, item);
        }
        // A repeat disturbs order, counts and cursor as well, and is one defect.
        if !repeats {
            order(inspection, call);
            counts(inspection, call);
            cursor(inspection, call);
        }
    });
}

fn page_name((segment, page): (Option<u64>, usize)) -> String {
    segment.map_or_else(|| format!("page {page}"), |segment| format!("page {page} of segment {segment}"))
}

fn membership(inspection: &mut Inspection<'_>, call: &Call, item: Item<'_>) {
    for member in ["KeyConditionExpression", "FilterExpression"] {
        if let Some(clause) = failed_clause(&call.request, member, item) {
            let predicate =
                format!("returned key {}, which fails the {member} {clause}", inspection.key(item));
            inspection.violation(ITEM_OUTSIDE_QUERY, Some(item), predicate);
        }
    }
}

/// The comparison that an item fails. Growler's conditions compare key attributes with `=` and `<`, joined by `AND`.
fn failed_clause(request: &Value, member: &str, item: Item<'_>) -> Option<String> {
    request[member].as_str()?.split(" AND ").find_map(|clause| {
        let mut words = clause.split(' ');
        let (name, operator) = (words.next()?, words.next()?);
        let operand = scalar(&request["ExpressionAttributeValues"][words.next()?], "S")?;
        let found = item.text(name)?;
        let holds = if operator == "<" { found < operand } else { found == operand };
        (!holds).then(|| format!("`{name} {operator} {operand:?}` with {found:?}"))
    })
}

fn sort_key(call: &Call) -> &'static str {
    match call.index() {
        None => "sk",
        Some(LOCAL_INDEX) => INDEX_KEY,
        Some(_) => "pk",
    }
}

fn is_descending(call: &Call) -> bool {
    call.request["ScanIndexForward"] == false
}

/// Whether a Query must return `one` before `other`. AWS documents no order for a Scan, or for equal index keys.
fn precedes(call: &Call, one: Item<'_>, other: Item<'_>) -> bool {
    let keys = one.text(sort_key(call)).zip(other.text(sort_key(call))).filter(|_| call.api == "Query");
    keys.is_some_and(|(one, other)| if is_descending(call) { one > other } else { one < other })
}

fn order(inspection: &mut Inspection<'_>, call: &Call) {
    let mut previous = Item(&call.request["ExclusiveStartKey"]);
    for item in call.items() {
        if precedes(call, item, previous) {
            let name = sort_key(call);
            let show = |item: Item<'_>| {
                format!("key {} (`{name}` = {:?})", inspection.key(item), item.text(name).unwrap_or_default())
            };
            let direction = if is_descending(call) { "descending" } else { "ascending" };
            let predicate =
                format!("returned {} after {}, but the order is {direction}", show(item), show(previous));
            inspection.violation(PAGE_OUT_OF_ORDER, Some(item), predicate);
        }
        previous = item;
    }
}

fn counts(inspection: &mut Inspection<'_>, call: &Call) {
    let items = call.items().count() as u64;
    let is_filtered = call.request.get("FilterExpression").is_some();
    let layout = inspection.table.layout;
    let sizes =
        || call.items().filter(|_| layout.is_composite()).filter_map(|item| item.value(layout)).map(padding);
    let is_cut = call.response.get("LastEvaluatedKey").is_some()
        && sizes().sum::<usize>() + padding(LARGE) > PAGE_BYTES_MAX;
    for (name, may_exceed) in [("Count", false), ("ScannedCount", is_filtered)] {
        let count = &call.response[name];
        if count.is_null() {
            inspection.oddity("a page without `Count` or `ScannedCount`");
        } else if name == "ScannedCount" && is_cut && *count == items + 1 {
            // AWS does not say whether the item that crosses the limit counts as evaluated.
            inspection.oddity("a `ScannedCount` that includes the item beyond 1 MB");
        } else if !count.as_u64().is_some_and(|count| count == items || (may_exceed && count > items)) {
            let predicate = format!("returned a page of {items} items with {name} {}", shown(Some(count)));
            inspection.violation(WRONG_COUNT, None, predicate);
        }
    }
    let evaluated = call.response["ScannedCount"].as_u64().filter(|_| is_filtered).unwrap_or(0).max(items);
    if let Some(limit) = call.request["Limit"].as_u64().filter(|limit| evaluated > *limit) {
        inspection.violation(
            PAGE_OVER_LIMIT,
            None,
            format!("evaluated {evaluated} items with Limit {limit}"),
        );
    }
    // One item may cross the limit.
    if sizes().skip(1).sum::<usize>() > PAGE_BYTES_MAX {
        inspection.oddity("a page that is not cut at 1 MB");
    }
}

fn cursor(inspection: &mut Inspection<'_>, call: &Call) {
    let Some(cursor) = call.response.get("LastEvaluatedKey").map(Item) else { return };
    if !cursor.is_key() || cursor.text(INDEX_KEY).is_some() != call.index().is_some() {
        inspection.oddity("a `LastEvaluatedKey` with other attributes than the keys of table and index");
    }
    // A page that is not full may stop at an item that it does not return.
    let is_full = call.request["Limit"] == call.items().count();
    let is_elsewhere = |last: Item<'_>| {
        last.key() != cursor.key()
            || cursor.text(INDEX_KEY).is_some_and(|key| last.text(INDEX_KEY) != Some(key))
    };
    let show = |item: Item<'_>| match item.text(INDEX_KEY) {
        Some(key) => format!("{} (index key {key:?})", inspection.key(item)),
        None => inspection.key(item).to_string(),
    };
    let why = match call.items().last() {
        Some(last) if (is_full && is_elsewhere(last)) || precedes(call, cursor, last) => {
            format!("but the page ends with key {}", show(last))
        }
        _ if cursor.key().0.is_none() || cursor.key().1.is_none() => "which is no primary key".to_owned(),
        _ => match failed_clause(&call.request, "KeyConditionExpression", cursor) {
            Some(clause) => format!("which fails the key condition {clause}"),
            None => return,
        },
    };
    let predicate = format!("returned LastEvaluatedKey {}, {why}", show(cursor));
    inspection.violation(WRONG_CURSOR, Some(cursor), predicate);
}
