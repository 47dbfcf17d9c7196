//! The total balance after the last transfer, for the bank check. A *snapshot* is a read of all accounts at one point in
//! time. It is *torn* if it shows half of a transfer. The `Ledger` holds the expected total and the transfers.
//!
//! A snapshot with a wrong total may be torn, in which case later ones are correct again. But if all snapshots after the
//! last transfer return the same wrong total for at least [`LASTING`], no transfer is in progress that could be torn. Money
//! was then created or lost, even if some transfer has that amount.

use super::{Ledger, is_snapshot, whole};
use crate::history::Operation;

/// For how long the last snapshots must agree, in nanoseconds.
const LASTING: u64 = 1_000_000_000;

/// When a bank's total was last correct, and whether it ends permanently wrong.
#[derive(Debug, Default)]
pub(super) struct Ending {
    /// The completion of the last snapshot with the correct total. A wrong total before that may be a torn read.
    pub(super) right_until: Option<usize>,
    /// The permanently wrong total, and the indexes of the first and last snapshot after the last transfer, which return it.
    pub(super) left: Option<(i128, [u64; 2])>,
}

impl Ending {
    /// Finds when the total was last correct and whether it ends permanently wrong, from the snapshots among `reads` that show
    /// exactly the expected accounts. `reads` must be sorted by completion. Both fields are `None` if the expected total is
    /// unknown.
    pub(super) fn of(ledger: &Ledger<'_>, reads: &[&Operation<'_>]) -> Self {
        let Some(expected) = ledger.books.total else { return Self::default() };
        let totals = reads.iter().filter(|read| is_snapshot(read)).filter_map(|&read| {
            let balances = whole(read).filter(|balances| balances.keys().eq(&ledger.books.accounts))?;
            Some((read, super::total(&balances)))
        });
        let totals: Vec<(&Operation<'_>, i128)> = totals.collect();
        let right_until =
            totals.iter().rfind(|&&(_, total)| total == expected).and_then(|(read, _)| read.ret);
        // An indeterminate transfer may still take effect, but counts as finished once its client gave up.
        let over = ledger.transfers.iter().map(|transfer| transfer.operation.ret.unwrap_or(usize::MAX)).max();
        let mut last = totals.iter().filter(|(read, _)| Some(read.call) > over);
        let left = last.next().and_then(|&(first, left)| {
            let end = last.clone().next_back()?.0;
            let time = end.completion?.time.saturating_sub(first.invocation.time);
            let agree = left != expected && last.all(|&(_, total)| total == left);
            (agree && time >= LASTING).then_some((left, [first.index, end.index]))
        });
        Self { right_until, left }
    }
}
