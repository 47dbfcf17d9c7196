//! Verifies a certificate (a minimal counterexample to linearizability) directly from its definition. Its operations are its
//! *members*. To *weaken* an operation is to ignore its response and make its effect optional.
//!
//! `docs/reference/interface.md#certificates`: the history (of that key) stays non-linearizable when every operation
//! outside the certificate is weakened, and becomes linearizable when any member is weakened too. So for a
//! certificate of k members, [`verify`] decides k + 1 times whether a weakened history is linearizable.
//!
//! This is cheap even for millions of operations, because a weakened operation is optional, loses its response, and usually
//! loses its interval. For a register, `outline` reduces the weak writes to a small graph once, and `search` tries every
//! order of the members on it. For other models, `models` interprets the operations and searches.
//!
//! Example: write 1, write 2 and a read of 1 run in sequence. All three are members: weakening the read drops its result,
//! and weakening either write lets write 1 be the last write before the read.
//!
//! Every reduction is exact, and its module says why. If values repeat, the problem is hard and a search may exhaust its
//! step budget. The result is then [`CertificateFault::Undecided`].
//!
//! # Definition
//!
//! The `ops` of a linearizability anomaly are a minimal counterexample. Take the object's history without
//! what earlier findings `dropped`. Then:
//!
//! 1. If every operation outside `ops` is weakened, the history is still not linearizable.
//! 2. If any one of `ops` is weakened too, it becomes linearizable. `"irreducible": false` means that this was not shown.
//!
//! `certificate/semantics.rs` defines the weak form of each operation. For other anomalies, `ops` contradict each other.

mod models;
mod outline;
mod placed;
mod search;
mod semantics;
mod strength;
mod symbols;

use std::collections::BTreeMap;

use models::{counter, generic, kv, multi_register, mutex, queue, set, unordered_queue};
use outline::Outline;
use search::{Exhausted, linearizable};
use semantics::{Excluded, Reading};
pub use strength::Strength;
use strength::{Decision, prove};

pub use super::error::CertificateFault;
use super::exclusion;
use crate::anomaly::{DOUBLE_APPLY, NONLINEARIZABLE};
use crate::collections::parallel::in_parallel;
use crate::history::{Event, EventType, Key, Operation, Outcome, by_key, pair};
use crate::specification::Model;
use crate::verdict::{Anomaly, Dropped, Facet};

/// The step budget for one certificate of a register.
const STEPS: u64 = 5_000_000;

/// The step budget for one search in other models. It is lower because each step may store a state.
const MODELLED_STEPS: u64 = 300_000;

/// Verifies the certificate of one anomaly of the `linearizable` check. It must be the first anomaly found on its key, because
/// nothing is excluded from the history. `model` names the data model.
///
/// # Errors
///
/// The reason why the certificate is not confirmed.
pub fn verify(events: &[Event], model: &str, anomaly: &Anomaly) -> Result<(), CertificateFault> {
    verify_all(events, model, std::slice::from_ref(anomaly)).pop().unwrap_or(Err(CertificateFault::Empty))
}

/// Verifies the certificates of all anomalies of one history, in the order in which they were found. Each is checked against
/// the history minus what the earlier ones of its key `dropped`. The results are in the same order. `model` names the data model.
#[must_use]
pub fn verify_all(events: &[Event], model: &str, anomalies: &[Anomaly]) -> Vec<Result<(), CertificateFault>> {
    if anomalies.is_empty() {
        return Vec::new();
    }
    let operations = match pair(events) {
        Ok(operations) => operations,
        Err(error) => return anomalies.iter().map(|_| Err(error.clone().into())).collect(),
    };
    let mut objects = by_key(&operations);
    let mut found: BTreeMap<Option<&Key>, Vec<usize>> = BTreeMap::new();
    for (at, anomaly) in anomalies.iter().enumerate() {
        found.entry(anomaly.key.as_ref()).or_default().push(at);
    }
    let found: Vec<_> = found.into_iter().map(|(key, positions)| (objects.remove(&key), positions)).collect();
    let answers = in_parallel(found.into_iter(), |(object, positions)| {
        let key = Findings { all: &operations, object: object.unwrap_or_default(), model };
        let answers = key.verify(&positions.iter().map(|&at| &anomalies[at]).collect::<Vec<_>>());
        positions.into_iter().zip(answers).collect::<Vec<_>>()
    });
    let mut answers: Vec<_> = answers.into_iter().flatten().collect();
    answers.sort_by_key(|&(at, _)| at);
    answers.into_iter().map(|(_, answer)| answer).collect()
}

