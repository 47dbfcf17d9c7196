//! Items whose time is over go by themselves, and those that were given more time stay.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::time::Duration;

use crate::clusters::cluster::followed::{FOLLOWED, followed, followed_item};
use crate::clusters::cluster::leader::{LeaderCluster, defaults};
use growler_store::admin::AdminRequest;
use growler_store::api::backend::{Ask, Consistency};
use growler_store::bugs::{Bug, Bugs};
use growler_store::expression::{Condition, Path};
use growler_store::item::{AttributeValue, Item, Number, TableSchema};
use growler_store::leader::options::Options;
use growler_store::mutation::{Action, Mutation};
use growler_store::record::ShardRead;
use growler_store::world::{Clock, Crash};

/// A cluster whose items end at the time in `end`.
async fn mortal(bugs: Bugs) -> LeaderCluster {
    with_mortal_table(LeaderCluster::with_bugs(defaults(), bugs).await).await
}

async fn with_mortal_table(cluster: LeaderCluster) -> LeaderCluster {
    let mut schema = followed();
    schema.extras.expiry = Some(String::from("end"));
    cluster.create_table(schema).await;
    cluster
}

/// An item that ends so many seconds from now.
fn ending(cluster: &LeaderCluster, key: &str, seconds: i64) -> Item {
    let now = cluster.simulation.time.wall() / 1_000_000_000;
    let end = Number::from(u64::try_from(now + seconds).unwrap());
    let mut item = followed_item(key, "a", "b", 0);
    item.insert(String::from("end"), AttributeValue::N(end));
    item
}

async fn put(cluster: &LeaderCluster, item: &Item, condition: Option<Condition>) -> bool {
    let key = followed().key_of_item(item).unwrap();
    let mutation = Mutation { table: FOLLOWED.to_owned(), key, action: Action::Put(item.clone()), condition };
    cluster.node("n1").write(mutation, &Ask::default()).await.unwrap().reply.is_ok()
}

async fn is_there(cluster: &LeaderCluster, item: &Item) -> bool {
    let key = followed().key_of_item(item).unwrap();
    let got = cluster.node("n2").get(FOLLOWED, &key, Consistency::Strong, &Ask::default()).await;
    got.unwrap().item.is_some()
}

#[tokio::test]
async fn an_item_goes_when_its_time_is_over_and_the_stream_says_who_did_it() {
    let cluster = mortal(Bugs::NONE).await;
    let (soon, later) = (ending(&cluster, "key1", 5), ending(&cluster, "key2", 500));
    let (never, long_ago) = (followed_item("key3", "a", "b", 0), ending(&cluster, "key4", -200_000_000));
    for item in [&soon, &later, &never, &long_ago] {
        assert!(put(&cluster, item, None).await);
    }
    assert!(is_there(&cluster, &soon).await);
    cluster.eventually("the item to go", async || (!is_there(&cluster, &soon).await).then_some(())).await;
    cluster.sleep(Duration::from_secs(10)).await;
    for item in [&later, &never, &long_ago] {
        assert!(is_there(&cluster, item).await, "{item:?}");
    }
    cluster.settled().await;
    assert_eq!(expired(&cluster).await, [(Some(soon), None)]);
}

#[tokio::test]
#[ignore = "long"]
async fn items_expire_once_across_a_split() {
    let cluster = mortal(Bugs::NONE).await;
    let items: Vec<_> = (0..24).map(|n| ending(&cluster, &format!("key{n}"), 1 + n % 6)).collect();
    for item in &items {
        assert!(put(&cluster, item, None).await);
    }
    for partition in ["p0", "p1", "p2"] {
        cluster.sleep(Duration::from_millis(900)).await;
        cluster
            .administer("n1", AdminRequest::Split { partition: Some(partition.to_owned()) })
            .await
            .unwrap();
    }
    cluster.sleep(Duration::from_secs(15)).await;
    assert_eq!((cluster.node("n1").shards(), cluster.items("n1").await.unwrap()), (9, Vec::new()));
    cluster.settled().await;
    let expired = expired(&cluster).await;
    assert_eq!(expired.len(), items.len());
    assert!(items.into_iter().all(|item| expired.contains(&(Some(item), None))));
}

/// What the stream says that the service did: each item before and after.
async fn expired(cluster: &LeaderCluster) -> Vec<(Option<Item>, Option<Item>)> {
    let schema: TableSchema = cluster.schema("n1").await;
    let stream = schema.extras.streams[0].id;
    let mut expired = Vec::new();
    for shard in 0..cluster.node("n1").shards() {
        let read = ShardRead { stream, from: 0, max_records: usize::MAX, max_bytes: usize::MAX };
        let part = cluster.node("n1").shard(FOLLOWED, shard, read).await.unwrap().unwrap();
        expired
            .extend(part.records.into_iter().map(|(_, record)| record).filter(|record| record.has_expired));
    }
    expired.into_iter().map(|record| (record.old, record.new)).collect()
}

#[tokio::test]
#[ignore = "long"]
async fn an_item_expires_once_at_whichever_write_the_power_goes() {
    for step in 0.. {
        let options = Options { partitions: 1, snapshot_entries: 10, ..defaults() };
        let mut cluster = with_mortal_table(LeaderCluster::alone(options).await).await;
        let (soon, later) = (ending(&cluster, "key1", 2), ending(&cluster, "key2", 500));
        assert!(put(&cluster, &soon, None).await && put(&cluster, &later, None).await);
        let fatal = cluster.disk("n1").steps() + step;
        cluster.disk("n1").crash_at(fatal);
        cluster.sleep(Duration::from_secs(5)).await;
        let is_behind_all = cluster.disk("n1").steps() < fatal;
        cluster.crash("n1", if step % 2 == 0 { Crash::Clean } else { Crash::Torn(step) });
        cluster.begin("n1").await;
        let left = async || cluster.items("n1").await.ok().filter(|items| items.len() < 2);
        assert_eq!(cluster.eventually("the item to go", left).await, [later], "step {step}");
        cluster.settled().await;
        assert_eq!(cluster.broken_stream("n1").await, None, "step {step}");
        assert_eq!(expired(&cluster).await, [(Some(soon), None)], "step {step}");
        if is_behind_all {
            return assert!(step > 6, "{step} steps are no story");
        }
    }
}

/// Whether an item was lost that had been given more time while it was still there.
async fn loses_what_was_renewed(bugs: Bugs) -> bool {
    let cluster = mortal(bugs).await;
    let mut renewed = 0;
    for n in 0..8 {
        let key = format!("key{n}");
        assert!(put(&cluster, &ending(&cluster, &key, -2), None).await);
        cluster.sleep(Duration::from_millis(150 * n)).await;
        let more = ending(&cluster, &key, 1000);
        let there = Condition::AttributeExists(Path { root: String::from("k"), steps: Vec::new() });
        if put(&cluster, &more, Some(there)).await {
            renewed += 1;
            cluster.sleep(Duration::from_secs(3)).await;
            if !is_there(&cluster, &more).await {
                return true;
            }
        }
    }
    assert!(renewed > 0, "nobody was fast enough to try it");
    false
}

#[tokio::test]
#[ignore = "long"]
async fn what_was_given_more_time_stays() {
    assert!(!loses_what_was_renewed(Bugs::NONE).await);
    assert!(loses_what_was_renewed(Bugs::with(Bug::ExpiresRenewed)).await);
}
