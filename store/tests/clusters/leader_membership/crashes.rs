//! A node crashes at every step of a move from `n1` to `n4`.

use std::time::Duration;

use growler_store::bugs::Bugs;
use growler_store::member::Member;
use growler_store::world::Crash;

use super::load::Load;
use super::{NOTHING, assert_placed, begin, lead, map, remove, settled};
use crate::clusters::cluster::leader::LeaderCluster;

/// All that the steps of a move change: the map, and each replica's role and membership.
async fn stage(cluster: &LeaderCluster) -> String {
    let replica = |name: &String| {
        let replica = &cluster.member(name).status()["partitions"][0];
        format!("{} {} {}", replica["role"], replica["voters"], replica["learners"])
    };
    let partition = &map(cluster, "n3").await.partitions[0];
    format!("{} {:?}", partition.state, cluster.names.iter().map(replica).collect::<Vec<_>>())
}

/// `n3` runs the reconciler.
async fn crash_at_every_step(victim: &str, leader: u64) {
    for step in 0.. {
        let mut cluster = begin(3, 1, &[], Bugs::NONE).await;
        cluster.join("n4").await;
        settled(&cluster).await;
        lead(&cluster, 0, 3).await;
        lead(&cluster, 1, leader).await;
        let load = Load::start(&cluster, 100);
        cluster.sleep(Duration::from_millis(150)).await;
        remove(&cluster, "n1").await.unwrap();
        let mut now = stage(&cluster).await;
        for _ in 0..step {
            if cluster.member("n1").replicas().iter().all(|replica| replica.id() != 1) {
                assert!(step > 5, "a move has more than {step} steps");
                return drop(load.finish(&cluster).await);
            }
            let (before, mut waited) = (now.clone(), 0);
            while now == before {
                cluster.sleep(Duration::from_millis(10)).await;
                (now, waited) = (stage(&cluster).await, waited + 1);
                assert!(waited < 1000, "the move is stuck at {now}");
            }
        }
        cluster.crash(victim, if step % 2 == 0 { Crash::Clean } else { Crash::Torn(step) });
        load.follow(&cluster);
        cluster.sleep(Duration::from_millis(if step % 3 == 0 { 100 } else { 1200 })).await;
        cluster.begin(victim).await;
        load.follow(&cluster);
        assert_placed(&cluster, &["n2", "n3", "n4"]).await;
        assert_eq!(load.finish(&cluster).await.wrong, NOTHING, "{victim} crashed at {now}");
    }
}

#[tokio::test]
#[ignore = "long"]
async fn the_source_crashes_while_it_leads() {
    crash_at_every_step("n1", 1).await;
}

#[tokio::test]
#[ignore = "long"]
async fn the_target_crashes() {
    crash_at_every_step("n4", 1).await;
}

#[tokio::test]
#[ignore = "long"]
async fn the_groups_leader_crashes() {
    crash_at_every_step("n2", 2).await;
}

#[tokio::test]
#[ignore = "long"]
async fn the_reconciler_crashes() {
    crash_at_every_step("n3", 1).await;
}