/// The context for verifying the anomalies of one key.
struct Findings<'h> {
    /// The operations of all keys.
    all: &'h [Operation<'h>],
    object: Vec<Operation<'h>>,
    model: &'h str,
}

impl Findings<'_> {
    fn verify(&self, anomalies: &[&Anomaly]) -> Vec<Result<(), CertificateFault>> {
        let is_register = matches!(self.model, "register" | "cas-register");
        let dropped: Vec<&[Dropped]> = anomalies.iter().map(|anomaly| anomaly.dropped.as_slice()).collect();
        let changes = if is_register { exclusion::changes(&self.object, &dropped) } else { Vec::new() };
        let failures = if is_register { BTreeMap::new() } else { self.failures(&dropped) };
        let mut object = self.object.clone();
        let mut answers = Vec::with_capacity(anomalies.len());
        // The exclusions so far. For a register, they are applied to its operations instead.
        let mut aside = Excluded::default();
        for (at, anomaly) in anomalies.iter().enumerate() {
            answers.push(match self.verify_one(&object, anomaly, &aside) {
                // The anomaly does not claim to be minimal.
                Err(CertificateFault::NotNeeded { .. }) if !anomaly.irreducible => Ok(()),
                answer => answer,
            });
            for (position, change) in changes.get(at).into_iter().flatten() {
                object[*position] = change.operation(&object[*position]);
            }
            for dropped in anomaly.dropped.iter().filter(|_| !is_register) {
                let acknowledged = dropped.op.filter(|_| dropped.facet == Facet::Acknowledgements);
                if let Some((position, completion)) = acknowledged.and_then(|index| failures.get(&index)) {
                    object[*position].completion = Some(completion);
                }
                match acknowledged.filter(|_| anomaly.kind == DOUBLE_APPLY) {
                    Some(index) => aside.repeated.push(index),
                    None => aside.dropped.push(dropped.clone()),
                }
            }
        }
        answers
    }

    /// The failed operations that some finding's `dropped` list makes indeterminate. Maps each one's index to its position in
    /// `self.object`, the key's operations, and an `info` completion to replace the failure.
    fn failures(&self, dropped: &[&[Dropped]]) -> BTreeMap<u64, (usize, Event)> {
        let failure = |dropped: &Dropped| {
            let index = dropped.op.filter(|_| dropped.facet == Facet::Acknowledgements)?;
            let position = self.object.binary_search_by_key(&index, |operation| operation.index).ok()?;
            let failure = self.object[position]
                .completion
                .filter(|_| self.object[position].outcome() == Outcome::Fail)?;
            Some((index, (position, Event { kind: EventType::Info, ..failure.clone() })))
        };
        dropped.iter().copied().flatten().filter_map(failure).collect()
    }

    /// Verifies one anomaly's certificate against `object`, the operations of its key. `dropped` is what earlier findings
    /// excluded. A model without a verifier gives `Undecided`.
    fn verify_one(
        &self,
        object: &[Operation<'_>],
        anomaly: &Anomaly,
        dropped: &Excluded,
    ) -> Result<(), CertificateFault> {
        let members = member_positions(self.all, object, &anomaly.ops)?;
        let claim = Claim { object, anomaly, dropped };
        match self.model {
            "register" | "cas-register" => of_register(object, &members, anomaly.irreducible, STEPS).1,
            "multi-register" => claim.verify(multi_register::read, &multi_register::can_be_ordered),
            "counter" => claim.verify(counter::read, &counter::can_be_ordered),
            "set" => claim.verify(set::read, &set::can_be_ordered),
            "queue"
                if (anomaly.kind != NONLINEARIZABLE || object.iter().any(|op| op.f() == "drain"))
                    && queue::are_unique(object) =>
            {
                Claim { object: &queue::relevant(object, &members), ..claim }
                    .verify(queue::read_unique, &queue::can_be_ordered)
            }
            "queue" => claim.verify(queue::read, &queue::can_be_ordered),
            "unordered-queue" => Claim { object: &queue::relevant(object, &members), ..claim }
                .verify(unordered_queue::read, &unordered_queue::can_be_ordered),
            "kv" => claim.verify(kv::read, &kv::can_be_ordered),
            "mutex" => claim.verify(mutex::read, &mutex::can_be_ordered),
            _ => Err(CertificateFault::Undecided { why: "there is no verifier for this model" }),
        }
    }
}

