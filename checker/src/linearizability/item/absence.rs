//! Step 4: orders the tasks. Absence has many writers, so a read of absence does not identify its delete.
//!
//! Between tasks, the only state is whether the item exists. A sweep over the timeline places every task, and tracks the
//! open ones: writes, inserts, reads of absence, and unused deletes. A task is *due* at the end of its interval.
//!
//! | when | what is done |
//! |---|---|
//! | absent | every open `Absent` is placed |
//! | a value | every open `Write` is placed |
//! | absence ends (a `Write` is due, or a `Zone` that needs nothing begins) | first the open `Insert` that is due first, then every open `Write` |
//! | a `Delete` is due | absence ends, as above, and begins again |
//! | an `Insert` or `Absent` is due, or a `Zone` on absence begins, and there is a value | the open `Delete` that is due first is used (after every open `Write`); if there is none, this state is dead |
//!
//! Example: the item exists, deletes are open over (3, 9) and (4, 20), and a read of absence over (5, 6). At 6 the read
//! is due, so the sweep uses the delete that is due at 9 and keeps the other.
//!
//! **Why this is exact.** (i) No task needs a value, so absence dominates a value: whatever is possible from a value is
//! possible from absence, by placing an open write first. (ii) A delete that is deferred until it is due, or until
//! absence is needed, serves every task that it would have served earlier: such a task is either still open, or became
//! due and so needed absence. Placing it when it is due, even if it is optional, costs nothing by (i). (iii) Open deletes
//! differ only in their deadlines, so by an exchange argument the one that is due first can be used first. The same holds
//! for inserts. (iv) An insert just before absence ends anyway costs nothing, and neither does a write when there is a
//! value, or just before a delete.
//!
//! **Choices.** A block that may end with one of several optional deletes, or with none, has one task for each case. The
//! sweep follows them all, each as a [`SweepState`], and drops dominated states: absence beats a value, fewer open
//! obligations beat more, and more unused deletes with later deadlines beat fewer. In practice there are two or three
//! states while a choice is open, and one otherwise. Each event costs one step per state.
//!
//! If a choice extends a zone beyond what was cut out of the timeline, its state is *busy* until the zone ends. Tasks
//! that are due meanwhile are placed before the zone; a mandatory task that both opens and is due inside it kills the
//! state.
//!
//! Cost: O(m log m) for m tasks while there is one state.

use super::sweep_state::{LogId, SweepState, prune};
use super::tasks::{ChoiceId, Task, TaskId, TaskKind, Tasks};
use crate::collections::ids::{Id, IdVec};
use crate::history::Moment;
use crate::linearizability::general::{END, Exhausted, Limits};

#[derive(Debug)]
pub(super) enum SweepResult {
    /// The tasks in a legal order.
    Order(Vec<TaskId>),
    /// The last state died at this moment.
    Dead {
        at: Moment,
    },
    Undecided {
        at: Moment,
        why: Exhausted,
    },
}

/// An event of the sweep. Events at the same moment are processed in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SweepEvent {
    /// A choice has to be made.
    Choose(ChoiceId),
    /// A task's interval begins.
    Open(TaskId),
    /// A task's interval ends.
    Due(TaskId),
    /// A zone begins.
    Begin(TaskId),
    /// A choice makes no difference from here on.
    Forget(ChoiceId),
}

/// A moment and an event, packed into one integer that sorts by both, because there are many.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct PackedEvent(u64);

impl PackedEvent {
    // What happens at one moment happens in this order.
    const CHOOSE: u64 = 0;
    const OPEN: u64 = 1;
    const DUE: u64 = 2;
    const BEGIN: u64 = 3;
    const FORGET: u64 = 4;

    const WHAT: u64 = (1 << 29) - 1;

    /// Tasks and choices are below 2^29: there are no more jobs than events, and those are numbered in 30 bits.
    fn new(moment: Moment, event: SweepEvent) -> Self {
        let (kind, what) = match event {
            SweepEvent::Choose(choice) => (Self::CHOOSE, choice.index()),
            SweepEvent::Open(task) => (Self::OPEN, task.index()),
            SweepEvent::Due(task) => (Self::DUE, task.index()),
            SweepEvent::Begin(task) => (Self::BEGIN, task.index()),
            SweepEvent::Forget(choice) => (Self::FORGET, choice.index()),
        };
        Self(u64::from(u32::from(moment)) << 32 | kind << 29 | what as u64)
    }

