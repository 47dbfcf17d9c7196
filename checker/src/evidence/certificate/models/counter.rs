//! Verifies linearizability counterexamples of counters, which are 0 at first.
//!
//! The *members* (the counterexample's operations) are *strong*: they count as recorded. All others are *weak*: optional, and
//! without their responses.
//!
//! | operation and outcome | the sum before it | what it adds |
//! |---|---|---|
//! | `add` d, ok | what it `observed`, if anything | d |
//! | `add` d, info | any | d |
//! | `read`, ok → n | n; null is 0 | nothing |
//!
//! The search orders only the *looks*: the operations that observed the sum.
//!
//! Each look gets a moment no earlier than the previous one. Between two moments lie all increments that must have applied
//! by then, and any subset of the others, which is a subset-sum problem ([`Sums`]). Only for increments still open at a
//! moment does it matter later whether they were applied. A look need only be tried at its earliest moment, or when an
//! increment begins.
//!
//! Example: +2 is acknowledged before a read begins, and +3 overlaps the read. It may return 2 or 5, but not 3.
//!
//! Two shortcuts come first: a sum out of bounds fails at once, and a narrow search finds most orders.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

use serde_json::Value;

use super::super::placed::Placed;
use super::super::search::{Exhausted, spend};
use super::super::semantics::Interpretation;
use super::super::symbols::Symbols;
use super::sums::Sums;
use super::visited::{Used, using};
use crate::evidence::{integer, ok_result};
use crate::history::{Moment, Operation, Outcome};
use crate::specification::{END, Job};

/// What an operation observed of the counter's sum, and what it then added.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(in super::super) struct Count {
    /// The sum that it observed before adding, if any.
    pub(in super::super) found: Option<i128>,
    pub(in super::super) adds: i128,
}

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    _: &[&'h Value],
    _: &mut Symbols<'h>,
) -> Option<Interpretation<Count>> {
    let sum = |value: &Value| if value.is_null() { Some(0) } else { integer(value) };
    match operation.f() {
        "add" => {
            let adds = integer(operation.argument())?;
            let found = operation.observed().filter(|_| operation.outcome() == Outcome::Ok).and_then(sum);
            let weak = Count { found: None, adds };
            Some(Interpretation::in_time(Count { found, adds }, weak))
        }
        "read" if !operation.is_eventual() => ok_result(operation)
            .and_then(sum)
            .map(|sum| Interpretation::look(Count { found: Some(sum), adds: 0 })),
        _ => None,
    }
}

/// With at most this many looks, each pair is first tested for a difference that the increments cannot produce.
const FEW_LOOKS: usize = 4;

/// How many subsets of the open increments the first, incomplete search follows for each look and moment.
const NARROW: usize = 2;

/// How many increments can be scanned for the cost of one step of the search budget.
const ADDITIONS_A_STEP: usize = 64;

/// Whether the strong operations have a linearization, with any of the weak ones between them. Deducts its work from the budget
/// `steps`, and fails if that runs out.
pub(in super::super) fn can_be_ordered(
    strong: &[&Job<Count>],
    weak: &[&Job<Count>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    let (mut looks, additions): (Vec<&Job<Count>>, Vec<_>) =
        strong.iter().chain(weak).copied().partition(|job| job.op.found.is_some());
    looks.sort_by_key(|job| job.call);
    let start =
        Job { op: Count { found: Some(0), adds: 0 }, call: Moment::START, ret: Moment::START, must: true };
    let is_refuted = |look: &&Job<Count>| {
        let mut earlier = looks.iter().copied().chain([&start]).filter(|earlier| earlier.ret < look.call);
        earlier.any(|earlier| is_out_of_reach(earlier, look, strong.iter().chain(weak).copied()))
    };
    if looks.len() <= FEW_LOOKS && looks.iter().any(is_refuted) {
        return Ok(false);
    }
    let mut search = Search { looks, additions: Additions::new(additions), width: NARROW };
    let share = *steps / 2;
    let mut left = share;
    let is_found = search.run(&mut left) == Ok(true);
    *steps -= share - left;
    search.width = usize::MAX;
    Ok(is_found || search.run(steps)?)
}

/// Whether the difference between the sums of two looks is outside the bounds that the increments between them allow.
fn is_out_of_reach<'j>(
    first: &Job<Count>,
    second: &Job<Count>,
    all: impl Iterator<Item = &'j Job<Count>>,
) -> bool {
    let (Some(before), Some(after)) = (first.op.found, second.op.found) else { return false };
    let (mut least, mut most) = (first.op.adds, first.op.adds);
    for job in all.filter(|&job| !std::ptr::eq(job, first) && !std::ptr::eq(job, second)) {
        let adds = job.op.adds;
        if job.must && first.ret < job.call && job.ret < second.call {
            (least, most) = (least + adds, most + adds);
        } else if job.ret >= first.call && job.call <= second.ret {
            (least, most) = (least + adds.min(0), most + adds.max(0));
        }
    }
    !(least..=most).contains(&(after - before))
}

