//! Every acknowledged transfer is applied once, and no failed one is.
//!
//! Conservation of money ([`bank`](super::bank)) detects neither a lost transfer nor a stale snapshot, because the total
//! stays correct. But a strong read must show every transfer that was acknowledged before it began.
//!
//! `bounds` checks each balance by itself. `search` decides exactly: the snapshots and the transfers need one order that
//! follows real time wherever two of them share an account, and each account by itself must be linearizable. If there is no
//! order, `sweep` finds an assumption that explains each wrong read, and checks the rest under it. `recheck` looks for a
//! simpler explanation. Both only collect evidence, from which `finding::cause` names the findings. `funds` checks
//! that the order need not overdraw an account.
//!
//! Eventual reads and reads of a global index guarantee none of this.
//!
//! If the search for one order gives up, the result is unknown. If only that of a single account does, a note reports a
//! blind spot. The searches are hard when many transfers overlap on very few accounts or before the first read, and when
//! many indeterminate transfers take effect late. The totals and the bounds are checked even then. Further limits:
//!
//! - Without `--initial`, an early loss in a bank of very few accounts may also fit other initial balances and stale
//!   reads.
//! - Faults with the same effect are indistinguishable, such as a lost transfer and a repeated one in the other direction.
//!   The finding lists both.
//! - The later reads are `unknown` if no single faulty transfer explains a series of wrong reads, or after 32 faulty
//!   transfers.
//! - A wrong total is reported by `bank`. If the total stays wrong, `transfers` looks for a half-applied transfer that
//!   explains it, and continues. If it finds none, it checks only the bounds: a balance outside them is a `lost-write`,
//!   and the rest is `unknown`.
//! - An indeterminate transfer can hide a lost one in the same bank. A lost transfer of 10 from a to b looks like a
//!   timed-out one of 10 from b to a that took effect. Sensitivity measures how often that would happen.
//!
//! If the search is `unknown`, fewer clients help, or `--promise conservation` for the totals alone. A bank can also be
//! checked against `snapshot-isolation`, `serializable` and their variants. Without real time, a long history that has no
//! order is usually `unknown`.
//!
//! A *snapshot* is a read of all accounts at one point in time. A *fault* is a read that fits no order, with the explanation
//! that the sweep assumes for it. A *blind spot* is a class of violations that the check could have missed.

mod affordable;
mod blind_spots;
mod bounds;
mod causes;
mod funds;
mod lag;
mod problem;
mod recheck;
mod search;
mod sensitivity;
pub mod serial;
mod serial_search;
mod state;
mod subsets;
mod suspects;
mod sweep;
mod symptom;
mod totals;

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::BTreeSet;

pub(crate) use blind_spots::blind_spots;
use bounds::Bounds;
use causes::{Causes, is_same_read, plain, quoted, reading};
use problem::Problem;
use recheck::{limit_of_lag, recheck};
use sweep::{End, Swept, sweep};
use symptom::Symptom;

use super::bank::{Balances, Bank, Blame, Transfer, WrongTotals, is_snapshot, reads};
use crate::anomaly::{ABORTED_READ, DOUBLE_APPLY};
use crate::collections::collect_tree::CollectTree;
use crate::finding::Finding;
use crate::finding::absence::Absence;
use crate::finding::facts::order::Respects;
use crate::history::{History, Operation};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::{Budget, Check, Report};

/// The step limit of the search: a base amount, and an additional amount per transfer and strong read.
const STEPS: (u64, u64) = (20_000_000, 1_000);

/// The step limit of a recheck: a base amount, and a multiple of the steps that the sweep took.
const RECHECK_STEPS: (u64, u64) = (10_000_000, 8);
/// The per-account searches share the step budget divided by this.
const ACCOUNTS_PART: u64 = 4;

/// The check that each transfer had the effect that its response reported. Its name in verdicts is `transfers`.
#[derive(Debug, Clone, Default)]
pub struct Transfers {
    initial: Balances,
}

impl Check for Transfers {
    fn name(&self) -> &'static str {
        "transfers"
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let operations = history.operations();
        let Examined { mut findings, remainder, is_as_reported } =
            self.examine_operations(operations, budget, interim);
        if let Some(problem) = remainder {
            funds::check(&problem, operations, Respects::RealTime, is_as_reported, budget, &mut findings);
        }

        let mut report = findings.report();
        for finding in report.findings.iter_mut().chain(&mut report.unlisted) {
            finding.details.initial_balances = self.given().cloned();
        }
        report
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        sensitivity::measure(self, history, plan)
    }
}

