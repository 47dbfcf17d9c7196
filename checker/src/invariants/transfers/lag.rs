//! Checks a bank again under the assumption that reads may lag.
//!
//! The transfers keep their real-time order, and a read may show any state from before its completion. One read near
//! the end, the *current* read, must be up to date, or a lost transfer would look like lag. If an order exists only
//! without that requirement, an [`Absence`] records the transfer that the last reads miss.
//!
//! An *origin* is a vector of initial balances, and a [`TransferOrder`] leads from an origin through the reads.
//!
//! This is part of the `transfers` check. A *problem* holds the transfers (*moves*) and reads to order. A *fault* here is the
//! effect of a lost, repeated or wrongly applied transfer.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use super::problem::{BalanceVector, Move, Problem, Sides, gained};
use super::serial_search::{TransferOrder, search_with_lag};
use crate::collections::index_sort::IndexSort;
use crate::finding::absence::{Absence, Course};
use crate::finding::cause::Persistence;
use crate::history::Operation;
use crate::invariants::bank::Transfer;
use crate::verdict::Budget;

/// The step limit of [`is_beyond_lag`]: a base amount, and an amount per transfer that lets a beam of 64 states pass.
const EARLY_STEPS: (u64, u64) = (5_000_000, 10_000);

/// A read of an old state, as its index in `problem.reads`, and the first transfer that it misses although that was acknowledged
/// before the read began, if there is one.
pub(super) struct LaggingRead {
    pub(super) read: usize,
    pub(super) missed: Option<Move>,
}

/// Tries to explain all reads by lag, with the read at index `current` of `problem.reads` up to date. Returns the lagging reads
/// in order of invocation, or `None` if no such order was found within `budget`.
pub(super) fn lagging_reads(
    problem: &Problem<'_>,
    current: usize,
    budget: &mut Budget,
) -> Option<Vec<LaggingRead>> {
    if !Reach::new(problem, current).allows(None) {
        return None;
    }

    // The first reads may lag too, so the current one is the better guide to unknown initial balances.
    let known = known_origin(problem);
    let is_guess = known.is_none() && optional_moves(problem, current).next().is_some();
    let origin = known.unwrap_or_else(|| implied_origin(problem, current));
    let mut transfer_order = search_with_lag(problem, Some(origin), Some(current), budget);
    if transfer_order.is_none() && is_guess {
        transfer_order = search_with_lag(problem, None, Some(current), budget);
    }
    Some(place_reads(problem, transfer_order?))
}

/// Whether a brief search ends, with steps to spare, without explaining by lag the reads that complete by the position `until`.
/// A search of the whole history is then unlikely to succeed. False if the initial balances are unknown, since later reads may be the
/// better guide to them.
pub(super) fn is_beyond_lag(problem: &Problem<'_>, until: usize, budget: &mut Budget) -> bool {
    let Some(origin) = known_origin(problem) else { return false };
    let mut early = problem.clone();
    early.reads.retain(|read| read.ret <= until);

    let transfers = problem.moves.partition_point(|transfer| transfer.call < until) as u64;
    budget.lend(EARLY_STEPS.0 + EARLY_STEPS.1 * transfers, |share| {
        search_with_lag(&early, Some(origin), None, share).is_none() && share.steps > 0
    })
}

