//! Traces the wrong sums of a counter to their causes.
//!
//! The checks of linearizability and of provenance name their findings after these causes. An *observation* is a response that
//! shows the sum. A *fault* is a kind of cause, such as a lost increment, and a *proof* is the operations that show a violation.
//! A *job* is an operation in the form that the search for a linearization takes.
//!
//! A sweep compares each response with the [`bounds`] that the earlier ones give. If the later responses do not recover from
//! a violation, the counter has changed permanently (a *jump*), and the sweep continues from the new sum. So each fault is
//! found once, and is then matched with increments of the right size ([`culprits`]). For example, if +5 and +3 are
//! acknowledged and several later reads all return 3, there is one cause: the +5 was lost.
//!
//! Lower and upper bounds share their code. A `side` is 0 for the lower bound and 1 for the upper bound, and indexes
//! the pairs in this module. A response's *excess* is how far its sum lies inside the bound that the increments alone give.
//! A correct counter's excess never shrinks. A *position* is an index into the counter's operations.

pub(crate) mod bounds;
mod culprits;
pub(crate) mod lag;
pub(crate) mod naming;
mod past;

use std::cell::Cell;

use bounds::{Floor, Shortfall, Span, Sweep, by_end, observations};
use culprits::{Culprits, Gap, Increments, fitting_faults};
use past::PossibleSums;
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::{Cause, Causes, Exclusion, call, cite, end, strong_result};
use crate::collections::index_sort::IndexSort;
use crate::finding::Facts;
use crate::finding::cause::Persistence;
use crate::finding::facts::object::{CounterFault, ObjectFacts, number};
use crate::history::{Moment, Operation, Outcome};
use crate::specification::Job;
use crate::specification::counter::CounterOp;

/// How many violations of each kind of fault get a proof. A proof may hold every increment, and only the first few
/// findings are listed.
const MOST_PROOFS: usize = 128;

/// How many later responses are searched for a sign that a wrong sum was temporary.
const LOOKAHEAD: usize = 64;

/// The integer in a counter's value. Null, an absent counter, is 0. `None` for any other value.
pub(crate) fn sum(value: &Value) -> Option<i128> {
    match value {
        Value::Null => Some(0),
        value => value.as_i64().map(i128::from).or_else(|| value.as_u64().map(i128::from)),
    }
}

/// One job for each operation, at the same position. An operation that is neither an increment that may have applied nor a
/// successful strong read gets an optional placeholder, which constrains nothing.
fn jobs(operations: &[Operation<'_>]) -> Vec<Job<CounterOp>> {
    let job = |operation: &Operation<'_>| {
        let op = match (operation.f(), operation.outcome()) {
            ("add", Outcome::Ok | Outcome::Info) => sum(operation.argument())
                .map(|delta| CounterOp::Add { delta, observed: operation.observed().and_then(sum) }),
            _ => strong_result(operation, "read").and_then(sum).map(CounterOp::Read),
        };
        let must = op.is_some() && operation.outcome() == Outcome::Ok;
        Job { op: op.unwrap_or(CounterOp::Read(0)), call: call(operation), ret: end(operation), must }
    };
    operations.iter().map(job).collect()
}

/// A read of a sum that the counter can have had by then.
struct EarlierSum {
    /// The read's position.
    position: usize,
    sum: i128,
    /// What must be added to `sum` to bring it within its bounds; 0 if the read is correct.
    difference: i128,
}

