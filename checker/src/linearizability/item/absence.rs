//! Step 4 of the item algorithm (linearizability of a register with unique values): orders the tasks. Absence has many writers,
//! so a read of absence does not identify its delete.
//!
//! A *block* is a chain of values linked by conditional writes, with their writes and reads. A *zone* is an interval that one
//! block must occupy alone. A *task* is a block, a delete or a read of absence, with the interval in which to place it. An
//! `Insert` needs absence, and a `Write` does not.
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

use std::collections::BTreeSet;

use super::sweep_state::{LogId, SweepState, prune};
use super::tasks::{ChoiceId, Task, TaskId, TaskKind, Tasks};
use crate::collections::ids::{Id, IdVec};
use crate::history::Moment;
use crate::linearizability::general::{END, Exhausted, Limits};

#[derive(Debug)]
pub(super) enum SweepResult {
    /// The tasks in a legal order.
    Order(Vec<TaskId>),
    /// No order exists: the last state was ruled out at this moment.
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
    /// All tasks of a choice are over, so states that chose differently can be compared again.
    Forget(ChoiceId),
}

/// A moment and an event, packed into one integer that sorts by moment, then by kind of event, then by id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct PackedEvent(u64);

impl PackedEvent {
    // What happens at one moment happens in this order.
    const CHOOSE: u64 = 0;
    const OPEN: u64 = 1;
    const DUE: u64 = 2;
    const BEGIN: u64 = 3;
    const FORGET: u64 = 4;

    /// The mask of the bits that hold the id of the task or choice.
    const WHAT: u64 = (1 << 29) - 1;

    /// Packs `moment` and `event`. The id of the task or choice must be below 2^29, which holds since history events are
    /// numbered in 30 bits.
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
    states: Vec<SweepState>,
    /// The open deletes without a deadline, in the order in which they opened. Each state counts how many it has used.
    lasting: Vec<TaskId>,
    /// The placed tasks, each with a link to the previous entry of the same state.
    log: IdVec<LogId, (TaskId, Option<LogId>)>,
}

/// Sweeps a whole history, in which the item is absent at first. Returns an order of the tasks, or why none was found.
pub(super) fn sweep(tasks: &Tasks, limits: Limits) -> SweepResult {
    let mut sweep = Sweep::new(tasks);
    match sweep.run(limits) {
        Ok(()) => SweepResult::Order(sweep.placed(sweep.states[0].last)),
        Err(ended) => ended,
    }
}

