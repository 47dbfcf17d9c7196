//! The bank check: transfers conserve money.
//!
//! Accounts start with known balances. A `transfer` {from, to, amount} moves money in one transaction, on the condition
//! that `from` has enough. A `read` returns {account: balance} for all accounts. Its guarantee depends on its `via`:
//!
//! - A read with `txn` or no `via` is a snapshot, so its balances must sum to the initial total (`wrong-total`). If the
//!   total is off by exactly the amount of a concurrent transfer and is correct again later, the read saw half of that
//!   transfer (`torn-read`). A permanently wrong total is `money-created` or `money-lost`, and is reported first.
//! - Any other read (`query`, `scan`, `batch`, `gsi`, `get`), and every `eventual` one, may observe each account at a
//!   different time, so its total is not checked.
//!
//! Every read must return an integer for each account (`nil-balance`), no other account (`unexpected-key`), and no balance
//! below zero (`negative-value`), because transfers are conditional. None of this depends on the outcomes of transfers.
//!
//! Example: two accounts start with 10 each. During a transfer of 3, a snapshot returns 7 and 10, and a later one returns 7
//! and 13. The first total is 3 short of 20, so that read is a `torn-read`.
//!
//! This is Jepsen's bank check, extended to weaker reads. It does not search for an order of the transactions, and reports
//! only what no order can explain.

mod concurrent_transfers;
mod final_total;
mod sensitivity;

use std::collections::{BTreeMap, BTreeSet};

use concurrent_transfers::TransferIndex;
use final_total::Ending;
use serde_json::Value;

use crate::anomaly;
use crate::collections::collect_tree::CollectTree;
use crate::collections::index_sort::IndexSort;
use crate::finding::facts::bank::{Amount, BankFacts};
use crate::finding::wording::shown;
use crate::finding::{Finding, Op};
use crate::history::{History, Operation, Outcome};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::{Budget, Check, Report};

/// What each account holds.
pub type Balances = BTreeMap<String, i64>;

/// The check that money is conserved. Its name in verdicts is `bank`.
#[derive(Debug, Clone)]
pub struct Bank {
    initial: Option<Balances>,
}

impl Bank {
    /// The check for a bank that started with these balances.
    #[must_use]
    pub fn new(initial: Balances) -> Self {
        Self { initial: Some(initial) }
    }

    /// The check for a bank whose initial balances are unknown. The first snapshot with only integer balances defines the
    /// accounts and the total. Its own total cannot be checked, so prefer [`Bank::new`].
    #[must_use]
    pub fn from_history() -> Self {
        Self { initial: None }
    }

    /// The expected accounts and total, and the snapshot that they were inferred from, if any. Without given initial balances,
    /// the accounts also include all that transfers name, and the total is unknown if there is no snapshot.
    fn books<'h>(&self, operations: &[Operation<'h>]) -> (Expected, Option<Operation<'h>>) {
        if let Some(initial) = &self.initial {
            return (Expected::of(initial), None);
        }
        let (mut books, source) = match first_snapshot(operations) {
            Some((read, balances)) => (Expected::of(&balances), Some(*read)),
            None => {
                // Without a snapshot the total is unknown, but any read names the accounts.
                let accounts =
                    reads(operations).find_map(whole).unwrap_or_default().into_keys().collect_tree();
                (Expected { accounts, total: None }, None)
            }
        };
        books.accounts.extend(operations.iter().filter_map(Transfer::of).flat_map(|t| [t.from, t.to]));
        (books, source)
    }

    /// Collects what the reads are checked against: the expected accounts and total, and the transfers that did not fail.
    fn ledger<'h>(&self, operations: &[Operation<'h>]) -> Ledger<'h> {
        let (books, source) = self.books(operations);
        let transfers: Vec<Transfer<'_>> = operations.iter().filter_map(Transfer::of).collect();
        let open = TransferIndex::of(&transfers);
        Ledger { books, source, transfers, open }
    }

    /// Finds the snapshots whose total is wrong, so that other checks can report the consequences under the same
    /// anomaly name and cause.
    pub(crate) fn wrong_totals(initial: Option<&Balances>, operations: &[Operation<'_>]) -> WrongTotals {
        Self { initial: initial.cloned() }.ledger(operations).audit_all(operations).wrong_totals
    }
}

