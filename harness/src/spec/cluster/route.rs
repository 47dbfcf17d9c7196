//! How clients reach a cluster: the top-level keys `endpoint` and `leader-only`.
//!
//! With one `endpoint`, clients have as many links to it as there are nodes. The history names an operation's link,
//! since its node is unknown, and a proxy's fault on a node's client link hits a fraction of the connections. `cart`
//! must read each replica, and is rejected.
//!
//! A file that gives all nodes the same `endpoint` gets the same final reads and health checks. But its operations keep
//! their nodes' names, `--min-availability` and `convergence` count by those, and the endpoint shows the state of a
//! node without `status` or an agent.
//!
//! A *backend* is a node with `clients = false`, such as a store behind a gateway. It gets faults and health probes, but no
//! requests.
//!
//! A node that commands kill or pause also needs `status` or its own `endpoint`. With `leader-only`, `api` and
//! `api-concurrent` need `--faults none`.
//!
//! To follow a client's route, read this module, `route/leader.rs`, `load/routing.rs`, `load/followers.rs`;
//! `cluster/health.rs` probes each node.

use std::net::SocketAddr;

use anyhow::ensure;
use growler_nemesis::network::switch::SwitchNetwork;
use growler_workloads::descriptor::{Descriptor, TableKind};
use itertools::Itertools;
use serde::Deserialize;

use super::template_context::{Examples, Members, names_node};
use super::{CLIENT, ClusterFile, Lifecycle, Member, Node, Text, Variables, Written};
use crate::mechanism::Mechanism;

/// The value of `leader-only`: whether only the leader serves all requests, or only writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "toml::Value")]
pub(crate) enum LeaderOnly {
    Requests,
    Writes,
}

impl TryFrom<toml::Value> for LeaderOnly {
    type Error = &'static str;

    fn try_from(value: toml::Value) -> Result<Self, Self::Error> {
        match value.as_str() {
            Some("requests") => Ok(Self::Requests),
            Some("writes") => Ok(Self::Writes),
            _ => Err(
                "`leader-only` is \"writes\" if followers serve reads, and \"requests\" if they serve nothing",
            ),
        }
    }
}

/// One endpoint for the whole cluster, such as a load balancer. Its responses say nothing about any one node.
#[derive(Debug, Clone)]
pub(crate) struct SharedEndpoint {
    pub(crate) template: String,
    /// True if the file has a top-level `endpoint`, and false if it merely gives all nodes the same one.
    pub(crate) is_declared: bool,
    /// Whether the file says that it sends every request to the leader.
    pub(crate) leads_to_leader: bool,
}

/// Whether this workload checks error responses too, as `api` does, so that it would report a follower's rejection as wrong.
pub(crate) fn judges_errors(workload: &Descriptor) -> bool {
    matches!(workload.tables(), Some(TableKind::Generated { .. }))
}

impl Written {
    /// Validates and returns the top-level `endpoint`, if there is one. It must render with the example `variables`, and
    /// use none that depends on the node.
    pub(super) fn shared_endpoint(
        &self,
        text: &Text<'_>,
        variables: &Variables,
    ) -> anyhow::Result<Option<SharedEndpoint>> {
        let Some(endpoint) = &self.endpoint else { return Ok(None) };
        ensure!(
            !names_node(endpoint.get_ref()),
            "{}: the cluster's `endpoint` cannot use a node's variables: such an endpoint belongs under [node]",
            text.at(endpoint)
        );

        let template = text.template("endpoint", Some(endpoint.clone()), variables)?;
        let leads_to_leader = self.leader_only == Some(LeaderOnly::Requests);
        Ok(template.map(|template| SharedEndpoint { template, is_declared: true, leads_to_leader }))
    }
}

