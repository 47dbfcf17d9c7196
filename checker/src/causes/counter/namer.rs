//! Names the wrong sums that the weaker checks of a counter find, as the scan of its strong responses does.

use rustc_hash::FxHashMap;

use super::super::{Cause, call, end};
use super::bounds::Span;
use super::culprits::{Culprits, Gap, Increments};
use super::{scan, sum};
use crate::finding::Facts;
use crate::finding::facts::object::{CounterCause, CounterFault, ObjectFacts};
use crate::history::{Moment, Operation, Outcome};

/// A response that a check found wrong.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WrongSum {
    pub(crate) place: usize,
    pub(crate) sum: i128,
    /// The least and the greatest sum that the check allows.
    pub(crate) expected: (i128, i128),
    pub(crate) rule: Rule,
}

/// The rule that a response breaks, which limits the faults that fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    /// It includes the increments acknowledged before it, and none invoked after it.
    Bounds,
    /// It shows the final sum.
    Final,
    /// It is the sum of some increments.
    Origin,
}

impl Rule {
    fn admits(self, fault: CounterFault) -> bool {
        match fault {
            CounterFault::StaleRead | CounterFault::Unknown => self == Self::Bounds,
            CounterFault::LostIncrement => self != Self::Origin,
            _ => true,
        }
    }
}

/// The cause of some responses.
#[derive(Clone)]
struct Known {
    is_minimum: bool,
    cause: CounterCause,
    also_fits: Vec<&'static str>,
    culprit: usize,
}

/// The permanent causes in one direction, each with the total size of those so far.
type Shifts = Vec<(i128, usize)>;

pub(crate) struct Namer<'o, 'h> {
    operations: &'o [Operation<'h>],
    increments: Increments<'o, 'h>,
    known: Vec<Known>,
    by_response: FxHashMap<usize, usize>,
    /// For sums that are too high, and too low.
    shifts: [Shifts; 2],
    /// The first response with each sum that no increment is to blame for.
    firsts: FxHashMap<i128, usize>,
}

impl<'o, 'h> Namer<'o, 'h> {
    /// `operations` are those of one counter.
    pub(crate) fn new(operations: &'o [Operation<'h>]) -> Self {
        let (by_response, firsts) = Default::default();
        let (increments, shifts) = (Increments::new(operations), Default::default());
        let mut namer = Self { operations, increments, known: Vec::new(), by_response, shifts, firsts };
        for Cause { facts, also_fits, culprit, responses, .. } in scan(operations) {
            let Facts::Object(ObjectFacts::CounterOutOfBounds { is_minimum, cause, .. }) = facts else {
                continue;
            };
            namer.by_response.extend(responses.into_iter().map(|response| (response, namer.known.len())));
            namer.remember(Known { is_minimum, cause, also_fits, culprit });
        }
        // Earlier reads may lag, so the last one shows best by how much the counter is too high.
        let is_read = |read: &Operation<'_>| read.f() != "add" && read.outcome() == Outcome::Ok;
        if let Some(place) = operations.iter().rposition(is_read)
            && let Some(sum) = operations[place].result().and_then(sum)
            && let expected @ (_, high) = namer.increments.range(end(&operations[place]))
            && sum > high
        {
            namer.find(WrongSum { place, sum, expected, rule: Rule::Origin });
        }
        namer
    }

    fn remember(&mut self, known: Known) {
        if known.cause.total > 0 {
            let shifts = &mut self.shifts[usize::from(known.is_minimum)];
            let size = sum(&known.cause.amount).map_or(0, i128::abs);
            shifts.push((shifts.last().map_or(0, |&(total, _)| total) + size, self.known.len()));
        }
        self.known.push(known);
    }

    /// The cause of a wrong sum. `facts` states the rule that it breaks.
    pub(crate) fn cause(
        &mut self,
        wrong: WrongSum,
        facts: impl FnOnce(CounterCause) -> ObjectFacts,
    ) -> Cause<'h> {
        let Known { cause, also_fits, culprit, .. } = self.find(wrong);
        Cause { also_fits, ..Cause::new(cause.fault.name(), facts(cause), culprit, wrong.place) }
    }

    fn find(&mut self, wrong: WrongSum) -> Known {
        let WrongSum { place, sum, expected: (low, high), rule } = wrong;
        let (is_minimum, distance) = (sum < low, (low - sum).max(sum - high));
        let fits = |known: &&Known| {
            rule.admits(known.cause.fault) && (distance <= 0 || known.is_minimum == is_minimum)
        };
        let own = self.by_response.get(&place).map(|&at| &self.known[at]).filter(fits);
        // Otherwise, the first permanent cause that is large enough together with those before it.
        let shifts = &self.shifts[usize::from(is_minimum)];
        let shift =
            shifts.get(shifts.partition_point(|&(total, _)| total < distance)).filter(|_| distance > 0);
        let is_in_time =
            |known: &&Known| call(&self.operations[known.culprit]) < end(&self.operations[place]);
        if let Some(known) = own.or(shift.map(|&(_, at)| &self.known[at]).filter(fits).filter(is_in_time)) {
            return known.clone();
        }
        let explained = shifts.last().map_or(0, |&(total, _)| total);
        let known = self.by_itself(wrong, if explained < distance { explained } else { 0 });
        self.remember(known.clone());
        known
    }

    /// The cause of a response that the scan does not explain, such as an eventually consistent read. Known causes have
    /// `explained` a part of its distance from the bounds.
    fn by_itself(
        &mut self,
        WrongSum { place, sum, expected: (low, high), rule }: WrongSum,
        explained: i128,
    ) -> Known {
        let response = &self.operations[place];
        let seen = Span { job: place, call: call(response), ret: end(response), value: sum, delta: 0 };
        let (sign, least, most) = match sum {
            _ if sum < low => (-1, low - sum - explained, high - sum),
            _ if sum > high => (1, sum - high - explained, sum - low),
            _ => (1, 0, 0),
        };
        let origin = self.increments.origin(&seen);
        let may_be_loss = origin.is_none() && rule != Rule::Origin;
        let gap = Gap { seen, since: Moment::START, sign, least, most, may_be_loss };
        let permanent = (least > 0).then(|| self.increments.permanent(&gap)).flatten();
        let otherwise = origin.unwrap_or(match rule {
            Rule::Bounds => CounterFault::Unknown,
            Rule::Final => CounterFault::LostIncrement,
            Rule::Origin => CounterFault::Phantom,
        });
        let culprits = permanent
            .filter(|_| otherwise != CounterFault::FutureRead)
            .unwrap_or_else(|| Culprits::of(otherwise));
        let also_fits = culprits.faults[1..].iter().map(|fault| fault.name()).collect();
        let culprit =
            culprits.increments.first().copied().unwrap_or(*self.firsts.entry(sum).or_insert(place));
        Known { is_minimum: sum < low, cause: culprits.facts(self.operations), also_fits, culprit }
    }
}
