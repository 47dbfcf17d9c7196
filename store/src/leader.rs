//! The leader style: partitions, each a replica group that agrees on a log.
//!
//! ```text
//! store (Backend) ─► tables ─► route ─► raft ─► state_machine ─► engine
//!                                └─► protocol ─► peer ─► service
//! transactions: two-phase commit, through the router
//! capacity, admission: whether there is capacity for a request
//! topology: joins, moves and splits
//! background, global, backup: work that a leader starts by itself
//! ```
//!
//! [`member`] makes these parts and gives each what it needs.

mod admission;
pub(crate) mod background;
pub(crate) mod backup;
mod capacity;
mod extensions;
pub(crate) mod global;
pub mod member;
pub mod options;
pub(crate) mod protocol;
pub(crate) mod raft;
pub mod route;
pub mod runtime;
mod service;
pub(crate) mod state_machine;
pub mod store;
mod tables;
pub(crate) mod topology;
pub(crate) mod transactions;
pub use protocol::command;
pub use protocol::derived;
pub use protocol::group;
pub use protocol::transaction;
pub use protocol::types;
pub use protocol::wire;
pub use raft::log_store;
pub use raft::network;
pub use raft::raft_group;
pub use state_machine::machine;
pub use state_machine::state;