    fn parts(self) -> (Moment, SweepEvent) {
        let what = (self.0 & Self::WHAT) as usize;
        let event = match self.0 >> 29 & 7 {
            Self::CHOOSE => SweepEvent::Choose(ChoiceId::new(what)),
            Self::OPEN => SweepEvent::Open(TaskId::new(what)),
            Self::DUE => SweepEvent::Due(TaskId::new(what)),
            Self::BEGIN => SweepEvent::Begin(TaskId::new(what)),
            _ => SweepEvent::Forget(ChoiceId::new(what)),
        };
        (Moment::from((self.0 >> 32) as u32), event)
    }
}

struct Sweep<'t> {
    tasks: &'t Tasks,
    steps: Vec<PackedEvent>,
    ways: Vec<SweepState>,
    /// Deletes that are open and never due.
    lasting: Vec<TaskId>,
    /// The placed tasks, each with a link to the previous entry of the same state.
    log: IdVec<LogId, (TaskId, Option<LogId>)>,
}

/// An initial state for a sweep, possibly carried over from an earlier sweep.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Start {
    /// Whether there is no item.
    pub(super) absent: bool,
    pub(super) open: Vec<TaskId>,
}

impl Start {
    /// The beginning of a history: there is no item, and nothing is open.
    pub(super) const EMPTY: Self = Self { absent: true, open: Vec::new() };
}

/// Places all tasks, from the beginning.
pub(super) fn sweep(tasks: &Tasks, limits: Limits) -> SweepResult {
    let mut sweep = Sweep::new(tasks, &[Start::EMPTY]);
    match sweep.run(None, limits) {
        Ok(()) => SweepResult::Order(sweep.placed(sweep.ways[0].last)),
        Err(ended) => ended,
    }
}

/// Checks that all tasks can be placed from one of these states. Tasks that are open in any of them do not open again.
pub(super) fn go_on(tasks: &Tasks, from: &[Start], limits: Limits) -> Result<(), SweepResult> {
    Sweep::new(tasks, from).run(None, limits)
}

/// Sweeps up to `moment`, and returns the states from which a later sweep can resume. No zone or choice may span
/// `moment`.
pub(super) fn until(
    tasks: &Tasks,
    from: &[Start],
    moment: Moment,
    limits: Limits,
) -> Result<Vec<Start>, SweepResult> {
    let mut sweep = Sweep::new(tasks, from);
    sweep.run(Some(moment), limits)?;
    let start = |way: &SweepState| {
        let lasting = sweep.lasting[way.spent..].iter().copied();
        let due_first = way.inserts.iter().chain(&way.deletes).map(|&(_, task)| task);
        let open = way.writes.iter().chain(&way.absents).copied().chain(due_first).chain(lasting).collect();
        Start { absent: way.absent, open }
    };
    Ok(sweep.ways.iter().map(start).collect())
}

/// All events, in order. Tasks that are open from the start get only a `Due` event.
fn steps(tasks: &Tasks, from: &[Start]) -> Vec<PackedEvent> {
    let mut steps = Vec::with_capacity(tasks.all.len() * 2);
    let is_open = |at: TaskId| from.iter().any(|start| start.open.contains(&at));
    for (at, task) in tasks.all.pairs() {
        if let TaskKind::Zone { .. } = task.sort {
            steps.push(PackedEvent::new(task.open, SweepEvent::Begin(at)));
            continue;
        }
        if !is_open(at) {
            steps.push(PackedEvent::new(task.open, SweepEvent::Open(at)));
        }
        if !is_lasting(task) || is_open(at) {
            steps.push(PackedEvent::new(task.close, SweepEvent::Due(at)));
        }
    }
    for (at, &choice) in tasks.choices.pairs() {
        let (from, to) = tasks.span(choice);
        steps.push(PackedEvent::new(from, SweepEvent::Choose(at)));
        steps.push(PackedEvent::new(to, SweepEvent::Forget(at)));
    }
    steps.sort_unstable();
    steps
}

/// Whether a task is a delete without a deadline that is available to every state.
fn is_lasting(task: &Task) -> bool {
    task.sort == TaskKind::Delete && task.close == END && task.choice.is_none()
}

