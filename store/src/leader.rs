//! The leader mode: each partition is a Raft group.
//!
//! ```text
//! store, item_store ─► tables ─► route ─► raft ─► state_machine ─► engine
//!                                  └─► protocol ─► peer ─► service
//! transactions: two-phase commit, through the router
//! capacity, admission: whether there is capacity for a request
//! topology: joins, moves and splits
//! background, global, backup: work that a leader starts by itself
//! ```
//!
//! [`member`] constructs these parts and connects them.
//!
//! # Memory
//!
//! A node's memory does not grow with the bytes written. These limits are for the whole node, however many partitions it
//! has.
//!
//! | what | limit | beyond it |
//! |---|---|---|
//! | log entries | 32 MB | partitions take a snapshot early, and purge the older half of their logs |
//! | the same, with entries that lagging followers need | 128 MB | followers get a snapshot instead; a follower or a quorum node whose own tables lag takes no new rows until they catch up |
//! | changed rows | 8 MB | a checkpoint writes them to disk; at 32 MB, writes wait for it |
//! | page cache | 64 MB | pages are evicted |
//! | requests that wait for a connection to a peer | 64 MB for each connection | large requests are not sent |
//!
//! Change records, idempotency tokens and expired items are on disk. A partition's leader deletes them without a limit on
//! the rate.

mod admission;
pub(crate) mod background;
pub(crate) mod backup;
mod capacity;
mod extensions;
pub(crate) mod global;
mod item_store;
pub mod member;
pub mod options;
pub mod protocol;
pub mod raft;
pub(crate) mod route;
pub(crate) mod runtime;
mod service;
pub(crate) mod state_machine;
pub(crate) mod store;
mod tables;
pub(crate) mod topology;
pub(crate) mod transactions;
