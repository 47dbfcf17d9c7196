//! Every transfer that was acknowledged is in the books.
//!
//! That money is conserved ([`bank`](super::bank)) says nothing of a transfer that is lost whole, nor of a read that
//! shows the past: the total is right either way. But each account is an item, and a strong read of an item shows every
//! write that was acknowledged before it. So what it finds in an account is what was there at first, with all that
//! the transfers moved that were acknowledged before the read began, and with or without those that were under way
//! during it, or were never answered. Where it is anything else, a transfer is missing or came back:
//!
//! - **`lost-write`**: no later read is right again, and there are at least two such reads;
//! - **`stale-read`**: a later one is right, or this one look was the last.
//!
//! **Bounds.** Each read says within which bounds lies what was there at first, and there must be an amount that all of them
//! allow. So the check needs no first balances, though it sees more with them. The bounds are those of all sums that the
//! open transfers can come to. What a read proves of indeterminate transfers holds for all later reads. O(n log n).
//!
//! **Search.** If the bounds hold, [`orders`] decides exactly (**`nonlinearizable`**): the snapshots and the transfers need one order
//! that follows real time wherever two of them share an account, and each account by itself must be linearizable.
//!
//! Eventual reads promise none of this, and reads of an index neither.

mod orders;
mod problem;
mod search;
mod subsets;

use std::collections::BTreeMap;

use orders::Orders;
use serde_json::Value;

use super::bank::{Balances, Transfer, reads};
use crate::anomaly;
use crate::findings::Findings;
use crate::history::{History, Operation};
use crate::verdict::{Anomaly, Budget, Check, CheckResult, Validity};
use crate::wording::{capitalised, when, who};

/// The bounds of an initial balance that nothing has shown.
const UNKNOWN: (i128, i128) = (i128::MIN, i128::MAX);

/// The check that no acknowledged transfer is missing. Its name in verdicts is `transfers`.
#[derive(Debug, Clone, Default)]
pub struct Transfers {
    initial: Balances,
}

impl Transfers {
    /// The check for a bank that started with these balances. What other accounts held at first follows from the reads.
    #[must_use]
    pub fn new(initial: Balances) -> Self {
        Self { initial }
    }
}

impl Check for Transfers {
    fn name(&self) -> &'static str {
        "transfers"
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        let operations = history.operations();
        let timed = operations.iter().any(|operation| operation.invocation.time > 0);
        let transfers: Vec<Transfer<'_>> = operations.iter().filter_map(Transfer::of).collect();
        let mut accounts = self.accounts(&transfers);
        let strong: Vec<&Operation<'_>> = reads(operations).filter(|read| is_strong(read)).collect();
        let mut in_order = strong.clone();
        in_order.sort_by_key(|read| read.ret);
        let (mut looks, mut compared) = (0_u64, 0_u64);
        for read in in_order {
            for (name, balance) in read.result().and_then(Value::as_object).into_iter().flatten() {
                let Some(balance) = balance.as_i64() else { continue };
                let account = accounts.entry(name.clone()).or_insert_with(|| self.account(name));
                looks += 1;
                compared += u64::from(account.first != UNKNOWN);
                account.look(read, balance.into());
            }
        }
        let mut findings = Findings::new();
        findings.stat("balances", looks);
        findings.stat("balances_compared", compared);
        let anomalies: Vec<_> =
            accounts.iter().filter_map(|(name, account)| account.anomaly(name, timed)).collect();
        if !anomalies.is_empty() {
            return CheckResult { valid: Validity::Invalid, anomalies, ..findings.answer() };
        }
        Orders { initial: &self.initial, transfers: &transfers, reads: &strong, timed }
            .check(budget, &mut findings);
        let last = strong.iter().map(|read| read.call).max();
        let unread =
            transfers.iter().filter(|transfer| transfer.ended().is_some_and(|end| Some(end) > last)).count();
        if unread > 0 && compared > 0 {
            findings
                .blind_spot(&format!("acknowledged transfers that no read follows could be lost: {unread}"));
        }
        findings.answer()
    }
}

impl Transfers {
    /// The accounts between which money was moved, with all that was.
    fn accounts<'h>(&self, transfers: &[Transfer<'h>]) -> BTreeMap<String, Account<'h>> {
        let mut accounts: BTreeMap<String, Account<'h>> = BTreeMap::new();
        let mut transfers: Vec<&Transfer<'h>> = transfers.iter().collect();
        for transfer in &transfers {
            for (name, by) in transfer.sides() {
                let account = accounts.entry(name.clone()).or_insert_with(|| self.account(name));
                let moved =
                    if transfer.ended().is_some() { &mut account.begun } else { &mut account.indeterminate };
                moved.add(transfer.operation.call, by);
            }
        }
        transfers.sort_by_key(|transfer| transfer.ended());
        for transfer in &transfers {
            let Some(end) = transfer.ended() else { continue };
            for (name, by) in transfer.sides() {
                accounts.entry(name.clone()).and_modify(|account| account.over.add(end, by));
            }
        }
        accounts
    }

    fn account<'h>(&self, name: &str) -> Account<'h> {
        let first = self.initial.get(name).map(|&balance| i128::from(balance));
        Account { first: first.map_or(UNKNOWN, |first| (first, first)), ..Account::default() }
    }
}

