//! Injects single faults into a register's history: where they can occur, and how they change the responses.
//!
//! This serves to measure how many faults the linearizability check detects. An *entry* is an operation that constrains the
//! order. A *position* is an index into the linearization of the recorded history.
//!
//! After the fault, a correct store responds from the resulting state. Conditions are evaluated again: one that now holds is
//! applied, and one that now fails is rejected, with an old image if this server returns one. The replay stops when the
//! state equals the recorded one, since nothing can differ afterwards. Indeterminate operations keep their effect if their
//! condition still holds.

use std::collections::HashSet;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;

use super::super::general::JobId;
use super::linearization::{Linearization, Position};
use crate::collections::ids::Id;
use crate::history::{Operation, Outcome, Overlaps};
use crate::linearizability::register::object::{Action, Entry, Object};
use crate::sensitivity::AMID_WRITES;
use crate::specification::register::{ABSENT, Symbol};

/// A mistake that the simulated store makes once. [`super`] describes each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    StaleRead,
    LostWrite,
    LostUpdate,
    DeleteUndone,
}

impl Fault {
    pub(super) const ALL: [Self; 4] =
        [Self::StaleRead, Self::LostWrite, Self::LostUpdate, Self::DeleteUndone];

    fn name(self) -> &'static str {
        match self {
            Self::StaleRead => "stale-read",
            Self::LostWrite => "lost-write",
            Self::LostUpdate => "lost-update",
            Self::DeleteUndone => "delete-undone",
        }
    }
}

/// A fault, and whether the affected operation overlaps another acknowledged write of the item (`amid`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FaultKind {
    pub(super) fault: Fault,
    pub(super) amid: bool,
}

impl FaultKind {
    pub(super) const COUNT: usize = 2 * Fault::ALL.len();

    pub(super) fn all() -> [Self; Self::COUNT] {
        std::array::from_fn(|number| Self { fault: Fault::ALL[number / 2], amid: number % 2 == 1 })
    }

    pub(super) fn number(self) -> usize {
        2 * self.fault as usize + usize::from(self.amid)
    }

    pub(super) fn name(self) -> String {
        format!("{}{}", self.fault.name(), if self.amid { AMID_WRITES } else { "" })
    }
}

/// The intervals of a key's acknowledged writes.
pub(super) fn writes(entries: &[Entry]) -> Overlaps {
    let writes = entries.iter().filter(|entry| entry.action.wrote().is_some());
    Overlaps::new(writes.filter_map(|entry| Some((entry.call.position(), entry.ret?.position()))))
}

/// Whether the entry overlaps an acknowledged write other than itself. True for an indeterminate entry.
fn is_amid(writes: &Overlaps, entry: &Entry) -> bool {
    let Some(ret) = entry.ret else { return true };
    let itself = usize::from(entry.action.wrote().is_some());
    writes.meeting(entry.call.position(), ret.position()) > itself
}

/// The effect of one injected fault on a key's history.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Mutation {
    /// The entries whose responses change, with their new actions.
    pub(super) changes: Vec<(JobId, Action)>,
    /// Indeterminate entries that took effect in the recorded run and no longer do.
    pub(super) unapplied: Vec<JobId>,
    /// The position after which the state equals the recorded one again; none if it never does.
    pub(super) until: Option<usize>,
    /// Whether any response after the fault depends on the state.
    pub(super) looked: bool,
}

/// The kinds of request that return an old image in the recorded history. A server that returns one on success need not
/// return one on rejection.
#[derive(Debug, Default)]
pub(super) struct Images<'h> {
    on_success: HashSet<WriteKind<'h>>,
    on_refusal: HashSet<WriteKind<'h>>,
    refused: HashSet<WriteKind<'h>>,
}

/// The API call that a write used (its `via`), and whether it deletes. Servers' responses differ by these.
type WriteKind<'h> = (Option<&'h str>, bool);

