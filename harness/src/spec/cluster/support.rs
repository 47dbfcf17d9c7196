//! Which faults a cluster supports, given its file and this machine.
//!
//! A *mechanism* is something that a cluster file can put around its nodes for faults: network namespaces, clocks or disks. An
//! *agent* is a growler process on a node's host, which injects the node's faults.

use growler_nemesis::agent::protocol::Facility;
use growler_nemesis::cluster::Unavailable;
use growler_nemesis::fault::properties::Property;
use growler_nemesis::stage::Capability;

use super::{ClusterFile, Lifecycle};
use crate::mechanism::Mechanism;

pub(crate) fn needs(kind: &str) -> &'static [Capability] {
    growler_nemesis::fault::registry::faults()
        .iter()
        .find(|fault| fault.name == kind)
        .map_or(&[], |fault| fault.needs)
}

impl ClusterFile {
    /// The file's mechanisms that a run with these kinds of fault sets up on this machine; none with agents. Namespaces are
    /// always included, because the nodes' addresses depend on them, and so are disks if the run has crash points.
    pub(crate) fn mechanisms_for(&self, kinds: &[String]) -> Vec<Mechanism> {
        let is_needed = |mechanism: &Mechanism| {
            *mechanism == Mechanism::Namespaces
                || kinds.iter().any(|kind| mechanism.is_needed_by(kind))
                || (*mechanism == Mechanism::Disks && self.has_crash_points)
        };
        self.local_mechanisms().iter().copied().filter(is_needed).collect()
    }

    /// The file's mechanisms that must work on this machine. There are none with agents, which check their own hosts.
    fn local_mechanisms(&self) -> &[Mechanism] {
        if self.has_agents() { &[] } else { &self.mechanisms }
    }

    /// Probes the file's mechanisms that this kind of fault needs, and returns why the first one does not work on this machine.
    /// `None` if all work, or none is needed here.
    pub(crate) fn unavailable(&self, kind: &str) -> Option<Unavailable> {
        let mechanisms = needs(kind).iter().filter_map(|need| Mechanism::of(*need));
        mechanisms
            .filter(|mechanism| self.local_mechanisms().contains(mechanism))
            .find_map(|mechanism| mechanism.probe().err())
    }

    /// Why the file does not allow this kind of fault, if it does not.
    pub(crate) fn lacks(&self, kind: &str) -> Option<String> {
        let lacking = needs(kind).iter().find_map(|need| self.lacks_capability(kind, *need));
        lacking.map(|why| format!("{}: {why}", self.path.display()))
    }

    /// Whether some node's endpoint is a gateway (`listen-port`), which hides the process that its agent controls. False if the
    /// cluster has a shared endpoint.
    pub(crate) fn has_gateways(&self) -> bool {
        self.shared_endpoint.is_none()
            && self.nodes.values().any(|node| node.agent().is_some_and(|keys| keys.listen_port.is_some()))
    }

    /// If this kind of fault can affect only client links, says what the file would need for it to affect links between nodes.
    pub(crate) fn lacks_peer_links(&self, kind: &str) -> Option<&'static str> {
        if !needs(kind).contains(&Capability::Network) || self.nodes.len() < 2 {
            return None;
        }
        if self.has_agents() && Facility::needed_by(kind).is_empty() {
            return Some("between nodes, agents can only drop packets");
        }
        if self.has_peer_links() {
            return None;
        }

        Some(match self.is_ours() {
            true => "links between nodes need a second port in `ports`",
            false => "links between externally managed nodes need `agent`",
        })
    }

    fn lacks_capability(&self, kind: &str, need: Capability) -> Option<String> {
        if let Some(mechanism) = Mechanism::of(need) {
            if self.has_agents() && need == Capability::Packets {
                return (self.nodes.len() < 2).then(|| format!("the fault {kind} needs two nodes"));
            }

            if self.compose.is_some() && mechanism == Mechanism::Disks {
                return Some("containers get no disk faults".to_owned());
            }

            let is_possible =
                self.has_only_processes() || self.has_agents() && mechanism == Mechanism::Clocks;
            let nodes = if is_possible { "" } else { ", and nodes that growler starts with `run`" };
            let setting = mechanism.setting();
            if let Some((_, why)) = self.left_out.iter().find(|(left_out, _)| *left_out == mechanism) {
                return Some(format!("the fault {kind} is not possible: {why}"));
            }
            return (!self.uses(mechanism)).then(|| format!("the fault {kind} needs `{setting}`{nodes}"));
        }
        match need {
            Capability::Processes => self.lacks_process_control(Property::Pauses.holds_for(kind)),
            Capability::Shutdown => {
                let (name, _) = self.nodes.iter().find(|(_, node)| !node.lifecycle.can_shut_down())?;
                Some(format!("the node {name} has no `shutdown`"))
            }
            Capability::Upgrades => {
                let (name, _) = self.nodes.iter().find(|(_, node)| node.upgrade.is_none())?;
                Some(format!("the node {name} has no `upgrade`"))
            }
            Capability::Custom => self.faults.is_empty().then(|| "there is no [faults.NAME]".to_owned()),
            Capability::Network
                if Property::NeedsProxies.holds_for(kind) && self.uses(Mechanism::Namespaces) =>
            {
                Some(format!("the fault {kind} needs proxies; namespaces have the fault packet"))
            }
            _ => self.lacks_for_shape(need).map(|needed| format!("the fault {kind} needs {needed}")),
        }
    }

    /// Whether growler has a way to tell if this node is dead or paused: its process, an agent, `status` or an endpoint.
    fn shows_state(&self, node: &str) -> bool {
        match &self.nodes[node].lifecycle {
            Lifecycle::Process(_) | Lifecycle::Agent(_) => true,
            Lifecycle::Commands(commands) if commands.status.is_some() => true,
            Lifecycle::Commands(_) | Lifecycle::Attached => {
                self.own_endpoint(node).or(self.repeated_endpoint()).is_some()
            }
        }
    }

    fn lacks_process_control(&self, pauses: bool) -> Option<String> {
        let is_able = |lifecycle: &Lifecycle| match lifecycle {
            Lifecycle::Process(_) | Lifecycle::Agent(_) => true,
            Lifecycle::Commands(commands) => !pauses || commands.pause.is_some() && commands.resume.is_some(),
            Lifecycle::Attached => false,
        };
        if let Some((name, _)) = self.nodes.iter().find(|(_, node)| !is_able(&node.lifecycle)) {
            let needed = if pauses { "`pause` and `resume`" } else { "`run`, or `start` and `kill`" };
            return Some(format!("the node {name} has no {needed}"));
        }
        if let Some(name) = self.nodes.keys().find(|name| !self.shows_state(name)) {
            return Some(format!(
                "the node {name} needs `status` or its own `endpoint`: the cluster's endpoint cannot show that it is down"
            ));
        }
        (self.max_unavailable == 0).then(|| {
            format!(
                "a minority of {} nodes is zero nodes; set max-unavailable = 1 to let faults take one down",
                self.nodes.len()
            )
        })
    }
}
