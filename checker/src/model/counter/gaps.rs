//! Merges the increments of a counter that no observation separates, to shorten the search for a linearization.
//!
//! A *job* is an operation with the interval in which it must (*required*) or may (*optional*) take effect. In a *weakened*
//! history, most are optional and have no response. An increment's `observed` is the sum before it, if its response reports
//! that.
//!
//! An *observation* is a read, or an increment with an `observed`. Overlapping observations form *windows*, separated by
//! *gaps*. Of the increments that lie within one gap only the sum matters, so they become one job: it adds all required
//! increments and any subset of the optional ones (subset sums in a bitset, O(range × kinds × log n / 64)). Increments after
//! the last window can always happen, and are omitted.
//!
//! The observations of the adjacent windows, and the increments open in those, bound the counter at both ends of a gap. Sums
//! outside the bounds are dropped, which leaves very few in a weakened history. For example, a first gap with a required +3
//! and an optional +5 has the sums 3 and 8. If the next read returns 8 and overlaps a +2, the gap must end between 6 and 8,
//! so only 8 is kept.
//!
//! Every sum that an order can need is kept, so the result never changes. A gap with too many sums is left unmerged.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::history::Moment;
use crate::linearizability::general::Job;
use crate::specification::counter::{CounterOp, Sums};

/// The maximum range of one gap's sums, in units of the greatest common divisor of its deltas.
const REACH: usize = 1 << 22;

/// An inclusive range of the counter's values, or of changes to it.
#[derive(Debug, Clone, Copy)]
struct Bounds {
    low: i128,
    high: i128,
}

/// A maximal interval in which some observation is in flight.
#[derive(Debug)]
struct Window {
    from: Moment,
    to: Moment,
    /// The least and the greatest sum observed in it.
    seen: Bounds,
    /// The least and the greatest total that the increments which overlap the window can add.
    open: Bounds,
}

/// Merges the increments of each gap into one job, in place. The others of that gap, and those after the last window, become
/// optional and get an empty interval (`ret < call`). An increment that overlaps a window has its call moved up to that
/// window's start, unless it is an observation.
pub(super) fn fold(jobs: &mut [Job<CounterOp>]) {
    let mut windows = windows(jobs);
    // The increments in the gap before each window.
    let mut gaps: Vec<Vec<usize>> = vec![Vec::new(); windows.len()];
    // A difference array for `Window::open`: an increment enters at the first window that it overlaps (`opened`), and
    // leaves after the last (`closed`).
    let mut opened: Vec<Bounds> = vec![Bounds { low: 0, high: 0 }; windows.len() + 1];
    let mut closed = opened.clone();
    for (at, job) in jobs.iter_mut().enumerate() {
        // The job overlaps the windows `first..after`. If there are none, it lies in the gap before `first`.
        let first = windows.partition_point(|window| window.to < job.call);
        let after = windows.partition_point(|window| window.from <= job.ret);
        let CounterOp::Add { delta, observed } = job.op else { continue };
        if job.ret < job.call {
            // The job's interval is empty, so it cannot take effect. The search handles that.
            continue;
        }
        if first < after {
            let (low, high) = (delta.min(0), delta.max(0));
            (opened[first].low, opened[first].high) = (opened[first].low + low, opened[first].high + high);
            (closed[after].low, closed[after].high) = (closed[after].low + low, closed[after].high + high);
            if observed.is_none() {
                // Nothing can observe the increment before its first window, so it need not start earlier.
                job.call = job.call.max(windows[first].from);
            }
        } else if let Some(gap) = gaps.get_mut(first) {
            gap.push(at);
        } else {
            leave_out(job);
        }
    }
    let mut open = Bounds { low: 0, high: 0 };
    for (at, window) in windows.iter_mut().enumerate() {
        open.low += opened[at].low - closed[at].low;
        open.high += opened[at].high - closed[at].high;
        window.open = open;
    }
    let nothing = Bounds { low: 0, high: 0 };
    let (mut entered, mut late) = (nothing, nothing);
    for (gap, window) in gaps.iter().zip(&windows) {
        merge(gap, jobs, entered, window.before(late));
        (entered, late) = (window.after(), window.open);
    }
}

fn leave_out(job: &mut Job<CounterOp>) {
    job.leave_out();
    job.must = false;
}

