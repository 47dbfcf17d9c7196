//! Nodes of a leader store join, leave, die and lose their disks while clients use it.

mod crashes;
mod load;

use std::collections::BTreeSet;
use std::time::Duration;

use growler_store::admin::{AdminRequest, ClusterView};
use growler_store::bugs::{Bug, Bugs};
use growler_store::leader::options::Options;
use growler_store::leader::protocol::group::Role;
use growler_store::leader::protocol::wire::partition_name;
use growler_store::member::Place;

use self::load::Load;
use crate::clusters::cluster::leader::{LeaderCluster, configured, put};

const NOTHING: [String; 0] = [];
const SECOND: Duration = Duration::from_secs(1);

/// Node `nK` is in zone `(K - 1) % 3`. Logs are short, so that most moves need a snapshot.
async fn begin(nodes: usize, partitions: u32, settings: &[(&str, &str)], bugs: Bugs) -> LeaderCluster {
    let zones = (0..9).map(|n| (format!("n{}", n + 1), format!("z{}", n % 3))).collect();
    let options = Options { partitions, snapshot_entries: 40, ..configured(settings).unwrap() };
    LeaderCluster::placed(nodes, options, Place { zones, ..Place::default() }, bugs).await
}

async fn map(cluster: &LeaderCluster, via: &str) -> ClusterView {
    cluster.administer(via, AdminRequest::Map).await.unwrap()
}

async fn remove(cluster: &LeaderCluster, node: &str) -> Result<ClusterView, String> {
    cluster.administer("n2", AdminRequest::Remove { node: node.to_owned() }).await
}

/// The map, once all running nodes agree that nothing is due.
async fn settled(cluster: &LeaderCluster) -> ClusterView {
    let mut views = Vec::new();
    for _ in 0..300 {
        views.clear();
        for name in cluster.names.iter().filter(|name| cluster.is_running(name)) {
            views.push(map(cluster, name).await);
        }
        if views.iter().all(|view| view.is_settled && *view == views[0]) {
            return views.remove(0);
        }
        cluster.sleep(SECOND / 5).await;
    }
    panic!("the cluster does not settle: {views:?}");
}

/// Makes a founder the leader of a group.
async fn lead(cluster: &LeaderCluster, group: u32, founder: u64) {
    let replica = |name: &str| cluster.member(name).replicas().into_iter().find(|it| it.id() == group);
    let handed_over = async || {
        for replica in cluster.names.iter().filter_map(|name| replica(name)) {
            if replica.status().role == Role::Leader && replica.member() != founder {
                replica.transfer(founder).await;
            }
        }
        cluster.sleep(SECOND / 20).await;
        (replica(&format!("n{founder}"))?.status().role == Role::Leader).then_some(())
    };
    cluster.eventually("a handover", handed_over).await;
}

/// Whether each partition has as many replicas as it should, in as many zones as there are for it.
fn is_well_placed(view: &ClusterView) -> bool {
    let active = || view.nodes.iter().filter(|node| node.state == "active");
    let zones = active().map(|node| &node.zone).collect::<BTreeSet<_>>().len();
    view.partitions.iter().all(|partition| {
        let hosts = || active().filter(|node| partition.replicas.contains(&node.name));
        hosts().count() == view.replication_factor as usize
            && hosts().map(|node| &node.zone).collect::<BTreeSet<_>>().len() == zones.min(hosts().count())
    })
}

/// Waits until the cluster settles on these active nodes, and each running node has exactly the replicas that the map says.
async fn assert_placed(cluster: &LeaderCluster, nodes: &[&str]) -> ClusterView {
    let view = settled(cluster).await;
    let active = view.nodes.iter().filter(|node| node.state == "active").map(|node| node.name.as_str());
    assert_eq!(active.collect::<BTreeSet<_>>(), nodes.iter().copied().collect());
    assert!(is_well_placed(&view), "{view:?}");
    for name in cluster.names.iter().filter(|name| cluster.is_running(name)) {
        let due = view.partitions.iter().filter(|partition| partition.replicas.contains(name));
        let due: BTreeSet<_> = due.map(|partition| partition.name.clone()).collect();
        let has_them = async || {
            let replicas = cluster.member(name).replicas();
            let held = replicas.iter().filter(|it| it.id() > 0).map(|it| partition_name(it.id()));
            let are_filled = replicas.iter().all(|it| it.status().applied.is_some());
            (are_filled && held.collect::<BTreeSet<_>>() == due).then_some(())
        };
        cluster.eventually("a node to follow the map", has_them).await;
    }
    view
}

