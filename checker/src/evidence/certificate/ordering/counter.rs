//! An order of a counter, found from one look at it to the next.
//!
//! Additions go unseen until somebody says what the sum was. So only those who looked are put in order, each at a moment that
//! is no earlier than that of the one before. Between two moments lie all additions that had to happen by then, and of the
//! others any selection: whether one has the right sum is a matter of the sums that a selection can have ([`Sums`]). Only of
//! additions that are open at such a moment does it matter later whether they had happened.
//!
//! A look may as well happen at once, or when an addition begins that is needed for it: those are the moments to be tried.
//!
//! Two shortcuts come first: a sum out of reach refutes at once, and a narrow search finds most orders.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};

use super::super::placed::Placed;
use super::super::search::Exhausted;
use super::model::spend;
use super::sums::Sums;
use super::visited::{Used, using};
use crate::evidence::certificate::semantics::counter::Count;
use crate::history::Moment;
use crate::model::{END, Job};

/// Among no more looks than this, every pair is tried for a sum out of reach.
const FEW_LOOKS: usize = 4;

/// How many selections for each look and moment the narrow search follows.
const NARROW: usize = 2;

/// So many additions are sorted in one step.
const ADDITIONS_A_STEP: usize = 64;

/// Whether the strong operations can be ordered, with any of the weak ones between them.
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

/// Whether what can happen between two looks is too little or too much for the difference of their sums.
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
    /// Those who say what the sum was, by their calls.
    looks: Vec<&'a Job<Count>>,
    /// All others.
    additions: Additions<'a>,
    /// How many selections are followed.
    width: usize,
}

/// What is known at the moment of a look.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
struct Here {
    placed: Placed,
    now: Moment,
    sum: i128,
    /// The additions that have happened and are still open.
    used: Used,
}

/// The additions that can lie between two moments.
struct Gap {
    /// What those come to that must, and the sum before.
    sum: i128,
    /// What those add that are over afterwards, and may.
    may: BTreeMap<i128, i128>,
    /// How many selections are enough.
    width: usize,
    /// Those that go on. What adds the same is one sort, the first to end comes first; those that must happen come first.
    open: Vec<Alike>,
}

struct Alike {
    must: bool,
    adds: i128,
    ids: Vec<u32>,
}

impl Search<'_> {
    fn run(&self, steps: &mut u64) -> Result<bool, Exhausted> {
        let mut tried = HashSet::new();
        let mut open = vec![Here::default()];
        while let Some(mut here) = open.pop() {
            // Who sees what there is anyway is in nobody's way.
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

    /// The ways in which a look can come next, at this moment.
    fn look(
        &self,
        here: &Here,
        at: usize,
        moment: Moment,
        is_last: bool,
        steps: &mut u64,
    ) -> Result<Vec<Here>, Exhausted> {
        let Count { found: Some(found), adds } = self.looks[at].op else { return Ok(Vec::new()) };
        let gap = Gap { width: self.width, ..self.additions.gap(here, moment, steps)? };
        let (sum, rests) = (found - gap.sum, gap.rests(steps)?);
        let mut selections = Vec::new();
        if !is_last {
            gap.select(0, sum, &rests, &mut Vec::new(), &mut selections, steps)?;
        } else if rests[0].has(sum) {
            // Nobody will ask which additions it was.
            selections.push(Vec::new());
        }
        let next = |selection: Vec<u32>| {
            let used: Vec<u32> = here.used.iter().copied().chain(selection).collect();
            let used = using(&used, None, &|id| self.additions.all[id as usize].ret < moment);
            Here { placed: here.placed.and(at), now: moment, sum: found + adds, used }
        };
        Ok(selections.into_iter().map(next).collect())
    }
}

impl Gap {
    /// What can be added by all sorts from each one on, together with what is over: the last one is that alone.
    fn rests(&self, steps: &mut u64) -> Result<Vec<Sums>, Exhausted> {
        let rest = |from: usize| {
            let open = self.open[from..].iter().map(|sort| (sort.adds, sort.ids.len() as i128));
            Sums::of_counted(open.chain(self.may.iter().map(|(&adds, &count)| (adds, count))), steps)
        };
        (0..=self.open.len()).map(rest).collect()
    }

    /// The selections among what goes on that leave a sum which the rest can have. Where nothing more must be selected,
    /// nothing more is: whatever has not happened may happen later.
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

/// All additions: those that end, and then those that never do, each by their calls.
struct Additions<'a> {
    all: Vec<&'a Job<Count>>,
    /// How many of them end.
    ending: usize,
    /// The last end among the first ones, up to each that ends.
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

    /// Those that are open at some moment from one to another.
    fn between(&self, from: Moment, to: Moment) -> impl Iterator<Item = (u32, &'a Job<Count>)> {
        let (ending, lasting) = self.all.split_at(self.ending);
        let first = self.last_end.partition_point(|&end| end < from);
        let until = |jobs: &[&Job<Count>]| jobs.partition_point(|job| job.call <= to);
        let places = (first..until(ending)).chain(self.ending..self.ending + until(lasting));
        let numbered = places.map(|at| (u32::try_from(at).unwrap_or(u32::MAX), self.all[at]));
        numbered.filter(move |(_, job)| job.ret >= from)
    }

    /// The moments at which a look may come, from one to another: the last one comes first.
    fn moments(&self, from: Moment, to: Moment) -> Vec<Moment> {
        let calls = self.between(from, to).map(|(_, job)| job.call).filter(|&call| call > from);
        let mut moments: Vec<Moment> = calls.chain([from]).collect();
        moments.sort_unstable_by_key(|&moment| Reverse(moment));
        moments
    }

    /// What can lie between here and a moment.
    fn gap(&self, here: &Here, moment: Moment, steps: &mut u64) -> Result<Gap, Exhausted> {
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
            Alike { must: !sort[0].0, adds: sort[0].1, ids }
        };
        gap.open = sorts.map(sort).collect();
        Ok(gap)
    }
}