/// The strong reads of one counter, in order of invocation. None if one has a sum that the counter cannot have had by then,
/// or if an increment returned a sum which shows that it acted on an older state.
fn earlier_sums(operations: &[Operation<'_>]) -> Option<Vec<EarlierSum>> {
    let jobs = jobs(operations);
    let floors = [1, -1].map(|sign| Floor::new(&jobs, sign));
    let past = PossibleSums::new(&jobs, &floors);

    let mut reads = Vec::new();
    for seen in &observations(&jobs) {
        let nearest = seen.value.max(floors[0].of(seen)).min(floors[1].of(seen));
        let difference = nearest - seen.value;
        match operations[seen.job].f() {
            "add" if difference == 0 => {}
            "read" if past.had(seen) => {
                reads.push(EarlierSum { position: seen.job, sum: seen.value, difference });
            }
            _ => return None,
        }
    }
    Some(reads)
}

/// For each index into the observations, the extremes of the *excess* (how far a sum lies inside one bound, negative if
/// outside) among the responses from that index on. A last entry stands for no responses.
struct LaterResponses(Vec<ExcessRange>);

#[derive(Clone, Copy)]
struct ExcessRange {
    /// The least `most_excess` of these responses.
    lowest: i128,
    /// The greatest `least_excess` of these responses, and the `most_excess` of the same response.
    highest: (i128, i128),
}

impl LaterResponses {
    fn new(floor: &Floor, observations: &[Span]) -> Self {
        let mut all =
            vec![ExcessRange { lowest: i128::MAX, highest: (i128::MIN, i128::MIN) }; observations.len() + 1];
        for (at, seen) in observations.iter().enumerate().rev() {
            let (least, most, next) = (floor.least_excess(seen), floor.most_excess(seen), all[at + 1]);
            all[at] = ExcessRange { lowest: next.lowest.min(most), highest: next.highest.max((least, most)) };
        }
        Self(all)
    }
}

/// A response that violates a bound.
#[derive(Clone, Copy)]
struct Violation {
    seen: Span,
    /// 0 if it is too low, 1 if too high.
    side: usize,
    shortfall: Shortfall,
}

/// A jump: a violation from which the counter did not recover.
struct LastingViolation {
    first: Violation,
    /// For each side, the excess that the responses before the jump proved.
    before: [Option<i128>; 2],
    /// The least and the greatest size that fits the responses until the next jump.
    size: (i128, i128),
    responses: Vec<usize>,
}

struct Scan<'o, 'h> {
    operations: &'o [Operation<'h>],
    observations: Vec<Span>,
    /// The running maximum of the end times in `observations`.
    ends: Vec<Moment>,
    floors: [Floor; 2],
    futures: [LaterResponses; 2],
    past: PossibleSums,
    increments: Increments<'o, 'h>,
    /// The number of violations so far for each kind of fault, to enforce `MOST_PROOFS`.
    proofs: [Cell<usize>; CounterFault::LostIncrement as usize + 1],
}

pub(super) fn scan<'h>(operations: &[Operation<'h>]) -> Vec<Cause<'h>> {
    let jobs = jobs(operations);
    let (observations, floors) = (observations(&jobs), [1, -1].map(|sign| Floor::new(&jobs, sign)));
    let futures = [0, 1].map(|side| LaterResponses::new(&floors[side], &observations));
    let (past, increments) = (PossibleSums::new(&jobs, &floors), Increments::new(operations));
    let latest = |last: &mut Moment, seen: &Span| {
        *last = seen.ret.max(*last);
        Some(*last)
    };
    let ends = observations.iter().scan(Moment::START, latest).collect();
    let scan = Scan {
        operations,
        observations,
        ends,
        floors,
        futures,
        past,
        increments,
        proofs: Default::default(),
    };
    let (transient, jumps) = scan.sweep();
    let mut causes = transient.into_vec();
    for jump in jumps {
        let cause = scan.permanent(jump);
        let is_last = cause.hides_rest;
        causes.push(cause);
        if is_last {
            break;
        }
    }
    // Order the causes by fault. A sum that is too high is wrong by itself, so unless it is excluded first, it would be
    // the whole proof of every other cause.
    causes.index_sort_by_key(|cause| match &cause.facts {
        Facts::Object(ObjectFacts::CounterOutOfBounds { cause: own, .. }) => {
            Some((cause.hides_rest, own.fault))
        }
        _ => None,
    });
    causes
}

