//! The links of nodes with agents. The receiving node's firewall drops a peer's packets, and proxies carry the clients' traffic.
//!
//! An *agent* is a growler process on a node's host, which injects the node's faults. A *filter* is the firewall rules that it
//! sets.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Instant;

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_checker::collections::collect_tree::CollectTree;
use growler_nemesis::agent::plans::split_links;
use growler_nemesis::agent::protocol::{Effect, Filter, Loss, PeerRule};
use growler_nemesis::cluster::{ClusterError, Flaw, Impairment, Impairments, Network};
use growler_nemesis::network::proxy::ProxyNetwork;
use growler_plan::{CLIENTS, Grudge, NodeName};
use growler_results::text::redaction::known::masked_output;

use super::Agents;

/// The firewall never blocks this port, even if no agent came through it, since it may lead to a jump host.
const SSH_PORT: u16 = 22;

/// The packet loss that one node's firewall applies, by sending peer.
type Losses = BTreeMap<NodeName, Loss>;

/// The faults on the links between nodes.
#[derive(Debug, Clone, Default)]
pub(super) struct Links {
    cuts: Grudge,
    impairments: Impairments,
}

impl Links {
    fn is_whole(&self) -> bool {
        self.cuts.is_empty() && self.impairments.is_empty()
    }

    fn losses(&self, node: &str) -> Losses {
        let impaired = self.impairments.iter().filter(|((_, to), _)| to == node);
        let mut losses: Losses =
            impaired.map(|((from, _), how)| (from.clone(), Loss::Random(how.loss))).collect_tree();

        losses.extend(self.cuts.get(node).into_iter().flatten().map(|from| (from.clone(), Loss::Total)));
        losses
    }
}

impl Agents {
    /// The IP addresses from which peers see a node: those in the cluster file, or else those that its agent reports. An address
    /// that a peer has too, such as that of `docker0`, is left out. Fails if none remains.
    pub(super) fn addresses(&self, name: &str) -> Result<BTreeSet<IpAddr>, String> {
        let node = self.nodes.get(name).ok_or("there is no such node")?;
        let mut addresses = match self.file.nodes[name].agent() {
            Some(keys) if !keys.addresses.is_empty() => keys.addresses.iter().copied().collect(),
            _ => node.remote.status().addresses,
        };

        for (_, peer) in self.nodes.iter().filter(|(peer, _)| *peer != name) {
            addresses = &addresses - &peer.remote.status().addresses;
        }
        if addresses.is_empty() {
            return Err(
                "it has no address that its peers lack; give each node its own host or network namespace, \
                        and set `ip` if addresses are translated"
                    .to_owned(),
            );
        }
        Ok(addresses)
    }

    fn filter(&self, losses: Losses) -> Result<Filter, String> {
        let mut rules = Vec::new();
        for (peer, loss) in losses {
            match self.addresses(&peer) {
                Ok(addresses) => rules.push(PeerRule { peer, addresses, loss }),
                // A peer that is not running, such as a spare, may have no address yet. It gets its rule when it starts.
                Err(_) if self.nodes.contains_key(&peer) && self.pid(&peer).is_none() => (),
                Err(why) => return Err(format!("{peer}: {why}")),
            }
        }

        let ports = self.nodes.values().filter_map(|node| node.remote.status().ssh_port);
        Ok(Filter { rules, spared_ports: ports.chain([SSH_PORT]).collect() })
    }

    async fn change_links(&self, change: impl FnOnce(&mut Links)) -> Result<(), ClusterError> {
        let mut links = self.links.lock().await;
        let before = links.clone();
        change(&mut links);

        if before.is_whole() {
            self.traffic.lock().reset_sightings();
        }
        // Trace on all nodes, since one that drops nothing still sends.
        if !links.is_whole() {
            self.nodes.values().for_each(|node| node.remote.trace(true));
        }

        let changes = self.nodes.iter().map(|(name, node)| {
            let (old, new) = (before.losses(name), links.losses(name));
            let (is_changed, had_faults) = (old != new, !before.is_whole());
            async move {
                self.change_losses(name, old, new).await?;
                // A fault may end before the agents' next poll. An unchanged node only adds its ports, and must not delay the heal.
                let report = had_faults.then(|| node.remote.report_traffic());
                if let Some(report) = report.filter(|_| is_changed) {
                    report.await;
                }
                Ok::<_, String>(())
            }
        });
        let outcomes = join_all(changes).await;
        if links.is_whole() {
            self.nodes.values().for_each(|node| node.remote.trace(false));
        }

        for (node, outcome) in self.nodes.keys().zip(outcomes) {
            outcome.map_err(|why| self.error("set the links of", node, &why))?;
        }
        Ok(())
    }

