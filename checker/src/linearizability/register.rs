//! Turns the history of one register into a search for a linearization, reduces that problem and solves it.

pub(crate) mod exclusion;
pub(crate) mod object;
pub(crate) mod problem;
pub(crate) mod reduce;
pub(crate) mod solve;
pub(crate) mod stale_reads;