impl<'h> Scan<'_, 'h> {
    /// Checks each response against the bounds from the increments and from earlier correct responses. Returns the causes of
    /// the wrong responses from which the counter recovered, and the jumps, in order of invocation.
    fn sweep(&self) -> (Causes<'h>, Vec<LastingViolation>) {
        let (mut transient, mut jumps) = (Causes::default(), Vec::<LastingViolation>::new());
        let mut sweeps = [Sweep::new(&self.floors[0]), Sweep::new(&self.floors[1])];
        let (mut ended, mut wrong) = (by_end(&self.observations), FxHashSet::default());
        let mut has_lagged = false;
        // The first wrong response with each sum.
        let mut firsts: FxHashMap<i128, usize> = FxHashMap::default();
        for (at, &seen) in self.observations.iter().enumerate() {
            let last = jumps.last().map(|jump| jump.first.seen);
            // A response that overlaps a jump may show either sum.
            let is_after = |span: &Span| last.is_none_or(|last| span.job == last.job || span.call > last.ret);
            // Correct responses that ended before this one began tighten the bounds.
            while let Some(earlier) = ended.next_if(|earlier| earlier.ret < seen.call) {
                if is_after(&earlier) && !wrong.contains(&earlier.job) {
                    sweeps.iter_mut().for_each(|sweep| sweep.believe(earlier));
                }
            }
            let shortfalls = [0, 1].map(|side| Some((side, sweeps[side].shortfall(&seen)?)));
            let Some((side, shortfall)) = shortfalls.into_iter().flatten().next() else {
                jumps.last_mut().into_iter().for_each(|jump| self.follow(jump, &seen, is_after(&seen)));
                continue;
            };
            let violation = Violation { seen, side, shortfall };
            let before = [sweeps[0].excess(), sweeps[1].excess()];
            // Either this response alone is wrong, or the counter jumped and the earlier bounds are void.
            if let Some(faults) = self.transient(at, violation, before, &jumps, has_lagged) {
                has_lagged |= faults[0] == CounterFault::StaleRead;
                wrong.insert(seen.job);
                let culprits = Culprits { faults, increments: Vec::new() };
                let first = *firsts.entry(seen.value).or_insert(seen.job);
                let cause = self.cause(violation, &culprits);
                transient.add(Cause {
                    culprit: first,
                    exclusions: vec![Exclusion::Whole(seen.job)],
                    ..cause
                });
            } else {
                let mut jump = LastingViolation {
                    first: violation,
                    before,
                    size: (shortfall.amount, i128::MAX),
                    responses: Vec::new(),
                };
                self.follow(&mut jump, &seen, true);
                jumps.push(jump);
                sweeps.iter_mut().for_each(Sweep::restart);
            }
        }
        (transient, jumps)
    }

    /// Narrows a jump's size with a response that agrees with the new sum, and adds the response to the jump if it
    /// contradicts the old sum. `is_after` is false if the response overlaps the jump.
    fn follow(&self, jump: &mut LastingViolation, seen: &Span, is_after: bool) {
        let [own, other] = [jump.first.side, 1 - jump.first.side]
            .map(|side| jump.before[side].map(|before| before - self.floors[side].most_excess(seen)));
        if own > Some(0) || seen.job == jump.first.seen.job {
            jump.responses.push(seen.job);
        }
        jump.size.0 = jump.size.0.max(own.unwrap_or(0));
        jump.size.1 = jump.size.1.min(other.filter(|_| is_after).map_or(i128::MAX, |other| -other));
    }

    /// The index of the first observation that was invoked after observation `at` had ended.
    fn after(&self, at: usize) -> usize {
        at + self.observations[at..].partition_point(|later| later.call < self.observations[at].ret)
    }

    /// Whether the violation at the observation of index `at` lasted. `Temporary` if a later response recovers, and otherwise
    /// rated by whether a second response is wrong too. `bound` is the excess that earlier responses proved on the violated
    /// side, if any.
    fn persistence(
        &self,
        at: usize,
        Violation { seen, side, .. }: Violation,
        bound: Option<i128>,
    ) -> Persistence {
        let future = &self.futures[side].0;
        let (least, most) = future[self.after(at)].highest;
        let improves = least > self.floors[side].most_excess(&seen) && Some(most) >= bound;
        if improves || bound.is_some_and(|bound| least >= bound) {
            return Persistence::Temporary;
        }

        let has_second = Some(future[at + 1].lowest) < bound;
        Persistence::without_recovery(1 + usize::from(has_second), false)
    }

    /// Whether one of the next `LOOKAHEAD` responses has moved from observation `at` towards the correct sum by more than the
    /// increments between them allow, as when a lagging replica catches up. `side` is the bound that `at` violates.
    fn is_overtaken(&self, at: usize, side: usize) -> bool {
        let opposite = &self.floors[1 - side];
        let excess = opposite.least_excess(&self.observations[at]);
        self.observations[at + 1..].iter().take(LOOKAHEAD).any(|later| opposite.most_excess(later) < excess)
    }

    /// Whether a response after observation `at` is outside the bound opposite to `side`, which no lag explains.
    fn overshoots(&self, at: usize, side: usize) -> bool {
        self.futures[1 - side].0[self.after(at)].lowest < 0
    }

    /// Whether the next response to reach the sum that observation `at` missed is itself further outside its bound.
    /// That is a jump, which may hide a recovery.
    fn precedes_jump(&self, at: usize, Violation { seen, side, shortfall }: Violation) -> bool {
        let floor = &self.floors[side];
        let mut next = self.observations[self.after(at)..].iter().take(LOOKAHEAD);
        let reaching = next.find(|later| floor.sign * (later.value - seen.value) >= shortfall.amount);
        reaching.is_some_and(|later| floor.most_excess(later) < floor.least_excess(&seen))
    }

    /// Whether the violating response is a plain read of a sum that the counter had earlier and has since left, so that it may
    /// be only stale. `is_selection` is true if some subset of the increments may add up to that sum. `jumps` are those found
    /// so far.
    fn is_old_state(&self, violation: Violation, is_selection: bool, jumps: &[LastingViolation]) -> bool {
        let Violation { seen, side, shortfall } = violation;
        let is_too_low = side == 0;
        // After a jump the earlier sums are not known. Only an upward jump can explain a sum that no subset of the
        // increments has.
        let once_existed = if is_selection {
            !jumps.is_empty() || self.past.had(&seen)
        } else {
            is_too_low && jumps.iter().any(|jump| jump.first.side == 1)
        };
        let has_moved_on = self.floors[side].was_raised(&seen) || (is_too_low && shortfall.earlier.is_some());
        seen.delta == 0 && once_existed && has_moved_on
    }

    /// Whether some response is invoked after observation `at` ended, and each of the first `LOOKAHEAD` such responses violates
    /// a bound. `before` has the excess that earlier responses proved for each side.
    fn stays_wrong(&self, at: usize, before: [Option<i128>; 2]) -> bool {
        let later = &self.observations[self.after(at)..];
        let mut next = later.iter().take(LOOKAHEAD);
        !later.is_empty()
            && next.all(|later| (0..2).any(|side| Some(self.floors[side].most_excess(later)) < before[side]))
    }

    /// The faults that fit the violation at the observation of index `at`, if only this one response is wrong. The first fault
    /// names the anomaly. `None` if the counter has jumped. `before` has the excess that earlier responses proved for each
    /// side, `jumps` are those found so far, and `has_lagged` is true if an earlier read was found stale.
    fn transient(
        &self,
        at: usize,
        violation: Violation,
        before: [Option<i128>; 2],
        jumps: &[LastingViolation],
        has_lagged: bool,
    ) -> Option<Vec<CounterFault>> {
        let Violation { seen, side, shortfall } = violation;
        // A read may lag behind a counter that has also jumped. The jump then shows at a later response.
        let is_lagging = if has_lagged {
            self.is_overtaken(at, side) || self.precedes_jump(at, violation)
        } else {
            self.is_overtaken(at, side)
                && self.is_old_state(violation, true, jumps)
                && !self.overshoots(at, side)
        };
        let persistence =
            if is_lagging { Persistence::Temporary } else { self.persistence(at, violation, before[side]) };
        if persistence == Persistence::Permanent {
            return None;
        }

        let gap = self.gap(violation, (shortfall.amount, shortfall.amount.max(self.widest(violation))));
        let origin = self.increments.origin(&gap).map(|culprits| culprits.faults[0]);
        let may_last =
            self.futures[1 - side].0[self.after(at)].lowest >= self.floors[1 - side].least_excess(&seen);
        let matched = may_last.then(|| self.increments.permanent(&gap)).flatten();
        let matched = matched.map_or_else(Vec::new, |culprits| culprits.faults);
        let mut faults =
            fitting_faults(&matched, self.is_old_state(violation, origin.is_none(), jumps), persistence);

        // A sum that no subset of the increments has is wrong by itself, and gets the name that the provenance check
        // gives it.
        let own = match (faults[0], origin) {
            (CounterFault::StaleRead, _) | (CounterFault::Unknown, None) => return Some(faults),
            (_, Some(CounterFault::FutureRead)) => CounterFault::FutureRead,
            // A response that is wrong in the other direction is no recovery.
            (CounterFault::Unknown, _)
                if self.stays_wrong(at, before) && self.increments.permanent(&gap).is_some() =>
            {
                return None;
            }
            (CounterFault::Unknown, Some(CounterFault::Unknown)) if self.increments.is_from_future(seen) => {
                CounterFault::FutureRead
            }
            (CounterFault::Unknown, Some(origin)) => origin,
            _ => return None,
        };
        faults.retain(|&fault| fault != CounterFault::Unknown);
        faults.insert(0, own);
        Some(faults)
    }

    /// The greatest amount by which the violating response can be wrong: its distance from the opposite bound, as tightened by
    /// the earlier response that it contradicts, if any.
    fn widest(&self, Violation { seen, side, shortfall }: Violation) -> i128 {
        let other = &self.floors[1 - side];
        other.most_excess(&seen) - shortfall.earlier.map_or(0, |earlier| other.least_excess(&earlier))
    }

    fn gap(&self, Violation { seen, side, shortfall }: Violation, size: (i128, i128)) -> Gap {
        let since = shortfall.earlier.map_or(Moment::START, |earlier| earlier.call);
        Gap {
            seen,
            since,
            sign: -self.floors[side].sign,
            least: size.0,
            most: size.1.max(size.0),
            may_be_loss: true,
        }
    }

    fn cause(&self, Violation { seen, side, shortfall }: Violation, culprits: &Culprits) -> Cause<'h> {
        let floor = &self.floors[side];
        let facts = ObjectFacts::CounterOutOfBounds {
            read: cite(self.operations, seen.job),
            observed: number(seen.value),
            bound: number(seen.value + floor.sign * shortfall.amount),
            is_minimum: side == 0,
            earlier_read: shortfall.earlier.map(|earlier| cite(self.operations, earlier.job)),
            cause: culprits.facts(self.operations),
        };
        let proofs = &self.proofs[culprits.faults[0] as usize];
        let is_needed = proofs.replace(proofs.get() + 1) < MOST_PROOFS;
        let proof = if is_needed { floor.needed(&seen, shortfall) } else { Vec::new() };
        Cause { proof, ..culprits.cause(facts, seen.job) }
    }

    /// The cause of a jump: the failed, repeated or lost increments that match its size, which later checks must then treat as
    /// uncertain. If none match, later checks must ignore all responses from the jump on.
    fn permanent(&self, jump: LastingViolation) -> Cause<'h> {
        let LastingViolation { first, size, responses, .. } = jump;
        let (gap, seen) = (self.gap(first, size), first.seen);
        let Some(culprits) = self.increments.permanent(&gap) else {
            let fault = self.increments.origin(&gap).map_or(CounterFault::Unknown, |origin| origin.faults[0]);
            let later = self.observations.iter().filter(|later| later.call >= seen.call);
            let exclusions = later.map(|later| Exclusion::Whole(later.job)).collect();
            let cause = self.cause(first, &Culprits::of(fault));
            return Cause { responses, exclusions, hides_rest: true, ..cause };
        };
        let increments = culprits.increments.iter().copied();
        let exclusions = match culprits.faults[0] {
            CounterFault::FailedIncrement => increments.map(Exclusion::Failure).collect(),
            CounterFault::RepeatedIncrement => increments.map(Exclusion::Once).collect(),
            // Responses before the loss was certain may include the lost increments, or lack others.
            _ => {
                let since =
                    increments.clone().map(|add| call(&self.operations[add])).min().unwrap_or(seen.call);
                let until = self.observations.partition_point(|other| other.call < seen.ret);
                let earlier = first.shortfall.earlier;
                let since = since.min(earlier.map_or(Moment::START, |earlier| earlier.ret));
                let from = self.ends[..until].partition_point(|&end| end <= since);
                let unsure = self.observations[from..until]
                    .iter()
                    .filter(|other| other.ret > since && other.job != seen.job);
                increments.chain(unsure.map(|other| other.job)).map(Exclusion::Whole).collect()
            }
        };
        Cause { responses, exclusions, ..self.cause(first, &culprits) }
    }
}
