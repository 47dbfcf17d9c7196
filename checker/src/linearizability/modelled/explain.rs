//! The facts of a counterexample that no scan of [`mod@crate::provenance::causes`] explains.

use serde_json::Value;

use super::{Fault, Object};
use crate::anomaly::dynamodb::LOCK_HELD_TWICE;
use crate::anomaly::{
    ABORTED_READ, DOUBLE_APPLY, DOUBLE_DEQUEUE, FALSE_EMPTY, LOST_ENQUEUE, NONLINEARIZABLE,
    OUT_OF_ORDER_DEQUEUE, STALE_FENCING_TOKEN,
};
use crate::finding::cause::{Evidence, causes};
use crate::finding::facts::object::{ObjectFacts, Proof};
use crate::finding::{Facts, Finding, Op};
use crate::history::{Operation, Outcome};
use crate::linearizability::counterexample::minimise::Core;
use crate::provenance::ObjectKind;

impl<O: Clone> Object<'_, O> {
    pub(super) fn indexes(&self, certificate: &Core) -> Vec<u64> {
        certificate.members.iter().map(|&at| self.operation(at).index).collect()
    }

    /// The finding that a certificate proves in an object that passing lag explains.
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

    /// The finding that a certificate proves. `fault` is the diagnosis, if known, and `about` the wrong parts of a response.
    pub(super) fn finding(
        &self,
        objects: Option<ObjectKind>,
        certificate: &Core,
        fault: Option<Fault>,
        about: Vec<Value>,
    ) -> Finding {
        let indexes = self.indexes(certificate);
        let members: Vec<&Operation<'_>> = certificate.members.iter().map(|&at| self.operation(at)).collect();
        let mut proof = Proof::new(&indexes, about);
        if objects == Some(ObjectKind::Queue) {
            let element =
                |op: &&Operation<'_>| if op.f() == "enqueue" { op.argument().clone() } else { Value::Null };
            proof.enqueued = members[proof.omitted..].iter().map(element).collect();
        }
        let Some(Fault { kind, why, denied }) = fault else {
            // The diagnosis of API calls gives the same name, and also says which call is at fault.
            let is_lock = objects == Some(ObjectKind::Lock);
            if is_lock && are_two_holders(&members) && members.iter().all(|op| op.api().is_none()) {
                let mut finding =
                    Finding::new(NONLINEARIZABLE, self.key, indexes, ObjectFacts::TwoHolders { proof });
                finding.specialise(LOCK_HELD_TWICE);
                return finding;
            }
            return Finding::new(NONLINEARIZABLE, self.key, indexes, ObjectFacts::NoOrder { proof });
        };
        let culprit = self.operation(denied);
        let op = Op::from(culprit);
        let (facts, also_fits) = match (objects, kind) {
            (None, _) => (ObjectFacts::Custom { why: why.to_owned(), proof }, None),
            (_, DOUBLE_DEQUEUE) => (ObjectFacts::DoubleDequeue { dequeue: op, proof }, Some(DOUBLE_APPLY)),
            (_, LOST_ENQUEUE) => {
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
                (
                    ObjectFacts::LostEnqueue {
                        enqueue: op,
                        element: culprit.argument().clone(),
                        candidates,
                        proof,
                    },
                    failed,
                )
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
        if matches!(finding.facts, Facts::Object(ObjectFacts::TokenNotIncreasing { .. }))
            && members.iter().all(|op| op.api().is_none())
        {
            finding.specialise(STALE_FENCING_TOKEN);
        }
        finding
    }
}

fn are_two_holders(proof: &[&Operation<'_>]) -> bool {
    proof.len() == 2 && proof.iter().all(|op| op.f() == "acquire" && op.outcome() == Outcome::Ok)
}

/// Whether the proof of a lock's violation shows only a further effect of the `earlier` one: another acquire that was
/// rejected after the same release, or the end of two holders' time. Both are given as places in `operations`.
pub(super) fn is_same_lock_fault(operations: &[Operation<'_>], earlier: &[usize], proof: &[usize]) -> bool {
    let is_rejected = |place: usize| operations[place].condition_failed();
    let holders: Vec<&Operation<'_>> = earlier.iter().map(|&place| &operations[place]).collect();
    if !are_two_holders(&holders) {
        let [before, now] = [earlier, proof].map(|all| all.iter().filter(|&&place| !is_rejected(place)));
        return [earlier, proof].iter().all(|all| all.iter().any(|&place| is_rejected(place)))
            && before.eq(now);
    }
    let release = |acquire: usize| {
        let holder = &operations[acquire];
        (acquire..operations.len()).find(|&place| {
            let op = &operations[place];
            let is_own = match op.argument() {
                Value::Null => op.invocation.process == holder.invocation.process,
                token => Some(token) == holder.result(),
            };
            op.f() == "release" && op.outcome() != Outcome::Fail && is_own
        })
    };
    let releases = [earlier[0], earlier[1]].map(release);
    let is_held = |op: &Operation<'_>| {
        let is_before = |release: &Option<usize>| {
            release.and_then(|place| operations[place].ret).is_none_or(|end| op.call < end)
        };
        holders.iter().all(|holder| op.ret > Some(holder.call)) && releases.iter().any(is_before)
    };
    proof.iter().all(|&place| {
        earlier.contains(&place)
            || releases.contains(&Some(place))
            || (is_rejected(place) && is_held(&operations[place]))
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
