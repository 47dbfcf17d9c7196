//! The facts of a counterexample that no scan of [`crate::causes`] explains.

use serde_json::Value;

use super::super::minimise::Core;
use super::{Fault, Object};
use crate::anomaly::{
    ABORTED_READ, DOUBLE_APPLY, DOUBLE_DEQUEUE, FALSE_EMPTY, LOST_ENQUEUE, NONLINEARIZABLE,
    OUT_OF_ORDER_DEQUEUE,
};
use crate::finding::facts::object::{ObjectFacts, Proof};
use crate::finding::{Finding, Op};
use crate::history::{Operation, Outcome};
use crate::model;

impl<O> Object<'_, O> {
    /// The indexes of a certificate's operations.
    pub(super) fn indexes(&self, certificate: &Core) -> Vec<u64> {
        certificate.members.iter().map(|&at| self.operation(at).index).collect()
    }

    /// The finding that a certificate proves. What is wrong may be known, and which parts of a response it is `about`.
    pub(super) fn finding(
        &self,
        model: &str,
        certificate: &Core,
        fault: Option<Fault>,
        about: Vec<Value>,
    ) -> Finding {
        let indexes = self.indexes(certificate);
        let proof = Proof::new(&indexes, about);
        let Some(Fault { kind, why, denied }) = fault else {
            return Finding::new(NONLINEARIZABLE, self.key, indexes, ObjectFacts::NoOrder { proof });
        };
        let (culprit, members) =
            (self.operation(denied), certificate.members.iter().map(|&at| self.operation(at)));
        let op = Op::from(culprit);
        let (facts, also_fits) = match (model, kind) {
            _ if model::find(model).is_none() => (ObjectFacts::Custom { why: why.to_owned(), proof }, None),
            (_, DOUBLE_DEQUEUE) => (ObjectFacts::DoubleDequeue { dequeue: op, proof }, Some(DOUBLE_APPLY)),
            (_, LOST_ENQUEUE) => {
                let members: Vec<&Operation<'_>> = members.collect();
                let is_left = |enqueue: &&&Operation<'_>| {
                    enqueue.f() == "enqueue" && !members.iter().any(|member| took(member, enqueue.argument()))
                };
                let candidates = members.iter().filter(is_left).count();
                let last = members.iter().filter_map(|member| member.ret).max();
                let has_failed = |op: &Operation<'_>| {
                    op.f() != "enqueue"
                        && op.outcome() == Outcome::Fail
                        && op.ret > Some(culprit.call)
                        && Some(op.call) < last
                };
                let failed = self.ops.iter().any(has_failed).then_some(ABORTED_READ);
                (ObjectFacts::LostEnqueue { enqueue: op, candidates, proof }, failed)
            }
            (_, OUT_OF_ORDER_DEQUEUE) => (ObjectFacts::OutOfOrderDequeue { proof }, None),
            (_, FALSE_EMPTY) => (ObjectFacts::FalseEmpty { dequeue: op, proof }, None),
            ("mutex", NONLINEARIZABLE) => (ObjectFacts::TokenNotIncreasing { acquire: op, proof }, None),
            (_, NONLINEARIZABLE) => (ObjectFacts::NoOrder { proof }, None),
            _ => (ObjectFacts::Custom { why: why.to_owned(), proof }, None),
        };
        let mut finding = Finding::new(kind, self.key, indexes, facts);
        finding.also_fits.extend(also_fits.map(str::to_owned));
        finding
    }
}

/// Whether a dequeue or drain returned this element.
fn took(operation: &Operation<'_>, element: &Value) -> bool {
    match (operation.f(), operation.result()) {
        ("dequeue", result) => result == Some(element),
        ("drain", Some(Value::Array(elements))) => elements.contains(element),
        _ => false,
    }
}
