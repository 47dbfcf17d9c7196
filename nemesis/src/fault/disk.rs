//! Faults of data directories: corruption, I/O errors and power loss.

pub(crate) mod corrupt;
pub(crate) mod counters;
pub(crate) mod errors;
pub(crate) mod power_loss;
