//! The messages and records of two-phase commit.
//!
//! A transaction runs in *attempts*. One participant is the attempt's *home* (the primary), and its log decides whether the
//! attempt commits. The others are its *guests*. [`crate::leader::transactions::coordinator`] has the protocol, and
//! [`crate::leader::state_machine::participant`] the participants' side.

use serde::{Deserialize, Serialize};

use crate::engine::{GroupId, TableId};
use crate::mutation::{Mutation, MutationRefused, MutationReply};

/// An attempt's unique id.
pub type AttemptId = u128;

/// A partition's part in an attempt.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Part {
    /// The attempt.
    pub attempt: AttemptId,
    /// The partition that decides it; none if that is the receiver.
    pub home: Option<GroupId>,
    /// The other participants. Only the home gets them.
    pub guests: Vec<GroupId>,
    /// The client's idempotency token. Only the home gets it.
    pub token: Option<Token>,
    /// This partition's steps, each on a different item.
    pub steps: Vec<Step>,
    /// The time of the request, as in [`Command::Write`](super::command::Command::Write).
    pub at_ms: u64,
    /// Whether to return each item's old and new image.
    pub with_images: bool,
    /// The attempt will abort, so this only collects cancellation reasons, and locks nothing.
    pub is_question: bool,
}

/// A change of one item, or a condition on it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// The table.
    pub table: TableId,
    /// The change.
    pub mutation: Mutation,
}

/// An idempotency token, and the request that it is bound to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// As the client sent it.
    pub text: String,
    /// A hash of the request.
    pub fingerprint: u128,
    /// How long it is remembered, in milliseconds by the age of the group.
    pub keep_ms: u64,
}

/// A participant's vote.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Prepared {
    /// Every step can be applied. The items are locked until the attempt ends.
    Held(Vec<MutationReply>),
    /// Every step was applied: there is no other participant.
    Done(Vec<MutationReply>),
    /// Nothing is locked. Gives the reason for each step that was rejected.
    Refused(Vec<Option<MutationRefused>>),
    /// Nothing is locked: an earlier attempt with this token committed. These guests may not have settled it yet.
    Repeated(AttemptId, Vec<GroupId>),
    /// Nothing is locked: an earlier attempt with this token has not ended.
    InProgress,
    /// Nothing is locked: the token is bound to another request.
    Mismatch,
}
