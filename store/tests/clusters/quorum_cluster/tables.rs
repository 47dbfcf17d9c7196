//! Tables are created and deleted at nodes that are stale, cut off, new, or have wrong clocks.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use growler_store::admin::AdminRequest;
use growler_store::api::backend::BackendError;
use growler_store::engine::{Direction, Engine, EngineOptions, GroupRows, KeyRange};
use growler_store::item::{Billing, TableSchema};
use growler_store::quorum::options::{Options, Quorum};
use growler_store::quorum::replica::Decision;
use growler_store::quorum::version::State;
use growler_store::world::InlineSpawn;

use crate::clusters::cluster::quorum::{QuorumCluster, bare, get, put};
use crate::clusters::cluster::{item, primary, things};
use crate::clusters::quorum_ring::settled;

const SECOND: Duration = Duration::from_secs(1);

/// A cluster whose table has been deleted.
async fn start(nodes: usize) -> QuorumCluster {
    let options = Options { hints: true, anti_entropy: true, request_timeout: SECOND, ..bare() };
    let cluster = QuorumCluster::start(nodes, options).await;
    cluster.node("n1").delete_table("things").await.unwrap();
    cluster
}

/// The new table's id.
async fn create(cluster: &QuorumCluster, via: &str) -> Result<u128, BackendError> {
    cluster.node(via).create_table(things()).await.map(|table| table.id)
}

/// Creates the table with one item, and returns its id.
async fn create_and_write(cluster: &QuorumCluster, via: &str) -> u128 {
    let id = create(cluster, via).await.unwrap();
    cluster.eventually("a write", async || put(cluster.node(via), "key", 1).await.ok()).await;
    id
}

/// Waits until every running node has this table, and its item.
async fn assert_kept(cluster: &QuorumCluster, id: u128) {
    cluster.sleep(SECOND * 3).await;
    for name in cluster.names.iter().filter(|name| cluster.is_running(name)) {
        let node = cluster.node(name);
        assert_eq!(node.describe_table("things").await.map(|table| table.id), Ok(id), "{name}");
        cluster.eventually("the item", async || get(node, "key").await.ok().flatten()).await;
    }
}

/// Sends a request just before the network heals.
async fn while_healing<T>(cluster: &QuorumCluster, request: impl Future<Output = T>) -> T {
    let healing = async {
        cluster.sleep(SECOND / 10).await;
        cluster.heal();
    };
    join(request, healing).await.0
}

fn in_use() -> Result<u128, BackendError> {
    Err(BackendError::TableInUse("things".into()))
}

