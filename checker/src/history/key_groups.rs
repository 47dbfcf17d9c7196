//! Groups of keys that operations connect. No operation spans two groups, so each is a history of its own.
//!
//! Only the hashes of keys are stored, which takes about 20 bytes for each key that is connected to another. A hash
//! collision merges two groups, which does no harm.

use std::hash::{BuildHasher, Hash};

use rustc_hash::{FxBuildHasher, FxHashMap};
use serde_json::Value;

use super::{Event, INDEX_READ, Key, LazyValue, Operation, Outcome, Packed, Scalar, TRANSACTION};

/// The hash that stands for the object of the operations without a key.
const NO_KEY: u32 = u32::MAX;

/// The error for an operation whose keys are not known, so that it may concern any key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnknownKeys;

/// Calls `visit` with the hash of each key that an operation touches, whatever its outcome: its own `key`, or the keys in a
/// transaction's steps. A key may be visited several times. Fails for an index read, and if a step's key is neither an integer
/// nor a string.
pub fn connected_keys(operation: &Operation<'_>, visit: &mut impl FnMut(u32)) -> Result<(), UnknownKeys> {
    // An index read counts as a read of every item in the index.
    if operation.f() == INDEX_READ {
        return Err(UnknownKeys);
    }
    if !has_keys_in_steps(operation.invocation) {
        visit(hash_of(operation.key()));
        return Ok(());
    }

    keys_of_steps(&operation.invocation.value, visit)?;

    // Pairing lets a result differ from its request, and the checks believe the result.
    match operation.completion {
        Some(result) if operation.outcome() == Outcome::Ok && !result.value.is_null() => {
            keys_of_steps(&result.value, visit)
        }
        _ => Ok(()),
    }
}

/// Whether this invokes a transaction whose steps name keys. If a transaction has a `key` of its own, its steps name
/// parts of that one object instead.
pub(crate) fn has_keys_in_steps(invocation: &Event) -> bool {
    invocation.key.is_none() && (invocation.f == TRANSACTION || invocation.value.is_transaction())
}

/// Visits the hash of each step's key. Fails unless every key is an integer or a string, because any other may be or
/// contain null, which is a wildcard.
fn keys_of_steps(steps: &LazyValue, visit: &mut impl FnMut(u32)) -> Result<(), UnknownKeys> {
    // Unpacking the steps of a long history would multiply its memory.
    if let Some(packed) = steps.steps() {
        for step in packed {
            visit(match step.key {
                Packed::Scalar(Scalar::Integer(number)) => hash(number),
                Packed::Scalar(Scalar::Text(text)) => hash(text),
                Packed::Scalar(Scalar::Null) | Packed::List(_) => return Err(UnknownKeys),
            });
        }
        return Ok(());
    }

    for step in steps.as_array().ok_or(UnknownKeys)? {
        visit(match &step[1] {
            Value::String(text) => hash(text.as_str()),
            other => hash(other.as_i64().ok_or(UnknownKeys)?),
        });
    }
    Ok(())
}

/// The 32-bit hash of an operation's `key`, or `NO_KEY` for `None`.
#[must_use]
pub fn hash_of(key: Option<&Key>) -> u32 {
    match key {
        None => NO_KEY,
        Some(Key::Int(number)) => hash(*number),
        Some(Key::Text(name)) => hash(name.as_str()),
    }
}

