//! The time without service: the periods of a load in which clients sent requests, and none was served.
//!
//! An *interruption* ends with the next served response, or with the load. It begins with the last served response or, if
//! no request was in flight then, with the next request. So neither idle clients nor the pauses of checkpoints count. Nor
//! does a request that hangs while others are served before and after it: it says nothing about the time between them.

use std::collections::BTreeMap;
use std::ops::Range;

use super::requests::Load;

/// The shortest interruption. A shorter wait is only latency.
pub(crate) const INTERRUPTION_NS: u64 = 500_000_000;

/// The interruptions of a load, in the order of time.
pub(super) fn interruptions(load: &Load<'_>) -> Vec<Range<u64>> {
    let gaps = gaps(load);
    let mut starts: Vec<u64> = gaps.iter().map(|gap| gap.end).collect();
    for request in load.sent.iter() {
        let first = gaps.partition_point(|gap| gap.end <= request.sent_ns);
        let met = gaps[first..].iter().take_while(|gap| gap.start < request.end_ns);
        for (gap, start) in met.zip(&mut starts[first..]) {
            let is_overtaken = request.sent_ns < gap.start && gap.end < request.end_ns.min(load.period.end);
            if !is_overtaken {
                *start = request.sent_ns.clamp(gap.start, *start);
            }
        }
    }
    let tried = starts.into_iter().zip(&gaps).map(|(start, gap)| start..gap.end);
    tried.filter(|period| period.end - period.start >= INTERRUPTION_NS).collect()
}

/// The long periods of the load without a served response and without a pause.
fn gaps(load: &Load<'_>) -> Vec<Range<u64>> {
    // No gap fits into a slice of this length, so only its first and last response matter. That bounds the memory.
    let mut slices: BTreeMap<u64, [u64; 2]> = BTreeMap::new();
    for end_ns in load.sent.iter().filter(|request| request.is_served).map(|request| request.end_ns) {
        let [first, last] = slices.entry(end_ns / INTERRUPTION_NS).or_insert([end_ns; 2]);
        (*first, *last) = (end_ns.min(*first), end_ns.max(*last));
    }
    let mut covered: Vec<[u64; 2]> = slices.into_values().chain(load.pauses.iter().copied()).collect();
    covered.push([load.period.end; 2]);
    covered.sort_unstable();

    let mut gaps = Vec::new();
    let mut since = load.period.start;
    for [from, to] in covered {
        let until = from.min(load.period.end);
        if until.saturating_sub(since) >= INTERRUPTION_NS {
            gaps.push(since..until);
        }
        since = since.max(to);
    }
    gaps
}
