//! Compares each balance in a read of a bank with an earlier balance (its *base*) and the transfers since, for a finding's
//! diagram. A finding's *facts* are the broken rule, with the operations and values concerned.
//!
//! A transfer has two *legs*, the debit and the credit. It is *torn* if a read includes one leg but not the other.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::series::{Base, Change, Sum, changes_by_account};
use crate::collections::index_sort::IndexSort;
use crate::finding::details::{Account, Accounts, Leg};
use crate::finding::facts::bank::Amount;
use crate::history::Operation;
use crate::invariants::bank::Transfer;

const ACCOUNTS_MAX: usize = 5;
/// The most transfers that are listed for one account.
const LEGS_MAX: usize = 3;

pub(super) struct Comparison {
    /// Whether the read had to be up to date.
    pub(super) has_ranges: bool,
    pub(super) has_wrong_total: bool,
    /// The accounts and the torn transfer that the facts name.
    pub(super) named: Vec<String>,
    pub(super) torn: Option<u64>,
}

struct Balance<'h> {
    account: &'h String,
    value: i128,
    sum: Option<Sum<'h>>,
}

impl Balance<'_> {
    fn gap(&self) -> i128 {
        self.sum.as_ref().map_or(0, |sum| sum.range.gap(self.value))
    }

    fn has_changed(&self) -> bool {
        self.sum.as_ref().is_some_and(|sum| sum.base.value() != self.value)
    }

    /// The transfers' changes to this account since the base, each with whether the read had to include it (true) or only may.
    fn changes(&self) -> impl Iterator<Item = (&Change<'_>, bool)> {
        let certain = self.sum.iter().flat_map(|sum| &sum.certain).map(|change| (change, true));
        certain.chain(self.sum.iter().flat_map(|sum| &sum.possible).map(|change| (change, false)))
    }

    /// Whether the balance includes a change. `None` if the observed value does not decide that. `is_due` is true if
    /// the read had to include the change.
    fn includes(&self, change: &Change<'_>, is_due: bool) -> Option<bool> {
        let Sum { range, certain, .. } = self.sum.as_ref()?;
        if !is_due {
            let fits_with = range.applied(change.delta).gap(self.value) == 0;
            let fits_without = range.unapplied(change.delta).gap(self.value) == 0;
            return (fits_with != fits_without).then_some(fits_with);
        }

        let fits_without = |change: &&Change<'_>| range.gap(self.value + change.delta) == 0;
        if self.gap() == 0 {
            return (!fits_without(&change)).then_some(true);
        }
        // A wrong balance points at a transfer only if no other would explain it.
        (fits_without(&change) && certain.iter().filter(fits_without).nth(1).is_none()).then_some(false)
    }

    fn first_torn(&self, torn: &BTreeSet<u64>) -> Option<(u64, i128)> {
        self.changes()
            .map(|(change, _)| (change.op.index, change.delta))
            .find(|(index, _)| torn.contains(index))
    }
}

impl Comparison {
    /// Lists up to `ACCOUNTS_MAX` accounts of a read, and counts the others. It lists those that are wrong, named by the
    /// facts or part of a torn transfer, or else those that changed. `None` if it would list none. `base_of` gives the
    /// earlier balance that an account is compared with.
    pub(super) fn accounts<'h>(
        &self,
        operations: &[Operation<'h>],
        read: &Operation<'h>,
        base_of: &dyn Fn(&str) -> Option<Base<'h>>,
    ) -> Option<Accounts> {
        let mut changes =
            changes_by_account(&operations[..operations.partition_point(|op| Some(op.call) < read.ret)]);
        let mut all = Vec::new();
        for (account, value) in read.result()?.as_object()? {
            let changes = changes.remove(account).unwrap_or_default();
            let sum = base_of(account).map(|base| Sum::of(read, base, &changes));
            all.extend(value.as_i64().map(|value| Balance { account, value: value.into(), sum }));
        }

        let torn = self.torn_transfers(&all);
        all.sort_by_cached_key(|balance| {
            // The two sides of a transfer stay together, the debit first.
            let side = balance.first_torn(&torn);
            (
                balance.value >= 0,
                !self.is_involved(balance, &torn),
                side.is_none(),
                side,
                !balance.has_changed(),
            )
        });

        let involved = all.iter().take_while(|balance| self.is_involved(balance, &torn)).count();
        let changed = all.iter().take_while(|balance| balance.has_changed()).count();
        let (listed, omitted) = all.split_at(if involved > 0 { involved } else { changed }.min(ACCOUNTS_MAX));
        (!listed.is_empty()).then(|| Accounts {
            read: read.index,
            has_ranges: self.has_ranges && listed.iter().all(|balance| balance.sum.is_some()),
            listed: listed.iter().map(|balance| self.account(balance, &torn)).collect(),
            omitted: omitted.len(),
            omitted_wrong: omitted.iter().filter(|balance| self.is_wrong(balance)).count(),
        })
    }

    /// The indexes of the torn transfers. They are inferred from the balances if the read had to be up to date and its
    /// total is wrong. Otherwise only the one that the facts name is returned, if any.
    fn torn_transfers(&self, balances: &[Balance<'_>]) -> BTreeSet<u64> {
        if !self.has_ranges || !self.has_wrong_total {
            return self.torn.into_iter().collect();
        }

        let mut sides: BTreeMap<u64, [bool; 2]> = BTreeMap::new();
        for balance in balances {
            for (change, is_due) in balance.changes() {
                let Some(includes) = balance.includes(change, is_due) else { continue };
                sides.entry(change.op.index).or_default()[usize::from(includes)] = true;
            }
        }
        sides.into_iter().filter(|(_, sides)| *sides == [true; 2]).map(|(index, _)| index).collect()
    }

    fn is_wrong(&self, balance: &Balance<'_>) -> bool {
        balance.value < 0 || (self.has_ranges && balance.gap() != 0)
    }

    fn is_involved(&self, balance: &Balance<'_>, torn: &BTreeSet<u64>) -> bool {
        self.is_wrong(balance) || self.named.contains(balance.account) || balance.first_torn(torn).is_some()
    }

    fn account(&self, balance: &Balance<'_>, torn: &BTreeSet<u64>) -> Account {
        let mut changes: Vec<_> = balance.changes().collect();
        changes.index_sort_by_key(|&(change, _)| (!torn.contains(&change.op.index), Reverse(change.op.call)));

        let mut legs = Vec::new();
        for &(change, is_due) in changes.iter().take(LEGS_MAX) {
            let Some(Transfer { from, to, .. }) = Transfer::attempted(&change.op) else { continue };
            let is_torn = torn.contains(&change.op.index);
            legs.push(Leg {
                op: change.op.index,
                amount: Amount(change.delta),
                other_account: if from == *balance.account { to } else { from },
                is_due,
                is_torn,
                is_included: balance.includes(change, is_due).filter(|_| self.has_ranges && is_torn),
            });
        }

        let sum = balance.sum.as_ref();
        Account {
            name: balance.account.clone(),
            earlier: sum.map(|sum| Amount(sum.base.value())),
            omitted: changes.len() - legs.len(),
            legs,
            range: sum.filter(|_| self.has_ranges && balance.value >= 0).map(|sum| sum.range),
            observed: Amount(balance.value),
        }
    }
}
