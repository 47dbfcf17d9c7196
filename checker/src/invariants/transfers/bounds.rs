//! The least and the greatest balance that each strong read can show: the first stage of the `transfers` check. O(n log n). A
//! *strong* read must show every transfer that was acknowledged before it began.
//!
//! A read shows the initial balance, all transfers that were acknowledged before it began, and any of those that were
//! concurrent or indeterminate. So each read bounds the initial balance, and some amount must satisfy all of them: the check
//! needs no initial balances, though it sees more with them. What a read proves of indeterminate transfers holds for all
//! later reads.
//!
//! Example: an account starts with 10, and a debit of 3 is acknowledged. A later read that overlaps a credit of 5 must
//! return a balance from 7 to 12.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::collections::index_sort::IndexSort;
use crate::history::Operation;
use crate::invariants::bank::{Balances, Transfer};

/// The bounds of an initial balance that is neither given nor constrained by a read yet.
const UNKNOWN: (i128, i128) = (i128::MIN, i128::MAX);

/// A balance that a read returned and that lies outside its bounds.
#[derive(Debug, Clone, Copy)]
pub(super) struct OutOfBounds<'h> {
    pub(super) read: Operation<'h>,
    pub(super) account: &'h str,
    pub(super) balance: i64,
    pub(super) bounds: (i128, i128),
    /// Whether it was within the bounds of some earlier time.
    pub(super) may_be_stale: bool,
    /// Whether it would be within its bounds without some of the acknowledged transfers.
    pub(super) may_be_loss: bool,
    /// Whether no later balance of the account is within its bounds.
    pub(super) lasts: bool,
}

/// The result of comparing balances with their bounds.
#[derive(Debug, Default)]
pub(super) struct Bounds<'h> {
    /// The balances outside their bounds, sorted by the completion of their reads.
    pub(super) wrong: Vec<OutOfBounds<'h>>,
    /// The number of balances that were read.
    pub(super) balances: u64,
    /// How many of those could be compared, because the account's initial balance was given or bounded by an earlier
    /// read.
    pub(super) compared: u64,
}

