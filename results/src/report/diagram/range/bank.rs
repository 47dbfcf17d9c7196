//! A read of a bank: its total, and each balance against an earlier one and the transfers since.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use growler_checker::finding::Facts;
use growler_checker::history::{Operation, Outcome};
use growler_checker::internal::IndexSort;
use growler_checker::internal::Op;
use growler_checker::internal::facts::bank::BankFacts;
use serde::Serialize;
use serde_json::Value;

use super::bounds::{Base, Bounds, Change, Observation, Range, earlier, gap_words};
use super::chart::{Chart, Term, chart, terms};
use crate::files::contents::Contents;
use crate::report::axis::rounded;
use crate::report::diagram::Subject;
use crate::report::diagram::quote::{Quote, caller, precedes, text};
use crate::text::words::unquoted;

const ROWS_MAX: usize = 5;
/// Transfers that are listed for one account.
const TRANSFERS_MAX: usize = 3;

#[derive(Debug, Default, Serialize)]
pub(super) struct Figure {
    headline: String,
    totals: Vec<Total>,
    accounts: Option<Accounts>,
    chart: Option<Chart>,
    terms: Vec<Term>,
}

#[derive(Debug, Serialize)]
struct Total {
    what: &'static str,
    op: Option<Quote>,
    total: String,
    /// Empty if the total is correct.
    gap: String,
}

#[derive(Debug, Serialize)]
struct Accounts {
    read: Quote,
    /// Whether the read had to be up to date. Otherwise it has no ranges.
    has_ranges: bool,
    rows: Vec<Row>,
    folded: usize,
    folded_wrong: usize,
}

#[derive(Debug, Serialize)]
struct Row {
    account: String,
    before: String,
    transfers: Vec<TransferLeg>,
    more: usize,
    range: String,
    balance: String,
    /// What is wrong with the balance, if anything.
    wrong: String,
    /// The range's ends and the balance, as percentages of a small scale.
    scale: Option<[f64; 3]>,
}

/// One account's side of a transfer.
#[derive(Debug, Serialize)]
struct TransferLeg {
    index: u64,
    what: String,
    state: &'static str,
    /// Whether the read shows one side of this transfer without the other.
    is_torn: bool,
}

struct Account<'h> {
    name: &'h str,
    balance: i128,
    bounds: Option<Bounds<'h>>,
}

impl Account<'_> {
    fn gap(&self) -> i128 {
        self.bounds.as_ref().map_or(0, |bounds| bounds.range.gap(self.balance))
    }

    /// The changes since the base, each with whether it must be included.
    fn changes(&self) -> impl Iterator<Item = (&Change<'_>, bool)> {
        let certain = self.bounds.iter().flat_map(|bounds| &bounds.certain).map(|change| (change, true));
        certain.chain(self.bounds.iter().flat_map(|bounds| &bounds.possible).map(|change| (change, false)))
    }

    /// Whether the balance includes a change, if only one of the two cases fits.
    fn includes(&self, change: &Change<'_>, is_certain: bool) -> Option<bool> {
        let Bounds { range, certain, .. } = self.bounds.as_ref()?;
        let (with, without) = if is_certain {
            let fits_without = |change: &Change<'_>| range.gap(self.balance + change.delta) == 0;
            // A wrong balance points at a transfer only if no other would explain it.
            let is_alone =
                || self.gap() == 0 || certain.iter().filter(|other| fits_without(other)).nth(1).is_none();
            (self.gap() == 0, fits_without(change) && is_alone())
        } else {
            let fits = |range: Range| range.gap(self.balance) == 0;
            (fits(range.applied(change.delta)), fits(range.unapplied(change.delta)))
        };
        (with != without).then_some(with)
    }
}

/// The accounts that a transfer is from and to, and its amount.
fn transfer(op: &Operation<'_>) -> Option<(String, String, i128)> {
    let argument = (op.f() == "transfer" && op.outcome() != Outcome::Fail).then(|| op.argument())?;
    let account = |side| argument.get(side).map(unquoted);
    Some((account("from")?, account("to")?, argument.get("amount")?.as_i64()?.into()))
}

