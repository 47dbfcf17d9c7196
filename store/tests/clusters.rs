//! Whole clusters of either style, in one process, on simulated disks, networks and clocks.

mod api_bugs;
mod backups;
mod capacity;
mod cells;
mod cluster;
mod data_format;
mod global_tables;
mod leader_admission;
mod leader_bugs;
mod leader_cluster;
mod leader_crashes;
mod leader_expiry;
mod leader_followers;
mod leader_index_keys;
mod leader_links;
mod leader_membership;
mod leader_reads;
mod leader_splits;
mod leader_transactions;
mod quorum_bugs;
mod quorum_cluster;
mod quorum_requests;
mod quorum_ring;
mod simulation;
mod strong_tables;
