//! Takes wrong totals as given, since the check `bank` reports them, so that the `transfers` check can search the rest for an
//! order.
//!
//! A *wrong total* is a read of all accounts whose sum differs from the initial one. A *half transfer* changed only one of
//! its two accounts. A balance's *bounds* are the least and the most that the acknowledged and the possible transfers allow.
//! `attempts` has all transfers, failed ones too.

use std::collections::{BTreeMap, BTreeSet};

use super::bounds::{Bounds, OutOfBounds};
use super::causes::{is_same_read, named, reading};
use crate::finding::Finding;
use crate::finding::cause::{Evidence, MissedWrite, Persistence, Repetition};
use crate::finding::facts::bank::BankFacts;
use crate::history::Operation;
use crate::invariants::bank::{Balances, PersistentError, Transfer, WrongTotals};
use crate::verdict::collector::Findings;

/// Adjusts `transfers` and `reads` so that wrong totals do not block the search. If a half-applied transfer explains a
/// persistent wrong total, it is added to `transfers`. The other reads that a wrong total accounts for are removed.
///
/// `wrong` holds the balances outside their bounds. Those that a wrong total accounts for are reported once, under the
/// name and cause that `bank` uses, because `bank` counts the reads.
pub(super) fn exclude<'h>(
    totals: &WrongTotals,
    wrong: &[OutOfBounds<'_>],
    initial: &Balances,
    attempts: &[Transfer<'h>],
    transfers: &mut Vec<Transfer<'h>>,
    reads: &mut Vec<&Operation<'_>>,
    findings: &mut Findings,
) {
    let mut reported = BTreeSet::new();
    for balances in wrong.chunk_by(is_same_read) {
        let blame = totals.blame(&balances[0].read);
        let Some((name, cause)) = blame.filter(|&blame| reported.insert(blame)) else { continue };
        let facts = BankFacts::UnexplainedBalances { earlier: None, reading: reading(balances) };
        findings.add(Finding::new(name, None, vec![balances[0].read.index], facts).caused_by(cause));
    }
    let Some(lasting) = totals.lasting else { return reads.retain(|read| totals.blame(read).is_none()) };
    let later = &wrong[wrong.partition_point(|wrong| wrong.read.ret <= lasting.since)..];
    // Without a balance outside its bounds, nothing shows which account the half-applied transfer changed.
    if let Some(all) = with_half(lasting, initial, attempts, transfers, reads).filter(|_| !later.is_empty()) {
        *transfers = all;
        reads.retain(|read| read.ret > lasting.since || totals.blame(read).is_none());
    } else {
        report_unsearched(lasting, later, findings);
        reads.retain(|read| totals.blame(read).is_none());
    }
}

/// Returns `transfers` plus an assumed half transfer that explains the persistent wrong total `lasting`. A candidate was in
/// progress when the total went wrong, and has the amount by which the total is off. The one that leaves the fewest balances
/// outside their bounds is chosen. `None` if there is no candidate, or if the total is not always off by the same amount.
fn with_half<'h>(
    lasting: PersistentError,
    initial: &Balances,
    attempts: &[Transfer<'h>],
    transfers: &[Transfer<'h>],
    reads: &[&Operation<'_>],
) -> Option<Vec<Transfer<'h>>> {
    let gap = lasting.gap?;
    let fits = |transfer: &&Transfer<'h>| {
        let is_open = transfer.ended().is_none_or(|end| Some(end) > lasting.since);
        transfer.amount.abs() == gap.abs() && is_open && Some(transfer.operation.call) < lasting.until
    };
    let mut halves = BTreeMap::new();
    for transfer in attempts.iter().filter(fits) {
        for account in [&transfer.from, &transfer.to] {
            halves.entry(account).or_insert(transfer);
        }
    }
    let assume = |(account, transfer): (&String, &Transfer<'h>)| {
        let half = Transfer {
            to: account.clone(),
            amount: gap,
            is_assumed: true,
            is_half: true,
            ..transfer.clone()
        };
        let mut all = transfers.to_vec();
        all.insert(all.partition_point(|other| other.operation.call <= half.operation.call), half);
        all
    };
    halves
        .into_iter()
        .map(assume)
        .min_by_key(|all| Bounds::check(initial, all, reads, |_, _| true).wrong.len())
}

/// Marks the check undecided, because no half transfer explains the persistent wrong total `lasting` and so the later reads were
/// not searched. `wrong` holds their balances that are outside their bounds. These become one finding if they persist and belong
/// to at least `Persistence::RESPONSES` reads.
fn report_unsearched(lasting: PersistentError, wrong: &[OutOfBounds<'_>], findings: &mut Findings) {
    findings.undecided(
        "no one transfer explains the totals, so the balances were checked only against bounds".to_owned(),
    );
    let by_read: Vec<_> = wrong.chunk_by(is_same_read).collect();
    let Some(first) = by_read.first() else { return };
    let lasts = lasting.remains || wrong.iter().any(|wrong| wrong.lasts);
    if !lasts || by_read.len() < Persistence::RESPONSES {
        return;
    }

    // A missing side of one transfer looks like a repeated side of another.
    let evidence = Evidence {
        is_old_state: false,
        persistence: Persistence::Permanent,
        missed: Some(MissedWrite::Update),
        failed_write_fits: false,
        repetition: Some(Repetition::Possible),
    };
    let read = first[0].read.index;
    let finding = named(evidence, reading(first), None, None);
    findings.add(Finding { count: by_read.len() as u64, ..finding.caused_by(read) });
}