impl Transfers {
    /// The check for a bank with these initial balances. Those of other accounts are inferred from the reads.
    #[must_use]
    pub fn new(initial: Balances) -> Self {
        Self { initial }
    }

    /// The initial balances that the caller supplied, if any.
    fn given(&self) -> Option<&Balances> {
        Some(&self.initial).filter(|initial| !initial.is_empty())
    }

    /// Runs every stage of the check except the one for overdrafts, which the caller runs on the result's `remainder`. `interim`
    /// is notified as soon as the history is known to be invalid.
    fn examine_operations<'h>(
        &self,
        operations: &[Operation<'h>],
        budget: &Budget,
        interim: &Interim<'_>,
    ) -> Examined<'h> {
        let possible: Vec<_> = operations.iter().filter_map(Transfer::of).collect();
        let mut transfers = Cow::Borrowed(&possible[..]);
        let mut strong: Vec<_> = reads(operations).filter(|read| is_strong(read)).collect();
        let last = strong.iter().map(|read| read.call).max();
        // Compare each balance with its bounds, which needs no search.
        let Bounds { mut wrong, balances, compared } =
            Bounds::check(&self.initial, &transfers, &strong, |_, _| true);
        let mut findings = Findings::new();
        findings.stat("balances", balances);
        findings.stat(Stat::BALANCES_COMPARED.name(), compared);
        let accounts = self.accounts(&possible, &strong);
        let mut whole = self.whole(&accounts, &transfers, &strong);
        let attempts: Vec<_> = operations.iter().filter_map(Transfer::sent).collect();
        let totals = if wrong.is_empty() && whole.conserves_money() {
            WrongTotals::default()
        } else {
            Bank::wrong_totals(self.given(), operations)
        };
        // No order explains a wrong total, so exclude or model those reads before searching.
        let has_torn = !totals.is_empty();
        if has_torn {
            totals::exclude(
                &totals,
                &wrong,
                &self.initial,
                &attempts,
                transfers.to_mut(),
                &mut strong,
                &mut findings,
            );
            wrong = Bounds::check(&self.initial, &transfers, &strong, |_, _| true).wrong;
            whole = self.whole(&accounts, &transfers, &strong);
        }
        if let Some(first) = wrong.chunk_by(is_same_read).next() {
            interim.refuted(|| plain(reading(first)));
        }

        // Search for one order of the transfers and the snapshots.
        let steps = budget.steps.min(STEPS.0 + STEPS.1 * (transfers.len() + strong.len()) as u64);
        let mut causes = Causes::new(&self.initial, &transfers, &strong);
        let mut left = Budget { steps, ..*budget };
        // If some snapshots are torn, others may be torn too and have the correct total by chance. So unexplained
        // snapshots are not reported here, but left to the per-account searches.
        let searches = Searches {
            attempts: &attempts,
            is_invalid: !wrong.is_empty(),
            recheck_steps: Cell::new(steps),
            interim: Some(interim).filter(|_| !has_torn),
        };
        let mut swept = searches.explain(&whole, &mut left);
        let torn = if has_torn { take_torn(&whole, &mut swept) } else { BTreeSet::new() };
        findings.stat(Stat::STEPS.name(), steps - left.steps);

        let end = swept.end;
        match end {
            End::Stopped(read) if wrong.is_empty() && swept.faults.is_empty() && swept.refuted.is_none() => {
                findings.undecided(gave_up_at(&whole.reads[read].operation));
            }
            _ => causes.add(&whole, None, swept),
        }
        // Reads that are torn or are not snapshots can be checked only one account at a time.
        if let End::Explained { late, unseen } = end {
            note_indeterminate(late, unseen, &mut findings);
            if has_torn || whole.reads.len() < strong.len() {
                let budget = Budget { steps: steps / ACCOUNTS_PART, ..*budget };
                sweep_each(&accounts, &searches, budget, &mut causes, &mut findings);
            }
        }
        if !wrong.is_empty() || !causes.is_empty() {
            causes.report(&wrong, &mut findings);
        }
        if compared > 0 {
            note_unread(&transfers, last, &mut findings);
        }

