//! Nodes with `agent`: their keys, and what a file with such nodes may contain.
//!
//! An *agent* is a growler process on a node's host, which injects the node's faults. `lease` is how long those faults outlast a
//! silent connection to the agent.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;
use std::time::Duration;

use anyhow::{Context, bail, ensure};

use super::{ClusterFile, Lifecycle, Node};

const DEFAULT_LEASE: Duration = Duration::from_secs(5);
/// The valid values of `lease`. A lease must span several heartbeats.
const LEASES: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(600);

/// The settings of a node with an agent. All commands are templates. `command` starts the agent and runs on growler's machine,
/// and the others run on the node's host.
#[derive(Debug, Clone)]
pub(crate) struct AgentKeys {
    pub(crate) command: String,
    pub(crate) pid: String,
    pub(crate) cgroup: Option<String>,
    pub(crate) start: String,
    pub(crate) kill: Option<String>,
    pub(crate) shutdown: Option<String>,
    pub(crate) logs: Option<String>,
    /// The node's own port, if its endpoint is a gateway.
    pub(crate) listen_port: Option<u16>,
    /// From `ip`. If there are none, the agent finds them.
    pub(crate) addresses: Vec<IpAddr>,
}

impl Node {
    pub(crate) fn agent(&self) -> Option<&AgentKeys> {
        match &self.lifecycle {
            Lifecycle::Agent(keys) => Some(keys),
            _ => None,
        }
    }

    /// The value of the template variable `ip` outside growler's own namespaces: the first IPv4 address of the node's `ip`
    /// setting, or else 127.0.0.1.
    pub(crate) fn ip(&self) -> Ipv4Addr {
        let mut addresses = self.agent().into_iter().flat_map(|keys| &keys.addresses);
        match addresses.find(|address| address.is_ipv4()) {
            Some(IpAddr::V4(address)) => *address,
            _ => Ipv4Addr::LOCALHOST,
        }
    }
}

impl ClusterFile {
    /// Whether its nodes have agents. Either all have one, or none.
    pub(crate) fn has_agents(&self) -> bool {
        have_agents(&self.nodes)
    }
}

pub(super) fn have_agents(nodes: &BTreeMap<String, Node>) -> bool {
    nodes.values().any(|node| node.agent().is_some())
}

/// Parses a node's rendered `ip` setting: IP addresses separated by whitespace. Rejects loopback and unspecified ones.
pub(super) fn parse_addresses(text: &str) -> anyhow::Result<Vec<IpAddr>> {
    let mut addresses = Vec::new();
    for word in text.split_whitespace() {
        let address: IpAddr = word.parse().ok().with_context(|| format!("`{word}` is not an IP address"))?;
        ensure!(!address.is_loopback() && !address.is_unspecified(), "peers cannot see a node as {address}");
        addresses.push(address);
    }
    Ok(addresses)
}

/// Checks that all nodes or none have an agent, that no `ip` is repeated, and that `lease` is valid. Returns `lease` or its
/// default.
pub(super) fn check(nodes: &BTreeMap<String, Node>, lease: Option<Duration>) -> anyhow::Result<Duration> {
    if !have_agents(nodes) {
        ensure!(lease.is_none(), "`lease` needs nodes with `agent`");
        return Ok(DEFAULT_LEASE);
    }

    let mut taken = BTreeSet::new();
    for (name, node) in nodes {
        let Some(keys) = node.agent() else { bail!("the node {name} has no `agent`, but another has one") };
        for address in &keys.addresses {
            ensure!(taken.insert(address), "the `ip` {address} is given twice");
        }
    }

    let lease = lease.unwrap_or(DEFAULT_LEASE);
    ensure!(LEASES.contains(&lease), "`lease` must be from {:?} to {:?}", LEASES.start(), LEASES.end());
    Ok(lease)
}
