//! Changes of the cluster's topology: nodes that join, replica placement and moves, and partition splits.

pub(crate) mod founding;
pub(crate) mod hosting;
pub(crate) mod joining;
pub(crate) mod moves;
pub(crate) mod placement;
pub(crate) mod reconciler;
pub(crate) mod splitter;