impl<'h> Images<'h> {
    /// Collects the kinds of write that returned an old image, on success and on rejection, and those that were ever rejected.
    pub(super) fn of(objects: &[Object<'h>]) -> Self {
        let mut images = Self::default();
        for object in objects {
            for entry in &object.entries {
                let operation = &object.ops[entry.op];
                match entry.action {
                    Action::Write { new, replaced: Some(_) } | Action::Cas { new, replaced: Some(_), .. } => {
                        images.on_success.insert(write_kind(operation, new));
                    }
                    Action::Refused { new, met, .. } => {
                        images.refused.insert(write_kind(operation, new));
                        if met.is_some() {
                            images.on_refusal.insert(write_kind(operation, new));
                        }
                    }
                    _ => {}
                }
            }
        }
        images
    }

    fn success(&self, operation: &Operation<'_>, new: Symbol) -> bool {
        self.on_success.contains(&write_kind(operation, new))
    }

    /// Whether this server returns an old image when it rejects `operation`, a write of `new`. If no such write was ever
    /// rejected, assumes the same as on success.
    fn refusal(&self, operation: &Operation<'_>, new: Symbol) -> bool {
        let write_kind = write_kind(operation, new);
        if self.refused.contains(&write_kind) {
            self.on_refusal.contains(&write_kind)
        } else {
            self.on_success.contains(&write_kind)
        }
    }
}

fn write_kind<'h>(operation: &Operation<'h>, new: Symbol) -> WriteKind<'h> {
    (operation.via(), new == ABSENT)
}

/// The positions at which this kind of fault would change the state or a response, ascending. Skips indeterminate entries.
/// `writes` holds the intervals of acknowledged writes, which decide whether a position matches `kind.amid`.
pub(super) fn sites(
    entries: &[Entry],
    writes: &Overlaps,
    linearization: &Linearization,
    kind: FaultKind,
) -> Vec<Position> {
    let suits = |turn: &Position| {
        let position = turn.index();
        let entry = &entries[linearization.order[position].index()];
        let changed = linearization.changed(position);
        let suits = match (kind.fault, entry.action) {
            _ if entry.ret.is_none() => false,
            (Fault::StaleRead, _) => stale(entry, linearization, 1).is_some(),
            (Fault::LostWrite, action) => changed && action.wrote() != Some(ABSENT),
            (Fault::LostUpdate, _) => on_older(entry, linearization, position).is_some(),
            (Fault::DeleteUndone, action) => changed && action.wrote() == Some(ABSENT),
        };
        suits && is_amid(writes, entry) == kind.amid
    };
    (0..linearization.order.len()).map(Position::new).filter(suits).collect()
}

/// Injects `fault` at `position`, which must be one that [`sites`] returned for it. Returns how the responses change.
pub(super) fn inject(
    object: &Object<'_>,
    linearization: &Linearization,
    images: &Images<'_>,
    fault: Fault,
    position: usize,
    rng: &mut ChaCha8Rng,
) -> Mutation {
    let at = linearization.order[position];
    let entry = &object.entries[at.index()];
    let store = Store { object, linearization, images };
    let mut mutation = Mutation::default();
    match fault {
        Fault::StaleRead => {
            // A replica is usually one version behind, and sometimes up to four.
            let behind = if rng.random_range(0..4) > 0 { 1 } else { rng.random_range(2..=4) };
            let answer = stale(entry, linearization, behind).or_else(|| stale(entry, linearization, 1));
            mutation.changes.extend(answer.map(|answer| (at, answer)));
            mutation.until = Some(position);
            mutation.looked = true;
        }
        Fault::LostWrite => store.run(position + 1, linearization.before[position], &mut mutation),
        Fault::LostUpdate => {
            if let Some(older) = on_older(entry, linearization, position) {
                let (answer, after) = store.answer(entry, older);
                mutation.changes.push((at, answer));
                mutation.looked = true;
                store.run(position + 1, after, &mut mutation);
            }
        }
        Fault::DeleteUndone => {
            let writes = |&next: &usize| {
                next == linearization.order.len()
                    || object.entries[linearization.order[next].index()].action.wrote().is_some()
            };
            let next_write =
                (position + 1..=linearization.order.len()).find(writes).unwrap_or(linearization.order.len());
            let back = position + 1 + rng.random_range(0..next_write - position);
            store.run(back, linearization.before[position], &mut mutation);
        }
    }
    mutation
}

