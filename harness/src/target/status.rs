//! Reads the status of bundled nodes: `GET /growler/status`. It bypasses the proxies, so that it works during a partition.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use serde::Deserialize;

const DEADLINE: Duration = Duration::from_millis(500);

/// The fields of a node's status that the harness needs.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct NodeStatus {
    /// The node's own wall clock, nanoseconds since the epoch.
    pub(crate) wall_ns: i64,
    /// The replicas that it holds, in a leader store.
    #[serde(default)]
    pub(crate) partitions: Vec<ReplicaStatus>,
    /// In a quorum store, whether this node sees each node as `up` or `down`.
    #[serde(default)]
    pub(crate) members: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Deserialize)]
pub(crate) struct ReplicaStatus {
    /// The partition.
    pub(crate) id: String,
    /// `leader`, `follower`, …
    pub(crate) role: String,
    #[serde(default)]
    pub(crate) term: u64,
}

#[derive(Debug, Clone)]
pub(crate) struct Observer {
    http: reqwest::Client,
}

impl Observer {
    pub(crate) fn new() -> Result<Self, reqwest::Error> {
        let http = reqwest::Client::builder()
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .retry(reqwest::retry::never())
            .pool_max_idle_per_host(0)
            .timeout(DEADLINE)
            .build()?;
        Ok(Self { http })
    }

    /// Fetches the status of the node that serves clients at the address `client_port`. Fails after 500 ms, without a retry.
    pub(crate) async fn ask(&self, client_port: SocketAddr) -> Result<NodeStatus, String> {
        let answer = self
            .http
            .get(format!("http://{client_port}/growler/status"))
            .send()
            .await
            .map_err(|e| format!("no response: {e}"))?;
        let body = answer.bytes().await.map_err(|e| format!("incomplete response: {e}"))?;
        serde_json::from_slice(&body).map_err(|e| format!("malformed response: {e}"))
    }
}
