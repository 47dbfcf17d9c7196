//! Decides whether a write that reads miss is lost or only late, in every data model.
//!
//! A *heal* is the end of a nemesis fault. A write's *course* is what the responses show about it, and its *fate* is the
//! conclusion.
//!
//! Reads that miss a write until the history ends may come from a replica that lags. A check records what its responses
//! show as an [`Absence`], and [`fate`] decides. The first row that fits applies.
//!
//! | the write | the last read that misses it | fate |
//! |---|---|---|
//! | shows again | | stale |
//! | is missing from a state that never existed, or that a write acted on | | lost |
//! | | is settled: marked as final, or 5 s after the write and the last heal | lost |
//! | | is not marked, and began during a fault or within 5 s of its heal | either, named `stale-read` |
//! | | is within three times the lag of other reads | either, named `stale-read` |
//! | was read before | is not within half a second of the write or a heal, or no read lags | lost |
//! | | | either, named after the loss |
//!
//! A finding that may be either lists the other name in `also_fits`, and `--allow stale-read` gives `unknown`.

use std::time::Duration;

use crate::history::{Operation, Outcome};

/// A write that is still missing after this many times the longest known lag is not explained by that lag.
const LAG_MARGIN: u64 = 3;

/// For this long after a write or a heal, a replica may lack the write, provided that any read lagged, however briefly.
const ORDINARY_LAG: Duration = Duration::from_millis(500);

/// How many of the last reads that miss a write are searched for one that is marked as final.
const LAST_READS: usize = 64;

/// What a check knows about a write that reads miss. Operations are given by their indexes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Absence {
    pub(crate) course: Course,
    /// The write, or a read that showed it. If reads miss several writes, the earliest.
    pub(crate) missed: u64,
    /// When `missed` was acknowledged, or when it was invoked if it was not acknowledged.
    pub(crate) since_ns: u64,
    /// The last read that misses the write.
    pub(crate) last_read: u64,
    /// The last read that misses the write and is marked as final.
    pub(crate) last_marked_read: Option<u64>,
    /// The longest time for which reads missed a write that they showed later, if the check measured one.
    pub(crate) lag_ns: Option<u64>,
}

/// What the responses show about a missed write, from the weakest evidence of a loss to the strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Course {
    /// A later read shows it.
    Recovered,
    /// No read has shown it.
    Unseen,
    /// A read showed it before the others missed it.
    Seen,
    /// The state that lacks the write never existed before, for example because a later write was applied on top of it.
    /// A lagging replica cannot return such a state.
    Bypassed,
}

/// How long after a write the last read missed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Delay {
    /// Whether every replica had time to apply the write.
    pub(crate) is_settled: bool,
    /// Whether a fault may have kept the write from the node that was read.
    pub(crate) may_be_cut_off: bool,
    pub(crate) since_write_ns: u64,
    /// The time since the write or the last heal, whichever is shorter.
    pub(crate) quiet_ns: u64,
}

/// What became of a missed write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    /// The reads only lagged.
    Stale,
    Lost,
    /// The write is lost, or a fault kept it from the node that was read.
    CutOff,
    /// The history cannot tell whether the write is lost or late. `is_within_lag` is true if other reads lagged about
    /// as long.
    Either {
        is_within_lag: bool,
    },
}

/// Decides by the header's table whether a missed write is late, lost, or possibly either.
/// `lag_ns` is the longest known lag, and None if no read is known or allowed to lag.
pub(crate) fn fate(course: Course, delay: Delay, lag_ns: Option<u64>) -> Fate {
    let is_within_lag = lag_ns.is_some_and(|lag_ns| delay.since_write_ns < lag_ns.saturating_mul(LAG_MARGIN));
    let replicas_may_differ = lag_ns.is_some() && Duration::from_nanos(delay.quiet_ns) < ORDINARY_LAG;

    match course {
        Course::Recovered => Fate::Stale,
        Course::Bypassed => Fate::Lost,
        _ if delay.is_settled => Fate::Lost,
        _ if delay.may_be_cut_off => Fate::CutOff,
        Course::Seen if !is_within_lag && !replicas_may_differ => Fate::Lost,
        Course::Seen | Course::Unseen => Fate::Either { is_within_lag },
    }
}

impl Course {
    /// The course of a write that no later read shows. `is_old_state`: the reads returned a state that once existed.
    /// `was_seen`: an earlier read showed the write.
    pub(crate) fn lasting(is_old_state: bool, was_seen: bool) -> Self {
        match (is_old_state, was_seen) {
            (false, _) => Self::Bypassed,
            (true, true) => Self::Seen,
            (true, false) => Self::Unseen,
        }
    }
}

