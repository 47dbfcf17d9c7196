//! Does a certificate prove what it claims? Decided from the definition, and from nothing else.
//!
//! `docs/contract.md#certificates`: the history (of that key) stays non-linearizable when every operation
//! outside the certificate is weakened, and becomes linearizable when any member is weakened too. So for a
//! certificate of k members, [`verify`] decides k + 1 times whether a weakened history is linearizable.
//!
//! That is easy, although the history may have millions of operations, because weak operations are so weak. Whoever is no
//! member has no duty left, and mostly no moment. Of a register, only its writes are left: `outline` turns all of them into a
//! few places and ways between them, once; `search` then tries every order of the members, with ways between them, k + 1
//! times. Of the other models `reading` says what each operation did, and `ordering` which of the weak ones can matter.
//!
//! All of it is exact, and says why in its first lines. Where values repeat a search may be long, for then the question is
//! hard: the answer is [`CertificateFault::Undecided`] when its steps are spent.

mod ordering;
mod outline;
mod placed;
mod search;
mod semantics;
mod strength;
mod symbols;

use std::collections::BTreeMap;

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
use crate::model::Model;
use crate::verdict::{Anomaly, Dropped, Facet};

/// What one certificate may cost, in steps of the search.
const STEPS: u64 = 5_000_000;

/// What one search for an order may cost where the object is no register: each step may keep a state.
const MODELLED_STEPS: u64 = 300_000;

/// Verifies the certificate of one anomaly of the `linearizable` check, the first one of its key.
///
/// # Errors
///
/// What is wrong with it.
pub fn verify(events: &[Event], model: &str, anomaly: &Anomaly) -> Result<(), CertificateFault> {
    verify_all(events, model, std::slice::from_ref(anomaly)).pop().unwrap_or(Err(CertificateFault::Empty))
}

/// Verifies the certificates of all anomalies of one history, in the order in which they were found: each is held
/// against the history without what those before it set aside. The answers are in the anomalies' order.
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
    let found: Vec<_> = found.into_iter().map(|(key, places)| (objects.remove(&key), places)).collect();
    let answers = in_parallel(found.into_iter(), |(object, places)| {
        let key = Findings { all: &operations, object: object.unwrap_or_default(), model };
        let answers = key.verify(&places.iter().map(|&at| &anomalies[at]).collect::<Vec<_>>());
        places.into_iter().zip(answers).collect::<Vec<_>>()
    });
    let mut answers: Vec<_> = answers.into_iter().flatten().collect();
    answers.sort_by_key(|&(at, _)| at);
    answers.into_iter().map(|(_, answer)| answer).collect()
}

/// What is held against the anomalies of one key.
struct Findings<'h> {
    /// The operations of all keys.
    all: &'h [Operation<'h>],
    object: Vec<Operation<'h>>,
    model: &'h str,
}

impl Findings<'_> {
    /// Verifies anomalies one after the other.
    fn verify(&self, anomalies: &[&Anomaly]) -> Vec<Result<(), CertificateFault>> {
        let is_register = matches!(self.model, "register" | "cas-register");
        let dropped: Vec<&[Dropped]> = anomalies.iter().map(|anomaly| anomaly.dropped.as_slice()).collect();
        let changes = if is_register { exclusion::changes(&self.object, &dropped) } else { Vec::new() };
        let failures = if is_register { BTreeMap::new() } else { self.failures(&dropped) };
        let mut object = self.object.clone();
        let mut answers = Vec::with_capacity(anomalies.len());
        // What was set aside so far; of registers, what is left is in their operations.
        let mut aside = Excluded::default();
        for (at, anomaly) in anomalies.iter().enumerate() {
            answers.push(match self.verify_one(&object, anomaly, &aside) {
                // It says itself that this was not shown.
                Err(CertificateFault::NotNeeded { .. }) if !anomaly.irreducible => Ok(()),
                answer => answer,
            });
            for (place, change) in changes.get(at).into_iter().flatten() {
                object[*place] = change.operation(&object[*place]);
            }
            for dropped in anomaly.dropped.iter().filter(|_| !is_register) {
                let acknowledged = dropped.op.filter(|_| dropped.facet == Facet::Acknowledgements);
                if let Some((place, completion)) = acknowledged.and_then(|index| failures.get(&index)) {
                    object[*place].completion = Some(completion);
                }
                match acknowledged.filter(|_| anomaly.kind == DOUBLE_APPLY) {
                    Some(index) => aside.repeated.push(index),
                    None => aside.dropped.push(dropped.clone()),
                }
            }
        }
        answers
    }

    /// The failed operations whose failure some finding excludes: each one's place, and an indeterminate completion.
    fn failures(&self, dropped: &[&[Dropped]]) -> BTreeMap<u64, (usize, Event)> {
        let failure = |dropped: &Dropped| {
            let index = dropped.op.filter(|_| dropped.facet == Facet::Acknowledgements)?;
            let place = self.object.binary_search_by_key(&index, |operation| operation.index).ok()?;
            let failure =
                self.object[place].completion.filter(|_| self.object[place].outcome() == Outcome::Fail)?;
            Some((index, (place, Event { kind: EventType::Info, ..failure.clone() })))
        };
        dropped.iter().copied().flatten().filter_map(failure).collect()
    }

    /// Verifies an anomaly of an object of which this was set aside.
    fn verify_one(
        &self,
        object: &[Operation<'_>],
        anomaly: &Anomaly,
        dropped: &Excluded,
    ) -> Result<(), CertificateFault> {
        let members = places(self.all, object, &anomaly.ops)?;
        let claim = Claim { object, anomaly, dropped };
        match self.model {
            "register" | "cas-register" => of_register(object, &members, anomaly.irreducible, STEPS).1,
            "multi-register" => {
                claim.verify(semantics::multi_register::read, &ordering::multi_register::can_be_ordered)
            }
            "counter" => claim.verify(semantics::counter::read, &ordering::counter::can_be_ordered),
            "set" => claim.verify(semantics::set::read, &ordering::set::can_be_ordered),
            "queue"
                if (anomaly.kind != NONLINEARIZABLE || object.iter().any(|op| op.f() == "drain"))
                    && semantics::queue::are_unique(object) =>
            {
                claim.verify(semantics::queue::read_unique, &ordering::queue::can_be_ordered)
            }
            "queue" => claim.verify(semantics::queue::read, &ordering::queue::can_be_ordered),
            "unordered-queue" => {
                claim.verify(semantics::unordered_queue::read, &ordering::unordered_queue::can_be_ordered)
            }
            "kv" => claim.verify(semantics::kv::read, &ordering::kv::can_be_ordered),
            "mutex" => claim.verify(semantics::mutex::read, &ordering::mutex::can_be_ordered),
            _ => Err(CertificateFault::Undecided { why: "there is no verifier for this model" }),
        }
    }
}

