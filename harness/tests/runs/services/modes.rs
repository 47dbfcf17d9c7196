//! Each mode does what it models.
//!
//! A busy machine only makes things later. So what must still hold gets a long duration, and what must end is waited for.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use growler_zoo::Proxy;
use serde_json::{Value, json};

use super::{Service, proxy_options};
use crate::support::eventually;

const TABLE: &str = "items";
const SECOND: Duration = Duration::from_secs(1);

/// Sends requests to one port of the proxy, with one identity.
struct Client<'a> {
    service: &'a Service,
    http: reqwest::Client,
    url: &'a str,
    key: &'a str,
    region: &'a str,
    token: Option<&'a str>,
}

impl<'a> Client<'a> {
    fn new(service: &'a Service) -> Self {
        let http = reqwest::Client::builder().no_proxy().build().unwrap();
        Self { service, http, url: service.proxy.url(), key: "key", region: "us-east-1", token: None }
    }

    /// The same, once a table with a stream and a local index exists.
    fn with_table(service: &'a Service) -> Self {
        let part = |name, kind| json!({"AttributeName": name, "KeyType": kind});
        let index = json!({"IndexName": "lsi", "KeySchema": [part("pk", "HASH"), part("x", "RANGE")],
            "Projection": {"ProjectionType": "ALL"}});
        let client = Self::new(service);
        client.ok(
            "CreateTable",
            &json!({"TableName": TABLE, "BillingMode": "PAY_PER_REQUEST", "LocalSecondaryIndexes": [index],
                "KeySchema": [part("pk", "HASH"), part("sk", "RANGE")],
                "AttributeDefinitions": (["pk", "sk", "x"].map(string_attribute)),
                "StreamSpecification": {"StreamEnabled": true, "StreamViewType": "NEW_IMAGE"}}),
        );
        client
    }

    async fn send(&self, operation: &str, body: &Value) -> Value {
        let is_streams =
            ["ListStreams", "DescribeStream", "GetShardIterator", "GetRecords"].contains(&operation);
        let api = if is_streams { "DynamoDBStreams" } else { "DynamoDB" };
        let credential = format!("{}/20260101/{}/dynamodb/aws4_request", self.key, self.region);
        let signature = format!("AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders=host, Signature=0");
        let mut request =
            self.http.post(self.url).header("x-amz-target", format!("{api}_20120810.{operation}"));
        request = request.header("content-type", "application/x-amz-json-1.0");
        request = request.header("authorization", signature).header("x-amz-date", "20260101T000000Z");
        if let Some(token) = self.token {
            request = request.header("x-amz-security-token", token);
        }
        let response = request.body(body.to_string()).send().await.unwrap();
        let response: Value = serde_json::from_slice(&response.bytes().await.unwrap()).unwrap();
        assert!(response.is_object(), "{operation}: {response}");
        response
    }

    fn call(&self, operation: &str, body: &Value) -> Value {
        self.service.runtime.block_on(self.send(operation, body))
    }

    #[track_caller]
    fn ok(&self, operation: &str, body: &Value) -> Value {
        let response = self.call(operation, body);
        assert_eq!(outcome(&response), "ok", "{operation}: {response}");
        response
    }

    fn outcome(&self, operation: &str, body: &Value) -> String {
        outcome(&self.call(operation, body)).to_owned()
    }

    fn list_tables(&self) -> String {
        self.outcome("ListTables", &json!({}))
    }

    /// Runs a check while a request that the proxy holds is in flight.
    fn during(&self, operation: &str, body: &Value, check: impl FnOnce() + Send) {
        let (done, finished) = tokio::sync::oneshot::channel::<()>();
        std::thread::scope(|scope| {
            scope.spawn(move || {
                check();
                drop(done);
            });
            self.service.runtime.block_on(async {
                tokio::select! {
                    response = self.send(operation, body) => panic!("{operation} was not held: {response}"),
                    _ = finished => {}
                }
            });
        });
    }

    fn stream(&self) -> Value {
        self.ok("DescribeTable", &table())["Table"]["LatestStreamArn"].take()
    }

