//! Nodes of a quorum store join, leave and are replaced while clients read and write.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use growler_store::admin::{AdminRequest, ClusterView};
use growler_store::api::backend::{Backend, BackendError};
use growler_store::bugs::{Bug, Bugs};
use growler_store::member::{Member, Place};
use growler_store::quorum::options::{Options, Quorum};
use growler_store::quorum::ring::Ring;
use growler_store::world::Clock;
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use crate::clusters::cluster::quorum::{QuorumCluster, bare, delete, get, put};

const SECOND: Duration = Duration::from_secs(1);

/// Without read repair and anti-entropy, which would hide a faulty transfer.
fn options(quorum: Quorum) -> Options {
    Options { quorum, hints: true, request_timeout: SECOND, gossip_every: SECOND / 10, ..bare() }
}

fn replacing_soon(options: Options) -> Options {
    Options { replace_after: SECOND * 2, ..options }
}

fn key(number: u64) -> String {
    format!("key{number}")
}

async fn fill(cluster: &QuorumCluster, keys: u64) {
    let writes = (0..keys).map(async |number| put(cluster.node("n1"), &key(number), number).await.unwrap());
    futures_util::future::join_all(writes).await;
}

async fn missing(cluster: &QuorumCluster, via: &str, keys: impl IntoIterator<Item = u64>) -> Vec<u64> {
    let mut missing = Vec::new();
    for number in keys {
        if get(cluster.node(via), &key(number)).await.unwrap() != Some(number) {
            missing.push(number);
        }
    }
    missing
}

async fn remove(cluster: &QuorumCluster, via: &str, node: &str) -> Result<ClusterView, String> {
    cluster.administer(via, AdminRequest::Remove { node: node.to_owned() }).await
}

/// Waits until all these nodes report one settled map of exactly themselves.
pub(super) async fn settled(cluster: &QuorumCluster, nodes: &[&str]) -> ClusterView {
    let agreed = async || {
        cluster.sleep(SECOND / 5).await;
        let first = cluster.administer(nodes[0], AdminRequest::Map).await.ok()?;
        if !first.is_settled || !first.nodes.iter().map(|node| &node.name).eq(nodes) {
            return None;
        }
        for node in nodes {
            cluster.administer(node, AdminRequest::Map).await.ok().filter(|view| *view == first)?;
        }
        Some(first)
    };
    cluster.eventually(&format!("a settled ring of {nodes:?}"), agreed).await
}

/// Waits until each key is on its owners, and nowhere else.
async fn placed(cluster: &QuorumCluster, nodes: &[&str], keys: u64) {
    let is_placed = async || {
        let total: usize = nodes.iter().map(|node| cluster.rows(node).len()).sum();
        (total as u64 == keys * 3).then_some(())
    };
    cluster.eventually("three copies of each key", is_placed).await;
    for key in (0..keys).step_by(keys as usize / 20).map(key) {
        assert!(cluster.owners(&key).iter().all(|owner| !cluster.row(owner, &key).is_empty()), "{key}");
    }
}

#[derive(Default)]
struct Record {
    next: u64,
    acknowledged: Vec<u64>,
    /// Strong reads that missed an acknowledged write.
    stale: Vec<u64>,
    requests: usize,
    failures: usize,
}

/// Clients that each write new keys through one node, and read earlier ones through another.
struct Clients {
    record: Arc<Mutex<Record>>,
    tasks: Vec<JoinHandle<()>>,
}

impl Clients {
    fn start(cluster: &QuorumCluster, nodes: [&str; 2]) -> Self {
        let record = Arc::new(Mutex::new(Record::default()));
        let client = |[writer, reader]: [Arc<dyn Backend>; 2]| {
            let (record, time) = (record.clone(), cluster.simulation.time.clone());
            tokio::spawn(async move {
                loop {
                    time.sleep(SECOND / 30).await;
                    let number = {
                        let mut record = record.lock();
                        record.next += 1;
                        record.next
                    };
                    let written = put(&*writer, &key(number), number).await;
                    let wanted = {
                        let mut record = record.lock();
                        record.acknowledged.extend(written.is_ok().then_some(number));
                        let known = &record.acknowledged;
                        known.get(number as usize * 7 % known.len().max(1)).copied()
                    };
                    let Some(wanted) = wanted else { continue };
                    let read = get(&*reader, &key(wanted)).await;
                    let mut record = record.lock();
                    record.requests += 2;
                    record.failures += usize::from(written.is_err()) + usize::from(read.is_err());
                    record.stale.extend(read.is_ok_and(|value| value != Some(wanted)).then_some(wanted));
                }
            })
        };
        let [one, other] = nodes.map(|node| cluster.member(node).backend());
        let tasks = vec![client([one.clone(), other.clone()]), client([other, one])];
        Self { record, tasks }
    }

