//! Runs the item algorithm (linearizability of a register with unique values) on a history that is still growing. The prefix
//! that is final is discarded.
//!
//! A *job* is an operation with the interval in which it may take effect. A *conflict* is a few jobs that are suspected to
//! contradict each other. A *block* is a chain of values linked by conditional writes, with their writes and reads. The part
//! for one value is a *cluster*. A block with first return f and last call s is a *forward zone* if f < s. The *sweep* orders
//! *tasks* (blocks, deletes and reads of absence), and a *choice* is a set of alternative tasks. An *opaque refusal* is a
//! failed condition that does not report the value it observed.
//!
//! A [`Window`] holds the jobs that may still matter, and the *carry*, which summarises all earlier ones as the states
//! in which they can leave the sweep (each a [`WindowStart`]). An open or indeterminate operation is an optional job
//! without a return. [`Window::conflict`] runs the algorithm on the window's jobs, starting from the carry. The window
//! is about as large as the number of concurrent operations, so this takes microseconds.
//!
//! **What can be discarded.** Let p be the first call among the open operations: no future completion was called before
//! p. A block A is *dead* if there is another forward zone Z with f(Z) < p and f(A) < s(Z). A future observer of A would
//! be called after f(Z), which puts Z before A; but A precedes Z. So a dead block is final, and a later read of its value
//! is a conflict whether or not the block is kept. Deletes and reads of absence are final once they complete.
//!
//! Example: A has f = 2, Z has f = 4 and s = 5, and p = 7. Then A is dead: a read of A called at 7 would be stale.
//!
//! Let T be the first moment at which a task of a live block opens, or p if that is earlier. If T is inside a zone or an
//! open choice, move it back to where that begins. Everything that opens before T is final, so every later sweep has the
//! same prefix up to T. Its states are the carry: whether the item exists, and which tasks are open until when. The jobs
//! of tasks that open before T are discarded, and so are optional jobs that need a value which was certainly replaced.
//!
//! *Chains.* A chain of conditional writes can be one block for the whole run. Let m be its last value that is certainly
//! current by p: a job of cluster m or later returned before p. Any later observation of an earlier value is a conflict,
//! so the chain is cut at m. Two jobs replace its head: a write of m that returns at f, and a read of m whose call is the
//! last call of the head. That read has no return, since every future job returns later than all earlier ones.
//!
//! **What is missed.** Opaque refusals are not checked. An optional conditional delete of a value that may never have
//! been written (an indeterminate, unobserved write) counts as a delete that is available at any time. If a sweep reaches
//! its limits, nothing is discarded. So a window may miss a conflict, but never reports a false one. The whole history is
//! checked after the run.

use super::Conflict;
use super::absence::{self, Start, SweepResult};
use super::blocks::{self, Block, BlockId, Link};
use super::facts::{Facts, ItemError};
use super::tasks::{Subject, Task, TaskId, TaskKind, Tasks};
use super::zones::{self, Zones};
use crate::collections::ids::{Id, IdVec, numbered};
use crate::history::Moment;
use crate::linearizability::general::{END, Job, JobId, Limits};
use crate::specification::register::{ABSENT, Need, RegisterOp};

/// One possible state of the sweep at the start of a window.
#[derive(Debug, Clone, PartialEq, Eq)]
struct WindowStart {
    absent: bool,
    /// The open tasks: their kind and their deadline.
    open: Vec<(TaskKind, Moment)>,
}

/// An operation that needs nothing and changes nothing, such as a read that has not returned.
pub(crate) const SILENT: RegisterOp = RegisterOp { need: Need::Any, set: None };

/// The part of a history that may still matter.
#[derive(Debug)]
pub(crate) struct Window {
    /// The heads of chains that were cut, then all other jobs in call order.
    jobs: Vec<Job<RegisterOp>>,
    heads: usize,
    carry: Vec<WindowStart>,
    /// Everything that opened before this moment is in the carry.
    from: Moment,
}

/// The facts, blocks, zones and tasks of a window's jobs.
struct Analysis<'w> {
    facts: Facts<'w>,
    blocks: IdVec<BlockId, Block>,
    zones: Zones,
    tasks: Tasks,
    /// The tasks from this one on are in the carry.
    carried: TaskId,
    starts: Vec<Start>,
}

impl Window {
    pub(crate) fn new() -> Self {
        let carry = vec![WindowStart { absent: true, open: Vec::new() }];
        Self { jobs: Vec::new(), heads: 0, carry, from: Moment::START }
    }

    pub(crate) fn len(&self) -> usize {
        self.jobs.len()
    }

    pub(crate) fn jobs_mut(&mut self) -> &mut [Job<RegisterOp>] {
        &mut self.jobs
    }

    /// Adds `op` as an optional job without a return. `call` must be later than the call of every job in the window.
    pub(crate) fn push(&mut self, op: RegisterOp, call: Moment) {
        self.jobs.push(Job { op, call, ret: END, must: false });
    }

