//! Estimates when each transaction took effect. This only guides the isolation check's [`solver`](super::solver) in its
//! search for a version order. A *subhistory* is a set of committed transactions, its *members*. A transaction's *interval*
//! runs from its invocation to its completion.
//!
//! With many clients, an interval overlaps hundreds of others and says little. But on a busy key a read takes effect soon after
//! the write that it returns, so transactions that read from each other are close in time, and short ones locate long ones.
//!
//! Example: T1 runs from 0 to 1000, and T2 reads its write between 100 and 110. The estimate for T1 is about 105.

use crate::transactions::observations::NONE;
use crate::transactions::subhistory::Subhistory;

/// The number of rounds of averaging, so that an estimate draws on transactions up to this many reads away. More rounds save
/// the solver little.
const ROUNDS: usize = 8;

/// The weight of an interval is this divided by its length, and at least 1.
const WEIGHT: u32 = 1 << 16;

/// For each member of the subhistory, the estimated position in the history at which it took effect.
pub(crate) fn estimate(history: &Subhistory<'_>) -> Vec<u32> {
    let reads = history.reads.iter().filter(|read| read.version != NONE);
    let pairs: Vec<(usize, usize)> =
        reads.map(|read| (history.writer(read.version) as usize, read.reader as usize)).collect();
    // A writer precedes its readers, which narrows the intervals of both.
    let mut earliest: Vec<u32> = history.spans.iter().map(|span| span.call).collect();
    let mut latest = history.completions();
    for &(writer, reader) in &pairs {
        earliest[reader] = earliest[reader].max(earliest[writer]);
    }
    for &(writer, reader) in pairs.iter().rev() {
        latest[writer] = latest[writer].min(latest[reader]);
    }
    let intervals = || earliest.iter().copied().zip(latest.iter().copied());
    let weights: Vec<u64> =
        intervals().map(|(from, to)| u64::from(WEIGHT / to.saturating_sub(from).max(1) + 1)).collect();
    let mut totals = weights.clone();
    add_neighbours(&pairs, &mut totals, |member| weights[member]);
    let mut times: Vec<u32> =
        intervals().map(|(from, to)| if to == NONE { from } else { from.midpoint(to) }).collect();
    // Each round moves every member to the weighted mean of itself, its writers and its readers, within its interval.
    let mut sums = Vec::new();
    for _ in 0..ROUNDS {
        let weighted = |member: usize| weights[member] * u64::from(times[member]);
        sums.clear();
        sums.extend((0..times.len()).map(weighted));
        add_neighbours(&pairs, &mut sums, weighted);
        for (member, (from, to)) in intervals().enumerate() {
            times[member] = u32::try_from(sums[member] / totals[member]).unwrap_or(to).max(from).min(to);
        }
    }
    times
}

/// Adds the value of each member of a pair to the sum of the other.
fn add_neighbours(pairs: &[(usize, usize)], sums: &mut [u64], value: impl Fn(usize) -> u64) {
    for &(one, other) in pairs {
        sums[one] = sums[one].saturating_add(value(other));
        sums[other] = sums[other].saturating_add(value(one));
    }
}
