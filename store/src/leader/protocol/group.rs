//! The status and the errors of a replica.

use serde::Serialize;

use super::types::NodeId;

/// Why a command was not, or not certainly, applied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// It was certainly not appended to any log: it may be proposed elsewhere.
    #[error("{0}")]
    NotLeader(#[from] NotLeader),
    /// It may have been appended, and may be committed now, later or never.
    #[error("the outcome is unknown: {0}")]
    Unknown(String),
}

/// This node does not lead the group, or cannot prove it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this node does not lead the group")]
pub struct NotLeader {
    /// The leader, as far as this node knows.
    pub hint: Option<NodeId>,
}

/// A replica's Raft role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Accepts writes.
    Leader,
    /// Follows a leader, or waits for one.
    Follower,
    /// Stands for election.
    Candidate,
    /// Receives the log without a vote.
    Learner,
    /// It was shut down, or its storage failed.
    Stopped,
}

/// A replica's status. Positions are log indexes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupStatus {
    /// The member's role.
    pub role: Role,
    /// The leader that it knows.
    pub leader: Option<NodeId>,
    /// The term that it is in.
    pub term: u64,
    /// The last entry in its log.
    pub last_log: Option<u64>,
    /// The last entry that it knows to be committed.
    pub committed: Option<u64>,
    /// The last entry in its state.
    pub applied: Option<u64>,
    /// The last entry in its last snapshot.
    pub snapshot: Option<u64>,
}