impl<'h> Bounds<'h> {
    /// Compares every balance in `reads` with its bounds. `transfers` must be sorted by invocation.
    ///
    /// A balance narrows the bounds of later reads only if `trusts` returns true for its read and account.
    pub(super) fn check(
        initial: &Balances,
        transfers: &[Transfer<'_>],
        reads: &[&Operation<'h>],
        trusts: impl Fn(&Operation<'_>, &str) -> bool,
    ) -> Self {
        let (mut accounts, mut result) = (accounts(initial, transfers), Self::default());
        let mut in_order = reads.to_vec();
        in_order.index_sort_by_key(|read| read.ret);
        for read in in_order {
            for (name, balance) in read.result().and_then(Value::as_object).into_iter().flatten() {
                let Some(balance) = balance.as_i64() else { continue };
                let account = accounts.entry(name).or_insert_with(|| Account::new(initial.get(name)));
                result.balances += 1;
                result.compared += u64::from(account.first != UNKNOWN);
                result.wrong.extend(account.check(read, name, balance, trusts(read, name)));
            }
        }
        for wrong in &mut result.wrong {
            wrong.lasts = accounts[wrong.account].last_right < wrong.read.ret;
        }
        result
    }
}

/// For each account that the transfers name, the bounds of its initial balance and the running sums of its transfers. `transfers`
/// must be sorted by invocation.
fn accounts<'t>(initial: &Balances, transfers: &'t [Transfer<'_>]) -> BTreeMap<&'t str, Account> {
    let sides = |transfer: &'t Transfer<'_>| {
        let sides = [(&*transfer.from, -transfer.amount), (&*transfer.to, transfer.amount)];
        sides.into_iter().skip(transfer.is_half.into())
    };
    let mut accounts = BTreeMap::new();
    for transfer in transfers {
        for (name, by) in sides(transfer) {
            let account = accounts.entry(name).or_insert_with(|| Account::new(initial.get(name)));
            let moved =
                if transfer.ended().is_some() { &mut account.begun } else { &mut account.indeterminate };
            moved.add(transfer.operation.call, by);
        }
    }
    let mut acknowledged: Vec<_> =
        transfers.iter().filter_map(|transfer| Some((transfer.ended()?, transfer))).collect();
    acknowledged.index_sort_by_key(|&(end, _)| end);
    for (end, transfer) in acknowledged {
        for (name, by) in sides(transfer) {
            accounts.entry(name).and_modify(|account| account.over.add(end, by));
        }
    }
    accounts
}

/// Cumulative credits and debits of one account. Each entry is (position in the history, credits so far, debits so far), in order
/// of position. Debits are negative.
#[derive(Debug, Default)]
struct RunningSums(Vec<(usize, i128, i128)>);

impl RunningSums {
    fn add(&mut self, moment: usize, by: i128) {
        let (_, came, went) = self.0.last().copied().unwrap_or_default();
        self.0.push((moment, came + by.max(0), went + by.min(0)));
    }

    /// Records that from position `moment` on, the credits are at least `came` and the (negative) debits at most `went`.
    fn reach(&mut self, moment: usize, came: i128, went: i128) {
        let known = self.before(usize::MAX);
        if came > known.0 || went < known.1 {
            self.0.push((moment, came.max(known.0), went.min(known.1)));
        }
    }

    /// The sums of the credits and of the (negative) debits before position `moment`.
    fn before(&self, moment: usize) -> (i128, i128) {
        let count = self.0.partition_point(|&(at, ..)| at < moment);
        count.checked_sub(1).map_or((0, 0), |last| (self.0[last].1, self.0[last].2))
    }
}

/// What is known about one account. The reads refine it in order of completion.
#[derive(Debug, Default)]
struct Account {
    /// The acknowledged transfers, by their invocation.
    begun: RunningSums,
    /// The indeterminate ones, by their invocation.
    indeterminate: RunningSums,
    /// The indeterminate credits and debits that reads prove to have been applied, by the completion of those reads.
    /// These amounts can be neither applied again nor undone.
    applied: RunningSums,
    /// The acknowledged transfers, by their completion.
    over: RunningSums,
    /// The bounds of the initial balance.
    first: (i128, i128),
    /// The least and the greatest change that any read so far could show.
    ever: (i128, i128),
    /// The completion of the last trusted read that was within its bounds.
    last_right: Option<usize>,
}

impl Account {
    fn new(initial: Option<&i64>) -> Self {
        Self { first: initial.map_or(UNKNOWN, |&first| (first.into(), first.into())), ..Self::default() }
    }

    /// Compares `observed`, the balance of `account` in `read`, with its bounds, and returns the violation if it is outside them.
    /// Otherwise, if `is_trusted`, narrows the bounds for later reads. Reads must be passed in order of completion.
    fn check<'h>(
        &mut self,
        read: &Operation<'h>,
        account: &'h str,
        observed: i64,
        is_trusted: bool,
    ) -> Option<OutOfBounds<'h>> {
        let balance = i128::from(observed);
        let (came, went) = self.over.before(read.call);
        let end = read.ret.unwrap_or(usize::MAX);
        let (may_come, may_go) = self.begun.before(end);
        // The change is smallest if all concurrent debits and no concurrent credits were applied, and largest in the
        // opposite case.
        let acknowledged = (came + may_go, may_come + went);
        let (gained, spent) = self.applied.before(read.call);
        let (may_gain, may_spend) = self.indeterminate.before(end);
        let (least, most) = (acknowledged.0 + gained + may_spend, acknowledged.1 + may_gain + spent);
        self.ever = (self.ever.0.min(least), self.ever.1.max(most));
        // The read is consistent if some initial balance fits both this read and all earlier ones.
        let (low, high) = self.first;
        let first = (low.max(balance - most), high.min(balance - least));
        if first.0 <= first.1 {
            if !is_trusted {
                return None;
            }
            self.first = first;
            // What the acknowledged transfers leave unexplained must come from indeterminate ones.
            let (surplus, deficit) = (balance - first.1 - acknowledged.1, balance - first.0 - acknowledged.0);
            self.applied.reach(end, surplus - spent, deficit - gained);
            self.last_right = read.ret;
            return None;
        }
        let after = |(least, most): (i128, i128)| (low.saturating_add(least), high.saturating_add(most));
        let is_within = |change| (after(change).0..=after(change).1).contains(&balance);
        Some(OutOfBounds {
            read: *read,
            account,
            balance: observed,
            bounds: after((least, most)),
            may_be_stale: is_within(self.ever),
            may_be_loss: is_within((may_go + may_spend, may_come + may_gain)),
            lasts: false,
        })
    }
}
