//! Background work of group leaders: global index updates, expiry, and the runner of per-table jobs.

pub(crate) mod expiry;
pub(crate) mod index_updater;
pub(crate) mod jobs;
