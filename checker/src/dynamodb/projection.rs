//! Projects DynamoDB's responses onto reads of registers, for the *general engines*: the checks that know nothing of DynamoDB,
//! such as that of linearizability. A *composite* item repeats its numeric value in several attributes.
//!
//! DynamoDB reads each item of a page or a batch at some moment between the request and the response. So such a response is
//! one read of every item that it covers, and an item that it leaves out was read as absent.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::call::Schema;
use super::item::{INDEX_KEY, Item, Layout, integer, shorten};
use crate::history::{EventType, Key};

/// The number that a composite `item`, given in DynamoDB's JSON, stores. If its attributes disagree, an object with the value
/// of each. Only the attributes in `projection`, the request's ProjectionExpression, are compared; `None` means all.
#[must_use]
pub fn register_value(layout: Layout, item: &Value, projection: Option<&str>) -> Value {
    let mut names = layout.required().iter().copied().chain(layout.optional()).map(|(name, _)| name);
    let is_projected = |name: &str| projection.is_none_or(|names| names.split(", ").any(|one| one == name));
    if let Some(value) = Item(item).value(layout) {
        let expected = layout.attributes(Item(item).text("sk").unwrap_or_default(), value);
        if names.clone().all(|name| !is_projected(name) || item.get(name) == expected.get(name)) {
            return value.into();
        }
    }
    let part = |name: &str| (name.to_owned(), attribute_value(name, &item[name]));
    names.by_ref().filter(|name| is_projected(name)).map(part).collect()
}

/// What the attribute `name` of a composite item holds: its number, the string of the index key, or null if it is missing. A
/// malformed attribute gives its JSON text, shortened if long.
fn attribute_value(name: &str, attribute: &Value) -> Value {
    let value = match name {
        _ if attribute.is_null() => Some(Value::Null),
        "l" => integer(&attribute["L"][0]).map(Value::from),
        "m" => integer(&attribute["M"]["v"]).map(Value::from),
        "t" => attribute["S"]
            .as_str()
            .and_then(|text| text.trim_end_matches('-').parse::<i64>().ok())
            .map(Value::from),
        INDEX_KEY => attribute["S"].as_str().map(Value::from),
        _ => integer(attribute).map(Value::from),
    };
    let mut value = value.unwrap_or_else(|| attribute.to_string().into());
    shorten(&mut value);
    value
}

/// `[key, value]` of an `item` in DynamoDB's JSON, as the result of an `index-read` lists it. Long strings are shortened.
#[must_use]
pub fn index_entry(table: &Schema, item: &Value) -> Value {
    let mut entry = json!([table.key_of(Item(item)), register_value(table.layout, item, None)]);
    shorten(&mut entry);
    entry
}

/// The values that one page or batch returned, by key, to be recorded as reads of single registers.
#[derive(Debug)]
pub struct Reads(BTreeMap<Key, Vec<Value>>);

impl Reads {
    /// Groups the values of the returned `items`, which are in DynamoDB's JSON, by key. `projection` is the request's
    /// ProjectionExpression.
    #[must_use]
    pub fn new(table: &Schema, items: impl Iterator<Item = Value>, projection: Option<&str>) -> Self {
        let mut values: BTreeMap<Key, Vec<Value>> = BTreeMap::new();
        for item in items {
            let value = register_value(table.layout, &item, projection);
            values.entry(table.key_of(Item(&item))).or_default().push(value);
        }
        Self(values)
    }

    /// The value that was read for a key: null if the item was left out, and a list of values if it came more than once.
    #[must_use]
    pub fn of(&self, key: &Key) -> Value {
        match self.0.get(key).map(Vec::as_slice) {
            None => Value::Null,
            Some([value]) => value.clone(),
            Some(several) => several.into(),
        }
    }
}

/// Whether the outcome of a retry with the same ClientRequestToken replaces the outcome of the earlier request. The
/// transaction committed if any request succeeded, and failed only if all failed.
#[must_use]
pub fn retry_decides(earlier: EventType, retry: EventType) -> bool {
    matches!(
        (earlier, retry),
        (EventType::Fail, EventType::Ok | EventType::Info) | (EventType::Info, EventType::Ok)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_has_a_value_only_if_all_of_it_comes_from_one_write() {
        let layout = Layout::Indexed;
        let mut item = Value::from(layout.attributes("03", 6));
        item["sk"] = json!({"S": "03"});
        assert_eq!(register_value(layout, &item, None), 6);
        let mut moved = item.clone();
        moved["x"] = json!({"S": "p1"});
        assert_eq!(register_value(layout, &moved, None), json!({"v": 6, "l": 6, "m": 6, "t": 6, "x": "p1"}));
        item.as_object_mut().unwrap().remove("l");
        assert_eq!(register_value(layout, &item, Some("sk, v, m")), 6);
        item["m"] = layout.attributes("03", 5)["m"].clone();
        assert_eq!(
            register_value(layout, &item, None),
            json!({"v": 6, "l": null, "m": 5, "t": 6, "x": "p2"})
        );
    }
}
