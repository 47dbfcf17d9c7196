//! What each operation is to each check. The names of the rules appear in `stats` and in `docs/checks.md#accounting`.

use crate::dynamodb::global_table::FINAL_READ;
use crate::dynamodb::pagination::is_paged;
use crate::dynamodb::restore::{RESTORE, RESTORE_STEP};
use crate::history::{INDEX_READ, Operation, Outcome, POLL, REPLICA_READ, TRANSACTION};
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

/// The rule of a check. One that is not listed uses every response.
pub(super) fn of(check: &str) -> fn(&Operation<'_>) -> Role {
    match check {
        "linearizable" | "transfers" => strong,
        "bank" | "sessions" | "causal" => |op| if op.is_replica_read() { REPLICA } else { data(op) },
        "staleness" => |op| match op.f() {
            REPLICA_READ => REPLICA,
            INDEX_READ if op.is_eventual() => any(op),
            _ => data(op),
        },
        // A value that only a failed write brought is an aborted read.
        "provenance" | "isolation" | "set-full" | "global-table" => |op| match data(op) {
            FAILED if !is_read(op) => Context,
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

fn any(operation: &Operation<'_>) -> Role {
    let shows_state = || {
        is_read(operation)
            || operation.observed().is_some()
            || matches!(operation.f(), "cas" | "dequeue" | "drain" | "acquire" | "release" | TRANSACTION)
    };
    match operation.outcome() {
        Outcome::Ok if shows_state() && !is_initial(operation) => Examined,
        Outcome::Fail if operation.condition_failed() && shows_state() => Examined,
        Outcome::Fail => FAILED,
        Outcome::Info if is_read(operation) => UNANSWERED,
        Outcome::Ok | Outcome::Info => Context,
    }
}

/// For checks of a model's objects.
fn data(operation: &Operation<'_>) -> Role {
    if operation.is_on_index() { INDEX } else { any(operation) }
}

/// For checks of strongly consistent operations.
fn strong(operation: &Operation<'_>) -> Role {
    match data(operation) {
        Examined if operation.is_replica_read() => REPLICA,
        Examined if is_read(operation) && operation.is_eventual() => EVENTUAL,
        role => role,
    }
}