#[derive(Debug, Default)]
struct Expected {
    accounts: BTreeSet<String>,
    /// `None` if no snapshot reveals it.
    total: Option<i128>,
}

impl Expected {
    fn of(balances: &Balances) -> Self {
        Self { accounts: balances.keys().cloned().collect_tree(), total: Some(total(balances)) }
    }
}

/// A transfer that may have moved money.
#[derive(Debug, Clone)]
pub(crate) struct Transfer<'h> {
    pub(crate) operation: Operation<'h>,
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) amount: i128,
    /// Whether this transfer is not in the history, but models the effect of a fault of `operation`, such as being
    /// applied twice. An assumed transfer counts as indeterminate.
    pub(super) is_assumed: bool,
    /// Whether it changes only the account `to`. Only an assumed transfer can be half of one.
    pub(super) is_half: bool,
}

impl<'h> Transfer<'h> {
    /// Parses a transfer. `None` if the operation is not a transfer, or definitely failed.
    pub(crate) fn of(operation: &Operation<'h>) -> Option<Self> {
        Self::attempted(operation).filter(|_| operation.outcome() != Outcome::Fail)
    }

    /// Parses a transfer that may have reached the system, even if it failed.
    pub(crate) fn sent(operation: &Operation<'h>) -> Option<Self> {
        Self::attempted(operation).filter(|_| !operation.was_never_sent())
    }

    /// Parses a transfer, whatever its outcome.
    pub(crate) fn attempted(operation: &Operation<'h>) -> Option<Self> {
        let argument = Some(operation).filter(|operation| operation.f() == "transfer")?.argument();
        // In a read the same account is the key of an object, and so a string.
        let account = |side| match argument.get(side)? {
            Value::String(name) => Some(name.clone()),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        };
        Some(Self {
            operation: *operation,
            from: account("from")?,
            to: account("to")?,
            amount: argument.get("amount").and_then(Value::as_i64)?.into(),
            is_assumed: false,
            is_half: false,
        })
    }

    /// The history position of its completion. `None` if it is indeterminate or assumed, and so may take effect at any later
    /// time.
    pub(super) fn ended(&self) -> Option<usize> {
        self.operation.ret.filter(|_| !self.is_assumed && self.operation.outcome() != Outcome::Info)
    }

    /// Whether it is concurrent with the read.
    fn overlaps(&self, read: &Operation<'_>) -> bool {
        self.ended().is_none_or(|end| end > read.call)
            && read.ret.is_some_and(|end| self.operation.call < end)
    }
}

/// The first operation that is not a read, a replica read or a well-formed transfer. Failed operations are ignored, because they
/// have no effect.
pub(crate) fn malformed<'o, 'h>(operations: &'o [Operation<'h>]) -> Option<&'o Operation<'h>> {
    operations.iter().find(|op| {
        op.outcome() != Outcome::Fail
            && op.f() != "read"
            && !op.is_replica_read()
            && Transfer::attempted(op).is_none()
    })
}

/// The successful reads.
pub(crate) fn reads<'o, 'h>(operations: &'o [Operation<'h>]) -> impl Iterator<Item = &'o Operation<'h>> {
    operations.iter().filter(|operation| operation.f() == "read" && operation.outcome() == Outcome::Ok)
}

/// Whether a read observes all accounts at one point in time: its `via` is `txn` or absent, and it is not eventually consistent.
pub(crate) fn is_snapshot(read: &Operation<'_>) -> bool {
    read.via().is_none_or(|via| via == "txn") && !read.is_eventual()
}