impl ClusterFile {
    /// Sets `shared_endpoint` if the file declares one or all nodes have the same endpoint. A node whose endpoint is the shared
    /// one then gets its client port instead, if growler runs it and it has that port. With a shared endpoint, `leader-only` is
    /// cleared if that endpoint leads to the leader, and is an error otherwise.
    pub(super) fn settle_endpoints(&mut self) -> anyhow::Result<()> {
        self.shared_endpoint = self.shared_endpoint.take().or_else(|| self.common_endpoint());
        let Some(SharedEndpoint { template, leads_to_leader, .. }) = self.shared_endpoint.clone() else {
            ensure!(
                self.entry().is_some(),
                "clients need a node without `clients = false`, or a top-level `endpoint`"
            );
            return Ok(());
        };
        if leads_to_leader {
            // The endpoint itself follows the leader, so the clients need not.
            self.leader_only = None;
        }
        ensure!(
            self.leader_only.is_none(),
            "`leader-only` needs an endpoint for each node, unless it is \"requests\" and the top-level `endpoint` leads to the leader"
        );

        let examples = self.distinct_variables();
        for (node, variables) in self.nodes.values_mut().zip(examples) {
            if variables.fill(&node.endpoint).ok() != variables.fill(&template).ok() {
                continue;
            }

            let is_ours = self.compose.is_some() || matches!(node.lifecycle, Lifecycle::Process(_));
            let has_port = is_ours && node.ports.contains_key(CLIENT);
            // The port's protocol is unknown, so `tcp://` makes probes only connect to it.
            node.endpoint =
                if has_port { format!("tcp://{{{{ address.{CLIENT} }}}}") } else { template.clone() };
        }
        Ok(())
    }

    fn common_endpoint(&self) -> Option<SharedEndpoint> {
        let mut urls = Vec::new();
        for (node, variables) in self.nodes.values().zip(self.distinct_variables()) {
            if node.takes_requests {
                urls.push(variables.fill(&node.endpoint).ok()?);
            }
        }

        let template = self.entry()?.1.endpoint.clone();
        (urls.len() > 1 && urls.iter().all_equal()).then_some(SharedEndpoint {
            template,
            is_declared: false,
            leads_to_leader: false,
        })
    }

    /// The first node that takes requests from the start.
    fn entry(&self) -> Option<(&String, &Node)> {
        self.nodes.iter().find(|(_, node)| node.takes_requests && !node.is_spare)
    }

    /// The nodes that clients avoid. Empty with a shared endpoint, since clients then address no node.
    pub(crate) fn backends(&self) -> Vec<String> {
        let backends =
            self.nodes.iter().filter(|(_, node)| !node.takes_requests && self.shared_endpoint.is_none());
        backends.map(|(name, _)| name.clone()).collect()
    }

    /// The node whose variables fill in the `client_endpoint` of `node`. Every node has a link for clients. That of a backend is
    /// not used, and leads to a node that speaks their protocol.
    pub(crate) fn link_target<'a>(&'a self, node: &'a str) -> &'a str {
        self.entry().filter(|_| !self.nodes[node].takes_requests).map_or(node, |(name, _)| name)
    }

    /// Example variables in which two nodes differ wherever their real variables will, so that endpoints can be compared.
    fn distinct_variables(&self) -> Vec<Variables> {
        let mut members = Vec::new();
        for ((name, node), index) in self.nodes.iter().zip(1..) {
            let has_own_network = self.uses(Mechanism::Namespaces) || self.compose.is_some();
            let ip = if has_own_network { SwitchNetwork::address(index) } else { node.ip() };
            let address = SocketAddr::from((ip, index as u16));
            members.push(Member::new(
                name,
                index,
                ip,
                node.ports.keys().map(|port| (port.clone(), address)).collect(),
            ));
        }

        let members: Members = members.into_iter().collect();
        let mut examples = Vec::new();
        for (index, name) in self.nodes.keys().enumerate() {
            let paths = [name, name, "shared", "growler"].map(str::to_owned);
            examples.push(Variables::of(members.clone(), index, paths, &self.vars));
        }
        examples
    }