#[tokio::test]
#[ignore = "long"]
async fn a_cluster_grows_to_seven_nodes_and_shrinks_to_four_without_downtime() {
    let mut cluster = begin(3, 6, &[], Bugs::NONE).await;
    let (load, mut before) = (Load::start(&cluster, 30), settled(&cluster).await);
    for nodes in 4..=7 {
        cluster.join(&format!("n{nodes}")).await;
        load.follow(&cluster);
        let after = settled(&cluster).await;
        let pairs = after.partitions.iter().zip(&before.partitions);
        let moved =
            pairs.flat_map(|(new, old)| new.replicas.iter().filter(|it| !old.replicas.contains(it))).count();
        assert!(moved > 0 && moved * nodes * 2 <= 18 * 3, "{moved} of 18 replicas moved to node {nodes}");
        assert!(is_well_placed(&after), "{after:?}");
        before = after;
    }
    for node in ["n1", "n3", "n5"] {
        remove(&cluster, node).await.unwrap();
        settled(&cluster).await;
    }
    let view = assert_placed(&cluster, &["n2", "n4", "n6", "n7"]).await;
    let tally = load.finish(&cluster).await;
    assert_eq!(tally.wrong, NOTHING);
    assert!(tally.succeeded > 300 && tally.failed * 99 <= tally.succeeded, "{} failed", tally.failed);

    // A node that has left stays out, also after a restart, and nothing moves any more.
    let terms = |cluster: &LeaderCluster| {
        cluster.member("n2").replicas().iter().map(|it| it.status().term).collect::<Vec<_>>()
    };
    let before = terms(&cluster);
    cluster.kill("n1");
    cluster.begin("n1").await;
    cluster.sleep(SECOND * 3).await;
    assert!(cluster.member("n1").replicas().is_empty());
    assert_eq!((remove(&cluster, "n1").await, terms(&cluster)), (Ok(view), before));
}

#[tokio::test]
#[ignore = "long"]
async fn a_removal_is_refused_if_too_few_nodes_would_stay_or_the_name_is_unknown() {
    let cluster = begin(3, 1, &[], Bugs::NONE).await;
    assert!(remove(&cluster, "n1").await.unwrap_err().contains("than the replication factor (3)"));
    assert_eq!(remove(&cluster, "n9").await.unwrap_err(), "the cluster has no node n9");
    assert_eq!(assert_placed(&cluster, &["n1", "n2", "n3"]).await.version, 1, "one change for all founders");
}

#[tokio::test]
#[ignore = "long"]
async fn a_single_replica_moves_too() {
    let mut cluster = begin(1, 2, &[], Bugs::NONE).await;
    let load = Load::start(&cluster, 50);
    cluster.join("n2").await;
    settled(&cluster).await;
    remove(&cluster, "n1").await.unwrap();
    assert_placed(&cluster, &["n2"]).await;
    cluster.kill("n1");
    load.follow(&cluster);
    assert_eq!(load.finish(&cluster).await.wrong, NOTHING);
}

#[tokio::test]
#[ignore = "long"]
async fn a_lost_zone_loses_nothing_is_replaced_and_serves_again_when_it_returns() {
    let mut cluster = begin(6, 4, &[("replicas", "3"), ("replace-after", "4s")], Bugs::NONE).await;
    let (load, before) = (Load::start(&cluster, 150), settled(&cluster).await);
    cluster.sleep(SECOND).await;
    cluster.kill("n1");
    cluster.kill("n4");
    load.follow(&cluster);
    cluster.sleep(SECOND * 2).await;
    for key in 0..12 {
        put(cluster.node("n2"), &format!("other{key}"), key).await.unwrap();
    }
    assert_eq!(map(&cluster, "n2").await, before, "a short outage moves nothing");
    cluster.sleep(SECOND * 4).await;
    assert_placed(&cluster, &["n2", "n3", "n5", "n6"]).await;
    cluster.begin("n1").await;
    cluster.begin("n4").await;
    load.follow(&cluster);
    cluster.sleep(SECOND).await;
    assert_placed(&cluster, &["n1", "n2", "n3", "n4", "n5", "n6"]).await;
    assert_eq!(load.finish(&cluster).await.wrong, NOTHING);
}

#[tokio::test]
#[ignore = "long"]
async fn each_of_three_nodes_loses_its_disk_in_turn() {
    let mut cluster = begin(3, 2, &[], Bugs::NONE).await;
    let load = Load::start(&cluster, 100);
    for name in ["n1", "n2", "n3", "n1"] {
        settled(&cluster).await;
        cluster.kill(name);
        cluster.wipe(name);
        cluster.begin(name).await;
        load.follow(&cluster);
        assert_eq!(assert_placed(&cluster, &["n1", "n2", "n3"]).await.nodes.len(), 3);
    }
    assert_eq!(load.finish(&cluster).await.wrong, NOTHING);
}

