//! What partitions say to each other of transactions, and keep of them.
//!
//! A transaction is carried out in *attempts*. One of the partitions whose items it changes is an attempt's *home*: what is
//! in that partition's log decides whether the attempt took place. [`crate::leader::transactions::coordinator`] has the protocol, and
//! [`crate::leader::state_machine::participant`] what partitions do in it.

use serde::{Deserialize, Serialize};

use crate::engine::{GroupId, TableId};
use crate::mutation::{Mutation, MutationRefused, MutationReply};

/// The number of an attempt. No two have the same.
pub type AttemptId = u128;

/// A partition's part in an attempt.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Part {
    /// The attempt.
    pub attempt: AttemptId,
    /// The partition that decides about it; none: the one that is asked.
    pub home: Option<GroupId>,
    /// The other partitions that take part; only the home is told.
    pub guests: Vec<GroupId>,
    /// The client's token, if it sent one; only the home is told.
    pub token: Option<Token>,
    /// What is to be done here. No two steps are about the same item.
    pub steps: Vec<Step>,
    /// When the transaction was asked for, as in [`Command::Write`](super::command::Command::Write).
    pub at_ms: u64,
    /// Whether to answer with what each item was and would be.
    pub with_images: bool,
    /// Nothing is to be held: it is known that the attempt will not take place, and only asked what there is against it here.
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

/// A client's token, and the request that it stands for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// As the client sent it.
    pub text: String,
    /// A hash of the request.
    pub fingerprint: u128,
    /// How long it is remembered, in milliseconds by the age of the group.
    pub keep_ms: u64,
}

/// What a partition says to its part in an attempt.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Prepared {
    /// Every step is possible. The items are held until the attempt ends.
    Held(Vec<MutationReply>),
    /// The same, and no other partition takes part: it took place.
    Done(Vec<MutationReply>),
    /// Nothing is held: what there is against each step, where there is something.
    Refused(Vec<Option<MutationRefused>>),
    /// Nothing is held: an earlier attempt for the same token took place. These partitions may not have heard of it yet.
    Repeated(AttemptId, Vec<GroupId>),
    /// Nothing is held: an earlier attempt for the same token has not ended.
    InProgress,
    /// Nothing is held: the token stands for another request.
    Mismatch,
}
