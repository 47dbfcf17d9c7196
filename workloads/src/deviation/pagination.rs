//! Short and empty pages. The store cuts a page itself when the proxy lowers the `Limit`, so the cursor is a real one.
//!
//! The exception is an empty first page of a filtered search, which stands for items that do not exist. Its cursor is the
//! key of such an item, just before the first real one. A scan orders partition keys by their hashes, so such a key may be
//! hard to guess. The proxy then remembers the cursor, and starts the next page at the beginning.

use std::collections::VecDeque;

use bytes::Bytes;
use http::{Response, StatusCode};
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::catalogue::Effect;
use super::node::Node;
use super::request::{ApiRequest, members};
use super::tables::{Table, hash};
use crate::relay::{Broken, json, response};

const START: &str = "ExclusiveStartKey";
const CURSOR: &str = "LastEvaluatedKey";

/// How many keys are tried as an invented cursor.
const GUESSES: i64 = 32;

/// How many invented cursors are remembered.
const CURSORS_MAX: usize = 10_000;

/// How far a remembered cursor lies from a real key, so that no item has it.
const FAR: i64 = 1_000_000_007;

/// An item has at most 400 KB, so a page with this `Limit` or less never ends early.
const ITEMS_IN_A_MEGABYTE: u64 = 3;

/// Identifies the page that a search asks for. A later page is known by its cursor, since a filter's values may change.
pub(super) fn page_id(request: &ApiRequest) -> u64 {
    request.body.get(START).map_or_else(|| hash(&request.body), |start| page_after(request, start))
}

fn page_after(request: &ApiRequest, start: &Value) -> u64 {
    hash((request.table(), &request.body["IndexName"], start))
}

fn is_filtered(request: &ApiRequest) -> bool {
    ["FilterExpression", "QueryFilter", "ScanFilter"].iter().any(|filter| request.body.get(filter).is_some())
}

/// Whether it is a query for one whole primary key.
fn reads_one_item(request: &ApiRequest, table: &Table) -> bool {
    let expression = request.body["KeyConditionExpression"].as_str().unwrap_or_default();
    let equalities = expression.replace("<=", "").replace(">=", "").matches('=').count();
    let older = members(&request.body["KeyConditions"]).filter(|(_, one)| one["ComparisonOperator"] == "EQ");
    request.body.get("IndexName").is_none() && equalities + older.count() >= table.keys.len()
}

/// The `Limit` that has this effect on a search whose `whole` page is known, if it can have the effect.
pub(super) fn limit_for(effect: Effect, request: &ApiRequest, table: &Table, whole: &Value) -> Option<u64> {
    let scanned = whole["ScannedCount"].as_u64()?;
    let may_end_early =
        scanned >= 2 && request.body["Limit"].as_u64().is_none_or(|limit| limit > ITEMS_IN_A_MEGABYTE);
    match effect {
        Effect::EarlyEnd => may_end_early.then_some(scanned / 2),
        Effect::EmptyFirstPage => {
            let is_first = request.body.get(START).is_none();
            (is_first && is_filtered(request) && whole["Count"] != 0 && !reads_one_item(request, table))
                .then_some(1)
        }
        _ => (may_end_early && whole.get(CURSOR).is_none()).then_some(scanned),
    }
}

/// The pages of scans that follow a remembered cursor.
#[derive(Default)]
pub(super) struct Cursors(Mutex<VecDeque<u64>>);

impl Cursors {
    /// The scan to send for one that has a remembered cursor.
    pub(super) fn resolve(&self, request: &ApiRequest) -> Option<ApiRequest> {
        let page = page_after(request, request.body.get(START).filter(|_| is_scan(request))?);
        self.0.lock().contains(&page).then(|| request.setting(START, Value::Null))
    }

    /// The short or empty page in place of the `whole` one, and the identity of the next page.
    pub(super) async fn cut(
        &self,
        node: &Node,
        effect: Effect,
        (request, table): (&ApiRequest, &Table),
        whole: &Value,
    ) -> Result<Option<(Response<Bytes>, u64)>, Broken> {
        let Some(limit) = limit_for(effect, request, table, whole) else { return Ok(None) };
        let limited = self.resolve(request).as_ref().unwrap_or(request).setting("Limit", limit.into());
        let mut page = json(&node.send(&limited).await?);
        if effect == Effect::EmptyFirstPage && page["Count"] != 0 {
            let guessed = cursor_before(node, &limited, table, &page[CURSOR]).await?;
            let Some(cursor) = guessed.or_else(|| self.invent(request, table, &page[CURSOR])) else {
                return Ok(None);
            };
            (page["Count"], page["ScannedCount"], page[CURSOR]) = (json!(0), json!(0), cursor);
            page.get_mut("Items").into_iter().for_each(|items| *items = json!([]));
        }
        Ok(page.get(CURSOR).map(|cursor| (response(StatusCode::OK, &page), page_after(request, cursor))))
    }

    /// A cursor that stands for the beginning of a scan. A query gets none: its order is known, so a key outside its
    /// condition is one that DynamoDB would never return.
    fn invent(&self, request: &ApiRequest, table: &Table, first: &Value) -> Option<Value> {
        let name = table.keys.last().filter(|_| is_scan(request))?;
        let mut cursor = first.clone();
        // Its order does not matter, only that no item has it.
        cursor[name] = preceding(&first[name], true, FAR).unwrap_or_else(|| match &first[name] {
            key if key.get("B").is_some() => json!({"B": "Z3Jvd2xlci1jdXJzb3ItMA=="}),
            key if key.get("N").is_some() => json!({"N": (i64::MAX - FAR).to_string()}),
            _ => json!({"S": format!("~{FAR}")}),
        });
        let mut pages = self.0.lock();
        pages.truncate(CURSORS_MAX);
        pages.push_front(page_after(request, &cursor));
        Some(cursor)
    }
}

fn is_scan(request: &ApiRequest) -> bool {
    request.operation == "Scan"
}

/// A key that the store accepts as a cursor, and from which this search for one item still finds the `first`.
async fn cursor_before(
    node: &Node,
    search: &ApiRequest,
    table: &Table,
    first: &Value,
) -> Result<Option<Value>, Broken> {
    let Some(name) = table.keys.last() else { return Ok(None) };
    let is_ascending = search.body["ScanIndexForward"] != false;
    for attribute in (1..=GUESSES).map_while(|number| preceding(&first[name], is_ascending, number)) {
        let mut cursor = first.clone();
        cursor[name] = attribute;
        if json(&node.send(&search.setting(START, cursor.clone())).await?)[CURSOR] == *first {
            return Ok(Some(cursor));
        }
    }
    Ok(None)
}

/// One of the strings or integers that a search meets just before this one.
fn preceding(key: &Value, is_ascending: bool, number: i64) -> Option<Value> {
    if let Some(text) = key["S"].as_str() {
        let mut text = text.to_owned();
        if is_ascending {
            let last = char::from_u32(u32::from(text.pop()?).checked_sub(1)?)?;
            text.push(last);
        }
        return Some(json!({"S": format!("{text}~{number}")}));
    }
    let integer = key["N"].as_str()?.parse::<i64>().ok()?;
    Some(json!({"N": integer.checked_add(if is_ascending { -number } else { number })?.to_string()}))
}
