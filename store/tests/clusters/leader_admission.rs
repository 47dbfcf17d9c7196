//! What has no capacity is refused, and certainly not done; and the planted bugs of updates and pages show.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::time::Duration;

use crate::clusters::cluster::client::Client;
use crate::clusters::cluster::leader::{LeaderCluster, defaults, get, put};
use crate::clusters::cluster::{item, primary};
use futures_util::future::join_all;
use growler_store::api::backend::{Ask, BackendError, Consistency, ScanRange, Transacted, Transaction};
use growler_store::bugs::{Bug, Bugs};
use growler_store::expression::{Placeholders, parse_update};
use growler_store::item::{AttributeValue, Item};
use growler_store::leader::options::Options;
use growler_store::mutation::{Action, Mutation, MutationRefused};
use http::StatusCode;
use serde_json::json;

fn limited(capacity: u32) -> Options {
    Options { partitions: 1, capacity: Some(capacity), ..defaults() }
}

fn mutation(key: &str, action: Action) -> Mutation {
    Mutation { table: String::from("things"), key: primary(key), action, condition: None }
}

/// Writes until it is refused, and says whether the refused write took place.
async fn refused_and_done(bugs: Bugs) -> bool {
    let cluster = LeaderCluster::with_bugs(limited(20), bugs).await;
    let node = cluster.node("n1");
    for value in 0..1000 {
        let written =
            node.write(mutation("k", Action::Put(item("k", value))), &Ask::default()).await.unwrap();
        if let Err(refused) = written.reply {
            assert!(
                matches!(&refused, MutationRefused::Throttled(what) if !what.reads && what.table == "things")
            );
            assert!(value >= 15, "the first second is free");
            let found = get(node, "k", Consistency::Strong).await.unwrap();
            // Capacity comes with time.
            cluster.sleep(Duration::from_secs(2)).await;
            assert_eq!(put(node, "k", value).await.unwrap(), found);
            return found == Some(value);
        }
    }
    panic!("a thousand writes a moment are too many");
}

#[tokio::test]
#[ignore = "long"]
async fn what_is_throttled_is_not_done() {
    assert!(!refused_and_done(Bugs::NONE).await);
    assert!(refused_and_done(Bugs::with(Bug::ThrottledApplied)).await);
}

#[tokio::test]
#[ignore = "long"]
async fn clients_are_told_what_has_no_capacity() {
    let cluster = LeaderCluster::start(limited(3)).await;
    let client = Client::of(&cluster.simulation);
    let item = json!({"k": {"S": "a"}, "v": {"S": "x".repeat(5000)}});
    let put = json!({"TableName": "things", "Item": item});
    assert_eq!(client.ask("n1", "PutItem", put.clone()).await.unwrap().0, StatusCode::OK);
    let (status, told) = client.ask("n2", "PutItem", put).await.unwrap();
    assert_eq!(status, StatusCode::BAD_REQUEST);
    assert!(told["__type"].as_str().unwrap().ends_with("#ProvisionedThroughputExceededException"), "{told}");
    assert_eq!(told["ThrottlingReasons"][0]["reason"], "TableWriteProvisionedThroughputExceeded");
    assert!(told["ThrottlingReasons"][0]["resource"].as_str().unwrap().ends_with(":table/things"));
    let key = json!({"Key": {"k": {"S": "b"}}});
    let batch = json!({"RequestItems": {"things": [{"DeleteRequest": key}]}});
    assert_eq!(client.ask("n2", "BatchWriteItem", batch).await.unwrap().0, StatusCode::BAD_REQUEST);
    let delete = json!({"TransactItems": [{"Delete": {"TableName": "things", "Key": {"k": {"S": "b"}}}}]});
    let (_, told) = client.ask("n2", "TransactWriteItems", delete).await.unwrap();
    assert_eq!(told["CancellationReasons"][0]["Code"], "ProvisionedThroughputExceeded", "{told}");
    // Reads have a capacity of their own.
    let read = json!({"TableName": "things", "Key": {"k": {"S": "a"}}, "ConsistentRead": true});
    let mut answers = Vec::new();
    for _ in 0..4 {
        answers.push(client.ask("n3", "GetItem", read.clone()).await.unwrap().0);
    }
    assert_eq!((answers[0], answers[3]), (StatusCode::OK, StatusCode::BAD_REQUEST));
}