/// Forks every state once for each task of the choice.
fn branches(ways: &[SweepState], tasks: &Tasks, choice: ChoiceId) -> Vec<SweepState> {
    let among = tasks.choices[choice];
    let choose = |way: &SweepState, task: TaskId| {
        let mut way = way.clone();
        way.chosen.push((choice, task));
        way
    };
    ways.iter().flat_map(|way| among.tasks().map(move |task| choose(way, task))).collect()
}

impl<'t> Sweep<'t> {
    fn new(tasks: &'t Tasks, from: &[Start]) -> Self {
        let way = |start: &Start| {
            let of_sort = |sort: TaskKind| {
                let open = start.open.iter().copied();
                open.filter(move |&task| tasks.all[task].sort == sort)
            };
            let by_due = |sort| of_sort(sort).map(|task| (tasks.all[task].close, task)).collect();
            SweepState {
                absent: start.absent,
                busy_until: Moment::START,
                writes: of_sort(TaskKind::Write).collect(),
                absents: of_sort(TaskKind::Absent).collect(),
                inserts: by_due(TaskKind::Insert),
                deletes: by_due(TaskKind::Delete),
                spent: 0,
                chosen: Vec::new(),
                last: None,
            }
        };
        Self {
            tasks,
            lasting: Vec::new(),
            steps: steps(tasks, from),
            ways: from.iter().map(way).collect(),
            log: Vec::with_capacity(tasks.all.len()).into(),
        }
    }

    /// Processes all events, or those before `until`.
    fn run(&mut self, until: Option<Moment>, limits: Limits) -> Result<(), SweepResult> {
        let mut spent = 0;
        let mut ways = std::mem::take(&mut self.ways);
        for at in 0..self.steps.len() {
            let (now, event) = self.steps[at].parts();
            if until.is_some_and(|until| until <= now) {
                break;
            }
            spent += ways.len() as u64;
            if spent > limits.steps {
                return Err(SweepResult::Undecided { at: now, why: Exhausted::Steps });
            }
            for way in &mut ways {
                self.leave_zone(way, now);
            }
            match event {
                SweepEvent::Open(task) if is_lasting(&self.tasks.all[task]) => {
                    self.lasting.push(task);
                    continue;
                }
                SweepEvent::Choose(choice) => ways = branches(&ways, self.tasks, choice),
                _ => ways.retain_mut(|way| self.happen(way, event, at)),
            }
            if ways.is_empty() {
                return Err(SweepResult::Dead { at: now });
            }
            if ways.len() > 1 {
                prune(&mut ways);
            }
        }
        for way in &mut ways {
            self.leave_zone(way, until.unwrap_or(END));
        }
        self.ways = ways;
        Ok(())
    }

    /// Leaves the state's zone, if it has ended by now.
    fn leave_zone(&mut self, way: &mut SweepState, now: Moment) {
        if way.is_busy() && way.busy_until <= now {
            way.busy_until = Moment::START;
            self.begin_absence(way);
        }
    }

    /// Applies an event to a state. Returns false if the state dies.
    fn happen(&mut self, way: &mut SweepState, event: SweepEvent, step: usize) -> bool {
        let tasks = self.tasks;
        match event {
            SweepEvent::Choose(_) => {}
            SweepEvent::Forget(over) => way.chosen.retain(|&(choice, _)| choice != over),
            SweepEvent::Open(at) | SweepEvent::Due(at) | SweepEvent::Begin(at)
                if !way.concerns(at, &tasks.all[at]) => {}
            SweepEvent::Open(at) => self.open(way, at, &tasks.all[at]),
            SweepEvent::Due(at) => return self.due(way, at, &tasks.all[at]),
            SweepEvent::Begin(at) => return self.begin(way, at, &tasks.all[at], step),
        }
        true
    }

    fn place(&mut self, way: &mut SweepState, task: TaskId) {
        way.last = Some(self.log.push((task, way.last)));
    }

    fn open(&mut self, way: &mut SweepState, at: TaskId, task: &Task) {
        let free = !way.is_busy();
        match task.sort {
            TaskKind::Write if free && !way.absent => self.place(way, at),
            TaskKind::Absent if free && way.absent => self.place(way, at),
            TaskKind::Write => way.writes.push(at),
            TaskKind::Absent => way.absents.push(at),
            TaskKind::Insert => {
                way.inserts.insert((task.close, at));
            }
            TaskKind::Delete => {
                way.deletes.insert((task.close, at));
            }
            TaskKind::Zone { .. } => {}
        }
    }

