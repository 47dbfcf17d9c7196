//! The role of each operation in each check. The names of the rules appear in `stats` and in
//! `docs/checks/core-checks.md#accounting`.

use crate::dynamodb::pagination::is_paged;
use crate::dynamodb::restore::{RESTORE, RESTORE_STEP};
use crate::history::{INDEX_READ, Operation, Outcome, POLL, REPLICA_READ, TRANSACTION, objects_of};
use crate::model::descriptor::{Access, Descriptor};
use crate::model::{MODELS, is_auxiliary};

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
pub(super) fn of(check: &str) -> fn(&Operation<'_>, Access) -> Role {
    match check {
        "linearizable" => |op, access| match strong(op, access) {
            Examined if access == Access::BlindWrite => Context,
            role => role,
        },
        "transfers" | "sequential" => strong,
        "bank" | "sessions" | "causal" => {
            |op, access| if op.is_replica_read() { REPLICA } else { data(op, access) }
        }
        "staleness" => |op, access| match op.f() {
            REPLICA_READ => REPLICA,
            INDEX_READ if op.is_eventual() => any(op, access),
            _ => data(op, access),
        },
        "provenance" | "set-full" | "global-table" => with_failed_writes,
        "isolation" => |op, access| match with_failed_writes(op, access) {
            Examined if op.is_eventual() => eventual_transaction(op),
            role => role,
        },
        "indexes" => |op, access| match op.f() {
            INDEX_READ => any(op, access),
            _ if op.outcome() == Outcome::Fail => FAILED,
            _ => Context,
        },
        "log" => {
            |op, access| if op.outcome() == Outcome::Ok { Examined } else { with_failed_writes(op, access) }
        }
        // A poll that failed still lists records.
        "stream" => |op, _| if op.f() == POLL && op.result().is_some() { Examined } else { Context },
        "restore" => |op, _| match (op.f(), op.outcome()) {
            (RESTORE, Outcome::Ok) => Examined,
            (RESTORE, Outcome::Fail) => FAILED,
            (RESTORE, Outcome::Info) => UNANSWERED,
            ("read" | RESTORE_STEP, _) => OTHER,
            _ => Context,
        },
        "availability" => |op, _| if op.is_replica_read() { REPLICA } else { Examined },
        "responses" | "ttl" => |op, _| if op.api().is_some() { Examined } else { OTHER },
        "pagination" => |op, _| if is_paged(op) { Examined } else { Context },
        _ => data,
    }
}

/// What a function does in a model, which is `None` if it is a custom one.
pub(super) fn access(model: Option<&Descriptor>, f: &str) -> Access {
    let Some(model) = model else {
        // Any response of a custom model may depend on the state.
        return if is_auxiliary(f) { Access::Read } else { Access::Conditional };
    };
    // Other tools name a transaction after its steps, such as `read`. That means what it does in other models.
    let function = model.function(f).or_else(|| MODELS.iter().find_map(|other| other.function(f)));
    function.map_or(Access::Write, |function| function.access)
}

fn any(operation: &Operation<'_>, access: Access) -> Role {
    let is_conditional = || access == Access::Conditional || operation.observed().is_some();
    let shows_state = || matches!(access, Access::Read | Access::Removal) || is_conditional();
    match operation.outcome() {
        Outcome::Ok if shows_state() && !operation.is_initial() => Examined,
        Outcome::Fail if operation.condition_failed() && is_conditional() => Examined,
        Outcome::Fail => FAILED,
        Outcome::Info if access == Access::Read => UNANSWERED,
        Outcome::Ok | Outcome::Info => Context,
    }
}

/// For checks of a model's objects.
fn data(operation: &Operation<'_>, access: Access) -> Role {
    if operation.is_on_index() { INDEX } else { any(operation, access) }
}

/// Keeps failed writes as context: a value that only a failed write wrote is an aborted read.
fn with_failed_writes(operation: &Operation<'_>, access: Access) -> Role {
    match data(operation, access) {
        FAILED if access != Access::Read => Context,
        role => role,
    }
}

/// Only the writes of an eventually consistent transaction are used.
fn eventual_transaction(operation: &Operation<'_>) -> Role {
    if objects_of(operation.argument()).any(|(_, writes)| writes) { Context } else { EVENTUAL }
}

/// For checks of strongly consistent operations.
fn strong(operation: &Operation<'_>, access: Access) -> Role {
    match data(operation, access) {
        Examined if operation.is_replica_read() => REPLICA,
        Examined if access == Access::Read && operation.is_eventual() => EVENTUAL,
        Examined if operation.f() == TRANSACTION && operation.is_eventual() => {
            eventual_transaction(operation)
        }
        role => role,
    }
}