    /// An iterator at the start of a shard.
    fn iterator(&self, shard: &Value) -> Value {
        let request =
            json!({"StreamArn": self.stream(), "ShardId": shard, "ShardIteratorType": "TRIM_HORIZON"});
        self.ok("GetShardIterator", &request)["ShardIterator"].take()
    }

    fn iterators(&self) -> Vec<Value> {
        let described = self.ok("DescribeStream", &json!({"StreamArn": self.stream()}));
        let shards = described["StreamDescription"]["Shards"].as_array().unwrap();
        shards.iter().map(|shard| self.iterator(&shard["ShardId"])).collect()
    }

    /// Reads a page of each shard and advances its iterator. Returns the records' values.
    fn poll(&self, iterators: &mut [Value]) -> Vec<String> {
        let mut values = Vec::new();
        for iterator in iterators {
            let mut page = self.ok("GetRecords", &json!({"ShardIterator": iterator}));
            *iterator = page["NextShardIterator"].take();
            let records = page["Records"].as_array().unwrap();
            values.extend(records.iter().map(|record| value(&record["dynamodb"]["NewImage"]).to_owned()));
        }
        values
    }
}

/// The name of the response's error, or `ok`.
fn outcome(response: &Value) -> &str {
    response["__type"].as_str().and_then(|name| name.rsplit('#').next()).unwrap_or("ok")
}

fn reasons(response: &Value) -> Vec<&str> {
    let reasons = response["CancellationReasons"].as_array().into_iter().flatten();
    reasons.map(|reason| reason["Code"].as_str().unwrap()).collect()
}

fn value(item: &Value) -> &str {
    item["v"]["S"].as_str().unwrap_or("absent")
}

fn string_attribute(name: &str) -> Value {
    json!({"AttributeName": name, "AttributeType": "S"})
}

fn table() -> Value {
    json!({"TableName": TABLE})
}

fn item(pk: &str, sk: &str, value: &str) -> Value {
    json!({"pk": {"S": pk}, "sk": {"S": sk}, "x": {"S": "x"}, "v": {"S": value}})
}

fn put(pk: &str, sk: &str, value: &str) -> Value {
    json!({"TableName": TABLE, "Item": item(pk, sk, value)})
}

fn get(pk: &str, sk: &str) -> Value {
    json!({"TableName": TABLE, "Key": {"pk": {"S": pk}, "sk": {"S": sk}}})
}

fn strong_get(pk: &str, sk: &str) -> Value {
    let mut request = get(pk, sk);
    request["ConsistentRead"] = json!(true);
    request
}

#[test]
#[ignore = "long"]
fn a_wrong_mode_is_rejected() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    for (mode, message) in [
        ("latncy", "no mode is called `latncy`"),
        ("latency=9-1", "the lower bound comes first"),
        ("slow-table=-1", "invalid mode `slow-table=-1`"),
        ("meter=1", "takes no value"),
    ] {
        let options = proxy_options("http://127.0.0.1:1", &format!("--mode {mode}"));
        let error = format!("{:#}", runtime.block_on(Proxy::start(&options)).err().unwrap());
        assert!(error.contains(message), "{error}");
    }
}

#[test]
#[ignore = "long"]
fn latency_and_region() {
    let service = Service::start("--mode latency=200-300,region=eu-north-1");
    let client = Client::new(&service);
    let began = Instant::now();
    assert_eq!(client.list_tables(), "InvalidSignatureException");
    assert!(began.elapsed() >= SECOND / 5);
    assert_eq!(Client { region: "eu-north-1", ..client }.list_tables(), "ok");
}

#[test]
#[ignore = "long"]
fn fresh_credentials_help_against_token_expiry_but_not_against_expiry() {
    for (mode, refreshed) in [("token-expiry", "ok"), ("expiry", "ExpiredTokenException")] {
        let service = Service::start(&format!("--mode {mode}=0.3"));
        let client = |key, token| Client { key, token, ..Client::new(&service) };
        let began = Instant::now();
        assert_eq!(client("a", None).list_tables(), "ok");
        eventually("expiry", || client("a", None).list_tables() == "ExpiredTokenException");
        assert!(began.elapsed() >= SECOND * 3 / 10);
        assert_eq!(client("b", None).list_tables(), refreshed);
        assert_eq!(client("a", Some("one")).list_tables(), refreshed);
        eventually("expiry", || client("a", Some("one")).list_tables() == "ExpiredTokenException");
        assert_eq!(client("a", Some("two")).list_tables(), refreshed);
    }
}

