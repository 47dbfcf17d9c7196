//! Matches a counter's wrong sum with the increments that can explain it, so that the finding can name its cause.
//!
//! A *fault* is a kind of cause, such as a lost increment, and not a nemesis fault. The *culprits* are the increments to blame.
//!
//! The *gap* is the amount by which the sum is wrong, and a *selection* is a subset of the increments. For example, a
//! sum that is 5 too high matches a failed +5 that was applied, an acknowledged +5 that was applied twice, or a lost
//! -5.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use super::super::sums::Sums;
use super::super::{Cause, call, cite, end};
use super::bounds::Span;
use super::sum;
use crate::collections::collect_tree::CollectTree;
use crate::finding::cause::{self, Evidence, MissedWrite, Persistence, Repetition};
use crate::finding::facts::object::{CounterCause, CounterFault, ObjectFacts, number};
use crate::history::{Moment, Operation, Outcome};

/// The most increments that are tried in all combinations.
const COMBINED: usize = 64;
/// Limits the partial sums that a subset search keeps, and the candidates that it examines.
const SUMS: usize = 1024;

/// The most increments that the facts of a finding list.
const LISTED: usize = 8;

/// The range of amounts by which a response is wrong. `least` is not positive if the sum is within its bounds, but
/// between two possible sums.
pub(super) struct Gap {
    pub(super) seen: Span,
    /// Until this moment the counter was right.
    pub(super) since: Moment,
    /// 1 if it is too high, -1 if too low.
    pub(super) sign: i128,
    pub(super) least: i128,
    pub(super) most: i128,
    /// False if no selection of the increments has the sum, so that losing some cannot explain it.
    pub(super) may_be_loss: bool,
}

/// The gap between the sum that `seen` shows and the possible sums `low..=high`: its direction, and its least and greatest
/// size. A sum inside the range counts as too high, with a least size that is not positive.
pub(super) fn gap(seen: Span, (low, high): (i128, i128)) -> Gap {
    let sum = seen.value;
    let (sign, least, most) =
        if sum < low { (-1, low - sum, high - sum) } else { (1, sum - high, sum - low) };
    Gap { seen, since: Moment::START, sign, least, most, may_be_loss: true }
}

/// The faults that explain a wrong sum, and the positions of increments that fit the first fault.
#[derive(Debug, Clone)]
pub(super) struct Culprits {
    pub(super) faults: Vec<CounterFault>,
    pub(super) increments: Vec<usize>,
}

impl Culprits {
    /// A fault for which no increment is to blame.
    pub(super) fn of(fault: CounterFault) -> Self {
        Self { faults: vec![fault], increments: Vec::new() }
    }

