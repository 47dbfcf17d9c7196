//! Which nodes the active faults have taken out, and where their clients go meanwhile.
//!
//! An *outage* is the way in which a fault takes nodes out: they are *paused*, *cut off* from their peers but not from clients,
//! or *unreachable* (dead, or cut off from clients).
//!
//! A client that waits for a paused node writes nothing, and a stale node shows only if the others have moved on.
//!
//! So while a node is paused or down, all but one of its clients use the healthy nodes. A node that is cut off from its
//! peers keeps most of its clients, to show what it serves alone.

use std::collections::BTreeMap;

use growler_nemesis::fault::outage::Outage;
use growler_nemesis::stage::FaultId;

/// One in this many clients leaves a node that is cut off from its peers. The others stay to see what it serves alone.
const LEAVES_CUT_OFF: usize = 4;

/// The active outages, with the indexes of their nodes.
#[derive(Debug, Default)]
pub(crate) struct Outages {
    active: BTreeMap<FaultId, (Outage, Vec<usize>)>,
    /// The region of each node, if there are regions. No client leaves its own.
    pub(crate) regions: Vec<String>,
    /// Whether a scenario wants the affected nodes to fall far behind. All their clients then leave.
    pub(crate) is_long_lag: bool,
}

impl Outages {
    pub(crate) fn begin(&mut self, fault: FaultId, outage: Outage, nodes: Vec<usize>) {
        self.active.insert(fault, (outage, nodes));
    }

    pub(crate) fn end(&mut self, fault: FaultId) -> Option<Outage> {
        self.active.remove(&fault).map(|(outage, _)| outage)
    }

    /// The nodes of this fault that will respond once it is healed, because no other fault keeps them paused or unreachable.
    pub(crate) fn returning(&self, fault: FaultId) -> Vec<usize> {
        let nodes = self.active.get(&fault).map_or(&[][..], |(_, nodes)| nodes);
        let is_held = |node| self.of(node).any(|(other, outage)| other != fault && outage != Outage::CutOff);
        nodes.iter().copied().filter(|node| !is_held(*node)).collect()
    }

    /// Whether this node has an outage.
    pub(crate) fn has(&self, node: usize) -> bool {
        self.of(node).next().is_some()
    }

    /// Whether requests cannot arrive at this node.
    pub(crate) fn is_unreachable(&self, node: usize) -> bool {
        self.of(node).any(|(_, outage)| outage == Outage::Unreachable)
    }

    /// The node indexes below `nodes` whose only kind of outage is `wanted`. With `None`, those without an outage.
    pub(crate) fn with_only(&self, wanted: Option<Outage>, nodes: usize) -> Vec<usize> {
        let have_one = (0..nodes).filter(|node| self.of(*node).next().is_some() == wanted.is_some());
        have_one.filter(|node| self.of(*node).all(|(_, outage)| Some(outage) == wanted)).collect()
    }

    /// The index of the node to which the client with this number sends an operation that is meant for `node`. That is `node`
    /// itself, unless it has an outage that this client leaves and its region has a healthy node. `nodes` is the node count.
    pub(crate) fn route(&self, client: usize, node: usize, nodes: usize) -> usize {
        // The first client of each node never leaves: evidence of a fault and the availability report need its requests.
        let rank = client / nodes.max(1);
        let leaves = |outage| if outage == Outage::CutOff { rank % LEAVES_CUT_OFF == 1 } else { rank > 0 };
        if !self.of(node).any(|(_, outage)| self.is_long_lag || leaves(outage)) {
            return node;
        }
        let nearby = (0..nodes).filter(|other| self.regions.get(*other) == self.regions.get(node));
        let healthy: Vec<_> = nearby.filter(|other| self.of(*other).next().is_none()).collect();
        if healthy.is_empty() { node } else { healthy[rank % healthy.len()] }
    }

    fn of(&self, node: usize) -> impl Iterator<Item = (FaultId, Outage)> {
        let all = self.active.iter().filter(move |(_, (_, nodes))| nodes.contains(&node));
        all.map(|(fault, (outage, _))| (*fault, *outage))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Where the six clients of the first of three nodes go.
    fn routes(outages: &Outages) -> Vec<usize> {
        (0..6).map(|rank| outages.route(3 * rank, 0, 3)).collect()
    }

    #[test]
    fn clients_stay_in_their_region() {
        let mut outages =
            Outages { regions: ["east", "west", "east"].map(str::to_owned).into(), ..Outages::default() };
        outages.begin(0, Outage::Paused, vec![0]);
        assert_eq!(routes(&outages), [0, 2, 2, 2, 2, 2]);
        outages.begin(1, Outage::Unreachable, vec![2]);
        assert_eq!(routes(&outages), [0; 6]);
    }

    #[test]
    fn clients_leave_for_healthy_nodes_and_return() {
        let mut outages = Outages::default();
        outages.begin(0, Outage::CutOff, vec![0]);
        assert_eq!(routes(&outages), [0, 2, 0, 0, 0, 2]);
        outages.begin(1, Outage::Paused, vec![0]);
        assert_eq!(routes(&outages), [0, 2, 1, 2, 1, 2]);
        assert_eq!((outages.returning(0), outages.returning(1)), (vec![], vec![0]));
        outages.begin(2, Outage::Unreachable, vec![1, 2]);
        assert_eq!(routes(&outages), [0; 6], "no node is healthy");
        outages.end(0);
        outages.end(1);
        assert_eq!(routes(&outages), [0; 6]);
    }
}
