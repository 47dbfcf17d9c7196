//! The part of the check `provenance` that checks that each account balance of a bank is possible.
//!
//! A *snapshot* is a read of all accounts at once. A finding's *proof* is the operations that show the violation.
//!
//! Transfers conserve money and never overdraw, so no account exceeds the total. The total comes from the initial balances,
//! or else from the first snapshot read, which is then part of the proof. If the initial balances are known, a balance must
//! also be reachable by the transfers invoked before the response ([`Sums`]): from 10, with one incoming transfer of 5, only
//! 10 and 15 are.
//!
//! This holds for every read, however weak. [`crate::invariants::bank`] checks whether a read has the right total.

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

use super::answered;
use crate::anomaly::{ABORTED_READ, FUTURE_READ, PHANTOM_VALUE};
use crate::finding::facts::bank::{Amount, BankFacts};
use crate::finding::{Finding, Op};
use crate::history::{Moment, Operation, Outcome};
use crate::invariants::bank::{Balances, Transfer, first_snapshot, reads, total};
use crate::invariants::transfers::KnownCauses;
use crate::provenance::causes::sums::Sums;
use crate::verdict::Report;
use crate::verdict::collector::Findings;
use crate::verdict::stats::Stat;

/// Checks every balance that a read in `operations` returned: it must not exceed the total, unless some account was overdrawn.
/// If `initial` gives the initial balances, it must also be reachable by transfers.
pub(super) fn examine(operations: &[Operation<'_>], initial: Option<&Balances>) -> Report {
    let snapshot = || first_snapshot(operations).map(|(read, balances)| (total(&balances), Some(read.index)));
    let balances = || {
        reads(operations).flat_map(|read| {
            let all = read.result().and_then(Value::as_object).into_iter().flatten();
            all.filter_map(move |(account, balance)| Some((read, account, balance.as_i64()?)))
        })
    };
    // Once an account is overdrawn, which the bank's own check reports, another can hold more than the total.
    let has_overdraft = balances().any(|(.., balance)| balance < 0);
    let money = initial.map(|balances| (total(balances), None)).or_else(snapshot).filter(|_| !has_overdraft);
    let moved = initial.map(|initial| (initial, transfers(operations)));
    let known = LazyCell::new(|| KnownCauses::new(initial, operations));
    let (mut findings, mut first_wrong, mut reported) = (Findings::new(), HashMap::new(), BTreeSet::new());
    for (operation, account, observed) in balances() {
        let (read, balance) = (Op::from(operation), i128::from(observed));
        let (name, source, gap, facts) = if let Some((total, source)) =
            money.filter(|&(total, _)| balance > total)
        {
            let (account, total) = (account.clone(), Amount(total));
            let facts =
                BankFacts::BalanceOverTotal { read, account, observed, total, source: source.map(Op::Index) };
            (PHANTOM_VALUE, source, balance - total.0, facts)
        } else {
            // Accounts that do not exist are left to the bank's own check.
            let Some((&first, moved)) =
                moved.as_ref().and_then(|(initial, moved)| Some((initial.get(account)?, moved)))
            else {
                continue;
            };
            let Some((name, expected)) =
                unreachable(first.into(), moved.get(account), answered(operation), balance)
            else {
                continue;
            };
            let facts = BankFacts::UnreachableBalance {
                read,
                account: account.clone(),
                observed,
                expected: expected.into(),
            };
            (name, None, (expected.0 - balance).max(balance - expected.1), facts)
        };
        // A known cause is reported once here, since another check counts the reads that it explains.
        let (name, cause) = match known.blame(operation, account, gap) {
            Some(blame) if !reported.insert(blame) => continue,
            Some(blame) => blame,
            None => (name, *first_wrong.entry((name, account)).or_insert(operation.index)),
        };
        let ops = source.into_iter().chain([operation.index]).collect();
        findings.add(Finding::new(name, operation.key(), ops, facts).caused_by(cause));
    }
    findings.stat(Stat::VALUES.name(), balances().count());
    findings.report()
}

/// `None` if some of an account's transfers invoked before `end` can lead from its initial balance `first` to `balance`.
/// Otherwise the anomaly's name, and the least and the greatest balance that was possible. `moved` holds the account's
/// transfers that did not definitely fail, and those that did; it is `None` if there are no transfers.
fn unreachable(
    first: i128,
    moved: Option<&(Sums, Sums)>,
    end: Moment,
    balance: i128,
) -> Option<(&'static str, (i128, i128))> {
    let none = (Sums::default(), Sums::default());
    let ((moved, failed), by) = (moved.unwrap_or(&none), balance - first);
    if moved.explain(&none.0, end, by) {
        return None;
    }
    let name = if moved.explain(failed, end, by) {
        ABORTED_READ
    } else if moved.explain(&none.0, Moment::END, by) {
        FUTURE_READ
    } else {
        PHANTOM_VALUE
    };
    let (low, high) = moved.bounds(end);
    Some((name, (low + first, high + first)))
}

/// By account, the amounts of its transfers (positive incoming, negative outgoing) with their invocation times. The first of
/// each pair has those that did not definitely fail, and the second those that did.
fn transfers(operations: &[Operation<'_>]) -> HashMap<String, (Sums, Sums)> {
    let mut moved: HashMap<String, (Sums, Sums)> = HashMap::new();
    for Transfer { operation, from, to, amount, .. } in operations.iter().filter_map(Transfer::sent) {
        for (account, amount) in [(from, -amount), (to, amount)] {
            let (sums, failed) = moved.entry(account).or_default();
            let sums = if operation.outcome() == Outcome::Fail { failed } else { sums };
            sums.add(Moment::of(operation.call), amount);
        }
    }
    moved
}
