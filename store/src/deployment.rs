//! Where a node stands in its cluster, and the settings of a cluster that changes shape.
//!
//! Callers construct `Plan` and the modes' `Options` field by field, so those cannot grow. This type can.

mod capacity;
mod cells;
mod placement;
mod splits;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::world::Disk;

pub(crate) use capacity::{CapacityOptions, Scaling};
pub(crate) use cells::CellOptions;
pub use cells::cell_of_table;
pub(crate) use placement::PlacementOptions;
pub(crate) use splits::SplitOptions;

/// What a node needs besides its plan. The default is a founder in a cluster without zones. Settings come from
/// `node::deployment`.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Deployment {
    /// With an empty directory, the node joins the cluster of the plan's other members instead of founding one.
    pub join: bool,
    /// The address at which nodes that have no other address for this one reach it.
    pub address: Option<String>,
    /// The zones of this node and, on a founder, of all founders, by name.
    pub zones: BTreeMap<String, String>,
    /// Addresses of nodes that are not among the plan's members, by name. They override advertised ones.
    pub addresses: BTreeMap<String, String>,
    /// Where backups and the log for point-in-time recovery go. All nodes of a cluster must share it. Leader mode only.
    pub archive: Option<Arc<dyn Disk>>,
    /// How often the log is archived; none for the default.
    pub(crate) archive_interval: Option<Duration>,
    /// The region of each node, by name. Empty without regions.
    pub(crate) regions: BTreeMap<String, String>,
    pub(crate) placement: PlacementOptions,
    pub(crate) splits: SplitOptions,
    pub(crate) capacity: CapacityOptions,
    pub(crate) cells: CellOptions,
}

impl Deployment {
    /// Sets the cell of every node of every cell, by node name. A node of another cell is reached at its client port, which
    /// [`addresses`](Self::addresses) must have.
    pub fn set_cells(&mut self, cells: BTreeMap<String, String>) {
        self.cells.nodes = cells;
    }

    /// Sets the region of every node of every region, by node name. A node of another region is reached at its peer port, which
    /// [`addresses`](Self::addresses) must have. All regions share one secret. Leader mode only.
    pub fn set_regions(&mut self, regions: BTreeMap<String, String>) {
        self.regions = regions;
    }
}