/// Describes an acknowledged transfer that the last reads of the history miss. `None` unless lag explains every read
/// and each of the last `Persistence::RESPONSES` reads misses a transfer.
pub(super) fn lasting_absence(
    problem: &Problem<'_>,
    transfers: &[Transfer<'_>],
    budget: &mut Budget,
) -> Option<Absence> {
    let transfer_order = search_with_lag(problem, known_origin(problem), None, budget)?;
    let mut missed_by: Vec<Option<Move>> = vec![None; problem.reads.len()];
    for lagging in place_reads(problem, with_unread_transfers(problem, transfer_order)) {
        missed_by[lagging.read] = lagging.missed;
    }

    let closing: Option<Vec<Move>> = missed_by.iter().rev().take(Persistence::RESPONSES).copied().collect();
    let missed = closing?.into_iter().max_by_key(|missed| missed.ret)?;

    let later = problem.reads.partition_point(|read| read.operation.call < missed.ret);
    let shows_it = |at: &usize| missed_by[*at].is_none_or(|own| own.ret > missed.ret);
    let last_seen = (later..problem.reads.len()).rfind(shows_it);
    let misses = problem.reads[last_seen.map_or(later, |seen| seen + 1)..].iter().map(|read| &read.operation);
    let absence = Absence::lasting(
        Course::lasting(true, last_seen.is_some()),
        operation_of(missed, transfers)?,
        misses,
    )?;

    Some(Absence { lag_ns: longest_lag_ns(problem, transfers, &missed_by), ..absence })
}

/// The longest time, in nanoseconds, for which a read missed a transfer that a later read shows. `None` if there is no such read.
/// `missed_by` holds, for each read, the first transfer that it misses.
fn longest_lag_ns(
    problem: &Problem<'_>,
    transfers: &[Transfer<'_>],
    missed_by: &[Option<Move>],
) -> Option<u64> {
    let mut longest_ns = None;
    // The later reads show the transfers that ended before this position.
    let mut shown_until = 0;
    for (read, missed) in problem.reads.iter().zip(missed_by).rev() {
        let recovered = missed.filter(|missed| missed.ret < shown_until);
        if let Some(transfer) = recovered.and_then(|missed| operation_of(missed, transfers)) {
            longest_ns = longest_ns.max(Absence::temporary(transfer, &read.operation).lag_ns);
        }
        shown_until = shown_until.max(missed.map_or(usize::MAX, |missed| missed.ret));
    }
    longest_ns
}

/// Looks up the operation of a move in `transfers`, which must be sorted by invocation.
pub(super) fn operation_of<'t, 'h>(
    transfer: Move,
    transfers: &'t [Transfer<'h>],
) -> Option<&'t Operation<'h>> {
    let at = transfers.binary_search_by_key(&transfer.call, |other| other.operation.call).ok()?;
    Some(&transfers[at].operation)
}

/// Appends the acknowledged transfers that the order does not contain yet, in order of completion.
fn with_unread_transfers(problem: &Problem<'_>, mut transfer_order: TransferOrder) -> TransferOrder {
    let ordered: FxHashSet<u64> = transfer_order.order.iter().map(|transfer| transfer.index).collect();
    let mut unread = problem.moves.clone();
    unread.retain(|transfer| transfer.doubt.is_none() && !ordered.contains(&transfer.index));
    unread.index_sort_by_key(|transfer| transfer.ret);
    transfer_order.order.extend(unread);
    transfer_order
}

/// The initial balances, if they were given, or read before any transfer began.
fn known_origin(problem: &Problem<'_>) -> Option<BalanceVector> {
    let begin = problem.moves.first().map_or(usize::MAX, |first| first.call);
    let early = problem.reads.first().filter(|read| read.ret < begin);
    problem.initial.clone().or(early.map(|read| read.balances.clone()))
}

/// The initial balances implied by a read, assuming that it shows exactly the transfers acknowledged before it began.
fn implied_origin(problem: &Problem<'_>, read: usize) -> BalanceVector {
    let read = &problem.reads[read];
    let due = problem.moves.iter().filter(|transfer| transfer.is_due(read.operation.call));
    gained(&read.balances, due.flat_map(Move::reversed))
}

/// The transfers that a read may or may not show: concurrent ones, and indeterminate ones invoked before it completed.
fn optional_moves<'p>(problem: &'p Problem<'_>, read: usize) -> impl Iterator<Item = &'p Move> {
    let call = problem.reads[read].operation.call;
    let ret = problem.reads[read].ret;
    problem.moves.iter().filter(move |transfer| transfer.call < ret && !transfer.is_due(call))
}

/// For each account, the least and the most that a fault must add for one read to be up to date. This rules out most
/// assumptions without a search.
pub(super) struct Reach(Vec<(i128, i128)>);

impl Reach {
    pub(super) fn new(problem: &Problem<'_>, read: usize) -> Self {
        // Unless they are known, the initial balances are those of the first read without any of the transfers that it may show.
        let first = &problem.reads[0];
        let known = problem.initial.clone().unwrap_or_else(|| first.balances.clone());
        let early = problem
            .moves
            .iter()
            .take_while(|transfer| problem.initial.is_none() && transfer.call < first.ret);

        let implied = implied_origin(problem, read);
        let mut gaps: Vec<_> =
            implied.iter().zip(&*known).map(|(implied, known)| (implied - known, implied - known)).collect();

        let optional = optional_moves(problem, read).flat_map(|transfer| transfer.sides);
        for (account, gain) in optional.chain(early.flat_map(Move::reversed)) {
            gaps[account].0 -= gain.max(0);
            gaps[account].1 -= gain.min(0);
        }
        Self(gaps)
    }

    /// Whether the read that this was built for can be up to date if a fault has the effect `fault`, given as (account, gain)
    /// pairs, or with `None` if there is no fault. `true` only means that the bounds do not rule it out.
    pub(super) fn allows(&self, fault: Option<Sides>) -> bool {
        self.0.iter().enumerate().all(|(account, &(least, most))| {
            let gain: i128 = fault.iter().flatten().filter(|side| side.0 == account).map(|side| side.1).sum();
            (least..=most).contains(&gain)
        })
    }
}

/// Returns the reads that lag in this order of the transfers.
///
/// Index `n` of the order is the state after its first `n` transfers. Each read gets the earliest index that has its balances
/// and that real time allows. A read lags if it has no such index, but its balances occur at an earlier one.
fn place_reads(problem: &Problem<'_>, transfer_order: TransferOrder) -> Vec<LaggingRead> {
    let TransferOrder { origin, order } = transfer_order;
    let indexes = indexes_by_balances(origin, &order);
    let mut latest_calls: Vec<usize> = order.iter().map(|transfer| transfer.call).collect();
    for at in 1..latest_calls.len() {
        latest_calls[at] = latest_calls[at].max(latest_calls[at - 1]);
    }

    // Pairs of a completion and an index: a read that begins after that completion cannot get an earlier index.
    let acknowledged = order.iter().zip(1..).filter(|(transfer, _)| transfer.doubt.is_none());
    let mut floors: BTreeSet<(usize, usize)> =
        acknowledged.map(|(transfer, index)| (transfer.ret, index)).collect();
    let mut floor = 0;
    let mut lagging = Vec::new();

    for (at, read) in problem.reads.iter().enumerate() {
        let call = read.operation.call;
        while let Some(&(_, index)) = floors.first().filter(|(ret, _)| *ret < call) {
            floor = floor.max(index);
            floors.pop_first();
        }

        let ceiling = latest_calls.partition_point(|&latest| latest < read.ret);
        let equal = &indexes[&read.balances];
        let (old, new) = equal.split_at(equal.partition_point(|&index| index < floor));
        if let Some(&index) = new.first().filter(|&&index| index <= ceiling) {
            floors.insert((read.ret, index));
        } else if let Some(&index) = old.last() {
            let missed =
                order[index..floor].iter().find(|transfer| transfer.is_due(call) && transfer.sides[0].1 != 0);
            lagging.push(LaggingRead { read: at, missed: missed.copied() });
        }
    }
    lagging
}

fn indexes_by_balances(mut balances: BalanceVector, order: &[Move]) -> FxHashMap<BalanceVector, Vec<usize>> {
    let mut indexes = FxHashMap::default();
    indexes.insert(balances.clone(), vec![0]);
    for (transfer, index) in order.iter().zip(1..) {
        balances = gained(&balances, transfer.sides);
        indexes.entry(balances.clone()).or_default().push(index);
    }
    indexes
}
