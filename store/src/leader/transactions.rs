//! The coordination of transactions across partitions: two-phase commit, reads and recovery.

pub(crate) mod coordinator;
pub(crate) mod reader;
pub(crate) mod resolution;
