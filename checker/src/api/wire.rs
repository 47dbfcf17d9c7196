//! The JSON that the workload `api` sends to DynamoDB for a request.
//!
//! A *poll* reads a stream's new records. A run's *caps* are its limits on cost.
//!
//! This is the body of the first HTTP request. The client adds cursors, segment numbers, and a fresh idempotency token
//! if there is none.

mod expression;
mod legacy;
mod partiql;
mod placeholders;
mod summary;

pub use summary::result_summary;

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use serde_json::{Map, Value, json};

use self::expression::Language;
use self::placeholders::Placeholders;
use super::expression::Path;
use super::request::{
    Call, Change, Get, Index, KeySchema, Projection, Request, Schema, Search, Style, Syntax, Write,
};
use super::value::Item;
use crate::collections::collect_tree::CollectTree;
use crate::collections::index_sort::IndexSort;

type Body = Map<String, Value>;

fn insert(body: &mut Body, name: &str, value: impl serde::Serialize) {
    let value = serde_json::to_value(value).unwrap_or_default();
    if !value.is_null() {
        body.insert(name.to_owned(), value);
    }
}

impl Request {
    /// The JSON body for the request's [operation](Self::operation), in its syntax and style, and with its deliberate mistake if
    /// it has one. Null for a poll or a stream probe, which consist of several operations.
    #[must_use]
    pub fn body(&self) -> Value {
        let mut body = self.parameters();

        if let Value::Object(body) = &mut body {
            insert(body, "ClientRequestToken", self.client_token());

            if self.style == Style::Explicit {
                for (name, value) in self.defaults() {
                    body.entry(name).or_insert(value);
                }
            }
            if self.style == Style::Metered {
                let has_metrics = self.syntax != Syntax::Partiql && !self.writes().is_empty();
                insert(body, "ReturnConsumedCapacity", "INDEXES");
                insert(body, "ReturnItemCollectionMetrics", has_metrics.then_some("SIZE"));
            }
            if let Some(mistake) = self.mistake {
                mistake.apply(body);
            }
        }

        body
    }

    /// The `ClientRequestToken` of a transaction that has a `token`. It is a hash of that number and the first write's
    /// table and key, so fresh keys give a fresh token.
    pub(super) fn client_token(&self) -> Option<String> {
        let Call::TransactWrite(writes) = &self.call else { return None };
        let first = writes.first()?;
        let hash =
            BuildHasherDefault::<DefaultHasher>::default().hash_one((self.token?, &first.table, &first.key));

        // The SDKs send UUIDs, which have the greatest length that is allowed.
        Some(format!("{:08x}-0000-4000-8000-{:012x}", hash >> 32, hash & 0xffff_ffff))
    }

    /// The names and default values of the request's optional parameters; none for PartiQL. `ReturnConsumedCapacity` is left out,
    /// because the client sets it to enforce a run's caps.
    fn defaults(&self) -> Vec<(&'static str, Value)> {
        let mut defaults = Vec::new();

        match &self.call {
            _ if self.syntax == Syntax::Partiql => {}
            Call::Write(_) => {
                let names =
                    ["ReturnValues", "ReturnItemCollectionMetrics", "ReturnValuesOnConditionCheckFailure"];
                defaults.extend(names.map(|name| (name, json!("NONE"))));
            }
            Call::BatchWrite(_) | Call::TransactWrite(_) => {
                defaults.push(("ReturnItemCollectionMetrics", json!("NONE")));
            }
            Call::Search(search) => {
                let select = match search.index {
                    _ if !search.projection.is_empty() => "SPECIFIC_ATTRIBUTES",
                    Some(_) => "ALL_PROJECTED_ATTRIBUTES",
                    None => "ALL_ATTRIBUTES",
                };

                defaults.extend([("Select", json!(select)), ("ConsistentRead", json!(false))]);
                defaults.extend((!search.key.is_empty()).then_some(("ScanIndexForward", json!(true))));
            }
            _ => {}
        }

        defaults
    }

