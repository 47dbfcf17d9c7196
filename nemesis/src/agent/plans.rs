//! What each kind of fault needs from agents, and which part of a drawn fault they can inject.

use growler_plan::{CLIENTS, FaultEntry, FaultFacts, Grudge, NodeName};
use serde_json::json;

use super::protocol::Facility;
use crate::fault::kind::{OnLinks, OnProcesses};
use crate::fault::registry::find;
use crate::network::grudge::directions;
use crate::stage::Capability;

/// The loss of a packet fault that was drawn without any.
const DEFAULT_LOSS: f64 = 0.2;

impl Facility {
    /// Those that this kind of fault uses.
    #[must_use]
    pub fn needed_by(kind: &str) -> Vec<Self> {
        let Some(kind) = find(kind) else { return Vec::new() };
        let uses = [
            (Self::Signals, kind.effects.processes != OnProcesses::None),
            (Self::Firewall, matches!(kind.effects.links, OnLinks::Cut | OnLinks::Packets)),
            (Self::Clocks, kind.needs.contains(&Capability::Clocks)),
        ];
        uses.into_iter().filter_map(|(facility, is_used)| is_used.then_some(facility)).collect()
    }
}

/// The fields of a packet fault that ask for more than a loss.
const BEYOND_AGENTS: [&str; 4] = ["reorder", "duplicate", "delay_ms", "jitter_ms"];

/// Splits links into those of clients, which go through the driver's proxies, and those between nodes.
#[must_use]
pub fn split_links(links: &Grudge) -> (Grudge, Grudge) {
    let mut of_clients = Grudge::new();
    let mut of_peers = Grudge::new();

    for (from, to) in directions(links) {
        let part = if from == CLIENTS || to == CLIENTS { &mut of_clients } else { &mut of_peers };
        part.entry(to.clone()).or_default().insert(from.clone());
    }
    (of_clients, of_peers)
}

/// Reduces a drawn fault to what will happen, so that the plan claims no more: agents only drop packets, and proxies see none.
pub fn fit_to_agents(fault: &mut FaultEntry) {
    let Some(kind) = find(&fault.fault) else { return };
    let Some(links) = fault.facts().links else { return };
    let (of_clients, of_peers) = split_links(&links);

    match kind.effects.links {
        OnLinks::Packets => {
            let loss = fault.detail["loss"].as_f64().unwrap_or(DEFAULT_LOSS);
            if let Some(fields) = fault.detail.as_object_mut() {
                fields.retain(|field, _| !BEYOND_AGENTS.contains(&field.as_str()));
            }
            fault.detail["links"] = json!(of_peers);
            fault.detail["loss"] = json!(loss);
        }
        OnLinks::Delayed | OnLinks::Connections => fault.detail["links"] = json!(of_clients),
        OnLinks::Cut | OnLinks::None => (),
    }
}

/// The nodes on whose leases an injected fault depends. A link is cut at its receiving end.
pub(crate) fn leaseholders(fault: &FaultEntry) -> Vec<NodeName> {
    let facilities = Facility::needed_by(&fault.fault);
    match FaultFacts::of_detail(&fault.detail).links {
        _ if facilities.is_empty() => Vec::new(),
        Some(links) => split_links(&links).1.into_keys().collect(),
        None => fault.targets.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn fault(kind: &str, detail: Value) -> FaultEntry {
        FaultEntry { fault: kind.to_owned(), targets: vec!["a".to_owned()], detail, ..FaultEntry::default() }
    }

    #[test]
    fn peers_get_only_loss_and_clients_only_the_rest() {
        let links = json!({ "a": ["b", "clients"] });
        let mut packet = fault("packet", json!({ "links": links, "reorder": 0.5 }));
        let mut delay = fault("delay", json!({ "links": links, "delay_ms": 5 }));

        fit_to_agents(&mut packet);
        fit_to_agents(&mut delay);

        assert_eq!(packet.detail, json!({ "links": { "a": ["b"] }, "loss": DEFAULT_LOSS }));
        assert_eq!(delay.detail, json!({ "links": { "a": ["clients"] }, "delay_ms": 5 }));
    }

    #[test]
    fn a_fault_depends_on_the_agents_that_apply_it() {
        let grudge = json!({ "b": ["a"], "a": ["clients"] });
        assert_eq!(leaseholders(&fault("partition", json!({ "grudge": grudge }))), ["b"]);
        assert_eq!(leaseholders(&fault("kill", Value::Null)), ["a"]);
        assert!(leaseholders(&fault("custom", Value::Null)).is_empty());
    }
}