/// That the members of an anomaly prove a violation of an object that is no register.
struct Claim<'c> {
    object: &'c [Operation<'c>],
    anomaly: &'c Anomaly,
    /// What earlier findings set aside.
    dropped: &'c Excluded,
}

impl Claim<'_> {
    fn verify<O: Clone + Eq>(
        &self,
        read: Reading<O>,
        can_be_ordered: Decision<'_, O>,
    ) -> Result<(), CertificateFault> {
        let (operations, indexes) = semantics::strengths(self.object, self.dropped, read);
        let place = |index: &u64| indexes.binary_search(index).ok();
        let Anomaly { ops: members, irreducible, .. } = self.anomaly;
        let places: Vec<usize> = members.iter().filter_map(place).collect();
        prove(&operations, &places, *irreducible, can_be_ordered, MODELLED_STEPS).map_err(
            |fault| match fault {
                CertificateFault::NotNeeded { index } => {
                    let index = usize::try_from(index).ok().and_then(|place| indexes.get(place)).copied();
                    CertificateFault::NotNeeded { index: index.unwrap_or_default() }
                }
                // None of its members says anything.
                CertificateFault::Empty => CertificateFault::ProvesNothing,
                other => other,
            },
        )?;
        // A member that says nothing proves nothing with the others.
        let idle = members.iter().find(|index| place(index).is_none());
        idle.map_or(Ok(()), |&index| Err(CertificateFault::NotNeeded { index }))
    }
}

/// Verifies a certificate of an object of any model, of which nothing is known but what it does: `members` are places in
/// `operations`. A fault names operations by their places.
///
/// # Errors
///
/// What is wrong with it.
pub fn verify_with<M: Model>(
    model: &M,
    operations: &[Strength<M::Op>],
    members: &[usize],
    steps: u64,
) -> Result<(), CertificateFault> {
    let can_be_ordered: Decision<'_, M::Op> =
        &|strong, weak, steps| ordering::model::can_be_ordered(model, strong, weak, steps);
    prove(operations, members, true, can_be_ordered, steps)
}

/// Where the members are among the operations of their key.
fn places(
    all: &[Operation<'_>],
    object: &[Operation<'_>],
    members: &[u64],
) -> Result<Vec<usize>, CertificateFault> {
    // Operations are in order of their invocations, and so are their indexes.
    let find = |operations: &[Operation<'_>], index| operations.binary_search_by_key(&index, |op| op.index);
    let mut places = Vec::with_capacity(members.len());
    for &index in members {
        let Ok(place) = find(object, index) else {
            let is_other = find(all, index).is_ok();
            let (other, stranger) =
                (CertificateFault::OtherKey { index }, CertificateFault::Stranger { index });
            return Err(if is_other { other } else { stranger });
        };
        if places.contains(&place) {
            return Err(CertificateFault::Twice { index });
        }
        places.push(place);
    }
    if places.is_empty() { Err(CertificateFault::Empty) } else { Ok(places) }
}

/// Verifies a certificate of a register. The steps that are left come first.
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
