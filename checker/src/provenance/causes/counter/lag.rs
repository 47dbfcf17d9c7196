//! Measures how far a counter's reads lag, so that lag can be distinguished from lost increments.
//!
//! The *scan* is the pass in the parent module that groups wrong sums by *cause*. An `Absence` records a write that reads miss,
//! and for how long; a later step decides from it between a stale read and a loss.
//!
//! If reads are always a few increments behind, the difference never shrinks, and the scan calls it a loss. With equal
//! amounts at a steady rate, one lost increment gives the same responses. So if every read has a sum that the counter once
//! had, the missed increments are assumed to be the latest ones, and the [`Absence`] is that of the oldest among them.
//!
//! Example: +1, +2 and +3 are acknowledged, and the last reads return 1. They lack 5, so the record is that of the +2.

use super::super::{Cause, strong_result};
use super::{EarlierSum, earlier_sums, sum};
use crate::anomaly::STALE_READ;
use crate::finding::absence::{Absence, Course};
use crate::finding::cause::Persistence;
use crate::history::{Operation, Outcome};

/// This many of the first and of the last wrong reads are searched for lag.
const PROBED_READS: usize = 64;

/// Sets the [`Absence`] of each of one counter's `causes`: for a stale read, the longest lag that reads showed; for any other
/// cause, how long the last reads miss an increment. Returns the causes unchanged if some response has a sum that lag cannot
/// explain.
pub(crate) fn with_absences<'h>(operations: &[Operation<'_>], mut causes: Vec<Cause<'h>>) -> Vec<Cause<'h>> {
    let Some(reads) = (!causes.is_empty()).then(|| earlier_sums(operations)).flatten() else { return causes };

    let last_right = reads.iter().rposition(|read| read.difference == 0).unwrap_or(0);
    let stale = reads[..last_right].iter().rev().filter(|read| read.difference != 0);
    let recovered = longest_lag(stale.take(PROBED_READS), operations);
    let lasting = lasting_absence(&reads, operations);
    let of_losses = lasting.or_else(|| absence_of_last_increment(operations));

    let are_all_stale = causes.iter().all(|cause| cause.name == STALE_READ);
    let last_read = reads.last().filter(|_| reads.len() >= Persistence::RESPONSES).map(|read| read.position);
    for cause in &mut causes {
        cause.absence = if cause.name != STALE_READ {
            of_losses
        } else if are_all_stale && last_read.is_some_and(|read| cause.responses.contains(&read)) {
            // The sums rise, but the last reads have not caught up.
            Absence::merged(recovered, lasting).or(lasting)
        } else {
            recovered
        };
    }
    causes
}

