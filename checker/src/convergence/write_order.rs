//! What can be proved of the order of writes whose responses carry no versions.
//!
//! The `VersionIndex` orders such writes by real time. No weak consistency model promises that order: a store may prefer
//! an earlier write because of a fast wall clock, a high Lamport clock or a tie between version vectors. So unless
//! [`Rules::ordered_writes`] is set, real time only suggests a violation, and one of these facts must confirm it:
//!
//! - The initial state is older than every write. That is a stated initial value, or the absence of an item that nobody
//!   has deleted.
//! - Under the session guarantees, a write follows whatever its client wrote or read before (`chains`).
//! - A value that every node has returned gives way to later writes ([`settled`]).
//!
//! No single order of all writes is assumed. A store with version vectors may show A, then the concurrent B, and A again once
//! a third write has replaced B.
//!
//! What stays unconfirmed is counted (`report_unproved`). It prevents a pass only if the history has no key that
//! would prove a loss, because the store could then drop every later write unnoticed.

pub(super) mod chains;
pub mod settled;

use serde_json::Value;

use super::final_reads::{QuietPeriods, SETTLE};
use super::final_state::contents::removed;
use super::final_state::replaced;
use super::session_view::observed_writes::ObservedWrites;
use crate::history::History;
use crate::history::version_index::{Action, Moment, OpId, Order, Rules, VersionIndex};
use crate::verdict::collector::Findings;
use crate::verdict::summands::{Counted, Evidence};

/// Whether nothing but real time orders the writes of this operation's key, and the store does not promise that order.
pub(super) fn is_unordered(index: &VersionIndex<'_>, rules: Rules, op_id: OpId) -> bool {
    !rules.ordered_writes && index.order(op_id) == Order::RealTime
}

/// Whether a key with these operations has one write, which was acknowledged, and no delete. Failed operations and the initial
/// value do not count.
pub(super) fn is_written_once(index: &VersionIndex<'_>, key_ops: &[OpId]) -> bool {
    let entries =
        key_ops.iter().filter(|&&op_id| !index.is_initial(op_id)).map(|&op_id| index.entry_at(op_id));
    let mut writes = entries.filter(|entry| entry.may_write());
    let is_stored = writes.next().is_some_and(|write| write.act == Action::Write && write.is_ok());
    is_stored && writes.next().is_none()
}

/// Whether the final reads of a key would prove that a write of it is lost, in whichever order the store puts its writes.
/// That takes final reads, an acknowledged write, and either versions, a set element that nobody removed, or no second write.
fn would_prove_loss(index: &VersionIndex<'_>, key_ops: &[OpId], quiet: &QuietPeriods<'_>) -> bool {
    let is_acknowledged =
        |&op_id: &OpId| index.entry_at(op_id).is_ok() && index.entry_at(op_id).act == Action::Write;
    let Some(write) = key_ops.iter().copied().filter(is_acknowledged).find(|&write| !index.is_initial(write))
    else {
        return false;
    };

    let has_versions = index.order(write) != Order::RealTime;
    let is_telling = has_versions || keeps_an_element(index, key_ops) || is_written_once(index, key_ops);
    is_telling && quiet.ending(index, key_ops).seen().is_some()
}

/// Whether a set has an acknowledged element that nobody tried to remove.
fn keeps_an_element(index: &VersionIndex<'_>, key_ops: &[OpId]) -> bool {
    let removed = removed(index, key_ops);
    key_ops.iter().any(|&op_id| {
        let operation = index.operation(op_id);
        operation.f() == "add" && index.entry_at(op_id).is_ok() && !removed.contains(operation.argument())
    })
}

/// Whether a read certainly returned the state from before the first write of its key: the stated initial value, or the
/// absence of a register that cannot have been deleted. `shown` maps reads to the writes whose values they returned.
pub(super) fn shows_initial_state(index: &VersionIndex<'_>, shown: &ObservedWrites<'_>, read: OpId) -> bool {
    let key = index.entry_at(read).key;
    if index.operation(read).result().is_some_and(Value::is_null) {
        // A set that has been emptied may be no item at all.
        return !index.is_set(key) && !index.may_be_deleted(read, Moment::START);
    }
    shown.write_of(index, read).is_some_and(|write| index.is_initial(write))
}

/// Reports that `count` cases would be violations under [`Rules::ordered_writes`]. `subject` describes them in the
/// warning. If there are any, and no key could have proved a loss, the check becomes undecided. If a key could have, that is
/// recorded as evidence, whatever `count` is. Does nothing if `rules.ordered_writes` is set.
pub(super) fn report_unproved(
    history: &History<'_>,
    rules: Rules,
    subject: &str,
    count: u64,
    findings: &mut Findings,
) {
    if rules.ordered_writes {
        return;
    }

    if count > 0 {
        findings.stat("needs_ordered_writes", count);
        let before = format!("{subject}, if the store orders writes in real time: ");
        let after = "; to fail on these, pass --ordered-writes";
        findings.counted_warning(subject, Counted::new(&before, count, after));
    }

    // The evidence is recorded without a count too, because another batch of keys may need it.
    let index = history.version_index(rules);
    let quiet = QuietPeriods::new(history.events(), SETTLE);
    if replaced::by_key(index).iter().any(|key_ops| would_prove_loss(index, key_ops, &quiet)) {
        findings.has_evidence(Evidence::ProvableLoss);
    } else if count > 0 {
        findings.undecided_without(
            Evidence::ProvableLoss,
            "an earlier write prevailed over a later one, and no key could tell a loss from the store's own order of \
             writes; add keys that are written once and have final reads, or pass --ordered-writes",
        );
    }
}
