//! Checks for stores that guarantee less than a total order of operations.
//!
//! Each module checks one property, and reports how much of the run it covers:
//!
//! - [`sessions`]: the four session guarantees of each client.
//! - [`causal`]: a client that observes an effect also observes its causes.
//! - [`staleness`]: how far reads lag, in versions and in time.
//! - [`replicas`]: replicas converge, and their final state has every acknowledged write.
//! - [`resurrection`]: deleted data stays deleted.
//! - [`siblings`]: concurrent writes are kept until a client reconciles them; carts.
//! - [`lww`]: the store follows last-writer-wins, and how many writes that rule discards.
//! - [`set_full`]: Jepsen's set checker.
//! - [`availability`]: which operations were served on each side of a partition.
//!
//! They share the history's [`VersionIndex`], an index of the store's version metadata that determines which responses include
//! which writes. [`final_state`] builds on it for the replica checks, and [`session_view`] for the session checks.
//! [`write_order`] says what they can prove without versions.
//! `sensitivity` measures how many injected errors each check would have detected in a run.
//!
//! Terms that these modules share:
//!
//! - A *dot* identifies one version by an actor and a counter, such as a:2. A *clock* is a version vector. It *covers*
//!   the dots of each actor up to its counter for that actor.
//! - A write's *context* is the clock that the client sent with it, to say which versions the write replaces.
//! - `key_ops` are the ids of one key's operations, in order of invocation.
//! - An *answer* is an operation with a successful response, usually a read.
//!
//! When several checks find one cause, they give it the same name, so that one `--allow` suffices:
//!
//! - No final read has an added element: `lost-element`, matched by `lost-write`.
//! - A write lost to a lower timestamp: `lost-against-lww`, matched by `lost-write`.
//! - A write is in a response's context, but not among its siblings: `sibling-lost`, matched by `lost-write`.
//! - Some final reads have an element, and others lack it: `diverged`.
//! - A read has a value whose write failed, came later or does not exist: `aborted-read`, `future-read`, `phantom-value`,
//!   matched by `unexpected-element`, `causality-violated`.
//! - A client missed its own write or read: the session guarantee's, matched by `causality-violated`.
//!
//! Growler reads each replica directly if the store has headers for that. Otherwise it relies on ordinary reads, and a
//! replica that none of them reached may differ. Two outcomes are correct, and get only a note: a deleted item returns
//! because a concurrent write won, or an element that was never acknowledged vanishes after a fault that destroys data.

pub mod availability;
pub mod causal;
pub mod faults;
pub(crate) mod final_reads;
mod final_state;
pub mod lww;
mod proof;
pub mod replicas;
pub mod resurrection;
mod sensitivity;
mod session_view;
pub mod sessions;
pub mod set_full;
pub mod siblings;
pub mod staleness;
mod stats;
pub mod write_order;

use crate::history::Outcome;
use crate::history::version_index::{Action, Entry, Moment, OpId, VersionIndex};

impl Entry<'_> {
    /// Whether the operation is a write or a delete that did not fail.
    fn may_write(&self) -> bool {
        self.act.writes() && self.outcome != Outcome::Fail
    }

    fn may_delete(&self) -> bool {
        self.act == Action::Delete && self.outcome != Outcome::Fail
    }
}

/// The invocations and completions of a history with `events` events, in order. Each item is the operation and whether this
/// is its completion. Indeterminate completions are omitted.
fn moments(index: &VersionIndex<'_>, events: usize) -> impl Iterator<Item = (OpId, bool)> + use<> {
    let mut at = vec![None; events];
    for (op_id, entry) in index.entries.pairs() {
        at[entry.call.position()] = Some((op_id, false));
        if entry.end != Moment::END {
            at[entry.end.position()] = Some((op_id, true));
        }
    }
    at.into_iter().flatten()
}
