//! What a cluster of the leader style keeps when nodes stop, come back and are cut off.

use crate::clusters::cluster::leader::{LeaderCluster, defaults, delete, get, put};
use futures_util::future::join_all;
use growler_store::api::backend::{BackendError, Consistency};
use growler_store::leader::options::Options;
use growler_store::leader::protocol::group::Role;
use std::time::Duration;

#[tokio::test]
#[ignore = "long"]
async fn every_node_answers_for_every_partition() {
    let cluster = LeaderCluster::start(defaults()).await;
    for n in 0..12 {
        let (writer, reader) = (&cluster.names[n % 3], &cluster.names[(n + 1) % 3]);
        let key = format!("key{n}");
        assert_eq!(put(cluster.node(writer), &key, 1).await, Ok(None));
        assert_eq!(put(cluster.node(reader), &key, 2).await, Ok(Some(1)));
        assert_eq!(cluster.get_via(writer, &key).await.unwrap(), Some(2));
    }
    assert_eq!(delete(cluster.node("n2"), "key3").await, Ok(Some(2)));
    assert_eq!(cluster.get_via("n3", "key3").await.unwrap(), None);
    let table = cluster.node("n1").describe_table("things").await.unwrap();
    assert_eq!(table.schema.name, "things");
}

#[tokio::test]
#[ignore = "long"]
async fn a_table_is_there_on_every_node_and_goes_with_its_items() {
    let cluster = LeaderCluster::start(defaults()).await;
    put(cluster.node("n1"), "k", 1).await.unwrap();
    let schema = cluster.node("n2").describe_table("things").await.unwrap().schema;
    cluster.node("n3").delete_table("things").await.unwrap();
    for name in &cluster.names {
        let gone = put(cluster.node(name), "k", 2).await;
        assert_eq!(gone, Err(BackendError::TableNotFound("things".into())), "{name}");
    }
    cluster.node("n2").create_table((*schema).clone()).await.unwrap();
    for name in &cluster.names {
        assert_eq!(cluster.get_via(name, "k").await, Ok(None), "{name}");
    }
    assert_eq!(cluster.node("n1").list_tables(None, 10).await, Ok((vec!["things".into()], false)));
}

#[tokio::test]
#[ignore = "long"]
async fn who_creates_a_table_beside_its_deletion_is_never_told_that_there_is_none() {
    let cluster = LeaderCluster::start(defaults()).await;
    let schema = cluster.node("n1").describe_table("things").await.unwrap().schema;
    let creator = async {
        for _ in 0..25 {
            let created = cluster.node("n2").create_table((*schema).clone()).await;
            assert!(!matches!(created, Err(BackendError::TableNotFound(_))), "{created:?}");
        }
    };
    let deleter = async {
        for _ in 0..25 {
            // In use, not there or gone: each is right at some moment.
            let _ = cluster.node("n3").delete_table("things").await;
        }
    };
    tokio::join!(creator, deleter);
}

#[tokio::test]
#[ignore = "long"]
async fn what_was_acknowledged_survives_the_leaders_end() {
    let mut cluster = LeaderCluster::start(defaults()).await;
    for n in 0..30 {
        put(cluster.node("n3"), &format!("key{n}"), n).await.unwrap();
    }
    cluster.end("n1").await;
    for n in 0..30 {
        let key = format!("key{n}");
        let value = cluster.eventually("a read", async || cluster.get_via("n3", &key).await.ok()).await;
        assert_eq!(value, Some(n));
        cluster.eventually("a write", async || put(cluster.node("n2"), &key, n + 100).await.ok()).await;
    }
    cluster.begin("n1").await;
    for n in 0..30 {
        let key = format!("key{n}");
        let read = async || cluster.get_via("n1", &key).await.ok();
        assert_eq!(cluster.eventually("a read through the node that came back", read).await, Some(n + 100));
    }
}

#[tokio::test]
#[ignore = "long"]
async fn all_nodes_start_again_from_their_data() {
    let mut cluster = LeaderCluster::start(defaults()).await;
    for n in 0..20 {
        put(cluster.node("n1"), &format!("key{n}"), n).await.unwrap();
    }
    for name in cluster.names.clone() {
        cluster.end(&name).await;
    }
    for name in cluster.names.clone() {
        cluster.begin(&name).await;
    }
    for n in 0..20 {
        let key = format!("key{n}");
        assert_eq!(
            cluster.eventually("a read", async || cluster.get_via("n2", &key).await.ok()).await,
            Some(n)
        );
    }
}