/// The `Absence` of the last increment acknowledged before the last strong read, taking every strong read after it to miss it.
/// This is a lower bound on the lag of the last reads, if they lag: indeterminate or overlapping increments can hide how much
/// more they miss. `None` if there is no such read or increment.
pub(crate) fn absence_of_last_increment(operations: &[Operation<'_>]) -> Option<Absence> {
    let reads = || operations.iter().filter(|operation| strong_result(operation, "read").is_some());
    let last_read = reads().next_back()?;
    let missed = operations.iter().rfind(|operation| is_due_before(operation, last_read))?;
    Absence::lasting(Course::Unseen, missed, reads().filter(|read| Some(read.call) > missed.ret))
}

/// Whether an operation is an increment that was acknowledged before a read began.
fn is_due_before(operation: &Operation<'_>, read: &Operation<'_>) -> bool {
    operation.f() == "add" && operation.outcome() == Outcome::Ok && operation.ret < Some(read.call)
}

/// The `Absence` of the oldest increment that all of the last few `reads` miss, with the longest lag that other reads showed.
/// `None` unless each of the last reads misses one. `reads` are the counter's strong reads in order of invocation.
fn lasting_absence(reads: &[EarlierSum], operations: &[Operation<'_>]) -> Option<Absence> {
    let closing = reads.iter().rev().take(Persistence::RESPONSES);
    let missed_by_each: Option<Vec<_>> =
        closing.map(|read| Some((read, oldest_missed_increment(read, operations)?))).collect();
    let (newest, missed) = missed_by_each?.into_iter().max_by_key(|(_, missed)| missed.call)?;

    let (earlier, later) =
        reads.split_at(reads.partition_point(|read| Some(operations[read.position].call) < missed.ret));
    let shows_more = |read: &EarlierSum| (read.sum - newest.sum).signum() == newest.difference.signum();
    let last_seen = later.iter().rposition(shows_more);
    let misses = later[last_seen.map_or(0, |seen| seen + 1)..].iter().map(|read| &operations[read.position]);

    let precedes_miss =
        |read: &EarlierSum| operations[read.position].ret < Some(operations[newest.position].call);
    let was_seen = later.iter().any(|read| shows_more(read) && precedes_miss(read));
    let absence = Absence::lasting(Course::lasting(true, was_seen), &missed, misses)?;

    // Sums keep rising after a lost increment too, so a later, greater sum is no proof of lag. It counts only if the
    // sum went back, or if the difference shrank.
    let candidates = if last_seen.is_some() { reads } else { later };
    let has_lagged =
        |read: &&EarlierSum| last_seen.is_some() || read.difference.abs() > newest.difference.abs();
    let recovered = longest_lag(exceeded_reads(candidates).filter(has_lagged).take(PROBED_READS), operations);
    let lag_ns = steady_lag_ns(earlier, operations).max(recovered.and_then(|longest| longest.lag_ns));
    Some(Absence { lag_ns, ..absence })
}

/// The wrong reads for which a later read's sum has moved in the direction of what they lack, the last one first.
fn exceeded_reads(reads: &[EarlierSum]) -> impl Iterator<Item = &EarlierSum> {
    let (mut least, mut greatest) = (i128::MAX, i128::MIN);
    reads.iter().rev().filter(move |read| {
        let is_exceeded =
            (read.difference > 0 && greatest > read.sum) || (read.difference < 0 && least < read.sum);
        (least, greatest) = (least.min(read.sum), greatest.max(read.sum));
        is_exceeded
    })
}

/// Walks back through the increments acknowledged before a read until they add up to what the read lacks, and returns
/// the last one visited. `None` if the read lacks nothing, or more than all of them.
fn oldest_missed_increment<'h>(earlier: &EarlierSum, operations: &[Operation<'h>]) -> Option<Operation<'h>> {
    let EarlierSum { position, difference, .. } = *earlier;
    if difference == 0 {
        return None;
    }

    let mut total = 0;
    for add in operations[..position].iter().rev().filter(|add| is_due_before(add, &operations[position])) {
        total += sum(add.argument())?;
        if total * difference.signum() >= difference.abs() {
            return Some(*add);
        }
    }
    None
}

/// The lag in nanoseconds that both the earliest and the latest wrong reads show: the smaller of the two groups' longest lags.
/// Lost increments accumulate, so they would inflate only the later one. `None` if either group shows no lag.
fn steady_lag_ns(reads: &[EarlierSum], operations: &[Operation<'_>]) -> Option<u64> {
    let behind = &reads[reads.iter().position(|read| read.difference != 0)?..];

    let probed = PROBED_READS.min(behind.len().div_ceil(4));
    let early = longest_lag(behind.iter().take(probed), operations)?;
    let late = longest_lag(behind.iter().rev().take(probed), operations)?;
    early.lag_ns.min(late.lag_ns)
}

/// The `Absence` with the longest lag among these reads, each measured from the oldest increment that the read misses.
fn longest_lag<'r>(
    reads: impl Iterator<Item = &'r EarlierSum>,
    operations: &[Operation<'_>],
) -> Option<Absence> {
    let absence = |read: &EarlierSum| {
        Some(Absence::temporary(&oldest_missed_increment(read, operations)?, &operations[read.position]))
    };
    reads.filter_map(absence).max_by_key(|absence| absence.lag_ns)
}
