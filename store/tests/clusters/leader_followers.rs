//! What follows the items of a table: indexes are its projection and the stream has every change once and in order, whatever
//! becomes of the nodes meanwhile.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::clusters::cluster::client::Client;
use crate::clusters::cluster::followed::{FOLLOWED, followed, followed_item, index};
use crate::clusters::cluster::leader::{LeaderCluster, defaults};
use growler_store::api::backend::{Ask, Consistency};
use growler_store::bugs::{Bug, Bugs};
use growler_store::item::json::Wire;
use growler_store::item::{Extras, Item, Projected, TableSchema};
use growler_store::leader::options::Options;
use growler_store::leader::protocol::command::Command;
use growler_store::leader::protocol::wire::partition_name;
use growler_store::mutation::{Action, Mutation};
use growler_store::record::ShardRead;
use growler_store::world::{Clock, Rng};
use http::StatusCode;
use parking_lot::Mutex;
use rand::RngExt;
use serde_json::json;
use tokio::task::JoinHandle;

/// Clients that change the same few items, so that their entries move to and fro.
struct Writers {
    acknowledged: Arc<Mutex<BTreeMap<String, usize>>>,
    working: Vec<JoinHandle<()>>,
}

impl Writers {
    fn begin(cluster: &LeaderCluster) -> Self {
        let acknowledged = Arc::default();
        let begin = |number| {
            let client = Client::of(&cluster.simulation);
            tokio::spawn(write(client, number, cluster.names.clone(), Arc::clone(&acknowledged)))
        };
        Self { working: (0..4).map(begin).collect(), acknowledged }
    }

    /// Waits until each of some nodes has acknowledged more.
    async fn go_on(&self, cluster: &LeaderCluster, nodes: &[&str]) {
        for node in nodes {
            let count = || self.acknowledged.lock().get(*node).copied().unwrap_or_default();
            let enough = count() + 10;
            cluster.eventually("writes to go on", async || (count() >= enough).then_some(())).await;
        }
    }

    /// No more is asked for, and what was asked for is over.
    async fn end(self, cluster: &LeaderCluster) {
        self.working.iter().for_each(JoinHandle::abort);
        cluster.sleep(Duration::from_secs(1)).await;
    }
}

async fn write(
    client: Client,
    number: u64,
    nodes: Vec<String>,
    acknowledged: Arc<Mutex<BTreeMap<String, usize>>>,
) {
    let mut rng = Rng::new(number, "writers").stream("writes");
    for (count, node) in (1..).zip(nodes.iter().cycle()) {
        let key = format!("key{}", rng.random_range(0..9));
        let value = |rng: &mut rand::rngs::ChaCha8Rng| ["", "a", "b", "c"][rng.random_range(0..4)];
        let item = followed_item(&key, value(&mut rng), value(&mut rng), count);
        let (operation, body) = if rng.random_bool(0.2) {
            let key = json!({"k": {"S": key}, "n": {"S": key[key.len() - 1..]}});
            ("DeleteItem", json!({"TableName": FOLLOWED, "Key": key}))
        } else {
            ("PutItem", json!({"TableName": FOLLOWED, "Item": Wire(&item)}))
        };
        if matches!(client.ask(node, operation, body).await, Some((StatusCode::OK, _))) {
            *acknowledged.lock().entry(node.clone()).or_default() += 1;
        }
        client.clock.sleep(Duration::from_millis(5)).await;
    }
}

/// Writes go on while nothing happens.
async fn calm(bugs: Bugs) -> LeaderCluster {
    let cluster = LeaderCluster::with_bugs(Options { partitions: 2, ..defaults() }, bugs).await;
    cluster.create_table(followed()).await;
    let writers = Writers::begin(&cluster);
    writers.go_on(&cluster, &["n1", "n2", "n3"]).await;
    writers.end(&cluster).await;
    cluster
}

