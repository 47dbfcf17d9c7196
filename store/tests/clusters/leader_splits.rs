//! Splits under load: nothing is lost or repeated, whoever crashes at whatever step.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::time::Duration;

use futures_util::future::{join, join_all};
use growler_store::admin::AdminRequest;
use growler_store::api::backend::{Ask, Consistency, ScanRange, Together, Transacted, Transaction};
use growler_store::bugs::{Bug, Bugs};
use growler_store::item::{Extras, Index, Projected, TableSchema};
use growler_store::leader::options::Options;
use growler_store::mutation::{Action, Mutation};
use serde_json::json;

use crate::clusters::cluster::client::Client;
use crate::clusters::cluster::followed::{FOLLOWED, followed, followed_item, index};
use crate::clusters::cluster::leader::{LeaderCluster, configured, put};
use crate::clusters::cluster::{item, primary, things, value_of};

const MS: Duration = Duration::from_millis(1);

async fn start(settings: &[(&str, &str)], bugs: Bugs) -> LeaderCluster {
    LeaderCluster::with_bugs(Options { partitions: 2, ..configured(settings).unwrap() }, bugs).await
}

async fn split(cluster: &LeaderCluster, partition: &str) {
    let request = AdminRequest::Split { partition: Some(partition.to_owned()) };
    cluster.administer("n1", request).await.unwrap();
}

/// Waits until every node knows of so many partitions, closed ones included.
async fn reach(cluster: &LeaderCluster, count: u32) {
    let knows = |name: &String| cluster.node(name).shards() >= count;
    cluster.eventually("the split", async || cluster.names.iter().all(knows).then_some(())).await;
}

/// Six keys that lie in both partitions.
fn keys() -> Vec<String> {
    (0..6).map(|n| format!("shared{n}")).collect()
}

fn transaction(value: u64) -> Transaction {
    let put = |key: &String| {
        let action = Action::Put(item(key, value));
        Mutation { table: things().name, key: primary(key), action, condition: None }
    };
    let mutations = keys().iter().map(put).collect();
    Transaction { mutations, token: Some(format!("token{value}")), with_images: false }
}

/// Splits beside clients, and returns what went wrong. Client 0 runs transactions, 1 to 4 write, the others change indexes.
async fn split_under_load(bugs: Bugs, clients: Range<usize>, splits: u32) -> Vec<&'static str> {
    let cluster = start(&[], bugs).await;
    cluster.create_table(followed()).await;
    let (is_done, wrong) = (Cell::new(false), RefCell::new(Vec::new()));
    let check = |is_right: bool, what| wrong.borrow_mut().extend((!is_right).then_some(what));
    let wanted: Vec<_> = keys().iter().map(|key| (things().name, primary(key))).collect();
    // Every request must succeed.
    let client = async |number: usize| {
        let (node, mut count) = (cluster.node(&cluster.names[number % 3]), 0);
        while !is_done.get() {
            if number == 0 {
                let done = node.transact(transaction(count)).await.unwrap();
                check(matches!(done, Transacted::Done(_)), "transaction");
                let Together::Items(items) = node.get_together(&wanted).await.unwrap() else {
                    panic!("held")
                };
                check(items.iter().all(|item| value_of(item.as_ref()) == Some(count)), "transaction");
            } else if number < 5 {
                let old = put(node, &format!("key{number}"), count).await.unwrap();
                check(old == count.checked_sub(1), "write");
            } else {
                let item =
                    followed_item(&format!("key{number}{}", count % 5), &format!("v{count}"), "w", count);
                let (table, key) = (FOLLOWED.to_owned(), followed().key_of_item(&item).unwrap());
                let mutation = Mutation { table, key, action: Action::Put(item), condition: None };
                node.write(mutation, &Ask::default()).await.unwrap();
            }
            count += 1;
            cluster.sleep(MS).await;
        }
    };
    let splits = async {
        for number in 0..splits {
            cluster.sleep(MS * 20).await;
            split(&cluster, &format!("p{number}")).await;
            reach(&cluster, 4 + 2 * number).await;
        }
        cluster.sleep(MS * 40).await;
        is_done.set(true);
    };
    join(join_all(clients.map(client)), splits).await;
    cluster.sleep(MS * 2000).await;
    check(cluster.node("n2").transact(transaction(0)).await == Ok(Transacted::Repeated), "token");
    for index in cluster.schema("n1").await.extras.indexes() {
        check(cluster.astray("n1", index).await.is_none(), "index");
    }
    check(cluster.broken_stream("n1").await.is_none(), "stream");
    let counted = cluster.node("n1").describe_table(FOLLOWED).await.unwrap().item_count;
    check(counted == cluster.items("n1").await.unwrap().len() as u64, "count");
    wrong.take()
}

