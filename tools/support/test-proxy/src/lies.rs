//! The lies: which requests each is about, and what is done and answered instead.

use anyhow::anyhow;
use futures_util::future::BoxFuture;
use serde_json::{Map, Value, json};

use crate::request::Request;
use crate::upstream::{Answer, Upstream};

/// A way to break a promise.
pub(super) struct Lie {
    name: &'static str,
    pub(super) concerns: fn(&Request) -> bool,
    pub(super) how: How,
}

type Instead = for<'a> fn(&'a Upstream, Request) -> BoxFuture<'a, anyhow::Result<Answer>>;

/// How it is told.
pub(super) enum How {
    /// Something else is done than was asked for.
    Instead(Instead),
    /// The right answer is changed. One that this leaves as it is, such as an empty page, was no attempt.
    Afterwards(fn(&mut Answer)),
    /// Each element of this list in the right answer is an attempt, and is changed at its place.
    Each(&'static str, fn(&mut Vec<Value>, usize)),
    /// The server lacks a feature: such requests are rejected, whatever the rate.
    Reject,
}

/// The lie of this name.
pub(super) fn find(name: &str) -> anyhow::Result<&'static Lie> {
    let known: Vec<_> = LIES.iter().map(|lie| lie.name).collect();
    LIES.iter()
        .find(|lie| lie.name == name)
        .ok_or_else(|| anyhow!("no lie is called {name}; there are: {}", known.join(", ")))
}

const LARGE_BYTES: usize = 100_000;

static LIES: &[Lie] = &[
    lie(
        "lost-add",
        |r| r.is("UpdateItem") && r.text("UpdateExpression").contains(":d"),
        |up, r| Box::pin(up.pretend(r)),
    ),
    lie(
        "lost-append",
        |r| r.is("UpdateItem") && r.text("UpdateExpression").contains("list_append"),
        |up, r| Box::pin(up.pretend_to_append(r)),
    ),
    lie("lost-write", |r| r.is("PutItem") && !r.has("ConditionExpression"), |up, r| Box::pin(up.pretend(r))),
    lie(
        "condition-ignored",
        |r| r.has("ConditionExpression"),
        |up, mut r| {
            r.drop_condition();
            Box::pin(async move { up.ask(&r).await })
        },
    ),
    // The placeholders stay, so the server rejects the conditions that have any and ignores the others.
    lie(
        "condition-stripped",
        |r| r.has("ConditionExpression"),
        |up, mut r| {
            r.remove("ConditionExpression");
            Box::pin(async move { up.ask(&r).await })
        },
    ),
    lie(
        "put-returns-new",
        |r| r.is("PutItem") && r.text("ReturnValues") == "ALL_OLD",
        |up, r| {
            Box::pin(async move {
                let (status, mut body) = up.ask(&r).await?;
                if status == 200 {
                    body["Attributes"] = r.body["Item"].clone();
                }
                Ok((status, body))
            })
        },
    ),
    lie(
        "half-update",
        |r| r.is("UpdateItem") && r.text("UpdateExpression").contains(", "),
        |up, mut r| {
            r.halve();
            Box::pin(async move { up.ask(&r).await })
        },
    ),
    misreport("page-skips", Request::is_later_page, |answer| drop_first(answer, "Items")),
    misreport("page-repeats", Request::is_later_page, |answer| repeat_first(answer, "Items")),
    misreport("index-misses", |r| r.text("IndexName") == "lsi", |answer| drop_first(answer, "Items")),
    Lie {
        name: "entry-never-true",
        concerns: |r| r.text("IndexName") == "gsi",
        how: How::Each("Items", |all, at| all[at]["v"] = json!({"N": "-1"})),
    },
    lie("unprocessed-written", |r| r.is("BatchWriteItem"), |up, r| Box::pin(up.name_written(r))),
    lie(
        "batch-drops-one",
        |r| r.batched().len() > 1,
        |up, mut r| {
            let tables = r.body["RequestItems"].as_object_mut();
            let writes = tables.and_then(|tables| tables.values_mut().next()).and_then(Value::as_array_mut);
            if let Some(writes) = writes {
                writes.pop();
            }
            Box::pin(async move { up.ask(&r).await })
        },
    ),
    of_records("record-lost", |all, at| drop(all.remove(at))),
    of_records("record-twice", |all, at| all.insert(at, all[at].clone())),
    of_records("records-swapped", |all, at| {
        let is_of_the_item = |other: &Value| other["dynamodb"]["Keys"] == all[at]["dynamodb"]["Keys"];
        if let Some(before) = all[..at].iter().rposition(is_of_the_item) {
            all.swap(before, at);
        }
    }),
    lie(
        "token-ignored",
        |r| r.is("TransactWriteItems"),
        |up, mut r| {
            Box::pin(async move {
                let answer = up.ask(&r).await?;
                r.body["ClientRequestToken"] = Value::from(format!("again-{}", rand::random::<u32>()));
                if answer.0 == 200 {
                    up.ask(&r).await?;
                }
                Ok(answer)
            })
        },
    ),
    lie(
        "torn-transaction",
        |r| r.is("TransactWriteItems") && r.writes().len() > 1,
        |up, r| {
            let last = r.writes().len() - 1;
            Box::pin(up.omit(r, move |at, _| at == last))
        },
    ),
    lie(
        "checks-dropped",
        |r| r.writes().iter().any(|write| write.get("ConditionCheck").is_some()),
        |up, r| Box::pin(up.omit(r, |_, write| write.get("ConditionCheck").is_some())),
    ),
    lie("torn-read", |r| r.is("TransactGetItems"), |up, r| Box::pin(up.one_by_one(r))),
    lie(
        "cancelled-leaks",
        |r| r.is("TransactWriteItems") && r.writes().len() > 1,
        |up, r| Box::pin(up.leak(r)),
    ),
    lie(
        "renewal-ignored",
        |r| r.is("UpdateItem") && r.text("UpdateExpression").contains("e = :e"),
        |up, mut r| {
            r.body["UpdateExpression"] = Value::from("SET v = :v");
            r.drop_unused();
            Box::pin(async move { up.ask(&r).await })
        },
    ),
    lie(
        "expires-early",
        |r| r.is("PutItem") && r.body["Item"].get("e").is_some(),
        |up, mut r| {
            r.body["Item"]["e"] = json!({"N": seconds_ago(3600).to_string()});
            Box::pin(async move { up.ask(&r).await })
        },
    ),
    misreport(
        "used-token-taken",
        |r| r.is("TransactWriteItems"),
        |answer| {
            if answer.1["__type"].as_str().is_some_and(|name| name.contains("Mismatch")) {
                *answer = (200, json!({}));
            }
        },
    ),
    lie(
        "return-values-ignored",
        |r| r.has("ReturnValues"),
        |up, mut r| {
            r.remove("ReturnValues");
            Box::pin(async move { up.ask(&r).await })
        },
    ),
    reject("no-local-indexes", |r| r.has("LocalSecondaryIndexes")),
    reject("no-index-scan", |r| r.is("Scan") && r.has("IndexName")),
    reject("no-added-index", |r| r.has("GlobalSecondaryIndexUpdates")),
    reject("no-return-values", |r| r.has("ReturnValues")),
    reject("no-streams", |r| r.has("StreamSpecification")),
    reject("no-partiql", |r| r.is("ExecuteStatement")),
    reject("no-large-items", |r| r.is("PutItem") && r.body.to_string().len() > LARGE_BYTES),
    reject("no-failure-values", |r| r.body.to_string().contains("\"ReturnValuesOnConditionCheckFailure\"")),
];

