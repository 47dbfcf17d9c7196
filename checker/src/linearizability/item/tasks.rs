//! The tasks of step 4 of the item algorithm (linearizability of a register with unique values): the instantaneous actions that
//! remain once forward zones are cut out of the timeline.
//!
//! A *job* is an operation with the interval in which it must (*mandatory*) or may (*optional*) take effect. A *block* is a
//! chain of values linked by conditional writes, with their writes and reads. With first return f and last call s, it is a
//! *forward zone* if f < s, and must then occupy [f, s]. Otherwise it is *backward*, and fits at one moment. A *blind* write
//! does not depend on the current value.
//!
//! Nothing else happens strictly inside a forward zone [f, s]. So an interval that begins inside a zone begins at the
//! zone's end, and one that ends inside ends at the zone's start. One that lies inside is empty, which is a conflict if
//! its job must take effect. For example, the zone (2, 7) trims a delete over (5, 9) to (7, 9). There are five kinds of
//! task:
//!
//! | kind | made of | state before | state after |
//! |---|---|---|---|
//! | `Delete` | a blind delete; a backward block that begins blindly and ends with a delete | any | absent |
//! | `Absent` | a read of absence; a backward block from a write on absence to a delete | absent | absent |
//! | `Write` | a backward block that begins blindly and stays | any | a value |
//! | `Insert` | a backward block that begins on absence and stays | absent | a value |
//! | `Zone` | a forward zone | absent, if it begins on absence | absent, if it ends with a delete |
//!
//! **Optional conditional deletes.** Observations do not show whether one took effect, because absence does not identify
//! its writer. (a) If it deletes a value that took effect (possibly after unobserved optional conditional writes), the
//! block may or may not end with it. Each ending is a task, and a [`Choice`] selects exactly one. If the value was
//! certainly replaced, the delete had no effect. (b) If it deletes a value whose write is not known to have taken effect,
//! the write and the delete together are an optional blind delete, called when the later of them was. Each underlying
//! blind write allows only one such delete, since it can happen only once.
//!
//! An ending with an earlier call and a later return dominates another.

use super::Conflict;
use super::blocks::{Block, BlockId};
use super::facts::{Facts, ItemError};
use super::zones::{Zones, inside};
use crate::collections::groups::Groups;
use crate::collections::ids::{Id, IdVec, ids, numbered};
use crate::history::Moment;
use crate::linearizability::general::{END, Job, JobId};
use crate::specification::register::{ABSENT, Need, RegisterOp, Symbol};

ids! {
    pub(super) TaskId;
    pub(super) ChoiceId;
}

/// What a task is made of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    Block(BlockId),
    /// A job that is in no block.
    Job(JobId),
    /// Neither a block nor a single job. The task is an optional conditional delete together with the unobserved writes
    /// that it depends on (see [`Task::ending`]).
    Nothing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TaskKind {
    Delete,
    Absent,
    Write,
    Insert,
    /// A forward zone, with whether the item must be absent before it and whether the item is absent after it.
    Zone {
        on_absence: bool,
        leaves_absence: bool,
    },
}

/// An action to be placed at a single moment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Task {
    pub(super) sort: TaskKind,
    pub(super) subject: Subject,
    /// The optional conditional delete that ends it, if one does.
    pub(super) ending: Option<JobId>,
    /// The first and the last moment at which the task may be placed. For a zone, both are the zone's start.
    pub(super) open: Moment,
    pub(super) close: Moment,
    /// If an optional delete ends this task's zone, the end of that zone, which may lie beyond what was cut out of the
    /// timeline. Otherwise [`Moment::START`].
    pub(super) until: Moment,
    pub(super) must: bool,
    /// The choice that it is part of, if it is part of one.
    pub(super) choice: Option<ChoiceId>,
}

impl Task {
    /// A mandatory task that is part of no choice, to be placed at a moment from `open` to `close`.
    pub(super) fn new(sort: TaskKind, subject: Subject, (open, close): (Moment, Moment)) -> Self {
        Self { sort, subject, ending: None, open, close, until: Moment::START, must: true, choice: None }
    }
}