impl Transfer<'_> {
    /// The two accounts, and what it puts into each.
    fn sides(&self) -> [(&String, i128); 2] {
        [(&self.from, -self.amount), (&self.to, self.amount)]
    }
}

/// Whether a read shows every write of an item that was acknowledged before.
fn is_strong(read: &Operation<'_>) -> bool {
    !read.is_eventual() && read.via() != Some("gsi")
}

/// Money that was moved, in the order of some moments: what came and what went, up to each.
#[derive(Debug, Default)]
struct Moved(Vec<(usize, i128, i128)>);

impl Moved {
    fn add(&mut self, moment: usize, by: i128) {
        let (_, came, went) = self.0.last().copied().unwrap_or_default();
        self.0.push((moment, came + by.max(0), went + by.min(0)));
    }

    /// From this moment on, at least so much has come and gone.
    fn reach(&mut self, moment: usize, came: i128, went: i128) {
        let known = self.before(usize::MAX);
        if came > known.0 || went < known.1 {
            self.0.push((moment, came.max(known.0), went.min(known.1)));
        }
    }

    /// What came and what went before this moment.
    fn before(&self, moment: usize) -> (i128, i128) {
        let count = self.0.partition_point(|&(at, ..)| at < moment);
        count.checked_sub(1).map_or((0, 0), |last| (self.0[last].1, self.0[last].2))
    }
}

/// A look into an account that does not fit.
#[derive(Debug, Clone, Copy)]
struct Wrong<'h> {
    read: Operation<'h>,
    balance: i128,
    /// What there can have been.
    bounds: (i128, i128),
}

/// One account, as the reads show it one after the other.
#[derive(Debug, Default)]
struct Account<'h> {
    /// The acknowledged transfers, by their invocation.
    begun: Moved,
    /// The indeterminate ones, by their invocation.
    indeterminate: Moved,
    /// How much of those the reads prove to be applied, by the reads' completions. It cannot be applied again, or undone.
    applied: Moved,
    /// Those that were acknowledged, by their answer.
    over: Moved,
    /// Between which bounds lies what was there at first.
    first: (i128, i128),
    /// The last read that fits.
    last_right: Option<u64>,
    /// The first read since that does not, and how many there are.
    wrong: Option<(Wrong<'h>, u64)>,
    /// The first read that did not fit, though a later one does.
    stale: Option<Wrong<'h>>,
}

impl<'h> Account<'h> {
    fn look(&mut self, read: &Operation<'h>, balance: i128) {
        let (came, went) = self.over.before(read.call);
        let end = read.ret.unwrap_or(usize::MAX);
        let (may_come, may_go) = self.begun.before(end);
        // What was acknowledged has begun, too: beside that, all that comes may have come, and all that goes gone.
        let acknowledged = (came + may_go, may_come + went);
        let (gained, spent) = self.applied.before(read.call);
        let (may_gain, may_spend) = self.indeterminate.before(end);
        let (least, most) = (acknowledged.0 + gained + may_spend, acknowledged.1 + may_gain + spent);
        let (low, high) = self.first;
        let first = (low.max(balance - most), high.min(balance - least));
        if first.0 <= first.1 {
            self.first = first;
            // What the acknowledged transfers leave unexplained must come from indeterminate ones.
            let (surplus, deficit) = (balance - first.1 - acknowledged.1, balance - first.0 - acknowledged.0);
            self.applied.reach(end, surplus - spent, deficit - gained);
            self.last_right = Some(read.index);
            self.stale = self.stale.or(self.wrong.take().map(|(wrong, _)| wrong));
            return;
        }
        let bounds = (low.saturating_add(least), high.saturating_add(most));
        self.wrong.get_or_insert((Wrong { read: *read, balance, bounds }, 0)).1 += 1;
    }

    /// The worst of what was found.
    fn anomaly(&self, name: &str, timed: bool) -> Option<Anomaly> {
        let (kind, wrong, later) = match (self.wrong, self.stale) {
            (Some((wrong, 2..)), _) => (anomaly::LOST_WRITE, wrong, " No later read is correct either."),
            (_, Some(wrong)) => (anomaly::STALE_READ, wrong, " A later read is correct."),
            (Some((wrong, _)), None) => (anomaly::STALE_READ, wrong, ""),
            (None, None) => return None,
        };
        let Wrong { read, balance, bounds: (least, most) } = wrong;
        let (who, when) = (capitalised(&who(&read)), when(&read, timed));
        let range = if least == most { least.to_string() } else { format!("{least} to {most}") };
        let explanation = format!(
            "{who} read {balance} in account {name} {when}, expected {range}: every acknowledged transfer \
             must be included, and only concurrent ones may be missing.{later}"
        );
        let context = self.last_right.into_iter().collect();
        Some(Anomaly { key: Some(name.into()), context, explanation, ..Anomaly::claim(kind, &[read.index]) })
    }
}