    /// The job that was called at the moment `call`; `None` if there is none or it has been discarded.
    pub(crate) fn called_at(&mut self, call: Moment) -> Option<&mut Job<RegisterOp>> {
        let jobs = &mut self.jobs[self.heads..];
        let index = jobs.binary_search_by_key(&call, |job| job.call).ok()?;
        jobs.get_mut(index)
    }

    /// Returns a conflict if the jobs so far cannot be ordered; `None` if they can, or if the sweep exceeds `limits`. All
    /// values are below `values`. Fails if the jobs do not suit the algorithm, as when a value has two writers, since the
    /// window can then decide nothing, now or later.
    pub(crate) fn conflict(&self, values: usize, limits: Limits) -> Result<Option<Conflict>, RepeatedValues> {
        let found = self.analysis(values).and_then(|analysis| {
            match absence::go_on(&analysis.tasks, &analysis.starts, limits) {
                Err(SweepResult::Dead { at }) => Err(Conflict { suspects: Vec::new(), at }.into()),
                Ok(()) | Err(SweepResult::Order(_) | SweepResult::Undecided { .. }) => Ok(()),
            }
        });
        match found {
            Ok(()) => Ok(None),
            Err(ItemError::Conflict(conflict)) => Ok(Some(conflict)),
            Err(ItemError::Unsuited) => Err(RepeatedValues),
        }
    }

    /// Discards the jobs that are final, and summarises them in the carry. All values are below `values`. `open` is the first
    /// call among open operations, or the next moment. Discards nothing after a conflict, or if the sweep exceeds `limits`.
    pub(crate) fn forget(&mut self, values: usize, open: Moment, limits: Limits) {
        let Ok(analysis) = self.analysis(values) else { return };
        let moment = analysis.certain_until(open).max(self.from);
        let Ok(starts) = absence::until(&analysis.tasks, &analysis.starts, moment, limits) else { return };
        let mut carry: Vec<WindowStart> = Vec::new();
        for start in starts {
            let one = analysis.carry(&start);
            if !carry.contains(&one) {
                carry.push(one);
            }
        }
        let Retained { kept, excluded, mut heads, .. } = analysis.still_needed(moment, open);
        let cut = heads.len() + kept.iter().take(self.heads).filter(|&&kept| kept).count();
        for at in excluded {
            self.jobs[at.index()].op.need = Need::Never;
        }
        let rest = self.jobs.iter().zip(kept.iter()).filter(|&(_, &kept)| kept);
        heads.extend(rest.map(|(job, _)| job.clone()));
        *self = Self { jobs: heads, heads: cut, carry, from: moment };
    }