fn windows(jobs: &[Job<CounterOp>]) -> Vec<Window> {
    let mut windows: Vec<Window> = Vec::new();
    let look = |job: &Job<CounterOp>| match job.op {
        CounterOp::Read(sum) | CounterOp::Add { observed: Some(sum), .. } => Some((job.call, job.ret, sum)),
        CounterOp::Add { observed: None, .. } | CounterOp::AddOneOf(_) => None,
    };
    let mut looks: Vec<(Moment, Moment, i128)> = jobs.iter().filter_map(look).collect();
    looks.sort_unstable();
    for (from, to, sum) in looks {
        match windows.last_mut().filter(|window| from <= window.to) {
            Some(window) => {
                window.to = window.to.max(to);
                window.seen = Bounds { low: window.seen.low.min(sum), high: window.seen.high.max(sum) };
            }
            None => {
                let (seen, open) = (Bounds { low: sum, high: sum }, Bounds { low: 0, high: 0 });
                windows.push(Window { from, to, seen, open });
            }
        }
    }
    windows
}

impl Window {
    /// The bounds on the counter at the end of the gap before this window. Each observation saw that value plus some increments
    /// that overlap this window or the previous one. `late` bounds the total of those that overlap the previous one.
    fn before(&self, late: Bounds) -> Bounds {
        let Self { seen, open, .. } = self;
        Bounds { low: seen.high - open.high - late.high, high: seen.low - open.low - late.low }
    }

    /// The bounds on the counter at the end of the window.
    fn after(&self) -> Bounds {
        Bounds { low: self.seen.high + self.open.low, high: self.seen.low + self.open.high }
    }
}

/// Replaces the jobs whose indices are in `gap` by one required job that adds any of their possible sums, unless there are too
/// many sums. The first job becomes it, and the others get empty intervals. `entered` bounds the counter at the start of the
/// gap, and `left` at its end.
fn merge(gap: &[usize], jobs: &mut [Job<CounterOp>], entered: Bounds, left: Bounds) {
    let Some((&merged, others)) = gap.split_first() else { return };
    let mut certain = 0;
    let mut kinds: BTreeMap<i128, usize> = BTreeMap::new();
    for &at in gap {
        let CounterOp::Add { delta, .. } = jobs[at].op else { continue };
        if jobs[at].must {
            certain += delta;
        } else if delta != 0 {
            *kinds.entry(delta).or_default() += 1;
        }
    }
    let useful = Bounds { low: left.low - entered.high, high: left.high - entered.low };
    let Some(sums) = sums(certain, &kinds, useful) else { return };
    let call = gap.iter().map(|&at| jobs[at].call).min().unwrap_or_default();
    let ret = gap.iter().map(|&at| jobs[at].ret).max().unwrap_or_default();
    others.iter().for_each(|&at| leave_out(&mut jobs[at]));
    let op = CounterOp::AddOneOf(Arc::new(Sums { sums, low: left.low, high: left.high }));
    jobs[merged] = Job { op, call, ret, must: true };
}

/// All totals within `useful` that consist of `certain` plus a subset of the increments in `kinds`, which maps each
/// delta to its count. The totals are ascending. `None` if their range is too large to enumerate.
fn sums(certain: i128, kinds: &BTreeMap<i128, usize>, useful: Bounds) -> Option<Vec<i128>> {
    let unit = kinds.keys().fold(0, |unit, &delta| divisor(unit, delta.unsigned_abs()));
    let unit = i128::try_from(unit.max(1)).ok()?;
    // Start from the least total, which includes all negative deltas. Omitting a negative delta then adds its absolute
    // value, so all deltas can be treated as positive. Bit n stands for the total `least + n * unit`.
    let below = kinds.iter().filter(|&(&delta, _)| delta < 0).map(|(&delta, &count)| delta * count as i128);
    let least = certain + below.sum::<i128>();
    let reach = kinds.iter().map(|(&delta, &count)| delta.abs() / unit * count as i128).sum::<i128>();
    let reach = usize::try_from(reach).ok().filter(|&reach| reach < REACH)?;
    let mut bits = vec![0_u64; reach / 64 + 1];
    bits[0] = 1;
    let mut greatest = 0;
    for (&delta, &count) in kinds {
        let delta = usize::try_from(delta.abs() / unit).ok()?;
        // Split the count into 1 + 2 + 4 + … and a remainder, so that every smaller count is a sum of some parts.
        let (mut rest, mut part) = (count, 1);
        while rest > 0 {
            let times = part.min(rest);
            greatest += delta * times;
            add_shifted(&mut bits[..=greatest / 64], delta * times);
            rest -= times;
            part *= 2;
        }
    }
    let is_useful = |sum: &i128| (useful.low..=useful.high).contains(sum);
    let is_below = |word: usize| least + (64 * word + 63) as i128 * unit < useful.low;
    let ones = bits.iter().enumerate().skip_while(|&(word, _)| is_below(word)).flat_map(|(word, &bits)| {
        (0..64).filter(move |bit| bits >> bit & 1 == 1).map(move |bit| word * 64 + bit)
    });
    Some(ones.map(|at| least + at as i128 * unit).filter(is_useful).collect())
}

