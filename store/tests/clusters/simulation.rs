//! Whole nodes of each style keep their promise in one process, on simulated network, disk and clock.
//!
//! Clients write and read over HTTP, each through all nodes in turn, while a node is killed, the network parted, and in
//! the end the power lost. Every key has one writer, who counts. So a read must show at least what was acknowledged
//! before it began. The same story with a planted bug shows that it can end badly.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::clusters::cluster::Cluster;
use crate::clusters::cluster::client::Client;
use crate::clusters::cluster::leader::{LeaderCluster, defaults};
use crate::clusters::cluster::quorum::{QuorumCluster, bare};
use growler_store::bugs::{Bug, Bugs};
use growler_store::member::Member;
use growler_store::quorum::options::{Options, Quorum};
use growler_store::world::Clock;
use http::StatusCode;
use parking_lot::Mutex;
use serde_json::json;
use tokio::task::JoinHandle;

/// How many clients there are, each with keys of its own.
const CLIENTS: usize = 4;
/// How many keys a client has.
const KEYS: u64 = 5;
/// How long it thinks before it asks again.
const PAUSE: Duration = Duration::from_millis(10);

/// What the responses to the clients showed.
#[derive(Debug, Default)]
struct Responses {
    /// The last acknowledged write of each key.
    acknowledged: BTreeMap<String, u64>,
    /// How often each node acknowledged something.
    by_node: BTreeMap<String, usize>,
    /// Strong reads that showed less than was acknowledged before they began.
    stale: Vec<String>,
}

/// A client that remembers its responses.
#[derive(Clone)]
struct Customer {
    client: Client,
    responses: Arc<Mutex<Responses>>,
}

impl Customer {
    /// A strong read's value.
    async fn read(&self, node: &str, key: &str) -> Option<u64> {
        let get = json!({"TableName": "things", "Key": {"k": {"S": key}}, "ConsistentRead": true});
        match self.client.ask(node, "GetItem", get).await? {
            (StatusCode::OK, got) => {
                Some(got["Item"]["v"]["N"].as_str().map_or(0, |value| value.parse().unwrap()))
            }
            // With its items the table itself is gone.
            (StatusCode::BAD_REQUEST, _) => Some(0),
            _ => None,
        }
    }

    fn acknowledged(&self, key: &str) -> u64 {
        self.responses.lock().acknowledged.get(key).copied().unwrap_or_default()
    }

    /// Writes and reads for ever, through one node after the other.
    async fn work(self, number: usize, nodes: Vec<String>) {
        for (count, node) in (1..).zip(nodes.iter().cycle().skip(number)) {
            let key = format!("{number}-{}", count % KEYS);
            let item = json!({"k": {"S": key}, "v": {"N": count.to_string()}});
            let put = json!({"TableName": "things", "Item": item});
            if matches!(self.client.ask(node, "PutItem", put).await, Some((StatusCode::OK, _))) {
                let mut responses = self.responses.lock();
                responses.acknowledged.insert(key, count);
                *responses.by_node.entry(node.clone()).or_default() += 1;
            }
            self.client.clock.sleep(PAUSE).await;
            let key = format!("{}-{}", (number + 1) % CLIENTS, count % KEYS);
            let before = self.acknowledged(&key);
            if let Some(value) = self.read(node, &key).await.filter(|value| *value < before) {
                let what = format!("{node} showed {value} of {key} after {before} was acknowledged");
                self.responses.lock().stale.push(what);
            }
        }
    }
}

/// What came of the promise.
#[derive(Debug)]
struct End {
    /// Keys whose last acknowledged write is gone.
    lost: Vec<String>,
    stale: Vec<String>,
}

/// Waits until each of some nodes has acknowledged more.
async fn go_on<M: Member>(cluster: &Cluster<M>, client: &Customer, nodes: &[&str]) {
    let count = |node: &str| client.responses.lock().by_node.get(node).copied().unwrap_or_default();
    for node in nodes {
        let enough = count(node) + 12;
        cluster.eventually("writes to go on", async || (count(node) >= enough).then_some(())).await;
    }
}

async fn story<M: Member>(mut cluster: Cluster<M>) -> End {
    let client = Customer { client: Client::of(&cluster.simulation), responses: Arc::default() };
    let work = |number| tokio::spawn(client.clone().work(number, cluster.names.clone()));
    let working: Vec<_> = (0..CLIENTS).map(work).collect();
    go_on(&cluster, &client, &["n1", "n2", "n3"]).await;

    cluster.kill("n1");
    go_on(&cluster, &client, &["n2", "n3"]).await;
    cluster.begin("n1").await;
    go_on(&cluster, &client, &["n1", "n2", "n3"]).await;

    cluster.isolate(&["n2"]);
    go_on(&cluster, &client, &["n1", "n3"]).await;
    cluster.heal();
    go_on(&cluster, &client, &["n1", "n2", "n3"]).await;

    for name in cluster.names.clone() {
        cluster.kill(&name);
    }
    working.iter().for_each(JoinHandle::abort);
    for name in cluster.names.clone() {
        cluster.begin(&name).await;
    }
    let keys: Vec<String> = client.responses.lock().acknowledged.keys().cloned().collect();
    assert_eq!(keys.len(), CLIENTS * KEYS as usize);
    let mut lost = Vec::new();
    for key in keys {
        let value = cluster.eventually("a last read", async || client.read("n3", &key).await).await;
        if value < client.acknowledged(&key) {
            lost.push(format!("{key} is {value} after {} was acknowledged", client.acknowledged(&key)));
        }
    }
    End { lost, stale: std::mem::take(&mut client.responses.lock().stale) }
}

async fn of_leaders(bugs: Bugs) -> End {
    story(LeaderCluster::with_bugs(defaults(), bugs).await).await
}

async fn of_quorums(bugs: Bugs) -> End {
    // So many that a strong read meets every acknowledged write.
    let options = Options { r: 2, w: 2, quorum: Quorum::Strict, ..bare() };
    story(QuorumCluster::with_bugs(3, options, bugs).await).await
}

#[tokio::test]
#[ignore = "long"]
async fn a_leader_store_keeps_what_it_acknowledged_and_reads_nothing_stale() {
    let end = of_leaders(Bugs::NONE).await;
    assert!(end.lost.is_empty() && end.stale.is_empty(), "{end:?}");
}

#[tokio::test]
#[ignore = "long"]
async fn a_strict_quorum_store_keeps_what_it_acknowledged_and_reads_nothing_stale() {
    let end = of_quorums(Bugs::NONE).await;
    assert!(end.lost.is_empty() && end.stale.is_empty(), "{end:?}");
}

#[tokio::test]
#[ignore = "long"]
async fn a_quorum_store_that_acknowledges_before_replicating_reads_stale() {
    assert!(!of_quorums(Bugs::with(Bug::AcknowledgedBeforeW)).await.stale.is_empty());
}

#[tokio::test]
#[ignore = "long"]
async fn a_store_that_acknowledges_before_the_sync_loses_writes() {
    assert!(!of_leaders(Bugs::with(Bug::NoFsync)).await.lost.is_empty());
    assert!(!of_quorums(Bugs::with(Bug::NoFsync)).await.lost.is_empty());
}

#[tokio::test]
#[ignore = "long"]
async fn a_leader_that_does_not_ask_whether_it_still_leads_reads_stale() {
    assert!(!of_leaders(Bugs::with(Bug::StaleLeaderRead)).await.stale.is_empty());
}
