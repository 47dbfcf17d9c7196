//! The least and the greatest sum that a response of a counter can show. The scan that traces wrong sums to their causes uses
//! them.
//!
//! A *job* is an operation in the form that the search for a linearization takes, at the same position. A *shortfall* is the
//! amount by which a response violates a bound, and its *proof* is the operations that show this. A *fault* is a defect of the
//! counter.
//!
//! A response includes every increment acknowledged before its invocation, and at most those invoked before it completed.
//! These are the bounds of Jepsen's counter check: with +2 acknowledged and +3 concurrent, a read must be in 2..=5. The same
//! holds for the difference between two successive responses, which is tighter after indeterminate increments, and gives a
//! counterexample of a few operations however long the history is.
//!
//! The *excess* of a response is how far its sum lies above the lower bound, for example because indeterminate
//! increments were applied. Concurrent increments make it a range. A correct counter keeps its excess: if +3 is
//! indeterminate and a read returns 3, then after an acknowledged +2 the next read must return 5, although its own
//! bounds allow 2.

use std::cmp::Reverse;
use std::iter::Peekable;
use std::slice;

use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::specification::Job;
use crate::specification::counter::CounterOp;

/// The interval and amounts of one operation: a read, or an increment. `delta` is what it adds, 0 for a read, and `job` is its
/// position.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Span {
    pub(crate) job: usize,
    pub(crate) call: Moment,
    pub(crate) ret: Moment,
    /// The sum that it shows; 0 for a plain increment.
    pub(crate) value: i128,
    pub(crate) delta: i128,
}

/// The successful reads and the acknowledged increments that report the sum before them, in order of invocation.
pub(crate) fn observations(jobs: &[Job<CounterOp>]) -> Vec<Span> {
    let observation = |(job, &Job { ref op, call, ret, must }): (usize, &Job<CounterOp>)| match *op {
        CounterOp::Read(value) if must => Some(Span { job, call, ret, value, delta: 0 }),
        CounterOp::Add { delta, observed: Some(value) } if must => {
            Some(Span { job, call, ret, value, delta })
        }
        _ => None,
    };
    let mut all: Vec<Span> = jobs.iter().enumerate().filter_map(observation).collect();
    all.index_sort_by_key(|span| span.call);
    all
}

/// For each increment in order of time, a moment of it (its invocation or its response) and the total of the deltas up to it.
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

/// Computes lower bounds on the sums that responses show. With the `sign` -1, all numbers are negated, which gives upper bounds.
pub(crate) struct Floor {
    pub(crate) sign: i128,
    /// The acknowledged increments that raise the sum, in order of their invocations.
    raises: Vec<Span>,
    /// Their totals by invocation and by response.
    raised: [Totals; 2],
    /// The same for all increments that may lower it.
    lowered: [Totals; 2],
}

impl Floor {
    pub(crate) fn new(jobs: &[Job<CounterOp>], sign: i128) -> Self {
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
        raises.index_sort_by_key(|span| span.call);
        let totals =
            |spans: &[Span]| [Totals::of(spans, |span| span.call), Totals::of(spans, |span| span.ret)];
        Self { sign, raised: totals(&raises), lowered: totals(&lowers), raises }
    }

    /// The least sum that the response `seen` may show, judging by the increments alone. With the sign -1, the greatest.
    pub(crate) fn of(&self, seen: &Span) -> i128 {
        self.sign * self.since_start(seen)
    }

    fn since_start(&self, seen: &Span) -> i128 {
        self.raised[1].before(seen.call) + self.lowered[0].before(seen.ret) - (self.sign * seen.delta).min(0)
    }

    /// The greatest excess that fits this response: the distance of its sum from the bound. Negative if it violates the
    /// bound.
    pub(super) fn most_excess(&self, seen: &Span) -> i128 {
        self.sign * seen.value - self.since_start(seen)
    }

    /// The least excess that fits this response. Without a fault, no later response has a smaller `most_excess`.
    pub(super) fn least_excess(&self, seen: &Span) -> i128 {
        let before = self.raised[0].before(seen.ret) + self.lowered[1].before(seen.call);
        self.sign * seen.value + (self.sign * seen.delta).max(0) - before
    }

    /// Whether an increment that raises the sum was acknowledged before this response was invoked.
    pub(super) fn was_raised(&self, seen: &Span) -> bool {
        self.raised[1].before(seen.call) > 0
    }

