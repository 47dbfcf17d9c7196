//! Looks for one assumption that explains the whole history, where the sweep needed more.
//!
//! The sweep trusts each read that fits. A lagging read that fits by chance misleads it, and it then blames transfers for
//! the reads that follow. So these are tried in turn: that reads lag, that one transfer is faulty, and both.
//!
//! This is part of the `transfers` check. The *sweep* searches for an order of the transfers and reads, and assumes an
//! explanation for each read that fits none. Such a read with its explanation is a *fault*. A *faulty transfer* was lost,
//! applied twice, or applied although it failed. A *problem* holds the transfers (*moves*) and reads to order.

use super::lag::{LaggingRead, Reach, is_beyond_lag, lagging_reads};
use super::problem::Problem;
use super::search::{Limits, Order, search};
use super::state::State;
use super::suspects::{ASSUMPTIONS, Suspect, evidence};
use super::sweep::{CONFIRMING, End, Fault, STALLED, Swept};
use super::symptom::Symptom;
use crate::collections::index_sort::IndexSort;
use crate::finding::cause::{Cause, Persistence, causes};
use crate::invariants::bank::Transfer;
use crate::verdict::Budget;

/// How many transfers are tried for each assumption.
const TRIED: usize = 16;

/// If the sweep blamed several transfers, a position soon after the first by which lag has failed to explain the reads. Only a
/// transfer that began before it can then be the one fault, which spares a search of the whole history for each of the others.
pub(super) fn limit_of_lag(problem: &Problem<'_>, swept: &Swept<'_>, budget: &mut Budget) -> Option<usize> {
    let mut lasting = swept.faults.iter().filter(|fault| is_permanent(fault));
    let (first, _) = lasting.next().zip(lasting.next())?;
    let until = problem.reads.get(first.read + CONFIRMING)?.ret;
    is_beyond_lag(problem, until, budget).then_some(until)
}

/// Looks for a simpler explanation than `swept`: lagging reads, one faulty transfer, or both. Returns the result that
/// replaces `swept`, or `None` to keep it. `attempts` has all transfers, failed ones too. `limit` is the [`limit_of_lag`].
pub(super) fn recheck<'h>(
    problem: &Problem<'h>,
    attempts: &[Transfer<'h>],
    swept: &Swept<'h>,
    limit: Option<usize>,
    budget: &mut Budget,
) -> Option<Swept<'h>> {
    let doubtful = doubtful_read(swept)?;
    let suspects = || {
        let mut suspects = candidates(problem, attempts, doubtful).unwrap_or_default();
        suspects.retain(|suspect| limit.is_none_or(|limit| suspect.effect.operation.call < limit));
        suspects
    };
    let lagging = if limit.is_none() { with_lag(problem, swept.refuted, budget) } else { None };
    let faults = match lagging {
        Some(lagging) if !swept.faults.iter().any(is_permanent) => lagging,
        // Few accounts go through the same balances again and again, so enough lag explains nearly anything.
        Some(lagging) => with_faulty_transfer(problem, &suspects(), budget)
            .filter(|faults| is_much_simpler(faults, &lagging))
            .unwrap_or(lagging),
        None if swept.faults.len() == 1 && matches!(swept.end, End::Explained { .. }) => return None,
        None => with_faulty_transfer(problem, &suspects(), budget)?,
    };
    Some(Swept { faults, end: End::Explained { late: 0, unseen: 0 }, refuted: swept.refuted, absence: None })
}

fn is_permanent(fault: &Fault<'_>) -> bool {
    matches!(fault.symptom, Symptom::Lasting { until: None, .. })
}

/// Whether `one` has clearly fewer faults than `other`: by at least `CONFIRMING`, and by at least half of its own number. A small
/// difference may only come from choosing another order of the same transfers.
fn is_much_simpler(one: &[Fault<'_>], other: &[Fault<'_>]) -> bool {
    one.len() + CONFIRMING.max(one.len() / 2) <= other.len()
}

/// The index, in the problem, of the read near which to look for a faulty transfer: where the sweep ended early, or else where it
/// last assumed more than lag, preferring a permanent fault. `None` if no explanation can be simpler than the sweep's.
fn doubtful_read(swept: &Swept<'_>) -> Option<usize> {
    let others = swept.faults.iter().filter(|fault| fault.symptom.cause() != Cause::Lag);

    match (swept.end, swept.faults.as_slice()) {
        (End::Unexplained { read, .. } | End::Stopped(read), _) => Some(read),
        (_, [only]) if is_permanent(only) && only.read >= CONFIRMING => None,
        _ => others.max_by_key(|fault| is_permanent(fault)).map(|fault| fault.read),
    }
}

/// Tries to explain all reads by lag alone, with one of the last few reads up to date. Returns a fault for each lagging read, or
/// `None` if no such order is found. `refuted` is the index of a read that provably has no order without lag; the fault nearest
/// to it counts as proven.
fn with_lag<'h>(
    problem: &Problem<'h>,
    refuted: Option<usize>,
    budget: &mut Budget,
) -> Option<Vec<Fault<'h>>> {
    // Any of the last few reads may be the one that is up to date, since too few reads follow it to prove a loss.
    let mut last_reads = (0..problem.reads.len()).rev().take(Persistence::RESPONSES);
    last_reads.find_map(|current| {
        Some(faults_of(problem, &lagging_reads(problem, current, budget)?, current, refuted))
    })
}

