//! Capacity per table: limits, bursts, adaptive capacity, auto scaling, and fair queues.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::time::Duration;

use futures_util::future::{join, join_all};
use growler_store::admin::AdminRequest;
use growler_store::api::backend::{Ask, BackendError, Consistency};
use growler_store::bugs::{Bug, Bugs};
use growler_store::item::{Billing, TableSchema};
use growler_store::leader::options::Options;
use growler_store::mutation::{Action, Mutation};
use growler_store::world::Clock;
use serde_json::{Value, json};

use crate::clusters::cluster::client::Client;
use crate::clusters::cluster::leader::{LeaderCluster, configured, defaults};
use crate::clusters::cluster::{item, primary, things};

const ENFORCED: (&str, &str) = ("capacity", "table");
const SHORT_BURST: (&str, &str) = ("burst-window", "2s");

async fn start_with(options: Options, settings: &[(&str, &str)], bugs: Bugs) -> LeaderCluster {
    let throughput = configured(settings).unwrap().throughput;
    LeaderCluster::with_bugs(Options { throughput, ..options }, bugs).await
}

/// A cluster with the unlimited table `things`, and `limited` with so many units.
async fn start(units: u64, settings: &[(&str, &str)], bugs: Bugs) -> LeaderCluster {
    let cluster = start_with(defaults(), settings, bugs).await;
    let billing = Billing::Provisioned { read: units, write: units };
    cluster.create_table(TableSchema { name: String::from("limited"), billing, ..things() }).await;
    cluster
}

/// Whether a write was admitted.
async fn write(cluster: &LeaderCluster, node: &str, table: &str, key: &str) -> bool {
    let action = Action::Put(item(key, 1));
    let mutation = Mutation { table: table.to_owned(), key: primary(key), action, condition: None };
    match cluster.node(node).write(mutation, &Ask::default()).await {
        Ok(written) => written.reply.is_ok(),
        Err(BackendError::Throttled(..)) => false,
        Err(error) => panic!("{error}"),
    }
}

/// Offers so many writes a second through all nodes, to one key or to many, and gives the rate of those admitted.
async fn offer(cluster: &LeaderCluster, table: &str, key: Option<&str>, rate: u32, seconds: u32) -> u32 {
    let writes = (0..rate * seconds).map(|n| async move {
        cluster.sleep(Duration::from_secs(1) * n / rate).await;
        let key = key.map_or_else(|| format!("k{n}"), str::to_owned);
        write(cluster, &cluster.names[n as usize % 3], table, &key).await
    });
    join_all(writes).await.into_iter().map(u32::from).sum::<u32>() / seconds
}

#[tokio::test]
#[ignore = "long"]
async fn enforcement_is_opt_in() {
    let cluster = start(1, &[], Bugs::NONE).await;
    assert_eq!(offer(&cluster, "limited", None, 30, 1).await, 30);
}

#[tokio::test]
#[ignore = "long"]
async fn unused_capacity_is_saved_for_the_burst_window() {
    let cluster = start(10, &[ENFORCED, ("burst-window", "8s")], Bugs::NONE).await;
    cluster.sleep(Duration::from_secs(20)).await;
    // Eight seconds were saved, and five more pass.
    let admitted = 5 * offer(&cluster, "limited", None, 100, 5).await;
    assert!((110..=165).contains(&admitted), "{admitted}");
}

#[tokio::test]
#[ignore = "long"]
async fn a_hot_partition_borrows_only_what_others_leave() {
    let cluster = start(30, &[ENFORCED, SHORT_BURST], Bugs::NONE).await;
    let (hot, cold) = (cluster.key_in(1).await, cluster.key_in(2).await);
    offer(&cluster, "limited", Some(&hot), 90, 4).await;
    let alone = offer(&cluster, "limited", Some(&hot), 90, 5).await;
    assert!((27..=33).contains(&alone), "its own share is 10: {alone}");
    let both =
        || join(offer(&cluster, "limited", Some(&hot), 90, 4), offer(&cluster, "limited", Some(&cold), 8, 4));
    both().await;
    let (hot, cold) = both().await;
    assert!(cold == 8 && (19..=25).contains(&hot), "{hot} and {cold}");
}

#[tokio::test]
#[ignore = "long"]
async fn the_limit_holds_after_the_allocator_dies() {
    let mut cluster = start(20, &[ENFORCED, SHORT_BURST], Bugs::NONE).await;
    let leader = cluster.leader(0).await;
    cluster.kill(&leader);
    cluster.sleep(Duration::from_secs(3)).await;
    cluster.begin(&leader).await;
    cluster.sleep(Duration::from_secs(2)).await;
    offer(&cluster, "limited", Some("hot"), 60, 4).await;
    let admitted = offer(&cluster, "limited", Some("hot"), 60, 4).await;
    assert!((17..=23).contains(&admitted), "{admitted}");
}