/// The balances of a read, if they are all integers.
pub(crate) fn whole(read: &Operation<'_>) -> Option<Balances> {
    let balances = read.result()?.as_object()?;
    balances.iter().map(|(account, balance)| Some((account.clone(), balance.as_i64()?))).collect()
}

/// The first snapshot to complete whose balances are all integers.
pub(crate) fn first_snapshot<'o, 'h>(all: &'o [Operation<'h>]) -> Option<(&'o Operation<'h>, Balances)> {
    let mut snapshots: Vec<_> = reads(all).filter(|read| is_snapshot(read)).collect();
    snapshots.index_sort_by_key(|read| read.ret);
    snapshots.into_iter().find_map(|read| Some((read, whole(read)?)))
}

pub(crate) fn total(balances: &Balances) -> i128 {
    balances.values().map(|&balance| i128::from(balance)).sum()
}

impl Check for Bank {
    fn name(&self) -> &'static str {
        "bank"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        let operations = history.operations();
        if let Some(operation) = malformed(operations) {
            return Report::undecided(format!("event {} is neither a read nor a transfer", operation.index));
        }
        let ledger = self.ledger(operations);
        let mut findings = ledger.audit_all(operations).findings;
        findings.stat(Stat::READS.name(), reads(operations).count());
        let snapshots = reads(operations).filter(|read| is_snapshot(read)).count();
        findings.stat(Stat::SNAPSHOTS.name(), snapshots);
        if snapshots == 1 && ledger.source.is_some() {
            findings
                .blind_spot("no snapshot could be compared with an earlier total, so no total was checked");
        }
        findings.stat("transfers", ledger.transfers.len());
        let mut report = findings.report();
        for finding in report.findings.iter_mut().chain(&mut report.unlisted) {
            finding.details.initial_balances.clone_from(&self.initial);
        }
        report.findings.index_sort_by_key(|found| {
            ![anomaly::MONEY_CREATED, anomaly::MONEY_LOST].contains(&found.name())
        });
        report
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        sensitivity::measure(self, history, plan)
    }
}

/// The anomaly name under which a finding is reported, and the index of the operation that is its cause.
pub(crate) type Blame = (&'static str, u64);

/// The snapshots whose total is wrong.
#[derive(Debug, Default)]
pub(crate) struct WrongTotals {
    by_read: BTreeMap<u64, Blame>,
    pub(super) lasting: Option<PersistentError>,
}

/// A wrong total that several snapshots in a row show, or that the last snapshot shows. The stored balances may be wrong from
/// then on.
#[derive(Debug, Clone, Copy)]
pub(super) struct PersistentError {
    /// The invocation of the last snapshot with the correct total before the error. `None` if there was none.
    pub(super) since: Option<usize>,
    /// The completion of the first wrong snapshot.
    pub(super) until: Option<usize>,
    /// By how much the total is off, if all later snapshots agree on that.
    pub(super) gap: Option<i128>,
    /// Whether the last snapshot is wrong.
    pub(super) remains: bool,
    /// The finding of the last wrong snapshot.
    blame: Blame,
    /// Whether a wrong snapshot shares its finding, other than a torn read, with another snapshot. A repeated error is
    /// kept even if a later snapshot is correct.
    is_repeated: bool,
}

impl WrongTotals {
    /// The anomaly name and cause that account for a read: the read's own if its total is wrong, or else those of the persistent
    /// wrong total (`lasting`), if the read ended after the start of the last correct snapshot before that error, and is not that
    /// snapshot. `None` if neither applies.
    pub(crate) fn blame(&self, read: &Operation<'_>) -> Option<Blame> {
        let lasting =
            self.lasting.filter(|lasting| read.ret > lasting.since && Some(read.call) != lasting.since);
        self.by_read.get(&read.index).copied().or(lasting.map(|lasting| lasting.blame))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_read.is_empty()
    }

    /// Records a snapshot whose total exceeds the expected one by `gap` (negative if money is missing) under the finding `blame`,
    /// and starts or extends the persistent error. `since` is the position of the invocation of the last correct snapshot.
    fn add(&mut self, read: &Operation<'_>, blame: Blame, gap: i128, since: Option<usize>) {
        self.by_read.insert(read.index, blame);
        let first = PersistentError {
            since,
            until: read.ret,
            gap: Some(gap),
            remains: true,
            blame,
            is_repeated: false,
        };
        let known = self.lasting.unwrap_or(first);
        let is_repeated = known.is_repeated || (blame.0 != anomaly::TORN_READ && blame.1 != read.index);
        let gap = known.gap.filter(|&same| same == gap);
        self.lasting = Some(PersistentError { gap, remains: true, blame, is_repeated, ..known });
    }

    /// Records a snapshot with the correct total. An error that was not repeated is dropped as transient.
    fn add_right(&mut self) {
        let repeated = self.lasting.filter(|lasting| lasting.is_repeated);
        self.lasting = repeated.map(|lasting| PersistentError { gap: None, remains: false, ..lasting });
    }
}

/// What reads are checked against.
struct Ledger<'h> {
    books: Expected,
    /// The read that `books` was inferred from.
    source: Option<Operation<'h>>,
    transfers: Vec<Transfer<'h>>,
    open: TransferIndex,
}

