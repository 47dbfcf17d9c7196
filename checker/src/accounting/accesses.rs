//! Which objects an operation reads and writes, in any data model.
//!
//! An *object* is a key, or a register or list that a step of a transaction names. The coverage of final reads is counted in
//! objects. A `FinalState` says which functions of the model read an object's state.

use serde_json::Value;

use crate::history::{Key, Operation, POLL, TRANSACTION, elements};
use crate::model::descriptor::FinalState;

/// Identifies an object: the operation's key and, for a transaction, the register or list that one of its steps names.
pub(crate) type Object<'h> = (Option<&'h Key>, Option<Value>);

/// Calls `visit(object, is_write)` for each object that an operation accesses. Operations on an index access none, and a poll of
/// a stream reads the object without a key.
pub(crate) fn each_access<'h>(
    state: FinalState<'_>,
    operation: &Operation<'h>,
    mut visit: impl FnMut(Object<'h>, bool),
) {
    let f = operation.f();
    let is_read = match state {
        _ if operation.is_on_index() => return,
        _ if operation.is_replica_read() => true,
        FinalState::Transactions => return each_step(operation, visit),
        FinalState::Reads(_) if f == TRANSACTION => return each_step(operation, visit),
        FinalState::Reads(reads) | FinalState::Sweep { reads, .. } => reads.contains(&f),
        FinalState::Stream if f == POLL => return visit((None, None), false),
        FinalState::Stream => false,
        FinalState::MarkedRequests => operation.is_marked_final(),
    };
    visit((operation.key(), None), !is_read);
}

fn each_step<'h>(transaction: &Operation<'h>, mut visit: impl FnMut(Object<'h>, bool)) {
    let mut step = |act: &str, part| visit((transaction.key(), Some(part)), !matches!(act, "r" | "read"));

    // Unpacking the steps of a long history would multiply its memory.
    if let Some(packed) = transaction.lazy_argument().steps() {
        return packed.for_each(|packed| step(packed.act, packed.key.to_value()));
    }
    for parts in elements(transaction.argument()) {
        if let [Value::String(act), part, ..] = elements(parts) {
            step(act, part.clone());
        }
    }
}

/// The objects that an operation reads or writes, once for each access. Empty for an operation on an index.
pub(crate) fn accessed<'h>(state: FinalState<'_>, operation: &Operation<'h>) -> Vec<Object<'h>> {
    let mut objects = Vec::new();
    each_access(state, operation, |object, _| objects.push(object));
    objects
}

pub(crate) fn writes(state: FinalState<'_>, operation: &Operation<'_>) -> bool {
    let mut writes = false;
    each_access(state, operation, |_, is_write| writes |= is_write);
    writes
}

/// When the last-invoked write of any object ended, or began if it has no end. 0 if there is no write.
pub(crate) fn load_end_ns(state: FinalState<'_>, operations: &[Operation<'_>]) -> u64 {
    let last_write = operations.iter().rfind(|operation| writes(state, operation));
    last_write.map_or(0, Operation::last_event_ns)
}
