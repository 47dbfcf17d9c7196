//! The topology of the bundled store: zones, cells, regions and spares.
//!
//! A *zone* is a group of nodes that can fail together. A *cell* is a group of nodes with its own tables. A *founder* is one of a
//! cluster's original nodes, and a *spare* is a node that may join later.

use anyhow::ensure;
use serde::{Deserialize, Serialize};

/// The most cells, and the most spares. Every pair of nodes needs a proxy.
const MOST: usize = 64;

const REGIONS: [&str; 8] = [
    "us-east-1",
    "us-west-2",
    "eu-west-1",
    "us-east-2",
    "eu-central-1",
    "ap-northeast-1",
    "ap-southeast-2",
    "sa-east-1",
];

/// How the nodes are arranged. The default is one cluster without zones or spares.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Topology {
    pub(crate) zones: Option<usize>,
    pub(crate) cells: Option<usize>,
    pub(crate) regions: Option<usize>,
    /// Nodes that do not run until a fault adds them, in all cells together.
    pub(crate) spares: usize,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoreNode {
    pub(crate) name: String,
    pub(crate) zone: Option<String>,
    pub(crate) cell: Option<String>,
    pub(crate) region: Option<String>,
    pub(crate) is_founder: bool,
    pub(crate) state: NodeState,
}

impl StoreNode {
    /// The name of the node's cell or region, each of which is a cluster of its own. `None` in a store that is one cluster.
    pub(crate) fn cluster(&self) -> Option<String> {
        self.cell.clone().or_else(|| self.region.clone())
    }
}

/// A node's membership state, which decides whether it is started with the store: only members and leaving nodes are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum NodeState {
    Member,
    /// It runs until its replicas have moved.
    Leaving,
    Spare,
    Removed,
}

impl NodeState {
    pub(crate) fn runs(self) -> bool {
        matches!(self, Self::Member | Self::Leaving)
    }
}

impl Topology {
    /// Rejects what cannot be built with `nodes` founders in each cell or region.
    pub(super) fn check(self, nodes: usize) -> anyhow::Result<()> {
        if let Some(cells) = self.cells {
            ensure!((1..=MOST).contains(&cells), "--cells {cells}: expected 1 to {MOST}");
        }
        if let Some(regions) = self.regions {
            ensure!(
                (1..=REGIONS.len()).contains(&regions),
                "--regions {regions}: expected 1 to {}",
                REGIONS.len()
            );
            ensure!(self.cells.is_none(), "--cells: a store with regions cannot have cells");
            ensure!(self.spares == 0, "--spare-nodes: a store with regions cannot add nodes");
        }
        ensure!(self.spares <= MOST, "--spare-nodes {}: expected at most {MOST}", self.spares);
        if let Some(zones) = self.zones {
            let founders = self.founders(nodes);
            ensure!(
                (1..=founders).contains(&zones),
                "--zones {zones}: expected 1 to {founders}, since each zone needs a node (see --nodes)"
            );
        }
        Ok(())
    }

    /// The number of founders (initial members) in all cells or regions together, with `nodes` in each.
    pub(crate) fn founders(self, nodes: usize) -> usize {
        nodes.saturating_mul(self.cells.or(self.regions).unwrap_or(1))
    }

    /// The node at `index`, from 0, with `nodes` founders in each cell or region. The founders come first, cell by cell, and then
    /// the spares, which go to the cells in turn. Within a cell, nodes go to the zones in turn.
    pub(crate) fn node(self, nodes: usize, index: usize) -> StoreNode {
        let cells = self.cells.unwrap_or(1);
        let spare = index.checked_sub(self.founders(nodes));
        let (cell, position) = match spare {
            None => (index / nodes, index % nodes),
            Some(spare) => (spare % cells, nodes + spare / cells),
        };
        StoreNode {
            name: format!("n{}", index + 1),
            zone: self.zones.map(|zones| format!("z{}", (cell * nodes + position) % zones + 1)),
            cell: self.cells.map(|_| format!("c{}", cell + 1)),
            region: self.regions.and(REGIONS.get(cell)).map(|&name| name.to_owned()),
            is_founder: spare.is_none(),
            state: if spare.is_none() { NodeState::Member } else { NodeState::Spare },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cell_is_spread_over_the_zones_and_gets_its_share_of_spares() {
        let topology = Topology { zones: Some(2), cells: Some(2), regions: None, spares: 2 };
        let location = |node: StoreNode| format!("{} {}", node.cell.unwrap(), node.zone.unwrap());
        let locations: Vec<_> = (0..8).map(|index| location(topology.node(3, index))).collect();
        assert_eq!(locations, ["c1 z1", "c1 z2", "c1 z1", "c2 z2", "c2 z1", "c2 z2", "c1 z2", "c2 z1"]);
    }
}
