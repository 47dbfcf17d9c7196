//! Measures how far a counter's reads lag, so that lag can be told from lost increments.
//!
//! If reads are always a few increments behind, the difference never shrinks, and the scan calls it a loss. With equal
//! amounts at a steady rate, one lost increment gives the same responses. So if every read has an earlier sum, all causes get
//! the [`Absence`] of the oldest of the latest increments that make up what the last reads lack.

use super::super::Cause;
use super::{EarlierSum, earlier_sums, sum};
use crate::anomaly::STALE_READ;
use crate::finding::absence::{Absence, Course};
use crate::finding::cause::Persistence;
use crate::history::{Operation, Outcome};

/// This many of the first and of the last wrong reads are searched for lag.
const PROBED_READS: usize = 64;

/// Gives the causes in the operations of one counter their records.
pub(crate) fn with_absences<'h>(operations: &[Operation<'_>], mut causes: Vec<Cause<'h>>) -> Vec<Cause<'h>> {
    let Some(reads) = (!causes.is_empty()).then(|| earlier_sums(operations)).flatten() else { return causes };

    let last_right = reads.iter().rposition(|read| read.difference == 0).unwrap_or(0);
    let stale = reads[..last_right].iter().rev().filter(|read| read.difference != 0);
    let recovered = longest_lag(stale.take(PROBED_READS), operations);
    let lasting = lasting_absence(&reads, operations);

    for cause in &mut causes {
        cause.absence = if cause.name == STALE_READ { recovered } else { lasting };
    }
    causes
}

/// What the closing reads lack, if all of them lack something.
fn lasting_absence(reads: &[EarlierSum], operations: &[Operation<'_>]) -> Option<Absence> {
    let closing = reads.iter().rev().take(Persistence::RESPONSES);
    let missed_by_each: Option<Vec<_>> =
        closing.map(|read| Some((read, oldest_missed_increment(read, operations)?))).collect();
    let (newest, missed) = missed_by_each?.into_iter().max_by_key(|(_, missed)| missed.call)?;

    let (earlier, later) =
        reads.split_at(reads.partition_point(|read| Some(operations[read.place].call) < missed.ret));
    let shows_more = |read: &EarlierSum| (read.sum - newest.sum).signum() == newest.difference.signum();
    let last_seen = later.iter().rposition(shows_more);
    let misses = later[last_seen.map_or(0, |seen| seen + 1)..].iter().map(|read| &operations[read.place]);

    let absence = Absence::lasting(Course::lasting(true, last_seen.is_some()), &missed, misses)?;
    // The closing reads have everything that the earlier ones lacked, so those count as recovered.
    let steady_ns = steady_lag_ns(earlier, operations);

    let has_recovered =
        |read: &&EarlierSum| read.place < newest.place && read.difference.abs() > newest.difference.abs();
    let recovered = longest_lag(later.iter().rev().filter(has_recovered).take(PROBED_READS), operations);
    Some(Absence { lag_ns: steady_ns.max(recovered.and_then(|longest| longest.lag_ns)), ..absence })
}

/// The increment from which the latest ones before a read make up what it lacks.
fn oldest_missed_increment<'h>(earlier: &EarlierSum, operations: &[Operation<'h>]) -> Option<Operation<'h>> {
    let EarlierSum { place, difference, .. } = *earlier;
    if difference == 0 {
        return None;
    }

    let is_due = |add: &&Operation<'_>| {
        add.f() == "add" && add.outcome() == Outcome::Ok && add.ret < Some(operations[place].call)
    };
    let mut total = 0;
    for add in operations[..place].iter().rev().filter(is_due) {
        total += sum(add.argument())?;
        if total * difference.signum() >= difference.abs() {
            return Some(*add);
        }
    }
    None
}

/// The lag that both the first and the last of the wrong reads show. Each loss would widen the difference.
fn steady_lag_ns(reads: &[EarlierSum], operations: &[Operation<'_>]) -> Option<u64> {
    let behind = &reads[reads.iter().position(|read| read.difference != 0)?..];

    let probed = PROBED_READS.min(behind.len().div_ceil(4));
    let early = longest_lag(behind.iter().take(probed), operations)?;
    let late = longest_lag(behind.iter().rev().take(probed), operations)?;
    early.lag_ns.min(late.lag_ns)
}

/// The record of the read that is furthest behind.
fn longest_lag<'r>(
    reads: impl Iterator<Item = &'r EarlierSum>,
    operations: &[Operation<'_>],
) -> Option<Absence> {
    let absence = |read: &EarlierSum| {
        Some(Absence::temporary(&oldest_missed_increment(read, operations)?, &operations[read.place]))
    };
    reads.filter_map(absence).max_by_key(|absence| absence.lag_ns)
}
