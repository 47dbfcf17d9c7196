//! Raft groups on openraft: proposals, elections, log storage and replication between nodes.

pub(crate) mod compaction;
pub(crate) mod elections;
pub mod log_store;
pub(crate) mod network;
pub(crate) mod peers;
pub(crate) mod pipeline;
pub(crate) mod planted_bugs;
pub(crate) mod propose;
pub(crate) mod raft_group;
pub(crate) mod snapshot_transfer;