    pub(super) fn facts(&self, operations: &[Operation<'_>]) -> CounterCause {
        let increments = self.increments.iter().take(LISTED).map(|&add| cite(operations, add)).collect();
        let amount = number(self.increments.iter().filter_map(|&add| sum(operations[add].argument())).sum());
        CounterCause {
            fault: self.faults[0],
            increments,
            total: self.increments.len(),
            amount,
            failed: None,
            other_read: None,
        }
    }

    pub(super) fn cause<'h>(&self, facts: ObjectFacts, response: usize) -> Cause<'h> {
        let culprit = self.increments.first().copied().unwrap_or(response);
        let also_fits = self.faults[1..].iter().map(|fault| fault.name()).collect();
        Cause { also_fits, ..Cause::new(self.faults[0].name(), facts, culprit, response) }
    }
}

/// The faults that fit a wrong sum. The first names the anomaly. `matched` are the faults for which increments of the right
/// size exist. `is_old_state` is true if the counter had that sum earlier, and `persistence` says whether later responses
/// recovered.
pub(super) fn fitting_faults(
    matched: &[CounterFault],
    is_old_state: bool,
    persistence: Persistence,
) -> Vec<CounterFault> {
    let causes = cause::causes(Evidence {
        is_old_state,
        persistence,
        missed: matched.contains(&CounterFault::LostIncrement).then_some(MissedWrite::Update),
        failed_write_fits: matched.contains(&CounterFault::FailedIncrement),
        repetition: matched.contains(&CounterFault::RepeatedIncrement).then_some(Repetition::Possible),
    });
    let faults = causes.all().map(|cause| match cause {
        cause::Cause::Lag => CounterFault::StaleRead,
        cause::Cause::FailedWrite => CounterFault::FailedIncrement,
        cause::Cause::RepeatedWrite => CounterFault::RepeatedIncrement,
        cause::Cause::LostWrite | cause::Cause::UndoneDelete => CounterFault::LostIncrement,
        cause::Cause::Unexplained => CounterFault::Unknown,
    });
    faults.collect()
}

fn is_sent_increment(operation: &Operation<'_>) -> bool {
    operation.f() == "add" && !operation.was_never_sent()
}

/// An increment's position among the operations, and its absolute amount.
type Increment = (usize, i128);

/// The increments of one counter that were sent, indexed by outcome and sign for finding those that explain a gap.
#[derive(Default)]
pub(super) struct Increments<'o, 'h> {
    operations: &'o [Operation<'h>],
    /// Indexed by outcome (0 acknowledged, 1 indeterminate, 2 failed), which is the `list` argument of the methods, and
    /// then by sign (0 negative, 1 positive).
    by_outcome: [[Vec<Increment>; 2]; 3],
    applied: Sums,
    failed: Sums,
    /// The sums of all selections of all increments, if they are few.
    selections: OnceCell<Option<BTreeSet<i128>>>,
}