#[tokio::test]
#[ignore = "long"]
async fn a_node_that_missed_a_table_does_not_create_it_again() {
    for is_clock_slow in [false, true] {
        let cluster = start(5).await;
        cluster.isolate(&["n5"]);
        cluster.jump("n5", SECOND * 3600, is_clock_slow);
        let id = create_and_write(&cluster, "n1").await;
        assert_eq!(while_healing(&cluster, create(&cluster, "n5")).await, in_use());
        assert_kept(&cluster, id).await;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_minority_neither_creates_nor_deletes_even_if_nodes_join_it() {
    let mut cluster = start(3).await;
    cluster.part(&["n1", "n2"], &["n3"]);
    let id = create_and_write(&cluster, "n1").await;
    for name in ["n4", "n5"] {
        cluster.part(&["n1", "n2"], &[name]);
        cluster.join(name).await;
    }
    for name in ["n3", "n5"] {
        assert!(matches!(create(&cluster, name).await, Err(BackendError::Unavailable(_))), "{name}");
        let deleted = cluster.node(name).delete_table("things").await;
        assert!(matches!(deleted, Err(BackendError::Unavailable(_))), "{name}: {deleted:?}");
    }
    cluster.heal();
    assert_kept(&cluster, id).await;
}

#[tokio::test]
#[ignore = "long"]
async fn one_of_several_concurrent_creations_succeeds() {
    for is_bridged in [false, true] {
        let cluster = start(5).await;
        if is_bridged {
            cluster.part(&["n1", "n2"], &["n4", "n5"]);
        }
        let attempts = (1..).zip(["n1", "n1", "n2", "n4", "n5"]).map(async |(units, via)| {
            let schema =
                TableSchema { billing: Billing::Provisioned { read: units, write: units }, ..things() };
            let id = cluster.node(via).create_table(schema).await?.id;
            cluster.eventually("a write", async || put(cluster.node(via), "key", 1).await.ok()).await;
            Ok(id)
        });
        let mut outcomes = join_all(attempts).await;
        outcomes.retain(|outcome| *outcome != in_use());
        let [Ok(id)] = outcomes[..] else { panic!("{outcomes:?}") };
        cluster.heal();
        assert_kept(&cluster, id).await;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_creation_that_is_cut_short_at_any_time_leaves_one_table() {
    for delay in (0..40).map(|step| Duration::from_micros(step * 400)) {
        let cluster = start(3).await;
        let cutting = async {
            cluster.sleep(delay).await;
            cluster.isolate(&["n1"]);
        };
        let first = join(create(&cluster, "n1"), cutting).await.0;
        let second = create(&cluster, "n2").await;
        assert!(first.is_err() || second == in_use(), "{delay:?}: {first:?}, {second:?}");
        assert!(
            second.is_ok() || !matches!(first, Err(BackendError::Unavailable(_))),
            "{delay:?}: {second:?}"
        );
        cluster.eventually("a write", async || put(cluster.node("n2"), "key", 1).await.ok()).await;
        let id = cluster.node("n2").describe_table("things").await.unwrap().id;
        cluster.heal();
        assert_kept(&cluster, id).await;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_table_follows_its_deleted_predecessor_whatever_the_clocks_say() {
    let cluster = start(5).await;
    cluster.isolate(&["n5"]);
    cluster.jump("n1", SECOND * 3600, false);
    create(&cluster, "n1").await.unwrap();
    cluster.node("n1").delete_table("things").await.unwrap();
    let id = while_healing(&cluster, create_and_write(&cluster, "n5")).await;
    assert_kept(&cluster, id).await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_stale_node_deletes_the_current_table() {
    let cluster = start(5).await;
    create(&cluster, "n1").await.unwrap();
    cluster.isolate(&["n5"]);
    cluster.node("n1").delete_table("things").await.unwrap();
    let id = create_and_write(&cluster, "n1").await;
    let deleted = while_healing(&cluster, cluster.node("n5").delete_table("things")).await;
    assert_eq!(deleted.unwrap().id, id);
    assert_eq!(
        cluster.node("n2").delete_table("things").await,
        Err(BackendError::TableNotFound("things".into()))
    );
}

#[tokio::test]
#[ignore = "long"]
async fn replicas_do_not_acknowledge_writes_to_a_deleted_table() {
    for restarts in [false, true] {
        let options = Options { quorum: Quorum::Strict, suspect_for: SECOND * 600, ..bare() };
        let mut cluster = QuorumCluster::start(3, options).await;
        cluster.isolate(&["n3"]);
        cluster.node("n1").delete_table("things").await.unwrap();
        create(&cluster, "n1").await.unwrap();
        for name in ["n1", "n2"].into_iter().filter(|_| restarts) {
            cluster.kill(name);
            cluster.begin(name).await;
        }
        cluster.heal();
        let key = cluster.key_owned_by(&["n1", "n2", "n3"]);
        cluster.eventually("a write", async || put(cluster.node("n3"), &key, 1).await.ok()).await;
        cluster.sleep(SECOND).await;
        assert_eq!(get(cluster.node("n1"), &key).await, Ok(Some(1)));
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_node_with_an_old_ring_gets_no_votes() {
    let mut cluster = start(5).await;
    cluster.isolate(&["n4", "n5"]);
    for node in ["n4", "n5"] {
        cluster.administer("n1", AdminRequest::Remove { node: node.to_owned() }).await.unwrap();
    }
    let has_moved = async || {
        cluster.sleep(SECOND).await;
        cluster.administer("n1", AdminRequest::Map).await.ok().filter(|map| map.is_settled)
    };
    cluster.eventually("the move", has_moved).await;
    cluster.isolate(&["n3"]);
    let id = create_and_write(&cluster, "n1").await;
    // n3, n4 and n5 were a majority, and none of them knows the table.
    cluster.heal();
    cluster.isolate(&["n3", "n4", "n5"]);
    assert!(matches!(create(&cluster, "n4").await, Err(BackendError::Unavailable(_))));
    cluster.heal();
    cluster.sleep(SECOND * 3).await;
    cluster.kill("n4");
    cluster.kill("n5");
    assert_kept(&cluster, id).await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_founder_that_lost_its_disk_unnoticed_votes_only_once_it_has_caught_up() {
    let mut cluster = start(3).await;
    cluster.sleep(SECOND * 2).await;
    cluster.isolate(&["n3"]);
    let id = create_and_write(&cluster, "n1").await;
    cluster.kill("n2");
    cluster.wipe("n2");
    cluster.isolate(&["n2"]);
    cluster.begin("n2").await;
    cluster.heal();
    cluster.isolate(&["n1"]);
    assert!(matches!(create(&cluster, "n3").await, Err(BackendError::Unavailable(_))));
    cluster.heal();
    assert_kept(&cluster, id).await;
    cluster.kill("n1");
    assert_eq!(create(&cluster, "n3").await, in_use());
}

#[tokio::test]
async fn a_founder_that_lost_its_disk_also_needs_the_votes_of_nodes_that_joined() {
    let mut cluster = start(3).await;
    for name in ["n4", "n5"] {
        cluster.join(name).await;
    }
    settled(&cluster, &["n1", "n2", "n3", "n4", "n5"]).await;
    cluster.isolate(&["n2", "n3"]);
    let id = create_and_write(&cluster, "n1").await;
    cluster.kill("n1");
    cluster.wipe("n1");
    cluster.isolate(&["n1"]);
    cluster.begin("n1").await;
    cluster.heal();
    cluster.isolate(&["n4", "n5"]);
    cluster.sleep(SECOND * 2).await;
    assert!(matches!(create(&cluster, "n2").await, Err(BackendError::Unavailable(_))));
    cluster.heal();
    assert_kept(&cluster, id).await;
}

#[tokio::test]
#[ignore = "long"]
async fn two_founders_that_lost_their_disks_do_not_outvote_the_third() {
    let mut cluster = start(3).await;
    let id = create_and_write(&cluster, "n1").await;
    cluster.sleep(SECOND * 2).await;
    for name in ["n1", "n2", "n3"] {
        cluster.kill(name);
    }
    for name in ["n1", "n2"] {
        cluster.wipe(name);
        cluster.begin(name).await;
    }
    for name in ["n1", "n2"] {
        cluster.sleep(SECOND * 2).await;
        assert!(matches!(create(&cluster, name).await, Err(BackendError::Unavailable(_))), "{name}");
        cluster.kill(name);
        cluster.begin(name).await;
    }
    cluster.begin("n3").await;
    assert_kept(&cluster, id).await;

    // They have caught up, and remember that after a restart.
    cluster.kill("n3");
    cluster.kill("n1");
    cluster.begin("n1").await;
    cluster.sleep(SECOND * 2).await;
    assert_eq!(create(&cluster, "n1").await, in_use());
}

#[tokio::test]
#[ignore = "long"]
async fn a_write_that_a_deletion_overtakes_leaves_no_row() {
    let cluster = QuorumCluster::start(3, bare()).await;
    let replica = cluster.member("n1").replica();
    let table = replica.tables(|tables| tables.live("things").unwrap().id);
    cluster.node("n1").delete_table("things").await.unwrap();
    let decide = |_: &State| Decision::Put { context: None, value: Some(item("key", 1)), told: () };
    assert!(replica.update(table, &primary("key").storage_key(), &State::default(), &[], decide).is_err());
    assert!(replica.roots().is_empty());
}

/// Stops a node, and opens its data.
async fn open_data(cluster: &mut QuorumCluster, node: &str) -> Engine {
    cluster.end(node).await;
    let disk = Arc::new(cluster.disk(node).clone());
    Engine::open(disk, Arc::new(InlineSpawn), node, EngineOptions::default()).unwrap()
}

#[tokio::test]
#[ignore = "long"]
async fn leftover_rows_of_a_deleted_table_do_not_block_a_move() {
    let mut cluster = QuorumCluster::start(3, bare()).await;
    let table = cluster.member("n1").replica().tables(|tables| tables.live("things").unwrap().id);
    for number in 0..20 {
        put(cluster.node("n1"), &format!("key{number}"), number).await.unwrap();
    }
    cluster.sleep(SECOND).await;
    let (engine, mut leftovers) = (open_data(&mut cluster, "n1").await, Vec::new());
    let mut collect = |key: &[u8], row: &[u8]| {
        leftovers.push((key.to_vec(), row.to_vec()));
        ControlFlow::Continue(())
    };
    engine.read(1).scan(table, KeyRange::ALL, Direction::Forward, &mut collect).unwrap();
    drop(engine);
    cluster.begin("n1").await;
    cluster.sleep(SECOND * 2).await;
    cluster.node("n1").delete_table("things").await.unwrap();
    cluster.sleep(SECOND).await;

    // As stored data may have them.
    let engine = open_data(&mut cluster, "n1").await;
    for (key, row) in &leftovers {
        engine.write(1, |rows| rows.put(table, key, row)).await.unwrap();
    }
    engine.checkpoint().await.unwrap();
    drop(engine);
    cluster.begin("n1").await;
    assert_eq!(cluster.member("n1").replica().keys(), 20);

    cluster.join("n4").await;
    let has_moved = async || {
        cluster.sleep(SECOND).await;
        let map = cluster.administer("n4", AdminRequest::Map).await.ok()?;
        (map.is_settled && map.nodes.len() == 4).then_some(())
    };
    cluster.eventually("the move", has_moved).await;
}