    /// Rejects a workload that cannot work over this route: `cart` behind a top-level `endpoint`, or one that checks error
    /// responses, with `leader-only` and faults.
    pub(crate) fn check_route(&self, workload: &Descriptor, has_faults: bool) -> anyhow::Result<()> {
        let name = workload.name;
        let is_shared = self.shared_endpoint.as_ref().is_some_and(|shared| shared.is_declared);
        ensure!(
            !(is_shared && workload.model == "cart" && workload.tables().is_some()),
            "the {name} workload reads each replica, which it cannot through the cluster's `endpoint`"
        );

        ensure!(
            !(judges_errors(workload) && has_faults && self.leader_only.is_some()),
            "the {name} workload would take a deposed leader's rejection for a wrong response; \
             with `leader-only`, use --faults none"
        );
        Ok(())
    }

    /// Whether several nodes are behind a top-level `endpoint` that does not lead to the leader, so that the final reads cannot
    /// choose a replica.
    pub(crate) fn hides_replicas(&self) -> bool {
        self.nodes.len() > 1
            && self
                .shared_endpoint
                .as_ref()
                .is_some_and(|shared| shared.is_declared && !shared.leads_to_leader)
    }

    /// Whether it has `leader-only`, a top-level `endpoint` or backends.
    pub(crate) fn declares_route(&self) -> bool {
        self.leader_only.is_some()
            || !self.backends().is_empty()
            || self.shared_endpoint.as_ref().is_some_and(|shared| shared.is_declared)
    }

    /// The template of the endpoint that leads to this node alone, if it has one. Only such an endpoint shows the node's state.
    pub(crate) fn own_endpoint(&self, node: &str) -> Option<&str> {
        let node = self.nodes.get(node).filter(|node| node.takes_requests || self.compose.is_none())?;
        let endpoint = &node.endpoint;
        self.shared_endpoint.as_ref().is_none_or(|shared| shared.template != *endpoint).then_some(endpoint)
    }

    /// The template of the endpoint that the file gives to each node as its own, if that is the same for all.
    pub(crate) fn repeated_endpoint(&self) -> Option<&str> {
        self.shared_endpoint
            .as_ref()
            .filter(|shared| !shared.is_declared)
            .map(|shared| shared.template.as_str())
    }

    /// The template of the endpoint that this node's clients use: the shared one, if there is one.
    pub(crate) fn client_endpoint(&self, node: &str) -> &str {
        self.shared_endpoint
            .as_ref()
            .map_or(&self.nodes[self.link_target(node)].endpoint, |shared| &shared.template)
    }

    /// The URLs that clients use: the shared endpoint, or else one for each node. Ports that are not chosen yet get example
    /// addresses, and with `compose` the host is 127.0.0.1.
    pub(crate) fn client_urls(&self) -> Vec<String> {
        let count = if self.shared_endpoint.is_some() { 1 } else { self.nodes.len() };
        self.example_urls(
            self.nodes.keys().take(count).map(|node| (self.link_target(node), self.client_endpoint(node))),
        )
    }

    /// All URLs that growler connects to: `client_urls` and, behind a shared endpoint or with backends, the nodes' own, which
    /// only probes use.
    pub(crate) fn urls(&self) -> Vec<String> {
        let mut urls = self.client_urls();
        if self.shared_endpoint.is_some() || !self.backends().is_empty() {
            let own = self.nodes.keys().filter_map(|node| Some((node.as_str(), self.own_endpoint(node)?)));
            urls.extend(self.example_urls(own));
        }
        urls
    }

    /// Renders the `endpoints`, each a node and a template.
    fn example_urls<'a>(&self, endpoints: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<String> {
        let examples =
            Examples::new(self.nodes.iter().map(|(name, node)| (name.clone(), node.ip())), &self.vars);
        let names: Vec<&str> = self.nodes.keys().map(String::as_str).collect();
        let url = |(node, template): (&str, &str)| {
            let variables = examples.of(names.binary_search(&node).ok()?, &self.nodes[node].ports);
            variables.fill(template).ok().map(|url| self.as_local(url))
        };
        endpoints.filter_map(url).collect()
    }
}