/// Converts each lagging read to an old-state fault. Those before `current`, the index of the up-to-date read, count as
/// temporary. `refuted` is the index of a read that provably has no order without lag. The lagging read that completes closest to
/// it counts as proven.
fn faults_of<'h>(
    problem: &Problem<'h>,
    lagging: &[LaggingRead],
    current: usize,
    refuted: Option<usize>,
) -> Vec<Fault<'h>> {
    let ret = |read: usize| problem.reads[read].ret;
    let proven = refuted.and_then(|refuted| {
        lagging.iter().map(|one| one.read).min_by_key(|&read| ret(read).abs_diff(ret(refuted)))
    });

    let mut faults = Vec::new();
    for series in lagging.chunk_by(|one, next| next.read - one.read <= CONFIRMING) {
        for &LaggingRead { read, missed } in series {
            let persistence = if read < current { Persistence::Temporary } else { Persistence::Unknown };
            faults.push(Fault::new(
                read,
                Symptom::old_state(missed, series[0].read, persistence),
                Some(read) == proven,
            ));
        }
    }
    faults
}

/// A suspected faulty transfer under which the history has an order, and the reads that must lag for that.
struct Fit<'h> {
    suspect: Suspect<'h>,
    lagging: Vec<Fault<'h>>,
}

/// Tries to explain all reads by one of the `candidates` for a faulty transfer: first without lag, and then with it.
/// Returns the faults of the lagging reads, followed by one permanent fault that lists the transfers which need the least lag.
/// `None` if no transfer fits.
fn with_faulty_transfer<'h>(
    problem: &Problem<'h>,
    candidates: &[Suspect<'h>],
    budget: &mut Budget,
) -> Option<Vec<Fault<'h>>> {
    let mut fits = fitting(problem, candidates, false, budget);
    if fits.is_empty() {
        fits = fitting(problem, candidates, true, budget);
    }

    // A wrong suspect fits too if all reads between it and the right one can be called stale.
    let fewest = fits.iter().map(|fit| fit.lagging.len()).min()?;
    fits.retain(|fit| fit.lagging.len() == fewest);
    let mut suspects: Vec<_> = fits.iter().map(|fit| fit.suspect.clone()).collect();
    let cause = causes(evidence(&suspects, Persistence::Permanent)).main;
    let main = suspects.iter().position(|suspect| suspect.assumption == cause)?;
    suspects.swap(0, main);

    let mut faults = fits.swap_remove(main).lagging;
    let (read, is_proven) = first_wrong_read(problem, &faults, budget)?;
    faults.push(Fault::new(read, Symptom::Lasting { suspects, until: None }, is_proven));
    Some(faults)
}

/// The suspected faulty transfers to try: up to `TRIED` for each way of being faulty, nearest to the read at index `read` first.
/// Each must be able to explain the balances of the last read, and be followed by enough reads to count as permanent. `None` if
/// the history has too few reads.
fn candidates<'h>(problem: &Problem<'h>, attempts: &[Transfer<'h>], read: usize) -> Option<Vec<Suspect<'h>>> {
    let confirming = problem.reads.iter().nth_back(Persistence::RESPONSES - 1)?.operation.call;
    let reach = Reach::new(problem, problem.reads.len() - 1);
    let mut nearest: Vec<_> =
        attempts.iter().filter(|transfer| transfer.ended().is_some_and(|end| end < confirming)).collect();
    nearest
        .index_sort_by_key(|transfer| transfer.operation.call.abs_diff(problem.reads[read].operation.call));

    let mut candidates = Vec::new();
    for assumption in ASSUMPTIONS {
        let suspects = nearest.iter().filter_map(|transfer| Suspect::new(assumption, transfer, false));
        let possible = suspects
            .filter(|suspect| problem.sides(&suspect.effect).is_some_and(|sides| reach.allows(Some(sides))));
        candidates.extend(possible.take(TRIED));
    }
    Some(candidates)
}

/// The suspected faulty transfers among `candidates` under which every read has an order, each with the reads that must lag for
/// that. Only with `may_lag` may any lag, and never the last. Stops trying when `budget` runs out.
fn fitting<'h>(
    problem: &Problem<'h>,
    candidates: &[Suspect<'h>],
    may_lag: bool,
    budget: &mut Budget,
) -> Vec<Fit<'h>> {
    let last = problem.reads.len() - 1;
    let mut fits = Vec::new();

    for suspect in candidates {
        if budget.steps == 0 {
            break;
        }
        let assumed = problem.with_fault(&suspect.effect);
        let lagging = match first_wrong_read(&assumed, &[], budget) {
            None => Some(Vec::new()),
            Some((read, is_proven)) if may_lag => lagging_reads(&assumed, last, budget)
                .map(|lagging| faults_of(&assumed, &lagging, last, is_proven.then_some(read))),
            Some(_) => None,
        };
        fits.extend(lagging.map(|lagging| Fit { suspect: suspect.clone(), lagging }));
    }
    fits
}

/// Searches for an order without the `lagging` reads, which must be sorted. Returns `None` if one exists. Otherwise returns the
/// index in `problem.reads` of the read at which the search is stuck, and whether it tried every order, which proves that read
/// wrong.
fn first_wrong_read(
    problem: &Problem<'_>,
    lagging: &[Fault<'_>],
    budget: &mut Budget,
) -> Option<(usize, bool)> {
    let mut kept: Vec<usize> = (0..problem.reads.len()).collect();
    kept.retain(|read| lagging.binary_search_by_key(read, |fault| fault.read).is_err());
    let mut rest = problem.clone();
    rest.reads = kept.iter().map(|&read| problem.reads[read].clone()).collect();

    let limits = Limits { until: usize::MAX, stalled: STALLED.0 };
    match search(&rest, vec![State::start(&rest)], limits, budget).0 {
        Order::Found { .. } => None,
        Order::Impossible(read) => Some((kept[read], true)),
        Order::GaveUp(read) => Some((kept[read], false)),
    }
}