    fn parameters(&self) -> Value {
        match &self.call {
            Call::CreateTable(schema) => create_table(schema),
            Call::Poll(_) | Call::ProbeStream(_) => Value::Null,
            _ if self.syntax == Syntax::Partiql => partiql::body(self),
            Call::Write(write) => self.write(write).into(),
            Call::Get(get) => {
                let mut body = self.get(get);
                insert(&mut body, "ConsistentRead", true);
                body.into()
            }
            Call::Search(search) => self.search(search).into(),
            Call::BatchWrite(writes) => batch_write(writes),
            Call::BatchGet(gets) => self.batch_get(gets),
            Call::TransactWrite(writes) => {
                let member = |write: &Write| {
                    let kind = match write.change {
                        Change::Put(_) => "Put",
                        Change::Update(_) => "Update",
                        Change::Delete => "Delete",
                        Change::Check => "ConditionCheck",
                    };
                    object(kind, self.write(write))
                };
                object("TransactItems", writes.iter().map(member).collect::<Vec<_>>())
            }
            Call::TransactGet(gets) => object(
                "TransactItems",
                gets.iter().map(|get| object("Get", self.get(get))).collect::<Vec<_>>(),
            ),
        }
    }

    fn write(&self, write: &Write) -> Body {
        let (mut body, mut placeholders) = (Body::new(), Placeholders::new(self.style));
        insert(&mut body, "TableName", &write.table);
        match &write.change {
            Change::Put(attributes) => insert(&mut body, "Item", whole(write, attributes)),
            _ => insert(&mut body, "Key", &write.key),
        }
        insert(&mut body, "ReturnValues", write.returns);
        insert(
            &mut body,
            "ReturnValuesOnConditionCheckFailure",
            write.returns_on_failure.then_some("ALL_OLD"),
        );
        let actions = if let Change::Update(actions) = &write.change { &actions[..] } else { &[] };
        if self.syntax == Syntax::Legacy {
            insert(
                &mut body,
                "AttributeUpdates",
                (!actions.is_empty()).then(|| legacy::updates(actions, self.style)),
            );
            write
                .condition
                .iter()
                .for_each(|condition| legacy::condition(&mut body, "Expected", condition, self.style));
            return body;
        }
        insert(&mut body, "UpdateExpression", (!actions.is_empty()).then(|| placeholders.update(actions)));
        let mut condition = write.condition.as_ref().map(|condition| placeholders.condition(condition));
        if let Some(flaw) = write.flaw {
            condition = Some(placeholders.spoil(condition, flaw, &mut body));
        }
        insert(&mut body, "ConditionExpression", condition);
        placeholders.add_to(&mut body);
        body
    }

    fn project(&self, body: &mut Body, placeholders: &mut Placeholders, paths: &[Path]) {
        match self.syntax {
            _ if paths.is_empty() => {}
            Syntax::Legacy => {
                insert(body, "AttributesToGet", paths.iter().map(Path::attribute).collect::<Vec<_>>());
            }
            _ => insert(body, "ProjectionExpression", placeholders.projection(paths)),
        }
    }

    fn projection(&self, paths: &[Path]) -> Body {
        let (mut body, mut placeholders) = (Body::new(), Placeholders::new(self.style));
        self.project(&mut body, &mut placeholders, paths);
        placeholders.add_to(&mut body);
        body
    }

    fn get(&self, get: &Get) -> Body {
        let mut body = self.projection(&get.projection);
        insert(&mut body, "TableName", &get.table);
        insert(&mut body, "Key", &get.key);
        body
    }

    fn batch_get(&self, gets: &[Get]) -> Value {
        let mut tables = Body::new();
        for first in gets {
            tables.entry(first.table.as_str()).or_insert_with(|| {
                let mut body = self.projection(&first.projection);
                let keys = gets.iter().filter(|get| get.table == first.table).map(|get| &get.key);
                insert(&mut body, "Keys", keys.collect::<Vec<_>>());
                insert(&mut body, "ConsistentRead", true);
                body.into()
            });
        }
        object("RequestItems", tables)
    }

