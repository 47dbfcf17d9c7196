//! The role of each operation in each check. A check's `stats` count every operation once:
//!
//! - `used_examined`: their responses could fail the check.
//! - `used_as_context`: they may explain responses, as writes do.
//! - `ignored_failed`, `ignored_unanswered_reads`: they had no effect and show nothing.
//! - `ignored_eventual_reads`, `ignored_replica_reads`: this check does not apply to them; `provenance` checks their
//!   values.
//! - `ignored_index_operations`: left to `indexes`.
//! - `ignored_by_model`: a custom model left them out.
//! - `ignored_other_requests`: they name no API call, or are reads and steps that `restore` does not need.
//!
//! A *replica read* returns one node's local state, an *eventual read* is eventually consistent, and a *poll* reads a stream.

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

/// How the function `f` accesses the state in a data model. A function that the model lacks takes its meaning from another model,
/// or else counts as a write. In a custom model, replica reads and index operations are reads, and the rest conditional.
pub(super) fn access(model: &Descriptor, f: &str) -> Access {
    if model.kind.is_custom() {
        // Any response of a custom model may depend on the state.
        return if is_auxiliary(f) { Access::Read } else { Access::Conditional };
    }

    // Other tools name a transaction after its steps, such as `read`. If this model lacks the name, use its meaning in
    // another model.
    let function = model.function(f).or_else(|| MODELS.iter().find_map(|other| other.function(f)));
    function.map_or(Access::Write, |function| function.access)
}

/// The default role. An operation is examined if its response shows something about the state.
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

/// The role in checks of a model's objects. An operation is examined if its response shows something about the state. Other
/// writes are context. Index operations, indeterminate reads and failures other than false conditions are ignored.
pub(super) fn data(operation: &Operation<'_>, access: Access) -> Role {
    if operation.is_on_index() { INDEX } else { any(operation, access) }
}

/// Like `data`, but failed writes are context: a value that only a failed write wrote is an aborted read.
pub(super) fn with_failed_writes(operation: &Operation<'_>, access: Access) -> Role {
    match data(operation, access) {
        FAILED if access != Access::Read => Context,
        role => role,
    }
}

/// The role of an eventually consistent transaction: context if it writes, and otherwise ignored.
fn eventual_transaction(operation: &Operation<'_>) -> Role {
    if objects_of(operation.argument()).any(|(_, writes)| writes) { Context } else { EVENTUAL }
}

/// The role in checks of strongly consistent operations: like `data`, but replica reads and eventual reads are not examined.
pub(super) fn strong(operation: &Operation<'_>, access: Access) -> Role {
    match data(operation, access) {
        Examined if operation.is_replica_read() => REPLICA,
        Examined if access == Access::Read && operation.is_eventual() => EVENTUAL,
        Examined if operation.f() == TRANSACTION && operation.is_eventual() => {
            eventual_transaction(operation)
        }
        role => role,
    }
}

pub(super) fn linearizable(operation: &Operation<'_>, access: Access) -> Role {
    match strong(operation, access) {
        Examined if access == Access::BlindWrite => Context,
        role => role,
    }
}

/// The role in checks of what clients see: like `data`, but replica reads are ignored.
pub(super) fn of_clients(operation: &Operation<'_>, access: Access) -> Role {
    if operation.is_replica_read() { REPLICA } else { data(operation, access) }
}

pub(super) fn staleness(operation: &Operation<'_>, access: Access) -> Role {
    match operation.f() {
        REPLICA_READ => REPLICA,
        INDEX_READ if operation.is_eventual() => any(operation, access),
        _ => data(operation, access),
    }
}

pub(super) fn isolation(operation: &Operation<'_>, access: Access) -> Role {
    match with_failed_writes(operation, access) {
        Examined if operation.is_eventual() => eventual_transaction(operation),
        role => role,
    }
}

pub(super) fn indexes(operation: &Operation<'_>, access: Access) -> Role {
    match operation.f() {
        INDEX_READ => any(operation, access),
        _ if operation.outcome() == Outcome::Fail => FAILED,
        _ => Context,
    }
}

pub(super) fn log(operation: &Operation<'_>, access: Access) -> Role {
    if operation.outcome() == Outcome::Ok { Examined } else { with_failed_writes(operation, access) }
}

/// The role in the check of a stream: a poll with a result is examined, even if it failed. Everything else is context.
pub(super) fn stream(operation: &Operation<'_>, _: Access) -> Role {
    if operation.f() == POLL && operation.result().is_some() { Examined } else { Context }
}

pub(super) fn restore(operation: &Operation<'_>, _: Access) -> Role {
    match (operation.f(), operation.outcome()) {
        (RESTORE, Outcome::Ok) => Examined,
        (RESTORE, Outcome::Fail) => FAILED,
        (RESTORE, Outcome::Info) => UNANSWERED,
        ("read" | RESTORE_STEP, _) => OTHER,
        _ => Context,
    }
}

pub(super) fn availability(operation: &Operation<'_>, _: Access) -> Role {
    if operation.is_replica_read() { REPLICA } else { Examined }
}

/// The role in checks of API calls: an operation is examined if it names its call, and otherwise ignored.
pub(super) fn api_calls(operation: &Operation<'_>, _: Access) -> Role {
    if operation.api().is_some() { Examined } else { OTHER }
}

pub(super) fn pagination(operation: &Operation<'_>, _: Access) -> Role {
    if is_paged(operation) { Examined } else { Context }
}
