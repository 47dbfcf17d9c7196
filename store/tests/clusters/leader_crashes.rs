//! A node whose power goes at any write to its disk: everything that it stores is there again, and fits together.
//!
//! A story runs once to count the steps of the disk, then again with the power lost at each of them. The next process finds
//! what was acknowledged; indexes are the projection of the items, and the stream has all that made them.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use crate::clusters::cluster::followed::{FOLLOWED, followed, followed_item};
use crate::clusters::cluster::leader::{LeaderCluster, defaults};
use growler_store::api::backend::Ask;
use growler_store::item::AttributeValue;
use growler_store::leader::options::Options;
use growler_store::mutation::{Action, Mutation};
use growler_store::world::Crash;

/// How many changes the story has.
const CHANGES: u64 = 8;

/// Changes three items again and again, and returns how many changes were acknowledged.
async fn live(cluster: &LeaderCluster) -> u64 {
    for count in 1..=CHANGES {
        let (key, value) = (format!("key{}", count % 3), ["a", "b", ""][(count % 7 % 3) as usize]);
        let item = followed_item(&key, value, "w", count);
        let key = followed().key_of_item(&item).unwrap();
        let action = if count % 5 == 4 { Action::Delete } else { Action::Put(item) };
        let mutation = Mutation { table: FOLLOWED.to_owned(), key, action, condition: None };
        let written = cluster.node("n1").write(mutation, &Ask::default()).await;
        if written.is_err() {
            return count - 1;
        }
    }
    CHANGES
}

/// The counts that the three items show after so many changes.
fn shown_after(changes: u64) -> Vec<String> {
    let last = |key: u64| (1..=changes).rev().find(|count| count % 3 == key);
    let there = (0..3).filter_map(last).filter(|count| count % 5 != 4);
    let mut there: Vec<String> = there.map(|count| count.to_string()).collect();
    there.sort();
    there
}

async fn begin() -> LeaderCluster {
    // Snapshots are taken and the log is purged on the way.
    let cluster = LeaderCluster::alone(Options { partitions: 1, snapshot_entries: 10, ..defaults() }).await;
    cluster.create_table(followed()).await;
    cluster
}

#[tokio::test]
#[ignore = "long"]
async fn all_that_is_stored_survives_a_power_loss_at_each_write() {
    let cluster = begin().await;
    let before = cluster.disk("n1").steps();
    assert_eq!(live(&cluster).await, CHANGES);
    cluster.settled().await;
    let steps = cluster.disk("n1").steps() - before;
    assert!(steps > 20, "{steps} steps are no story");
    let mut cut_short = 0;
    for step in 0..steps {
        let mut cluster = begin().await;
        cluster.disk("n1").crash_at(cluster.disk("n1").steps() + step);
        let acknowledged = live(&cluster).await;
        cut_short += usize::from(acknowledged < CHANGES);
        cluster.crash("n1", if step % 2 == 0 { Crash::Clean } else { Crash::Torn(step) });
        cluster.begin("n1").await;
        cluster.settled().await;
        let items = cluster.items("n1").await.unwrap();
        let mut counts: Vec<String> = items
            .iter()
            .map(|item| match &item["count"] {
                AttributeValue::S(count) => count.clone(),
                other => panic!("{other:?}"),
            })
            .collect();
        counts.sort();
        // The change on its way may have been made.
        let allowed = [shown_after(acknowledged), shown_after((acknowledged + 1).min(CHANGES))];
        assert!(allowed.contains(&counts), "step {step}: {counts:?} after {acknowledged} changes");
        assert_eq!(cluster.broken_stream("n1").await, None, "step {step}");
    }
    assert!(cut_short > 8, "the crashes hit nothing");
}
