//! Sends a structured request, follows its pages, and returns what the history records of the responses.
//!
//! A rejection for what the request says, such as a failed condition or a `ValidationException`, is the operation's result, and
//! so is *ok*. Only a request that the server did not get to evaluate is *fail*.

use std::collections::BTreeMap;

use growler_checker::api::{Call, Poll, Request, Search, Syntax, Text};
use growler_checker::dynamodb::error_class::concerns_access;
use growler_checker::history::CONDITION_FAILED;
use serde::de::IgnoredAny;
use serde::{Serialize, Serializer};
use serde_json::{Map, Value, json};
use tokio::sync::Mutex;

use crate::builtin::stream::consumer::{Consumer, Delivery};
use crate::dynamodb::request::RequestKind;
use crate::dynamodb::{self, Answer, Client, Failure, Outcome, Seen};

/// Pages of one read. A table has a few items, and a server may end a page after each partition.
const PAGES_MAX: usize = 256;

/// Items of one read. Only those with an indeterminate write outlast their round.
const ITEMS_MAX: usize = 10_000;

/// The fields of a response that the model reads.
const RECORDED: [&str; 10] = [
    "Item",
    "Items",
    "Attributes",
    "Responses",
    "UnprocessedItems",
    "UnprocessedKeys",
    "CancellationReasons",
    "Count",
    "ScannedCount",
    "LastEvaluatedKey",
];

macro_rules! operations {
    ($($type:ident: $operation:literal, $kind:ident;)+) => {
        $(struct $type<'a>(&'a Value);

        impl Serialize for $type<'_> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                self.0.serialize(serializer)
            }
        }

        impl dynamodb::request::Request for $type<'_> {
            type Output = IgnoredAny;
            const OPERATION: &'static str = $operation;
            const KIND: RequestKind = RequestKind::$kind;
            const IS_VERBATIM: bool = true;
        })+

        /// Sends a body, and returns the response's, if it was understood.
        async fn send_body(client: &Client, node: usize, request: &Request, body: &Value) -> (Answer<IgnoredAny>, Option<Value>) {
            let only_reads = request.writes().is_empty();
            $(if request.operation() == $operation && RequestKind::$kind.only_reads() == only_reads {
                return Box::pin(client.send_keeping_body(node, &$type(body))).await;
            })+
            (Outcome::Fail(Failure::new("unsendable", request.operation())).into(), None)
        }
    };
}

operations! {
    PutItem: "PutItem", Write;
    UpdateItem: "UpdateItem", Write;
    DeleteItem: "DeleteItem", Write;
    GetItem: "GetItem", Read;
    Query: "Query", Read;
    Scan: "Scan", Read;
    BatchWriteItem: "BatchWriteItem", Write;
    BatchGetItem: "BatchGetItem", Read;
    TransactWriteItems: "TransactWriteItems", WriteTransaction;
    TransactGetItems: "TransactGetItems", ReadTransaction;
    WriteStatement: "ExecuteStatement", Write;
    ReadStatement: "ExecuteStatement", Read;
    WriteStatements: "BatchExecuteStatement", Write;
    ReadStatements: "BatchExecuteStatement", Read;
    WriteStatementTransaction: "ExecuteTransaction", WriteTransaction;
    ReadStatementTransaction: "ExecuteTransaction", ReadTransaction;
}

/// The type of the error, if the server rejected the request for what it says. An unknown name may come from a gateway,
/// after the write was applied.
pub(super) fn rejection(failure: &Failure) -> Option<&str> {
    let is_known = |name| matches!(Seen::from_status(400, name), Seen::Service(_));
    match failure.error.as_str() {
        CONDITION_FAILED => Some("ConditionalCheckFailedException"),
        name @ ("TransactionCanceledException"
        | "ResourceNotFoundException"
        | "IdempotentParameterMismatchException") => Some(name),
        name => (is_known(name) && failure.is_refusal() && !concerns_access(name)).then_some(name),
    }
}

pub(super) struct Execution<'a> {
    pub(super) client: &'a Client,
    pub(super) node: usize,
    /// Whether requests may name a table that does not exist. Otherwise that error is a failure.
    pub(super) expects_missing_tables: bool,
    /// The ARN to send in place of each table's name.
    pub(super) arns: Option<BTreeMap<Text, String>>,
}