/// All events of the sweep, in order.
fn steps(tasks: &Tasks) -> Vec<PackedEvent> {
    let mut steps = Vec::with_capacity(tasks.all.len() * 2);
    for (at, task) in tasks.all.pairs() {
        if let TaskKind::Zone { .. } = task.sort {
            steps.push(PackedEvent::new(task.open, SweepEvent::Begin(at)));
            continue;
        }
        steps.push(PackedEvent::new(task.open, SweepEvent::Open(at)));
        if !is_lasting(task) {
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

/// Whether `task` is a delete that has no deadline and belongs to no choice, and so is available to every state.
fn is_lasting(task: &Task) -> bool {
    task.sort == TaskKind::Delete && task.close == END && task.choice.is_none()
}

/// Forks every state once for each task of the choice.
fn branches(states: &[SweepState], tasks: &Tasks, choice: ChoiceId) -> Vec<SweepState> {
    let among = tasks.choices[choice];
    let choose = |state: &SweepState, task: TaskId| {
        let mut state = state.clone();
        state.chosen.push((choice, task));
        state
    };
    states.iter().flat_map(|state| among.tasks().map(move |task| choose(state, task))).collect()
}

impl<'t> Sweep<'t> {
    fn new(tasks: &'t Tasks) -> Self {
        let start = SweepState {
            absent: true,
            busy_until: Moment::START,
            writes: Vec::new(),
            absents: Vec::new(),
            inserts: BTreeSet::new(),
            deletes: BTreeSet::new(),
            spent: 0,
            chosen: Vec::new(),
            last: None,
        };
        Self {
            tasks,
            lasting: Vec::new(),
            steps: steps(tasks),
            states: vec![start],
            log: Vec::with_capacity(tasks.all.len()).into(),
        }
    }

    /// Processes all events.
    fn run(&mut self, limits: Limits) -> Result<(), SweepResult> {
        let mut spent = 0;
        let mut states = std::mem::take(&mut self.states);
        for at in 0..self.steps.len() {
            let (now, event) = self.steps[at].parts();
            spent += states.len() as u64;
            if spent > limits.steps {
                return Err(SweepResult::Undecided { at: now, why: Exhausted::Steps });
            }
            for state in &mut states {
                self.leave_zone(state, now);
            }
            match event {
                SweepEvent::Open(task) if is_lasting(&self.tasks.all[task]) => {
                    self.lasting.push(task);
                    continue;
                }
                SweepEvent::Choose(choice) => states = branches(&states, self.tasks, choice),
                _ => states.retain_mut(|state| self.happen(state, event, at)),
            }
            if states.is_empty() {
                return Err(SweepResult::Dead { at: now });
            }
            if states.len() > 1 {
                prune(&mut states);
            }
        }
        for state in &mut states {
            self.leave_zone(state, END);
        }
        self.states = states;
        Ok(())
    }

    /// If `state` is busy with a zone that has ended by `now`, ends the zone and makes the item absent.
    fn leave_zone(&mut self, state: &mut SweepState, now: Moment) {
        if state.is_busy() && state.busy_until <= now {
            state.busy_until = Moment::START;
            self.begin_absence(state);
        }
    }

    /// Applies `event`, whose index among all events is `step`, to `state`. Returns false if that rules the state out.
    fn happen(&mut self, state: &mut SweepState, event: SweepEvent, step: usize) -> bool {
        let tasks = self.tasks;
        match event {
            SweepEvent::Choose(_) => {}
            SweepEvent::Forget(over) => state.chosen.retain(|&(choice, _)| choice != over),
            SweepEvent::Open(at) | SweepEvent::Due(at) | SweepEvent::Begin(at)
                if !state.concerns(at, &tasks.all[at]) => {}
            SweepEvent::Open(at) => self.open(state, at, &tasks.all[at]),
            SweepEvent::Due(at) => return self.due(state, at, &tasks.all[at]),
            SweepEvent::Begin(at) => return self.begin(state, at, &tasks.all[at], step),
        }
        true
    }

    fn place(&mut self, state: &mut SweepState, task: TaskId) {
        state.last = Some(self.log.push((task, state.last)));
    }

    fn open(&mut self, state: &mut SweepState, at: TaskId, task: &Task) {
        let free = !state.is_busy();
        match task.sort {
            TaskKind::Write if free && !state.absent => self.place(state, at),
            TaskKind::Absent if free && state.absent => self.place(state, at),
            TaskKind::Write => state.writes.push(at),
            TaskKind::Absent => state.absents.push(at),
            TaskKind::Insert => {
                state.inserts.insert((task.close, at));
            }
            TaskKind::Delete => {
                state.deletes.insert((task.close, at));
            }
            TaskKind::Zone { .. } => {}
        }
    }

    /// Handles the deadline of `task`, whose id is `at`: places it if it is still open in `state`. Returns false if a task that
    /// is needed cannot be placed.
    fn due(&mut self, state: &mut SweepState, at: TaskId, task: &Task) -> bool {
        let entry = (task.close, at);
        let is_open = match task.sort {
            TaskKind::Write => state.writes.contains(&at),
            TaskKind::Absent => state.absents.contains(&at),
            TaskKind::Insert => state.inserts.contains(&entry),
            TaskKind::Delete => state.deletes.remove(&entry),
            TaskKind::Zone { .. } => false,
        };
        if !is_open {
            return true;
        }
        if state.is_busy() {
            // Its whole interval lies inside the zone.
            return !task.must;
        }
        match task.sort {
            TaskKind::Write => self.end_absence(state),
            TaskKind::Absent => return self.need_absence(state),
            TaskKind::Insert => {
                if !self.need_absence(state) {
                    return false;
                }
                state.inserts.remove(&entry);
                self.place(state, at);
                self.begin_value(state);
            }
            TaskKind::Delete => {
                self.end_absence(state);
                self.place(state, at);
                self.begin_absence(state);
            }
            TaskKind::Zone { .. } => {}
        }
        true
    }

    /// Places the zone `task`, whose id is `at`, after the tasks that must precede it. `step` is the index of this event.
    /// Returns false if the state is busy or a task, the zone included, cannot be placed.
    fn begin(&mut self, state: &mut SweepState, at: TaskId, task: &Task, step: usize) -> bool {
        let TaskKind::Zone { on_absence, leaves_absence } = task.sort else { return true };
        let is_longer = task.until != Moment::START;
        if state.is_busy() {
            return false;
        }
        if is_longer && !self.bring_forward(state, step, task.until) {
            return false;
        }
        if !on_absence {
            self.end_absence(state);
        } else if !self.need_absence(state) {
            return false;
        }
        self.place(state, at);
        if is_longer {
            state.absent = false;
            state.busy_until = task.until;
        } else if leaves_absence {
            self.begin_absence(state);
        } else {
            self.begin_value(state);
        }
        true
    }

    /// Places the open tasks that would become due inside a zone that lasts until `until`, so that they precede the
    /// zone. `step` is the index of the event that begins the zone. Returns false if one of them cannot be placed.
    fn bring_forward(&mut self, state: &mut SweepState, step: usize, until: Moment) -> bool {
        let tasks = self.tasks;
        let mut next = step + 1;
        while let Some((moment, event)) = self.steps.get(next).map(|step| step.parts())
            && moment < until
        {
            if let SweepEvent::Due(at) = event
                && state.concerns(at, &tasks.all[at])
                && !self.due(state, at, &tasks.all[at])
            {
                return false;
            }
            next += 1;
        }
        true
    }

    /// Marks the item absent, and places the open reads of absence.
    fn begin_absence(&mut self, state: &mut SweepState) {
        state.absent = true;
        for task in std::mem::take(&mut state.absents) {
            self.place(state, task);
        }
    }

    /// Marks the item present, and places the open writes.
    fn begin_value(&mut self, state: &mut SweepState) {
        state.absent = false;
        for task in std::mem::take(&mut state.writes) {
            self.place(state, task);
        }
    }

    /// Places the most urgent insert, if the item is absent, and all open writes. Call it before a task that overwrites
    /// any state.
    fn end_absence(&mut self, state: &mut SweepState) {
        if state.absent
            && let Some((_, insert)) = state.inserts.pop_first()
        {
            self.place(state, insert);
            state.absent = false;
        }
        if !state.writes.is_empty() {
            self.begin_value(state);
        }
    }

    /// Makes the item absent, using a delete if necessary. Returns false if none is open.
    fn need_absence(&mut self, state: &mut SweepState) -> bool {
        if state.absent {
            return true;
        }
        let delete = match state.deletes.pop_first() {
            Some((_, delete)) => delete,
            None => {
                let Some(&delete) = self.lasting.get(state.spent) else { return false };
                state.spent += 1;
                delete
            }
        };
        self.end_absence(state);
        self.place(state, delete);
        self.begin_absence(state);
        true
    }

    /// The tasks that a state has placed, in order, given its `last` entry in the log.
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
