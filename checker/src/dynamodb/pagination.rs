//! The check `pagination`: the pages of a Query or Scan against their requests and against each other.
//!
//! A *cursor* is a page's `LastEvaluatedKey`. An `Inspection` holds the API calls of one operation, and collects their
//! violations.
//!
//! Whether an item was skipped depends on concurrent writes. Checks such as that of linearizability decide that, treating a
//! page as one read of each item that it covers.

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
use crate::finding::facts::dynamodb::CallRule;
use crate::finding::facts::dynamodb::page::{Comparison, CursorEffect, PageRule as Rule, Place};
use crate::history::{History, Key, Operation, TRANSACTION, objects_of};
use crate::verdict::interim::Interim;
use crate::verdict::summands::Counted;
use crate::verdict::{Budget, Check, Report};

const PAGE_BYTES_MAX: usize = 1 << 20;

pub(crate) const NAME: &str = "pagination";

#[derive(Default)]
pub(crate) struct Pagination {
    /// The keys written anywhere in the history, if the check sees only a batch of its operations at a time.
    written: FxHashSet<Key>,
}

impl Pagination {
    pub(crate) fn add_writes(&mut self, history: &History<'_>) {
        self.written.extend(written_keys(history));
    }
}

/// Whether, for the model with this name, the check must be given the whole history's written keys, to find items that nobody
/// wrote. False for `set` and `bank`, whose own checks find them.
pub(crate) fn needs_written_keys(model: &str) -> bool {
    !matches!(model, "set" | "bank")
}

pub(crate) fn is_paged(operation: &Operation<'_>) -> bool {
    matches!(operation.api(), Some("Query" | "Scan"))
}

impl Check for Pagination {
    fn name(&self) -> &'static str {
        NAME
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, interim: &Interim<'_>) -> Report {
        let written = written_keys(history);
        let paged = history.operations().iter().filter(|operation| is_paged(operation));
        let mut short_cursors = 0_u64;
        let mut findings = rule::apply(paged, |_, inspection| {
            inspect(inspection);
            short_cursors += u64::from(inspection.calls.iter().any(|call| call.short_cursor().is_some()));
            // The checks of sets and banks find unwritten items themselves.
            if inspection.table.layout.is_composite() {
                inspection.each(|inspection, call| phantoms(inspection, call, [&written, &self.written]));
            }
        });
        if short_cursors > 0 && !findings.has(WRONG_CURSOR) {
            let after = format!(
                " of the index reads, LastEvaluatedKey lacked the index key `{INDEX_KEY}`, which DynamoDB includes. If entries \
                 are missing from an index, that may be the cause"
            );
            findings.counted_warning("short cursors", Counted::new("warning: in ", short_cursors, &after));
        }
        findings.report_to(interim)
    }
}

fn written_keys(history: &History<'_>) -> FxHashSet<Key> {
    let mut keys = FxHashSet::default();
    for operation in history.operations() {
        match operation.f() {
            "write" | "cas" => keys.extend(operation.key().cloned()),
            TRANSACTION => {
                let steps = operation.lazy_argument().to_value();
                keys.extend(
                    objects_of(&steps).filter(|(_, is_written)| *is_written).map(|(key, _)| key.into()),
                );
            }
            _ => {}
        }
    }
    keys
}

fn phantoms(inspection: &mut Inspection<'_>, call: &Call, written: [&FxHashSet<Key>; 2]) {
    for (position, item) in call.items().enumerate().filter(|_| call.index().is_none()) {
        let key = inspection.key(item);
        if !written.iter().any(|keys| keys.contains(&key)) {
            inspection.violation(PHANTOM_ITEM, Some(item), Rule::PhantomItem { position });
        }
    }
}

/// Checks the pages of one operation by the rules that need no other operation: repeats, conditions, order, counts and cursors.
pub(super) fn inspect(inspection: &mut Inspection<'_>) {
    let (mut seen, mut pages) = (BTreeMap::new(), BTreeMap::new());
    inspection.each(|inspection, call| {
        if !call.is_page() {
            return;
        }
        let segment = call.request["Segment"].as_u64();
        let page = *pages.entry(segment).and_modify(|page| *page += 1).or_insert(1);
        let mut fresh = Vec::new();
        for (position, item) in call.items().enumerate() {
            // An item that is rewritten during the read may be returned again at its new position in an index.
            let version = call.index().and_then(|_| item.value(inspection.table.layout));
            let again = Place { call: inspection.current, segment, page, position };
            match seen.insert((item.key(), version), again.clone()) {
                Some(first) => {
                    inspection.violation(REPEATED_ITEM, Some(item), Rule::RepeatedItem { first, again });
                }
                None => fresh.push((position, item)),
            }
            membership(inspection, call, position, item);
        }
        // A repeated item also disturbs the order, counts and cursor, but is one defect. So the order ignores it, and the
        // counts and cursor may include it or not.
        order(inspection, call, &fresh);
        counts(inspection, call, fresh.len());
        cursor(inspection, call, &fresh);
    });
    blame_short_cursor(inspection);
}

/// Reports an index cursor that lacks the index key, but only if the page that continues from it is rejected or repeats
/// an item. Otherwise the cursor is harmless, since a server can look up the index key from the item.
fn blame_short_cursor(inspection: &mut Inspection<'_>) {
    let calls = inspection.calls;
    let wrong = inspection.violations.iter().filter_map(|violation| match &violation.rule {
        CallRule::Page(Rule::RepeatedItem { first, again }) if first.call != again.call => {
            Some((violation.call, CursorEffect::Repeated))
        }
        _ => None,
    });
    let rejected = calls.iter().position(|call| call.error.as_deref() == Some("ValidationException"));
    let blamed = wrong.chain(rejected.map(|at| (at, CursorEffect::Rejected))).find_map(|(next, effect)| {
        let start = calls[next].request.get("ExclusiveStartKey")?;
        let returned_it = |call: &Call| call.short_cursor().is_some_and(|cursor| cursor.0 == start);
        Some((calls[..next].iter().rposition(returned_it)?, effect))
    });
    if let Some((at, effect)) = blamed {
        inspection.current = at;
        let rule = Rule::CursorWithoutIndexKey { attribute: INDEX_KEY.into(), effect };
        inspection.violation(WRONG_CURSOR, calls[at].short_cursor(), rule);
    }
}