struct Search<'a> {
    /// The operations that observed the sum, in call order.
    looks: Vec<&'a Job<Count>>,
    /// All other operations.
    additions: Additions<'a>,
    /// How many subsets are followed.
    width: usize,
}

/// The search state at the moment of a look.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
struct Configuration {
    placed: Placed,
    now: Moment,
    sum: i128,
    /// The increments that were applied and are still open.
    used: Used,
}

/// The increments that can apply between two moments.
struct Gap {
    /// The previous sum plus the increments that must apply.
    sum: i128,
    /// The number of optional increments of each amount that end within the gap.
    may: BTreeMap<i128, i128>,
    /// How many subsets to find at most.
    width: usize,
    /// The increments still open after the gap, grouped by amount. Required groups come first; each is sorted by end.
    open: Vec<IncrementGroup>,
}

struct IncrementGroup {
    must: bool,
    adds: i128,
    ids: Vec<u32>,
}

impl Search<'_> {
    fn run(&self, steps: &mut u64) -> Result<bool, Exhausted> {
        let mut tried = HashSet::new();
        let mut open = vec![Configuration::default()];
        while let Some(mut here) = open.pop() {
            // A read of the current sum can be placed at once without losing an order.
            for at in here.placed.open(self.looks.len()).collect::<Vec<_>>() {
                let Job { op, call, .. } = self.looks[at];
                if *call <= here.now && *op == (Count { found: Some(here.sum), adds: 0 }) {
                    here.placed = here.placed.and(at);
                }
            }
            let left: Vec<usize> = here.placed.open(self.looks.len()).collect();
            let Some(deadline) = left.iter().map(|&at| self.looks[at].ret).min() else { return Ok(true) };
            if here.now > deadline || !tried.insert(here.clone()) {
                continue;
            }
            let is_last = left.len() == 1;
            for at in left.into_iter().take_while(|&at| self.looks[at].call <= deadline) {
                for moment in self.additions.moments(here.now.max(self.looks[at].call), deadline) {
                    open.extend(self.look(&here, at, moment, is_last, steps)?);
                }
            }
        }
        Ok(false)
    }

    /// The successor states if the look at position `at` comes next, at `moment`. `is_last` says that no other look remains.
    fn look(
        &self,
        here: &Configuration,
        at: usize,
        moment: Moment,
        is_last: bool,
        steps: &mut u64,
    ) -> Result<Vec<Configuration>, Exhausted> {
        let Count { found: Some(found), adds } = self.looks[at].op else { return Ok(Vec::new()) };
        let gap = Gap { width: self.width, ..self.additions.gap(here, moment, steps)? };
        let (sum, rests) = (found - gap.sum, gap.rests(steps)?);
        let mut selections = Vec::new();
        if !is_last {
            gap.select(0, sum, &rests, &mut Vec::new(), &mut selections, steps)?;
        } else if rests[0].has(sum) {
            // After the last look, it does not matter which increments were applied.
            selections.push(Vec::new());
        }
        let next = |selection: Vec<u32>| {
            let used: Vec<u32> = here.used.iter().copied().chain(selection).collect();
            let used = using(&used, None, &|id| self.additions.all[id as usize].ret < moment);
            Configuration { placed: here.placed.and(at), now: moment, sum: found + adds, used }
        };
        Ok(selections.into_iter().map(next).collect())
    }
}

impl Gap {
    /// Entry `i` holds the subset sums of the still open increments in `open[i..]` together with the optional ones that end
    /// in the gap (`may`). The last entry is for `may` alone.
    fn rests(&self, steps: &mut u64) -> Result<Vec<Sums>, Exhausted> {
        let rest = |from: usize| {
            let open = self.open[from..].iter().map(|sort| (sort.adds, sort.ids.len() as i128));
            Sums::of_counted(open.chain(self.may.iter().map(|(&adds, &count)| (adds, count))), steps)
        };
        (0..=self.open.len()).map(rest).collect()
    }