fn hash(key: impl Hash) -> u32 {
    // The factor spreads consecutive keys over the top bits.
    (FxBuildHasher.hash_one(key).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as u32
}

/// The hash of the first key that an invocation names, or `NO_KEY` if its keys are unknown. This identifies the
/// operation's group before the operation completes.
#[must_use]
pub fn first_key(invocation: &Event) -> u32 {
    let mut first = None;
    let known = connected_keys(&Operation::open(invocation), &mut |key| first = first.or(Some(key)));

    known.ok().and(first).unwrap_or(NO_KEY)
}

/// The keys that some operations connect, as a disjoint-set forest.
#[derive(Debug, Default)]
pub struct KeyGroups {
    /// The parent of each key's hash. A hash without a parent is the root, which identifies the group.
    parents: FxHashMap<u32, u32>,
    /// Whether an operation with unknown keys has connected all of them.
    is_one_group: bool,
}

impl KeyGroups {
    /// Merges the groups of all keys that an operation touches. If its keys are unknown, all keys become one group for good.
    pub fn add(&mut self, operation: &Operation<'_>) {
        if self.is_one_group {
            return;
        }

        let mut group = self.group_of(first_key(operation.invocation));
        if connected_keys(operation, &mut |key| group = self.join(group, key)).is_err() {
            *self = Self { is_one_group: true, ..Self::default() };
        }
    }

    /// The id of the group that contains the key with hash `key`: the hash of one of the group's keys, or `NO_KEY` if all keys
    /// are one group.
    #[must_use]
    pub fn group_of(&self, mut key: u32) -> u32 {
        if self.is_one_group {
            return NO_KEY;
        }

        while let Some(&parent) = self.parents.get(&key) {
            key = parent;
        }
        key
    }

    /// Merges a key's group with `group`, and returns the root of the merged group.
    fn join(&mut self, group: u32, key: u32) -> u32 {
        let other = self.group_of(key);
        if other == group {
            return group;
        }

        // Linking by a random priority keeps the trees shallow. The priority comes from the hash's low bits, because
        // the top bits decide in which batch of keys the group is checked.
        let (parent, child) =
            if group.reverse_bits() < other.reverse_bits() { (group, other) } else { (other, group) };
        self.parents.insert(child, parent);
        parent
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::{HistoryBuilder, Names, pair};

    /// For each of the keys 2 to 4, whether it is in the group of key 1. Packed steps must give the same result.
    fn joined_to_first(history: HistoryBuilder) -> [bool; 3] {
        let parsed = history.events();
        let lines = parsed.iter().map(|event| serde_json::to_vec(event).unwrap());
        let packed = lines.map(|line| Names::default().event(&line).unwrap()).collect();

        let [one, other] = [parsed, packed].map(|events: Vec<Event>| {
            let mut groups = KeyGroups::default();
            pair(&events).unwrap().iter().for_each(|operation| groups.add(operation));
            [2_i64, 3, 4].map(|key| groups.group_of(hash(key)) == groups.group_of(hash(1_i64)))
        });
        assert_eq!(one, other);
        one
    }

    #[test]
    fn transactions_connect_their_keys_whatever_their_outcome() {
        let history = HistoryBuilder::new()
            .invoke(0, "txn", json!([["r", 1, null], ["append", "x", 1]]))
            .fail(0)
            .invoke(0, "txn", json!([["r", 4, null], ["r", "1", null]]))
            .invoke(1, "txn", json!([["append", 3, 1], ["append", 2, 1]]))
            .invoke(2, "txn", json!([["r", "x", null], ["r", 2, null]]));

        assert_eq!(joined_to_first(history), [true, true, false]);
    }

    #[test]
    fn the_steps_of_an_operation_with_a_key_connect_nothing() {
        let history = HistoryBuilder::new().on(1).invoke(0, "txn", json!([["r", 1, null], ["w", 2, 1]]));

        assert_eq!(joined_to_first(history), [false; 3]);
    }

    #[test]
    fn an_operation_with_unknown_keys_connects_everything() {
        let known = json!([["r", 1, null]]);
        let wildcard = json!([["r", null, null]]);

        for (request, result) in [(&Value::Null, &known), (&wildcard, &known), (&known, &wildcard)] {
            let history = HistoryBuilder::new().invoke(0, "txn", request.clone()).ok(0, result.clone());
            assert_eq!(joined_to_first(history), [true; 3], "{request} {result}");
        }
        assert_eq!(joined_to_first(HistoryBuilder::new().invoke(0, INDEX_READ, ())), [true; 3]);
    }
}