const fn reject(name: &'static str, concerns: fn(&Request) -> bool) -> Lie {
    Lie { name, concerns, how: How::Reject }
}

const fn lie(name: &'static str, concerns: fn(&Request) -> bool, tell: Instead) -> Lie {
    Lie { name, concerns, how: How::Instead(tell) }
}

const fn misreport(name: &'static str, concerns: fn(&Request) -> bool, change: fn(&mut Answer)) -> Lie {
    Lie { name, concerns, how: How::Afterwards(change) }
}

const fn of_records(name: &'static str, change: fn(&mut Vec<Value>, usize)) -> Lie {
    Lie { name, concerns: |r| r.is("GetRecords"), how: How::Each("Records", change) }
}

impl Request {
    /// The writes of a transaction.
    fn writes(&self) -> &[Value] {
        let writes = self.body.get("TransactItems").filter(|_| self.is("TransactWriteItems"));
        writes.and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }

    /// The writes of a batch, to its first table.
    fn batched(&self) -> &[Value] {
        let writes = self.body["RequestItems"].as_object().and_then(|tables| tables.values().next());
        writes.and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }

    fn is_later_page(&self) -> bool {
        self.has("ExclusiveStartKey") && !self.has("IndexName")
    }

    /// The same request as another operation.
    fn with(&self, operation: &str, body: Value) -> Self {
        Self { operation: operation.to_owned(), body, ..self.clone() }
    }

    fn drop_condition(&mut self) {
        self.remove("ConditionExpression");
        self.drop_unused();
    }

    /// Leaves out the first assignment of an update.
    fn halve(&mut self) {
        let expression = self.text("UpdateExpression").trim_start_matches("SET ").to_owned();
        let (_, rest) = expression.split_once(", ").unwrap_or_default();
        self.body["UpdateExpression"] = Value::from(format!("SET {rest}"));
        self.drop_unused();
    }

    /// Leaves out the placeholders that no expression uses: they are refused.
    fn drop_unused(&mut self) {
        let used = [self.text("UpdateExpression"), self.text("ConditionExpression")].join(" ");
        let Some(body) = self.body.as_object_mut() else { return };
        for member in ["ExpressionAttributeNames", "ExpressionAttributeValues"] {
            let Some(all) = body.get_mut(member).and_then(Value::as_object_mut) else { continue };
            let is_used = |name: &str| used.split([' ', ',', '(', ')']).any(|word| word == name);
            all.retain(|name, _| is_used(name));
            if all.is_empty() {
                body.remove(member);
            }
        }
    }
}