/// A range of tasks, of which exactly one takes effect. `end` is exclusive.
#[derive(Debug, Clone, Copy)]
pub(super) struct Choice {
    first: TaskId,
    end: TaskId,
}

impl Choice {
    pub(super) fn tasks(self) -> impl Iterator<Item = TaskId> + Clone {
        (self.first.index()..self.end.index()).map(TaskId::new)
    }
}

#[derive(Debug)]
pub(super) struct Tasks {
    pub(super) all: IdVec<TaskId, Task>,
    pub(super) choices: IdVec<ChoiceId, Choice>,
}

/// One way for an optional conditional delete to take effect: the delete, with the first return and last call among it and the
/// unobserved optional writes that it depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Ending {
    /// The first return among its jobs.
    ret: Moment,
    /// The last call.
    call: Moment,
    delete: JobId,
}

impl Tasks {
    /// The tasks of all blocks, deletes and reads of absence.
    pub(super) fn new(
        facts: &Facts<'_>,
        blocks: &IdVec<BlockId, Block>,
        zones: &Zones,
    ) -> Result<Self, ItemError> {
        let mut tasks = Self { all: Vec::with_capacity(blocks.len()).into(), choices: IdVec::default() };
        let (endings, deletes) = endings(facts, blocks)?;
        let mut endings = endings.into_iter().peekable();
        for (at, block) in blocks.pairs() {
            let task =
                Task { subject: Subject::Block(at), ..task(block, block.delete, zones, Moment::START) };
            let mut ways = Vec::new();
            while let Some((_, ending)) = endings.next_if(|&(owner, _)| owner == at) {
                ways.push(ending);
            }
            tasks.block(task, block, &ways, zones);
        }
        for (at, job) in numbered(facts.jobs) {
            if let Some(sort) = bare(job) {
                tasks.job(facts, blocks, zones, at, sort)?;
            }
        }
        tasks.optional_deletes(&deletes, zones);
        Ok(tasks)
    }

    /// The moments at which the first task of a choice opens and the last one closes.
    pub(super) fn span(&self, choice: Choice) -> (Moment, Moment) {
        let among = choice.tasks().map(|task| &self.all[task]);
        let from = among.clone().map(|task| task.open).min().unwrap_or_default();
        let to = among.map(|task| task.close.max(task.until)).max().unwrap_or_default();
        (from, to)
    }

    /// Adds `task`, the task of `block`, and one for each undominated ending in `ways` that fits among the `zones`. If there
    /// are several tasks, they form a choice.
    fn block(&mut self, task: Task, block: &Block, ways: &[Ending], zones: &Zones) {
        let choice = ChoiceId::new(self.choices.len());
        let first = self.all.push(task);
        for Ending { ret, call, delete } in undominated(ways, block.first_ret, block.last_call) {
            let delete = Some(delete);
            let longer = Block { first_ret: ret, last_call: call, delete, ..*block };
            if !zones.has_room_for(&longer, block) {
                continue;
            }
            let until = if longer.is_forward() { call } else { Moment::START };
            let way = self::task(&longer, delete, zones, until);
            if way.open <= way.close {
                self.all.push(Task { subject: task.subject, ending: delete, choice: Some(choice), ..way });
            }
        }
        self.close_choice(first, choice);
    }

    /// Groups the tasks from `first` to the end of the list into the choice with the id `choice`, if there are several.
    fn close_choice(&mut self, first: TaskId, choice: ChoiceId) {
        let end = TaskId::new(self.all.len());
        if end.index() - first.index() > 1 {
            self.all[first].choice = Some(choice);
            self.choices.push(Choice { first, end });
        }
    }

    fn job(
        &mut self,
        facts: &Facts<'_>,
        blocks: &IdVec<BlockId, Block>,
        zones: &Zones,
        at: JobId,
        sort: TaskKind,
    ) -> Result<(), Conflict> {
        let job = facts.job(at);
        let (open, close) = zones.cut(job.call, job.ret);
        if open <= close {
            self.all.push(Task { must: job.must, ..Task::new(sort, Subject::Job(at), (open, close)) });
        } else if job.must
            && let Some(zone) = zones.around(job.call, job.ret)
        {
            return Err(inside(facts, &blocks[zone.block], at));
        }
        Ok(())
    }

