//! Clients that write and read while a cluster changes shape, and check every value that they see.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use growler_store::api::backend::{Backend, BackendError, Consistency};
use growler_store::member::Member;
use growler_store::world::{Clock, ManualClock};
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use crate::clusters::cluster::leader::{LeaderCluster, get, put};

const CLIENTS: u64 = 3;

/// What the clients found.
#[derive(Debug, Default)]
pub(super) struct Tally {
    pub(super) succeeded: u64,
    pub(super) failed: u64,
    /// Values that a key could not have had.
    pub(super) wrong: Vec<String>,
    /// Each key's last acknowledged value, and those of writes with an unknown outcome.
    keys: BTreeMap<String, (Option<u64>, BTreeSet<u64>)>,
}

impl Tally {
    fn saw(&mut self, key: &str, value: Option<u64>) {
        let (last, unknown) = self.keys.entry(key.to_owned()).or_default();
        if value != *last && !value.is_some_and(|value| unknown.remove(&value)) {
            self.wrong.push(format!("{key} is {value:?}, not {last:?}"));
        }
        *last = value;
    }
}

/// The nodes that the clients use; none ends them.
type Nodes = Arc<Mutex<Vec<Arc<dyn Backend>>>>;

pub(super) struct Load {
    nodes: Nodes,
    tally: Arc<Mutex<Tally>>,
    clients: Vec<JoinHandle<()>>,
}

impl Load {
    /// Each client pauses for `pause_ms` after a write and a read.
    pub(super) fn start(cluster: &LeaderCluster, pause_ms: u64) -> Self {
        let mut load = Self { nodes: Nodes::default(), tally: Arc::default(), clients: Vec::new() };
        load.follow(cluster);
        for id in 0..CLIENTS {
            let (time, pause) = (cluster.simulation.time.clone(), Duration::from_millis(pause_ms + id));
            load.clients.push(tokio::spawn(client(id, load.nodes.clone(), load.tally.clone(), time, pause)));
        }
        load
    }

    /// Sends requests to the nodes that run now.
    pub(super) fn follow(&self, cluster: &LeaderCluster) {
        let running = cluster.names.iter().filter(|name| cluster.is_running(name));
        *self.nodes.lock() = running.map(|name| cluster.member(name).backend()).collect();
    }

    /// Stops the clients, and reads every key once more.
    pub(super) async fn finish(self, cluster: &LeaderCluster) -> Tally {
        let nodes = std::mem::take(&mut *self.nodes.lock());
        for client in self.clients {
            client.await.unwrap();
        }
        let mut tally = std::mem::take(&mut *self.tally.lock());
        let keys: Vec<_> = tally.keys.keys().cloned().collect();
        assert!(!keys.is_empty(), "the clients did nothing");
        for (key, node) in keys.iter().zip(nodes.iter().cycle()) {
            let read = async || get(&**node, key, Consistency::Strong).await.ok();
            tally.saw(key, cluster.eventually("a final read", read).await);
        }
        tally
    }
}

/// Writes through one node and reads through the next. Every other key is written only once, so that its loss stays visible.
async fn client(id: u64, nodes: Nodes, tally: Arc<Mutex<Tally>>, time: ManualClock, pause: Duration) {
    let node = |turn: u64| {
        let nodes = nodes.lock();
        nodes.get((turn + id) as usize % nodes.len().max(1)).cloned()
    };
    for value in 0.. {
        let (Some(writer), Some(reader)) = (node(value), node(value + 1)) else { return };
        let key = format!("key{id}-{}", if value % 2 == 0 { value % 6 } else { value });
        let written = put(&*writer, &key, value).await;
        let read = get(&*reader, &key, Consistency::Strong).await;
        {
            let mut tally = tally.lock();
            let succeeded = u64::from(written.is_ok()) + u64::from(read.is_ok());
            (tally.succeeded, tally.failed) = (tally.succeeded + succeeded, tally.failed + 2 - succeeded);
            match written {
                Ok(old) => {
                    tally.saw(&key, old);
                    tally.keys.entry(key.clone()).or_default().0 = Some(value);
                }
                Err(BackendError::Unknown(_)) => {
                    tally.keys.entry(key.clone()).or_default().1.insert(value);
                }
                Err(_) => {}
            }
            if let Ok(found) = read {
                tally.saw(&key, found);
            }
        }
        time.sleep(pause).await;
    }
}
