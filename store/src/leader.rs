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

mod admission;
pub(crate) mod background;
pub(crate) mod backup;
mod capacity;
mod extensions;
pub(crate) mod global;
mod item_store;
pub mod member;
pub mod options;
pub(crate) mod protocol;
pub(crate) mod raft;
#[doc(hidden)]
pub mod route;
#[doc(hidden)]
pub mod runtime;
mod service;
pub(crate) mod state_machine;
#[doc(hidden)]
pub mod store;
mod tables;
pub(crate) mod topology;
pub(crate) mod transactions;

#[doc(hidden)]
pub use self::{
    protocol::{command, derived, group, transaction, types, wire},
    raft::{log_store, network, raft_group},
    state_machine::{machine, state},
};