#[tokio::test]
#[ignore = "long"]
async fn a_split_leaves_the_limit_as_it_was() {
    let cluster = start(30, &[ENFORCED, SHORT_BURST], Bugs::NONE).await;
    offer(&cluster, "limited", None, 60, 4).await;
    cluster.administer("n1", AdminRequest::Split { partition: None }).await.unwrap();
    let admitted = offer(&cluster, "limited", None, 60, 6).await;
    assert!((26..=34).contains(&admitted), "{admitted}");
    assert_eq!(cluster.node("n1").shards(), 5);
}

#[tokio::test]
#[ignore = "long"]
async fn auto_scaling_follows_the_load_within_bounds_and_settles() {
    let scaling =
        [("auto-scaling", "on"), ("scaling-window", "2s"), ("scaling-min", "8"), ("scaling-max", "50")];
    let cluster = start(10, &[&scaling[..], &[ENFORCED]].concat(), Bugs::NONE).await;
    let billing = async || cluster.node("n2").describe_table("limited").await.unwrap().schema.billing;
    offer(&cluster, "limited", None, 20, 6).await;
    for _ in 0..3 {
        assert_eq!(offer(&cluster, "limited", None, 20, 2).await, 20);
        assert_eq!(billing().await, Billing::Provisioned { read: 8, write: 40 });
    }
    offer(&cluster, "limited", None, 45, 6).await;
    assert_eq!(billing().await, Billing::Provisioned { read: 8, write: 50 });
    let mut steps = vec![50];
    for _ in 0..24 {
        cluster.sleep(Duration::from_secs(1)).await;
        let Billing::Provisioned { write, .. } = billing().await else { unreachable!() };
        steps.push(write);
    }
    steps.dedup();
    assert_eq!(steps, [50, 40, 32, 25, 20, 16, 12, 9, 8]);
    assert!(configured(&[("auto-scaling", "on")]).is_err(), "it needs capacity=table");
}

/// The goodput of a table that offers 20 writes a second, beside one at ten times its capacity.
async fn beside_a_noisy_table(bugs: Bugs) -> u32 {
    let cluster = start(10, &[ENFORCED], bugs).await;
    join(offer(&cluster, "limited", None, 100, 3), offer(&cluster, "things", None, 20, 3)).await.1
}

#[tokio::test]
#[ignore = "long"]
async fn a_noisy_table_does_not_hurt_another() {
    assert_eq!(beside_a_noisy_table(Bugs::NONE).await, 20);
    assert!(beside_a_noisy_table(Bugs::with(Bug::ThrottlesAllTables)).await < 10);
}

/// The goodput of 10 writes a second, soon after ten times as many; with either kind of capacity.
async fn after_a_surge(per_table: bool, bugs: Bugs) -> u32 {
    let (cluster, table) = if per_table {
        (start(15, &[ENFORCED, SHORT_BURST], bugs).await, "limited")
    } else {
        (start_with(Options { capacity: Some(15), ..defaults() }, &[], bugs).await, "things")
    };
    offer(&cluster, table, None, 100, 3).await;
    offer(&cluster, table, None, 10, 2).await;
    offer(&cluster, table, None, 10, 3).await
}

#[tokio::test]
#[ignore = "long"]
async fn goodput_returns_after_a_surge() {
    for per_table in [true, false] {
        let goodput = after_a_surge(per_table, Bugs::NONE).await;
        assert!(goodput >= 9, "{per_table}: {goodput}");
        assert_eq!(after_a_surge(per_table, Bugs::with(Bug::RejectionsCharged)).await, 0);
    }
}