/// The response that `entry` would get from a replica that is `behind` versions behind at its call. `None` unless `entry` is a
/// read or a rejection with an old image. Also `None` if the response is unchanged, if there is no such version, or if the
/// condition would hold there, which is a different fault.
fn stale(entry: &Entry, linearization: &Linearization, behind: usize) -> Option<Action> {
    let value = linearization.behind(entry.call, behind)?;
    match entry.action {
        Action::Read(recorded) => (recorded != value).then_some(Action::Read(value)),
        Action::Met(recorded) => (recorded != value).then_some(Action::Met(value)),
        Action::Refused { old, new, met: Some(met) } => {
            (met != value && old != value).then_some(Action::Refused { old, new, met: Some(value) })
        }
        Action::Refused { met: None, .. } | Action::Write { .. } | Action::Cas { .. } => None,
    }
}

/// The value before the preceding write, if evaluating the operation against it gives a visible lost update: a
/// different old image, or a rejected condition that now holds.
fn on_older(entry: &Entry, linearization: &Linearization, position: usize) -> Option<Symbol> {
    let older = linearization.before_last_write(position)?;
    match entry.action {
        Action::Write { replaced: Some(replaced), .. } => (replaced != older).then_some(older),
        Action::Refused { old, .. } => (old == older).then_some(older),
        Action::Read(_) | Action::Met(_) | Action::Write { replaced: None, .. } | Action::Cas { .. } => None,
    }
}

/// A correct store that continues from a given state.
struct Store<'s, 'h> {
    object: &'s Object<'h>,
    linearization: &'s Linearization,
    images: &'s Images<'h>,
}

impl Store<'_, '_> {
    /// Replays from position `from` in `state`, until the state equals the recorded one. Records in `mutation` the responses
    /// that change, the indeterminate writes that no longer apply, and where the states converge.
    fn run(&self, from: usize, mut state: Symbol, mutation: &mut Mutation) {
        let Linearization { order, before, .. } = self.linearization;
        for position in from..order.len() {
            if state == before[position] {
                mutation.until = Some(position - 1);
                return;
            }
            let at = order[position];
            let entry = &self.object.entries[at.index()];
            let (answer, after) = self.answer(entry, state);
            state = after;
            if entry.ret.is_none() {
                if answer.wrote().is_none() {
                    mutation.unapplied.push(at);
                }
                continue;
            }
            mutation.looked |= !matches!(entry.action, Action::Write { replaced: None, .. });
            if answer != entry.action {
                mutation.changes.push((at, answer));
            }
        }
        mutation.until = (state == before[order.len()]).then(|| order.len() - 1);
    }

    /// The response to an operation in a state, and the next state.
    fn answer(&self, entry: &Entry, state: Symbol) -> (Action, Symbol) {
        let operation = &self.object.ops[entry.op];
        let is_answered = operation.outcome() != Outcome::Info;
        match entry.action {
            Action::Read(_) => (Action::Read(state), state),
            Action::Met(_) => (Action::Met(state), state),
            Action::Write { new, replaced } => {
                (Action::Write { new, replaced: replaced.map(|_| state) }, new)
            }
            Action::Cas { old, new, .. } | Action::Refused { old, new, .. } if old == state => {
                let says = match entry.action {
                    Action::Cas { replaced, .. } => replaced.is_some(),
                    _ => is_answered && self.images.success(operation, new),
                };
                (Action::Cas { old, new, replaced: says.then_some(state) }, new)
            }
            Action::Cas { old, new, .. } => {
                let says = is_answered && self.images.refusal(operation, new);
                (Action::Refused { old, new, met: says.then_some(state) }, state)
            }
            Action::Refused { old, new, met } => {
                (Action::Refused { old, new, met: met.map(|_| state) }, state)
            }
        }
    }
}