    /// Adds an optional `Delete` task for each undominated ending in `deletes`: the conditional deletes of values that may not
    /// have been written, each paired with and sorted by its underlying blind write. The tasks of one write form a choice.
    fn optional_deletes(&mut self, deletes: &[(JobId, Ending)], zones: &Zones) {
        for group in deletes.chunk_by(|a, b| a.0 == b.0) {
            let ways: Vec<Ending> = group.iter().map(|&(_, ending)| ending).collect();
            let (first, choice) = (TaskId::new(self.all.len()), ChoiceId::new(self.choices.len()));
            for Ending { ret, call, delete } in undominated(&ways, END, Moment::START) {
                let (open, close) = zones.cut(call, ret);
                if open <= close {
                    let task = Task::new(TaskKind::Delete, Subject::Nothing, (open, close));
                    self.all.push(Task { ending: Some(delete), must: false, choice: Some(choice), ..task });
                }
            }
            if self.all.len() - first.index() == 1 {
                self.all[first].choice = None;
            }
            self.close_choice(first, choice);
        }
    }
}

/// `Delete` for a blind delete, `Absent` for a mandatory job that needs and leaves absence, and `None` for any other job.
fn bare(job: &Job<RegisterOp>) -> Option<TaskKind> {
    match (job.op.need, job.op.set) {
        (Need::Any, Some(ABSENT)) => Some(TaskKind::Delete),
        (Need::Is(ABSENT), None | Some(ABSENT)) if job.must => Some(TaskKind::Absent),
        _ => None,
    }
}

/// The task of a block. `delete` is the conditional delete that ends the block, if any, and `until` becomes
/// `Task::until`. The caller must set `subject`.
fn task(block: &Block, delete: Option<JobId>, zones: &Zones, until: Moment) -> Task {
    let leaves_absence = delete.is_some();
    let (sort, (open, close)) = if block.is_forward() {
        let start = block.first_ret;
        (TaskKind::Zone { on_absence: block.on_absence, leaves_absence }, (start, start))
    } else {
        let sort = match (block.on_absence, leaves_absence) {
            (false, false) => TaskKind::Write,
            (true, false) => TaskKind::Insert,
            (false, true) => TaskKind::Delete,
            (true, true) => TaskKind::Absent,
        };
        (sort, zones.cut(block.last_call, block.first_ret))
    };
    Task { until, ..Task::new(sort, Subject::Nothing, (open, close)) }
}

/// The endings `ways`, each combined with a block's `first_ret` and `last_call`. Omits dominated ones, and those that return
/// before `last_call`.
fn undominated(ways: &[Ending], first_ret: Moment, last_call: Moment) -> Vec<Ending> {
    let mut kept: Vec<Ending> = Vec::new();
    for &Ending { ret, call, delete } in ways.iter().filter(|way| last_call <= way.ret) {
        let way = Ending { ret: ret.min(first_ret), call: call.max(last_call), delete };
        let as_good = |a: &Ending, b: &Ending| a.ret >= b.ret && a.call <= b.call;
        if !kept.iter().any(|other| as_good(other, &way)) {
            kept.retain(|other| !as_good(&way, other));
            kept.push(way);
        }
    }
    kept
}

/// The possible endings of blocks, and those of optional blind writes. Both lists are sorted.
type Endings = (Vec<(BlockId, Ending)>, Vec<(JobId, Ending)>);

