//! What is evidence of a partition: held connects, with real proxies, and counts that arrive late.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use growler_nemesis::cluster::{Cluster, ClusterError, Impairments, Network};
use growler_nemesis::fault::registry;
use growler_nemesis::network::proxy::{Link, ProxyNetwork};
use growler_nemesis::roster::Roster;
use growler_nemesis::stage::Stage;
use growler_plan::{CLIENTS, FaultEntry, Grudge, NodeName};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

struct Proxied(ProxyNetwork);

impl Cluster for Proxied {
    fn nodes(&self) -> Vec<NodeName> {
        vec!["n1".to_owned(), "n2".to_owned()]
    }

    fn network(&self) -> Option<&dyn Network> {
        Some(&self.0)
    }
}

impl Proxied {
    async fn connect(&self, from: &str) -> TcpStream {
        TcpStream::connect(self.0.address(from, "n2").unwrap()).await.unwrap()
    }

    async fn counts(&self, link: &str, counter: &str, at_least: u64) {
        let counted = async {
            while self.0.counters()[link][counter] < at_least {
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), counted).await.unwrap();
    }
}

#[tokio::test]
async fn held_connects_count_only_between_nodes_that_have_used_their_link() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let target = listener.local_addr().unwrap();
    let links = [CLIENTS, "n1"].map(|from| Link { from: from.to_owned(), to: "n2".to_owned(), target });
    let cluster = Arc::new(Proxied(ProxyNetwork::bind(links.into()).await.unwrap()));
    cluster.0.node_up("n2").unwrap();
    let stage = Stage::new(cluster.clone(), Roster::of(&*cluster), Arc::new(|| 0));
    let detail = json!({ "grudge": { "n2": ["n1", CLIENTS] } });
    let planned = FaultEntry { fault: "partition".to_owned(), detail, ..FaultEntry::default() };
    let mut established = cluster.connect("n1").await;
    let (mut accepted, _) = listener.accept().await.unwrap();
    established.write_u8(1).await.unwrap();
    accepted.read_u8().await.unwrap();

    let (_, mut first) = registry::build(0, &planned).unwrap();
    first.inject(&stage).await.unwrap();
    let _held = (cluster.connect(CLIENTS).await, cluster.connect("n1").await);
    cluster.counts("clients->n2", "connects_held", 1).await;
    cluster.counts("n1->n2", "connects_held", 1).await;
    let evidence = first.evidence(&stage).await;
    assert!(!evidence.shows && evidence.missing.contains("between nodes"), "{evidence:?}");
    established.write_all(b"ping").await.unwrap();
    cluster.counts("n1->n2", "bytes_dropped", 4).await;
    assert!(first.evidence(&stage).await.shows);

    let (_, mut second) = registry::build(1, &planned).unwrap();
    second.inject(&stage).await.unwrap();
    let _client = cluster.connect(CLIENTS).await;
    cluster.counts("clients->n2", "connects_held", 2).await;
    assert!(!second.evidence(&stage).await.shows);
    let _peer = cluster.connect("n1").await;
    cluster.counts("n1->n2", "connects_held", 2).await;
    assert!(second.evidence(&stage).await.shows);
}

/// A network that learns of its drops only when a fault ends, as agents do if the fault is short.
#[derive(Default)]
struct LateCounts(AtomicU64);

impl Cluster for LateCounts {
    fn nodes(&self) -> Vec<NodeName> {
        vec!["n1".to_owned(), "n2".to_owned()]
    }

    fn network(&self) -> Option<&dyn Network> {
        Some(self)
    }
}

#[async_trait]
impl Network for LateCounts {
    async fn set_grudge(&self, grudge: &Grudge) -> Result<(), ClusterError> {
        self.0.fetch_add(grudge.is_empty().into(), Ordering::Relaxed);
        Ok(())
    }

    async fn set_delay(&self, _: &Grudge, _: u64) -> Result<(), ClusterError> {
        Ok(())
    }

    async fn set_impairments(&self, all: &Impairments) -> Result<(), ClusterError> {
        self.0.fetch_add(all.is_empty().into(), Ordering::Relaxed);
        Ok(())
    }

    fn sees_packets(&self) -> bool {
        true
    }

    fn counters(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        let counts =
            ["bytes_dropped", "packets_lost"].map(|name| (name.to_owned(), self.0.load(Ordering::Relaxed)));
        [("n1->n2".to_owned(), counts.into())].into()
    }
}

#[tokio::test]
async fn what_is_counted_during_the_heal_is_evidence_and_nothing_later() {
    let links = json!({ "n2": ["n1"] });
    for (kind, detail, counter) in [
        ("partition", json!({ "grudge": links }), "bytes_dropped"),
        ("packet", json!({ "links": links, "loss": 0.5 }), "packets_lost"),
    ] {
        let cluster = Arc::new(LateCounts::default());
        let stage = Stage::new(cluster.clone(), Roster::of(&*cluster), Arc::new(|| 0));
        let planned = FaultEntry { fault: kind.to_owned(), detail, ..FaultEntry::default() };
        let (_, mut fault) = registry::build(0, &planned).unwrap();
        fault.inject(&stage).await.unwrap();
        assert!(fault.heal(&stage).await.is_empty());

        cluster.0.fetch_add(10, Ordering::Relaxed);
        let evidence = fault.evidence(&stage).await;
        assert!(evidence.shows && evidence.value[counter] == 1, "{evidence:?}");
    }
}