#[tokio::test]
async fn a_founder_that_lost_its_disk_and_reaches_no_peer_never_takes_its_old_place() {
    let mut cluster = begin(3, 1, &[], Bugs::NONE).await;
    settled(&cluster).await;
    lead(&cluster, 1, 1).await;
    // Only n1 and n2 have the write. If n2 voted again, n3 could lead without it.
    cluster.isolate(&["n3"]);
    put(cluster.node("n1"), "key", 1).await.unwrap();
    cluster.kill("n1");
    cluster.kill("n2");
    cluster.wipe("n2");
    for _ in 0..2 {
        cluster.isolate(&["n2"]);
        cluster.begin("n2").await;
        cluster.heal();
        assert!(cluster.failure("n2").await.to_string().contains("its peers know that it ran before"));
    }
    cluster.begin("n1").await;
    cluster.wipe("n2");
    cluster.begin("n2").await;
    assert_placed(&cluster, &["n1", "n2", "n3"]).await;
    assert_eq!(cluster.eventually("a read", async || cluster.get_via("n3", "key").await.ok()).await, Some(1));
}

#[tokio::test]
#[ignore = "long"]
async fn founders_that_lost_their_disks_together_found_no_second_cluster() {
    let mut cluster = begin(3, 1, &[], Bugs::NONE).await;
    settled(&cluster).await;
    for name in ["n1", "n2", "n3"] {
        cluster.end(name).await;
    }
    for name in ["n1", "n2"] {
        cluster.wipe(name);
        cluster.begin(name).await;
    }
    cluster.sleep(SECOND).await;
    cluster.begin("n3").await;
    for name in ["n1", "n2"] {
        assert!(cluster.failure(name).await.to_string().contains("restart the node with --join"));
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_move_whose_target_dies_is_abandoned_and_made_when_it_is_back() {
    for delay in [0, 100] {
        let mut cluster = begin(3, 2, &[], Bugs::NONE).await;
        let load = Load::start(&cluster, 200);
        cluster.join("n4").await;
        let states =
            async || map(&cluster, "n2").await.partitions.iter().any(|it| it.state == "moving").then_some(());
        cluster.eventually("a move", states).await;
        cluster.sleep(Duration::from_millis(delay)).await;
        cluster.kill("n4");
        cluster.sleep(SECOND * 5).await;
        let view = map(&cluster, "n2").await;
        assert!(view.partitions.iter().all(|it| it.state == "active" && it.replicas.len() == 3), "{view:?}");
        assert!(delay > 0 || view.partitions.iter().all(|it| it.replicas == ["n1", "n2", "n3"]), "{view:?}");
        cluster.begin("n4").await;
        assert_placed(&cluster, &["n1", "n2", "n3", "n4"]).await;
        assert_eq!(load.finish(&cluster).await.wrong, NOTHING);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_reconciler_that_is_cut_off_during_a_move_undoes_nothing() {
    let mut cluster = begin(3, 2, &[], Bugs::NONE).await;
    cluster.join("n4").await;
    settled(&cluster).await;
    lead(&cluster, 0, 3).await;
    let load = Load::start(&cluster, 100);
    remove(&cluster, "n1").await.unwrap();
    cluster.sleep(SECOND / 8).await;
    cluster.isolate(&["n3"]);
    cluster.sleep(SECOND * 6).await;
    assert!(map(&cluster, "n2").await.nodes.iter().all(|node| node.name != "n1"));
    cluster.heal();
    assert_placed(&cluster, &["n2", "n3", "n4"]).await;
    assert_eq!(load.finish(&cluster).await.wrong, NOTHING);
}

/// A node joins, and then a founder leaves. Returns whether placement stayed right, and whether all values were.
async fn exchange_a_node(bugs: Bugs) -> (bool, bool) {
    let mut cluster = begin(3, 4, &[], bugs).await;
    let load = Load::start(&cluster, 30);
    cluster.sleep(SECOND / 2).await;
    cluster.join("n4").await;
    let was_well_placed = is_well_placed(&settled(&cluster).await);
    remove(&cluster, "n1").await.unwrap();
    let is_well_placed = is_well_placed(&settled(&cluster).await);
    (was_well_placed && is_well_placed, load.finish(&cluster).await.wrong.is_empty())
}

#[tokio::test]
#[ignore = "long"]
async fn each_planted_bug_breaks_placement_or_linearizability() {
    assert_eq!(exchange_a_node(Bugs::NONE).await, (true, true));
    for bug in [Bug::ZonesIgnored, Bug::ReplicaNotReplaced] {
        assert_eq!(exchange_a_node(Bugs::with(bug)).await, (false, true), "{bug}");
    }
    for bug in [Bug::RemovedReplicaReads, Bug::CatchUpSkipped] {
        assert_eq!(exchange_a_node(Bugs::with(bug)).await, (true, false), "{bug}");
    }
}
