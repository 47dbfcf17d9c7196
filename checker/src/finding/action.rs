//! What an operation asked for. Every description of an operation starts here, so all agree on what its `f` and `value` mean.

use std::sync::Arc;

use serde_json::Value;

use crate::api::{Recorded, Request};
use crate::history::payload::{CustomCall, is_request};
use crate::history::{
    INDEX_READ, OPEN_ACCOUNT, Operation, Outcome, POLL, REPLICA_READ, TRANSACTION, is_transaction,
};

/// An operation's request, whatever its outcome.
#[derive(Debug, Clone)]
pub enum Action<'h> {
    /// Reads an object.
    Read,
    /// Reads one node's copy of an object.
    ReadReplica,
    /// Reads a secondary index.
    ReadIndex,
    /// Stores a value. Null deletes the item.
    Write(&'h Value),
    /// Stores a value if the item has another. Null stands for an absent item.
    Cas {
        /// The value that the item must have.
        required: &'h Value,
        /// The value to store.
        new: &'h Value,
    },
    /// Adds to a set or a counter.
    Add(&'h Value),
    /// Removes an element from a set.
    Remove(&'h Value),
    /// Appends to a list, a log or a text.
    Append(&'h Value),
    /// Adds an element to a queue.
    Enqueue(&'h Value),
    /// Takes one element from a queue.
    Dequeue,
    /// Takes all elements from a queue.
    Drain,
    /// Asks for a lock, with a lease, a token or null.
    Acquire(&'h Value),
    /// Gives up a lock, with a token or null.
    Release(&'h Value),
    /// Moves money between the accounts of a bank. A missing field is null.
    Transfer {
        /// How much.
        amount: &'h Value,
        /// The account that pays.
        from: &'h Value,
        /// The account that receives.
        to: &'h Value,
    },
    /// Creates an account of a bank.
    Open {
        /// Its name.
        account: &'h Value,
        /// Its first balance.
        balance: i64,
    },
    /// Runs a list of steps. Their reads have values if the completion reports them.
    Transaction(&'h Value),
    /// Reads a log from this offset.
    PollLog(u64),
    /// Reads the new records of a table's stream.
    PollStream,
    /// Takes the backup with this number.
    Backup(&'h Value),
    /// Restores a table, as this argument requests.
    Restore(&'h Value),
    /// Sends a request that the check `api` compares with its model.
    Request(Arc<Request>),
    /// Calls a function of a library user's model, whose name implies nothing.
    Custom(CustomCall<'h>),
    /// Any other function, or one whose argument is malformed.
    Other,
}

impl<'h> Action<'h> {
    /// Interprets an operation's function and argument.
    #[must_use]
    pub fn of(operation: &Operation<'h>) -> Self {
        if let Some(call) = CustomCall::of_operation(operation) {
            return Self::Custom(call);
        }
        let argument = operation.argument();
        match operation.f() {
            "read" | "get" | "final-read" => Self::Read,
            REPLICA_READ => Self::ReadReplica,
            INDEX_READ => Self::ReadIndex,
            "write" | "put" => Self::Write(argument),
            "cas" if let Some([required, new]) = argument.as_array().map(Vec::as_slice) => {
                Self::Cas { required, new }
            }
            "add" => Self::Add(argument),
            "remove" => Self::Remove(argument),
            "append" => Self::Append(argument),
            "enqueue" => Self::Enqueue(argument),
            "dequeue" => Self::Dequeue,
            "drain" => Self::Drain,
            "acquire" => Self::Acquire(argument),
            "release" => Self::Release(argument),
            "transfer" => {
                Self::Transfer { amount: &argument["amount"], from: &argument["from"], to: &argument["to"] }
            }
            OPEN_ACCOUNT
                if let Some((account, balance)) =
                    argument.get("account").zip(argument["balance"].as_i64()) =>
            {
                Self::Open { account, balance }
            }
            POLL => operation.key().and(argument.as_u64()).map_or(Self::PollStream, Self::PollLog),
            "backup" => Self::Backup(argument),
            "restore" => Self::Restore(argument),
            f if is_request(f)
                && let Ok(recorded) = operation.invocation.value.parse::<Recorded>() =>
            {
                Self::Request(recorded.request)
            }
            // Other tools give transactions any name.
            f if f == TRANSACTION || is_transaction(argument) => Self::Transaction(steps(operation)),
            _ => Self::Other,
        }
    }

    /// Whether its result is the value of an object, or of one copy of it.
    #[must_use]
    pub fn is_read(&self) -> bool {
        matches!(self, Self::Read | Self::ReadReplica)
    }

    /// The value that it tries to store in a register. Null is a delete.
    #[must_use]
    pub fn written(&self) -> Option<&'h Value> {
        match *self {
            Self::Write(new) | Self::Cas { new, .. } => Some(new),
            _ => None,
        }
    }

    /// The value that a register must have for it to succeed. Null means that the item must be absent.
    #[must_use]
    pub fn required(&self) -> Option<&'h Value> {
        match *self {
            Self::Cas { required, .. } => Some(required),
            _ => None,
        }
    }
}

/// A transaction's steps, from its result or else its argument. The value of a `fail` or `info` may be a reason instead.
fn steps<'h>(operation: &Operation<'h>) -> &'h Value {
    let has_steps = |result: &&Value| match operation.outcome() {
        Outcome::Ok => result.is_array(),
        Outcome::Fail | Outcome::Info => is_transaction(result),
    };
    operation.result().filter(has_steps).unwrap_or(operation.argument())
}