    async fn change_losses(&self, node: &str, before: Losses, wanted: Losses) -> Result<(), String> {
        let remote = &self.nodes[node].remote;
        if wanted == before {
            return Ok(());
        }
        if wanted.keys().any(|peer| !before.contains_key(peer)) {
            return remote.filter(self.filter(wanted)?).await;
        }

        // If the lease has expired, it has ended the remaining faults too, and this heal must not bring them back.
        if !wanted.is_empty() && self.is_filtering(node) {
            let changed = remote.filter(self.filter(wanted)?).await;
            if self.is_filtering(node) {
                return changed;
            }
        }
        self.undo(node, Effect::Filtered).await
    }

    fn is_filtering(&self, node: &str) -> bool {
        let remote = &self.nodes[node].remote;
        remote.effects().contains(&Effect::Filtered) && !remote.has_expired(Effect::Filtered)
    }

    /// Sends the active filters again: a container may have come back with another address.
    pub(super) async fn refresh_links(&self) {
        let links = self.links.lock().await;
        for (name, node) in &self.nodes {
            if self.is_filtering(name)
                && let Ok(filter) = self.filter(links.losses(name))
                && let Err(why) = node.remote.filter(filter).await
            {
                tracing::warn!("cannot update the links of {name}: {}", masked_output(&why));
            }
        }
    }

    /// The client proxies, for a fault on `links` that only they can inject. Fails if `links` includes a link between nodes, or
    /// if the run has no proxies. `action` is the verb for the error.
    fn proxies_for(&self, action: &'static str, links: &Grudge) -> Result<&ProxyNetwork, ClusterError> {
        if !split_links(links).1.is_empty() {
            return Err(self.error(action, "links", "between nodes, agents can only drop packets"));
        }
        self.proxies.as_deref().ok_or_else(|| self.error(action, "links", "this run has no proxies"))
    }
}

fn is_only_loss(mut impairment: Impairment) -> bool {
    impairment.loss = 0.0;
    impairment == Impairment::default()
}

#[async_trait]
impl Network for Agents {
    async fn set_grudge(&self, grudge: &Grudge) -> Result<(), ClusterError> {
        let (of_clients, of_peers) = split_links(grudge);
        of_peers.keys().try_for_each(|node| self.node(node).map(drop))?;

        self.proxies_for("cut", &of_clients)?.set_grudge(&of_clients).await?;
        self.change_links(|links| links.cuts = of_peers).await
    }

    async fn set_delay(&self, on: &Grudge, delay_ms: u64) -> Result<(), ClusterError> {
        self.proxies_for("slow", on)?.set_delay(on, delay_ms).await
    }

    async fn set_flaw(&self, on: &Grudge, flaw: Option<Flaw>) -> Result<(), ClusterError> {
        self.proxies_for("spoil", on)?.set_flaw(on, flaw).await
    }

    async fn set_impairments(&self, all: &Impairments) -> Result<(), ClusterError> {
        for ((from, to), impairment) in all {
            if from == CLIENTS || to == CLIENTS || !is_only_loss(*impairment) {
                return Err(self.error(
                    "impair",
                    "links",
                    "agents support only `loss`, and only between nodes",
                ));
            }
            self.node(to)?;
        }
        self.change_links(|links| links.impairments.clone_from(all)).await
    }

    fn sees_packets(&self) -> bool {
        true
    }

    fn counters(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        let mut all = self.proxies.as_deref().map(Network::counters).unwrap_or_default();
        let mut traffic = self.traffic.lock();
        for (name, node) in &self.nodes {
            for report in node.remote.take_traffic() {
                traffic.add(name, report, Instant::now());
            }
        }

        all.extend(traffic.counters());
        all
    }
}
