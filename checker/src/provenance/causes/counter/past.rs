//! The sums that a counter can have had, which tell a stale read from a wrong sum.

use std::collections::BTreeMap;

use super::bounds::{Floor, Span};
use crate::history::Moment;
use crate::specification::Job;
use crate::specification::counter::CounterOp;

/// The most recorded ranges of sums that [`PossibleSums`] steps through to fill the gaps between them. If more lie ahead, it
/// skips to the last.
const MOST_RANGES: usize = 8;

/// The sums that the counter can have had, as disjoint ranges. Maps the least sum of each range to its greatest sum and
/// the first moment at which the counter can have been in it.
pub(super) struct PossibleSums(BTreeMap<i128, (i128, Moment)>);

impl PossibleSums {
    pub(super) fn new(jobs: &[Job<CounterOp>], floors: &[Floor; 2]) -> Self {
        let mut ranges = BTreeMap::from([(0, (0, Moment::START))]);
        for job in jobs {
            let CounterOp::Add { delta, .. } = job.op else { continue };
            let now = Span { job: 0, call: job.call, ret: job.call.next(), value: 0, delta: 0 };
            let (mut low, mut high) = (floors[0].of(&now), floors[1].of(&now));
            // An increment that overlaps no other adds just one new sum, not a range.
            if high - low == delta.abs() {
                low = if delta > 0 { high } else { low };
                high = low;
            }
            while low <= high {
                match ranges.range(..=low).next_back() {
                    Some((_, &(to, _))) if to >= low => low = to + 1,
                    _ => {
                        let to = ranges.range(low..=high).next().map_or(high, |(from, _)| from - 1);
                        ranges.insert(low, (to, job.call));
                    }
                }
                // If many known ranges lie ahead, skip to the last of them instead of filling every gap.
                let last = ranges.range(..=high).next_back().map_or(low, |(&from, _)| from);
                if ranges.range(low..last.max(low)).nth(MOST_RANGES).is_some() {
                    low = last;
                }
            }
        }
        Self(ranges)
    }

    pub(super) fn had(&self, seen: &Span) -> bool {
        let range = self.0.range(..=seen.value).next_back();
        range.is_some_and(|(_, &(to, since))| seen.value <= to && since < seen.ret)
    }
}