    fn stop(self) -> Record {
        self.tasks.iter().for_each(JoinHandle::abort);
        std::mem::take(&mut *self.record.lock())
    }
}

#[tokio::test]
#[ignore = "long"]
async fn growing_to_seven_and_shrinking_to_four_under_faults_loses_nothing() {
    for quorum in [Quorum::Strict, Quorum::Sloppy] {
        let mut cluster = QuorumCluster::start(3, options(quorum)).await;
        let clients = Clients::start(&cluster, ["n1", "n2"]);
        cluster.sleep(SECOND).await;
        cluster.join("n4").await;
        cluster.sleep(SECOND / 4).await;
        cluster.join("n5").await;
        cluster.isolate(&["n2", "n4"]);
        cluster.sleep(SECOND * 2).await;
        cluster.join("n6").await;
        cluster.kill("n3");
        cluster.heal();
        cluster.sleep(SECOND).await;
        cluster.begin("n3").await;
        cluster.join("n7").await;
        settled(&cluster, &["n1", "n2", "n3", "n4", "n5", "n6", "n7"]).await;

        // Each side of a partition removes another node.
        cluster.isolate(&["n2", "n3", "n6"]);
        remove(&cluster, "n1", "n3").await.unwrap();
        remove(&cluster, "n2", "n4").await.unwrap();
        cluster.sleep(SECOND * 2).await;
        cluster.heal();
        cluster.kill("n4");
        remove(&cluster, "n5", "n7").await.unwrap();
        cluster.sleep(SECOND).await;
        cluster.begin("n4").await;
        settled(&cluster, &["n1", "n2", "n5", "n6"]).await;
        let record = clients.stop();
        for node in ["n3", "n4", "n7"] {
            assert!(cluster.rows(node).is_empty(), "{node} left with rows");
            cluster.kill(node);
        }
        cluster.sleep(SECOND).await;
        assert!(record.acknowledged.len() > 100);
        assert!(quorum == Quorum::Sloppy || record.stale.is_empty(), "stale reads: {:?}", record.stale);
        assert_eq!(missing(&cluster, "n6", record.acknowledged).await, [0; 0], "{quorum:?}");
    }
}

