//! Names the wrong sums that a counter's checks other than linearizability find. It reuses the *scan*, the parent module's pass
//! over the strongly consistent responses, so that one fault has the same name in every check.
//!
//! A *fault* is a kind of cause, such as a lost increment. A cause is *permanent* if the counter did not recover from it. A
//! response's *bounds* are the least and the greatest sum that the increments allow.

use rustc_hash::FxHashMap;

use super::super::{Cause, call, cite, end};
use super::bounds::Span;
use super::culprits::{Culprits, Increments, gap};
use super::{scan, sum};
use crate::finding::Facts;
use crate::finding::facts::object::{CounterCause, CounterFault, ObjectFacts};
use crate::history::{Operation, Outcome};

/// A counter's response whose sum a check found wrong, with the sums that were allowed and the rule that it breaks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WrongSum {
    /// The response's index among the counter's operations.
    pub(crate) position: usize,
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
    /// It shows the final sum. `is_selection` is true if some subset of the increments may add up to the response's
    /// sum. `rival` is another final read, which may include the increments that this one lacks.
    Final { is_selection: bool, rival: Option<usize> },
    /// It is the sum of some increments.
    Origin,
}

impl Rule {
    fn admits(self, fault: CounterFault) -> bool {
        match fault {
            CounterFault::StaleRead | CounterFault::Unknown => self == Self::Bounds,
            CounterFault::LostIncrement => {
                matches!(self, Self::Bounds | Self::Final { is_selection: true, .. })
            }
            _ => true,
        }
    }
}

/// A diagnosed cause of wrong sums, kept so that other responses can be attributed to it.
#[derive(Clone)]
struct Known {
    /// Whether the sums were too low.
    is_minimum: bool,
    cause: CounterCause,
    also_fits: Vec<&'static str>,
    culprit: usize,
}

impl WrongSum {
    /// Whether the sum is within `self.expected` once it is corrected by `size`: upwards if `is_minimum` (the sum was too low),
    /// else downwards.
    fn is_explained_by(&self, size: i128, is_minimum: bool) -> bool {
        let sum = if is_minimum { self.sum + size } else { self.sum - size };
        (self.expected.0..=self.expected.1).contains(&sum)
    }
}

impl Known {
    fn size(&self) -> i128 {
        sum(&self.cause.amount).map_or(0, i128::abs)
    }
}

/// The permanent causes that moved the counter in one direction. Each entry has the total of the amounts by which this cause
/// and the earlier ones moved it, and the cause's index in `Namer::known`.
type Shifts = Vec<(i128, usize)>;

pub(crate) struct Namer<'o, 'h> {
    operations: &'o [Operation<'h>],
    increments: Increments<'o, 'h>,
    known: Vec<Known>,
    by_response: FxHashMap<usize, usize>,
    /// Index 0 is for sums that are too high, and 1 for sums that are too low.
    shifts: [Shifts; 2],
    /// For each sum, the first response that returned it. That response is the culprit if no increment is to blame.
    firsts: FxHashMap<i128, usize>,
}

