//! Measures how many single injected errors a check would detect in a history of an eventually consistent store.
//!
//! A mutation changes responses to what a lagging replica would have returned. It replaces a response with the newest older
//! one that differs, including its value, version, context, timestamp and siblings. The injected state is therefore one
//! that this store really held. Example: if a session read 1, 2 and 2, `stale-read` changes the last read to 1.
//!
//! | kind | mutation |
//! |---|---|
//! | `replica-behind` | one replica's final state is an earlier state |
//! | `write-lost` | every replica's final state is an earlier state |
//! | `delete-undone` | every replica's final state is the state before an acknowledged delete |
//! | `stale-read` | a read returns an earlier state, in a session that already had a response for the key |
//! | `sibling-dropped` | a client's read, other than a final one, loses one concurrent version but keeps its context |
//!
//! A *site* is a point in the history at which a mutation can be applied. The last two kinds are counted separately by
//! whether a write of the key was in progress ([`AMID_WRITES`]).
//!
//! Here a key's final reads are all those invoked after its last write completed. A key without any still has mutation
//! sites, and none of them is detected. A change that loses no acknowledged write, or only writes that were certainly
//! replaced, violates nothing and is not a site (`acknowledged`). A version that an indeterminate write may have replaced
//! is a site. So is every read, although only a session that had seen the newer response can tell that it is stale. Such
//! mutations go undetected, and are counted as [`EXCUSED`]. The result tells the user how often such an error would have
//! been detected in *this* run.
//!
//! A register without versions may end with any of its writes, unless the store orders them in real time. Only its absence
//! before the first write is then known to be an earlier state. So it has sites of `write-lost` and `stale-read` only if it
//! was written once, and none of `delete-undone`.
//!
//! **Cost.** A per-key check runs again on the mutated copy of that key. Other checks also try that copy first, because a
//! violation in one key is a violation of the whole history: their rules relate operations that are present, and more
//! operations cannot undo a violation. Only if the copy shows none is the whole history checked. Fewer mutations are tried
//! if the plan's operation budget runs out or the plan says to stop. A history or key that does not pass unmodified is
//! skipped.

mod acknowledged;
mod mutations;

#[cfg(test)]
mod tests;

use mutations::{Change, Subject};
use rand::rngs::ChaCha8Rng;

use crate::collections::index_sort::IndexSort;
use crate::collections::parallel::in_parallel;
use crate::history::{Event, History, Rules};
use crate::sensitivity::{
    self as sampling, AMID_WRITES, EXCUSED, NO_LATER_READ, Reason, Sensitivity, SensitivityPlan, UNDECIDED,
    one_of_each_stratum, random_stream, tallies,
};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Validity, validity_of};

/// A kind of mutation, as listed in the module's table. It is not a fault of the nemesis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FaultKind {
    ReplicaBehind,
    WriteLost,
    DeleteUndone,
    StaleRead,
    SiblingDropped,
}

impl FaultKind {
    /// Whether this kind can occur while writes are in progress. The others change only final reads.
    fn may_be_amid(self) -> bool {
        matches!(self, Self::StaleRead | Self::SiblingDropped)
    }

    fn name(self) -> &'static str {
        match self {
            Self::ReplicaBehind => "replica-behind",
            Self::WriteLost => "write-lost",
            Self::DeleteUndone => "delete-undone",
            Self::StaleRead => "stale-read",
            Self::SiblingDropped => "sibling-dropped",
        }
    }
}

/// How much of the history a check needs to detect a mutation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Only the mutated key.
    Key,
    /// The whole history, if the key alone shows no violation.
    History,
}

