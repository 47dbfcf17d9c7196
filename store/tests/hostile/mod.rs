//! A cluster in this process, and strangers who send it what no client and no peer would.
//!
//! Every request begins as a good one and is then changed in a few places ([`mutation`]). Half of them go to the ports
//! for clients ([`clients`]), half to those for peers ([`peers`]). Afterwards every node must still run and serve, and
//! nothing may have panicked on the way. A node that aborts takes this process along, which is as plain an answer.

#![allow(clippy::unwrap_used, reason = "whatever cannot go on here has found something")]

mod clients;
mod mutation;
mod peers;
#[path = "../../../tools/support/test-modules/ports.rs"]
mod ports;

use std::collections::BTreeMap;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use growler_store::node::{NodeConfig, NodeError, Style, run};
use growler_store::peer::Secret;
use growler_store::world::Rng;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Longer than anything should take on any machine.
const LONG: Duration = Duration::from_secs(120);
/// So many send at a time to each sort of port.
const AT_A_TIME: usize = 32;

static PANICS: AtomicUsize = AtomicUsize::new(0);

/// The nodes of one style, and what is needed to reach them.
struct Cluster {
    names: Vec<String>,
    clients: Vec<SocketAddr>,
    peers: BTreeMap<String, SocketAddr>,
    secret: Secret,
    stop: CancellationToken,
    nodes: JoinSet<Result<(), NodeError>>,
    _folder: tempfile::TempDir,
}

/// Sends so many changed requests to the clients' ports of a store, and as many to the peers', and panics if a node is
/// lost by it.
pub(crate) async fn storm(style: Style, requests: usize, seed: u64) {
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        PANICS.fetch_add(1, Ordering::Relaxed);
        hook(panic);
    }));
    let mut cluster = Cluster::start(style);
    cluster.serves("before").await;
    let rng = Rng::new(seed, style.name());
    let mut senders = JoinSet::new();
    for sender in 0..AT_A_TIME {
        let share = requests / AT_A_TIME + usize::from(sender < requests % AT_A_TIME);
        let stream = |sort: &str| rng.stream(&format!("{sort} {sender}"));
        senders.spawn(clients::send(cluster.clients.clone(), stream("client"), share));
        senders.spawn(peers::send(style, cluster.way_in(sender), stream("peer"), share));
    }
    while let Some(sent) = senders.join_next().await {
        sent.unwrap();
    }
    assert!(cluster.nodes.try_join_next().is_none(), "a node has ended");
    cluster.serves("after").await;
    cluster.stop.cancel();
    while let Some(ended) = cluster.nodes.join_next().await {
        ended.unwrap().unwrap();
    }
    assert_eq!(PANICS.load(Ordering::Relaxed), 0, "something panicked, see above");
}

impl Cluster {
    fn start(style: Style) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let names: Vec<String> = (1..=3).map(|n| format!("n{n}")).collect();
        let clients: Vec<_> = names.iter().map(|_| ports::reserve_address()).collect();
        let peers: BTreeMap<_, _> =
            names.iter().map(|name| (name.clone(), ports::reserve_address())).collect();
        let (secret, stop, mut nodes) = (Secret::random(), CancellationToken::new(), JoinSet::new());
        for (name, client) in names.iter().zip(&clients) {
            let config = NodeConfig {
                name: name.clone(),
                style,
                data_dir: folder.path().join(name),
                client_listen: *client,
                peer_listen: peers[name],
                peers: peers.iter().filter(|(peer, _)| *peer != name).map(|(n, a)| (n.clone(), *a)).collect(),
                addresses: BTreeMap::new(),
                place: Default::default(),
                secret: secret.clone(),
                settings: BTreeMap::new(),
                clock_page: None,
                volatile_disk: false,
                bugs: Vec::new(),
                seed: 1,
            };
            nodes.spawn(run(config, stop.clone().cancelled_owned()));
        }
        Self { names, clients, peers, secret, stop, nodes, _folder: folder }
    }

    /// What one of those who send to the peers' ports knows.
    fn way_in(&self, sender: usize) -> peers::WayIn {
        let node = self.names[sender % self.names.len()].clone();
        peers::WayIn {
            address: self.peers[&node],
            cluster: self.names.join(","),
            from: self.names[(sender + 1) % self.names.len()].clone(),
            secret: self.secret.clone(),
            node,
        }
    }

    /// Every node takes a write to a new table, and every node shows it.
    async fn serves(&self, table: &str) {
        let named = |name: &str, kind: &str, value: &str| json!({"AttributeName": name, kind: value});
        let schema = json!({
            "TableName": table,
            "AttributeDefinitions": [named("k", "AttributeType", "S")],
            "KeySchema": [named("k", "KeyType", "HASH")],
            "BillingMode": "PAY_PER_REQUEST",
        });
        eventually("a table to be made", async || {
            clients::ask(self.clients[0], "CreateTable", &schema).await;
            let described =
                clients::ask(self.clients[0], "DescribeTable", &json!({"TableName": table})).await;
            (described?["Table"]["TableStatus"] == "ACTIVE").then_some(())
        })
        .await;
        for (name, writer) in self.names.iter().zip(&self.clients) {
            let item = json!({"k": {"S": name}});
            let put = json!({"TableName": table, "Item": item});
            let what = format!("{name} to take a write {table}");
            eventually(&what, async || clients::ask(*writer, "PutItem", &put).await).await;
            for reader in &self.clients {
                let get = json!({"TableName": table, "Key": item, "ConsistentRead": true});
                let what = format!("the write of {name} to show {table}");
                eventually(&what, async || {
                    let answer: Value = clients::ask(*reader, "GetItem", &get).await?;
                    (answer["Item"] == item).then_some(())
                })
                .await;
            }
        }
    }
}

/// Tries until there is an answer.
async fn eventually<T, F: Future<Output = Option<T>>>(what: &str, mut attempt: impl FnMut() -> F) -> T {
    let deadline = Instant::now() + LONG;
    loop {
        if let Some(value) = attempt().await {
            return value;
        }
        assert!(Instant::now() < deadline, "waited too long for {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