impl<'o, 'h> Namer<'o, 'h> {
    /// Scans the `operations` of one counter, and remembers the causes of its wrong sums.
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
        if let Some(position) = operations.iter().rposition(is_read)
            && let Some(sum) = operations[position].result().and_then(sum)
            && let expected @ (_, high) = namer.increments.range(end(&operations[position]))
            && sum > high
        {
            namer.find(WrongSum { position, sum, expected, rule: Rule::Origin });
        }
        namer
    }

    fn remember(&mut self, known: Known) {
        if known.cause.total > 0 {
            let shifts = &mut self.shifts[usize::from(known.is_minimum)];
            shifts.push((shifts.last().map_or(0, |&(total, _)| total) + known.size(), self.known.len()));
        }
        self.known.push(known);
    }

    /// The cause of a wrong sum: one that is already known if it fits, or else a new one, which may be remembered for later
    /// calls. A loss is reported as divergence if another final read may include the increments. `facts` turns the diagnosed
    /// `CounterCause` into the facts of the finding, which state the broken rule.
    pub(crate) fn cause(
        &mut self,
        wrong: WrongSum,
        facts: impl FnOnce(CounterCause) -> ObjectFacts,
    ) -> Cause<'h> {
        let Known { mut cause, mut also_fits, mut culprit, .. } = self.find(wrong);
        if let Rule::Final { rival: Some(rival), .. } = wrong.rule
            && cause.fault == CounterFault::LostIncrement
        {
            cause = Culprits::of(CounterFault::Diverged).facts(self.operations);
            cause.other_read = Some(cite(self.operations, rival));
            (also_fits, culprit) = (Vec::new(), *self.firsts.entry(wrong.sum).or_insert(wrong.position));
        }
        Cause { also_fits, ..Cause::new(cause.fault.name(), facts(cause), culprit, wrong.position) }
    }

    fn find(&mut self, wrong: WrongSum) -> Known {
        let WrongSum { position, sum, expected: (low, high), rule } = wrong;
        let (is_minimum, distance) = (sum < low, (low - sum).max(sum - high));
        let fits = |known: &&Known| {
            rule.admits(known.cause.fault) && (distance <= 0 || known.is_minimum == is_minimum)
        };
        let own = self.by_response.get(&position).map(|&at| &self.known[at]).filter(fits);
        if matches!(rule, Rule::Final { .. }) {
            // No other response is checked, so one cause must explain the whole difference.
            let others = self.known.iter().filter(|_| distance > 0).filter(fits);
            let is_exact =
                |known: &&Known| known.size() > 0 && wrong.is_explained_by(known.size(), known.is_minimum);
            let known = own.into_iter().chain(others).find(is_exact).cloned();
            return known.unwrap_or_else(|| self.by_itself(wrong, 0));
        }
        // Take the scan's cause for this response, or else the first permanent cause whose running total covers the
        // distance. Only a read that may lag can be off by less than that total.
        let shifts = &self.shifts[usize::from(is_minimum)];
        let shift =
            shifts.get(shifts.partition_point(|&(total, _)| total < distance)).filter(|&&(total, _)| {
                distance > 0 && (rule == Rule::Origin || wrong.is_explained_by(total, is_minimum))
            });
        let is_in_time =
            |known: &&Known| call(&self.operations[known.culprit]) < end(&self.operations[position]);
        if let Some(known) = own.or(shift.map(|&(_, at)| &self.known[at]).filter(fits).filter(is_in_time)) {
            return known.clone();
        }
        let explained = shifts.last().map_or(0, |&(total, _)| total);
        let known = self.by_itself(wrong, if explained < distance { explained } else { 0 });
        if distance > 0 {
            self.remember(known.clone());
        }
        known
    }

    /// The cause of a response that the scan does not explain, such as an eventually consistent read. `explained` is
    /// the part of its distance from the bounds that known causes account for.
    fn by_itself(&mut self, wrong: WrongSum, explained: i128) -> Known {
        let WrongSum { position, sum, expected, rule } = wrong;
        let response = &self.operations[position];
        let seen = Span { job: position, call: call(response), ret: end(response), value: sum, delta: 0 };
        let mut gap = gap(seen, expected);
        gap.least -= explained;
        gap.most -= if rule == Rule::Origin { 0 } else { explained };
        let origin = self.increments.origin(&gap);
        gap.may_be_loss = origin.is_none() && rule.admits(CounterFault::LostIncrement);
        let otherwise =
            origin.filter(|origin| rule.admits(origin.faults[0])).unwrap_or(Culprits::of(match rule {
                Rule::Bounds => CounterFault::Unknown,
                _ if gap.may_be_loss => CounterFault::LostIncrement,
                _ => CounterFault::Phantom,
            }));
        let may_last = gap.least > 0 && otherwise.faults[0] != CounterFault::FutureRead;
        let culprits = may_last.then(|| self.increments.permanent(&gap)).flatten().unwrap_or(otherwise);
        let is_open = culprits.faults[0] == CounterFault::Phantom && matches!(rule, Rule::Final { .. });
        let (culprits, failed) = match is_open.then(|| self.loss_beside_failure(seen, expected)).flatten() {
            Some((lost, failed)) => (lost, Some(cite(self.operations, failed))),
            None => (culprits, None),
        };
        let also_fits = culprits.faults[1..].iter().map(|fault| fault.name()).collect();
        let culprit =
            culprits.increments.first().copied().unwrap_or(*self.firsts.entry(sum).or_insert(position));
        let cause = CounterCause { failed, ..culprits.facts(self.operations) };
        Known { is_minimum: sum < expected.0, cause, also_fits, culprit }
    }

    /// Explains the sum of the response `seen`, which is outside the range `expected`, by two faults: it includes failed
    /// increments, and lacks acknowledged ones. Returns the lost increments, and the index of the first failed one among the
    /// operations; `None` if no increments fit. The provenance check reports the failed ones.
    fn loss_beside_failure(&self, seen: Span, expected: (i128, i128)) -> Option<(Culprits, usize)> {
        let failed = self.increments.origin(&gap(seen, self.increments.range(seen.ret)))?.increments;
        let &first = failed.first()?;
        let amount: i128 = failed.iter().filter_map(|&add| sum(self.operations[add].argument())).sum();
        let rest =
            Some(gap(Span { value: seen.value - amount, ..seen }, expected)).filter(|rest| rest.least > 0)?;
        let lost = self.increments.permanent(&rest)?;
        (lost.faults[0] == CounterFault::LostIncrement).then_some((lost, first))
    }
}