#[test]
#[ignore = "long"]
fn iam_authorizes_each_part_of_a_transaction() {
    let service = Service::start("--mode iam=CreateTable+PutItem");
    let client = Client::with_table(&service);
    assert_eq!(client.outcome("Scan", &table()), "AccessDeniedException");
    let write = json!({"Put": put("a", "1", "v")});
    client.ok("TransactWriteItems", &json!({"TransactItems": [write]}));
    let checked = json!({"TransactItems": [write, {"ConditionCheck": get("a", "2")}]});
    let denied = client.call("TransactWriteItems", &checked);
    assert!(denied["message"].as_str().unwrap().ends_with("dynamodb:ConditionCheckItem"), "{denied}");
}

#[test]
#[ignore = "long"]
fn iam_authorizes_each_statement() {
    let service = Service::start("--mode iam=CreateTable+PartiQLSelect");
    let client = Client::with_table(&service);
    let from = format!("FROM {} WHERE pk = 'a' AND sk = '1'", table()["TableName"]);
    client.ok("ExecuteStatement", &json!({"Statement": format!("select * {from}")}));
    let batch = json!({"Statements": [{"Statement": format!("DELETE {from}")}]});
    let denied = client.call("BatchExecuteStatement", &batch);
    assert!(denied["message"].as_str().unwrap().ends_with("dynamodb:PartiQLDelete"), "{denied}");
}

#[test]
#[ignore = "long"]
fn a_slow_table_is_unusable_until_it_is_active() {
    let status = |client: &Client<'_>| client.call("DescribeTable", &table())["Table"]["TableStatus"].take();
    let service = Service::start("--mode slow-table=600");
    let began = Instant::now();
    let client = Client::with_table(&service);
    assert_eq!(client.outcome("PutItem", &put("a", "1", "v")), "ResourceNotFoundException");
    assert_eq!(client.outcome("DeleteTable", &table()), "ResourceInUseException");
    eventually("the table is listed", || status(&client) == "CREATING");
    assert!(began.elapsed() >= 2 * SECOND);

    let service = Service::start("--mode slow-table=0.3");
    let client = Client::with_table(&service);
    eventually("the table is active", || status(&client) == "ACTIVE");
    client.ok("PutItem", &put("a", "1", "v"));
    client.ok("DeleteTable", &table());
}

#[test]
#[ignore = "long"]
fn a_slow_index_keeps_its_table_from_being_deleted() {
    let index = json!({"IndexName": "added", "KeySchema": [{"AttributeName": "x", "KeyType": "HASH"}],
        "Projection": {"ProjectionType": "ALL"}});
    let update = json!({"TableName": TABLE, "AttributeDefinitions": [string_attribute("x")],
        "GlobalSecondaryIndexUpdates": [{"Create": index}]});
    let status = |client: &Client<'_>| {
        client.ok("DescribeTable", &table())["Table"]["GlobalSecondaryIndexes"][0]["IndexStatus"].take()
    };
    for (seconds, expected, deletion) in
        [(600.0, "CREATING", "ResourceInUseException"), (0.3, "ACTIVE", "ok")]
    {
        let service = Service::start(&format!("--mode slow-index={seconds}"));
        let client = Client::with_table(&service);
        client.ok("UpdateTable", &update);
        let direct = Client { url: service.store.url(), ..Client::new(&service) };
        eventually("the store has built the index", || status(&direct) == "ACTIVE");
        eventually(expected, || status(&client) == expected);
        client.ok("PutItem", &put("a", "1", "v"));
        assert_eq!(client.outcome("DeleteTable", &table()), deletion);
    }
}