impl<'o, 'h> Increments<'o, 'h> {
    pub(super) fn new(operations: &'o [Operation<'h>]) -> Self {
        let mut all = Self { operations, ..Self::default() };
        for (position, add) in operations.iter().enumerate().filter(|(_, add)| is_sent_increment(add)) {
            let Some(delta) = sum(add.argument()) else { continue };
            let (list, sums) = match add.outcome() {
                Outcome::Ok => (0, &mut all.applied),
                Outcome::Info => (1, &mut all.applied),
                Outcome::Fail => (2, &mut all.failed),
            };
            all.by_outcome[list][usize::from(delta > 0)]
                .extend((delta != 0).then_some((position, delta.abs())));
            sums.add(call(add), delta);
        }
        all
    }

    /// The least and the greatest sum of a selection of the increments that were invoked before `end` and did not fail.
    pub(super) fn range(&self, end: Moment) -> (i128, i128) {
        self.applied.bounds(end)
    }

    /// The fault behind the sum in `gap` if no selection of the increments that were invoked by then and did not fail can have
    /// it; `None` if one may. It is an applied failed increment or a future read if such increments close the gap. Otherwise it
    /// is unknown if some selection of all increments may have the sum, and a phantom if none does.
    pub(super) fn origin(&self, gap: &Gap) -> Option<Culprits> {
        let (seen, none) = (gap.seen, Sums::default());
        if self.applied.explain(&none, seen.ret, seen.value) {
            return None;
        }
        if self.applied.explain(&self.failed, seen.ret, seen.value)
            && let Some(increments) = self.closing(gap, |sign| self.before(2, sign, seen))
        {
            return Some(Culprits { faults: vec![CounterFault::FailedIncrement], increments });
        }
        let later = |sign| self.after(0, sign, seen).chain(self.after(1, sign, seen));
        let is_early =
            self.applied.explain(&none, Moment::END, seen.value) && self.closing(gap, later).is_some();
        Some(Culprits::of(match seen.value {
            _ if is_early => CounterFault::FutureRead,
            sum if self.may_sum_to(sum) => CounterFault::Unknown,
            _ => CounterFault::Phantom,
        }))
    }

    /// Whether a response includes an increment that was invoked after it, whichever earlier increments it may lack.
    pub(super) fn is_from_future(&self, seen: Span) -> bool {
        let origin = self.origin(&gap(seen, self.range(seen.ret)));
        origin.is_some_and(|origin| origin.faults[0] == CounterFault::FutureRead)
    }

    /// The positions of one or more increments whose amounts account for `gap`. `candidates` lists the increments to try for a
    /// sign, 1 or -1. `None` if the bounded search finds none.
    fn closing<I>(&self, gap: &Gap, candidates: impl Fn(i128) -> I) -> Option<Vec<usize>>
    where
        I: Iterator<Item = Increment> + Clone,
    {
        let one = |sign: i128| {
            candidates(sign).take(SUMS).find(|&(_, size)| {
                (gap.least..=gap.most).contains(&(gap.sign * sign * size))
                    && (gap.least > 0
                        || self.applied.explain(&Sums::default(), gap.seen.ret, gap.seen.value - sign * size))
            })
        };
        let most = usize::try_from(gap.least).ok().filter(|&least| least > 0);
        let several = || selection(candidates(gap.sign).take(most?.saturating_add(COMBINED)), gap);
        [1, -1].into_iter().find_map(one).map(|(add, _)| vec![add]).or_else(several)
    }

    /// Whether some selection of all increments, failed ones included, may add up to `total`. False is certain. True is not, if
    /// there are too many sums to enumerate.
    fn may_sum_to(&self, total: i128) -> bool {
        let selections = self.selections.get_or_init(|| {
            let adds = self.operations.iter().filter(|add| is_sent_increment(add));
            let mut deltas = adds.filter_map(|add| sum(add.argument())).filter(|&delta| delta != 0);
            deltas.try_fold(BTreeSet::from([0]), |sums, delta| {
                (sums.len() <= SUMS).then(|| sums.iter().flat_map(|&sum| [sum, sum + delta]).collect())
            })
        });
        match selections {
            Some(sums) => sums.contains(&total),
            None => self.applied.explain(&self.failed, Moment::END, total),
        }
    }

    /// The first `SUMS` increments of this `sign` that were invoked after the response `seen` completed. `list` selects their
    /// outcome: 0 acknowledged, 1 indeterminate, 2 failed.
    fn after(&self, list: usize, sign: i128, seen: Span) -> impl Iterator<Item = Increment> + Clone {
        let all = &self.by_outcome[list][usize::from(sign > 0)];
        let invoked = all.partition_point(|&(add, _)| call(&self.operations[add]) < seen.ret);
        all[invoked..].iter().copied().take(SUMS)
    }

    /// The other increments of this `sign` that were invoked before the response `seen` completed, the latest first. `list`
    /// selects their outcome: 0 acknowledged, 1 indeterminate, 2 failed.
    fn before(&self, list: usize, sign: i128, seen: Span) -> impl Iterator<Item = Increment> + Clone {
        let all = &self.by_outcome[list][usize::from(sign > 0)];
        let invoked = &all[..all.partition_point(|&(add, _)| call(&self.operations[add]) < seen.ret)];
        invoked.iter().rev().copied().filter(move |&(add, _)| add != seen.job)
    }

    /// The faults that would permanently change the counter by the gap, the likeliest first, with the increments for that one:
    /// failed increments that were applied, lost increments, or repeated ones. `None` if no increments match.
    pub(super) fn permanent(&self, gap: &Gap) -> Option<Culprits> {
        let &Gap { seen, since, sign, .. } = gap;
        // Finds increments with one outcome and sign that add up to the gap. Those that ended after the counter was
        // last right are `recent`, and are preferred.
        let select = |list: usize, sign: i128, is_loss: bool| {
            let ended = move |&(add, _): &Increment| end(&self.operations[add]);
            let all =
                self.before(list, sign, seen).filter(|add| !is_loss || list > 0 || ended(add) < seen.call);
            let mut older = 0;
            let most = usize::try_from(gap.least).unwrap_or(usize::MAX).saturating_add(SUMS);
            let near = all.take(most).take_while(|add| {
                older += usize::from(ended(add) < since);
                older <= COMBINED
            });
            let (mut recent, older): (Vec<_>, Vec<_>) = near.partition(|add| ended(add) > since);
            // An increment can be repeated at any later time, so the earliest explains the most.
            if !is_loss {
                recent.reverse();
            }
            let all = || recent.iter().chain(&older).copied();
            let one = |mut adds: Vec<Increment>| {
                adds.retain(|&(_, size)| (gap.least..=gap.most).contains(&size));
                adds.into_iter().min_by_key(|&(_, size)| size).map(|(add, _)| vec![add])
            };
            let several =
                || if is_loss { selection(all(), gap) } else { selection(recent.iter().copied(), gap) };
            // One older increment is likelier than several recent ones. A loss is the exception, since it takes the
            // latest increments.
            match one(recent.clone()) {
                None if is_loss => several().or_else(|| one(older.clone())),
                None => one(older.clone()).or_else(several),
                found => found,
            }
        };
        // An indeterminate increment can be lost only if an earlier response showed it.
        let lost =
            || select(0, -sign, true).or_else(|| select(1, -sign, true).filter(|_| since > Moment::START));
        let failed = select(2, sign, false);
        let lost = gap.may_be_loss.then(lost).flatten();
        let repeated = select(0, sign, false).or_else(|| select(1, sign, false));
        let selections = [
            (CounterFault::FailedIncrement, failed),
            (CounterFault::LostIncrement, lost),
            (CounterFault::RepeatedIncrement, repeated),
        ];
        let mut found: BTreeMap<CounterFault, Vec<usize>> =
            selections.into_iter().filter_map(|(fault, adds)| Some((fault, adds?))).collect_tree();

        // Some old increments add up to almost any gap, so only the closest matches count as evidence.
        let closest = found.values().map(|adds| self.distance(adds, since)).min()?;
        let (close, far): (Vec<CounterFault>, Vec<_>) =
            found.keys().partition(|fault| self.distance(&found[fault], since) == closest);
        let mut faults = fitting_faults(&close, false, Persistence::Permanent);
        faults.extend(far);

        let increments = found.remove(&faults[0])?;
        Some(Culprits { faults, increments })
    }

    /// A key that ranks matches, the best first. A match is better if all its increments ended after `since`, when the
    /// counter was last right, and then if it is a single increment.
    fn distance(&self, adds: &[usize], since: Moment) -> impl Ord + use<> {
        let has_older = adds.iter().any(|&add| end(&self.operations[add]) <= since);
        (has_older, adds.len() > 1)
    }
}

