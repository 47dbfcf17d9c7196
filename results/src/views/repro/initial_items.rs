//! Estimates what the table held before a finding's first request. A wrong estimate only makes a script less likely to
//! see the anomaly.
//!
//! The *script* replays the finding's requests. An *image* is an item as a recorded request or response shows it.

use std::collections::BTreeSet;

use growler_checker::collections::index_sort::IndexSort;
use serde_json::Value;

use super::request::Request;
use crate::files::exchanges::items::{ItemKey, items_in};

/// The most initial items, which is enough to fill several pages.
const ITEMS_MAX: usize = 48;

/// The items that the script writes before it replays `requests`, which must be in the order in which they were sent. At
/// most `ITEMS_MAX` are returned, sorted by key; the item `finding_key` is the last to be left out. `table` holds the
/// `CreateTable` parameters.
pub(super) fn estimate(requests: &[Request<'_>], table: &Value, finding_key: Option<&str>) -> Vec<Value> {
    let mut by_relevance: Vec<_> = requests.iter().collect();
    by_relevance.index_sort_by_key(|request| (request.is_nearby(), request.exchange.secondary));
    let images: Vec<_> = by_relevance.iter().flat_map(|request| images(request)).collect();
    let written = requests.iter().flat_map(Request::actions).map(|(key, _)| key);
    let mut keys: Vec<_> = written.chain(images.iter().map(|(key, _)| key.clone())).collect();
    keys.index_sort_by_key(|key| !finding_key.is_some_and(|name| key.is(name)));
    let mut seen = BTreeSet::new();
    let has_sort_key = table["KeySchema"].get(1).is_some();
    keys.retain(|key| key.sk.is_some() == has_sort_key && seen.insert(key.clone()));
    let item = |key: &ItemKey| {
        let image = images.iter().find(|(other, _)| other == key).map(|(_, image)| *image);
        before_writes(key, image, requests)
    };
    let mut items: Vec<_> = keys.iter().filter_map(item).filter(is_plain_item).take(ITEMS_MAX).collect();
    items.index_sort_by_key(ItemKey::of);
    items
}

/// Whether an item in DynamoDB JSON has only the types that workloads write (`S`, `N`, `L`, `M`), and a string as its
/// sort key if it has one. The item comes from a faulty server, and even a correct server need not return another type,
/// such as a set, exactly as it was written.
fn is_plain_item(item: &Value) -> bool {
    item.get("sk").is_none_or(|sk| sk["S"].is_string())
        && item.as_object().is_some_and(|attributes| attributes.values().all(is_plain))
}

fn is_plain(value: &Value) -> bool {
    let is_list = value["L"].as_array().is_some_and(|elements| elements.iter().all(is_plain));
    value.as_object().is_some_and(|types| types.len() == 1)
        && (value["S"].is_string() || value["N"].is_string() || is_list || is_plain_item(&value["M"]))
}

/// The items that a request's response shows. For a nearby write, which is not part of the proof, also those that it
/// put.
fn images<'r>(request: &'r Request<'_>) -> Vec<(ItemKey, &'r Value)> {
    let shown = ["Item", "Items", "Responses", "Attributes"].map(|field| &request.response[field]);
    let put = request.actions().filter(|_| request.is_nearby()).map(|(_, action)| &action["Item"]);
    put.chain(shown).flat_map(items_in).collect()
}

/// Estimates an item's state before the finding's own writes, from the most relevant `image` of it. `None` means that
/// the item should start absent.
fn before_writes(key: &ItemKey, image: Option<&Value>, requests: &[Request<'_>]) -> Option<Value> {
    let own = requests.iter().filter(|request| !request.is_nearby());
    let actions =
        own.flat_map(|request| request.actions().map(move |(item, action)| (item, request, action)));
    let writes: Vec<_> =
        actions.filter(|(item, ..)| item == key).map(|(_, request, action)| (request, action)).collect();
    let Some(&(request, first)) = writes.first() else { return image.cloned() };
    // An item that already holds the written value would hide whether the write was applied.
    let is_older = |item: &Value| {
        let values = &first["ExpressionAttributeValues"];
        let updated =
            [&values[":v"], &values[":new"]].into_iter().filter(|_| first["UpdateExpression"].is_string());
        let mut written = updated.chain([&first["Item"]["v"]]);
        *item != first["Item"] && !written.any(|value| item.get("v") == Some(value))
    };
    // If the first write returned the old image, that is the state before it.
    if request.exchange.error.is_none() && first["ReturnValues"] == "ALL_OLD" {
        let old = &request.response["Attributes"];
        return (ItemKey::of(old).as_ref() == Some(key) && is_older(old)).then(|| old.clone());
    }
    // Otherwise adjust the image so that it satisfies the condition of the first conditional write that succeeded.
    let mut item = image.cloned();
    let accepted = writes.iter().filter(|(request, _)| request.exchange.error.is_none());
    let condition =
        accepted.map(|(_, action)| *action).find(|action| action["ConditionExpression"].is_string());
    if let Some(action) = condition {
        let text = action["ConditionExpression"].as_str()?;
        if text.starts_with("attribute_not_exists") {
            return None;
        }
        if let Some((name, value)) = text.split_once(" = ")
            && let Some(value) = action["ExpressionAttributeValues"].get(value)
        {
            let name = action["ExpressionAttributeNames"][name].as_str().unwrap_or(name);
            item.get_or_insert_with(|| action.get("Key").unwrap_or(&action["Item"]).clone())[name] =
                value.clone();
        }
    }
    let mut item = item.filter(is_older)?;
    writes.iter().for_each(|(_, action)| undo_append(&mut item, action));
    Some(item)
}

/// If `action` appends an element to the item's list, truncates the list just before that element.
fn undo_append(item: &mut Value, action: &Value) {
    let appended = &action["ExpressionAttributeValues"][":e"]["L"][0];
    if action["UpdateExpression"].is_string()
        && let Some(Value::Array(list)) = item.pointer_mut("/l/L")
        && let Some(at) = list.iter().position(|element| element == appended)
    {
        list.truncate(at);
    }
}