        let (mut remainder, mut is_as_reported) = (None, totals.lasting.is_none());
        if matches!(end, End::Explained { .. }) {
            let (transfers, mut reads) = causes.remainder();
            reads.retain(|read| !torn.contains(&read.index));
            is_as_reported &= transfers.iter().all(|transfer| !transfer.is_assumed);
            remainder = Some(self.whole(&accounts, &transfers, &reads));
        }
        Examined { findings, remainder, is_as_reported }
    }

    /// The names of the accounts that are searched together, sorted: those that transfers name, and those for which every
    /// snapshot has an integer balance. If initial balances were given, the latter must be among them.
    fn accounts<'a>(&self, transfers: &'a [Transfer<'_>], reads: &[&Operation<'a>]) -> Vec<&'a str> {
        let mut accounts: BTreeSet<_> =
            transfers.iter().flat_map(|transfer| [&*transfer.from, &*transfer.to]).collect_tree();
        let snapshots =
            || reads.iter().filter(|read| is_snapshot(read)).filter_map(|read| read.result()?.as_object());
        for name in snapshots().next().into_iter().flat_map(|balances| balances.keys()) {
            let is_shown =
                || snapshots().all(|balances| balances.get(name).is_some_and(serde_json::Value::is_i64));
            if !accounts.contains(&**name)
                && (self.initial.is_empty() || self.initial.contains_key(name))
                && is_shown()
            {
                accounts.insert(name);
            }
        }
        accounts.into_iter().collect()
    }

    /// The search problem over all accounts together. Of the `reads`, it keeps only the snapshots.
    fn whole<'h>(
        &self,
        accounts: &[&str],
        transfers: &[Transfer<'h>],
        reads: &[&Operation<'h>],
    ) -> Problem<'h> {
        let snapshots: Vec<_> = reads.iter().copied().filter(|read| is_snapshot(read)).collect();
        Problem::new(accounts, &self.initial, transfers, &snapshots)
    }
}

/// What the search for an order in real time found.
struct Examined<'h> {
    findings: Findings,
    /// The transfers, adjusted for the faults that were found, and the snapshots that were not excluded. `None` unless
    /// those faults explain every snapshot.
    remainder: Option<Problem<'h>>,
    /// Whether each transfer had the effect that its response reported. Only then is an overdraft a definite violation.
    is_as_reported: bool,
}

/// The causes that the bank's checks find, so that another check can report their effects under the same name.
pub(crate) struct KnownCauses<'h> {
    totals: WrongTotals,
    /// The transfers that were applied twice or although they failed, each with the name of its anomaly.
    transfers: Vec<(&'static str, Transfer<'h>)>,
}