fn changes<'h>(operations: &[Operation<'h>]) -> BTreeMap<String, Vec<Change<'h>>> {
    let mut changes: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for op in operations {
        let Some((from, to, amount)) = transfer(op) else { continue };
        changes.entry(from).or_default().push(Change { op: *op, delta: -amount });
        changes.entry(to).or_default().push(Change { op: *op, delta: amount });
    }
    changes
}

fn balances<'h>(read: &Operation<'h>) -> Option<&'h serde_json::Map<String, Value>> {
    (read.f() == "read" && read.outcome() == Outcome::Ok).then(|| read.result()?.as_object())?
}

fn balance<'h>(read: &Operation<'h>, account: &str) -> Option<Observation<'h>> {
    Some(Observation { op: *read, value: balances(read)?.get(account)?.as_i64()?.into(), delta: 0 })
}

fn is_strong(read: &Operation<'_>) -> bool {
    !read.is_eventual() && read.via() != Some("gsi")
}

/// The total of a transactional read.
fn total(read: &Operation<'_>) -> Option<i128> {
    let is_snapshot = !read.is_eventual() && read.via().is_none_or(|via| via == "txn");
    is_snapshot.then(|| balances(read))??.values().map(|balance| balance.as_i64().map(i128::from)).sum()
}

pub(super) fn figure(subject: Subject<'_>) -> Option<Figure> {
    let Subject { anomaly, contents, check, facts } = subject;
    let find = |op: &Op| contents.operations.iter().find(|operation| Some(operation.index) == op.index());
    let facts = match facts {
        Facts::Bank(facts) => facts,
        // Earlier releases reported each account of a wrong read, with the account as the key.
        Facts::Unstated if check == "transfers" => {
            return one_account(
                contents,
                find(&Op::Index(*anomaly.ops.last()?))?,
                &anomaly.key.as_ref()?.to_string(),
            );
        }
        _ => return None,
    };
    match facts {
        BankFacts::LostTransfer { reading, .. }
        | BankFacts::RepeatedTransfer { reading, .. }
        | BankFacts::FailedTransferApplied { reading, .. }
        | BankFacts::StaleBalances { reading, .. }
        | BankFacts::UnexplainedBalances { reading, .. } => {
            let read = find(&reading.read)?;
            reading.balances.iter().find_map(|balance| one_account(contents, read, &balance.account))
        }
        BankFacts::NegativeBalance { read, account, observed } => {
            overdrawn(contents, find(read)?, account, *observed)
        }
        BankFacts::WrongTotal { read, expected, .. } => {
            wrong_total(contents, find(read)?, expected.0, None, false)
        }
        BankFacts::TornTransfer { read, transfer, expected, .. } => {
            wrong_total(contents, find(read)?, expected.0, find(transfer), false)
        }
        BankFacts::FinalTotal { last, expected, .. } => {
            wrong_total(contents, find(last)?, expected.0, None, true)
        }
        _ => None,
    }
}

/// A balance that lacks a transfer, or has one too many.
fn one_account(contents: &Contents<'_>, read: &Operation<'_>, account: &str) -> Option<Figure> {
    let seen = balance(read, account)?;
    let changes = changes(contents.operations).remove(account).unwrap_or_default();
    let strong = contents.operations.iter().filter(|op| op.call < read.call && is_strong(op));
    let observations: Vec<_> = strong.filter_map(|op| balance(op, account)).collect();
    let bounds = Bounds::violated(&seen, earlier(&observations, read), &changes)?;
    let gap = bounds.range.gap(seen.value);
    let time_of = |position: usize| contents.events.get(position).map_or(0, |event| event.time);
    Some(Figure {
        headline: format!(
            "{} returned {} for account {}, {} {} than its transfers allow",
            caller(read),
            seen.value,
            text(account),
            gap.abs(),
            if gap < 0 { "less" } else { "more" }
        ),
        chart: Some(chart(&bounds, &seen, &changes, &observations, time_of)),
        terms: terms(&bounds, &seen, "transfer"),
        ..Figure::default()
    })
}

fn overdrawn(contents: &Contents<'_>, read: &Operation<'_>, account: &str, value: i64) -> Option<Figure> {
    let is_base = |op: &&Operation<'_>| {
        precedes(op, read) && is_strong(op) && balance(op, account).is_some_and(|seen| seen.value >= 0)
    };
    let base = contents.operations.iter().rfind(is_base);
    Some(Figure {
        headline: format!(
            "{} returned {value} for account {}, although every transfer is conditional on sufficient funds",
            caller(read),
            text(account)
        ),
        accounts: Some(accounts(contents, read, |name| Some(Base::Observed(balance(base?, name)?)), None)?),
        ..Figure::default()
    })
}

