//! Tells the nodes' own traffic from that of other programs on their hosts.
//!
//! The receiver's agent sees the ports of what it drops, but only the sender's knows whose the source port is. So both report,
//! and the driver joins their reports.
//!
//! The agents report four times a second and when a fault ends, and so may miss a socket that lives for one datagram.
//! A translation that changes source ports leaves no evidence.
//!
//! To follow the evidence of a partition, read this module, `network/cut_links.rs`, `trial/link_notes.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use growler_plan::NodeName;
use serde::{Deserialize, Serialize};

/// How far apart a dropped packet and the sightings of its sockets may be.
const MEMORY: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Port {
    Tcp(u16),
    Udp(u16),
}

/// The packets from one port of a peer's host to one of this host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Flow {
    pub(super) peer: NodeName,
    pub(super) source: Port,
    pub(super) destination: Port,
    pub(super) is_cut: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Dropped {
    pub(super) flow: Flow,
    /// Bytes on a cut link, and otherwise packets.
    pub(super) amount: u64,
}

/// An established TCP connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Connection {
    pub(super) local: SocketAddr,
    pub(super) remote: SocketAddr,
}

/// The sockets of a node's processes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct OwnSockets {
    pub(super) ports: BTreeSet<Port>,
    pub(super) connections: BTreeSet<Connection>,
}

/// What an agent has seen since its last report.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct TrafficReport {
    pub(super) sockets: OwnSockets,
    pub(super) dropped: Vec<Dropped>,
    /// The addresses whose packets are all dropped, by peer.
    pub(super) cuts: BTreeMap<NodeName, BTreeSet<IpAddr>>,
}

#[derive(Debug, Default)]
struct NodeSockets {
    /// With when each was last seen.
    ports: BTreeMap<Port, Instant>,
    connections: BTreeSet<Connection>,
}

#[derive(Debug)]
struct Unclaimed {
    receiver: NodeName,
    dropped: Dropped,
    reported: Instant,
}

/// Counts what the agents have dropped of the traffic between their nodes' processes.
#[derive(Debug, Default)]
pub struct OwnTraffic {
    nodes: BTreeMap<NodeName, NodeSockets>,
    unclaimed: Vec<Unclaimed>,
    counters: BTreeMap<String, BTreeMap<String, u64>>,
}

impl OwnTraffic {
    /// As `Network::counters`. `bypasses` counts the sightings of a connection that a cut does not cover.
    #[must_use]
    pub fn counters(&self) -> BTreeMap<String, BTreeMap<String, u64>> {
        self.counters.clone()
    }

    /// Forgets what is not counted yet, so that it cannot confirm a later fault.
    pub fn reset_sightings(&mut self) {
        self.nodes.clear();
        self.unclaimed.clear();
    }

    /// Takes the next report of a node's agent.
    pub fn add(&mut self, node: &str, report: TrafficReport, now: Instant) {
        for (peer, addresses) in &report.cuts {
            let mut uncut =
                report.sockets.connections.iter().filter(|one| !addresses.contains(&one.remote.ip()));
            if uncut.any(|connection| self.has_other_end(peer, connection)) {
                self.count(peer, node, "bypasses", 1);
            }
        }

        let sockets = self.nodes.entry(node.to_owned()).or_default();
        sockets.ports.retain(|_, seen| now - *seen <= MEMORY);
        sockets.ports.extend(report.sockets.ports.iter().map(|port| (*port, now)));
        sockets.connections = report.sockets.connections;

        self.unclaimed.retain(|one| now - one.reported <= MEMORY);
        for dropped in report.dropped {
            self.unclaimed.push(Unclaimed { receiver: node.to_owned(), dropped, reported: now });
        }
        self.claim();
    }

    fn claim(&mut self) {
        for one in std::mem::take(&mut self.unclaimed) {
            let Dropped { flow, amount } = &one.dropped;
            if self.is_own(flow, &one.receiver) {
                let counter = if flow.is_cut { "bytes_dropped" } else { "packets_lost" };
                self.count(&flow.peer, &one.receiver, counter, *amount);
            } else {
                self.unclaimed.push(one);
            }
        }
    }

    fn is_own(&self, flow: &Flow, receiver: &str) -> bool {
        self.has_port(&flow.peer, flow.source) && self.has_port(receiver, flow.destination)
    }

    fn has_port(&self, node: &str, port: Port) -> bool {
        self.nodes.get(node).is_some_and(|sockets| sockets.ports.contains_key(&port))
    }

    fn has_other_end(&self, peer: &str, connection: &Connection) -> bool {
        let other_end = Connection { local: connection.remote, remote: connection.local };
        let leaves_host =
            !connection.remote.ip().is_loopback() && connection.remote.ip() != connection.local.ip();
        leaves_host && self.nodes.get(peer).is_some_and(|sockets| sockets.connections.contains(&other_end))
    }

    fn count(&mut self, from: &str, to: &str, counter: &str, amount: u64) {
        *self.counters.entry(format!("{from}->{to}")).or_default().entry(counter.to_owned()).or_default() +=
            amount;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Port::{Tcp, Udp};
    use super::*;

    fn with_port(port: u16) -> TrafficReport {
        let mut report = TrafficReport::default();
        report.sockets.ports = [Tcp(port), Udp(port)].into();
        report
    }

    #[test]
    fn a_packet_counts_only_between_the_ports_of_both_nodes() {
        for (source, destination, sender_lag, counts) in [
            (Tcp(1), Tcp(2), 0, true),
            (Udp(1), Udp(2), 4, true),
            (Tcp(1), Tcp(2), 6, false),
            (Tcp(9), Tcp(2), 0, false),
            (Tcp(1), Tcp(9), 0, false),
            (Udp(9), Udp(2), 0, false),
        ] {
            let now = Instant::now();
            let flow = Flow { peer: "a".to_owned(), source, destination, is_cut: true };
            let mut traffic = OwnTraffic::default();
            traffic.add(
                "b",
                TrafficReport { dropped: vec![Dropped { flow, amount: 7 }], ..with_port(2) },
                now,
            );
            traffic.add("a", with_port(1), now + Duration::from_secs(sender_lag));

            let expected = if counts { json!({ "a->b": { "bytes_dropped": 7 } }) } else { json!({}) };
            assert_eq!(json!(traffic.counters()), expected, "{source:?} {destination:?} {sender_lag}");
        }
    }

    #[test]
    fn a_connection_between_the_nodes_from_an_uncut_address_is_a_bypass() {
        for (of_a, of_b, is_bypass) in [
            ("192.0.2.1:1", "192.0.2.2:2", false),
            ("127.0.0.1:1", "127.0.0.1:2", false),
            ("[2001:db8::1]:1", "[2001:db8::2]:2", true),
        ] {
            let mut traffic = OwnTraffic::default();
            for (node, local, remote) in [("a", of_a, of_b), ("b", of_b, of_a)] {
                let mut report = TrafficReport::default();
                report
                    .sockets
                    .connections
                    .insert(Connection { local: local.parse().unwrap(), remote: remote.parse().unwrap() });
                report.cuts.insert("a".to_owned(), [IpAddr::from([192, 0, 2, 1])].into());
                traffic.add(node, report, Instant::now());
            }
            assert_eq!(json!(traffic.counters())["a->b"]["bypasses"] == 1, is_bypass, "{of_a}");
        }
    }
}