    /// The proof of a shortfall, as positions of jobs: the earlier response, and the fewest acknowledged increments
    /// since then that still put the bound above `seen`.
    pub(crate) fn needed(&self, seen: &Span, Shortfall { earlier, mut amount }: Shortfall) -> Vec<usize> {
        let from = earlier.map_or(Moment::START, |earlier| earlier.ret);
        let since = &self.raises[self.raises.partition_point(|add| add.call <= from)..];
        let mut between: Vec<&Span> =
            since.iter().take_while(|add| add.call < seen.call).filter(|add| add.ret < seen.call).collect();
        between.index_sort_by_key(|add| Reverse(add.delta));
        while let Some(add) = between.pop_if(|add| add.delta < amount) {
            amount -= add.delta;
        }
        earlier.iter().chain(between).map(|span| span.job).collect()
    }
}

/// The positive amount by which a response violates a lower or upper bound, and where that bound comes from.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shortfall {
    /// The earlier response from which the bound follows; `None` if it follows from the initial 0.
    pub(crate) earlier: Option<Span>,
    pub(crate) amount: i128,
}

/// Compares responses, in order of their invocations, with the sharpest bounds that earlier ones give.
pub(crate) struct Sweep<'f> {
    pub(crate) floor: &'f Floor,
    raises: Peekable<slice::Iter<'f, Span>>,
    /// The increments from `raises` that were still in progress when the last checked response was invoked.
    open: Vec<Span>,
    /// Three correct responses that give bounds: the latest, the one with the greatest sum, and the one with the
    /// greatest excess.
    earlier: [Option<Span>; 3],
    /// Whether the counter is still known to have started at 0.
    from_start: bool,
}

impl<'f> Sweep<'f> {
    pub(crate) fn new(floor: &'f Floor) -> Self {
        Self {
            floor,
            raises: floor.raises.iter().peekable(),
            open: Vec::new(),
            earlier: [None; 3],
            from_start: true,
        }
    }

    /// Records a completed, correct response as a source of bounds.
    pub(crate) fn believe(&mut self, seen: Span) {
        let (floor, [latest, greatest, sharpest]) = (self.floor, &mut self.earlier);
        let after = |span: &Span| floor.sign * (span.value + span.delta);
        *latest = Some(seen);
        *greatest = greatest.filter(|known| after(known) >= after(&seen)).or(Some(seen));
        *sharpest =
            sharpest.filter(|known| floor.least_excess(known) > floor.least_excess(&seen)).or(Some(seen));
    }

    /// Discards all earlier bounds, after a fault that changed the counter permanently.
    pub(super) fn restart(&mut self) {
        (self.earlier, self.from_start) = ([None; 3], false);
    }

    /// The least excess that all later responses must allow, given the correct ones recorded so far. `None` if the bounds were
    /// discarded and no response has been recorded since.
    pub(super) fn excess(&self) -> Option<i128> {
        let earlier = self.earlier[2].map(|earlier| self.floor.least_excess(&earlier));
        earlier.max(self.from_start.then_some(0))
    }

    /// By how much `seen` violates a bound, or `None` if it violates none. Tries the bounds from the recorded correct
    /// responses, then that from the initial 0, and reports the first that is violated. The caller must pass the responses in
    /// order of invocation.
    pub(crate) fn shortfall(&mut self, seen: &Span) -> Option<Shortfall> {
        let Self { floor, raises, open, earlier, from_start } = self;
        open.extend(std::iter::from_fn(|| raises.next_if(|add| add.call < seen.call).copied()));
        open.retain(|add| add.ret > seen.call);
        let since = |&earlier: &Span| {
            let spanning: i128 = open.iter().filter(|add| add.call < earlier.ret).map(|add| add.delta).sum();
            (Some(earlier), floor.least_excess(&earlier) + spanning)
        };
        let excess = floor.most_excess(seen);
        let mut bounds = earlier.iter().flatten().map(since).chain(from_start.then_some((None, 0)));
        bounds
            .find(|&(_, bound)| bound > excess)
            .map(|(earlier, bound)| Shortfall { earlier, amount: bound - excess })
    }
}

/// An iterator over `observations` in order of completion.
pub(crate) fn by_end(observations: &[Span]) -> Peekable<std::vec::IntoIter<Span>> {
    let mut ended = observations.to_vec();
    ended.index_sort_by_key(|span| span.ret);
    ended.into_iter().peekable()
}