#[tokio::test]
#[ignore = "long"]
async fn every_request_succeeds_and_nothing_is_lost_during_splits() {
    assert_eq!(split_under_load(Bugs::NONE, 0..8, 3).await, [""; 0]);
}

#[tokio::test]
#[ignore = "long"]
async fn each_planted_bug_shows() {
    for (bug, clients, symptom) in [
        (Bug::SplitLosesWrites, 0..5, "write"),
        (Bug::SplitForgetsTokens, 0..1, "token"),
        (Bug::SplitDropsIndexUpdates, 5..13, "index"),
        (Bug::SplitTruncatesShard, 5..7, "stream"),
    ] {
        let wrong = split_under_load(Bugs::with(bug), clients, 2).await;
        assert!(wrong.contains(&symptom), "{bug}: {wrong:?}");
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_crash_at_any_moment_of_a_split_loses_nothing() {
    for victims in ["leader", "follower", "all"] {
        // Until the crash comes after every node has started both children.
        for step in 0.. {
            let mut cluster = start(&[], Bugs::NONE).await;
            cluster
                .eventually("a commit", async || cluster.node("n1").transact(transaction(1)).await.ok())
                .await;
            let (leader, mut names) = (cluster.leader(1).await, cluster.names.clone());
            names.retain(|name| victims == "all" || (*name == leader) == (victims == "leader"));
            names.truncate(if victims == "all" { 3 } else { 1 });
            split(&cluster, "p0").await;
            cluster.sleep(MS * 2 * step).await;
            let is_over = cluster.names.iter().all(|name| {
                let replicas = cluster.member(name).replicas();
                replicas.iter().filter(|group| group.id() > 2 && group.status().leader.is_some()).count() == 2
            });
            for name in &names {
                cluster.kill(name);
            }
            for name in &names {
                cluster.begin(name).await;
            }
            reach(&cluster, 4).await;
            for key in keys() {
                let old = cluster.eventually("a read", async || cluster.get_via("n2", &key).await.ok()).await;
                assert_eq!(old, Some(1), "{victims}, step {step}");
            }
            let repeat = async || cluster.node("n3").transact(transaction(1)).await.ok();
            assert_eq!(cluster.eventually("a response", repeat).await, Transacted::Repeated);
            if is_over {
                break;
            }
            assert!(step < 60, "the split takes too long");
        }
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_large_partition_splits_and_cursors_go_on() {
    let cluster = start(&[("split-size", "1KB"), ("max-partitions", "4")], Bugs::NONE).await;
    let name = |n: u64| format!("{n:0100}");
    join_all((0..60).map(async |n| put(cluster.node("n1"), &name(n), n).await.unwrap())).await;
    let (mut seen, mut start) = (Vec::new(), None);
    loop {
        let range =
            ScanRange { table: things().name, start, segment: None, max_bytes: 1 << 20, max_items: 7 };
        let page = cluster.node("n2").scan(range, Consistency::Strong).await.unwrap();
        let Some(last) = page.items.last() else { break };
        start = things().key_of_item(last).ok();
        seen.extend(page.items.iter().filter_map(|item| value_of(Some(item))));
        cluster.sleep(MS * 700).await;
    }
    seen.sort_unstable();
    assert_eq!(seen, Vec::from_iter(0..60));
    let view = cluster.administer("n1", AdminRequest::Map).await.unwrap();
    let states: Vec<_> = view.partitions.iter().map(|partition| partition.state.as_str()).collect();
    assert_eq!(states, ["active"; 4], "the parents have left");
    let refused = cluster.administer("n1", AdminRequest::Split { partition: None }).await.unwrap_err();
    assert!(refused.contains("max-partitions"), "{refused}");
}

#[tokio::test]
#[ignore = "long"]
async fn an_index_that_is_added_during_a_split_gets_every_item() {
    for delay in [-4, 0, 2, 4, 6, 10, 16_i32] {
        let cluster = start(&[], Bugs::NONE).await;
        cluster.create_table(TableSchema { extras: Extras::default(), ..followed() }).await;
        let write = async |n: u64| {
            let item = followed_item(&format!("key{n}"), "v", "w", n);
            let (table, key) = (FOLLOWED.to_owned(), followed().key_of_item(&item).unwrap());
            let mutation = Mutation { table, key, action: Action::Put(item), condition: None };
            cluster.node("n1").write(mutation, &Ask::default()).await.unwrap();
        };
        join_all((0..40).map(write)).await;
        let add = |schema: &TableSchema| {
            let mut schema = schema.clone();
            schema.extras.global.push(Index { is_ready: false, ..index("late", "v", None, Projected::Keys) });
            Ok(schema)
        };
        let adding = async {
            cluster.sleep(MS * delay.max(0).unsigned_abs()).await;
            cluster.node("n2").alter_table(FOLLOWED, &add).await.unwrap();
        };
        let splitting = async {
            cluster.sleep(MS * delay.min(0).unsigned_abs()).await;
            split(&cluster, "p0").await;
        };
        join(adding, splitting).await;
        let ready = async || cluster.schema("n1").await.extras.global.pop().filter(|late| late.is_ready);
        let late = cluster.eventually("the index", ready).await;
        cluster.sleep(MS * 3000).await;
        let view = cluster.administer("n1", AdminRequest::Map).await.unwrap();
        assert_eq!(view.partitions.iter().filter(|it| it.state == "active").count(), 3, "after {delay} ms");
        assert_eq!(cluster.astray("n1", &late).await, None, "after {delay} ms");
    }
}

#[tokio::test]
async fn a_hot_partition_splits_unless_one_key_is_the_cause() {
    for (keys, splits) in [(1, false), (40, true)] {
        let cluster = start(&[("split-heat", "10"), ("split-window", "1s")], Bugs::NONE).await;
        for count in 0..150 {
            put(cluster.node("n1"), &format!("key{}", count % keys), count).await.unwrap();
            cluster.sleep(MS * 20).await;
        }
        assert_eq!(cluster.node("n1").shards() > 2, splits);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_shard_closes_gets_children_and_goes_with_its_table() {
    let cluster = start(&[], Bugs::NONE).await;
    cluster.create_table(followed()).await;
    split(&cluster, "p0").await;
    reach(&cluster, 4).await;
    let mut later = followed();
    later.name = String::from("later");
    cluster.create_table(later).await;
    let client = Client::of(&cluster.simulation);
    let ask = async |operation, body| client.ask("n2", operation, body).await.unwrap().1;
    let arn =
        async |table| ask("ListStreams", json!({"TableName": table})).await["Streams"][0]["StreamArn"].take();
    let shards = async |body| ask("DescribeStream", body).await["StreamDescription"]["Shards"].take();

    let stream = arn(FOLLOWED).await;
    let all = shards(json!({"StreamArn": stream})).await;
    let (parent, end) = (&all[0]["ShardId"], &all[0]["SequenceNumberRange"]["EndingSequenceNumber"]);
    let filter = json!({"Type": "CHILD_SHARDS", "ShardId": parent});
    assert_eq!(shards(json!({"StreamArn": stream, "ShardFilter": filter})).await, json!([all[2], all[3]]));
    assert_eq!(all[2]["ParentShardId"], *parent);
    assert!(
        all[2]["SequenceNumberRange"]["StartingSequenceNumber"].as_str().unwrap() > end.as_str().unwrap()
    );
    let from = json!({"StreamArn": stream, "ShardId": parent, "ShardIteratorType": "TRIM_HORIZON"});
    assert_eq!(ask("GetRecords", ask("GetShardIterator", from).await).await, json!({"Records": []}));

    let own = shards(json!({"StreamArn": arn("later").await})).await;
    assert_eq!(own.as_array().unwrap().len(), 3);
    assert!(!own.to_string().contains("ParentShardId"), "{own}");

    cluster.node("n1").delete_table(FOLLOWED).await.unwrap();
    let count = async || cluster.administer("n1", AdminRequest::Map).await.unwrap().partitions.len();
    cluster.eventually("the parent to leave", async || (count().await == 3).then_some(())).await;
}
