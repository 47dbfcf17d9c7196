//! The diagram of a wrong read of a bank: its total, and each balance compared with an earlier balance plus the
//! transfers since then.

use growler_checker::anomaly::{ABORTED_READ, DOUBLE_APPLY, LOST_WRITE};
use growler_checker::evaluation::details::Series;
use growler_checker::finding::details::{Account, Bounds, Leg, Range, Totals};
use growler_checker::finding::facts::bank::{Amount, BankFacts};
use growler_checker::finding::{Facts, details};
use growler_checker::history::{Operation, Outcome};
use serde::Serialize;

use super::chart::{Chart, Term, chart, gap_words, terms};
use crate::files::contents::Contents;
use crate::text::words::unquoted;
use crate::views::report::axis::rounded;
use crate::views::report::diagram::quote::{Quote, caller, text};
use crate::views::report::diagram::{Diagram, Subject};

#[derive(Debug, Default, Serialize)]
struct Figure {
    headline: String,
    totals: Vec<Total>,
    accounts: Option<Accounts>,
    chart: Option<Chart>,
    terms: Vec<Term>,
    suspects: Vec<Suspect>,
}

/// A transfer that could explain the read.
#[derive(Debug, Serialize)]
struct Suspect {
    op: Quote,
    what: String,
    condition: &'static str,
}

#[derive(Debug, Serialize)]
struct Total {
    what: &'static str,
    op: Option<Quote>,
    total: String,
    /// How far the total is off, such as `1 too low`. Empty if it is correct.
    gap: String,
}