impl<'h> Ledger<'h> {
    /// An audit that has seen no read yet.
    fn audit(&self) -> Audit<'_, 'h> {
        let (ending, last_right, same_total, first_wrong, wrong_totals) = Default::default();
        Audit {
            ledger: self,
            wrong_since: None,
            ending,
            last_right,
            same_total,
            first_wrong,
            wrong_totals,
            findings: Findings::new(),
        }
    }

    fn audit_all(&self, operations: &[Operation<'_>]) -> Audit<'_, 'h> {
        let mut in_order: Vec<&Operation<'_>> = reads(operations).collect();
        in_order.index_sort_by_key(|read| read.ret);
        let mut audit = Audit { ending: Ending::of(self, &in_order), ..self.audit() };
        for read in in_order {
            if let Err(reason) = audit.read(read) {
                audit.findings.undecided(reason);
            }
        }
        audit
    }
}

/// Checks reads one by one against the ledger.
struct Audit<'l, 'h> {
    ledger: &'l Ledger<'h>,
    ending: Ending,
    /// The index and invocation of the last snapshot that added up.
    last_right: Option<(u64, usize)>,
    /// The index of the first snapshot with a wrong total after `last_right`.
    wrong_since: Option<u64>,
    /// The latest wrong total, and the first snapshot since the last right one that had it.
    same_total: Option<(i128, u64)>,
    /// For each account that is currently wrong, the first read that showed it.
    first_wrong: BTreeMap<String, u64>,
    wrong_totals: WrongTotals,
    findings: Findings,
}

impl Audit<'_, '_> {
    /// Checks the accounts and balances of one read, and its total if it is a snapshot, and records any findings. Fails only
    /// if the result is not an object of balances.
    fn read(&mut self, operation: &Operation<'_>) -> Result<(), String> {
        let Some(balances) = operation.result().and_then(Value::as_object) else {
            return Err(format!(
                "event {}: a bank's read must return an object of balances, not {}",
                operation.index,
                shown(operation.result())
            ));
        };
        let (read, books) = (Op::from(operation), &self.ledger.books);
        let mut wrong = Vec::new();
        for name in &books.accounts {
            match balances.get(name).and_then(Value::as_i64) {
                None => {
                    let (account, observed) = (name.clone(), balances.get(name).cloned().unwrap_or_default());
                    let facts = BankFacts::MissingBalance { read, account, observed };
                    wrong.push((anomaly::NIL_BALANCE, name, facts));
                }
                Some(observed @ ..0) => {
                    let facts = BankFacts::NegativeBalance { read, account: name.clone(), observed };
                    wrong.push((anomaly::NEGATIVE_VALUE, name, facts));
                }
                Some(_) => drop(self.first_wrong.remove(name)),
            }
        }
        if let Some((name, balance)) = balances.iter().find(|(name, _)| !books.accounts.contains(*name)) {
            let facts = BankFacts::UnknownAccount { read, account: name.clone(), observed: balance.clone() };
            wrong.push((anomaly::UNEXPECTED_KEY, name, facts));
        }
        let is_complete = wrong.iter().all(|&(name, ..)| name == anomaly::NEGATIVE_VALUE);
        let mut counted = BTreeSet::new();
        for (name, account, facts) in wrong {
            let cause = *self.first_wrong.entry(account.clone()).or_insert(operation.index);
            if counted.insert((name, cause)) {
                self.add((name, cause), vec![operation.index], facts);
            }
        }
        if let Some(expected) = books.total.filter(|_| is_complete && is_snapshot(operation)) {
            let total = balances.values().filter_map(Value::as_i64).map(i128::from).sum::<i128>();
            self.total(operation, total, expected);
        }
        Ok(())
    }

