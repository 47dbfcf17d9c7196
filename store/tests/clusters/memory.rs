//! Nothing grows with the bytes written: logs are limited by bytes, and collection keeps up with any backlog.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use growler_store::api::backend::{Ask, Backend, Consistency, Transaction};
use growler_store::bugs::Bugs;
use growler_store::engine::{Engine, EngineOptions};
use growler_store::item::{AttributeValue, Extras, Item, Number};
use growler_store::leader::member::LeaderMember;
use growler_store::leader::options::Options;
use growler_store::leader::protocol::command::Command;
use growler_store::leader::protocol::group::Role;
use growler_store::leader::protocol::transaction::Token;
use growler_store::member::{Member, Place, Plan};
use growler_store::mutation::{Action, Mutation};
use growler_store::peer::Secret;
use growler_store::world::{Clock, Crash, InlineSpawn, ManualClock, Net, SimDisk};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, split};

use crate::clusters::cluster::followed::{FOLLOWED, followed, followed_item};
use crate::clusters::cluster::leader::{LeaderCluster, defaults, get, put};
use crate::clusters::cluster::quorum::{QuorumCluster, bare};
use crate::clusters::cluster::{Simulation, item, primary, things};

/// The limit of a node's logs, and what may be written during one round of compaction.
const LOG_BYTES: usize = 40 << 20;

/// So many large writes take twice the limit.
const WRITES: u64 = 280;

/// Overwrites twelve items of 300 kB, at 30 MB a second.
async fn overwrite(simulation: &Simulation, node: &dyn Backend) {
    for number in 0..WRITES {
        let key = format!("key{}", number % 12);
        let mut large = item(&key, number);
        large.insert(String::from("padding"), AttributeValue::S("x".repeat(300_000)));
        let (table, action) = (String::from("things"), Action::Put(large));
        let write = Mutation { table, key: primary(&key), action, condition: None };
        simulation
            .eventually("a write", async || node.write(write.clone(), &Ask::default()).await.ok())
            .await;
        simulation.time.sleep(Duration::from_millis(10)).await;
    }
}

/// Cuts the power of a disk, and opens what a restart finds.
fn recover(disk: &SimDisk, node: &str) -> Engine {
    let disk = Arc::new(disk.restart(Crash::Clean));
    Engine::open(disk, Arc::new(InlineSpawn), node, EngineOptions::default()).unwrap()
}

fn assert_short_log(disk: &SimDisk, node: &str) {
    let engine = recover(disk, node);
    let entries = (0..4).flat_map(|group| engine.log(group).read(0..u64::MAX, usize::MAX));
    let bytes: usize = entries.map(|(_, entry)| entry.len()).sum();
    assert!(bytes < LOG_BYTES, "{node} has {bytes} bytes of log");
}

async fn await_last_write(simulation: &Simulation, node: &dyn Backend) {
    let (key, last) = (format!("key{}", (WRITES - 1) % 12), Ok(Some(WRITES - 1)));
    let has_it = async || (get(node, &key, Consistency::Eventual).await == last).then_some(());
    simulation.eventually("the follower to catch up", has_it).await;
}

#[tokio::test]
#[ignore = "long"]
async fn the_logs_of_all_partitions_share_a_limit_also_with_a_follower_down() {
    let mut cluster = LeaderCluster::start(defaults()).await;
    cluster.kill("n3");
    overwrite(&cluster.simulation, cluster.node("n1")).await;
    cluster.begin("n3").await;
    await_last_write(&cluster.simulation, cluster.node("n3")).await;
    for node in ["n1", "n2", "n3"] {
        cluster.end(node).await;
        assert_short_log(cluster.disk(node), node);
    }
}