    fn search(&self, search: &Search) -> Body {
        let (mut body, mut placeholders) = (Body::new(), Placeholders::new(self.style));
        insert(&mut body, "TableName", &search.table);
        insert(&mut body, "IndexName", &search.index);
        insert(&mut body, "ConsistentRead", (search.rounds == 0).then_some(true));
        insert(&mut body, "Select", search.select);
        insert(&mut body, "Limit", search.limit);
        insert(&mut body, "ScanIndexForward", search.descending.then_some(false));
        insert(&mut body, "ExclusiveStartKey", &search.start);
        insert(&mut body, "TotalSegments", search.segments);
        insert(&mut body, "Segment", search.segments.map(|_| 0));
        let is_query = !search.key.is_empty();
        if self.syntax == Syntax::Legacy {
            insert(&mut body, "KeyConditions", is_query.then(|| legacy::comparisons(&search.key)));
            let name = if is_query { "QueryFilter" } else { "ScanFilter" };
            search.filter.iter().for_each(|filter| legacy::condition(&mut body, name, filter, self.style));
        } else {
            insert(&mut body, "KeyConditionExpression", is_query.then(|| placeholders.all_of(&search.key)));
            insert(
                &mut body,
                "FilterExpression",
                search.filter.as_ref().map(|filter| placeholders.condition(filter)),
            );
        }
        self.project(&mut body, &mut placeholders, &search.projection);
        placeholders.add_to(&mut body);
        body
    }
}

/// Builds the JSON object `{name: value}`, without the copy that `json!` makes.
fn object(name: &str, value: impl Into<Value>) -> Value {
    Value::Object(Body::from_iter([(name.to_owned(), value.into())]))
}

fn whole(write: &Write, attributes: &Item) -> Item {
    attributes.iter().chain(&write.key).map(|(name, value)| (name.clone(), value.clone())).collect_tree()
}

fn batch_write(writes: &[Write]) -> Value {
    let mut tables = Body::new();
    for write in writes {
        let member = match &write.change {
            Change::Put(attributes) => json!({"PutRequest": {"Item": whole(write, attributes)}}),
            _ => json!({"DeleteRequest": {"Key": write.key}}),
        };
        if let Value::Array(members) = tables.entry(write.table.as_str()).or_insert_with(|| json!([])) {
            members.push(member);
        }
    }
    object("RequestItems", tables)
}

fn create_table(schema: &Schema) -> Value {
    let key_schema = |keys: &KeySchema| -> Vec<Value> {
        let partition = keys.partition_attributes().map(|key| (key, "HASH"));
        let parts = partition.chain(keys.sort_attributes().map(|key| (key, "RANGE")));
        parts.map(|(key, role)| json!({"AttributeName": key.name, "KeyType": role})).collect()
    };
    let index = |index: &Index| {
        let projection = match &index.projection {
            Projection::Include(names) => json!({"ProjectionType": "INCLUDE", "NonKeyAttributes": names}),
            other => json!({"ProjectionType": other}),
        };
        json!({"IndexName": index.name, "KeySchema": key_schema(&index.key), "Projection": projection})
    };
    let mut keys: Vec<_> = schema
        .indexes
        .iter()
        .flat_map(|index| index.key.attributes())
        .chain(schema.key.attributes())
        .collect();
    keys.index_sort_by_key(|key| &key.name);
    keys.dedup();
    let mut body = Body::new();
    insert(&mut body, "TableName", &schema.name);
    insert(&mut body, "BillingMode", "PAY_PER_REQUEST");
    insert(&mut body, "KeySchema", key_schema(&schema.key));
    let definitions = keys.iter().map(|key| json!({"AttributeName": key.name, "AttributeType": key.kind}));
    insert(&mut body, "AttributeDefinitions", definitions.collect::<Vec<_>>());
    for (name, is_global) in [("GlobalSecondaryIndexes", true), ("LocalSecondaryIndexes", false)] {
        let indexes: Vec<_> =
            schema.indexes.iter().filter(|one| one.is_global == is_global).map(index).collect();
        insert(&mut body, name, Some(indexes).filter(|indexes| !indexes.is_empty()));
    }
    let stream = schema.stream.map(|view| json!({"StreamEnabled": true, "StreamViewType": view}));
    insert(&mut body, "StreamSpecification", stream);
    body.into()
}