/// Writes go on while a node is killed and comes back, while another one is cut off, and until all nodes lose their power.
async fn story(bugs: Bugs) -> LeaderCluster {
    let mut cluster = LeaderCluster::with_bugs(Options { partitions: 2, ..defaults() }, bugs).await;
    cluster.create_table(followed()).await;
    let writers = Writers::begin(&cluster);
    writers.go_on(&cluster, &["n1", "n2", "n3"]).await;
    cluster.kill("n1");
    writers.go_on(&cluster, &["n2", "n3"]).await;
    cluster.begin("n1").await;
    writers.go_on(&cluster, &["n1", "n2", "n3"]).await;
    cluster.isolate(&["n2"]);
    writers.go_on(&cluster, &["n1", "n3"]).await;
    cluster.heal();
    writers.go_on(&cluster, &["n1", "n2", "n3"]).await;
    for name in cluster.names.clone() {
        cluster.kill(&name);
    }
    writers.end(&cluster).await;
    for name in cluster.names.clone() {
        cluster.begin(&name).await;
    }
    cluster
}

#[tokio::test]
#[ignore = "long"]
async fn indexes_and_stream_follow_through_faults_and_restarts() {
    let cluster = story(Bugs::NONE).await;
    cluster.settled().await;
    assert_eq!(cluster.broken_stream("n2").await, None);
}

/// Whether an index is still not what it should be when all had time to settle.
async fn is_astray(cluster: &LeaderCluster) -> bool {
    cluster.sleep(Duration::from_secs(2)).await;
    for index in cluster.schema("n1").await.extras.indexes() {
        if cluster.astray("n1", index).await.is_some() {
            return true;
        }
    }
    false
}

#[tokio::test]
#[ignore = "long"]
async fn planted_bugs_leave_indexes_behind() {
    assert!(!is_astray(&calm(Bugs::NONE).await).await);
    for bug in [Bug::LocalIndexApart, Bug::IndexEntryStays, Bug::IndexOvertaken] {
        let cluster = calm(Bugs::with(bug)).await;
        assert!(is_astray(&cluster).await, "{bug}");
        assert_eq!(cluster.broken_stream("n1").await, None, "{bug}");
    }
}

/// A partition's leader goes while an index lacks changes, since nobody leads the partition that holds the entries.
async fn succession(bugs: Bugs) -> LeaderCluster {
    let mut cluster = LeaderCluster::with_bugs(Options { partitions: 2, ..defaults() }, bugs).await;
    cluster.create_table(followed()).await;
    let (of_entries, of_items) = (cluster.leader(1).await, cluster.leader(2).await);
    assert_ne!(of_entries, of_items);
    let mut items = Vec::new();
    for count in 0..30 {
        let item = followed_item(&format!("key{count}"), &format!("v{count}"), "w", count);
        let key = followed().key_of_item(&item).unwrap();
        let got = cluster.node("n1").get(FOLLOWED, &key, Consistency::Eventual, &Ask::default()).await;
        items.extend((got.unwrap().partition == partition_name(2)).then_some(item));
    }
    cluster.kill(&of_entries);
    for item in items {
        put(&cluster, &of_items, item).await;
    }
    cluster.kill(&of_items);
    for name in [of_entries, of_items] {
        cluster.begin(&name).await;
    }
    cluster
}

#[tokio::test]
#[ignore = "long"]
async fn who_leads_next_sends_what_his_predecessor_had_not_sent() {
    succession(Bugs::NONE).await.settled().await;
    assert!(is_astray(&succession(Bugs::with(Bug::IndexForgetsOnFailover)).await).await);
}

#[tokio::test]
#[ignore = "long"]
async fn the_bug_stream_record_lost_shows_in_the_stream() {
    let cluster = calm(Bugs::with(Bug::StreamRecordLost)).await;
    assert!(cluster.broken_stream("n1").await.is_some());
}

