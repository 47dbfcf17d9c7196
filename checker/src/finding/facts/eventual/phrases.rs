//! The phrases that the explanations of findings about eventual consistency share: operations with their replicas, versions and
//! keys.

use serde_json::Value;

use super::State;
use crate::anomaly::Anomaly;
use crate::finding::narrator::Narrator;
use crate::finding::op::Op;
use crate::finding::wording::{named, shown};
use crate::history::{Operation, Outcome};

/// Describes the operations of one finding.
pub(super) struct Phrases<'t, 'a, 'h> {
    text: &'t Narrator<'a, 'h>,
    /// The elements that a quoted list must show, if it has them.
    elements: Vec<Value>,
    /// Whether the proof has several keys, so that each operation must name its own.
    names_keys: bool,
}

impl<'t, 'a, 'h> Phrases<'t, 'a, 'h> {
    pub(super) fn new(text: &'t Narrator<'a, 'h>, anomaly: &Anomaly, element: Option<&Value>) -> Self {
        let proof = || anomaly.ops.iter().filter_map(|&index| text.find(Op::Index(index)));
        let written = proof().filter(|op| matches!(op.f(), "add" | "remove")).map(Operation::argument);
        let elements = element.into_iter().chain(written).cloned().collect();
        Self { text, elements, names_keys: proof().any(|op| op.key() != anomaly.key.as_ref()) }
    }

    /// A copy that keeps these elements visible, instead of its own, when it shortens a list.
    pub(super) fn about(&self, elements: Vec<Value>) -> Self {
        Self { elements, ..*self }
    }

    /// A clause that describes an operation: `process 3 wrote 5 (0.951 s to 0.958 s)`, or `replica n1 held 5 (…)` for a replica
    /// read. It names a read's node if known, and the key if the finding has several. It can also describe the initial state.
    pub(super) fn clause(&self, op: Op) -> String {
        let Some(found) = self.text.find(op) else {
            let element = self.elements.first().map(|element| format!("had {}", shown(Some(element))));
            return self.text.did(op, element.as_deref().unwrap_or("was given"));
        };
        let key = if self.names_keys { format!(" on {}", named(found.key())) } else { String::new() };
        if !self.is_read(op) {
            return format!("{}{key}", self.text.clause(op));
        }
        let list = found.result().and_then(Value::as_array).map(|list| self.list(list));
        let value = list.unwrap_or_else(|| shown(found.result()));
        let verb = if found.result().is_none_or(Value::is_null) { "found" } else { "read" };
        let clause = match found.node() {
            Some(node) if found.is_replica_read() => {
                format!("replica {node} held {value} {}", self.text.when(found))
            }
            Some(node) => self.text.did(op, &format!("{verb} {value} through {node}")),
            None => self.text.did(op, &format!("{verb} {value}")),
        };
        clause + &key
    }

    /// Quotes a list, shortened to the neighbourhood of `self.elements`. If a number is missing from the list, the
    /// first greater number is shown instead, so that the reader sees the gap.
    fn list(&self, list: &[Value]) -> String {
        let anchor = |element: &Value| {
            let next = || list.iter().find(|other| other.as_i64() > element.as_i64().or(Some(i64::MAX)));
            list.iter().find(|other| *other == element).or_else(next).cloned()
        };
        Narrator::list(list, &self.elements.iter().filter_map(anchor).collect::<Vec<_>>())
    }

    /// A clause that describes the operation of `state`, with the versions in its response, if any:
    /// `process 3 wrote 5 (0.951 s to 0.958 s) as version n1/1:2`.
    pub(super) fn state(&self, state: &State) -> String {
        let clause = match (state.op, &state.value) {
            (Op::Initial, Some(value)) if self.elements.is_empty() => self.text.wrote(state.op, value),
            _ => self.clause(state.op),
        };
        match state.versions.as_slice() {
            [] => clause,
            [version] if self.is_read(state.op) => format!("{clause} at version {version}"),
            [version] => format!("{clause} as version {version}"),
            versions => format!("{clause} at versions {}", versions.join(", ")),
        }
    }

    pub(super) fn is_read(&self, op: Op) -> bool {
        self.text.find(op).is_some_and(|found| found.f() == "read" || found.is_replica_read())
    }

    /// A clause that says why a read cannot return the quoted value `what`: its `write` failed, began after the read, or does not
    /// exist (`None`). `verb` is the past tense for the last case, such as `wrote`.
    pub(super) fn unwritten(&self, what: &str, verb: &str, write: Option<Op>) -> String {
        match write {
            None => format!("nobody {verb} {what}"),
            Some(write) if self.text.outcome(write) == Some(Outcome::Fail) => {
                format!("{}, and a failed operation must have no effect", self.clause(write))
            }
            Some(write) => format!("{} only after that read had completed", self.clause(write)),
        }
    }
}