/// Finds the ways in which optional conditional deletes can take effect: as endings of blocks, and as endings of optional blind
/// writes. Such a delete is placed at a single moment, together with the optional writes that it depends on. Fails with
/// `Unsuited` if their intervals share no moment, since the item would exist in between.
fn endings(facts: &Facts<'_>, blocks: &IdVec<BlockId, Block>) -> Result<Endings, ItemError> {
    let (mut ends, mut deletes) = (Vec::new(), Vec::new());
    // Of each value, the block that ends with it.
    let mut block_of: Vec<Option<BlockId>> = Vec::new();
    for (at, job) in numbered(facts.jobs) {
        let (Need::Is(value), Some(ABSENT), false) = (job.op.need, job.op.set, job.must) else { continue };
        if value == ABSENT {
            continue;
        }
        if block_of.is_empty() {
            block_of = vec![None; facts.values.len()];
            for (at, block) in blocks.pairs() {
                block_of[block.last as usize] = Some(at);
            }
        }
        let (mut call, mut ret, mut is_possible) = (job.call, job.ret, true);
        let bottom = below(facts, value, |job| {
            // This write must be called before any job that depends on it returns.
            is_possible &= job.call <= ret;
            call = call.max(job.call);
            ret = ret.min(job.ret);
        });
        let ending = Ending { ret, call, delete: at };
        match bottom {
            _ if !is_possible => {}
            ChainOrigin::Value(_) | ChainOrigin::Blind(_) if call > ret => return Err(ItemError::Unsuited),
            ChainOrigin::Value(value) if facts.value(value).heir.is_none() => {
                ends.extend(block_of[value as usize].map(|block| (block, ending)));
            }
            ChainOrigin::Blind(job) => deletes.push((job, ending)),
            ChainOrigin::Value(_) | ChainOrigin::Useless => {}
        }
    }
    ends.sort_unstable();
    deletes.sort_unstable();
    Ok((ends, deletes))
}

/// The origin of a chain of optional conditional writes.
enum ChainOrigin {
    /// This value, which took effect.
    Value(Symbol),
    /// This blind write, which may have happened.
    Blind(JobId),
    /// The chain begins with a write on absence, or cannot happen at all. Either way, the delete cannot make an
    /// existing item absent.
    Useless,
}

/// Follows `value` back through the optional writes that would produce it, calls `pass` for each, and returns where they begin.
fn below(facts: &Facts<'_>, mut value: Symbol, mut pass: impl FnMut(&Job<RegisterOp>)) -> ChainOrigin {
    for _ in 0..facts.values.len() {
        let Some(writer) = facts.value(value).writer else { return ChainOrigin::Useless };
        if facts.taken[writer] {
            return ChainOrigin::Value(value);
        }
        let job = facts.job(writer);
        pass(job);
        match job.op.need {
            Need::Any => return ChainOrigin::Blind(writer),
            Need::Is(under) if under != ABSENT => value = under,
            Need::Is(_) | Need::Not(_) | Need::Never => return ChainOrigin::Useless,
        }
    }
    ChainOrigin::Useless
}

/// Appends the jobs of `task` to `order`, in the order in which they take effect. `reads` holds the reads of each value.
pub(super) fn jobs_of(
    facts: &Facts<'_>,
    blocks: &IdVec<BlockId, Block>,
    task: &Task,
    reads: &Groups<Symbol, JobId>,
    order: &mut Vec<JobId>,
) {
    match task.subject {
        Subject::Job(at) => order.push(at),
        Subject::Nothing => {}
        Subject::Block(at) => {
            let mut value = blocks[at].first;
            let mut next = facts.value(value).writer;
            while let Some(writer) = next {
                order.push(writer);
                if value == ABSENT {
                    break;
                }
                order.extend(reads.of(value));
                next = facts.value(value).heir;
                value = next.and_then(|heir| facts.job(heir).op.set).unwrap_or(ABSENT);
            }
        }
    }
    if let Some(ending) = task.ending {
        let from = order.len();
        order.push(ending);
        if let Need::Is(mut value) = facts.job(ending).op.need {
            while let Some(writer) = facts.value(value).writer.filter(|&writer| !facts.taken[writer]) {
                order.push(writer);
                match facts.job(writer).op.need {
                    Need::Is(under) => value = under,
                    _ => break,
                }
            }
        }
        order[from..].reverse();
    }
}
