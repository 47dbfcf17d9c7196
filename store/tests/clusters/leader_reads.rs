//! Strong reads, by index and by lease, while the leader is cut off and clocks jump; and the planted
//! bugs that break them.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::time::Duration;

use crate::clusters::cluster::leader::{LeaderCluster, by_lease, defaults, get, put};
use growler_store::api::backend::Consistency;
use growler_store::bugs::{Bug, Bugs};
use growler_store::leader::options::{Options, Timing};
use growler_store::leader::protocol::group::Role;
use growler_store::world::Clock;

/// A cluster whose first partition's leader was cut off, and whose others have another leader and
/// another value since: 1 before the cut, 2 after it.
struct CutOff {
    cluster: LeaderCluster,
    key: String,
    old: String,
}

async fn cut_off(options: Options, bugs: Bugs) -> CutOff {
    let cluster = LeaderCluster::with_bugs(options, bugs).await;
    let key = cluster.key_in(1).await;
    let old = cluster.leader(1).await;
    let other = cluster.names.iter().find(|name| **name != old).unwrap().clone();
    put(cluster.node(&old), &key, 1).await.unwrap();
    cluster.isolate(&[&old]);
    cluster
        .eventually("a write through the others", async || put(cluster.node(&other), &key, 2).await.ok())
        .await;
    CutOff { cluster, key, old }
}

impl CutOff {
    async fn read_at_the_old_leader(&self) -> Option<Option<u64>> {
        self.cluster.get_via(&self.old, &self.key).await.ok()
    }
}

#[tokio::test]
async fn a_cut_off_leader_answers_no_strong_read_by_index() {
    let scene = cut_off(defaults(), Bugs::NONE).await;
    assert_eq!(scene.cluster.group(&scene.old, 1).role, Role::Leader, "it does not know yet");
    assert_eq!(scene.read_at_the_old_leader().await, None);
    let eventual = get(scene.cluster.node(&scene.old), &scene.key, Consistency::Eventual).await;
    assert_eq!(eventual.unwrap(), Some(1), "a read that is not strong is answered by what is there");
}

#[tokio::test]
async fn a_lease_ends_before_another_leader_begins_whatever_the_wall_clock_does() {
    let scene = cut_off(by_lease(), Bugs::NONE).await;
    scene.cluster.jump(&scene.old, Duration::from_secs(60), true);
    assert_eq!(scene.read_at_the_old_leader().await, None);
    scene.cluster.heal();
    let read = scene
        .cluster
        .eventually("a read after the heal", async || scene.read_at_the_old_leader().await)
        .await;
    assert_eq!(read, Some(2));
}

#[tokio::test]
#[ignore = "long"]
async fn reads_by_lease_see_every_acknowledged_write() {
    let cluster = LeaderCluster::start(by_lease()).await;
    for n in 0..60 {
        let (writer, reader) = (&cluster.names[n % 3], &cluster.names[(n + 1) % 3]);
        let key = format!("key{}", n % 7);
        put(cluster.node(writer), &key, n as u64).await.unwrap();
        assert_eq!(cluster.get_via(reader, &key).await.unwrap(), Some(n as u64));
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_restarted_follower_grants_no_vote_until_the_old_lease_is_over() {
    // Both followers restart at once; the leader, cut off, still has its lease.
    let timing = Timing { election: Duration::from_secs(3), heartbeat: Duration::from_millis(100) };
    let mut cluster = LeaderCluster::start(Options { timing, ..by_lease() }).await;
    let key = cluster.key_in(1).await;
    let leader = cluster.leader(1).await;
    put(cluster.node(&leader), &key, 1).await.unwrap();
    let followers: Vec<String> = cluster.names.iter().filter(|name| **name != leader).cloned().collect();
    let began = cluster.simulation.time.now();
    for name in &followers {
        cluster.end(name).await;
    }
    cluster.isolate(&[&leader]);
    for name in &followers {
        cluster.begin(name).await;
    }
    cluster.eventually("a new leader", async || put(cluster.node(&followers[0]), &key, 2).await.ok()).await;
    let elected_after = cluster.simulation.time.now() - began;
    assert!(elected_after > Duration::from_millis(3700), "elected after {elected_after:?}");
    assert_eq!(cluster.get_via(&leader, &key).await.ok(), None);
}

#[tokio::test]
#[ignore = "long"]
async fn the_bug_stale_leader_read_gives_an_old_value_at_a_cut_off_leader() {
    let scene = cut_off(defaults(), Bugs::with(Bug::StaleLeaderRead)).await;
    assert_eq!(scene.read_at_the_old_leader().await, Some(Some(1)));
}

#[tokio::test]
#[ignore = "long"]
async fn the_bug_lease_on_wall_clock_needs_a_cut_and_a_jump() {
    let scene = cut_off(by_lease(), Bugs::with(Bug::LeaseOnWallClock)).await;
    assert_eq!(scene.read_at_the_old_leader().await, None, "the cut alone shows nothing");
    scene.cluster.jump(&scene.old, Duration::from_secs(60), true);
    assert_eq!(scene.read_at_the_old_leader().await, Some(Some(1)));
}

#[tokio::test]
#[ignore = "long"]
async fn the_bug_split_brain_writes_and_reads_alone_and_forgets() {
    let scene = cut_off(defaults(), Bugs::with(Bug::SplitBrain)).await;
    let alone = scene.cluster.node(&scene.old);
    assert_eq!(put(alone, &scene.key, 3).await, Ok(Some(1)));
    assert_eq!(scene.read_at_the_old_leader().await, Some(Some(3)));
    scene.cluster.heal();
    scene
        .cluster
        .eventually("the write to be lost", async || {
            (scene.read_at_the_old_leader().await == Some(Some(2))).then_some(())
        })
        .await;
}

#[tokio::test]
#[ignore = "long"]
async fn the_bug_ack_before_quorum_acknowledges_what_is_lost() {
    let cluster = LeaderCluster::with_bugs(defaults(), Bugs::with(Bug::AckBeforeQuorum)).await;
    let key = cluster.key_in(1).await;
    let old = cluster.leader(1).await;
    let other = cluster.names.iter().find(|name| **name != old).unwrap().clone();
    put(cluster.node(&old), &key, 1).await.unwrap();
    cluster.isolate(&[&old]);
    assert_eq!(put(cluster.node(&old), &key, 2).await, Ok(Some(1)), "acknowledged by one node alone");
    let replaced =
        cluster.eventually("a new leader", async || put(cluster.node(&other), &key, 3).await.ok()).await;
    assert_eq!(replaced, Some(1), "and lost");
}
