//! Verifies a dependency cycle that assumes a version order: its transactions (the *members*) must violate the named isolation
//! level in every order.
//!
//! The level's definition is written as constraints on the start and the commit of each transaction. Reads of other
//! transactions' writes are left out.

use serde_json::Value;

use super::constraints::{Before, Closure};
use super::transactions::{TransactionIndex, answers, part, precedes, reads, steps, writes};
use crate::anomaly;
use crate::evidence::error::CertificateFault;
use crate::history::{Operation, Outcome};

/// The most members of a cycle that can be verified; with more, the result is undecided. The constraints grow quadratically.
const MOST: usize = 1_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Model {
    ReadAtomic,
    Causal,
    Snapshots,
    Serial,
}

/// The isolation level that the anomaly named `kind` rules out, and the order that the level must respect: 0 for none, 1 for
/// sessions, 2 for real time per key, and 3 for real time. `None` for an anomaly that this module cannot verify.
fn level(kind: &str) -> Option<(Model, usize)> {
    let family = |names: [&str; 4], model| Some((model, names.iter().position(|name| *name == kind)?));
    match kind {
        anomaly::FRACTURED_READ => Some((Model::ReadAtomic, 0)),
        anomaly::CAUSALITY_VIOLATED => Some((Model::Causal, 1)),
        _ => family(anomaly::G_SINGLE, Model::Snapshots)
            .or_else(|| family(anomaly::G_NONADJACENT, Model::Snapshots))
            .or_else(|| family(anomaly::G2_ITEM, Model::Serial)),
    }
}

/// Whether no execution of these transactions satisfies the level that the anomaly `kind` rules out. False for a `kind`
/// that this module cannot verify. Fails as undecided if there are too many members or the search runs out of steps.
pub(super) fn is_violated<'h>(
    history: &TransactionIndex<'_, 'h>,
    kind: &str,
    members: &[&Operation<'h>],
) -> Result<bool, CertificateFault> {
    let Some((model, within)) = level(kind) else { return Ok(false) };
    let count = members.len();
    if count > MOST {
        return Err(CertificateFault::SPENT);
    }
    // Only snapshot isolation has separate start events. In the other models a transaction is a single event.
    let start = if model == Model::Snapshots { count } else { 0 };
    let mut execution =
        Execution { history, members, start, order: Closure::new(count + start), choices: Vec::new() };
    (0..start).for_each(|member| execution.order.add((start + member, member)));
    let pairs = || {
        (0..count)
            .rev()
            .flat_map(|one| (0..count).filter(move |&other| other != one).map(move |other| (one, other)))
    };
    for (one, other) in pairs() {
        execution.pair(one, other, within);
    }
    // Order each reader after the writes that it saw. For registers, collect which member each read came from.
    let mut sources = Vec::new();
    for (reader, member) in members.iter().enumerate() {
        for (key, seen, own) in answers(member) {
            if part(seen).is_some()
                && members.iter().flat_map(|member| steps(member)).any(|(f, ..)| f == "append")
            {
                execution.list(reader, key, seen);
            } else if own.is_empty() {
                sources.extend(execution.source(reader, key, seen).map(|source| (reader, key, source)));
            }
        }
    }
    // Any other writer of the key must commit before the read's source, or after the reader starts.
    let causes = execution.order.clone();
    for &(reader, key, source) in &sources {
        let is_rival = |&other: &usize| {
            other != reader && Some(other) != source && !writes(members[other], key).is_empty()
        };
        for rival in (0..count).filter(is_rival) {
            let matters = match model {
                Model::ReadAtomic => sources.iter().any(|&(by, _, from)| by == reader && from == Some(rival)),
                Model::Causal => causes.has((rival, reader)),
                Model::Snapshots | Model::Serial => true,
            };
            match source {
                _ if !matters => {}
                Some(source) => execution.choices.push([(rival, source), (start + reader, rival)]),
                None => execution.order.add((start + reader, rival)),
            }
        }
    }
    Ok(!execution.order.can_satisfy(execution.choices)?)
}

