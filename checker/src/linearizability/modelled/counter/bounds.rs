//! The least and the greatest sum that a response can show.
//!
//! A response includes every increment acknowledged before its invocation, and at most those invoked before it came. These
//! are the bounds of Jepsen's counter check. The same holds of the difference between two successive responses, which is
//! sharper after indeterminate increments, and has a counterexample of a few operations however long the history is.

use std::cmp::Reverse;

use super::super::super::general::Job;
use super::super::{Fault, Unexplained};
use crate::anomaly::{NONLINEARIZABLE, STALE_READ};
use crate::history::Moment;
use crate::model::counter::CounterOp;

/// A response that shows the sum, or an increment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Span {
    pub(super) job: usize,
    pub(super) call: Moment,
    pub(super) ret: Moment,
    /// The sum that it shows; 0 for a plain increment.
    pub(super) value: i128,
    pub(super) delta: i128,
}

/// The responses that show the sum, in order of their invocations.
pub(super) fn observations(jobs: &[Job<CounterOp>]) -> Vec<Span> {
    let observation = |(job, &Job { ref op, call, ret, must }): (usize, &Job<CounterOp>)| match *op {
        CounterOp::Read(value) if must => Some(Span { job, call, ret, value, delta: 0 }),
        CounterOp::Add { delta, observed: Some(value) } if must => {
            Some(Span { job, call, ret, value, delta })
        }
        _ => None,
    };
    let mut all: Vec<Span> = jobs.iter().enumerate().filter_map(observation).collect();
    all.sort_by_key(|span| span.call);
    all
}

/// Running totals of increments.
struct Totals(Vec<(Moment, i128)>);

impl Totals {
    fn of(spans: &[Span], moment: fn(&Span) -> Moment) -> Self {
        let mut totals: Vec<(Moment, i128)> = spans.iter().map(|span| (moment(span), span.delta)).collect();
        totals.sort_unstable();
        for at in 1..totals.len() {
            totals[at].1 += totals[at - 1].1;
        }
        Self(totals)
    }

    fn before(&self, moment: Moment) -> i128 {
        self.0[..self.0.partition_point(|&(at, _)| at < moment)].last().map_or(0, |&(_, total)| total)
    }
}

/// Lower bounds. With the sign -1, all numbers are negated, which gives upper bounds.
pub(super) struct Floor {
    sign: i128,
    /// The acknowledged increments that raise the sum, in order of their invocations.
    raises: Vec<Span>,
    /// Their totals by invocation and by response.
    raised: [Totals; 2],
    /// The same for all increments that may lower it.
    lowered: [Totals; 2],
}

impl Floor {
    pub(super) fn new(jobs: &[Job<CounterOp>], sign: i128) -> Self {
        let (mut raises, mut lowers) = (Vec::new(), Vec::new());
        for (job, &Job { ref op, call, ret, must }) in jobs.iter().enumerate() {
            let CounterOp::Add { delta, .. } = op else { continue };
            let span = Span { job, call, ret, value: 0, delta: sign * delta };
            if span.delta < 0 {
                lowers.push(span);
            } else if must && span.delta > 0 {
                raises.push(span);
            }
        }
        raises.sort_by_key(|span| span.call);
        let totals =
            |spans: &[Span]| [Totals::of(spans, |span| span.call), Totals::of(spans, |span| span.ret)];
        Self { sign, raised: totals(&raises), lowered: totals(&lowers), raises }
    }

    /// The bound on what a response shows.
    pub(super) fn of(&self, seen: &Span) -> i128 {
        self.sign * self.since_start(seen)
    }

    fn since_start(&self, seen: &Span) -> i128 {
        self.raised[1].before(seen.call) + self.lowered[0].before(seen.ret) - (self.sign * seen.delta).min(0)
    }

    /// The bound that follows from an earlier response. The increments that are `open` were so when `seen` was invoked.
    fn since(&self, earlier: &Span, seen: &Span, open: &[Span]) -> i128 {
        let spanning: i128 = open.iter().filter(|add| add.call < earlier.ret).map(|add| add.delta).sum();
        let before = self.raised[0].before(earlier.ret) - spanning + self.lowered[1].before(earlier.call);
        self.sign * earlier.value + (self.sign * earlier.delta).max(0) + self.since_start(seen) - before
    }

    /// The first response below a bound, the earlier one from which that bound follows, and by how much it falls short.
    fn shortfall(&self, observations: &[Span]) -> Option<(Span, Option<Span>, i128)> {
        let mut ended = observations.to_vec();
        ended.sort_by_key(|span| span.ret);
        let (mut ended, mut raises) = (ended.into_iter().peekable(), self.raises.iter().peekable());
        let (mut greatest, mut latest, mut open) = (None::<Span>, None, Vec::new());
        let after = |span: &Span| self.sign * (span.value + span.delta);
        observations.iter().find_map(|seen| {
            while let Some(next) = ended.next_if(|next| next.ret < seen.call) {
                greatest = greatest.filter(|greatest| after(greatest) >= after(&next)).or(Some(next));
                latest = Some(next);
            }
            open.extend(std::iter::from_fn(|| raises.next_if(|add| add.call < seen.call).copied()));
            open.retain(|add| add.ret > seen.call);
            let relative = [latest, greatest].into_iter().flatten();
            let bounds = relative.map(|earlier| (Some(earlier), self.since(&earlier, seen, &open)));
            let mut bounds = bounds.chain([(None, self.since_start(seen))]);
            let (earlier, bound) = bounds.find(|&(_, bound)| bound > self.sign * seen.value)?;
            Some((*seen, earlier, bound - self.sign * seen.value))
        })
    }

    /// As few of the increments between two responses as keep the bound above the second.
    fn needed(&self, earlier: Option<Span>, seen: &Span, mut shortfall: i128) -> Vec<usize> {
        let from = earlier.map_or(Moment::START, |earlier| earlier.ret);
        let mut between: Vec<&Span> =
            self.raises.iter().filter(|add| add.call > from && add.ret < seen.call).collect();
        between.sort_by_key(|add| Reverse(add.delta));
        while let Some(add) = between.pop_if(|add| add.delta < shortfall) {
            shortfall -= add.delta;
        }
        earlier.iter().chain(between).map(|span| span.job).collect()
    }
}

/// The first response outside its bounds.
pub(super) fn violation(jobs: &[Job<CounterOp>]) -> Option<Unexplained> {
    let observations = observations(jobs);
    let floors = [1, -1].map(|sign| Floor::new(jobs, sign));
    let shortfalls = floors.iter().filter_map(|floor| Some((floor, floor.shortfall(&observations)?)));
    let (floor, (seen, earlier, shortfall)) = shortfalls.min_by_key(|(_, (seen, ..))| seen.ret)?;
    // If the last response falls short too, an increment may be lost instead.
    let recovers =
        observations.last().is_some_and(|last| last.job != seen.job && last.value >= floor.of(last));
    let is_stale = floor.sign > 0 && floor.lowered[0].0.is_empty() && seen.delta == 0 && recovers;
    let why = match (floor.sign > 0, earlier) {
        (true, Some(_)) => "The counter was lower than an earlier response and the increments since allow",
        (true, None) => "The counter was lower than the increments allow",
        (false, Some(_)) => "The counter was higher than an earlier response and the increments since allow",
        (false, None) => "The counter was higher than the increments allow",
    };
    let fault = Fault { kind: if is_stale { STALE_READ } else { NONLINEARIZABLE }, why, denied: seen.job };
    Some(Unexplained { job: seen.job, others: floor.needed(earlier, &seen, shortfall), fault: Some(fault) })
}