    fn analysis(&self, values: usize) -> Result<Analysis<'_>, ItemError> {
        let facts = Facts::new(&self.jobs, values)?;
        let blocks = blocks::find(&facts)?;
        let zones = zones::order(&facts, &blocks)?;
        let mut tasks = Tasks::new(&facts, &blocks, &zones)?;
        for task in tasks.all.iter_mut() {
            if task.subject == Subject::Nothing {
                task.close = END;
                task.choice = None;
            } else {
                // The operations before `from` are forgotten, so a task that was kept must not take effect among them.
                task.open = task.open.max(self.from);
            }
        }
        tasks.forget_choices_of_nothing();
        let carried = TaskId::new(tasks.all.len());
        let starts = self.carry.iter().map(|carry| self.start(carry, &zones, &mut tasks)).collect();
        Ok(Analysis { facts, blocks, zones, tasks, carried, starts })
    }

    /// Adds the open tasks of a carried state to `tasks`, and returns that state as a start for the sweep.
    fn start(&self, carry: &WindowStart, zones: &Zones, tasks: &mut Tasks) -> Start {
        let task = |&(sort, close): &(TaskKind, Moment)| {
            Task::new(sort, Subject::Nothing, zones.cut(self.from, close))
        };
        let open = carry.open.iter().map(task).map(|task| tasks.all.push(task)).collect();
        Start { absent: carry.absent, open }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RepeatedValues;

impl Analysis<'_> {
    /// The moment before which everything is final (T in the module comment). `open` is the first call among open operations.
    fn certain_until(&self, open: Moment) -> Moment {
        let alive = self.alive(open);
        let mut moment = open;
        for task in self.tasks.all.iter() {
            if let Subject::Block(block) = task.subject
                && alive[block]
            {
                moment = moment.min(task.open);
            }
        }
        loop {
            let mut earlier = self.zones.at(moment).map_or(moment, |zone| zone.start);
            for &choice in self.tasks.choices.iter() {
                let (from, to) = self.tasks.span(choice);
                if from < earlier && earlier <= to {
                    earlier = from;
                }
            }
            if earlier == moment {
                return moment;
            }
            moment = earlier;
        }
    }

    /// For each block, whether it is not dead, and so may still be observed. `open` is the first call among open operations.
    fn alive(&self, open: Moment) -> IdVec<BlockId, bool> {
        // Among the zones that began before `open`: the latest end with its block, and the second latest end.
        let (mut last, mut second) = ((Moment::START, None), Moment::START);
        for zone in self.zones.spans.iter().filter(|zone| zone.start < open) {
            if zone.end > last.0 {
                second = last.0;
                last = (zone.end, Some(zone.block));
            } else {
                second = second.max(zone.end);
            }
        }
        let horizon = |at: BlockId| if Some(at) == last.1 { second } else { last.0 };
        self.blocks.pairs().map(|(at, block)| block.first_ret >= horizon(at)).collect()
    }

    fn carry(&self, start: &Start) -> WindowStart {
        let carried = |&at: &TaskId| {
            let Task { sort, subject, close, .. } = self.tasks.all[at];
            // A delete that is available at any time is derived again from its jobs, as long as they are kept.
            let comes_back = subject == Subject::Nothing && at < self.carried;
            (!comes_back).then_some((sort, close))
        };
        let mut open: Vec<(TaskKind, Moment)> = start.open.iter().filter_map(carried).collect();
        open.sort_by_key(|&(_, close)| close);
        WindowStart { absent: start.absent, open }
    }

    /// Determines which jobs to keep, and which chains to cut, if the carry extends to `moment`. `open` is the first call among
    /// open operations.
    fn still_needed(&self, moment: Moment, open: Moment) -> Retained {
        let mut left = Retained {
            kept: vec![true; self.facts.jobs.len()].into(),
            gone: vec![false; self.facts.values.len()],
            excluded: Vec::new(),
            heads: Vec::new(),
        };
        let mut chain = Vec::new();
        for task in self.tasks.all.iter() {
            match task.subject {
                Subject::Job(at) => left.kept[at] &= task.open >= moment,
                Subject::Nothing => {}
                Subject::Block(at) => {
                    let block = &self.blocks[at];
                    blocks::links(&self.facts, block.first, &mut chain);
                    if task.open < moment {
                        left.leave_out(&chain);
                    } else if block.is_forward() && task.ending.is_none() {
                        left.cut(block, &chain, open);
                    }
                }
            }
        }
        self.leave_out_dependents(&mut left, open);
        left
    }

    /// Marks in `left` as discarded the jobs that constrain nothing, or need a value that was discarded or certainly replaced
    /// by another job. An optional job called at or after `open` may still complete, so it is kept, and listed in `excluded` if
    /// it needs such a value.
    fn leave_out_dependents(&self, left: &mut Retained, open: Moment) {
        for (at, job) in numbered(self.facts.jobs) {
            let may_be_open = !job.must && job.call >= open;
            let Need::Is(value) = job.op.need else {
                let matters = job.op != SILENT && job.op.need != Need::Never;
                left.kept[at] &= matters || may_be_open;
                continue;
            };
            let fact = self.facts.value(value);
            let is_replaced = fact.heir.is_some() && value != ABSENT && !self.facts.taken[at];
            if !left.gone[value as usize] && !is_replaced {
                continue;
            }
            if may_be_open {
                left.excluded.push(at);
                continue;
            }
            left.kept[at] = false;
            if let Some(new) = job.op.set.filter(|&new| new != ABSENT && !self.facts.taken[at]) {
                left.gone[new as usize] = true;
            }
        }
    }
}

/// Which of a window's jobs are kept when its final prefix is discarded, and the jobs that replace the heads of cut chains.
struct Retained {
    kept: IdVec<JobId, bool>,
    /// Values that can no longer be observed.
    gone: Vec<bool>,
    /// Operations that may still be open, and can no longer take effect unless their response says that they did.
    excluded: Vec<JobId>,
    /// For each chain that is cut, the write and the read that replace its head.
    heads: Vec<Job<RegisterOp>>,
}

impl Retained {
    fn leave_out(&mut self, links: &[Link]) {
        for link in links {
            self.kept[link.writer] = false;
            self.gone[link.value as usize] |= link.value != ABSENT;
        }
    }

    /// Discards the part of `chain` before its last value that is certainly current by `open`, and adds the write and the read
    /// that replace that part to `heads`. Does nothing if there is no such value, or it is the first.
    fn cut(&mut self, block: &Block, chain: &[Link], open: Moment) {
        let Some(cut) = chain.iter().rposition(|link| link.value != ABSENT && link.first_ret() < open) else {
            return;
        };
        if cut == 0 {
            return;
        }
        let (before, at) = (&chain[..cut], &chain[cut]);
        let last_call = before.iter().map(Link::last_call).max().unwrap_or_default().max(at.call);
        self.leave_out(before);
        self.kept[at.writer] = false;
        let need = if block.on_absence { Need::Is(ABSENT) } else { Need::Any };
        let write = RegisterOp { need, set: Some(at.value) };
        let read = RegisterOp { need: Need::Is(at.value), set: None };
        self.heads.push(Job { op: write, call: Moment::START, ret: block.first_ret, must: true });
        self.heads.push(Job { op: read, call: last_call, ret: END, must: true });
    }
}
