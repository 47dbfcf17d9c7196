//! The coverage of a valid result: whether the check could have failed at all, and its *blind spots*, which are sentences about
//! what it could not have detected in this history.

use serde_json::Value;

use crate::history::{History, Operation, Outcome, TRANSACTION, objects_of};
use crate::invariants::transfers;
use crate::model::descriptor::{Descriptor, Replicated};
use crate::verdict::Report;
use crate::verdict::stats::{Stat, Stats};

/// The valid report of a check, with the data model and the history that it checked.
pub(super) struct Pass<'a, 'h> {
    pub(super) model: &'a Descriptor,
    pub(super) history: &'a History<'h>,
    pub(super) report: &'a Report,
}

impl Pass<'_, '_> {
    fn count(&self, stat: Stat) -> Option<u64> {
        self.report.stats.number(stat)
    }

    fn is_zero(&self, stat: Stat) -> bool {
        self.count(stat) == Some(0)
    }

    /// `sentence`, followed by a colon and the value of `stat`. None if that is zero or missing.
    fn counted(&self, stat: Stat, sentence: &str) -> Option<String> {
        self.count(stat).filter(|&count| count > 0).map(|count| format!("{sentence}: {count}"))
    }

    fn has_success(&self, is_wanted: fn(&Operation<'_>) -> bool) -> bool {
        self.history
            .operations()
            .iter()
            .any(|operation| operation.outcome() == Outcome::Ok && is_wanted(operation))
    }
}

fn has_vector(operation: &Operation<'_>) -> bool {
    let version = operation.completion.and_then(|end| end.extra().version.as_ref());
    version.is_some_and(|version| version.as_i64().is_none())
}

fn has_timestamp(operation: &Operation<'_>) -> bool {
    operation.completion.is_some_and(|end| end.extra().timestamp.is_some())
}

fn has_strong_read(transaction: &Operation<'_>) -> bool {
    !transaction.is_eventual()
        && transaction.result().is_some_and(|steps| objects_of(steps).any(|(_, writes)| !writes))
}

pub(super) fn no_floor(pass: &Pass<'_, '_>) -> Option<&'static str> {
    let has_floor = pass.report.stats.has(Stat::FLOOR);
    (!has_floor).then_some("only measured; --min-availability sets a floor")
}

pub(super) fn no_bound(pass: &Pass<'_, '_>) -> Option<&'static str> {
    pass.count(Stat::MAX_NS).is_none().then_some("only measured; --max-staleness sets a bound")
}

pub(super) fn no_writes(pass: &Pass<'_, '_>) -> Option<&'static str> {
    pass.is_zero(Stat::KEYS_JUDGED).then_some("no key was written")
}

pub(super) fn no_deletes(pass: &Pass<'_, '_>) -> Option<&'static str> {
    let has_none = pass.is_zero(Stat::DELETES) && pass.count(Stat::REMOVES).unwrap_or(0) == 0;
    if has_none {
        return Some("no item was deleted, and no element was removed from a set");
    }
    pass.is_zero(Stat::KEYS_ORDERED)
        .then_some("without versions or --ordered-writes, a delete may lose to any write")
}

pub(super) fn no_vectors(pass: &Pass<'_, '_>) -> Option<&'static str> {
    let has_none = pass.count(Stat::UNVERSIONED_ELEMENTS).is_none() && !pass.has_success(has_vector);
    has_none.then_some("the responses carry no version vectors")
}

pub(super) fn no_timestamps(pass: &Pass<'_, '_>) -> Option<&'static str> {
    (!pass.has_success(has_timestamp)).then_some("the responses carry no timestamps")
}

pub(super) fn no_values(pass: &Pass<'_, '_>) -> Option<&'static str> {
    pass.is_zero(Stat::VALUES).then_some("no response showed a value")
}

pub(super) fn no_balances(pass: &Pass<'_, '_>) -> Option<&'static str> {
    pass.is_zero(Stat::BALANCES_COMPARED)
        .then_some("no account was read twice, and its initial balance is unknown")
}

pub(super) fn no_transactional_reads(pass: &Pass<'_, '_>) -> Option<&'static str> {
    let is_transactional = pass.history.operations().first().is_some_and(|first| first.f() == TRANSACTION);
    (is_transactional && !pass.has_success(has_strong_read))
        .then_some("no committed transaction read anything")
}

pub(super) fn nothing_to_order(pass: &Pass<'_, '_>) -> Option<&'static str> {
    // The steps of a custom model's `txn` may mean anything.
    if pass.model.kind.is_custom() {
        return None;
    }
    no_transactional_reads(pass).or_else(|| (pass.model.why_vacuous)(pass.history))
}

pub(super) fn unseen_state(pass: &Pass<'_, '_>) -> Vec<String> {
    let mut spots = Vec::new();
    spots
        .extend(pass.counted(Stat::KEYS_UNREAD, "keys without a final read are not checked for convergence"));
    if pass.model.replicated == Some(Replicated::Register) {
        spots.extend(pass.counted(
            Stat::KEYS_UNVERSIONED,
            "overwritten keys without versions are not checked for lost writes",
        ));
    }
    if pass.report.stats.value(Stat::REPLICA_COVERAGE).and_then(Value::as_str) == Some("unknown") {
        spots.push(
            "the final state comes from ordinary reads; a replica that they did not reach may differ"
                .to_owned(),
        );
    }
    spots
}

pub(super) fn indeterminate_drain(pass: &Pass<'_, '_>) -> Vec<String> {
    let mut drains = pass.history.operations().iter().filter(|operation| operation.f() == "drain");
    if pass.model.function("drain").is_some() && drains.any(|drain| drain.outcome() == Outcome::Info) {
        return vec!["an indeterminate drain may have taken any element, which hides losses".to_owned()];
    }
    Vec::new()
}

pub(super) fn removed_elements(pass: &Pass<'_, '_>) -> Vec<String> {
    Vec::from_iter(pass.counted(Stat::REMOVED, "elements that a `remove` names are not checked for loss"))
}

pub(super) fn unseen_transfers(pass: &Pass<'_, '_>) -> Vec<String> {
    transfers::blind_spots(pass.report)
}

pub(super) fn no_snapshots(pass: &Pass<'_, '_>) -> Vec<String> {
    if pass.is_zero(Stat::SNAPSHOTS) {
        return vec!["no read was a snapshot, so no total was checked".to_owned()];
    }
    Vec::new()
}