impl<'h> KnownCauses<'h> {
    pub(crate) fn new(initial: Option<&Balances>, operations: &[Operation<'h>]) -> Self {
        let check = Transfers::new(initial.cloned().unwrap_or_default());
        let transfer = |finding: &Finding| {
            let name = [ABORTED_READ, DOUBLE_APPLY].into_iter().find(|&name| name == finding.name())?;
            let at = operations
                .binary_search_by_key(&finding.cause?.index()?, |operation| operation.index)
                .ok()?;
            Some((name, Transfer::attempted(&operations[at])?))
        };
        let transfers = check
            .examine_operations(operations, &Budget::default(), &Interim::default())
            .findings
            .report()
            .findings
            .iter()
            .filter_map(transfer)
            .collect();
        Self { totals: Bank::wrong_totals(initial, operations), transfers }
    }

    /// The anomaly name and operation index that explain why `read` shows a balance of `account` that is `gap` (positive) outside
    /// its possible range. That is the cause of a wrong total, if one affects the read. Otherwise it is the last wrongly applied
    /// transfer on the account that began before the read ended, provided that all such transfers together move at least `gap`.
    pub(crate) fn blame(&self, read: &Operation<'_>, account: &str, gap: i128) -> Option<Blame> {
        let mut concerned = self.transfers.iter().filter(|(_, transfer)| {
            Some(transfer.operation.call) < read.ret && (transfer.from == account || transfer.to == account)
        });
        let amount: i128 = concerned.clone().map(|(_, transfer)| transfer.amount.abs()).sum();
        let last = concerned.next_back().filter(|_| gap <= amount);
        self.totals.blame(read).or(last.map(|(name, transfer)| (*name, transfer.operation.index)))
    }
}

/// Whether a read must show every write that was acknowledged before it began: it is neither eventually consistent nor a read of
/// a global index.
pub(crate) fn is_strong(read: &Operation<'_>) -> bool {
    !read.is_eventual() && read.via() != Some("gsi")
}

/// The reason for an `unknown` result when the search gave up at this read.
fn gave_up_at(read: &Operation<'_>) -> String {
    format!(
        "every balance is within its bounds, but the search found no order of the transfers that explains the read at event \
         {} within its budget; `growler check --promise conservation` checks only the totals",
        read.index
    )
}

fn note_indeterminate(late: usize, unseen: usize, findings: &mut Findings) {
    if late + unseen > 0 {
        findings.stat(Stat::INDETERMINATE_LATE.name(), late);
        findings.stat(Stat::INDETERMINATE_UNSEEN.name(), unseen);
    }
}

/// Records as a stat how many transfers were acknowledged after position `last`, the invocation of the last strong read, if any
/// were.
fn note_unread(transfers: &[Transfer<'_>], last: Option<usize>, findings: &mut Findings) {
    let unread = transfers.iter().filter(|transfer| transfer.ended() > last).count();
    if unread > 0 {
        findings.stat(Stat::TRANSFERS_UNREAD.name(), unread);
    }
}

/// What the searches of one history share.
struct Searches<'a, 'h> {
    /// All transfers that were sent, failed ones too.
    attempts: &'a [Transfer<'h>],
    /// Whether the bounds have refuted the history.
    is_invalid: bool,
    /// The steps that remain for all rechecks. They have a separate budget so that they cannot starve the sweeps.
    recheck_steps: Cell<u64>,
    interim: Option<&'a Interim<'a>>,
}

impl<'h> Searches<'_, 'h> {
    /// Searches for an order of the problem's transfers and reads, and deducts the steps from `budget`. If the history is
    /// invalid, looks for a simpler explanation than the sweep's and, unless stale reads explain everything, for a transfer that
    /// stays missing (`absence`). Those two searches have their own budgets.
    fn explain(&self, problem: &Problem<'h>, budget: &mut Budget) -> Swept<'h> {
        let on_refuted = |read: usize| {
            if let Some(interim) = self.interim {
                interim.refuted(|| plain(quoted(&problem.reads[read].operation, &[])));
            }
        };
        let before = budget.steps;
        let swept = sweep(problem, self.attempts, self.is_invalid, &on_refuted, budget);
        if !self.is_invalid && swept.refuted.is_none() {
            return swept;
        }

        let steps = self.recheck_steps.get().min(RECHECK_STEPS.0 + RECHECK_STEPS.1 * (before - budget.steps));
        let mut left = Budget { steps, ..*budget };
        let limit = limit_of_lag(problem, &swept, &mut left);
        let mut simplest = recheck(problem, self.attempts, &swept, limit, &mut left).unwrap_or(swept);
        self.recheck_steps.set(self.recheck_steps.get() - (steps - left.steps));

        // This search has its own budget, because without its result a store that only lags would be reported as losing
        // writes.
        if !simplest.only_lags() {
            let mut own = Budget { steps: RECHECK_STEPS.0, ..*budget };
            let absence = lag::lasting_absence(problem, self.attempts, &mut own);
            // If a single fault explains every read, none is known to lag.
            let has_lag = simplest.faults.len() > 1;
            simplest.absence =
                absence.map(|absence| Absence { lag_ns: absence.lag_ns.filter(|_| has_lag), ..absence });
        }
        simplest
    }
}

/// Removes from `swept` the faults that could be mere torn snapshots, that is, those that are unexplained or transient. Also
/// clears `swept.refuted`. Returns the history indexes of the removed faults' reads.
fn take_torn(problem: &Problem<'_>, swept: &mut Swept<'_>) -> BTreeSet<u64> {
    swept.refuted = None;
    let torn =
        swept.faults.extract_if(.., |fault| matches!(fault.symptom, Symptom::Unknown | Symptom::Passing(_)));
    torn.map(|fault| problem.reads[fault.read].operation.index).collect()
}

/// Searches each account separately, because a read that is not a snapshot may observe each at a different time, and adds the
/// faults found to `causes`. Stops at the first account whose reads are not all explained. If that search merely gave up, records
/// in `findings` how many accounts were checked only against their bounds.
fn sweep_each<'a, 'h>(
    accounts: &[&'a str],
    searches: &Searches<'_, 'h>,
    mut budget: Budget,
    causes: &mut Causes<'a, 'h>,
    findings: &mut Findings,
) {
    for (done, &account) in accounts.iter().enumerate() {
        let problem = causes.problem_of(account);
        let swept = searches.explain(&problem, &mut budget);
        let end = swept.end;
        if swept.faults.is_empty() && swept.refuted.is_none() && matches!(end, End::Stopped(_)) {
            return findings.stat(Stat::ACCOUNTS_ONLY_BOUNDED.name(), accounts.len() - done);
        }
        causes.add(&problem, Some(account), swept);
        if !matches!(end, End::Explained { .. }) {
            return;
        }
    }
}