/// Whether a subset of the increments in `kinds` (delta to count) has this sum; none if there are too many sums to try.
pub(super) fn can_sum_to(sum: i128, kinds: &BTreeMap<i128, usize>) -> Option<bool> {
    let totals = || kinds.iter().map(|(&delta, &count)| delta * count as i128);
    let (low, high) = (totals().filter(|&total| total < 0).sum(), totals().filter(|&total| total > 0).sum());
    if !(low..=high).contains(&sum) {
        return Some(false);
    }
    if [low, 0, high].contains(&sum) {
        return Some(true);
    }
    sums(0, kinds, Bounds { low: sum, high: sum }).map(|sums| !sums.is_empty())
}

fn divisor(a: u128, b: u128) -> u128 {
    if b == 0 { a } else { divisor(b, a % b) }
}

/// Computes `bits |= bits << by`: for each number n in the bitset, inserts `n + by`.
fn add_shifted(bits: &mut [u64], by: usize) {
    let (words, shift) = (by / 64, by % 64);
    for at in (words..bits.len()).rev() {
        let low = bits[at - words] << shift;
        let carried = at - words;
        let high = if shift > 0 && carried > 0 { bits[carried - 1] >> (64 - shift) } else { 0 };
        bits[at] |= low | high;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job(op: CounterOp, call: u32, ret: u32, must: bool) -> Job<CounterOp> {
        Job { op, call: call.into(), ret: ret.into(), must }
    }

    #[test]
    fn sums_are_those_of_every_part() {
        let everything = Bounds { low: -1_000_000, high: 1_000_000 };
        for (deltas, certain) in
            [(vec![1, 1, 5], 7), (vec![-3, 4, 4, -3, 100], -2), (vec![64, 64, 128, 3], 0), (vec![], 9)]
        {
            let mut expected: Vec<i128> = (0..1_u32 << deltas.len())
                .map(|part| {
                    let chosen = deltas.iter().enumerate().filter(|&(at, _)| part >> at & 1 == 1);
                    certain + chosen.map(|(_, delta)| delta).sum::<i128>()
                })
                .collect();
            expected.sort_unstable();
            expected.dedup();
            let mut kinds = BTreeMap::new();
            deltas.iter().for_each(|&delta| *kinds.entry(delta).or_default() += 1);
            assert_eq!(sums(certain, &kinds, everything), Some(expected.clone()), "{deltas:?}");
            let useful = Bounds { low: 1, high: 70 };
            expected.retain(|sum| (1..=70).contains(sum));
            assert_eq!(sums(certain, &kinds, useful), Some(expected), "{deltas:?}");
        }
        let kinds = BTreeMap::from([(1, 1), (i128::from(i64::MAX), 5)]);
        assert_eq!(sums(0, &kinds, everything), None, "too far");
    }

    #[test]
    fn what_happens_while_nobody_looks_is_one_job() {
        let add = |delta, call, ret, must| job(CounterOp::Add { delta, observed: None }, call, ret, must);
        let read = |sum, call, ret| job(CounterOp::Read(sum), call, ret, true);
        let mut jobs = vec![
            add(3, 1, 4, true),
            add(5, 2, 3, false),
            add(2, 5, 8, false),
            read(8, 6, 7),
            add(1, 9, 10, true),
        ];
        fold(&mut jobs);
        let sums = Sums { sums: vec![8], low: 6, high: 8 };
        let op = CounterOp::AddOneOf(Arc::new(sums));
        assert_eq!(jobs[0], job(op, 1, 4, true));
        assert_eq!(jobs[2].call, 6.into(), "before that, nobody looks");
        for left_out in [1, 4] {
            assert!(jobs[left_out].ret < jobs[left_out].call && !jobs[left_out].must);
        }
    }

    /// The increment of 3 began during a read, and may take effect after the whole gap.
    #[test]
    fn what_began_under_a_look_may_come_last() {
        let add = |delta, call, ret| job(CounterOp::Add { delta, observed: None }, call, ret, true);
        let read = |sum, call, ret| job(CounterOp::Read(sum), call, ret, true);
        let mut jobs = vec![read(0, 1, 4), add(3, 2, 7), add(2, 5, 6), read(5, 8, 9)];
        fold(&mut jobs);
        let op = CounterOp::AddOneOf(Arc::new(Sums { sums: vec![2], low: 2, high: 5 }));
        assert_eq!(jobs[2], job(op, 5, 6, true));
    }
}