#[tokio::test]
async fn a_full_queue_sheds_the_noisy_table_without_effect() {
    let cluster = start(1, &[("max-requests", "2")], Bugs::NONE).await;
    let keys: Vec<_> = (0..100).map(|n| format!("k{n}")).collect();
    // The quiet table comes last, when the queue is full.
    let all = keys.iter().map(|key| ("limited", key)).chain(keys[..4].iter().map(|key| ("things", key)));
    let order = std::sync::Mutex::new(Vec::new());
    let admitted = join_all(all.map(async |(table, key)| {
        let is_admitted = write(&cluster, "n1", table, key).await;
        order.lock().unwrap().extend(is_admitted.then_some(table));
        is_admitted
    }))
    .await;
    let order = order.into_inner().unwrap();
    assert_eq!(order.len(), 2 + 32);
    assert_eq!(order[..17].iter().filter(|table| **table == "things").count(), 4, "{order:?}");
    for (key, is_admitted) in keys.iter().zip(admitted) {
        let got =
            cluster.node("n1").get("limited", &primary(key), Consistency::Strong, &Ask::default()).await;
        assert_eq!(got.unwrap().item.is_some(), is_admitted);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn stale_waiters_are_shed_and_abandoned_slots_are_freed() {
    let cluster = start(1, &[("max-requests", "4"), ("queue-timeout-ms", "100")], Bugs::NONE).await;
    cluster.isolate(&["n1"]);
    let (key, ask) = (primary("k"), Ask::default());
    let get = |table, consistency| cluster.node("n1").get(table, &key, consistency, &ask);
    let others = async {
        let begin = cluster.simulation.time.now();
        assert!(get("things", Consistency::Eventual).await.is_ok(), "a slot is kept for other tables");
        assert!(matches!(get("limited", Consistency::Eventual).await, Err(BackendError::Throttled(..))));
        assert!(cluster.simulation.time.now() - begin < Duration::from_millis(200));
    };
    tokio::select! {
        biased;
        _ = join_all((0..10).map(|_| get("limited", Consistency::Strong))) => panic!("they have no quorum"),
        () = others => {}
    }
    assert!(get("limited", Consistency::Eventual).await.is_ok());
}

async fn ask(cluster: &LeaderCluster, operation: &str, body: Value) -> Value {
    Client::of(&cluster.simulation).ask("n1", operation, body).await.unwrap().1
}

/// An on-demand table whose index may write one unit a second.
async fn on_demand() -> LeaderCluster {
    let cluster = start_with(Options { partitions: 1, ..defaults() }, &[ENFORCED], Bugs::NONE).await;
    let keys = json!([{"AttributeName": "k", "KeyType": "HASH"}]);
    let table = json!({
        "TableName": "capped", "BillingMode": "PAY_PER_REQUEST", "KeySchema": keys,
        "AttributeDefinitions": [{"AttributeName": "k", "AttributeType": "S"}],
        "OnDemandThroughput": {"MaxReadRequestUnits": 7},
        "GlobalSecondaryIndexes": [{
            "IndexName": "by-k", "KeySchema": keys, "Projection": {"ProjectionType": "ALL"},
            "OnDemandThroughput": {"MaxWriteRequestUnits": 1},
        }],
    });
    let created = ask(&cluster, "CreateTable", table).await;
    assert!(created["TableDescription"].is_object(), "{created}");
    cluster.sleep(Duration::from_millis(200)).await;
    cluster
}

#[tokio::test]
#[ignore = "long"]
async fn on_demand_limits_are_described_changed_and_hidden_from_tags() {
    let cluster = on_demand().await;
    let limits = |read: i64, write: i64| json!({"MaxReadRequestUnits": read, "MaxWriteRequestUnits": write});
    let table = &ask(&cluster, "DescribeTable", json!({"TableName": "capped"})).await["Table"];
    assert_eq!(table["OnDemandThroughput"], limits(7, -1));
    assert_eq!(table["GlobalSecondaryIndexes"][0]["OnDemandThroughput"], limits(-1, 1));
    let arn = &table["TableArn"];
    assert_eq!(ask(&cluster, "ListTagsOfResource", json!({"ResourceArn": arn})).await, json!({"Tags": []}));
    let update = async |table: &str, limits: Value| {
        ask(&cluster, "UpdateTable", json!({"TableName": table, "OnDemandThroughput": limits})).await
    };
    let changed = update("capped", json!({"MaxWriteRequestUnits": 9})).await;
    assert_eq!(changed["TableDescription"]["OnDemandThroughput"], limits(7, 9));
    assert!(
        update("capped", limits(0, 1)).await["__type"].as_str().unwrap().ends_with("#ValidationException")
    );
    let removed = &update("capped", limits(-1, -1)).await["TableDescription"];
    assert!(removed.is_object() && removed.get("OnDemandThroughput").is_none(), "{removed}");
}

#[tokio::test]
#[ignore = "long"]
async fn a_starved_index_rejects_writes_batches_and_transactions_without_effect() {
    let cluster = on_demand().await;
    let large = json!({"TableName": "capped", "Item": {"k": {"S": "large"}, "v": {"S": "x".repeat(30_000)}}});
    assert_eq!(ask(&cluster, "PutItem", large).await, json!({}));
    let item = |key: &str| json!({"k": {"S": key}});
    let put = |table: &str, key: &str| json!({"TableName": table, "Item": item(key)});
    let told = ask(&cluster, "PutItem", put("capped", "a")).await;
    assert!(told["__type"].as_str().unwrap().ends_with("#ThrottlingException"), "{told}");
    assert_eq!(told["throttlingReasons"][0]["reason"], "IndexWriteMaxOnDemandThroughputExceeded");
    assert!(told["throttlingReasons"][0]["resource"].as_str().unwrap().ends_with(":table/capped/index/by-k"));
    let both = json!({"TransactItems": [{"Put": put("things", "a")}, {"Put": put("capped", "a")}]});
    assert_eq!(ask(&cluster, "TransactWriteItems", both).await, told);
    let check =
        Mutation { table: "capped".into(), key: primary("a"), action: Action::Check, condition: None };
    let direct = cluster.node("n1").write(check, &Ask::default()).await;
    assert!(matches!(&direct, Err(BackendError::Throttled(_, what)) if what.table == "capped"), "{direct:?}");
    let requests = |key: &str| json!([{"PutRequest": {"Item": item(key)}}]);
    let batch = json!({"RequestItems": {"things": requests("b"), "capped": requests("a")}});
    assert_eq!(
        ask(&cluster, "BatchWriteItem", batch).await["UnprocessedItems"],
        json!({"capped": requests("a")})
    );
    for table in ["things", "capped"] {
        let get = json!({"TableName": table, "Key": item("a"), "ConsistentRead": true});
        assert_eq!(ask(&cluster, "GetItem", get).await, json!({}));
    }
    let update = json!({"Update": {"IndexName": "by-k", "OnDemandThroughput": {"MaxWriteRequestUnits": -1}}});
    ask(&cluster, "UpdateTable", json!({"TableName": "capped", "GlobalSecondaryIndexUpdates": [update]}))
        .await;
    assert_eq!(ask(&cluster, "PutItem", put("capped", "a")).await, json!({}));
}

#[tokio::test]
#[ignore = "long"]
async fn reads_of_a_provisioned_table_are_throttled_with_their_reason() {
    let cluster = start(1, &[ENFORCED], Bugs::NONE).await;
    // A replica that has not heard of the table reads nothing, and charges nothing.
    cluster.sleep(Duration::from_millis(200)).await;
    let mut told = Value::Null;
    for _ in 0..5 {
        told = ask(&cluster, "GetItem", json!({"TableName": "limited", "Key": {"k": {"S": "a"}}})).await;
    }
    assert_eq!(told["__type"], "com.amazonaws.dynamodb.v20120810#ProvisionedThroughputExceededException");
    assert_eq!(told["ThrottlingReasons"][0]["reason"], "TableReadProvisionedThroughputExceeded");
}

#[tokio::test]
#[ignore = "long"]
async fn a_repeated_transaction_is_throttled_as_a_read() {
    let options = Options { partitions: 1, ..defaults() };
    let fixed = Options { capacity: Some(1), ..options };
    for (options, settings) in [(options, &[ENFORCED][..]), (fixed, &[])] {
        let cluster = start_with(options, settings, Bugs::NONE).await;
        let billing = Billing::Provisioned { read: 1, write: 1 };
        cluster.create_table(TableSchema { name: String::from("limited"), billing, ..things() }).await;
        cluster.sleep(Duration::from_millis(200)).await;
        // Either kind of capacity is overdrawn for many seconds by one such request.
        let put = json!({"TableName": "limited", "Item": {"k": {"S": "a"}, "v": {"S": "x".repeat(40_000)}}});
        let request = json!({"TransactItems": [{"Put": put}], "ClientRequestToken": "once"});
        assert_eq!(ask(&cluster, "TransactWriteItems", request.clone()).await, json!({}));
        assert_eq!(ask(&cluster, "TransactWriteItems", request.clone()).await, json!({}), "{settings:?}");
        let throttled = ask(&cluster, "TransactWriteItems", request).await;
        assert_eq!(
            throttled["ThrottlingReasons"][0]["reason"], "TableReadProvisionedThroughputExceeded",
            "{throttled}"
        );
        let new = json!({"TransactItems": [{"Put": put}], "ClientRequestToken": "another"});
        let throttled = ask(&cluster, "TransactWriteItems", new).await.to_string();
        assert!(
            throttled.contains("ProvisionedThroughputExceeded") && !throttled.contains("TableRead"),
            "{throttled}"
        );
    }
}