fn membership(inspection: &mut Inspection<'_>, call: &Call, position: usize, item: Item<'_>) {
    for member in ["KeyConditionExpression", "FilterExpression"] {
        if let Some(comparison) = failed_clause(&call.request, member, item) {
            let rule = Rule::ItemOutsideQuery { position, expression: member.into(), comparison };
            inspection.violation(ITEM_OUTSIDE_QUERY, Some(item), rule);
        }
    }
}

/// The first comparison that `item` fails in the expression `request[member]`, such as the `KeyConditionExpression`. None if it
/// fails none, or the request has no such expression. Only growler's own conditions are understood: `=` and `<` on strings,
/// joined by `AND`. A comparison of an attribute that the item lacks is skipped.
fn failed_clause(request: &Value, member: &str, item: Item<'_>) -> Option<Comparison> {
    request[member].as_str()?.split(" AND ").find_map(|clause| {
        let mut words = clause.split(' ');
        let (name, operator) = (words.next()?, words.next()?);
        let operand = scalar(&request["ExpressionAttributeValues"][words.next()?], "S")?;
        let found = item.text(name)?;
        let holds = if operator == "<" { found < operand } else { found == operand };
        (!holds).then(|| Comparison {
            attribute: name.into(),
            operator: operator.into(),
            operand: operand.into(),
            observed: found.into(),
        })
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

fn order(inspection: &mut Inspection<'_>, call: &Call, items: &[(usize, Item<'_>)]) {
    let (mut previous_position, mut previous) = (None, Item(&call.request["ExclusiveStartKey"]));
    for &(position, item) in items {
        if precedes(call, item, previous) {
            let value = |item: Item<'_>| item.text(sort_key(call)).unwrap_or_default().to_owned();
            let rule = Rule::ItemOutOfOrder {
                position,
                attribute: sort_key(call).into(),
                observed: value(item),
                previous: value(previous),
                previous_key: inspection.key(previous),
                previous_position,
                is_descending: is_descending(call),
            };
            inspection.violation(PAGE_OUT_OF_ORDER, Some(item), rule);
        }
        (previous_position, previous) = (Some(position), item);
    }
}

/// Checks a page's `Count` and `ScannedCount` against its items, and that it keeps to the request's `Limit`. A missing count or
/// a page over 1 MB is only noted. `fresh` is the number of items that are not repeats.
fn counts(inspection: &mut Inspection<'_>, call: &Call, fresh: usize) {
    let items = call.items().count();
    let number = |value: &Value| usize::try_from(value.as_u64()?).ok();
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
        } else if !number(count).is_some_and(|count| count >= fresh && (count <= items || may_exceed)) {
            let rule = Rule::WrongCount { member: name.into(), items, observed: count.clone(), may_exceed };
            inspection.violation(WRONG_COUNT, None, rule);
        }
    }
    let evaluated = number(&call.response["ScannedCount"]).filter(|_| is_filtered).unwrap_or(0).max(items);
    if let Some(limit) = number(&call.request["Limit"]).filter(|limit| evaluated - (items - fresh) > *limit) {
        inspection.violation(PAGE_OVER_LIMIT, None, Rule::OverLimit { limit, evaluated });
    }
    // One item may cross the limit.
    if sizes().skip(1).sum::<usize>() > PAGE_BYTES_MAX {
        inspection.oddity("a page that is not cut at 1 MB");
    }
}

fn cursor(inspection: &mut Inspection<'_>, call: &Call, fresh: &[(usize, Item<'_>)]) {
    let Some(cursor) = call.response.get("LastEvaluatedKey").map(Item) else { return };
    if !cursor.is_key() || (cursor.text(INDEX_KEY).is_some() && call.index().is_none()) {
        inspection.oddity("a `LastEvaluatedKey` with other attributes than the keys of table and index");
    }
    let is_elsewhere = |last: Item<'_>| {
        last.key() != cursor.key()
            || cursor.text(INDEX_KEY).is_some_and(|key| last.text(INDEX_KEY) != Some(key))
    };
    // A page that is not full may stop at an item that it does not return.
    let is_full = |items: usize| call.request["Limit"] == items;
    let contradicts =
        |last: Item<'_>, items| (is_full(items) && is_elsewhere(last)) || precedes(call, cursor, last);
    let index_key = |item: Item<'_>| item.text(INDEX_KEY).map(str::to_owned);
    let items = call.items().count();
    let rule = match call.items().last().zip(fresh.last()) {
        Some((last, (_, last_fresh)))
            if contradicts(last, items) && contradicts(*last_fresh, fresh.len()) =>
        {
            Rule::CursorNotLastItem {
                index_key: index_key(cursor),
                last_key: inspection.key(last),
                last_index_key: index_key(last),
                is_full: is_full(items),
            }
        }
        _ if cursor.key().0.is_none() || cursor.key().1.is_none() => Rule::IncompleteCursor {},
        _ => match failed_clause(&call.request, "KeyConditionExpression", cursor) {
            Some(comparison) => Rule::CursorOutsideQuery { comparison },
            None => return,
        },
    };
    inspection.violation(WRONG_CURSOR, Some(cursor), rule);
}
