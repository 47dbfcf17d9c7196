//! The leader style: partitions, each a replica group that agrees on a log.
//!
//! ```text
//! store (Backend) ─► tables ─► route ─► raft_group ─► machine ─► state ─► engine
//!                                │          │           ├─► items ─► entries (indexes), changelog (streams)
//!                                │          │           └─► ledger (transactions)
//!                                │          └─► log_store, network (pipeline), runtime: what openraft asks for
//!                                └─► wire ─► peer ─► service
//! coordinator, reader: transactions that write and that read, through the router
//! elections: logs each change of role
//! capacity, admission: whether there is capacity for a request
//! feeder, expiry, replicator: what the leader of a partition does by itself
//! global_tables, archiver, restorer: what the leader of the catalogue does by itself
//! versions, register: an item of an eventual or a strong global table; paxos, strong: requests to the latter
//! ```
//!
//! [`member`] makes these parts and gives each what it needs.

mod admission;
mod archiver;
mod backups;
mod capacity;
mod catalogue;
mod changelog;
pub mod command;
mod control;
mod coordinator;
mod cut;
mod definition;
pub mod derived;
mod elections;
mod entries;
mod expiry;
mod extensions;
mod feeder;
mod founding;
mod global_tables;
pub mod group;
mod heat;
mod hosting;
mod imports;
mod items;
mod jobs;
mod joining;
mod ledger;
pub mod log_store;
pub mod machine;
mod map;
pub mod member;
mod message;
mod moves;
pub mod network;
pub mod options;
mod partitions;
mod paxos;
mod peers;
mod pipeline;
mod placement;
mod planted;
mod propose;
mod query;
pub mod raft_group;
mod reader;
mod reconciler;
mod reconfiguration;
mod regions;
mod register;
mod replica_service;
mod replicator;
mod resolution;
mod restorer;
pub mod route;
pub mod runtime;
mod seal;
mod seeding;
mod service;
mod snapshot_transfer;
mod splitter;
pub mod state;
pub mod store;
mod stored;
mod strong;
mod tables;
pub mod transaction;
pub mod types;
mod update;
mod usage;
mod versions;
pub mod wire;
