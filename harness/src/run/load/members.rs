//! Keeps the load on the nodes that are members now.
//!
//! A *spare* is a node that has not joined the cluster yet. The *roster* holds each node's state of membership. A *burst* is
//! extra operations that are sent to a node as it returns from a fault. A *backend* is a member that takes no requests.

use std::sync::Arc;

use growler_nemesis::fault::outage::Outage;
use growler_nemesis::roster::Roster;
use growler_nemesis::stage::FaultId;

use super::Load;

/// A made-up fault ID under which non-members are registered as unreachable. No plan has this many faults.
const ABSENCE: FaultId = FaultId::MAX;

/// The indexes of the nodes that do not serve: spares, joining nodes, those that have left, and backends.
pub(crate) fn absent(roster: &Roster, nodes: &[String]) -> Vec<usize> {
    let serving = roster.serving();
    (0..nodes.len())
        .filter(|node| !serving.contains(&nodes[*node]) || roster.is_backend(&nodes[*node]))
        .collect()
}

/// The indexes of the nodes that serve.
pub(crate) fn present(roster: &Roster, nodes: &[String]) -> Vec<usize> {
    let absent = absent(roster, nodes);
    (0..nodes.len()).filter(|node| !absent.contains(node)).collect()
}

/// Keeps workers and bursts away from the nodes that do not serve: at once, and after every change of the roster for as long as
/// the returned future is polled.
pub(crate) fn follow(
    load: &Arc<Load>,
    roster: &Roster,
    nodes: &[String],
) -> impl Future<Output = ()> + use<> {
    let (load, roster, nodes, mut changes) =
        (Arc::clone(load), roster.clone(), nodes.to_vec(), roster.subscribe());
    // Workers send to the initial members by default. An index beyond the nodes keeps them spread even once all spares joined.
    let spread = Vec::from_iter((!absent(&roster, &nodes).is_empty()).then_some(nodes.len()));
    let steer = move || {
        let absent = absent(&roster, &nodes);
        load.avoid(&[&absent[..], &spread[..]].concat());
        if absent.is_empty() {
            load.outage_ends(ABSENCE);
        } else {
            load.outage_begins(ABSENCE, Outage::Unreachable, absent);
        }
    };
    steer();
    async move {
        while changes.changed().await.is_ok() {
            steer();
        }
    }
}