impl Absence {
    /// The record of a write, `missed`, that `read` lacks and a later read shows. Its lag is the time from the acknowledgement to
    /// the read's invocation, or 0 if the write was not acknowledged.
    pub(crate) fn temporary(missed: &Operation<'_>, read: &Operation<'_>) -> Self {
        let since_ns = since_ns(missed);
        // An indeterminate write may have been applied just before the read, so it measures no lag.
        let lag_ns =
            if missed.outcome() == Outcome::Ok { read.start_ns().saturating_sub(since_ns) } else { 0 };
        Self {
            course: Course::Recovered,
            missed: missed.index,
            since_ns,
            last_read: read.index,
            last_marked_read: None,
            lag_ns: Some(lag_ns),
        }
    }

    /// The record of a write that stays missing until the history ends. `reads` are the reads that miss it, in order of
    /// invocation. None if there are no such reads.
    pub(crate) fn lasting<'o, 'h: 'o>(
        course: Course,
        missed: &Operation<'_>,
        reads: impl DoubleEndedIterator<Item = &'o Operation<'h>>,
    ) -> Option<Self> {
        let mut last_reads = reads.rev().take(LAST_READS).peekable();
        let last_read = last_reads.peek()?.index;
        let last_marked_read = last_reads.find(|read| read.is_marked_final()).map(|read| read.index);
        let since_ns = since_ns(missed);
        Some(Self { course, missed: missed.index, since_ns, last_read, last_marked_read, lag_ns: None })
    }

    /// Combines the records of two findings that are merged. The stronger evidence of a loss wins, with the longer lag. A
    /// loss without a record is certain, so if only one finding has a record, it is kept only if its write was recovered.
    pub(crate) fn merged(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        let (Some(one), Some(other)) = (one, other) else {
            return one.or(other).filter(|only| only.course == Course::Recovered);
        };
        let stronger = if other.course > one.course { other } else { one };
        Some(Self { lag_ns: one.lag_ns.max(other.lag_ns), ..stronger })
    }
}

/// The time from which a write's delay is measured: its acknowledgement, or for any other outcome its invocation, since it
/// may have been applied at once.
fn since_ns(operation: &Operation<'_>) -> u64 {
    let acknowledged_ns = operation.end_ns().filter(|_| operation.outcome() == Outcome::Ok);
    acknowledged_ns.unwrap_or(operation.start_ns())
}

#[cfg(test)]
mod tests {
    use super::Course::{Bypassed, Recovered, Seen, Unseen};
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn the_table_of_fates_holds() {
        let either = |is_within_lag| Fate::Either { is_within_lag };
        // The course, whether the read is settled, its delay after the write and after any heal, and the known lag.
        let table = [
            (Recovered, true, 9_000, 9_000, None, Fate::Stale),
            (Bypassed, false, 1, 1, Some(900), Fate::Lost),
            (Unseen, true, 1, 1, Some(900), Fate::Lost),
            (Seen, true, 1, 1, Some(900), Fate::Lost),
            (Unseen, false, 4_900, 4_900, None, either(false)),
            (Unseen, false, 2_699, 2_699, Some(900), either(true)),
            (Unseen, false, 2_700, 2_700, Some(900), either(false)),
            (Seen, false, 1, 1, None, Fate::Lost),
            (Seen, false, 2_699, 2_699, Some(900), either(true)),
            (Seen, false, 2_700, 2_700, Some(900), Fate::Lost),
            (Seen, false, 499, 499, Some(1), either(false)),
            (Seen, false, 9_000, 499, Some(1), either(false)),
            (Seen, false, 500, 500, Some(1), Fate::Lost),
        ];
        for (row, (course, is_settled, since_write_ms, quiet_ms, lag_ms, expected)) in
            table.into_iter().enumerate()
        {
            let (since_write_ns, quiet_ns) = (since_write_ms * MS, quiet_ms * MS);
            let delay = Delay { is_settled, may_be_cut_off: false, since_write_ns, quiet_ns };
            let lag_ns = lag_ms.map(|ms: u64| ms * MS);
            assert_eq!(fate(course, delay, lag_ns), expected, "row {row}");

            let is_certain = is_settled || matches!(course, Recovered | Bypassed);
            let under_fault = fate(course, Delay { may_be_cut_off: true, ..delay }, lag_ns);
            assert_eq!(under_fault, if is_certain { expected } else { Fate::CutOff }, "row {row}");
        }
    }
}
