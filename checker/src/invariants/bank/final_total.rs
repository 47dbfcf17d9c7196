//! What is left of the money when all transfers are over.
//!
//! A snapshot with a wrong total may be torn: it saw one half of a transfer. Then the next ones are right again. But
//! where all snapshots that were made after the last transfer, for as long as [`LASTING`], show one and the same wrong
//! total, no transfer is under way that could be torn: money was made or lost, whatever transfer has that amount.

use super::{Ledger, is_snapshot, whole};
use crate::history::Operation;

/// For how long the last snapshots must agree, in nanoseconds.
const LASTING: u64 = 1_000_000_000;

/// How the history of a bank ends.
#[derive(Debug, Default)]
pub(super) struct Ending {
    /// When the last snapshot with the right total ended. One with a wrong total before that may be torn.
    pub(super) right_until: Option<usize>,
    /// The wrong total that is left for good, and the first and last snapshot that show it.
    pub(super) left: Option<(i128, [u64; 2])>,
}

impl Ending {
    /// The end of the history of these reads, in order of their ends.
    pub(super) fn of(ledger: &Ledger<'_>, reads: &[&Operation<'_>]) -> Self {
        let Some(expected) = ledger.books.total else { return Self::default() };
        let totals = reads.iter().filter(|read| is_snapshot(read)).filter_map(|&read| {
            let balances = whole(read).filter(|balances| balances.keys().eq(&ledger.books.accounts))?;
            Some((read, balances.values().map(|&balance| i128::from(balance)).sum()))
        });
        let totals: Vec<(&Operation<'_>, i128)> = totals.collect();
        let right_until =
            totals.iter().rfind(|&&(_, total)| total == expected).and_then(|(read, _)| read.ret);
        // Who was given up may still take effect: it was, when its client went on.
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
