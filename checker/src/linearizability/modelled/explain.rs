//! Builds the finding for a linearizability counterexample that no scan of [`mod@crate::provenance::causes`] explains.
//!
//! A *proof* is a set of operations, its *members*, that shows the violation. A *certificate* is a minimised proof. An *entry*
//! is an operation that constrains the order.

use serde_json::Value;

use super::shrink::Ending;
use super::{Fault, Object};
use crate::anomaly::dynamodb::LOCK_HELD_TWICE;
use crate::anomaly::{
    ABORTED_READ, DOUBLE_APPLY, DOUBLE_DEQUEUE, FALSE_EMPTY, LOST_ENQUEUE, NONLINEARIZABLE,
    OUT_OF_ORDER_DEQUEUE, STALE_FENCING_TOKEN,
};
use crate::finding::cause::{Evidence, causes};
use crate::finding::facts::object::{ObjectFacts, Proof};
use crate::finding::{Facts, Finding, Op};
use crate::history::{Key, Operation, Outcome};
use crate::linearizability::counterexample::minimise::Core;
use crate::provenance::ObjectKind;

impl<O: Clone> Object<'_, O> {
    pub(super) fn indexes(&self, certificate: &Core) -> Vec<u64> {
        certificate.members.iter().map(|&at| self.operation(at).index).collect()
    }

    /// The stale-read finding for `certificate`, in an object that has an order if reads may lag temporarily. `read` is the
    /// index of the entry that is blamed.
    pub(super) fn lag_finding(&self, certificate: &Core, read: usize) -> Finding {
        let indexes = self.indexes(certificate);
        let read = self.operation(read).into();
        let facts = if certificate.irreducible {
            ObjectFacts::LaggingRead { read, proof: Proof::new(&indexes, Vec::new()) }
        } else {
            ObjectFacts::SearchFailed { response: read, operations: indexes.len() }
        };
        Finding::new(causes(Evidence::PASSING_LAG).main.name(), self.key, indexes, facts)
    }

    /// The `nonlinearizable` finding for `ending`, a proof that keeps all earlier operations and is minimised only at its end.
    /// Its message describes the last few operations, and only counts the earlier ones.
    pub(super) fn ending_finding(&self, ending: &Ending) -> Finding {
        let mut proof = Proof::new(&self.indexes(&ending.core), Vec::new());
        proof.omitted += ending.past;

        let certificate = ending.certificate();
        let mut finding = Finding::new(
            NONLINEARIZABLE,
            self.key,
            self.indexes(&certificate),
            ObjectFacts::NoOrder { proof },
        );
        finding.anomaly.irreducible = certificate.irreducible;
        finding
    }

    /// The finding that `certificate` proves. `objects` is the kind of a built-in model's objects (`None` for a custom model),
    /// `fault` the diagnosis, if known, and `about` the elements or registers that a response is wrong about.
    pub(super) fn finding(
        &self,
        objects: Option<ObjectKind>,
        certificate: &Core,
        fault: Option<Fault>,
        about: Vec<Value>,
    ) -> Finding {
        let members = certificate.members.iter().map(|&at| self.operation(at)).collect();
        let fault = fault.map(|fault| (fault, self.operation(fault.denied)));
        Counterexample { key: self.key, operations: &self.ops, members, fault }.finding(objects, about)
    }
}

/// A certificate without the model's types, so that its explanation is compiled once for all models.
struct Counterexample<'a> {
    key: Option<&'a Key>,
    /// All operations of the object.
    operations: &'a [Operation<'a>],
    members: Vec<&'a Operation<'a>>,
    /// The diagnosis, with the operation that it blames.
    fault: Option<(Fault, &'a Operation<'a>)>,
}

impl Counterexample<'_> {
    fn finding(self, objects: Option<ObjectKind>, about: Vec<Value>) -> Finding {
        let members = self.members;
        let indexes: Vec<u64> = members.iter().map(|member| member.index).collect();
        let mut proof = Proof::new(&indexes, about);
        if objects == Some(ObjectKind::Queue) {
            proof.enqueued = members[proof.omitted..].iter().copied().map(enqueued).collect();
        }

        // The diagnosis of API calls gives the same specific names, and also says which call is at fault.
        let has_api_calls = members.iter().any(|op| op.api().is_some());
        let Some((Fault { kind, why, .. }, culprit)) = self.fault else {
            let is_lock = objects == Some(ObjectKind::Lock);
            if is_lock && are_two_holders(&members) && !has_api_calls {
                let mut finding =
                    Finding::new(NONLINEARIZABLE, self.key, indexes, ObjectFacts::TwoHolders { proof });
                finding.specialise(LOCK_HELD_TWICE);
                return finding;
            }
            return Finding::new(NONLINEARIZABLE, self.key, indexes, ObjectFacts::NoOrder { proof });
        };

        let op = Op::from(culprit);
        let (facts, also_fits) = match (objects, kind) {
            (None, _) => (ObjectFacts::Custom { why: why.to_owned(), proof }, None),
            (_, DOUBLE_DEQUEUE) => (ObjectFacts::DoubleDequeue { dequeue: op, proof }, Some(DOUBLE_APPLY)),
            (_, LOST_ENQUEUE) => {
                let element = culprit.argument().clone();
                let candidates = members.iter().filter(|member| is_left_in_queue(member, &members)).count();
                let also_fits =
                    has_failed_removal(self.operations, culprit, &members).then_some(ABORTED_READ);
                (ObjectFacts::LostEnqueue { enqueue: op, element, candidates, proof }, also_fits)
            }
            (_, OUT_OF_ORDER_DEQUEUE) => (ObjectFacts::OutOfOrderDequeue { proof }, None),
            (_, FALSE_EMPTY) => (ObjectFacts::FalseEmpty { dequeue: op, proof }, None),
            (Some(ObjectKind::Lock), NONLINEARIZABLE) => {
                (ObjectFacts::TokenNotIncreasing { acquire: op, proof }, None)
            }
            (_, NONLINEARIZABLE) => (ObjectFacts::NoOrder { proof }, None),
            _ => (ObjectFacts::Custom { why: why.to_owned(), proof }, None),
        };

        let mut finding = Finding::new(kind, self.key, indexes, facts);
        finding.also_fits.extend(also_fits.map(str::to_owned));
        if matches!(finding.facts, Facts::Object(ObjectFacts::TokenNotIncreasing { .. })) && !has_api_calls {
            finding.specialise(STALE_FENCING_TOKEN);
        }
        finding
    }
}