/// The claim that an anomaly's members prove a violation, for a model other than a register.
struct Claim<'c> {
    object: &'c [Operation<'c>],
    anomaly: &'c Anomaly,
    /// What earlier findings excluded.
    dropped: &'c Excluded,
}

impl Claim<'_> {
    fn verify<O: Clone + Eq>(
        &self,
        read: Reading<O>,
        can_be_ordered: Decision<'_, O>,
    ) -> Result<(), CertificateFault> {
        let (operations, indexes) = semantics::strengths(self.object, self.dropped, read);
        let position_of = |index: &u64| indexes.binary_search(index).ok();
        let Anomaly { ops: members, irreducible, .. } = self.anomaly;
        let positions: Vec<usize> = members.iter().filter_map(position_of).collect();
        prove(&operations, &positions, *irreducible, can_be_ordered, MODELLED_STEPS).map_err(|fault| {
            match fault {
                CertificateFault::NotNeeded { index } => {
                    let index = usize::try_from(index).ok().and_then(|at| indexes.get(at)).copied();
                    CertificateFault::NotNeeded { index: index.unwrap_or_default() }
                }
                // No member has an effect or an observation.
                CertificateFault::Empty => CertificateFault::ProvesNothing,
                other => other,
            }
        })?;
        // A member without an effect or an observation is redundant.
        let idle = members.iter().find(|index| position_of(index).is_none());
        idle.map_or(Ok(()), |&index| Err(CertificateFault::NotNeeded { index }))
    }
}

/// Verifies a certificate for any model, using only its transition function. `members` and the operations named in an error
/// are positions in `operations`. `steps` is the budget of each search.
///
/// # Errors
///
/// The reason why the certificate is not confirmed.
pub fn verify_with<M: Model>(
    model: &M,
    operations: &[Strength<M::Op>],
    members: &[usize],
    steps: u64,
) -> Result<(), CertificateFault> {
    let can_be_ordered: Decision<'_, M::Op> =
        &|strong, weak, steps| generic::can_be_ordered(model, strong, weak, steps);
    prove(operations, members, true, can_be_ordered, steps)
}

/// The positions in `object`, the operations of one key, of the operations with the invocation indexes `members`. Fails if
/// `members` is empty, repeats an index, or names an operation outside `object`.
fn member_positions(
    all: &[Operation<'_>],
    object: &[Operation<'_>],
    members: &[u64],
) -> Result<Vec<usize>, CertificateFault> {
    // Operations are in order of their invocations, and so are their indexes.
    let find = |operations: &[Operation<'_>], index| operations.binary_search_by_key(&index, |op| op.index);
    let mut positions = Vec::with_capacity(members.len());
    for &index in members {
        let Ok(position) = find(object, index) else {
            let is_other = find(all, index).is_ok();
            let (other, stranger) =
                (CertificateFault::OtherKey { index }, CertificateFault::Stranger { index });
            return Err(if is_other { other } else { stranger });
        };
        if positions.contains(&position) {
            return Err(CertificateFault::Twice { index });
        }
        positions.push(position);
    }
    if positions.is_empty() { Err(CertificateFault::Empty) } else { Ok(positions) }
}

/// Verifies a certificate of a register, and with `all_needed` also that it is minimal. `members` are positions in `object`, the
/// register's operations. Returns what remains of the budget `steps`, and the result.
fn of_register(
    object: &[Operation<'_>],
    members: &[usize],
    all_needed: bool,
    mut steps: u64,
) -> (u64, Result<(), CertificateFault>) {
    let outline = Outline::new(object, members);
    let mut undecided = false;
    let mut decide = |weakened| match linearizable(&outline, weakened, &mut steps) {
        Ok(answer) => Some(answer),
        Err(Exhausted) => {
            undecided = true;
            None
        }
    };
    if decide(None) == Some(true) {
        return (steps, Err(CertificateFault::ProvesNothing));
    }
    for (at, &member) in members.iter().enumerate().filter(|_| all_needed) {
        if decide(Some(at)) == Some(false) {
            return (steps, Err(CertificateFault::NotNeeded { index: object[member].index }));
        }
    }
    if undecided {
        return (steps, Err(CertificateFault::SPENT));
    }
    (steps, Ok(()))
}

#[cfg(test)]
mod tests;
