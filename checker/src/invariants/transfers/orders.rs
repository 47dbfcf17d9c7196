//! Decides what the bounds leave open: all accounts together against the snapshots, and each account against all strong reads.

use std::collections::BTreeSet;

use super::problem::Problem;
use super::search::{Order, search};
use crate::anomaly::NONLINEARIZABLE;
use crate::findings::Findings;
use crate::history::{Key, Operation};
use crate::invariants::bank::{Balances, Transfer, is_snapshot};
use crate::verdict::Budget;
use crate::wording::{shown, when, who};

/// Search steps for a history of any size, and for each of its operations.
const STEPS: (u64, u64) = (20_000_000, 1_000);

/// The single accounts together get this part of it.
const ACCOUNTS_PART: u64 = 4;

/// The strong reads and the transfers that did not fail, by invocation.
pub(super) struct Orders<'a, 'h> {
    pub(super) initial: &'a Balances,
    pub(super) transfers: &'a [Transfer<'h>],
    pub(super) reads: &'a [&'a Operation<'h>],
    pub(super) timed: bool,
}

impl Orders<'_, '_> {
    pub(super) fn check(&self, budget: &Budget, findings: &mut Findings) {
        let names = self.transfers.iter().flat_map(|transfer| [&*transfer.from, &*transfer.to]);
        let accounts: Vec<&str> = names.collect::<BTreeSet<_>>().into_iter().collect();
        if accounts.is_empty() {
            return;
        }
        let snapshots: Vec<_> = self.reads.iter().copied().filter(|read| is_snapshot(read)).collect();
        let whole = Problem::new(&accounts, self.initial, self.transfers, &snapshots);
        if !whole.conserves_money() {
            // The check `bank` names that anomaly; here it would be reported again under a vaguer name.
            findings.blind_spot("the totals differ, so the balances were checked only against bounds");
            return;
        }
        let steps = budget.steps.min(STEPS.0 + STEPS.1 * (self.transfers.len() + self.reads.len()) as u64);
        let mut left = Budget { steps, ..*budget };
        let order = search(&whole, &mut left);
        findings.stat("steps", steps - left.steps);
        match order {
            Order::Found { late: 0, unseen: 0 } => {}
            Order::Found { late, unseen } => {
                findings.stat("indeterminate_late", late);
                findings.stat("indeterminate_unseen", unseen);
                findings.blind_spot(&format!(
                    "an indeterminate transfer may take effect at any time, and so can hide a lost one; in the order that \
                     explains the snapshots, {late} take effect after a later read and {unseen} never"
                ));
            }
            Order::Impossible(read) => return self.report(&read, None, findings),
            Order::GaveUp(read) => {
                return findings.undecided(format!(
                    "every balance is within its bounds, but the search found no order of the transfers that explains the \
                     read at event {} within its budget; --promise conservation checks only the totals",
                    read.index
                ));
            }
        }
        if whole.reads.len() < self.reads.len() {
            self.check_each(&accounts, Budget { steps: steps / ACCOUNTS_PART, ..*budget }, findings);
        }
    }

    /// Reads that are no snapshots show each account at a moment of its own.
    fn check_each(&self, accounts: &[&str], mut budget: Budget, findings: &mut Findings) {
        for (done, &account) in accounts.iter().enumerate() {
            match search(&Problem::new(&[account], self.initial, self.transfers, self.reads), &mut budget) {
                Order::Found { .. } => {}
                Order::Impossible(read) => return self.report(&read, Some(account), findings),
                Order::GaveUp(_) => {
                    return findings.blind_spot(&format!(
                        "in {} of {} accounts, reads that are not snapshots were checked only against bounds, because the \
                         search ran out of its budget",
                        accounts.len() - done,
                        accounts.len()
                    ));
                }
            }
        }
    }

    fn report(&self, read: &Operation<'_>, account: Option<&str>, findings: &mut Findings) {
        let before =
            self.reads.iter().filter(|other| other.ret < Some(read.call)).max_by_key(|other| other.ret);
        let balances = |read: &Operation<'_>| match account {
            Some(name) => format!("{} in account {name}", shown(read.result().and_then(|all| all.get(name)))),
            None => shown(read.result()),
        };
        let told = |read| format!("{} read {} {}", who(read), balances(read), when(read, self.timed));
        let context = before.map(|read| read.index).into_iter().collect();
        findings.anomaly(NONLINEARIZABLE, account.map(Key::from).as_ref(), vec![read.index], context, || {
            let before = before.map(|read| format!(" Before that, {}.", told(read))).unwrap_or_default();
            format!(
                "No order of the transfers explains the reads until {}: a transfer was lost, undone, split or applied \
                 twice, or a read is stale.{before}",
                told(read)
            )
        });
    }
}
