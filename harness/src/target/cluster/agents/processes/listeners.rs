//! Checks whether a node with an agent listens: at its own endpoint, or else by the sockets that its agent sees.
//!
//! An *agent* is a growler process on a node's host, which injects the node's faults. `pid` is the cluster file's command that
//! prints the node's process IDs.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::time::Duration;

use futures_util::future::join_all;
use growler_clock::timeout;
use growler_nemesis::cluster::ProcessState;
use growler_plan::NodeName;
use growler_results::text::redaction::known::masked_output;
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::target::cluster::agents::{AgentNode, Agents};
use crate::target::cluster::node_state::Unhealthy;
use crate::target::cluster::port_probe::{Reply, probe};
use crate::target::endpoints::{find, resolve};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(50);

type Ports = BTreeSet<u16>;

impl Agents {
    pub(super) fn own_endpoint<'a>(&self, node: &'a AgentNode) -> Option<&'a str> {
        self.file.own_endpoint(&node.config.spec.name).map(|_| node.endpoint.as_str())
    }

    /// Whether the node's own endpoint responds to HTTP. A forwarded port or a gateway may outlive the node, so an accepted
    /// connection does not count, and neither do the statuses 502 to 504. False for a node without an endpoint of its own.
    pub(in crate::target::cluster::agents) fn responds(
        &self,
        node: &AgentNode,
    ) -> impl Future<Output = bool> + use<> {
        let reply = self.own_endpoint(node).map(probe);
        async {
            let Some(reply) = reply else { return false };
            reply.await == Reply::Response
        }
    }

    /// Succeeds if the node's endpoint refuses connections. If `pid` found nothing after `start`, only that shows that
    /// nothing runs.
    pub(super) async fn confirm_absence(&self, node: &AgentNode) -> Result<(), String> {
        const UNKNOWN: &str = "it may be running, but `pid` did not name it when it was started";

        let address = resolve(self.own_endpoint(node).ok_or(UNKNOWN)?).await.map_err(|e| format!("{e:#}"))?;
        match timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Err(e)) if e.kind() == ErrorKind::ConnectionRefused => Ok(()),
            _ => Err(UNKNOWN.to_owned()),
        }
    }

    /// Waits until the node listens. False if it dies first.
    pub(super) async fn await_listener(&self, node: &AgentNode) -> bool {
        while node.remote.state() != ProcessState::Dead {
            let listens = match self.own_endpoint(node) {
                Some(url) => find(url).await.is_ok(),
                None => self.check_health(&node.config.spec.name).await.is_ok(),
            };
            if listens {
                return true;
            }
            sleep(POLL).await;
        }
        false
    }

    pub(in crate::target::cluster) async fn note_listeners(&self) {
        let all = join_all(self.nodes.values().map(|node| node.remote.sockets())).await;
        for (node, sockets) in self.nodes.values().zip(all) {
            node.record.lock().ports.extend(sockets.into_iter().flat_map(|sockets| sockets.ports));
        }
    }

    /// Checks through its agent that the node's process runs and listens on `listen-port`. For a node without that or an endpoint
    /// of its own, it checks the needed ports from before the first fault. The error is `Unknown` if the agent cannot list the
    /// sockets.
    pub(in crate::target::cluster) async fn check_health(&self, name: &str) -> Result<(), Unhealthy> {
        let node = &self.nodes[name];
        let sockets = node.remote.sockets().await;
        if node.remote.is_connected()
            && (node.remote.status().is_down || node.remote.state() != ProcessState::Running)
        {
            return Err(Unhealthy::Failed("its process is not running".to_owned()));
        }

        let now = sockets.map_err(|why| Unhealthy::Unknown(masked_output(&why)))?.ports;
        let missing = match self.file.nodes[name].agent().and_then(|keys| keys.listen_port) {
            Some(port) => (!now.contains(&port)).then(|| format!("port {port}")),
            None if self.own_endpoint(node).is_some() => None,
            None => {
                let all: Vec<_> = self.nodes.values().map(|node| node.record.lock().ports.clone()).collect();
                missing_port(&now, &node.record.lock().ports, &all)
            }
        };
        missing
            .map_or(Ok(()), |port| Err(Unhealthy::Failed(format!("its process does not listen on {port}"))))
    }

    /// The nodes other than `target` that have no endpoint of their own, and that their agents do not confirm to be running and
    /// listening.
    pub(super) async fn unhealthy_without_endpoint(&self, target: &str) -> Vec<&NodeName> {
        let others =
            self.nodes.keys().filter(|name| *name != target && self.file.own_endpoint(name).is_none());
        let others: Vec<_> = others.collect();
        let checks = join_all(others.iter().map(|name| self.check_health(name))).await;
        others.into_iter().zip(checks).filter_map(|(name, check)| check.is_err().then_some(name)).collect()
    }
}

/// Names a required port on which a node no longer listens. `before` holds its ports before the first fault, and `all`
/// those of every node.
///
/// A port may be random, or open only on a leader. So a node needs the ports that all nodes had, at least one of its own, and as
/// many as the node with the fewest. For example, if the nodes had {80, 81} and {80}, the first may close 81, but not 80.
fn missing_port(now: &Ports, before: &Ports, all: &[Ports]) -> Option<String> {
    let listening = || all.iter().filter(|ports| !ports.is_empty());
    let fewest = listening().map(Ports::len).min().unwrap_or(0);
    let mut lost = before.difference(now);

    let missing = if now.len() < fewest || now.is_disjoint(before) {
        lost.next()
    } else {
        lost.find(|port| listening().all(|ports| ports.contains(port)))
    };
    missing.map(|port| format!("port {port}")).or_else(|| now.is_empty().then(|| "any port".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ports(text: &str) -> Ports {
        text.split_whitespace().map(|port| port.parse().unwrap()).collect()
    }

    #[test]
    fn a_node_must_listen_as_before_except_on_random_and_leaders_ports() {
        let cases = [
            ("unchanged", "80 81", "80 81", "80 81", None),
            ("only the peer port", "80 81", "80 81", "81", Some("port 80")),
            ("another port instead", "80 81", "80 81", "81 99", Some("port 80")),
            ("a random port", "80 40001", "80 40002", "80 40003", None),
            ("a former leader", "80 2888", "80", "80", None),
            ("nodes on one host", "80 81", "90 91", "81", Some("port 80")),
            ("moved", "80", "90", "99", Some("port 80")),
            ("a spare beside it", "80 81", "", "81", Some("port 80")),
            ("starting", "", "", "", Some("any port")),
            ("started", "", "", "80", None),
        ];

        for (case, before, of_peer, now, expected) in cases {
            let missing = missing_port(&ports(now), &ports(before), &[ports(before), ports(of_peer)]);
            assert_eq!(missing.as_deref(), expected, "{case}");
        }
    }
}
