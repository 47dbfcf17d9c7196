//! The role of each operation in each check. The names of the rules appear in `stats` and in `docs/checks.md#accounting`.

use crate::dynamodb::global_table::FINAL_READ;
use crate::dynamodb::pagination::is_paged;
use crate::dynamodb::restore::{RESTORE, RESTORE_STEP};
use crate::history::{INDEX_READ, Operation, Outcome, POLL, REPLICA_READ, TRANSACTION, objects_of};
use crate::initial::is_initial;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// Its response could fail the check.
    Examined,
    /// It may explain the responses of others.
    Context,
    /// This rule makes it irrelevant.
    Ignored(&'static str),
}

use Role::{Context, Examined, Ignored};

const FAILED: Role = Ignored("failed");
const UNANSWERED: Role = Ignored("unanswered_reads");
const EVENTUAL: Role = Ignored("eventual_reads");
const REPLICA: Role = Ignored("replica_reads");
const INDEX: Role = Ignored("index_operations");
const OTHER: Role = Ignored("other_requests");

/// The function that assigns roles for a check. An unlisted check uses every response except those of index operations.
pub(super) fn of(check: &str, model: &str) -> fn(&Operation<'_>) -> Role {
    match check {
        // These models do not use what a write observed.
        "linearizable" if matches!(model, "set" | "kv" | "queue" | "unordered-queue") => {
            |op| match strong(op) {
                Examined if !is_read(op) && !is_removal(op) => Context,
                role => role,
            }
        }
        "linearizable" | "transfers" => strong,
        "bank" | "sessions" | "causal" => |op| if op.is_replica_read() { REPLICA } else { data(op) },
        "staleness" => |op| match op.f() {
            REPLICA_READ => REPLICA,
            INDEX_READ if op.is_eventual() => any(op),
            _ => data(op),
        },
        "provenance" | "set-full" | "global-table" => with_failed_writes,
        "isolation" => |op| match with_failed_writes(op) {
            Examined if op.is_eventual() => eventual_transaction(op),
            role => role,
        },
        "indexes" => |op| match op.f() {
            INDEX_READ => any(op),
            _ if op.outcome() == Outcome::Fail => FAILED,
            _ => Context,
        },
        // A poll that failed still lists records.
        "stream" => |op| if op.f() == POLL && op.result().is_some() { Examined } else { Context },
        "restore" => |op| match (op.f(), op.outcome()) {
            (RESTORE, Outcome::Ok) => Examined,
            (RESTORE, Outcome::Fail) => FAILED,
            (RESTORE, Outcome::Info) => UNANSWERED,
            ("read" | RESTORE_STEP, _) => OTHER,
            _ => Context,
        },
        "availability" => |op| if op.is_replica_read() { REPLICA } else { Examined },
        "responses" | "ttl" => |op| if op.api().is_some() { Examined } else { OTHER },
        "pagination" => |op| if is_paged(op) { Examined } else { Context },
        _ => data,
    }
}

fn is_read(operation: &Operation<'_>) -> bool {
    matches!(operation.f(), "read" | "get" | FINAL_READ | REPLICA_READ | INDEX_READ)
}

fn is_removal(operation: &Operation<'_>) -> bool {
    matches!(operation.f(), "dequeue" | "drain")
}

fn any(operation: &Operation<'_>) -> Role {
    let is_conditional = || {
        operation.observed().is_some() || matches!(operation.f(), "cas" | "acquire" | "release" | TRANSACTION)
    };
    let shows_state = || is_read(operation) || is_removal(operation) || is_conditional();
    match operation.outcome() {
        Outcome::Ok if shows_state() && !is_initial(operation) => Examined,
        Outcome::Fail if operation.condition_failed() && is_conditional() => Examined,
        Outcome::Fail => FAILED,
        Outcome::Info if is_read(operation) => UNANSWERED,
        Outcome::Ok | Outcome::Info => Context,
    }
}

/// For checks of a model's objects.
fn data(operation: &Operation<'_>) -> Role {
    if operation.is_on_index() { INDEX } else { any(operation) }
}

/// Keeps failed writes as context: a value that only a failed write wrote is an aborted read.
fn with_failed_writes(operation: &Operation<'_>) -> Role {
    match data(operation) {
        FAILED if !is_read(operation) => Context,
        role => role,
    }
}

/// Only the writes of an eventually consistent transaction are used.
fn eventual_transaction(operation: &Operation<'_>) -> Role {
    if objects_of(operation.argument()).any(|(_, writes)| writes) { Context } else { EVENTUAL }
}

/// For checks of strongly consistent operations.
fn strong(operation: &Operation<'_>) -> Role {
    match data(operation) {
        Examined if operation.is_replica_read() => REPLICA,
        Examined if is_read(operation) && operation.is_eventual() => EVENTUAL,
        Examined if operation.f() == TRANSACTION && operation.is_eventual() => {
            eventual_transaction(operation)
        }
        role => role,
    }
}
