//! The quorum mode: every node takes writes, and replicas converge later, as in Dynamo.
//!
//! ```text
//! store (Backend) ─► coordinator, reader, pager, proposer ─► replica (rows, hints) ─► engine
//!                        │                                      ▲
//!                        └─► peers ─► wire ─► peer ─► service ──┘
//! in the background: tables, handoff, anti_entropy, tombstones
//! membership changes: reconciler ─► transfer, topology ─► roster, balance (pure)
//! cluster: placement (view), failure detector (membership), links (peers)      version, catalogue, paxos, merkle: pure
//! ```
//!
//! The modules above the replica add methods to one [`node::QuorumNode`], which [`member`] constructs.
//!
//! Conditions, `UpdateItem` and old images use a strong read under a lock that is local to the coordinator. Partial writes
//! are never rolled back, and they spread. Queries and scans return one version per item, and are not snapshots. Once writes
//! stop and all nodes are reachable, replicas agree, and every acknowledged write is present or superseded.
//!
//! `GET /growler/status` returns the node's clocks, `style`, `members` (each `up` or `down`), `owned` ring partitions,
//! `tables`, and counts of `hints` and `keys` (including tombstones).
//!
//! In the code, a *style* is a replication mode, an *owner* is a replica, and a *stand-in* is a fallback node.

pub(crate) mod catalogue;
mod cluster;
pub mod hints;
pub mod member;
pub(crate) mod membership;
pub mod merkle;
pub(crate) mod node;
pub mod options;
mod paxos;
mod peers;
pub(crate) mod placement;
pub(crate) mod rebalance;
pub(crate) mod repair;
pub mod replica;
pub(crate) mod requests;
pub mod ring;
mod service;
pub(crate) mod store;
mod tables;
pub mod version;
pub mod wire;
