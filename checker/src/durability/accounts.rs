//! The gaps in the final reads of a bank. Each balance must be its opening plus all acknowledged transfers, give or take the
//! indeterminate ones.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Gap, Subject, precedes};
use crate::collections::index_sort::IndexSort;
use crate::finding::facts::object::Lack;
use crate::history::{OPEN_ACCOUNT, Operation, key_name};
use crate::invariants::bank::Transfer;

/// The balances that an account may have, and the one that a read returned.
#[derive(Clone, Copy)]
struct Account {
    found: Option<i128>,
    least: i128,
    most: i128,
}

impl Account {
    fn fits(&self) -> bool {
        self.found.is_some_and(|found| (self.least..=self.most).contains(&found))
    }
}

/// How a read's balances compare with the bank's history.
struct Comparison {
    /// The first account whose balance does not fit when the read began.
    misfit: Option<(String, Account)>,
    /// Whether all balances fitted at some earlier time, or an account was not opened yet.
    is_old_state: bool,
}

/// The first gap.
pub(super) fn gap<'o, 'h>(bank: &Subject<'o, 'h>) -> Option<Gap<'o, 'h>> {
    let all: Vec<_> = bank.reads.iter().map(|&read| (read, compare(bank, read))).collect();
    let (read, (name, account)) = all.iter().find_map(|(read, one)| Some((*read, one.misfit.as_ref()?)))?;

    let number = |number: i128| i64::try_from(number).map_or_else(|_| json!(number.to_string()), Value::from);
    let lack = Lack::Amount {
        part: json!(name),
        found: account.found.map(number).unwrap_or_default(),
        least: number(account.least),
        most: number(account.most),
    };
    let shown_by = all.iter().find(|(_, one)| one.misfit.is_none()).map(|(read, _)| *read);
    // Nodes that disagree may still be exchanging transfers.
    let is_bypassed = all.iter().all(|(other, one)| !one.is_old_state && other.result() == read.result());
    Some(Gap { read, lack, shown_by, is_bypassed })
}

/// Follows the possible balances through the transfers that began before `read` ended.
fn compare<'h>(bank: &Subject<'_, 'h>, read: &Operation<'h>) -> Comparison {
    let mut accounts = opened_accounts(bank, read);

    // From its invocation a transfer may count, and from its acknowledgement it must.
    let mut changes = Vec::new();
    for transfer in bank.operations.iter().filter_map(|operation| Transfer::of(operation)) {
        let Transfer { operation, from, to, amount, .. } = transfer;
        let acknowledged = operation.ret.filter(|_| precedes(&operation, read));
        for (account, amount) in [(from, -amount), (to, amount)] {
            if Some(operation.call) < read.ret {
                changes.push((operation.call, account.clone(), amount.min(0), amount.max(0)));
            }
            changes.extend(acknowledged.map(|at| (at, account, amount.max(0), amount.min(0))));
        }
    }
    changes.index_sort_by_key(|(position, ..)| *position);

    let mut misfits = accounts.values().filter(|account| !account.fits()).count();
    let mut is_old_state = misfits == 0 || accounts.values().any(|account| account.found.is_none());
    for (_, name, to_least, to_most) in changes {
        let Some(account) = accounts.get_mut(&name) else { continue };
        misfits -= usize::from(!account.fits());
        account.least += to_least;
        account.most += to_most;
        misfits += usize::from(!account.fits());
        is_old_state |= misfits == 0;
    }
    Comparison { misfit: accounts.into_iter().find(|(_, account)| !account.fits()), is_old_state }
}

/// The accounts whose opening balance is certain, by name.
fn opened_accounts<'h>(bank: &Subject<'_, 'h>, read: &Operation<'h>) -> BTreeMap<String, Account> {
    let mut openings: BTreeMap<String, Option<i64>> = BTreeMap::new();
    for opening in bank.operations.iter().filter(|operation| operation.f() == OPEN_ACCOUNT) {
        let balance = opening.argument()["balance"].as_i64().filter(|_| precedes(opening, read));
        // A second opening may have undone transfers.
        openings
            .entry(key_name(&opening.argument()["account"]))
            .and_modify(|first| *first = None)
            .or_insert(balance);
    }

    let balances = bank.shown(read);
    let mut accounts = BTreeMap::new();
    for (name, balance) in openings {
        let found = balances[&name].as_i64().map(i128::from);
        accounts.extend(
            balance.map(i128::from).map(|balance| (name, Account { found, least: balance, most: balance })),
        );
    }
    accounts
}