#[tokio::test]
async fn a_node_long_away_catches_up_by_snapshot() {
    let mut cluster =
        LeaderCluster::start(Options { snapshot_entries: 40, partitions: 1, ..defaults() }).await;
    put(cluster.node("n1"), "before", 1).await.unwrap();
    cluster.end("n3").await;
    let known = cluster.group("n1", 1).last_log.unwrap();
    for n in 0..300 {
        let key = format!("key{}", n % 50);
        cluster.eventually("a write", async || put(cluster.node("n1"), &key, n).await.ok()).await;
    }
    delete(cluster.node("n1"), "before").await.unwrap();
    cluster.begin("n3").await;
    cluster
        .eventually("the snapshot", async || {
            let status = cluster.group("n3", 1);
            (status.applied >= Some(known + 300)).then_some(())
        })
        .await;
    // What it has not in its log came with the snapshot.
    assert!(cluster.group("n3", 1).snapshot > Some(known + 40), "{:?}", cluster.group("n3", 1));
    for n in 250..300 {
        let read = get(cluster.node("n3"), &format!("key{}", n % 50), Consistency::Eventual).await;
        assert_eq!(read.unwrap(), Some(n));
    }
    let read = get(cluster.node("n3"), "before", Consistency::Eventual).await;
    assert_eq!(read.unwrap(), None, "the snapshot replaces, it does not add");
}

#[tokio::test]
async fn a_cut_off_leader_acknowledges_nothing_and_follows_after_the_heal() {
    let cluster = LeaderCluster::start(defaults()).await;
    let key = cluster.key_in(1).await;
    let old = cluster.leader(1).await;
    let other = cluster.names.iter().find(|name| **name != old).unwrap();
    put(cluster.node(&old), &key, 1).await.unwrap();

    cluster.isolate(&[&old]);
    let refused = put(cluster.node(&old), &key, 2).await.unwrap_err();
    assert!(matches!(refused, BackendError::Unknown(_) | BackendError::Unavailable(_)), "{refused}");
    let refused = cluster.get_via(&old, &key).await.unwrap_err();
    assert!(matches!(refused, BackendError::Unavailable(_)), "{refused}");
    let replaced =
        cluster.eventually("a new leader", async || put(cluster.node(other), &key, 3).await.ok()).await;
    assert_eq!(replaced, Some(1), "what a minority has is not committed");

    cluster.heal();
    let read = async || cluster.get_via(&old, &key).await.ok();
    assert_eq!(cluster.eventually("a read through the healed node", read).await, Some(3));
    cluster
        .eventually("the old leader to follow", async || {
            (cluster.group(&old, 1).role == Role::Follower).then_some(())
        })
        .await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_node_that_was_cut_off_does_not_unseat_the_leader() {
    let cluster = LeaderCluster::start(defaults()).await;
    let leader = cluster.leader(1).await;
    let follower = cluster.names.iter().find(|name| **name != leader).unwrap();
    let term = cluster.group(&leader, 1).term;
    cluster.isolate(&[follower]);
    // Long enough for several elections of the one that hears nothing.
    cluster.sleep(Duration::from_secs(3)).await;
    cluster.heal();
    let key = cluster.key_in(1).await;
    for n in 0..20 {
        put(cluster.node(&leader), &key, n).await.unwrap();
        cluster.sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(cluster.group(&leader, 1).term, term, "pre-vote keeps the term");
}

#[tokio::test]
#[ignore = "long"]
async fn concurrent_writers_see_each_other_in_one_order() {
    let cluster = LeaderCluster::start(defaults()).await;
    let writers = (0..9_u64).map(|writer| {
        let node = cluster.node(&cluster.names[writer as usize % 3]);
        async move {
            let mut replaced = Vec::new();
            for round in 0..20 {
                replaced.push(put(node, "hot", writer * 100 + round).await.unwrap());
            }
            replaced
        }
    });
    let mut replaced: Vec<Option<u64>> = join_all(writers).await.into_iter().flatten().collect();
    replaced.push(cluster.get_via("n2", "hot").await.unwrap());
    replaced.sort_unstable();
    // Each write replaced another one, the first nothing, and the last is what is left.
    let mut written: Vec<Option<u64>> =
        (0..9).flat_map(|writer| (0..20).map(move |round| Some(writer * 100 + round))).collect();
    written.insert(0, None);
    assert_eq!(replaced, written);
}