#[tokio::test]
#[ignore = "long"]
async fn an_index_that_comes_later_gets_what_was_there_while_writes_go_on() {
    let mut cluster = LeaderCluster::start(defaults()).await;
    let plain = TableSchema { extras: Extras::default(), ..followed() };
    cluster.create_table(plain).await;
    let writers = Writers::begin(&cluster);
    writers.go_on(&cluster, &["n1", "n2", "n3"]).await;
    let add = |schema: &TableSchema| {
        let mut schema = schema.clone();
        let late = index("late", "v", None, Projected::Keys);
        schema.extras.global.push(growler_store::item::Index { is_ready: false, ..late });
        Ok(schema)
    };
    cluster.node("n2").alter_table(FOLLOWED, &add).await.unwrap();
    // Whoever fills it may go half-way.
    cluster.kill("n3");
    writers.go_on(&cluster, &["n1", "n2"]).await;
    cluster.begin("n3").await;
    let ready = async || cluster.schema("n1").await.extras.global[0].is_ready.then_some(());
    cluster.eventually("the index to be ready", ready).await;
    writers.go_on(&cluster, &["n1", "n2", "n3"]).await;
    writers.end(&cluster).await;
    cluster.settled().await;

    let remove = |schema: &TableSchema| Ok(TableSchema { extras: Extras::default(), ..schema.clone() });
    let late = cluster.schema("n1").await.extras.global[0].clone();
    cluster.node("n1").alter_table(FOLLOWED, &remove).await.unwrap();
    assert_eq!(cluster.entries("n1", &late, Consistency::Strong).await.ok(), None, "it is gone");
}

async fn put(cluster: &LeaderCluster, node: &str, item: Item) {
    let key = followed().key_of_item(&item).unwrap();
    let mutation = Mutation { table: FOLLOWED.to_owned(), key, action: Action::Put(item), condition: None };
    cluster.node(node).write(mutation, &Ask::default()).await.unwrap().reply.unwrap();
}

#[tokio::test]
async fn a_change_that_changes_nothing_is_in_no_stream() {
    let cluster = LeaderCluster::alone(defaults()).await;
    cluster.create_table(followed()).await;
    for _ in 0..3 {
        put(&cluster, "n1", followed_item("key1", "a", "a", 1)).await;
    }
    assert_eq!(records(&cluster).await, 1);
}

/// How many records the stream has.
async fn records(cluster: &LeaderCluster) -> usize {
    let stream = cluster.schema("n1").await.extras.streams[0].id;
    let (mut count, backend) = (0, cluster.node("n1"));
    for shard in 0..backend.shards() {
        let read = ShardRead { stream, from: 0, max_records: usize::MAX, max_bytes: usize::MAX };
        count += backend.shard(FOLLOWED, shard, read).await.unwrap().unwrap().records.len();
    }
    count
}

#[tokio::test]
#[ignore = "long"]
async fn records_stay_for_a_day_that_the_leaders_saw_pass() {
    let cluster = LeaderCluster::alone(defaults()).await;
    cluster.create_table(followed()).await;
    for count in 0..9 {
        put(&cluster, "n1", followed_item(&format!("key{count}"), "a", "a", count)).await;
    }
    // A wall clock that jumps ahead makes nothing older.
    cluster.jump("n1", Duration::from_secs(10 * 24 * 3600), false);
    let age = async |hours: u64| {
        for group in &cluster.member("n1").replicas()[1..] {
            group.propose(Command::Age { by_ms: hours * 3_600_000 }).await.unwrap();
        }
        cluster.sleep(Duration::from_secs(2)).await;
    };
    age(25).await;
    assert_eq!(records(&cluster).await, 9, "24 hours by a clock that runs 5 % fast are not over");
    put(&cluster, "n1", followed_item("key1", "b", "b", 10)).await;
    age(1).await;
    assert_eq!(records(&cluster).await, 1);
    cluster.settled().await;
}

#[tokio::test]
#[ignore = "long"]
async fn time_passes_for_records_while_somebody_leads() {
    let cluster = LeaderCluster::alone(defaults()).await;
    cluster.create_table(followed()).await;
    let entries = |cluster: &LeaderCluster| cluster.group("n1", 1).last_log.unwrap();
    let before = entries(&cluster);
    cluster.sleep(Duration::from_secs(65)).await;
    assert_eq!(entries(&cluster) - before, 1, "the log is told of each minute");
}