/// The element of an enqueue. Null for other operations.
fn enqueued(operation: &Operation<'_>) -> Value {
    if operation.f() == "enqueue" { operation.argument().clone() } else { Value::Null }
}

/// Whether an operation enqueued an element that no member of the proof took.
fn is_left_in_queue(operation: &Operation<'_>, proof: &[&Operation<'_>]) -> bool {
    operation.f() == "enqueue" && !proof.iter().any(|member| took(member, operation.argument()))
}

/// Whether a failed operation other than an enqueue may have taken the element of `enqueue`: it was sent, ended after `enqueue`
/// began, and began before the last member of `proof` ended.
fn has_failed_removal(
    operations: &[Operation<'_>],
    enqueue: &Operation<'_>,
    proof: &[&Operation<'_>],
) -> bool {
    let end = proof.iter().filter_map(|member| member.ret).max();
    let mut failed = operations.iter().filter(|op| op.f() != "enqueue" && op.outcome() == Outcome::Fail);
    failed.any(|op| op.ret > Some(enqueue.call) && Some(op.call) < end && !op.was_never_sent())
}

fn are_two_holders(proof: &[&Operation<'_>]) -> bool {
    proof.len() == 2 && proof.iter().all(|op| op.f() == "acquire" && op.outcome() == Outcome::Ok)
}

/// Whether `proof` shows only a consequence of the lock violation that `earlier` proved. Both are indices in
/// `operations`.
///
/// If `earlier` shows two holders, that is so if `proof` adds only their releases and operations that were rejected
/// while either held the lock. Otherwise, both proofs must contain a rejected operation, and agree in all other
/// operations.
pub(super) fn is_same_lock_fault(operations: &[Operation<'_>], earlier: &[usize], proof: &[usize]) -> bool {
    let holders: Vec<&Operation<'_>> = earlier.iter().map(|&index| &operations[index]).collect();
    if !are_two_holders(&holders) {
        let cause = cause_of_rejection(operations, earlier);
        return cause.is_some() && cause == cause_of_rejection(operations, proof);
    }

    // From the later acquire to the later release, either holder explains a rejection.
    let releases = [earlier[0], earlier[1]].map(|acquire| release_of(operations, acquire));
    let ends = releases.map(|release| release.and_then(|index| operations[index].ret).unwrap_or(usize::MAX));
    let held_from = holders[0].call.max(holders[1].call);
    let held_until = ends[0].max(ends[1]);

    let others = proof.iter().filter(|&&index| !earlier.contains(&index) && !releases.contains(&Some(index)));
    others
        .map(|&index| &operations[index])
        .all(|op| op.condition_failed() && op.ret > Some(held_from) && op.call < held_until)
}

/// `proof` (indices in `operations`) without the operations whose condition failed. `None` if it has no such operation.
fn cause_of_rejection(operations: &[Operation<'_>], proof: &[usize]) -> Option<Vec<usize>> {
    let rest: Vec<usize> =
        proof.iter().copied().filter(|&index| !operations[index].condition_failed()).collect();
    (rest.len() < proof.len()).then_some(rest)
}

/// The index of the first release after `operations[acquire]` that did not fail and has its token or, if it gives none, its
/// process.
fn release_of(operations: &[Operation<'_>], acquire: usize) -> Option<usize> {
    let holder = &operations[acquire];
    (acquire..operations.len()).find(|&index| {
        let op = &operations[index];
        let is_own = match op.argument() {
            Value::Null => op.invocation.process == holder.invocation.process,
            token => Some(token) == holder.result(),
        };
        op.f() == "release" && op.outcome() != Outcome::Fail && is_own
    })
}

/// Whether a dequeue or drain returned this element.
fn took(operation: &Operation<'_>, element: &Value) -> bool {
    match (operation.f(), operation.result()) {
        ("dequeue", result) => result == Some(element),
        ("drain", Some(Value::Array(elements))) => elements.contains(element),
        _ => false,
    }
}