#[test]
fn no_transactions() {
    let service = Service::start("--mode no-transactions");
    let client = Client::with_table(&service);
    for operation in ["TransactGetItems", "TransactWriteItems"] {
        assert_eq!(client.outcome(operation, &json!({})), "UnknownOperationException");
    }
}

#[test]
#[ignore = "long"]
fn a_local_index_lags_until_the_write_is_acknowledged() {
    let service = Service::start("--mode lsi-view=600000");
    let client = Client::with_table(&service);
    let query = json!({"TableName": TABLE, "IndexName": "lsi", "ConsistentRead": true,
        "KeyConditionExpression": "pk = :pk", "ExpressionAttributeValues": {":pk": {"S": "a"}}});
    client.ok("PutItem", &put("a", "1", "old"));
    let mut write = put("a", "1", "new");
    write["ReturnValues"] = json!("ALL_OLD");
    client.during("PutItem", &write, || {
        eventually("the table has it", || {
            value(&client.ok("GetItem", &strong_get("a", "1"))["Item"]) == "new"
        });
        eventually("the index lags", || value(&client.ok("Query", &query)["Items"][0]) == "old");
    });
}

#[test]
#[ignore = "long"]
fn what_conflicts_with_a_transaction_is_rejected() {
    let service = Service::start("--mode conflicts=600000");
    let client = Client::with_table(&service);
    let write = json!({"TransactItems": [{"Put": put("a", "1", "v")}], "ClientRequestToken": "token"});
    client.during("TransactWriteItems", &write, || {
        let is_locked = || client.outcome("DeleteItem", &get("a", "1")) == "TransactionConflictException";
        eventually("the item is locked", is_locked);
        assert_eq!(client.outcome("TransactWriteItems", &write), "TransactionInProgressException");
        let read = json!({"TransactItems": [{"Get": get("a", "2")}, {"Get": get("a", "1")}]});
        assert_eq!(reasons(&client.call("TransactGetItems", &read)), ["None", "TransactionConflict"]);
        client.ok("GetItem", &get("a", "1"));
        client.ok("PutItem", &put("a", "2", "v"));
    });
}

#[test]
#[ignore = "long"]
fn throttling_is_per_partition_and_applies_nothing_that_it_rejects() {
    let service = Service::start("--mode throttle=3");
    let client = Client::with_table(&service);
    let writes = ["1", "2", "3", "4"].map(|sk| json!({"PutRequest": {"Item": item("a", sk, "v")}}));
    let batch = client.ok("BatchWriteItem", &json!({"RequestItems": {TABLE: writes}}));
    assert_eq!(batch["UnprocessedItems"], json!({TABLE: [writes[3]]}));
    let write = json!({"TransactItems": (["1", "2"].map(|sk| json!({"Put": put("b", sk, "v")})))});
    assert_eq!(reasons(&client.call("TransactWriteItems", &write)), ["None", "ThrottlingError"]);
    assert_eq!(client.ok("Scan", &json!({"TableName": TABLE, "ConsistentRead": true}))["Count"], 3);
    // The throttled transaction spent nothing.
    client.ok("TransactWriteItems", &json!({"TransactItems": [{"Put": put("b", "1", "v")}]}));
    for expected in ["ThrottlingException", "ok"] {
        eventually(expected, || client.outcome("PutItem", &put("c", "1", "v")) == expected);
    }
}

#[test]
#[ignore = "long"]
fn the_meter_counts_units_without_changing_responses() {
    let service = Service::start("--mode meter");
    let client = Client::with_table(&service);
    // One unit for the table and one for its index.
    assert_eq!(client.ok("PutItem", &put("a", "1", "v")), json!({}));
    let mut failing = put("a", "1", "w");
    failing["ConditionExpression"] = json!("attribute_not_exists(pk)");
    assert_eq!(client.outcome("PutItem", &failing), "ConditionalCheckFailedException");
    client.ok("GetItem", &get("a", "1"));
    let read = json!({"TransactItems": [{"Get": get("a", "1")}], "ReturnConsumedCapacity": "TOTAL"});
    assert_eq!(client.ok("TransactGetItems", &read)["ConsumedCapacity"][0]["CapacityUnits"], 2.0);
    assert_eq!(
        service.proxy.summary()["metered"],
        json!({"requests": 4, "read_units": 2.5, "write_units": 3.0})
    );
}