/// The response, or why there is none.
type Sent = Result<Map<String, Value>, Answer<Value>>;

impl Execution<'_> {
    /// `token` identifies a transaction that shares its token with no other.
    pub(super) async fn run(&self, request: &Request, token: impl FnOnce() -> String) -> Answer<Value> {
        let mut body = request.body();
        if matches!(request.call, Call::TransactWrite(_)) && request.token.is_none() {
            // A mistake may have made it too long. A server that accepts that would remember it in the next run.
            let length = body["ClientRequestToken"].as_str().map_or(0, str::len);
            body["ClientRequestToken"] = format!("{:t<length$}", token()).into();
        }
        if let Some(arns) = &self.arns {
            name_by_arn(&mut body, arns);
        }

        let sent = match &request.call {
            Call::Search(search) => self.search(request, search, &body).await,
            _ => self.send(request, &body).await,
        };
        sent.map_or_else(|failed| failed, |response| Outcome::Ok(response.into()).into())
    }

    /// Sends a request once, for its error alone.
    pub(super) async fn failure_of(&self, request: &Request) -> Option<Failure> {
        let (answer, _) = send_body(self.client, self.node, request, &request.body()).await;
        answer.outcome.failure().cloned()
    }

    /// A rejection is an error here too, but one whose outcome is *ok*.
    async fn send(&self, request: &Request, body: &Value) -> Sent {
        let (answer, parsed) = send_body(self.client, self.node, request, body).await;
        let mut response = if let Some(Value::Object(members)) = parsed { members } else { Map::new() };
        response.retain(|name, _| name == "NextToken" || RECORDED.contains(&name.as_str()));
        let Some(failure) = answer.outcome.failure() else { return Ok(response) };
        let is_missing = |name: &&str| *name == "ResourceNotFoundException" && !self.expects_missing_tables;
        let is_certain = matches!(answer.outcome, Outcome::Fail(_));
        match rejection(failure).filter(|name| is_certain && !is_missing(name)) {
            Some(name) => {
                response.extend([
                    ("Error".to_owned(), name.into()),
                    ("Message".to_owned(), json!(failure.message)),
                ]);
                Err(Outcome::Ok(response.into()).into())
            }
            None => Err(answer.map(|_| Value::Null)),
        }
    }

    /// All pages of all segments.
    async fn read(&self, request: &Request, mut body: Value) -> Result<Value, Answer<Value>> {
        let (cursor, start) = if request.syntax == Syntax::Partiql {
            ("NextToken", "NextToken")
        } else {
            ("LastEvaluatedKey", "ExclusiveStartKey")
        };
        let (mut pages, mut segment, mut items) = (Vec::new(), 0, 0);
        let mut seen: Vec<(usize, Value)> = Vec::new();
        while pages.len() < PAGES_MAX && !dynamodb::exchange::is_full() {
            let mut page = self.send(request, &body).await?;
            let next = page.remove(cursor).filter(|next| *next != json!({}) && *next != "");
            items += page.get("Items").and_then(Value::as_array).map_or(0, Vec::len);
            if items > ITEMS_MAX {
                return Err(
                    Outcome::garbled(true, format!("a read returned more than {ITEMS_MAX} items")).into()
                );
            }

            // An opaque token may stay the same while the server moves on, but then it returns other items.
            let is_telling =
                request.syntax != Syntax::Partiql || page.get("Items").is_some_and(|all| *all != json!([]));
            let repeats = seen.iter().any(|(at, known)| Some(known) == next.as_ref() && pages[*at] == page);
            pages.push(page);
            match next {
                Some(_) if repeats && is_telling => {
                    return Ok(json!({"Pages": pages, "Unfinished": true, "Repeats": true}));
                }
                Some(next) => {
                    seen.push((pages.len() - 1, next.clone()));
                    body[start] = next;
                }
                None if segment + 1 < body["TotalSegments"].as_u64().unwrap_or(0) => {
                    segment += 1;
                    seen.clear();
                    body["Segment"] = segment.into();
                    body.as_object_mut().into_iter().for_each(|body| drop(body.remove(start)));
                }
                None => return Ok(Map::from_iter([("Pages".to_owned(), pages.into())]).into()),
            }
        }
        Ok(json!({"Pages": pages, "Unfinished": true}))
    }

    async fn search(&self, request: &Request, search: &Search, body: &Value) -> Sent {
        let (mut reads, mut snapshots) = (Vec::new(), Vec::new());
        for round in 0..search.rounds.max(1) {
            let read = self.read(request, body.clone()).await?;
            let pages = read["Pages"].as_array().map_or(1, Vec::len);
            reads.extend((!reads.contains(&read)).then_some(read));
            // Their number varies, so that a server that takes its replicas in turn cannot keep one for the read.
            for _ in 0..if search.rounds > 1 { pages + round as usize % 2 } else { search.rounds as usize } {
                let snapshot = self.snapshot(search).await?;
                snapshots.extend((!snapshots.contains(&snapshot)).then_some(snapshot));
            }
            if snapshots.len() > 1 {
                break;
            }
        }
        let snapshots = (!snapshots.is_empty()).then(|| ("Snapshots".to_owned(), snapshots.into()));
        Ok(snapshots.into_iter().chain([("Reads".to_owned(), reads.into())]).collect())
    }

    /// The entries of a global index, in a fixed order.
    async fn snapshot(&self, search: &Search) -> Result<Vec<Value>, Answer<Value>> {
        let scan = Request::from(Call::Search(Search {
            index: search.index.clone(),
            rounds: 1,
            ..Search::scan(&search.table)
        }));
        let mut read = self.read(&scan, scan.body()).await?;
        if read.get("Unfinished").is_some() {
            return Err(Outcome::garbled(true, "the Scan of an index does not end").into());
        }
        let pages = read["Pages"].as_array_mut().into_iter().flatten();
        let mut entries: Vec<Value> = pages
            .filter_map(|page| page.get_mut("Items")?.as_array_mut().map(std::mem::take))
            .flatten()
            .collect();
        entries.sort_by_cached_key(Value::to_string);
        Ok(entries)
    }

    /// A poll that fails halfway still lists its records, since no later one returns them.
    pub(super) async fn poll(&self, poll: &Poll, consumer: &Mutex<Consumer>) -> Answer<Value> {
        let mut consumer = consumer.lock().await;
        poll.iterator.into_iter().for_each(|iterator| consumer.reposition(iterator));
        let (records, drained) = consumer.poll(self.client, self.node, poll.deadline.is_some()).await;
        let mut response = json!({"Records": records.into_iter().map(record).collect::<Vec<_>>()});
        if let Err(failure) = drained {
            match rejection(&failure) {
                Some(name) => response["Error"] = name.into(),
                None if response["Records"] == json!([]) => return Outcome::Fail(failure).into(),
                None => response["Unfinished"] = true.into(),
            }
        }
        Outcome::Ok(response).into()
    }
}

/// Replaces `TableName` in a body, and in the members of a transaction.
fn name_by_arn(body: &mut Value, arns: &BTreeMap<Text, String>) {
    if let Some(arn) = body.get("TableName").and_then(Value::as_str).and_then(|name| arns.get(name)) {
        body["TableName"] = arn.as_str().into();
    }

    let members = body.get_mut("TransactItems").and_then(Value::as_array_mut).into_iter().flatten();
    for member in members.filter_map(Value::as_object_mut).flat_map(Map::values_mut) {
        name_by_arn(member, arns);
    }
}

fn record(Delivery { shard, iterator, mut record }: Delivery) -> Value {
    let mut fields = if let Some(Value::Object(change)) = record.get_mut("dynamodb").map(Value::take) {
        change
    } else {
        Map::new()
    };
    fields.retain(|name, _| matches!(name.as_str(), "Keys" | "OldImage" | "NewImage" | "SequenceNumber"));
    fields.insert("Shard".to_owned(), shard.into());
    fields.extend(record.get("eventName").map(|name| ("EventName".to_owned(), name.clone())));
    fields.extend(iterator.map(|iterator| ("Iterator".to_owned(), json!(iterator))));
    fields.into()
}