    /// Compares the `total` of a snapshot that shows every account with the `expected` one. If they differ, records a finding:
    /// `money-created` or `money-lost`, else `torn-read`, else `wrong-total`. Snapshots must be passed in order of completion.
    fn total(&mut self, operation: &Operation<'_>, total: i128, expected: i128) {
        let Operation { index, call, ret, .. } = *operation;
        if total == expected {
            (self.last_right, self.same_total) = (Some((index, call)), None);
            self.wrong_since = None;
            return self.wrong_totals.add_right();
        }
        let wrong_since = *self.wrong_since.get_or_insert(index);

        let Ledger { open, transfers, source, .. } = self.ledger;
        let is_right_later = self.ending.right_until > ret;
        let left = self
            .ending
            .left
            .filter(|(left, ends)| *left == total && (!is_right_later || ends.contains(&index)));
        let torn = open.during(operation, (total - expected).abs(), transfers).filter(|_| is_right_later);
        let (read, observed, expected) = (Op::Index(index), Amount(total), Amount(expected));
        // Pick the most specific explanation: the total stays wrong to the end of the history, or it is off by the
        // amount of a concurrent transfer and recovers. Anything else is a plain wrong total.
        let (blame, ops, facts) = if let Some((_, ends)) = left {
            let name = if observed > expected { anomaly::MONEY_CREATED } else { anomaly::MONEY_LOST };
            let [first, last] = ends.map(Op::Index);
            let ops = vec![wrong_since.min(ends[0]), ends[0], ends[1]];
            ((name, ends[0]), ops, BankFacts::FinalTotal { first, last, observed, expected })
        } else if let Some(torn) = torn.map(|position| transfers[position].operation.index) {
            let facts = BankFacts::TornTransfer { read, transfer: Op::Index(torn), observed, expected };
            ((anomaly::TORN_READ, torn), vec![index, torn], facts)
        } else {
            let same = self.same_total.filter(|&(same, _)| same == total).unwrap_or((total, index));
            self.same_total = Some(same);
            let ops = source.iter().map(|source| source.index).chain([index]).collect();
            let facts =
                BankFacts::WrongTotal { read, observed, expected, source: source.as_ref().map(Op::from) };
            ((anomaly::WRONG_TOTAL, same.1), ops, facts)
        };
        self.wrong_totals.add(operation, blame, total - expected.0, self.last_right.map(|(_, call)| call));
        self.add(blame, ops, facts);
    }

    fn add(&mut self, (name, cause): Blame, ops: Vec<u64>, facts: BankFacts) {
        let context = self.last_right.map(|(index, _)| index);
        self.findings.add(Finding::new(name, None, ops, facts).with_context(context).caused_by(cause));
    }
}
