//! Commands that list, compare, convert or report on recorded runs.

pub(crate) mod compare;
pub(super) mod destination;
pub(crate) mod export;
pub(crate) mod report;
pub(crate) mod repro;
pub(crate) mod runs;
