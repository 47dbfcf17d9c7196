//! Spreads workers over regions. Each stays in its own.

use growler_checker::history::Name;

use crate::dynamodb::Region;

/// The regions of a run, of which there is at least one.
#[derive(Debug, Clone)]
pub(crate) struct Regions(Vec<(Name, Vec<usize>)>);

impl Regions {
    /// Given the region of each node. Without any, the first node stands for the only region.
    pub(crate) fn new(of_nodes: &[String]) -> Self {
        let regions: Vec<_> =
            Region::group(of_nodes).into_iter().map(|one| (one.name.into(), one.nodes)).collect();
        Self(if regions.is_empty() { vec![("local".into(), vec![0])] } else { regions })
    }

    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn name(&self, region: usize) -> Name {
        self.0[region].0.clone()
    }

    /// A node of this region. `turn` wraps around.
    pub(crate) fn node(&self, region: usize, turn: usize) -> usize {
        let nodes = &self.0[region].1;
        nodes[turn % nodes.len()]
    }

    /// The region of this worker, and its node there.
    pub(crate) fn home(&self, client: u64) -> (usize, usize) {
        let (region, rank) = (client as usize % self.count(), client as usize / self.count());
        (region, self.node(region, rank))
    }
}
