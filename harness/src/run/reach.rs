//! What a run's faults can disturb: the whole cluster, or only the clients' traffic.

use std::collections::BTreeSet;

use growler_checker::collections::collect_tree::CollectTree;
use growler_nemesis::stage::Capability;
use growler_plan::{CLIENTS, FaultEntry};
use growler_results::verdict::node_events::Reach;

use crate::spec::{TestSpec, needs};

pub(super) fn of(fault: &FaultEntry, spec: &TestSpec) -> Reach {
    let needs = needs(&fault.fault);
    if needs.iter().all(|need| matches!(need, Capability::Requests | Capability::Load)) {
        return Reach::ClientLinks(spec.target.nodes().into_iter().collect_tree());
    }
    if !needs.contains(&Capability::Network) {
        return Reach::Cluster;
    }

    let has_peer_links = spec.target.nodes().len() > 1 && lacks_peer_links(spec, &fault.fault).is_none();
    of_network_fault(fault, has_peer_links)
}

fn of_network_fault(fault: &FaultEntry, has_peer_links: bool) -> Reach {
    let links = fault.facts().links.unwrap_or_default();

    let mut nodes: BTreeSet<_> = fault.targets.iter().cloned().collect_tree();
    let mut may_hit_peers = links.is_empty();
    for (one, others) in &links {
        for other in others {
            match (one.as_str(), other.as_str()) {
                (CLIENTS, node) | (node, CLIENTS) => _ = nodes.insert(node.to_owned()),
                _ => may_hit_peers = true,
            }
        }
    }

    if may_hit_peers && has_peer_links { Reach::Cluster } else { Reach::ClientLinks(nodes) }
}

/// If this kind of fault can affect only client links, says what the target would need for it to affect links between nodes.
pub(super) fn lacks_peer_links(spec: &TestSpec, kind: &str) -> Option<&'static str> {
    if spec.target.endpoints().is_some() && needs(kind).contains(&Capability::Network) {
        return Some("links between nodes need a cluster file");
    }
    spec.target.cluster()?.lacks_peer_links(kind)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_network_fault_reaches_other_nodes_only_through_a_link_between_nodes() {
        let only_n1 = Reach::ClientLinks(["n1".to_owned()].into());
        for (detail, has_peer_links, reach) in [
            (json!({"links": {"n1": ["clients"]}}), true, &only_n1),
            (json!({"grudge": {"n1": ["clients", "n2"]}}), true, &Reach::Cluster),
            (json!({"grudge": {"n1": ["clients", "n2"]}}), false, &only_n1),
            (json!({}), true, &Reach::Cluster),
        ] {
            let fault = FaultEntry { targets: vec!["n1".to_owned()], detail, ..FaultEntry::default() };
            assert_eq!(of_network_fault(&fault, has_peer_links), *reach, "{fault:?}");
        }
    }
}
