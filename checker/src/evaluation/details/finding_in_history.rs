//! One finding, with the history and the models that it was checked against: the input from which its diagrams are derived.
//!
//! A finding's *proof* is the operations that show the violation. Its *context* is further operations that help a reader.

use serde_json::Value;

use crate::anomaly::Anomaly;
use crate::finding::{Facts, Op};
use crate::history::{Operation, Outcome};

/// A history's operations, with the data model, consistency model and initial value that it was checked against.
#[derive(Debug, Clone, Copy)]
pub struct Setting<'a, 'h> {
    /// The history as the user gave it.
    pub operations: &'a [Operation<'h>],
    /// The data model.
    pub model: &'a str,
    /// The consistency model.
    pub promise: &'a str,
    /// The initial value, if one was given.
    pub initial: Option<&'a Value>,
}

#[derive(Clone, Copy)]
pub(super) struct FindingInHistory<'a, 'h> {
    pub(super) check: &'a str,
    pub(super) anomaly: &'a Anomaly,
    pub(super) facts: &'a Facts,
    pub(super) diagnosis: &'a Facts,
    pub(super) setting: Setting<'a, 'h>,
}

impl<'a, 'h> FindingInHistory<'a, 'h> {
    pub(super) fn operation(self, index: u64) -> Option<Operation<'h>> {
        let operations = self.setting.operations;
        operations.binary_search_by_key(&index, |op| op.index).ok().map(|at| operations[at])
    }

    pub(super) fn cited(self, op: Op) -> Option<Operation<'h>> {
        self.operation(op.index()?)
    }

    pub(super) fn proof(self) -> Vec<Operation<'h>> {
        self.anomaly.ops.iter().filter_map(|&index| self.operation(index)).collect()
    }

    /// The operations of the proof and of its context, in order of invocation.
    pub(super) fn story(self) -> Vec<Operation<'h>> {
        let mut indexes = [&self.anomaly.ops[..], &self.anomaly.context].concat();
        indexes.sort_unstable();
        indexes.dedup();
        indexes.into_iter().filter_map(|index| self.operation(index)).collect()
    }

    pub(super) fn of_key(self) -> impl Iterator<Item = &'a Operation<'h>> {
        self.setting.operations.iter().filter(move |op| op.key() == self.anomaly.key.as_ref())
    }

    /// The initial value of a key or an account. Null if none was given.
    pub(super) fn initial(self, name: &str) -> &'a Value {
        match self.setting.initial {
            Some(by_name @ Value::Object(_)) => &by_name[name],
            other => other.unwrap_or(&Value::Null),
        }
    }
}

/// Whether `first` was acknowledged before `second` was invoked.
#[must_use]
pub fn precedes(first: &Operation<'_>, second: &Operation<'_>) -> bool {
    first.outcome() == Outcome::Ok && first.ret.is_some_and(|ret| ret < second.call)
}

/// Whether `write` may have taken effect before `read` completed.
#[must_use]
pub fn may_affect(write: &Operation<'_>, read: &Operation<'_>) -> bool {
    write.outcome() != Outcome::Fail && read.ret.is_none_or(|ret| write.call < ret)
}
