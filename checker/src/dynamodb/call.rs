//! The API calls of an operation, as the field `calls` of a history holds them.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::item::{INDEX_KEY, Item, Layout, shorten};
use crate::history::{Key, Operation, elements};

/// How a workload's table stores its data: the layout of its items, and the prefix of its partition keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schema {
    pub(super) layout: Layout,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    prefix: String,
}

impl Schema {
    /// A table whose partition keys are the history's keys with `prefix` before them.
    #[must_use]
    pub fn new(layout: Layout, prefix: &str) -> Self {
        Self { layout, prefix: prefix.to_owned() }
    }

    /// An item's key as histories write it: `pk/sk`, or `pk` if the sort key is missing or `-`. The table's prefix is removed,
    /// and a missing partition key is `(none)`.
    pub(super) fn key_of(&self, item: Item<'_>) -> Key {
        let (pk, sk) = item.key();
        let pk = pk.map_or("(none)", |pk| pk.strip_prefix(&self.prefix).unwrap_or(pk));
        sk.filter(|sk| *sk != "-").map_or_else(|| pk.into(), |sk| format!("{pk}/{sk}").into())
    }
}

/// One request and its response.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Call {
    pub(super) api: String,
    pub(super) request: Value,
    /// Null if there was no response, or it could not be parsed.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub(super) response: Value,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) error: Option<String>,
}

/// The response members that checks read. Only these are recorded.
const MEMBERS: [&str; 12] = [
    "Item",
    "Attributes",
    "Items",
    "Count",
    "ScannedCount",
    "LastEvaluatedKey",
    "Responses",
    "UnprocessedKeys",
    "UnprocessedItems",
    "CancellationReasons",
    "Records",
    "StreamDescription",
];

impl Call {
    /// A call with both bodies in DynamoDB's JSON. `error` is the error's name in a history.
    #[must_use]
    pub fn new(api: &str, request: Value, response: Value, error: Option<String>) -> Self {
        Self { api: api.to_owned(), request, response, error }
    }

    /// Reduces the call to the form that is recorded and checked: drops `TableName` and the response members that no check
    /// reads, abbreviates items that follow `layout`, and shortens long values other than expressions.
    pub(super) fn abbreviate(&mut self, layout: Layout) {
        if let Value::Object(request) = &mut self.request {
            request.remove("TableName");
        }
        if let Value::Object(response) = &mut self.response {
            response.retain(|name, _| MEMBERS.contains(&name.as_str()));
        }
        let members =
            [&mut self.request, &mut self.response].into_iter().filter_map(Value::as_object_mut).flatten();
        // Expressions are never shortened, because rules parse them.
        for (_, member) in members.filter(|(name, _)| !name.ends_with("Expression")) {
            abbreviate(member, layout);
            shorten(member);
        }
    }

    pub(super) fn index(&self) -> Option<&str> {
        self.request["IndexName"].as_str()
    }

    /// Whether the call is a Query or Scan that returned a page.
    pub(super) fn is_page(&self) -> bool {
        matches!(self.api.as_str(), "Query" | "Scan") && self.error.is_none()
    }

    /// The `LastEvaluatedKey` of an index page, if it is a "short cursor": it has the table's key but lacks the index
    /// key.
    pub(super) fn short_cursor(&self) -> Option<Item<'_>> {
        let cursor = Item(self.response.get("LastEvaluatedKey").filter(|_| self.index().is_some())?);
        (matches!(cursor.key(), (Some(_), Some(_))) && cursor.text(INDEX_KEY).is_none()).then_some(cursor)
    }

    /// The items of a page, in order.
    pub(super) fn items(&self) -> impl Iterator<Item = Item<'_>> {
        elements(&self.response["Items"]).iter().map(Item)
    }
}

fn abbreviate(value: &mut Value, layout: Layout) {
    match value {
        Value::Object(members) => match layout.abbreviate(members) {
            Some(short) => *value = short,
            None => members.values_mut().for_each(|member| abbreviate(member, layout)),
        },
        Value::Array(elements) => elements.iter_mut().for_each(|element| abbreviate(element, layout)),
        _ => {}
    }
}

/// The calls of one operation, in the order in which they completed.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Calls {
    pub(super) table: Schema,
    pub(super) list: Vec<Call>,
    /// Some responses were too large to be recorded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) truncated: bool,
}

impl Calls {
    /// Parses the calls recorded with an operation's completion. `None` if there are none, and an error if they are malformed.
    pub(super) fn of(operation: &Operation<'_>) -> Option<Result<Self, serde_json::Error>> {
        let text = operation.completion?.value.observation()?.calls.as_ref()?;
        Some(serde_json::from_str(text.get()))
    }
}
