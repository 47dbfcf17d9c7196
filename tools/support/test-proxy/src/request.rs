//! A client's request, and the items that it names.

use serde_json::Value;

#[derive(Clone)]
pub(crate) struct Request {
    pub(crate) api: String,
    pub(crate) operation: String,
    /// The headers that are forwarded. Growler's extensions are not among them, since no real service knows them.
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: Value,
    pub(crate) on_streams_port: bool,
}

/// Identifies an item.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Key {
    pub(crate) table: String,
    pub(crate) partition: String,
    sort: String,
}

impl Key {
    pub(crate) fn of_item(table: &str, item: &Value) -> Self {
        Self { table: table.to_owned(), partition: item["pk"].to_string(), sort: item["sk"].to_string() }
    }

    /// The item of a single write, or of one action of a transaction.
    fn of_action(table: &str, action: &Value) -> Self {
        Self::of_item(table, action.get("Key").unwrap_or(&action["Item"]))
    }

    /// The item of one write of a batch.
    pub(crate) fn of_batched(table: &str, write: &Value) -> Self {
        Self::of_action(table, write.get("PutRequest").unwrap_or(&write["DeleteRequest"]))
    }
}

/// The elements of a list; none if it is absent.
pub(crate) fn elements(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

impl Request {
    pub(crate) fn is(&self, operation: &str) -> bool {
        self.operation == operation
    }

    pub(crate) fn is_single_write(&self) -> bool {
        ["PutItem", "UpdateItem", "DeleteItem"].contains(&self.operation.as_str())
    }

    pub(crate) fn is_write(&self) -> bool {
        self.is_single_write() || self.is("BatchWriteItem") || self.is("TransactWriteItems")
    }

    pub(crate) fn has(&self, member: &str) -> bool {
        self.body.get(member).is_some()
    }

    pub(crate) fn text(&self, member: &str) -> &str {
        self.body.get(member).and_then(Value::as_str).unwrap_or_default()
    }

    pub(crate) fn remove(&mut self, member: &str) {
        if let Some(body) = self.body.as_object_mut() {
            body.remove(member);
        }
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
    }

    /// The request's `Limit`, at most the API's maximum.
    pub(crate) fn limit(&self, max: usize) -> usize {
        self.body["Limit"].as_u64().and_then(|limit| usize::try_from(limit).ok()).unwrap_or(max).clamp(1, max)
    }

    /// The actions of a transaction, each with its kind, such as `Put`.
    pub(crate) fn actions(&self) -> impl Iterator<Item = (&String, &Value)> {
        elements(&self.body["TransactItems"]).iter().filter_map(Value::as_object).flatten()
    }

    /// The IAM action of each PartiQL statement.
    pub(crate) fn statement_actions(&self) -> impl Iterator<Item = &'static str> {
        let members =
            elements(&self.body["Statements"]).iter().chain(elements(&self.body["TransactStatements"]));
        let statements =
            std::iter::once(&self.body).chain(members).filter_map(|one| one["Statement"].as_str());
        statements.map(|text| {
            match text.split_whitespace().next().unwrap_or_default().to_uppercase().as_str() {
                "INSERT" => "PartiQLInsert",
                "UPDATE" => "PartiQLUpdate",
                "DELETE" => "PartiQLDelete",
                _ => "PartiQLSelect",
            }
        })
    }

    /// The tables of a batch, each with its part of the request.
    pub(crate) fn batches(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.body["RequestItems"].as_object().into_iter().flatten()
    }

    /// The items of a write or a transaction, in order.
    pub(crate) fn keys(&self) -> Vec<Key> {
        let single = self.is_single_write().then_some(&self.body);
        let actions = single.into_iter().chain(self.actions().map(|(_, action)| action));
        let key = |action: &Value| Key::of_action(action["TableName"].as_str().unwrap_or_default(), action);
        let mut keys: Vec<_> = actions.map(key).collect();
        for (table, writes) in self.batches() {
            keys.extend(elements(writes).iter().map(|write| Key::of_batched(table, write)));
        }
        keys
    }

    /// Every table that the request names.
    pub(crate) fn tables(&self) -> impl Iterator<Item = &str> {
        let actions = std::iter::once(&self.body).chain(self.actions().map(|(_, action)| action));
        let named = actions.filter_map(|action| action["TableName"].as_str());
        named.chain(self.batches().map(|(table, _)| table.as_str()))
    }
}