/// A snapshot with a wrong total, which shows half of a `torn` transfer or `lasts` to the end.
fn wrong_total(
    contents: &Contents<'_>,
    read: &Operation<'_>,
    expected: i128,
    torn: Option<&Operation<'_>>,
    lasts: bool,
) -> Option<Figure> {
    let operations = contents.operations;
    let gap = Some(total(read)? - expected).filter(|&gap| gap != 0)?;
    let is_right = |op: &&Operation<'_>| total(op) == Some(expected);
    // Many transfers may have gone wrong by the end. The read after the last correct one shows the first of them.
    let shown = if lasts {
        let since = operations.iter().rfind(is_right).map(|op| op.call);
        operations.iter().find(|op| Some(op.call) > since && total(op).is_some()).unwrap_or(read)
    } else {
        read
    };
    // A transfer that overlaps the base may be included in it, so a base from before the named transfer is more informative.
    let before = |op: &&Operation<'_>| precedes(op, shown) && torn.is_none_or(|torn| precedes(op, torn));
    let base = operations.iter().rev().filter(before).find(is_right);
    // The bank workload gives every account the same initial balance.
    let count = i128::try_from(balances(shown)?.len()).ok().filter(|&count| count > 0)?;
    let initial = (contents.test.is_some() && expected % count == 0).then_some(expected / count);
    let base_of = |name: &str| match base {
        Some(base) => balance(base, name).map(Base::Observed),
        None => initial.map(Base::Initial),
    };
    let figure = |what, op: Option<&Operation<'_>>| {
        let total = op.and_then(total).unwrap_or(expected);
        let gap = if total == expected { String::new() } else { gap_words(total - expected) };
        Total { what, op: op.map(Quote::of), total: total.to_string(), gap }
    };
    let mut totals = vec![figure(if base.is_some() { "Earlier total" } else { "Initial total" }, base)];
    totals.extend((shown.call != read.call).then(|| figure("Wrong from this read on", Some(shown))));
    totals.push(figure(if lasts { "After the last transfer" } else { "Returned" }, Some(read)));
    let later = operations.iter().filter(|op| precedes(read, op)).find(is_right);
    totals.extend(later.map(|later| figure("Right again", Some(later))));

    let (call, total) = (caller(read), expected + gap);
    let headline = match torn.and_then(transfer) {
        Some((from, to, amount)) => {
            let (from, to) = (format!("debited from {}", text(&from)), format!("credited to {}", text(&to)));
            let (done, undone) = if gap < 0 { (from, to) } else { (to, from) };
            format!("{call} saw half of a transfer: {amount} {done}, but not {undone}")
        }
        None if lasts => {
            let how = if gap < 0 { "lost" } else { "created" };
            format!(
                "Transfers {how} {} for good: the accounts end with {total} in all, not {expected}",
                gap.abs()
            )
        }
        None => format!("{call} returned balances that add up to {total}, not {expected}"),
    };
    let accounts = accounts(contents, shown, base_of, torn);
    Some(Figure { headline, totals, accounts, ..Figure::default() })
}

