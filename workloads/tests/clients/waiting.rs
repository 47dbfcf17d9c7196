//! The stream's consumer and the table lifecycle against a server that takes its time.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use growler_checker::history::EventType;
use growler_workloads::create;
use growler_workloads::generator::invocation;
use growler_workloads::tables::Tracker;
use growler_workloads::workload::Mode;
use serde_json::{Value, json};

use crate::clients::support::{DEADLINE, Reply, Seen, Server, shape};

/// A table with a stream. `shards` answers `DescribeStream`, and `records` gets the iterator, which begins as the shard's id.
async fn streamed(
    shards: impl Fn(&Value) -> Value + Send + Sync + 'static,
    records: impl Fn(&str) -> Value + Send + Sync + 'static,
) -> Server {
    Server::start(move |Seen { operation, body, .. }| {
        let response = match operation.as_str() {
            "DescribeStream" => json!({"StreamDescription": shards(&body["ExclusiveStartShardId"])}),
            "GetShardIterator" => json!({"ShardIterator": body["ShardId"]}),
            "GetRecords" => records(body["ShardIterator"].as_str().unwrap()),
            _ => json!({"Table": {"TableStatus": "ACTIVE", "LatestStreamArn": "arn"}}),
        };
        Reply::json(200, &response)
    })
    .await
}

/// The shards of the records that the first poll returns.
async fn poll(server: &Server, argument: Value) -> Vec<String> {
    let (mut workload, client) = (create("stream", &shape(Mode::Strong, 2)).unwrap(), server.client());
    workload.set_up(&client).await.unwrap();
    let done = workload.perform(&client, &invocation("poll", argument)).await;
    assert_eq!(done.kind, EventType::Ok, "{done:?}");
    done.value.as_array().unwrap().iter().map(|record| record["shard"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn shards_are_listed_slowly_and_read_concurrently_with_parents_first() {
    let described = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&described);
    let shards = move |after: &Value| {
        log.lock().unwrap().push(Instant::now());
        let idle: Vec<_> = (0..80).map(|at| json!({"ShardId": format!("idle{at}")})).collect();
        match after.as_str() {
            None => {
                json!({"Shards": [{"ShardId": "child", "ParentShardId": "parent"}], "LastEvaluatedShardId": "a"})
            }
            Some("a") => json!({"Shards": idle, "LastEvaluatedShardId": "b"}),
            Some(_) => json!({"Shards": [{"ShardId": "parent"}]}),
        }
    };
    let records = |iterator: &str| match iterator {
        "parent" | "child" => json!({"Records": [{"dynamodb": {}}]}),
        _ => json!({"Records": [], "NextShardIterator": iterator}),
    };
    let server = streamed(shards, records).await;
    assert_eq!(poll(&server, Value::Null).await, ["parent", "child"]);
    assert!(server.connections.load(Ordering::SeqCst) >= 16);
    let described = described.lock().unwrap();
    assert!(described.windows(2).all(|pair| pair[1] - pair[0] > Duration::from_millis(100)), "{described:?}");
}

#[tokio::test]
async fn the_poll_at_the_deadline_reads_past_empty_pages() {
    let records = |iterator: &str| {
        let records = Vec::from_iter((iterator == "s~~~").then(|| json!({"dynamodb": {}})));
        json!({"Records": records, "NextShardIterator": format!("{iterator}~")})
    };
    let server = streamed(|_| json!({"Shards": [{"ShardId": "s"}]}), records).await;
    assert_eq!(poll(&server, json!(["deadline"])).await, ["s"]);
}

#[tokio::test]
async fn a_table_is_waited_for_until_its_index_is_built_and_until_it_can_be_deleted() {
    let requests = AtomicUsize::new(0);
    let server = Server::start(move |seen| {
        let table = |status, index| {
            let indexes = json!([{"IndexName": "gsi", "IndexStatus": index}]);
            Reply::json(200, &json!({"Table": {"TableStatus": status, "GlobalSecondaryIndexes": indexes}}))
        };
        match (seen.operation.as_str(), requests.fetch_add(1, Ordering::SeqCst)) {
            ("DescribeTable", ..3) => table("CREATING", "CREATING"),
            ("DescribeTable", ..5) => table("ACTIVE", "CREATING"),
            ("DeleteTable", ..8) => Reply::json(400, &json!({"__type": "x#ResourceInUseException"})),
            _ => table("ACTIVE", "ACTIVE"),
        }
    })
    .await;
    let (tracker, client) = (Tracker::new(DEADLINE, |_| ()), server.client());
    let mut workload = create("register", &shape(Mode::Strong, 2)).unwrap();
    tracker.track(workload.set_up(&client)).await.unwrap();
    assert_eq!(
        (tracker.remaining(), server.seen.lock().unwrap().len()),
        (vec![("run1-register".to_owned(), true)], 6)
    );
    tracker.track(workload.tear_down(&client)).await.unwrap();
    assert_eq!((tracker.remaining(), server.seen.lock().unwrap().len()), (Vec::new(), 9));
    assert!(tracker.waited() >= Duration::from_millis(250), "{:?}", tracker.waited());
}

#[tokio::test]
async fn a_table_that_the_user_has_just_created_may_be_described_late() {
    let requests = AtomicUsize::new(0);
    let server = Server::start(move |_| match requests.fetch_add(1, Ordering::SeqCst) {
        ..2 => Reply::json(400, &json!({"__type": "x#ResourceNotFoundException"})),
        _ => Reply::json(200, &json!({"Table": {"TableStatus": "ACTIVE"}})),
    })
    .await;
    let mut shape = shape(Mode::Strong, 2);
    shape.tables.existing = Some("mine".to_owned());

    create("register", &shape).unwrap().set_up(&server.client()).await.unwrap();
    assert!(server.seen.lock().unwrap().iter().all(|seen| seen.body["TableName"] == "mine"));
}

#[tokio::test]
async fn rejections_between_served_requests_do_not_add_up_while_a_table_is_created() {
    let requests = AtomicUsize::new(0);
    let server = Server::start(move |_| {
        let (table, index) = match requests.fetch_add(1, Ordering::SeqCst) {
            2 | 5 => ("CREATING", "CREATING"),
            8 => ("ACTIVE", "CREATING"),
            11.. => ("ACTIVE", "ACTIVE"),
            _ => return Reply::json(400, &json!({"__type": "x#ValidationException"})),
        };
        let indexes = json!([{"IndexName": "gsi", "IndexStatus": index}]);
        Reply::json(200, &json!({"Table": {"TableStatus": table, "GlobalSecondaryIndexes": indexes}}))
    })
    .await;
    let mut workload = create("register", &shape(Mode::Strong, 2)).unwrap();

    workload.set_up(&server.client()).await.unwrap();
    assert_eq!(server.seen.lock().unwrap().len(), 12);
}