    /// Adds to `found`, up to `self.width` in all, the subsets of the open increments from group `from` on that add up to `sum`
    /// together with some that end in the gap. Each is a list of ids that starts with `selected`, the choice from earlier
    /// groups. `rests` comes from `Gap::rests`. No more optional increments are selected than needed, since they can apply later.
    fn select(
        &self,
        from: usize,
        sum: i128,
        rests: &[Sums],
        selected: &mut Vec<u32>,
        found: &mut Vec<Vec<u32>>,
        steps: &mut u64,
    ) -> Result<(), Exhausted> {
        spend(steps)?;
        let sort = self.open.get(from).filter(|sort| sort.must || !rests[self.open.len()].has(sum));
        let Some(sort) = sort else {
            found.extend(rests[self.open.len()].has(sum).then(|| selected.clone()));
            return Ok(());
        };
        let (before, mut left) = (selected.len(), sum);
        for count in 0..=sort.ids.len() {
            if found.len() < self.width && rests[from + 1].has(left) {
                self.select(from + 1, left, rests, selected, found, steps)?;
            }
            selected.extend(sort.ids.get(count));
            left -= sort.adds;
        }
        selected.truncate(before);
        Ok(())
    }
}

/// All increments: first those that end, then those that never do, each in call order.
struct Additions<'a> {
    all: Vec<&'a Job<Count>>,
    /// How many increments in `all` have an end.
    ending: usize,
    /// The running maximum of the end times in `all[..ending]`.
    last_end: Vec<Moment>,
}

impl<'a> Additions<'a> {
    fn new(mut all: Vec<&'a Job<Count>>) -> Self {
        all.sort_by_key(|job| (job.ret == END, job.call));
        let ending = all.partition_point(|job| job.ret != END);
        let mut last = Moment::START;
        let last_end = all[..ending].iter().map(|job| {
            last = job.ret.max(last);
            last
        });
        Self { last_end: last_end.collect(), ending, all }
    }

    /// The increments whose intervals overlap `from..=to`, each with its id: its position in `all`.
    fn between(&self, from: Moment, to: Moment) -> impl Iterator<Item = (u32, &'a Job<Count>)> {
        let (ending, lasting) = self.all.split_at(self.ending);
        let first = self.last_end.partition_point(|&end| end < from);
        let until = |jobs: &[&Job<Count>]| jobs.partition_point(|job| job.call <= to);
        let positions = (first..until(ending)).chain(self.ending..self.ending + until(lasting));
        let numbered = positions.map(|at| (u32::try_from(at).unwrap_or(u32::MAX), self.all[at]));
        numbered.filter(move |(_, job)| job.ret >= from)
    }

    /// The moments in `from..=to` at which to try a look, latest first: `from`, and each later call of an increment.
    fn moments(&self, from: Moment, to: Moment) -> Vec<Moment> {
        let calls = self.between(from, to).map(|(_, job)| job.call).filter(|&call| call > from);
        let mut moments: Vec<Moment> = calls.chain([from]).collect();
        moments.sort_unstable_by_key(|&moment| Reverse(moment));
        moments
    }

    /// The increments not yet applied in the search state `here` that can apply from its moment until `moment`.
    fn gap(&self, here: &Configuration, moment: Moment, steps: &mut u64) -> Result<Gap, Exhausted> {
        let mut gap = Gap { sum: here.sum, may: BTreeMap::new(), width: usize::MAX, open: Vec::new() };
        let mut open: Vec<(bool, i128, Moment, u32)> = Vec::new();
        let unused = self.between(here.now, moment).filter(|(id, _)| here.used.binary_search(id).is_err());
        for (nth, (id, job)) in unused.enumerate() {
            if nth % ADDITIONS_A_STEP == 0 {
                spend(steps)?;
            }
            let adds = job.op.adds;
            match (job.ret < moment, job.must) {
                (true, true) => gap.sum += adds,
                (true, false) => *gap.may.entry(adds).or_default() += 1,
                (false, must) => open.push((!must, adds, job.ret, id)),
            }
        }
        open.sort_unstable();
        let sorts = open.chunk_by(|one, other| (one.0, one.1) == (other.0, other.1));
        let sort = |sort: &[(bool, i128, Moment, u32)]| {
            let ids = sort.iter().map(|&(.., id)| id).collect();
            IncrementGroup { must: !sort[0].0, adds: sort[0].1, ids }
        };
        gap.open = sorts.map(sort).collect();
        Ok(gap)
    }
}