/// The accounts of a read that matter, and a count of the others.
fn accounts<'h>(
    contents: &Contents<'h>,
    read: &Operation<'h>,
    base_of: impl Fn(&str) -> Option<Base<'h>>,
    named: Option<&Operation<'_>>,
) -> Option<Accounts> {
    // Without this check, the consistency model allows a read of an old snapshot.
    let is_checked =
        contents.results.as_ref().is_some_and(|results| results.checks.contains_key("transfers"));
    let has_ranges = is_checked && is_strong(read);
    let changes = changes(contents.operations);
    let account = |(name, balance): (&'h String, &Value)| {
        let changes = changes.get(name).map_or(&[][..], Vec::as_slice);
        let bounds = base_of(name).map(|base| Bounds::of(read, base, changes));
        Some(Account { name, balance: balance.as_i64()?.into(), bounds })
    };
    let mut all: Vec<Account<'h>> = balances(read)?.iter().filter_map(account).collect();

    // Transfers of which one balance must include its side and the other cannot.
    let mut sides: BTreeMap<u64, [bool; 2]> = named.map(|op| (op.index, [true; 2])).into_iter().collect();
    for account in all.iter().filter(|_| has_ranges && named.is_none() && total(read).is_some()) {
        for (change, is_certain) in account.changes() {
            let Some(includes) = account.includes(change, is_certain) else { continue };
            sides.entry(change.op.index).or_default()[usize::from(includes)] = true;
        }
    }
    let is_torn = |change: &Change<'_>| sides.get(&change.op.index) == Some(&[true; 2]);
    let first_torn = |account: &Account<'_>| {
        account
            .changes()
            .find(|(change, _)| is_torn(change))
            .map(|(change, _)| (change.op.index, change.delta))
    };
    let parties = named.and_then(transfer);
    let is_wrong = |account: &Account<'_>| account.balance < 0 || (has_ranges && account.gap() != 0);
    let is_involved = |account: &Account<'_>| {
        is_wrong(account)
            || parties.as_ref().is_some_and(|(from, to, _)| from == account.name || to == account.name)
            || first_torn(account).is_some()
    };
    let has_changed = |account: &Account<'_>| {
        account.bounds.as_ref().is_some_and(|bounds| bounds.base.value() != account.balance)
    };
    all.sort_by_cached_key(|account| {
        let torn = first_torn(account);
        // The two sides of a transfer stay together, the debit first.
        (account.balance >= 0, !is_involved(account), torn.is_none(), torn, !has_changed(account))
    });
    let involved = all.iter().take_while(|account| is_involved(account)).count();
    let changed = all.iter().take_while(|account| has_changed(account)).count();
    let (shown, folded) = all.split_at(if involved > 0 { involved } else { changed }.min(ROWS_MAX));
    (!shown.is_empty()).then(|| Accounts {
        read: Quote::of(read),
        has_ranges: has_ranges && shown.iter().all(|account| account.bounds.is_some()),
        rows: shown.iter().map(|account| row(account, has_ranges, is_torn)).collect(),
        folded: folded.len(),
        folded_wrong: folded.iter().filter(|account| is_wrong(account)).count(),
    })
}

fn row(account: &Account<'_>, has_range: bool, is_torn: impl Fn(&Change<'_>) -> bool) -> Row {
    let bounds = account.bounds.as_ref();
    let mut all: Vec<_> = account.changes().collect();
    all.index_sort_by_key(|&(change, _)| (!is_torn(change), Reverse(change.op.call)));
    let side = |&(change, is_certain): &(&Change<'_>, bool)| {
        let (from, to, _) = transfer(&change.op).unwrap_or_default();
        let other =
            if from == account.name { format!("to {}", text(&to)) } else { format!("from {}", text(&from)) };
        let state = match account.includes(change, is_certain).filter(|_| has_range && is_torn(change)) {
            Some(false) if is_certain => "acknowledged, but not included",
            None if is_certain => "acknowledged",
            Some(true) => "included",
            Some(false) => "not included",
            None if change.op.outcome() == Outcome::Ok => "concurrent",
            None => "indeterminate",
        };
        TransferLeg {
            index: change.op.index,
            what: format!("{:+} {other}", change.delta),
            state,
            is_torn: is_torn(change),
        }
    };
    let range = bounds.filter(|_| has_range && account.balance >= 0).map(|bounds| bounds.range);
    let wrong = match range.map(|range| range.gap(account.balance)) {
        _ if account.balance < 0 => "below zero".to_owned(),
        None | Some(0) => String::new(),
        Some(gap) => gap_words(gap),
    };
    Row {
        account: text(account.name),
        before: bounds.map(|bounds| bounds.base.value().to_string()).unwrap_or_default(),
        transfers: all.iter().take(TRANSFERS_MAX).map(side).collect(),
        more: all.len().saturating_sub(TRANSFERS_MAX),
        range: range.map_or_else(|| "0 or more".to_owned(), |range| range.to_string()),
        balance: account.balance.to_string(),
        wrong,
        scale: range.map(|range| {
            let (low, high) = (range.low.min(account.balance), range.high.max(account.balance));
            let at = |value: i128| rounded(8.0 + (value - low) as f64 / (high - low).max(1) as f64 * 84.0);
            [range.low, range.high, account.balance].map(at)
        }),
    }
}
