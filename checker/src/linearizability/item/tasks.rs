//! What is left once forward zones have been cut out of the timeline: tasks without length.
//!
//! A forward zone occupies [f, s] and nothing else happens strictly inside. So a window that begins inside a
//! zone begins at the zone's end, one that ends inside ends at the zone's start, and one that lies inside is
//! empty: a contradiction, if its job must take effect. What remains are moments, of five sorts:
//!
//! | sort | made of | state before | state after |
//! |---|---|---|---|
//! | `Delete` | a blind delete; a backward block that begins blindly and ends with a delete | any | absent |
//! | `Absent` | a read of absence; a backward block from a write on absence to a delete | absent | absent |
//! | `Write` | a backward block that begins blindly and stays | any | a value |
//! | `Insert` | a backward block that begins on absence and stays | absent | a value |
//! | `Zone` | a forward zone | absent, if it begins on absence | absent, if it ends with a delete |
//!
//! **Optional conditional deletes.** Whether one took effect is not decided by what was observed: the state
//! that it leaves has no name. There are two cases. (a) It deletes a value that took effect (perhaps through
//! optional conditional writes on top of it, which nobody saw): then the block may end with it or not, and
//! each ending is a task of its own; a [`Choice`] says that the block is exactly one of them. If the value
//! was replaced for certain, it never took effect. (b) It deletes a value that did not take effect for
//! certain. Then the two together are an optional blind delete, called when the last of them was; but only
//! one such delete for each blind write at the bottom, since that can happen only once.
//!
//! Of several endings, one that asks for less (returns later, was called earlier) is at least as good.

use super::blocks::{Block, BlockId};
use super::facts::{Facts, Trouble};
use super::zones::{Zones, inside};
use super::{Conflict, Reads};
use crate::collections::ids::{Id, IdVec, ids, numbered};
use crate::history::Moment;
use crate::linearizability::general::{END, Job, JobId};
use crate::model::register::{ABSENT, Need, RegisterOp, Symbol};

ids! {
    /// The number of a task.
    pub(super) TaskId;
    /// The number of a choice.
    pub(super) ChoiceId;
}

/// What a task is made of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    /// A block.
    Block(BlockId),
    /// A job that is in no block.
    Job(JobId),
    /// The blind write at the bottom of an optional conditional delete: see [`Task::ending`].
    Nothing,
}

/// The sort of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TaskKind {
    Delete,
    Absent,
    Write,
    Insert,
    /// With what it needs and what it leaves.
    Zone {
        on_absence: bool,
        leaves_absence: bool,
    },
}

/// Something to be placed at one moment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Task {
    pub(super) sort: TaskKind,
    pub(super) subject: Subject,
    /// The optional conditional delete that ends it, if one does.
    pub(super) ending: Option<JobId>,
    /// The first and the last moment. For a zone, its start, twice.
    pub(super) open: Moment,
    pub(super) close: Moment,
    /// The end of a zone that is longer than what was cut out, else [`Moment::START`].
    pub(super) until: Moment,
    /// Whether it must take place.
    pub(super) must: bool,
    /// The choice that it is part of, if it is part of one.
    pub(super) choice: Option<ChoiceId>,
}

/// Exactly one of some tasks takes place: those from one on, up to another.
#[derive(Debug, Clone, Copy)]
pub(super) struct Choice {
    first: TaskId,
    end: TaskId,
}

impl Choice {
    /// Its tasks.
    pub(super) fn tasks(self) -> impl Iterator<Item = TaskId> + Clone {
        (self.first.index()..self.end.index()).map(TaskId::new)
    }
}

/// All that is to be placed.
#[derive(Debug)]
pub(super) struct Tasks {
    pub(super) all: IdVec<TaskId, Task>,
    pub(super) choices: IdVec<ChoiceId, Choice>,
}