#[tokio::test]
#[ignore = "long"]
async fn eventual_reads_and_transactions_pay_too() {
    let cluster = LeaderCluster::start(limited(4)).await;
    let node = cluster.node("n1");
    let mut last = Ok(None);
    for _ in 0..20 {
        last = get(node, "k", Consistency::Eventual).await;
    }
    assert!(matches!(last, Err(BackendError::Throttled(_, what)) if what.reads));
    let transaction = Transaction {
        mutations: vec![mutation("k", Action::Delete), mutation("l", Action::Delete)],
        token: None,
        with_images: false,
    };
    assert_eq!(node.transact(transaction.clone()).await, Ok(Transacted::Done(Vec::new())));
    assert!(matches!(node.transact(transaction).await, Ok(Transacted::Cancelled(_))));
}

fn update(source: &str) -> Action {
    let values = serde_json::from_value(json!({":one": {"N": "1"}})).unwrap();
    let mut placeholders = Placeholders::new(None, Some(values)).unwrap();
    Action::Update(parse_update(source, &mut placeholders).unwrap())
}

fn number(item: &Item, name: &str) -> String {
    match &item[name] {
        AttributeValue::N(number) => number.to_string(),
        other => panic!("{other:?}"),
    }
}

/// How much a counter shows after thirty additions at once.
async fn counted(bugs: Bugs) -> String {
    let cluster = LeaderCluster::with_bugs(Options { partitions: 1, ..defaults() }, bugs).await;
    let add = |n: usize| {
        let node = cluster.node(&cluster.names[n % 3]);
        async move {
            node.write(mutation("k", update("ADD n :one")), &Ask::default()).await.unwrap().reply.unwrap()
        }
    };
    join_all((0..30).map(add)).await;
    let got = cluster.node("n1").get("things", &primary("k"), Consistency::Strong, &Ask::default()).await;
    number(&got.unwrap().item.unwrap(), "n")
}

#[tokio::test]
async fn additions_at_once_all_count() {
    assert_eq!(counted(Bugs::NONE).await, "30");
    assert_ne!(counted(Bugs::with(Bug::AddNotAtomic)).await, "30");
}

/// Whether somebody sees one of two attributes that one update sets, and not the other.
async fn is_seen_in_between(bugs: Bugs) -> bool {
    let cluster = LeaderCluster::with_bugs(Options { partitions: 1, ..defaults() }, bugs).await;
    let writing = async {
        for n in 0..20 {
            let source = "SET a = :one, b = :one";
            let key = format!("k{n}");
            cluster.node("n1").write(mutation(&key, update(source)), &Ask::default()).await.unwrap();
        }
    };
    let reading = async {
        let mut found = false;
        for n in (0..20).flat_map(|n| [n; 8]) {
            let key = primary(&format!("k{n}"));
            let got = cluster.node("n1").get("things", &key, Consistency::Strong, &Ask::default()).await;
            let item = got.unwrap().item.unwrap_or_default();
            found |= item.contains_key("a") != item.contains_key("b");
        }
        found
    };
    futures_util::future::join(writing, reading).await.1
}

#[tokio::test]
async fn an_update_is_seen_whole() {
    assert!(!is_seen_in_between(Bugs::NONE).await);
    assert!(is_seen_in_between(Bugs::with(Bug::UpdateInHalves)).await);
}

/// How many of twenty items a scan in small pages shows.
async fn scanned(bugs: Bugs) -> usize {
    let cluster = LeaderCluster::with_bugs(Options { partitions: 1, ..defaults() }, bugs).await;
    let node = cluster.node("n1");
    for n in 0..20 {
        put(node, &format!("k{n}"), n).await.unwrap();
    }
    let (mut found, mut start) = (0, None);
    loop {
        let table = String::from("things");
        let range = ScanRange { table, start, segment: None, max_bytes: usize::MAX, max_items: 3 };
        let page = node.scan(range, Consistency::Strong).await.unwrap();
        found += page.items.len();
        let last = page.items.last().filter(|_| page.more);
        start = match last.map(|item| &item["k"]) {
            Some(AttributeValue::S(key)) => Some(primary(key)),
            _ => return found,
        };
    }
}

#[tokio::test]
#[ignore = "long"]
async fn pages_have_every_item() {
    assert_eq!(scanned(Bugs::NONE).await, 20);
    assert!(scanned(Bugs::with(Bug::PageSkipsOne)).await < 20);
}
