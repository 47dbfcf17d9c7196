//! What tests of the leader style ask of a cluster.

use growler_store::api::backend::{Ask, Backend, BackendError, Consistency};
use growler_store::bugs::Bugs;
use growler_store::leader::member::LeaderMember;
use growler_store::leader::options::{Options, Reads};
use growler_store::leader::protocol::group::{GroupStatus, Role};
use growler_store::leader::protocol::wire::partition_name;
use growler_store::mutation::Action;
use growler_store::node::{SettingError, parse_leader};

use super::{Cluster, item, primary, value_of};

pub(crate) type LeaderCluster = Cluster<LeaderMember>;

/// The settings' defaults.
pub(crate) fn defaults() -> Options {
    configured(&[]).unwrap()
}

/// These settings, and the defaults of the others.
pub(crate) fn configured(settings: &[(&str, &str)]) -> Result<Options, SettingError> {
    parse_leader(&settings.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect())
}

pub(crate) fn by_lease() -> Options {
    Options { reads: Reads::Lease, ..defaults() }
}

impl Cluster<LeaderMember> {
    /// Starts three nodes and creates the table `things`.
    pub(crate) async fn start(options: Options) -> Self {
        Self::with_bugs(options, Bugs::NONE).await
    }

    pub(crate) async fn with_bugs(options: Options, bugs: Bugs) -> Self {
        Self::of(3, options, bugs).await
    }

    /// Starts a node that has no others.
    pub(crate) async fn alone(options: Options) -> Self {
        Self::of(1, options, Bugs::NONE).await
    }

    pub(crate) fn group(&self, node: &str, group: u32) -> GroupStatus {
        self.member(node).replicas()[group as usize].status()
    }

    /// The node that leads a group, once a majority of the running ones says so.
    pub(crate) async fn leader(&self, group: u32) -> String {
        self.eventually("a leader", async || {
            let name = self.running.keys().find(|name| self.group(name, group).role == Role::Leader)?;
            let id = self.names.iter().position(|other| other == name)? as u64 + 1;
            let known = self.running.keys().filter(|name| self.group(name, group).leader == Some(id)).count();
            (known >= 2).then(|| name.clone())
        })
        .await
    }

    /// A key that lies in the partition of a group.
    pub(crate) async fn key_in(&self, group: u32) -> String {
        for key in (0..).map(|n| format!("key{n}")) {
            let (primary, ask) = (primary(&key), Ask::default());
            let got = self.node("n1").get("things", &primary, Consistency::Eventual, &ask).await;
            if got.unwrap().partition == partition_name(group) {
                return key;
            }
        }
        unreachable!("every partition has keys")
    }

    /// A strong read's value.
    pub(crate) async fn get_via(&self, node: &str, key: &str) -> Result<Option<u64>, BackendError> {
        get(self.node(node), key, Consistency::Strong).await
    }
}

/// Puts a value, and returns the one that it replaced.
pub(crate) async fn put(node: &dyn Backend, key: &str, value: u64) -> Result<Option<u64>, BackendError> {
    write(node, key, Action::Put(item(key, value))).await
}

pub(crate) async fn delete(node: &dyn Backend, key: &str) -> Result<Option<u64>, BackendError> {
    write(node, key, Action::Delete).await
}

async fn write(node: &dyn Backend, key: &str, action: Action) -> Result<Option<u64>, BackendError> {
    let written = super::write(node, key, action, &Ask::default()).await?;
    Ok(value_of(written.reply.unwrap().old.as_ref()))
}

pub(crate) async fn get(
    node: &dyn Backend,
    key: &str,
    consistency: Consistency,
) -> Result<Option<u64>, BackendError> {
    let got = node.get("things", &primary(key), consistency, &Ask::default()).await?;
    Ok(value_of(got.item.as_ref()))
}
