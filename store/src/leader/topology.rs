//! Changes of the cluster's topology: nodes that join, replica placement and moves, and partition splits.
//!
//! The map is *settled* when every node has started, no move or split is under way, and no move is due. The catalogue has as
//! many voters as a partition, but at least three if there are enough nodes. The other nodes follow it as learners.
//!
//! - Removal moves a node's replicas away and then drops it from the map. It is rejected if fewer active nodes than
//!   `replicas` would remain. The removed node deletes its data, and needs an empty directory to join again.
//! - An unreachable node stays in the map. Its replicas move after `replace-after`, if other nodes can take them; the time
//!   restarts when the catalogue elects a leader. When the node returns, it deletes its stale replicas and takes its share
//!   again.
//! - A node that lost its disk joins under a new identity, and its replicas are rebuilt. That needs a majority of the
//!   catalogue's replicas. A cell or region that has lost all its directories starts empty, with a warning.
//! - A partition that lost a majority of its replicas for good cannot be repaired.

pub(crate) mod founding;
pub(crate) mod hosting;
pub(crate) mod joining;
pub(crate) mod moves;
pub(crate) mod placement;
pub(crate) mod reconciler;
pub(crate) mod splitter;