/// The constraints collected so far on the order of the members' starts and commits. Member `n` commits at event `n` and starts
/// at event `start + n`; `start` is 0 if a transaction is a single event.
struct Execution<'t, 'a, 'h> {
    history: &'t TransactionIndex<'a, 'h>,
    members: &'t [&'t Operation<'h>],
    start: usize,
    order: Closure,
    choices: Vec<[Before; 2]>,
}

impl Execution<'_, '_, '_> {
    /// Adds the constraints between the members `one` and `other`: their real-time order, if the level respects it, and under
    /// snapshot isolation that writers of one key do not overlap. `within` says where real time counts: 0 nowhere, 1 within a
    /// session, 2 between transactions that share a key, 3 everywhere.
    fn pair(&mut self, one: usize, other: usize, within: usize) {
        let (first, second) = (self.members[one], self.members[other]);
        let mut shared = steps(first);
        shared.retain(|(_, key, _)| steps(second).iter().any(|(_, of, _)| of == key));
        let is_respected = [false, first.session() == second.session(), !shared.is_empty(), true][within];
        if is_respected && precedes(first, second) {
            self.order.add((one, self.start + other));
        }
        let both_write = |key| !writes(first, key).is_empty() && !writes(second, key).is_empty();
        if self.start > 0 && one < other && shared.iter().any(|(_, key, _)| both_write(key)) {
            self.choices.push([(one, self.start + other), (other, self.start + one)]);
        }
    }

    /// Adds the constraints of a read in which member `reader` saw the list `seen`. The list holds the appends that committed
    /// before the reader started, in commit order.
    fn list(&mut self, reader: usize, key: &Value, seen: &Value) {
        let appended = |(at, member)| writes(member, key).into_iter().map(move |element| (at, element));
        let appends: Vec<_> = self.members.iter().copied().enumerate().flat_map(appended).collect();
        let others = || {
            appends
                .iter()
                .filter(|&&(writer, element)| writer != reader && is_unique(self.history, key, element))
        };
        for &(writer, element) in others() {
            match self.history.includes(key, seen, element) {
                Some(true) => self.order.add((writer, self.start + reader)),
                Some(false) => self.order.add((self.start + reader, writer)),
                None => {}
            }
            for &(next, _) in others()
                .filter(|&&(next, later)| next != writer && self.history.stand_so(key, seen, element, later))
            {
                self.order.add((writer, next));
            }
        }
    }

    /// The member whose write a register read returned, or `Some(None)` for the initial state. None if that is not certain. Also
    /// adds the constraint that this member commits before `reader` starts.
    fn source(&mut self, reader: usize, key: &Value, seen: &Value) -> Option<Option<usize>> {
        if seen.is_null() {
            return self.history.writers(key, seen).is_empty().then_some(None);
        }
        let writer = self.members.iter().position(|member| writes(member, key).contains(&seen));
        let writer = writer.filter(|&writer| writer != reader && is_unique(self.history, key, seen))?;
        self.order.add((writer, self.start + reader));
        Some(Some(writer))
    }
}

fn is_unique(history: &TransactionIndex<'_, '_>, key: &Value, value: &Value) -> bool {
    history
        .writers(key, value)
        .iter()
        .filter(|&&at| history.operations[at].outcome() != Outcome::Fail)
        .count()
        == 1
}

/// Whether a write-write dependency or an anti-dependency from `before` to `after` would hold in some version order. False for
/// other kinds of dependency.
pub(super) fn is_possible(step: &anomaly::Dependency, before: &Operation<'_>, after: &Operation<'_>) -> bool {
    let Some(key) = &step.key else { return false };
    let wrote = |operation, value| writes(operation, key).contains(&value);
    match (step.kind, step.values.as_slice()) {
        (anomaly::DependencyKind::Write, [one, other]) => wrote(before, one) && wrote(after, other),
        (anomaly::DependencyKind::Anti, [value]) => {
            wrote(after, value) && reads(before, key).iter().any(|seen| *seen != value)
        }
        _ => false,
    }
}
