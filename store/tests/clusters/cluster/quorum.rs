//! What tests of the quorum style ask of a cluster.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use growler_store::api::Service;
use growler_store::api::backend::{Ask, Backend, BackendError, Consistency, Extension};
use growler_store::bugs::Bugs;
use growler_store::mutation::Action;
use growler_store::quorum::member::QuorumMember;
use growler_store::quorum::options::{Options, Quorum, Resolve};
use growler_store::quorum::replica::{Limits, States};
use growler_store::quorum::version::State;
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Full};
use serde_json::Value;

use super::{Cluster, item, primary, value_of};

pub(crate) type QuorumCluster = Cluster<QuorumMember>;

/// The defaults, at a pace for tests, with nothing in the background that a test did not ask for.
pub(crate) fn bare() -> Options {
    let ms = Duration::from_millis;
    Options {
        n: 3,
        r: 1,
        w: 2,
        quorum: Quorum::Sloppy,
        resolve: Resolve::Siblings,
        hints: false,
        read_repair: false,
        anti_entropy: false,
        partitions: 16,
        hint_expiry: Duration::from_secs(600),
        request_timeout: ms(3000),
        anti_entropy_every: ms(100),
        gossip_every: ms(50),
        suspect_for: ms(800),
        tombstones_every: ms(200),
        replace_after: Duration::from_secs(600),
    }
}

impl Cluster<QuorumMember> {
    /// Starts nodes and creates the table `things`.
    pub(crate) async fn start(nodes: usize, options: Options) -> Self {
        Self::with_bugs(nodes, options, Bugs::NONE).await
    }

    pub(crate) async fn with_bugs(nodes: usize, options: Options, bugs: Bugs) -> Self {
        let cluster = Self::of(nodes, options, bugs).await;
        cluster.all_up().await;
        let votes = |name: &String| !cluster.member(name).replica().abstains();
        cluster
            .eventually("all founders to vote", async || cluster.names.iter().all(votes).then_some(()))
            .await;
        cluster
    }

    /// What a node answers a client: the status, and the body as JSON.
    pub(crate) async fn ask(&self, node: &str, operation: &str, body: Value) -> (StatusCode, Value) {
        let clock = Arc::new(self.simulation.time.clone());
        let service = Service::new(self.running[node].backend.clone(), Arc::new(|| Value::Null), clock, 1);
        let request = Request::post("/")
            .header("x-amz-target", format!("DynamoDB_20120810.{operation}"))
            .header("content-type", "application/json")
            .header("authorization", "AWS4-HMAC-SHA256 Credential=x, SignedHeaders=host, Signature=x")
            .header("date", "x")
            .body(Full::<Bytes>::from(body.to_string()));
        let answer = service.respond(request.unwrap()).await;
        let status = answer.status();
        let body = answer.into_body().collect().await.unwrap().to_bytes();
        (status, serde_json::from_slice(&body).unwrap())
    }

    /// Waits until `observer` believes a node to be up or down.
    pub(crate) async fn believes(&self, observer: &str, node: &str, is_up: bool) {
        let what = format!("{observer} to believe that {node} is up: {is_up}");
        self.eventually(&what, async || {
            (self.member(observer).membership().is_up(node) == is_up).then_some(())
        })
        .await;
    }

    pub(crate) async fn all_up(&self) {
        for observer in self.running.keys() {
            for node in self.running.keys() {
                self.believes(observer, node, true).await;
            }
        }
    }

    pub(crate) fn owners(&self, key: &str) -> Vec<String> {
        let some = self.running.values().next().unwrap();
        some.member.owners_of(&primary(key))
    }

    /// A key whose owners are these, in any order.
    pub(crate) fn key_owned_by(&self, owners: &[&str]) -> String {
        let found = (0..10_000).map(|n| format!("key{n}")).find(|key| {
            let mut found = self.owners(key);
            found.sort();
            found == owners
        });
        found.unwrap_or_else(|| panic!("no key belongs to {owners:?}"))
    }

    /// All that a node has of `things`, tombstones too.
    pub(crate) fn rows(&self, node: &str) -> States {
        let replica = self.member(node).replica();
        let Some(id) = replica.tables(|tables| tables.live("things").map(|entry| entry.id)) else {
            return States::new();
        };
        let limits = Limits { forward: true, rows: usize::MAX, bytes: usize::MAX };
        replica.page(id, &(Bound::Unbounded, Bound::Unbounded), limits).unwrap().0
    }

    /// What a node's row has of a key.
    pub(crate) fn row(&self, node: &str, key: &str) -> State {
        let key = primary(key).storage_key();
        self.rows(node).into_iter().find(|(at, _)| *at == key).map(|(_, state)| state).unwrap_or_default()
    }

    /// Waits until all owners have one state of a key, and returns it.
    pub(crate) async fn agreed(&self, key: &str) -> State {
        let owners = self.owners(key);
        self.eventually(&format!("the owners of {key} to agree"), async || {
            let rows: Vec<State> = owners.iter().map(|node| self.row(node, key)).collect();
            rows.iter().all(|row| *row == rows[0]).then(|| rows[0].clone())
        })
        .await
    }
}

pub(crate) async fn put_with(
    node: &dyn Backend,
    key: &str,
    value: u64,
    ask: &Ask,
) -> Result<Extension, BackendError> {
    write(node, key, Action::Put(item(key, value)), ask).await
}

pub(crate) async fn put(node: &dyn Backend, key: &str, value: u64) -> Result<Extension, BackendError> {
    put_with(node, key, value, &Ask::default()).await
}

pub(crate) async fn delete(node: &dyn Backend, key: &str) -> Result<Extension, BackendError> {
    write(node, key, Action::Delete, &Ask::default()).await
}

pub(crate) async fn write(
    node: &dyn Backend,
    key: &str,
    action: Action,
    ask: &Ask,
) -> Result<Extension, BackendError> {
    let written = super::write(node, key, action, ask).await?;
    written.reply.unwrap();
    Ok(*written.extension.unwrap())
}

pub(crate) async fn get_with(
    node: &dyn Backend,
    key: &str,
    consistency: Consistency,
    ask: &Ask,
) -> Result<(Option<u64>, Extension), BackendError> {
    let got = node.get("things", &primary(key), consistency, ask).await?;
    Ok((value_of(got.item.as_ref()), *got.extension.unwrap()))
}

/// A strong read's value.
pub(crate) async fn get(node: &dyn Backend, key: &str) -> Result<Option<u64>, BackendError> {
    get_with(node, key, Consistency::Strong, &Ask::default()).await.map(|(value, _)| value)
}