#[test]
#[ignore = "long"]
fn modes_combine_with_an_injected_error() {
    let service = Service::start("--mode meter --breaks lost-write --one-in 1");
    let client = Client::with_table(&service);
    client.ok("PutItem", &put("a", "1", "v"));
    assert_eq!(value(&client.ok("GetItem", &strong_get("a", "1"))["Item"]), "absent");
    let summary = service.proxy.summary();
    assert!(summary["broken"] == 1 && summary["metered"]["requests"] == 2, "{summary}");
}

#[test]
#[ignore = "long"]
fn each_endpoint_knows_only_its_own_api() {
    let unknown = "UnknownOperationException";
    let outcomes = |client: Client<'_>| [client.list_tables(), client.outcome("ListStreams", &json!({}))];
    let service = Service::start("--streams-port 0");
    assert_eq!(outcomes(Client::new(&service)), ["ok", unknown]);
    assert_eq!(
        outcomes(Client { url: service.proxy.streams_url(), ..Client::new(&service) }),
        [unknown, "ok"]
    );
    assert_eq!(outcomes(Client::new(&Service::start("--mode streams-elsewhere"))), ["ok", unknown]);
}

#[test]
#[ignore = "long"]
fn a_delayed_record_arrives_late_and_again_for_a_repeated_request() {
    let service = Service::start("--mode stream-delay=1");
    let client = Client::with_table(&service);
    let mut iterators = client.iterators();
    let began = Instant::now();
    client.ok("PutItem", &put("a", "1", "v"));
    let mut previous = Vec::new();
    eventually("the record arrives", || {
        previous.clone_from(&iterators);
        client.poll(&mut iterators) == ["v"]
    });
    assert!(began.elapsed() >= SECOND);
    assert_eq!(client.poll(&mut previous), ["v"]);
    assert_eq!(client.poll(&mut iterators), [""; 0]);
}

#[test]
#[ignore = "long"]
fn empty_pages_precede_each_page_of_records() {
    let service = Service::start("--mode empty-pages=2");
    let client = Client::with_table(&service);
    let mut iterators = client.iterators();
    for value in ["first", "second"] {
        client.ok("PutItem", &put("a", "1", value));
        let pages = [(); 3].map(|()| client.poll(&mut iterators));
        assert_eq!(pages, [vec![], vec![], vec![value]]);
    }
}

#[test]
#[ignore = "long"]
fn many_shards_come_in_pages_and_describing_them_is_limited() {
    let service = Service::start("--mode describe-limit,many-shards=250");
    let client = Client::with_table(&service);
    let own = Client { url: service.store.url(), ..Client::new(&service) }.iterators().len();
    let (mut request, mut shards) = (json!({"StreamArn": client.stream()}), Vec::new());
    for expected in [100, 100, 50 + own] {
        let mut stream = client.ok("DescribeStream", &request)["StreamDescription"].take();
        let page = stream["Shards"].as_array().unwrap();
        assert_eq!(page.len(), expected);
        shards.extend(page.iter().map(|shard| shard["ShardId"].clone()));
        request["ExclusiveStartShardId"] = stream["LastEvaluatedShardId"].take();
    }
    assert_eq!(request["ExclusiveStartShardId"], Value::Null);
    assert_eq!(shards.iter().map(Value::as_str).collect::<BTreeSet<_>>().len(), 250 + own);
    let mut idle = [client.iterator(&shards[0])];
    assert!(client.poll(&mut idle).is_empty() && idle[0].is_string());

    let request = json!({"StreamArn": client.stream(), "Limit": 1});
    eventually("throttling", || {
        let burst =
            service.runtime.block_on(join_all((0..11).map(|_| client.send("DescribeStream", &request))));
        burst.iter().any(|response| outcome(response) == "ThrottlingException")
    });
}
