//! The gaps in the final reads of a register.
//!
//! Without real time, a write that ended earlier may still replace a later one. So a final value is out of date only if an
//! acknowledged write must follow it: the value is the initial one, or the writer had seen it.

use rustc_hash::FxHashSet;

use super::{Gap, Subject, Write, precedes};
use crate::finding::facts::object::Lack;
use crate::history::Operation;

/// The first gap. With `in_sessions`, a client's write follows all that the client saw before. An old value is always a
/// state that once existed, so lag may explain it.
pub(super) fn gap<'o, 'h>(register: &Subject<'o, 'h>, in_sessions: bool) -> Option<Gap<'o, 'h>> {
    let successor = |read: &Operation<'h>| successor(register, read, in_sessions);
    register.reads.iter().find_map(|&read| {
        let (write, value) = successor(read)?;
        let lack = Lack::Write {
            write: write.into(),
            value: value.clone(),
            part: register.part.clone(),
            found: Some(register.shown(read).clone()).filter(|found| !found.is_null()),
            later_write: None,
        };
        let shown_by = register.reads.iter().copied().find(|other| successor(other).is_none());
        Some(Gap { read, lack, shown_by, is_bypassed: false })
    })
}

/// The writes that did not fail, in order of invocation.
pub(super) fn writes<'o, 'h>(register: &Subject<'o, 'h>) -> Vec<Write<'o, 'h>> {
    let of_operation = |&operation: &&'o Operation<'h>| {
        register
            .steps(operation)
            .into_iter()
            .filter_map(move |(is_write, value)| is_write.then_some((operation, value)))
    };
    register.operations.iter().flat_map(of_operation).collect()
}

/// A write that was acknowledged before `read` and must follow the value that it returned.
fn successor<'o, 'h>(
    register: &Subject<'o, 'h>,
    read: &Operation<'h>,
    in_sessions: bool,
) -> Option<Write<'o, 'h>> {
    let old = register.shown(read);
    // A value with two sources, such as the initial absence and a delete, may be there for the second time.
    if writes(register).iter().filter(|(_, value)| *value == old).count() + usize::from(old.is_null()) > 1 {
        return None;
    }

    let mut witnesses = FxHashSet::default();
    for &operation in register.operations.iter().filter(|operation| precedes(operation, read)) {
        let mut has_seen = old.is_null() || witnesses.contains(&operation.session());
        for (is_write, value) in register.steps(operation) {
            if is_write && has_seen && value != old {
                return Some((operation, value));
            }
            has_seen |= value == old;
        }
        witnesses.extend((has_seen && in_sessions).then(|| operation.session()));
    }
    None
}