#[derive(Debug, Serialize)]
struct Accounts {
    read: Quote,
    /// Whether the read had to be up to date. A read that may be stale has no range of allowed balances.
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
    /// The positions of the range's two ends and of the balance on the row's small scale, in per cent.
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

/// A transfer's amount, and the accounts that it is from and to.
fn parts(transfer: &Operation<'_>) -> [String; 3] {
    ["amount", "from", "to"].map(|part| text(&unquoted(&transfer.argument()[part])))
}

/// Draws a read whose balances lack a transfer, include one too many, or are negative. `bounds` names an account and the range
/// that its transfers allow. `compared` has the data for the table of accounts.
pub(in crate::views::report::diagram) fn draw_balances(
    subject: Subject<'_>,
    bounds: Option<&(String, Box<Bounds>)>,
    compared: Option<&details::Accounts>,
) -> Option<Diagram> {
    let Subject { finding, details, contents } = subject;
    let facts = &finding.facts;
    let read = contents.operation(details.wrong?)?;
    let call = caller(read);
    let headline = match (facts, bounds) {
        (Facts::Bank(BankFacts::NegativeBalance { account, observed, .. }), _) => format!(
            "{call} returned {observed} for account {}, although every transfer is conditional on sufficient funds",
            text(account)
        ),
        (_, Some((account, bounds))) => format!(
            "{call} returned {} for account {}, {} {} than its transfers allow",
            bounds.observed,
            text(account),
            bounds.gap().abs(),
            if bounds.gap() < 0 { "less" } else { "more" }
        ),
        (_, None) => format!("{call} returned balances that no order of the transfers leads to"),
    };

    let figure = Figure {
        headline,
        chart: bounds.and_then(|(account, bounds)| {
            chart(contents, bounds, &Series::of_account(contents.operations, account, read))
        }),
        terms: bounds.map(|(_, bounds)| terms(contents, bounds, "transfer")).unwrap_or_default(),
        accounts: compared.and_then(|compared| accounts(contents, compared)),
        suspects: details.suspects.iter().filter_map(|one| suspect(contents, one)).collect(),
        ..Figure::default()
    };
    Some(Diagram::new("range.html", &figure))
}

fn suspect(contents: &Contents<'_>, suspect: &details::Suspect) -> Option<Suspect> {
    let transfer = contents.operation(suspect.op.index()?)?;
    let [amount, from, to] = parts(transfer);
    let condition = match suspect.anomaly.as_str() {
        LOST_WRITE => "if it was lost",
        DOUBLE_APPLY => "if it was applied twice",
        ABORTED_READ => "if it was applied, although it failed",
        _ => "if the read shows a state from before it",
    };
    Some(Suspect { op: Quote::of(transfer), what: format!("{amount} from {from} to {to}"), condition })
}

/// Draws a read whose balances add up to the wrong total.
pub(in crate::views::report::diagram) fn draw_totals(
    subject: Subject<'_>,
    totals: &Totals,
    compared: Option<&details::Accounts>,
) -> Option<Diagram> {
    let Totals { expected, earlier, first_wrong: (first, observed), last, right_again } = *totals;
    let step = |what, op: Option<u64>, total: Amount| Total {
        what,
        op: op.and_then(|index| Quote::at(subject.contents, index)),
        total: total.to_string(),
        gap: if total == expected { String::new() } else { gap_words(total.0 - expected.0) },
    };

    let mut steps = vec![
        step(if earlier.is_some() { "Earlier total" } else { "Initial total" }, earlier, expected),
        step(if last.is_some() { "Wrong from this read on" } else { "Returned" }, Some(first), observed),
    ];
    let later = last.filter(|&(read, _)| read != first);
    steps.extend(later.map(|(read, total)| step("After the last transfer", Some(read), total)));
    steps.extend(right_again.map(|read| step("Right again", Some(read), expected)));

    let figure = Figure {
        headline: headline_of_totals(subject, totals)?,
        totals: steps,
        accounts: compared.and_then(|compared| accounts(subject.contents, compared)),
        ..Figure::default()
    };
    Some(Diagram::new("range.html", &figure))
}

fn headline_of_totals(subject: Subject<'_>, totals: &Totals) -> Option<String> {
    let Totals { expected, first_wrong: (read, observed), .. } = *totals;
    let call = caller(subject.contents.operation(read)?);

    Some(match (&subject.finding.facts, totals.last) {
        (Facts::Bank(BankFacts::TornTransfer { transfer, .. }), _) => {
            let [amount, from, to] = parts(subject.contents.operation(transfer.index()?)?);
            if observed < expected {
                format!(
                    "{call} saw half of a transfer: {amount} debited from {from}, but not credited to {to}"
                )
            } else {
                format!(
                    "{call} saw half of a transfer: {amount} credited to {to}, but not debited from {from}"
                )
            }
        }
        (_, Some((_, total))) => {
            let how = if total < expected { "lost" } else { "created" };
            let gap = total.0.abs_diff(expected.0);
            format!("Transfers {how} {gap} for good: the accounts end with {total} in all, not {expected}")
        }
        (_, None) => format!("{call} returned balances that add up to {observed}, not {expected}"),
    })
}

fn accounts(contents: &Contents<'_>, compared: &details::Accounts) -> Option<Accounts> {
    Some(Accounts {
        read: Quote::at(contents, compared.read)?,
        has_ranges: compared.has_ranges,
        rows: compared.listed.iter().map(|account| row(contents, account)).collect(),
        folded: compared.omitted,
        folded_wrong: compared.omitted_wrong,
    })
}

fn row(contents: &Contents<'_>, account: &Account) -> Row {
    let balance = account.observed.0;
    let wrong = match account.range.map(|range| range.gap(balance)) {
        _ if balance < 0 => "below zero".to_owned(),
        None | Some(0) => String::new(),
        Some(gap) => gap_words(gap),
    };

    Row {
        account: text(&account.name),
        before: account.earlier.map(|earlier| earlier.to_string()).unwrap_or_default(),
        transfers: account.legs.iter().map(|leg| transfer_leg(contents, leg)).collect(),
        more: account.omitted,
        range: account.range.map_or_else(|| "0 or more".to_owned(), |range| range.to_string()),
        balance: balance.to_string(),
        wrong,
        scale: account.range.map(|range| scale(range, balance)),
    }
}

fn transfer_leg(contents: &Contents<'_>, leg: &Leg) -> TransferLeg {
    let is_acknowledged = contents.operation(leg.op).is_some_and(|op| op.outcome() == Outcome::Ok);
    let state = match leg.is_included {
        Some(false) if leg.is_due => "acknowledged, but not included",
        None if leg.is_due => "acknowledged",
        Some(true) => "included",
        Some(false) => "not included",
        None if is_acknowledged => "concurrent",
        None => "indeterminate",
    };

    let direction = if leg.amount.0 < 0 { "to" } else { "from" };
    TransferLeg {
        index: leg.op,
        what: format!("{:+} {direction} {}", leg.amount.0, text(&leg.other_account)),
        state,
        is_torn: leg.is_torn,
    }
}

fn scale(range: Range, balance: i128) -> [f64; 3] {
    let low = range.low.min(balance);
    let high = range.high.max(balance);
    [range.low, range.high, balance]
        .map(|value| rounded(8.0 + (value - low) as f64 / (high - low).max(1) as f64 * 84.0))
}