/// One way in which a conditional delete may end something.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Ending {
    /// The first return of all that is in it.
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
    ) -> Result<Self, Trouble> {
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

    /// Forgets the choices between optional deletes that are in no block. They come last.
    pub(super) fn forget_choices_of_nothing(&mut self) {
        let of_blocks =
            self.choices.iter().filter(|choice| self.all[choice.first].subject != Subject::Nothing);
        self.choices = of_blocks.copied().collect();
    }

    /// When the first task of a choice opens, and when the last one is over.
    pub(super) fn span(&self, choice: Choice) -> (Moment, Moment) {
        let among = choice.tasks().map(|task| &self.all[task]);
        let from = among.clone().map(|task| task.open).min().unwrap_or_default();
        let to = among.map(|task| task.close.max(task.until)).max().unwrap_or_default();
        (from, to)
    }

    /// A block, and the ways in which it may end.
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

    /// Makes a choice of the tasks from `first` on, if there are several.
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
            let subject = Subject::Job(at);
            self.all.push(Task {
                sort,
                subject,
                ending: None,
                open,
                close,
                until: Moment::START,
                must: job.must,
                choice: None,
            });
        } else if job.must
            && let Some(zone) = zones.around(job.call, job.ret)
        {
            return Err(inside(facts, &blocks[zone.block], at));
        }
        Ok(())
    }

    /// Optional conditional deletes of values that did not take effect for certain, grouped by what is at the
    /// bottom of them.
    fn optional_deletes(&mut self, deletes: &[(JobId, Ending)], zones: &Zones) {
        for group in deletes.chunk_by(|a, b| a.0 == b.0) {
            let ways: Vec<Ending> = group.iter().map(|&(_, ending)| ending).collect();
            let (first, choice) = (TaskId::new(self.all.len()), ChoiceId::new(self.choices.len()));
            for Ending { ret, call, delete } in undominated(&ways, END, Moment::START) {
                let (open, close) = zones.cut(call, ret);
                if open <= close {
                    let (sort, subject) = (TaskKind::Delete, Subject::Nothing);
                    self.all.push(Task {
                        sort,
                        subject,
                        ending: Some(delete),
                        open,
                        close,
                        until: Moment::START,
                        must: false,
                        choice: Some(choice),
                    });
                }
            }
            if self.all.len() - first.index() == 1 {
                self.all[first].choice = None;
            }
            self.close_choice(first, choice);
        }
    }
}

/// What a job is that is in no block, if it is to be placed.
fn bare(job: &Job<RegisterOp>) -> Option<TaskKind> {
    match (job.op.need, job.op.set) {
        (Need::Any, Some(ABSENT)) => Some(TaskKind::Delete),
        (Need::Is(ABSENT), None | Some(ABSENT)) if job.must => Some(TaskKind::Absent),
        _ => None,
    }
}

/// The task of a block that ends with this delete, if with any.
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
    Task { sort, subject: Subject::Nothing, ending: None, open, close, until, must: true, choice: None }
}

/// The ways to end, cut to what the block leaves of them, without those that another is at least as good as.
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

/// Of blocks that optional conditional deletes may end, and of jobs at the bottom of such as may be blind deletes, the
/// ways to do so. Both sorted.
type Endings = (Vec<(BlockId, Ending)>, Vec<(JobId, Ending)>);

/// What optional conditional deletes may do.
///
/// Such a delete takes place at one moment with the optional writes below it. Where they have no moment in common, since
/// a write must have happened before the delete was called, the item would be there in between: that is not known here.
fn endings(facts: &Facts<'_>, blocks: &IdVec<BlockId, Block>) -> Result<Endings, Trouble> {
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
            // All that is above has ended by then, or later.
            is_possible &= job.call <= ret;
            call = call.max(job.call);
            ret = ret.min(job.ret);
        });
        let ending = Ending { ret, call, delete: at };
        match bottom {
            _ if !is_possible => {}
            Bottom::Value(_) | Bottom::Blind(_) if call > ret => return Err(Trouble::Unsuited),
            Bottom::Value(value) if facts.value(value).heir.is_none() => {
                ends.extend(block_of[value as usize].map(|block| (block, ending)));
            }
            Bottom::Blind(job) => deletes.push((job, ending)),
            Bottom::Value(_) | Bottom::Useless => {}
        }
    }
    ends.sort_unstable();
    deletes.sort_unstable();
    Ok((ends, deletes))
}

/// What is under a value.
enum Bottom {
    /// This value, which took effect.
    Value(Symbol),
    /// This blind write, which may have happened.
    Blind(JobId),
    /// Nothing that could make a difference: a write on absence, or none.
    Useless,
}

/// Walks from a value down to what took effect, past the optional writes that would bring it.
fn below(facts: &Facts<'_>, mut value: Symbol, mut pass: impl FnMut(&Job<RegisterOp>)) -> Bottom {
    for _ in 0..facts.values.len() {
        let Some(writer) = facts.value(value).writer else { return Bottom::Useless };
        if facts.taken[writer] {
            return Bottom::Value(value);
        }
        let job = facts.job(writer);
        pass(job);
        match job.op.need {
            Need::Any => return Bottom::Blind(writer),
            Need::Is(under) if under != ABSENT => value = under,
            Need::Is(_) | Need::Not(_) | Need::Never => return Bottom::Useless,
        }
    }
    Bottom::Useless
}

/// The jobs of a task, in order.
pub(super) fn jobs_of(
    facts: &Facts<'_>,
    blocks: &IdVec<BlockId, Block>,
    task: &Task,
    reads: &Reads,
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
