//! What an account can hold.
//!
//! Transfers neither make nor lose money, and are conditional, so that no account goes below zero: no account ever
//! holds more than all of them together. How much that is, the first balances say, or the first transactional read of
//! whole balances, which is then part of the proof. Where the first balances are known, an account holds these and what
//! the transfers can have brought and taken that were invoked before the answer came ([`Sums`]).
//!
//! That holds of every read, however weak. Whether a read adds up is for [`crate::invariants::bank`] to say.

use std::collections::HashMap;

use serde_json::Value;

use super::answered;
use super::report::{Report, Shown, name};
use super::says::Facet;
use super::sums::Sums;
use crate::history::{Moment, Operation, Outcome};
use crate::ids::numbered;
use crate::invariants::bank::{Balances, Transfer, is_snapshot, whole};

/// Judges all balances that were read.
pub(super) fn judge(report: &mut Report<'_, '_>, initial: Option<&Balances>) {
    let operations = report.operations;
    let total = |balances: &Balances| balances.values().map(|&balance| i128::from(balance)).sum::<i128>();
    let known = initial.map(|balances| (total(balances), None));
    let snapshot = || {
        let is_read = |operation: &&Operation<'_>| {
            operation.f() == "read" && operation.outcome() == Outcome::Ok && is_snapshot(operation)
        };
        let reads = numbered(operations).filter(|(_, operation)| is_read(operation));
        let whole = reads.filter_map(|(place, read)| Some((read.ret, place, whole(read)?)));
        whole.min_by_key(|&(ret, ..)| ret).map(|(_, place, balances)| (total(&balances), Some(place)))
    };
    // Once an account is overdrawn, which the bank's own check reports, another can hold more than the total.
    let reads =
        operations.iter().filter(|operation| operation.f() == "read" && operation.outcome() == Outcome::Ok);
    let mut balances = reads.filter_map(|read| read.result()?.as_object()).flatten();
    let has_overdraft = balances.any(|(_, balance)| balance.as_i64().is_some_and(i64::is_negative));
    let money = known.or_else(snapshot).filter(|_| !has_overdraft);
    let transfers = initial.map(|_| transfers(operations));
    for (place, operation) in numbered(operations) {
        let is_read = operation.f() == "read" && operation.outcome() == Outcome::Ok;
        let balances = operation.result().filter(|_| is_read).and_then(Value::as_object);
        for (account, value) in balances.into_iter().flatten() {
            let Some(balance) = value.as_i64().map(i128::from) else { continue };
            let shown = Shown { place, facet: Facet::Read, part: None, value };
            report.count();
            if let Some((total, source)) = money.filter(|&(total, _)| balance > total) {
                report.more_than_there_is(shown, account, total, source);
                continue;
            }
            let Some((first, transfers)) = initial.zip(transfers.as_ref()) else { continue };
            // Of accounts that do not exist the check of the bank tells.
            let Some(&first) = first.get(account) else { continue };
            let end = answered(operation);
            let none = (Sums::default(), Sums::default());
            let (moved, failed) = transfers.get(account.as_str()).unwrap_or(&none);
            let by = balance - i128::from(first);
            if !moved.explain(&none.0, end, by) {
                let name = name(moved.explain(failed, end, by), moved.explain(&none.0, Moment::END, by));
                let (low, high) = moved.bounds(end);
                report.unreachable(name, shown, account, (low + i128::from(first), high + i128::from(first)));
            }
        }
    }
}

/// What transfers moved into each account and out of it: those that did not certainly fail, and those that did.
fn transfers(operations: &[Operation<'_>]) -> HashMap<String, (Sums, Sums)> {
    let mut moved: HashMap<String, (Sums, Sums)> = HashMap::new();
    for Transfer { operation, from, to, amount, .. } in operations.iter().filter_map(Transfer::attempted) {
        for (account, amount) in [(from, -amount), (to, amount)] {
            let (sums, failed) = moved.entry(account).or_default();
            let sums = if operation.outcome() == Outcome::Fail { failed } else { sums };
            sums.add(Moment::of(operation.call), amount);
        }
    }
    moved
}