#[tokio::test]
#[ignore = "long"]
async fn requests_succeed_during_a_join_and_a_leave() {
    for quorum in [Quorum::Strict, Quorum::Sloppy] {
        let mut cluster = QuorumCluster::start(4, options(quorum)).await;
        let clients = Clients::start(&cluster, ["n1", "n2"]);
        cluster.sleep(SECOND).await;
        cluster.join("n5").await;
        settled(&cluster, &["n1", "n2", "n3", "n4", "n5"]).await;
        remove(&cluster, "n1", "n2").await.unwrap();
        settled(&cluster, &["n1", "n3", "n4", "n5"]).await;
        cluster.sleep(SECOND).await;
        let Record { requests, failures, stale, acknowledged, .. } = clients.stop();
        assert!(requests > 100 && failures * 100 <= requests, "{failures} of {requests} failed");
        assert_eq!(stale, [0; 0]);
        assert_eq!(missing(&cluster, "n5", acknowledged).await, [0; 0]);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn founders_keep_the_dealt_ring_and_a_join_moves_only_its_share() {
    let mut cluster = QuorumCluster::start(3, Options { partitions: 64, ..options(Quorum::Sloppy) }).await;
    let mut nodes = vec!["n1", "n2", "n3"];
    let mut before = settled(&cluster, &nodes).await;
    let ring = Ring::deal(&cluster.names, 64);
    for (number, partition) in (0..).zip(&before.partitions) {
        assert!(partition.replicas.iter().eq(ring.preference(number)));
    }
    assert!(remove(&cluster, "n1", "n2").await.unwrap_err().contains("fewer than n=3"));
    assert!(remove(&cluster, "n1", "n9").await.unwrap_err().contains("no node n9"));
    assert!(cluster.administer("n1", AdminRequest::Split { partition: None }).await.is_err());
    fill(&cluster, 100).await;
    for new in ["n4", "n5", "n6"] {
        cluster.join(new).await;
        nodes.push(new);
        let after = settled(&cluster, &nodes).await;
        let pairs = before.partitions.iter().zip(&after.partitions);
        let moved: Vec<_> = pairs
            .flat_map(|(old, now)| now.replicas.iter().filter(|id| !old.replicas.contains(id)))
            .collect();
        assert!(moved.iter().all(|id| *id == new), "{moved:?}");
        assert!(moved.len().abs_diff(64 * 3 / nodes.len()) <= 1, "{} moved to {new}", moved.len());
        assert!(after.version > before.version);
        placed(&cluster, &nodes, 100).await;
        before = after;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_transfer_of_many_pages_survives_crashes_of_both_ends() {
    let options = Options { partitions: 4, n: 1, w: 1, ..options(Quorum::Strict) };
    let mut cluster = QuorumCluster::start(1, options).await;
    fill(&cluster, 1200).await;
    cluster.join("n2").await;
    for (victim, rows) in [("n2", 1), ("n1", 280), ("n2", 500)] {
        while cluster.member("n2").replica().keys() < rows {
            cluster.sleep(Duration::from_micros(500)).await;
        }
        cluster.kill(victim);
        cluster.begin(victim).await;
    }
    settled(&cluster, &["n1", "n2"]).await;
    assert_eq!(missing(&cluster, "n2", 0..1200).await, [0; 0]);
}

#[tokio::test]
#[ignore = "long"]
async fn a_node_that_lost_its_disk_is_refilled_and_reuses_no_version() {
    for is_noticed in [true, false] {
        let options = Options { anti_entropy: !is_noticed, ..options(Quorum::Sloppy) };
        let mut cluster = QuorumCluster::start(3, options).await;
        cluster.sleep(SECOND).await;
        let first = put(cluster.node("n3"), "mine", 1).await.unwrap();
        fill(&cluster, 39).await;
        cluster.kill("n3");
        cluster.wipe("n3");
        if !is_noticed {
            cluster.isolate(&["n3"]);
        }
        cluster.begin("n3").await;
        cluster.heal();
        let write = async || put(cluster.node("n3"), "mine", 2).await.ok();
        let second = cluster.eventually("a write", write).await;
        assert_ne!(first.version.split(':').next(), second.version.split(':').next());
        settled(&cluster, &["n1", "n2", "n3"]).await;
        cluster.eventually("the refill", async || (cluster.rows("n3").len() == 40).then_some(())).await;
        assert_eq!(get(cluster.node("n1"), "mine").await.unwrap(), Some(2));
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_node_that_stays_down_is_replaced_and_resurrects_nothing_when_it_returns() {
    for is_given_up in [false, true] {
        let mut cluster = QuorumCluster::start(4, replacing_soon(options(Quorum::Sloppy))).await;
        fill(&cluster, 40).await;
        let deleted = cluster.key_owned_by(&["n2", "n3", "n4"]);
        cluster.sleep(SECOND).await;
        assert!(!cluster.row("n4", &deleted).is_empty());
        cluster.kill("n4");
        settled(&cluster, &["n1", "n2", "n3"]).await;
        placed(&cluster, &["n1", "n2", "n3"], 40).await;
        delete(cluster.node("n1"), &deleted).await.unwrap();
        if is_given_up {
            remove(&cluster, "n1", "n4").await.unwrap();
        }
        cluster.sleep(SECOND * 4).await;
        assert_eq!(cluster.row("n1", &deleted).is_empty(), is_given_up);
        cluster.begin("n4").await;
        cluster.sleep(SECOND * 2).await;
        cluster.eventually("collection", async || cluster.row("n1", &deleted).is_empty().then_some(())).await;
        assert_eq!(get(cluster.node("n2"), &deleted).await.unwrap(), None);

        // Only n nodes are left.
        cluster.kill("n3");
        cluster.sleep(SECOND * 5).await;
        assert_eq!(cluster.administer("n1", AdminRequest::Map).await.unwrap().nodes.len(), 3);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_crashed_node_that_was_removed_for_good_neither_serves_nor_spreads_deleted_items() {
    let mut cluster =
        QuorumCluster::start(4, Options { anti_entropy: true, ..options(Quorum::Sloppy) }).await;
    let deleted = cluster.key_owned_by(&["n2", "n3", "n4"]);
    put(cluster.node("n4"), &deleted, 1).await.unwrap();
    cluster.sleep(SECOND).await;
    cluster.kill("n4");
    // As `growler store remove` does.
    for _ in 0..2 {
        remove(&cluster, "n1", "n4").await.unwrap();
        settled(&cluster, &["n1", "n2", "n3"]).await;
    }
    delete(cluster.node("n1"), &deleted).await.unwrap();
    let is_collected =
        |cluster: &QuorumCluster| ["n1", "n2", "n3"].iter().all(|node| cluster.rows(node).is_empty());
    cluster.eventually("collection", async || is_collected(&cluster).then_some(())).await;
    // Until the replicas have forgotten that they collected it.
    cluster.sleep(SECOND * 65).await;
    cluster.begin("n4").await;
    assert_eq!(get(cluster.node("n4"), &deleted).await, Ok(None));
    cluster.sleep(SECOND * 2).await;
    assert!(is_collected(&cluster) && !cluster.row("n4", &deleted).is_empty());
}

#[tokio::test]
#[ignore = "long"]
async fn a_minority_that_nodes_join_does_not_remove_the_majority() {
    let mut cluster = QuorumCluster::start(3, replacing_soon(options(Quorum::Sloppy))).await;
    cluster.part(&["n1", "n2"], &["n3", "n4", "n5"]);
    cluster.join("n4").await;
    cluster.join("n5").await;
    cluster.sleep(SECOND * 8).await;
    assert_eq!(cluster.administer("n3", AdminRequest::Map).await.unwrap().nodes.len(), 5);
    cluster.heal();
    // The majority may remove n3, which it has missed for long, as soon as it learns of nodes that can replace it.
    let has_grown = async || {
        cluster.sleep(SECOND / 5).await;
        let map = cluster.administer("n1", AdminRequest::Map).await.ok()?;
        let names = map.nodes.iter().map(|node| node.name.as_str()).filter(|name| *name != "n3");
        (map.is_settled && names.eq(["n1", "n2", "n4", "n5"])).then_some(())
    };
    cluster.eventually("a settled ring with the majority and the new nodes", has_grown).await;
}

#[tokio::test]
#[ignore = "long"]
async fn of_two_halves_that_nodes_join_only_one_removes_the_other() {
    let mut cluster = QuorumCluster::start(4, replacing_soon(options(Quorum::Sloppy))).await;
    cluster.part(&["n1", "n2", "n5"], &["n3", "n4", "n6"]);
    cluster.join("n5").await;
    cluster.join("n6").await;
    cluster.sleep(SECOND * 8).await;
    assert_eq!(cluster.administer("n3", AdminRequest::Map).await.unwrap().nodes.len(), 5);
    settled(&cluster, &["n1", "n2", "n5"]).await;
}

#[tokio::test]
#[ignore = "long"]
async fn two_nodes_that_are_cut_off_and_joined_become_one_cluster_again() {
    let options = Options { n: 2, ..options(Quorum::Sloppy) };
    let mut cluster = QuorumCluster::start(2, replacing_soon(options)).await;
    cluster.part(&["n1", "n3"], &["n2", "n4"]);
    cluster.join("n3").await;
    cluster.join("n4").await;
    cluster.sleep(SECOND * 8).await;

    for (number, node) in (0..).zip(["n1", "n2"]) {
        put(cluster.node(node), &key(number), number).await.unwrap();
    }
    cluster.heal();

    settled(&cluster, &["n1", "n3", "n4"]).await;
    for node in ["n1", "n2"] {
        let has_both = async || missing(&cluster, node, 0..2).await.is_empty().then_some(());
        cluster.eventually("the writes of both sides", has_both).await;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn the_first_of_two_nodes_is_replaced_when_it_is_removed_by_name() {
    let options = Options { n: 2, ..options(Quorum::Sloppy) };
    let mut cluster = QuorumCluster::start(2, replacing_soon(options)).await;
    fill(&cluster, 20).await;
    cluster.kill("n1");
    cluster.join("n3").await;

    remove(&cluster, "n2", "n1").await.unwrap();
    settled(&cluster, &["n2", "n3"]).await;
    assert_eq!(missing(&cluster, "n3", 0..20).await, [0; 0]);
}

#[tokio::test]
async fn a_joining_node_denies_no_table_before_it_has_the_catalogue() {
    let mut cluster = QuorumCluster::start(3, options(Quorum::Sloppy)).await;
    // It is admitted, but its requests for the catalogue time out.
    cluster.options.request_timeout = Duration::ZERO;
    cluster.join("n4").await;

    let node = cluster.node("n4");
    let described = node.describe_table("things").await;
    assert!(matches!(described, Err(BackendError::Unavailable(_))), "{described:?}");
    assert!(node.list_tables(None, 10).await.is_err());

    cluster.eventually("the catalogue", async || node.describe_table("things").await.ok()).await;
    assert!(matches!(node.describe_table("other").await, Err(BackendError::TableNotFound(_))));
}

#[tokio::test]
#[ignore = "long"]
async fn writes_to_a_minority_with_a_stale_ring_survive_its_removal() {
    let cluster = QuorumCluster::start(5, replacing_soon(options(Quorum::Sloppy))).await;
    cluster.isolate(&["n4", "n5"]);
    settled(&cluster, &["n1", "n2", "n3"]).await;
    for number in 0..20 {
        put(cluster.node("n4"), &key(number), number).await.unwrap();
    }
    assert!(!cluster.member("n4").replica().hint_counts().is_empty());
    cluster.heal();
    let is_empty = async || (cluster.rows("n4").is_empty() && cluster.rows("n5").is_empty()).then_some(());
    cluster.eventually("the handoff", is_empty).await;
    placed(&cluster, &["n1", "n2", "n3"], 20).await;
}

#[tokio::test]
#[ignore = "long"]
async fn replicas_are_in_different_zones_and_outlive_the_loss_of_one() {
    let zones = ["a", "a", "b", "b", "c", "c"];
    let zones: BTreeMap<_, _> =
        (1..).zip(zones).map(|(number, zone)| (format!("n{number}"), zone.to_owned())).collect();
    let place = Place { zones: zones.clone(), ..Place::default() };
    let mut cluster = QuorumCluster::placed(5, options(Quorum::Strict), place, Bugs::NONE).await;
    fill(&cluster, 50).await;
    cluster.join("n6").await;
    for partition in settled(&cluster, &["n1", "n2", "n3", "n4", "n5", "n6"]).await.partitions {
        assert_eq!(partition.replicas.iter().map(|node| &zones[node]).collect::<BTreeSet<_>>().len(), 3);
    }
    cluster.kill("n3");
    cluster.kill("n4");
    cluster.sleep(SECOND / 2).await;
    assert_eq!(missing(&cluster, "n6", 0..50).await, [0; 0]);
    fill(&cluster, 50).await;
}

/// How many keys a leave loses when each has one replica.
async fn lost_by_a_leave(bugs: Bugs) -> usize {
    let options = Options { n: 1, w: 1, ..options(Quorum::Sloppy) };
    let mut cluster = QuorumCluster::with_bugs(3, options, bugs).await;
    fill(&cluster, 40).await;
    remove(&cluster, "n1", "n3").await.unwrap();
    settled(&cluster, &["n1", "n2"]).await;
    cluster.kill("n3");
    missing(&cluster, "n1", 0..40).await.len()
}

#[tokio::test]
#[ignore = "long"]
async fn the_planted_bugs_lose_keys_in_a_move() {
    assert_eq!(lost_by_a_leave(Bugs::NONE).await, 0);
    for bug in [Bug::RangeDroppedEarly, Bug::LeavesBeforeHandoff] {
        assert!(lost_by_a_leave(Bugs::with(bug)).await > 0, "{bug}");
    }
}