/// Injects a sample of the mutations of these `kinds` into copies of `history`, and counts those that `check` detects. Skips
/// the keys, or the history, that do not pass unmodified. `None` if no mutation site remains.
pub(super) fn measure(
    check: &dyn Check,
    kinds: &[FaultKind],
    scope: Scope,
    rules: Rules,
    history: &History<'_>,
    plan: &SensitivityPlan<'_>,
) -> Option<Sensitivity> {
    let subject = Subject::new(history, rules);
    let answer = |events: &[Event]| validity_of(check, events, &Budget::default());
    let keys: Vec<usize> = match scope {
        Scope::Key => {
            let answers = in_parallel(0..subject.keys(), |key| answer(&subject.of(key)));
            // A check may return unknown for a key without final reads.
            let passes = |&key: &usize| match answers[key] {
                Validity::Valid => true,
                Validity::Unknown => subject.is_unread(key),
                Validity::Invalid => false,
            };
            (0..subject.keys()).filter(passes).collect()
        }
        Scope::History
            if check.check(history, &Budget::default(), &Interim::default()).valid == Validity::Valid =>
        {
            (0..subject.keys()).collect()
        }
        Scope::History => Vec::new(),
    };
    let picked = |(number, (kind, amid)): (usize, (FaultKind, bool))| {
        let changes = keys.iter().flat_map(|&key| subject.changes(key, kind, amid)).collect();
        let (sites, mut picked) =
            pick(&subject, scope, changes, plan, &mut random_stream(plan.seed, number as u64));
        picked.index_sort_by_key(|change| subject.position(change));
        let name = format!("{}{}", kind.name(), if amid { AMID_WRITES } else { "" });
        sampling::Sampled { name, site_count: sites, picked }
    };
    let calm = kinds.iter().map(|&kind| (kind, false));
    let amid = kinds.iter().filter(|kind| kind.may_be_amid()).map(|&kind| (kind, true));
    let kinds = calm.chain(amid).enumerate().map(picked).collect();
    let outcome = |change: &Change| outcome(check, &subject, scope, change);
    let sensitivity = Sensitivity { kinds: tallies(kinds, plan, outcome) };
    (!sensitivity.kinds.is_empty()).then_some(sensitivity)
}

/// Returns the number of `changes`, one for each site, and a stratified random sample of them in their original order. The sample
/// has at most `plan.injections`, and fewer if checking them would exceed `plan.operations`, though that budget always allows
/// one.
fn pick(
    subject: &Subject<'_, '_>,
    scope: Scope,
    changes: Vec<Change>,
    plan: &SensitivityPlan<'_>,
    rng: &mut ChaCha8Rng,
) -> (u64, Vec<Change>) {
    let sites = changes.len() as u64;
    let operations = |change: &Change| match scope {
        Scope::Key => subject.operations_of(change.key),
        Scope::History => subject.operations(),
    };
    let cost: u64 = changes.iter().map(operations).sum();
    let affordable = u128::from(plan.operations) * u128::from(sites) / u128::from(cost.max(1));
    let count = plan.injections.min(u64::try_from(affordable).unwrap_or(u64::MAX).max(1));
    let mut wanted = one_of_each_stratum(rng, sites, count).peekable();
    let is_wanted = |(number, change)| wanted.next_if_eq(&number).map(|_| change);
    (sites, (0..).zip(changes).filter_map(is_wanted).collect())
}

/// Runs `check` on a copy of the key with `change` applied, and with `Scope::History` then on the whole history if the key shows
/// no violation. `Ok` if it detects the mutation. `Err` says why not: no read could show it, or the result was valid or unknown.
fn outcome(
    check: &dyn Check,
    subject: &Subject<'_, '_>,
    scope: Scope,
    change: &Change,
) -> Result<(), &'static Reason> {
    if change.is_unseen() {
        return Err(&NO_LATER_READ);
    }
    let answer = |events: Vec<Event>| validity_of(check, &events, &Budget::default());
    let valid = match answer(subject.of_key_with(change)) {
        Validity::Valid | Validity::Unknown if scope == Scope::History => answer(subject.with(change)),
        valid => valid,
    };
    match valid {
        Validity::Invalid => Ok(()),
        Validity::Valid => Err(&EXCUSED),
        Validity::Unknown => Err(&UNDECIDED),
    }
}