impl Upstream {
    /// Answers a write without doing it.
    async fn pretend(&self, request: Request) -> anyhow::Result<Answer> {
        let key = request.body.get("Key").cloned().unwrap_or_else(|| key_of(&request.body["Item"]));
        let get = json!({"TableName": request.body["TableName"], "Key": key, "ConsistentRead": true});
        let (status, found) = self.ask(&request.with("GetItem", get)).await?;
        let old = found.get("Item").filter(|_| request.has("ReturnValues"));
        Ok((status, old.map_or_else(|| json!({}), |item| json!({"Attributes": item}))))
    }

    /// Answers an append with the list that it would have made.
    async fn pretend_to_append(&self, request: Request) -> anyhow::Result<Answer> {
        let added = request.body["ExpressionAttributeValues"][":e"].clone();
        let (status, old) = self.pretend(request).await?;
        let parts = [&old["Attributes"]["l"], &added];
        let elements: Vec<_> = parts.iter().filter_map(|list| list["L"].as_array()).flatten().collect();
        Ok((status, json!({"Attributes": {"l": {"L": elements}}})))
    }

    /// Writes a batch, and names its last write as undone.
    async fn name_written(&self, request: Request) -> anyhow::Result<Answer> {
        let (status, mut answer) = self.ask(&request).await?;
        let tables = request.body["RequestItems"].as_object();
        if let Some((table, writes)) =
            tables.and_then(|tables| tables.iter().next()).filter(|_| status == 200)
        {
            let last = writes.as_array().and_then(|writes| writes.last()).cloned();
            answer["UnprocessedItems"] = json!({ table: [last] });
        }
        Ok((status, answer))
    }

    /// Reads the items of a transaction at moments of their own.
    async fn one_by_one(&self, request: Request) -> anyhow::Result<Answer> {
        let mut responses = Vec::new();
        for item in request.body["TransactItems"].as_array().into_iter().flatten() {
            let mut get = item["Get"].clone();
            get["ConsistentRead"] = Value::from(true);
            let (status, found) = self.ask(&request.with("GetItem", get)).await?;
            if status != 200 {
                return Ok((status, found));
            }
            responses.push(found);
        }
        Ok((200, json!({ "Responses": responses })))
    }

    /// Sends a transaction without some of its items. A cancellation still has a reason for each.
    async fn omit(
        &self,
        mut request: Request,
        omits: impl Fn(usize, &Value) -> bool,
    ) -> anyhow::Result<Answer> {
        let (omitted, sent): (Vec<_>, Vec<_>) =
            request.writes().iter().cloned().enumerate().partition(|(at, write)| omits(*at, write));
        request.body["TransactItems"] = sent.into_iter().map(|(_, write)| write).collect();
        let mut answer = self.ask(&request).await?;
        if let Some(reasons) = list(&mut answer, "CancellationReasons") {
            for (at, _) in omitted {
                reasons.insert(at.min(reasons.len()), json!({"Code": "None"}));
            }
        }
        Ok(answer)
    }

    /// Does one write of a transaction that was cancelled.
    async fn leak(&self, request: Request) -> anyhow::Result<Answer> {
        let answer = self.ask(&request).await?;
        let put = request.writes().iter().rev().find_map(|write| write.get("Put"));
        if let Some(put) = put.filter(|_| answer.0 == 400) {
            let body = json!({"TableName": put["TableName"], "Item": put["Item"]});
            self.ask(&request.with("PutItem", body)).await?;
        }
        Ok(answer)
    }
}

/// A time for an item that has expired long ago.
fn seconds_ago(seconds: u64) -> u64 {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() - seconds
}

/// The key in an item.
fn key_of(item: &Value) -> Value {
    let parts = ["pk", "sk"].into_iter().filter_map(|name| Some((name.to_owned(), item.get(name)?.clone())));
    Value::Object(parts.collect::<Map<_, _>>())
}

/// A list in an answer, unless it is empty.
pub(super) fn list<'a>((_, body): &'a mut Answer, member: &str) -> Option<&'a mut Vec<Value>> {
    body.get_mut(member)?.as_array_mut().filter(|all| !all.is_empty())
}

fn drop_first(answer: &mut Answer, member: &str) {
    if let Some(all) = list(answer, member) {
        all.remove(0);
        adjust_counts(answer, -1);
    }
}

fn repeat_first(answer: &mut Answer, member: &str) {
    if let Some(all) = list(answer, member) {
        all.insert(0, all[0].clone());
        adjust_counts(answer, 1);
    }
}

/// Keeps the counts of a page consistent with its items, so that only the items are wrong.
fn adjust_counts((_, body): &mut Answer, by: i64) {
    for member in ["Count", "ScannedCount"] {
        if let Some(count) = body[member].as_i64() {
            body[member] = Value::from(count + by);
        }
    }
}
