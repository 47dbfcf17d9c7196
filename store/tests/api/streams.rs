//! The operations on streams.

use serde_json::{Value, json};

use crate::api::server::{Server, item, key, validation, with_table};

/// An operation of the API of streams.
fn of_streams(operation: &str) -> String {
    format!("DynamoDBStreams_20120810.{operation}")
}

/// Switches the stream of `tab` on, and says what it is called.
async fn stream(server: &Server, view: &str) -> String {
    let specification = json!({"StreamEnabled": true, "StreamViewType": view});
    let altered =
        server.ok("UpdateTable", json!({"TableName": "tab", "StreamSpecification": specification})).await;
    assert_eq!(altered["TableDescription"]["StreamSpecification"], specification);
    altered["TableDescription"]["LatestStreamArn"].as_str().unwrap().to_owned()
}

async fn iterator(server: &Server, arn: &str, kind: &str, sequence_number: Option<&Value>) -> Value {
    let described = server.ok(&of_streams("DescribeStream"), json!({"StreamArn": arn})).await;
    let shard = &described["StreamDescription"]["Shards"][0]["ShardId"];
    let request = json!({"StreamArn": arn, "ShardId": shard, "ShardIteratorType": kind,
                         "SequenceNumber": sequence_number});
    server.ok(&of_streams("GetShardIterator"), request).await["ShardIterator"].clone()
}

async fn records(server: &Server, iterator: &Value, limit: u32) -> (Vec<Value>, Option<Value>) {
    let request = json!({"ShardIterator": iterator, "Limit": limit});
    let mut answer = server.ok(&of_streams("GetRecords"), request).await;
    let records = answer["Records"].as_array_mut().unwrap().drain(..).collect();
    (records, answer.get("NextShardIterator").cloned())
}

#[tokio::test]
async fn a_stream_shows_changes_as_its_view_says() {
    for (view, images) in [
        ("KEYS_ONLY", [false, false]),
        ("NEW_IMAGE", [false, true]),
        ("OLD_IMAGE", [true, false]),
        ("NEW_AND_OLD_IMAGES", [true, true]),
    ] {
        let server = with_table().await;
        let arn = stream(&server, view).await;
        for value in ["one", "two", "two"] {
            server.ok("PutItem", json!({"TableName": "tab", "Item": item("k", 1, value)})).await;
        }
        server.ok("DeleteItem", json!({"TableName": "tab", "Key": key("k", 1)})).await;
        let from = iterator(&server, &arn, "TRIM_HORIZON", None).await;
        let (records, _) = records(&server, &from, 1000).await;
        let names: Vec<&Value> = records.iter().map(|record| &record["eventName"]).collect();
        assert_eq!(names, ["INSERT", "MODIFY", "REMOVE"]);
        let modified = &records[1]["dynamodb"];
        assert_eq!((&modified["Keys"], &modified["StreamViewType"]), (&key("k", 1), &json!(view)));
        let shown = |there: bool, value: &str| if there { item("k", 1, value) } else { Value::Null };
        assert_eq!(modified["OldImage"], shown(images[0], "one"));
        assert_eq!(modified["NewImage"], shown(images[1], "two"));
        assert_eq!(records[2]["dynamodb"].get("NewImage"), None);
        assert!(modified["SequenceNumber"].as_str().unwrap().len() >= 21);
    }
}

#[tokio::test]
async fn a_reader_begins_where_he_wants_and_ends_with_the_stream() {
    let server = with_table().await;
    let arn = stream(&server, "NEW_IMAGE").await;
    for sk in 0..5 {
        server.ok("PutItem", json!({"TableName": "tab", "Item": item("k", sk, "x")})).await;
    }
    let sort_key = |record: &Value| record["dynamodb"]["Keys"]["sk"]["N"].as_str().unwrap().to_owned();
    let from = iterator(&server, &arn, "TRIM_HORIZON", None).await;
    let (first, next) = records(&server, &from, 2).await;
    assert_eq!(first.iter().map(sort_key).collect::<Vec<_>>(), ["0", "1"]);
    let (second, _) = records(&server, &next.unwrap(), 2).await;
    assert_eq!(second.iter().map(sort_key).collect::<Vec<_>>(), ["2", "3"]);

    let at = &second[0]["dynamodb"]["SequenceNumber"];
    for (kind, expected) in [("AT_SEQUENCE_NUMBER", "2"), ("AFTER_SEQUENCE_NUMBER", "3")] {
        let from = iterator(&server, &arn, kind, Some(at)).await;
        assert_eq!(sort_key(&records(&server, &from, 1).await.0[0]), expected);
    }
    let latest = iterator(&server, &arn, "LATEST", None).await;
    let (none, latest) = records(&server, &latest, 10).await;
    assert!(none.is_empty());
    server.ok("PutItem", json!({"TableName": "tab", "Item": item("k", 9, "x")})).await;
    let off = json!({"TableName": "tab", "StreamSpecification": {"StreamEnabled": false}});
    server.ok("UpdateTable", off.clone()).await;
    server.ok("PutItem", json!({"TableName": "tab", "Item": item("k", 10, "x")})).await;
    let (last, mut next) = records(&server, &latest.unwrap(), 10).await;
    assert_eq!(last.iter().map(sort_key).collect::<Vec<_>>(), ["9"]);
    while let Some(iterator) = next {
        let (more, after) = records(&server, &iterator, 10).await;
        assert!(more.is_empty(), "a stream that is off takes nothing");
        next = after;
    }
    let message = "Table has no stream to disable: TableName: tab";
    assert_eq!(server.refused("UpdateTable", off).await, validation(message));
}

#[tokio::test]
async fn streams_are_listed_and_described_by_name() {
    let server = with_table().await;
    assert_eq!(server.ok(&of_streams("ListStreams"), json!({})).await, json!({"Streams": []}));
    let arn = stream(&server, "KEYS_ONLY").await;
    let listed = server.ok(&of_streams("ListStreams"), json!({"TableName": "tab"})).await;
    assert_eq!(
        (&listed["Streams"][0]["StreamArn"], &listed["Streams"][0]["TableName"]),
        (&json!(arn), &json!("tab"))
    );
    let described = server.ok(&of_streams("DescribeStream"), json!({"StreamArn": arn})).await;
    let described = &described["StreamDescription"];
    assert_eq!(
        (&described["StreamStatus"], &described["StreamViewType"]),
        (&json!("ENABLED"), &json!("KEYS_ONLY"))
    );
    assert_eq!(described["Shards"].as_array().unwrap().len(), 1);
    let children = json!({"StreamArn": arn, "ShardFilter": {"Type": "CHILD_SHARDS",
                          "ShardId": described["Shards"][0]["ShardId"]}});
    let children = server.ok(&of_streams("DescribeStream"), children).await;
    assert_eq!(children["StreamDescription"]["Shards"], json!([]));
    for filter in [json!({"Type": "CHILD_SHARDS"}), json!({"ShardId": described["Shards"][0]["ShardId"]})] {
        let request = json!({"StreamArn": arn, "ShardFilter": filter});
        assert_eq!(server.refused(&of_streams("DescribeStream"), request).await.0, "ValidationException");
    }
    let other = format!("{arn}0");
    let (kind, _) = server.refused(&of_streams("DescribeStream"), json!({"StreamArn": other})).await;
    assert_eq!(kind, "ResourceNotFoundException");
    let (kind, _) = server.refused("DescribeStream", json!({"StreamArn": arn})).await;
    assert_eq!(kind, "UnknownOperationException", "it belongs to the other API");
}
