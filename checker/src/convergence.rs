//! How consistent was a store that promises less than one order of everything?
//!
//! Each room judges one promise of its own, and says how much of the run it holds for:
//!
//! - [`sessions`]: the four session guarantees of each client.
//! - [`causal`]: who sees an effect sees its causes.
//! - [`staleness`]: how many versions, and how long, reads were behind.
//! - [`replicas`]: what the replicas hold in the end, and whether anything acknowledged is missing.
//! - [`resurrection`]: what was deleted stays deleted.
//! - [`siblings`]: concurrent writes are kept until somebody reconciles them; carts.
//! - [`lww`]: what last-writer-wins cost, and whether the store kept to it.
//! - [`set_full`]: Jepsen's judgement of sets.
//! - [`availability`]: who was served, on which side of a partition.
//!
//! They share one thing: the history's [`Book`], which has read what a store said of its own versions and tells which answers
//! include which writes. On it stand [`final_state`] (what there is of a key in the end) for the checks of replicas, and [`session_view`]
//! (what each session saw of it) for those of sessions. `sensitivity` measures, for all of them, how much a run would have
//! shown.

pub mod availability;
pub mod causal;
pub(crate) mod faults;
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

use crate::history::version_index::{Book, Moment, Place};

#[allow(deprecated)]
pub use crate::deprecated::order;

/// The invocations and completions of a history of so many events in their order: whose, and whether it is the
/// completion. Completions of unknown outcome are left out.
fn moments(book: &Book<'_>, events: usize) -> impl Iterator<Item = (Place, bool)> + use<> {
    let mut at = vec![None; events];
    for (place, entry) in book.entries.pairs() {
        at[entry.call.position()] = Some((place, false));
        if entry.end != Moment::END {
            at[entry.end.position()] = Some((place, true));
        }
    }
    at.into_iter().flatten()
}