/// Forwards the connections to `n3` to `n3:behind`, at about 16 MB a second.
async fn throttle(net: Arc<dyn Net>, clock: ManualClock) {
    let mut listener = net.listen("n3").await.unwrap();
    loop {
        let (mut requests, mut to_peer) = split(listener.accept().await);
        let Ok(node) = net.connect("n3:behind").await else { continue };
        let ((mut responses, mut to_node), clock) = (split(node), clock.clone());
        tokio::spawn(async move { copy(&mut responses, &mut to_peer).await });
        tokio::spawn(async move {
            let mut bytes = vec![0; 16 << 10];
            while let Ok(length @ 1..) = requests.read(&mut bytes).await
                && to_node.write_all(&bytes[..length]).await.is_ok()
            {
                clock.sleep(Duration::from_micros(length as u64 / 16)).await;
            }
        });
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_slow_follower_does_not_retain_the_log_of_its_leader() {
    let (simulation, secret) = (Simulation::begin(), Secret::random());
    tokio::spawn(throttle(simulation.net.join("relay"), simulation.time.clone()));
    let (names, mut nodes) = (["n1", "n2", "n3"].map(String::from), Vec::new());
    for (name, address) in names.iter().zip(["n1", "n2", "n3:behind"]) {
        let plan = Plan {
            name: name.clone(),
            members: names.to_vec(),
            peer_listen: address.to_owned(),
            secret: secret.clone(),
            options: Options { partitions: 1, ..defaults() },
            bugs: Bugs::NONE,
            place: Place::default(),
        };
        let disk = SimDisk::new();
        let world = simulation.world(name, simulation.time.of_another_node(), disk.clone());
        nodes.push((LeaderMember::start(plan, world).await.unwrap(), disk));
    }
    let client = nodes[0].0.backend();
    simulation.eventually("a table", async || client.create_table(things()).await.ok()).await;
    simulation.eventually("a write", async || put(&*client, "mark", 1).await.ok()).await;
    let leads = |node: &(LeaderMember, SimDisk)| node.0.replicas()[1].status().role == Role::Leader;
    let leader = nodes[..2].iter().position(leads).unwrap_or_else(|| panic!("neither n1 nor n2 leads"));
    // Twice, so that the follower falls behind by much more than the limit.
    overwrite(&simulation, &*client).await;
    overwrite(&simulation, &*client).await;
    simulation.eventually("the last write", async || put(&*client, "mark", 2).await.ok()).await;
    assert!(leads(&nodes[leader]), "the leader has changed");
    assert_short_log(&nodes[leader].1, &names[leader]);

    // The measurement has cut the leader's power, so the other node takes over.
    simulation.net.kill(&names[leader]);
    let follower = nodes[2].0.backend();
    let has_it = async || (get(&*follower, "mark", Consistency::Eventual).await == Ok(Some(2))).then_some(());
    simulation.eventually("the follower to catch up", has_it).await;
}

#[tokio::test]
#[ignore = "long"]
async fn the_log_of_the_quorum_mode_is_limited_by_bytes() {
    let mut cluster = QuorumCluster::start(3, bare()).await;
    overwrite(&cluster.simulation, cluster.node("n1")).await;
    for node in ["n1", "n2", "n3"] {
        cluster.end(node).await;
        assert_short_log(cluster.disk(node), node);
    }
}

/// More rows than two log entries collect.
const BACKLOG: usize = 20_100;

/// One node with one partition, which it leads.
async fn single() -> LeaderCluster {
    let cluster = LeaderCluster::alone(Options { partitions: 1, ..defaults() }).await;
    let lead = async || cluster.member("n1").replicas()[1].read_barrier().await.ok();
    cluster.eventually("a leader", lead).await;
    cluster
}

/// Ages the partition by two days, and returns the bytes of its rows a few seconds later.
async fn bytes_after_aging(mut cluster: LeaderCluster) -> usize {
    cluster.member("n1").replicas()[1].propose(Command::Age { by_ms: 48 * 3_600_000 }).await.unwrap();
    cluster.sleep(Duration::from_secs(3)).await;
    cluster.end("n1").await;
    let engine = recover(cluster.disk("n1"), "n1");
    let mut snapshot = engine.snapshot(1);
    std::iter::from_fn(|| snapshot.next_chunk(1 << 20).unwrap()).map(|chunk| chunk.len()).sum()
}

#[tokio::test]
async fn a_backlog_of_expired_tokens_is_collected_at_once() {
    let cluster = single().await;
    let claim = |number: usize| {
        Command::Claim(Token { text: format!("t{number}"), fingerprint: 1, keep_ms: 600_000 })
    };
    let partition = cluster.member("n1").replicas()[1].clone();
    for first in (0..BACKLOG).step_by(100) {
        let claims = (first..first + 100).map(|number| partition.propose(claim(number)));
        assert!(join_all(claims).await.iter().all(Result::is_ok));
    }
    drop(partition);
    let bytes = bytes_after_aging(cluster).await;
    assert!(bytes < 1000, "{bytes} bytes are left");
}

/// Puts items into the followed table, in one log entry.
async fn put_all(cluster: &LeaderCluster, items: impl Iterator<Item = Item>) {
    let put = |item: Item| {
        let key = followed().key_of_item(&item).unwrap();
        Mutation { table: FOLLOWED.to_owned(), key, action: Action::Put(item), condition: None }
    };
    let transaction = Transaction { mutations: items.map(put).collect(), token: None, with_images: false };
    cluster.node("n1").transact(transaction).await.unwrap();
}

#[tokio::test]
#[ignore = "long"]
async fn a_backlog_of_old_stream_records_is_collected_at_once() {
    let (cluster, mut schema) = (single().await, followed());
    (schema.extras.local, schema.extras.global) = (Vec::new(), Vec::new());
    cluster.create_table(schema).await;
    for round in 0..BACKLOG as u64 / 100 {
        put_all(&cluster, (0..100).map(|key| followed_item(&format!("key{key}"), "", "", round))).await;
    }
    let bytes = bytes_after_aging(cluster).await;
    // The items stay.
    assert!((3000..12_000).contains(&bytes), "{bytes} bytes are left");
}

#[tokio::test]
#[ignore = "long"]
async fn expired_items_are_deleted_concurrently() {
    let (cluster, mut schema) = (single().await, followed());
    schema.extras = Extras::default();
    schema.extras.expiry = Some(String::from("end"));
    cluster.create_table(schema).await;
    let end = u64::try_from(cluster.simulation.time.wall() / 1_000_000_000).unwrap() + 5;
    for first in (0..1000).step_by(100) {
        let ending = |key| {
            let mut item = followed_item(&format!("key{key}"), "", "", 0);
            item.insert(String::from("end"), AttributeValue::N(Number::from(end)));
            item
        };
        put_all(&cluster, (first..first + 100).map(ending)).await;
    }
    assert_eq!(cluster.items("n1").await.unwrap().len(), 1000);
    let before = cluster.disk("n1").steps();
    cluster.sleep(Duration::from_secs(10)).await;
    assert_eq!(cluster.items("n1").await.unwrap().len(), 0);
    // One after the other, each deletion takes a write and a sync.
    let steps = cluster.disk("n1").steps() - before;
    assert!(steps < 500, "{steps} writes and syncs");
}