    /// Handles a task's deadline. Returns false if a task that is needed cannot be placed.
    fn due(&mut self, way: &mut SweepState, at: TaskId, task: &Task) -> bool {
        let entry = (task.close, at);
        let is_open = match task.sort {
            TaskKind::Write => way.writes.contains(&at),
            TaskKind::Absent => way.absents.contains(&at),
            TaskKind::Insert => way.inserts.contains(&entry),
            TaskKind::Delete => way.deletes.remove(&entry),
            TaskKind::Zone { .. } => false,
        };
        if !is_open {
            return true;
        }
        if way.is_busy() {
            // Its whole interval lies inside the zone.
            return !task.must;
        }
        match task.sort {
            TaskKind::Write => self.end_absence(way),
            TaskKind::Absent => return self.need_absence(way),
            TaskKind::Insert => {
                if !self.need_absence(way) {
                    return false;
                }
                way.inserts.remove(&entry);
                self.place(way, at);
                self.begin_value(way);
            }
            TaskKind::Delete => {
                self.end_absence(way);
                self.place(way, at);
                self.begin_absence(way);
            }
            TaskKind::Zone { .. } => {}
        }
        true
    }

    /// Begins a zone. Returns false if that is impossible.
    fn begin(&mut self, way: &mut SweepState, at: TaskId, task: &Task, step: usize) -> bool {
        let TaskKind::Zone { on_absence, leaves_absence } = task.sort else { return true };
        let is_longer = task.until != Moment::START;
        if way.is_busy() {
            return false;
        }
        if is_longer && !self.bring_forward(way, step, task.until) {
            return false;
        }
        if !on_absence {
            self.end_absence(way);
        } else if !self.need_absence(way) {
            return false;
        }
        self.place(way, at);
        if is_longer {
            way.absent = false;
            way.busy_until = task.until;
        } else if leaves_absence {
            self.begin_absence(way);
        } else {
            self.begin_value(way);
        }
        true
    }

    /// Places now the tasks that are due after `step` and before `until`. Returns false if that is impossible.
    fn bring_forward(&mut self, way: &mut SweepState, step: usize, until: Moment) -> bool {
        let tasks = self.tasks;
        let mut next = step + 1;
        while let Some((moment, event)) = self.steps.get(next).map(|step| step.parts())
            && moment < until
        {
            if let SweepEvent::Due(at) = event
                && way.concerns(at, &tasks.all[at])
                && !self.due(way, at, &tasks.all[at])
            {
                return false;
            }
            next += 1;
        }
        true
    }

    /// Marks the item absent, and places the open reads of absence.
    fn begin_absence(&mut self, way: &mut SweepState) {
        way.absent = true;
        for task in std::mem::take(&mut way.absents) {
            self.place(way, task);
        }
    }

    /// Marks the item present, and places the open writes.
    fn begin_value(&mut self, way: &mut SweepState) {
        way.absent = false;
        for task in std::mem::take(&mut way.writes) {
            self.place(way, task);
        }
    }

    /// Places the most urgent insert, if the item is absent, and all open writes. Call it before a task that overwrites
    /// any state.
    fn end_absence(&mut self, way: &mut SweepState) {
        if way.absent
            && let Some((_, insert)) = way.inserts.pop_first()
        {
            self.place(way, insert);
            way.absent = false;
        }
        if !way.writes.is_empty() {
            self.begin_value(way);
        }
    }

    /// Makes the item absent, using a delete if necessary. Returns false if none is open.
    fn need_absence(&mut self, way: &mut SweepState) -> bool {
        if way.absent {
            return true;
        }
        let delete = match way.deletes.pop_first() {
            Some((_, delete)) => delete,
            None => {
                let Some(&delete) = self.lasting.get(way.spent) else { return false };
                way.spent += 1;
                delete
            }
        };
        self.end_absence(way);
        self.place(way, delete);
        self.begin_absence(way);
        true
    }

    /// The tasks on the path that ends at `last`, in order.
    fn placed(&self, mut last: Option<LogId>) -> Vec<TaskId> {
        let mut order = Vec::with_capacity(self.log.len());
        while let Some(entry) = last {
            let (task, before) = self.log[entry];
            order.push(task);
            last = before;
        }
        order.reverse();
        order
    }
}
