//! Tells a counter that lags until its history ends from one that lost increments.
//!
//! If reads are always a few increments behind, the difference never shrinks, and the checks call it a loss. They list no
//! stale read, so the lag is measured here: a read lags since the oldest of the latest increments that make up its difference.
//!
//! The rule: lag explains a counter if every read has an earlier sum, and the lag does not grow. It may begin at any time.
//! With equal amounts at a steady rate, one lost increment gives the same responses, so only a settled read can prove it.

use super::Examine;
use crate::convergence::final_reads::QuietPeriods;
use crate::finding::Op;
use crate::finding::facts::object::ObjectFacts;
use crate::history::{Event, History, Operation, Outcome};
use crate::provenance::causes::counter::{EarlierSum, earlier_sums, sum};
use crate::verdict::Validity;

/// This many of the first and of the last wrong reads are searched for lag.
const PROBED_READS: usize = 64;

/// How lag explains every response of the counter that `cited` read, if it does.
pub(super) fn explain_by_lag<'h>(
    history: &History<'h>,
    quiet: &QuietPeriods<'h>,
    cited: &Operation<'h>,
    examine: Examine<'_>,
) -> Option<ObjectFacts> {
    let all = history.operations().iter().copied();
    let operations: Vec<_> = all.filter(|operation| operation.key() == cited.key()).collect();
    let reads = earlier_sums(&operations)?;

    let last = reads.last()?;
    let last_read = operations[last.place];
    let missed = oldest_missed_increment(&last_read, last.difference, &operations)?;
    let since_ns = missed.end_ns()?;
    let needed_ns = quiet.lag_that_explains(&last_read, since_ns)?;

    // The last read has everything that these lacked, so they count as recovered.
    let earlier = &reads[..reads.partition_point(|read| Some(operations[read.place].call) < missed.ret)];
    let lag_ns = steady_lag_ns(earlier, &operations)?;
    if lag_ns < needed_ns || !are_increments_valid(history, &operations, examine) {
        return None;
    }

    let delay_ns = last_read.start_ns().saturating_sub(since_ns);
    Some(ObjectFacts::MissedWithinLag {
        missed: Op::from(&missed),
        read: Op::from(&last_read),
        delay_ns,
        lag_ns,
    })
}

/// The increment from which the latest ones before a read make up the `difference` between its bound and its sum.
pub(super) fn oldest_missed_increment<'h>(
    read: &Operation<'h>,
    difference: i128,
    operations: &[Operation<'h>],
) -> Option<Operation<'h>> {
    if difference == 0 {
        return None;
    }

    let earlier = &operations[..operations.partition_point(|other| other.call < read.call)];
    let mut total = 0;
    for add in earlier.iter().rev().filter(|other| other.f() == "add" && other.key() == read.key()) {
        if add.outcome() != Outcome::Ok || add.ret > Some(read.call) {
            continue;
        }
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
    let early_ns = behind.iter().take(probed).filter_map(|read| lag_ns(read, operations)).max();
    let late_ns = behind.iter().rev().take(probed).filter_map(|read| lag_ns(read, operations)).max();
    early_ns.min(late_ns)
}

fn lag_ns(earlier: &EarlierSum, operations: &[Operation<'_>]) -> Option<u64> {
    let read = &operations[earlier.place];
    let missed = oldest_missed_increment(read, earlier.difference, operations)?;
    Some(read.start_ns().saturating_sub(missed.end_ns()?))
}

/// False if an increment returned a sum that shows it acted on an older state.
fn are_increments_valid(history: &History<'_>, operations: &[Operation<'_>], examine: Examine<'_>) -> bool {
    let increments = operations.iter().filter(|operation| operation.f() == "add");
    if increments.clone().all(|add| add.observed().is_none()) {
        return true;
    }

    let mut positions: Vec<usize> =
        increments.flat_map(|add| std::iter::once(add.call).chain(add.ret)).collect();
    positions.sort_unstable();
    let events: Vec<Event> = positions.into_iter().map(|at| history.events()[at].clone()).collect();
    let Ok(mut part) = History::new(&events) else { return false };
    part.initial_process = history.initial_process;
    examine(&part).valid != Validity::Invalid
}
