//! A transfer needs funds, so the order that explains the snapshots must not overdraw an account, even between two of them.
//!
//! Example: an account has 10, and two withdrawals of 7 are acknowledged. If no read follows, or a deposit comes before
//! the next one, every snapshot is right. But in real time, the second withdrawal left a `negative-value`.
//!
//! Each account is first compared with the most that it can hold, which takes O(n log n). Then a fast search looks for an
//! order in real time, as a correct store has. If it finds none, all orders are searched. If that search gives up, the
//! result is unknown once real time is refuted, and otherwise a note reports a blind spot.
//!
//! After a lost or repeated transfer, the balances between snapshots are not known. An overdraft is then only unknown.
//!
//! This is the last stage of a bank's `transfers` check. A *snapshot* is a read of all accounts at one point in time. A
//! *problem* holds the transfers (*moves*) and reads to order. `respects` is the order that they must keep: none, each
//! client's, or real time.

use super::problem::{Move, Problem};
use super::search::finds_strict_order;
use super::serial_search::{Funds, search_with_funds};
use crate::anomaly::NEGATIVE_VALUE;
use crate::collections::index_sort::IndexSort;
use crate::finding::facts::order::{OrderFacts, Respects};
use crate::finding::{Finding, Op};
use crate::history::Operation;
use crate::verdict::Budget;
use crate::verdict::collector::Findings;
use crate::verdict::stats::Stat;

/// The step limit for both searches together: a base amount, and an additional amount per transfer.
const STEPS: (u64, u64) = (500_000, 2_000);

/// Reports an overdraft (`negative-value`) if every order has one. The caller must already have found an order that ignores
/// funds. Does nothing if a read shows a negative balance, which the `bank` check reports. If the search gives up, the result
/// is unknown or gets a blind spot.
///
/// `is_as_reported` says whether each transfer had the effect that its response reported. If not, an overdraft only
/// makes the result unknown.
pub(super) fn check(
    problem: &Problem<'_>,
    operations: &[Operation<'_>],
    respects: Respects,
    is_as_reported: bool,
    budget: &Budget,
    findings: &mut Findings,
) {
    // The check `bank` reports a negative balance that was read.
    if problem.reads.iter().any(|read| read.balances.iter().any(|&balance| balance < 0)) {
        return;
    }

    let mut problem = problem.clone();
    problem.needs_funds = true;
    let steps = budget.steps.min(STEPS.0 + STEPS.1 * problem.moves.len() as u64);
    let mut left = Budget { steps, ..*budget };
    let funds = match beyond_bounds(&problem, respects) {
        Some(transfer) => Funds::Lacking(transfer),
        None if finds_strict_order(&problem, &mut left) => Funds::Sufficient,
        None => search_with_funds(&problem, operations, respects, &mut left),
    };
    match funds {
        Funds::Sufficient => {}
        Funds::Lacking(transfer) if is_as_reported => findings.add(finding(&problem, &transfer, respects)),
        Funds::Lacking(transfer) => findings.undecided(format!(
            "the transfer at event {} overdraws its account, unless another finding explains its funds",
            transfer.index
        )),
        Funds::Doubtful => findings.undecided(
            "in real time a transfer overdraws its account, and the search found no other order within its budget".to_owned(),
        ),
        Funds::Unknown => findings.stat(Stat::FUNDS_ONLY_BOUNDED.name(), 1_u64),
    }
}

/// The first acknowledged transfer to complete that overdraws its account even with all deposits that can precede it. `None` if
/// there is none, or if nothing bounds the initial balances.
fn beyond_bounds(problem: &Problem<'_>, respects: Respects) -> Option<Move> {
    let mut most = greatest_origin(problem, respects)?;
    let mut changes = Vec::new();
    for transfer in &problem.moves {
        let earliest = if respects == Respects::RealTime { transfer.call } else { 0 };
        for (account, gain) in transfer.sides {
            if gain > 0 {
                changes.push((earliest, account, gain, transfer));
            } else if gain < 0 && transfer.doubt.is_none() {
                changes.push((transfer.ret, account, gain, transfer));
            }
        }
    }

    changes.index_sort_by_key(|&(position, ..)| position);
    changes.into_iter().find_map(|(_, account, gain, transfer)| {
        most[account] += gain;
        (gain < 0 && most[account] < 0).then_some(*transfer)
    })
}

/// An upper bound on each account's initial balance: the given balance, or else that of the first snapshot plus every
/// withdrawal that may precede it. `None` if there are neither initial balances nor snapshots.
fn greatest_origin(problem: &Problem<'_>, respects: Respects) -> Option<Vec<i128>> {
    if let Some(initial) = &problem.initial {
        return Some(initial.to_vec());
    }

    let first = problem.reads.first()?;
    let mut origin = first.balances.to_vec();
    let earlier = problem.moves.iter().filter(|it| respects != Respects::RealTime || it.call < first.ret);
    for (account, gain) in earlier.flat_map(|transfer| transfer.sides) {
        origin[account] -= gain.min(0);
    }
    Some(origin)
}

fn finding(problem: &Problem<'_>, transfer: &Move, respects: Respects) -> Finding {
    let debited = transfer.sides.into_iter().find(|&(_, gain)| gain < 0).map(|(account, _)| account);
    let is_rival = |other: &&Move| {
        other.call < transfer.ret
            && other.sides.iter().any(|&(account, gain)| Some(account) == debited && gain < 0)
    };
    let withdrawals = problem.moves.iter().rev().filter(is_rival).take(WITHDRAWALS_CITED);

    let facts = OrderFacts::Overdraft { transfer: Op::Index(transfer.index), respects };
    Finding::new(NEGATIVE_VALUE, None, vec![transfer.index], facts)
        .with_context(withdrawals.map(|other| other.index))
        .caused_by(transfer.index)
}

/// How many of the latest withdrawals from the account a finding shows.
const WITHDRAWALS_CITED: usize = 4;