/// The ascending positions of a subset of `increments` whose sizes add up to an amount in `gap.least..=gap.most`, preferring
/// those that come first. `None` if the bounded search finds none.
fn selection(increments: impl Iterator<Item = Increment> + Clone, gap: &Gap) -> Option<Vec<usize>> {
    let largest = increments.clone().map(|(_, size)| size).max()?;
    let (mut increments, mut chosen, mut total) = (increments, Vec::new(), 0);
    // Take increments greedily while much of the gap is left, then solve the rest as a subset-sum problem.
    while gap.least - total > 8 * largest {
        let (add, size) = increments.next()?;
        chosen.push(add);
        total += size;
    }
    // Each sum, with its last increment and the sum before that.
    let mut sums: BTreeMap<i128, Option<(usize, i128)>> = BTreeMap::from([(total, None)]);
    for (add, size) in increments.take(COMBINED) {
        let known: Vec<i128> =
            sums.keys().rev().copied().filter(|sum| sum + size <= gap.most).take(SUMS).collect();
        known.into_iter().for_each(|sum| _ = sums.entry(sum + size).or_insert(Some((add, sum))));
        if let Some((&sum, _)) = sums.range(gap.least..).next() {
            let steps = std::iter::successors(sums[&sum], |(_, before)| sums[before]);
            chosen.extend(steps.map(|(add, _)| add));
            chosen.sort_unstable();
            return Some(chosen);
        }
    }
    None
}
