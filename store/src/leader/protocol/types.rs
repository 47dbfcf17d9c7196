//! openraft's type configuration, and aliases for the types that follow from it.
//!
//! The leader mode uses openraft through these names, so that a change of the library touches few lines.

use super::command::Command;
use super::outcome::Outcome;
use crate::leader::runtime::NodeRuntime;

/// A node of the cluster, numbered from 1: the founders in the order of their names, then others as they join.
pub type NodeId = u64;

openraft::declare_raft_types!(
    /// growler's instance of openraft: commands and outcomes of the store, no addresses in the
    /// membership (each observer has its own), and a runtime that follows the node's clock.
    pub TypeConfig:
        D = Command,
        R = Outcome,
        NodeId = NodeId,
        Node = openraft::EmptyNode,
        AsyncRuntime = NodeRuntime,
);

/// A replica group's log entry.
pub type Entry = openraft::alias::EntryOf<TypeConfig>;
/// The position of a log entry: term, leader and index.
pub type LogId = openraft::alias::LogIdOf<TypeConfig>;
/// A vote as it is kept on disk.
pub type Vote = openraft::alias::VoteOf<TypeConfig>;
/// A membership with the position of the entry that set it.
pub type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
/// What a snapshot covers.
pub type SnapshotMeta = openraft::alias::SnapshotMetaOf<TypeConfig>;
