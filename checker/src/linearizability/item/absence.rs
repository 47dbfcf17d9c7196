//! Step 4: placing the tasks, when absence is made many times and never says by whom.
//!
//! All that is known of the state between tasks is one bit: is there an item? A sweep over the timeline
//! places every task, and keeps what it has not placed: writes, inserts and reads of absence that are open,
//! and deletes that may still be spent.
//!
//! | when | what is done |
//! |---|---|
//! | absent | every open `Absent` takes place |
//! | a value | every open `Write` takes place |
//! | absence ends (a `Write` is due, or a `Zone` that needs nothing begins) | first the open `Insert` that is due first, then every open `Write` |
//! | a `Delete` is due | absence ends, as above, and begins again |
//! | an `Insert` or `Absent` is due, or a `Zone` on absence begins, and there is a value | the open `Delete` that is due first is spent (after every open `Write`); if there is none, this way is dead |
//!
//! **Why this is exact.** (i) Nothing needs a value to be in force, so absence is at least as good as a
//! value: what can be done from a value can be done from absence, by placing an open write first. (ii) A
//! delete that is put off until it is due, or until absence is needed, serves all that it would have served
//! earlier: what was open then is open still, or was due, which is a need. Placing it when it is due, even
//! if it is optional, costs nothing by (i). (iii) Deletes that are open differ only in when they are due, so
//! the one that is due first is spent: exchange it with the one that another order spends there. Inserts
//! likewise. (iv) An insert just before absence ends anyway costs nothing, and neither does a write when
//! there is a value, or just before a delete.
//!
//! **Choices.** A block that may end with one of several optional deletes, or with none, has several tasks,
//! one of which takes place. The sweep follows all of them side by side: each [`Way`] is a state of the sweep
//! together with what was chosen. A way that another is at least as good as is dropped: absence is better
//! than a value, fewer open obligations are better than more, and more deletes in hand are better than fewer,
//! the later they are due the better. In practice there are two or three ways for as long as a choice is
//! open, and one otherwise; their number times the moments is what counts against the limits.
//!
//! A zone that is chosen to be longer than what was cut out of the timeline keeps its way *busy* until its
//! end: what is due meanwhile is done before it begins, and what is called and due inside it kills the way.
//!
//! Cost: O(m log m) for m tasks while there is one way.

use super::sweep_state::{LogId, Way, prune};
use super::tasks::{ChoiceId, Task, TaskId, TaskKind, Tasks};
use crate::collections::ids::{Id, IdVec};
use crate::history::Moment;
use crate::linearizability::general::{END, Exhausted, Limits};

/// How a sweep ended.
#[derive(Debug)]
pub(super) enum Swept {
    /// The tasks in an order in which they can take place.
    Order(Vec<TaskId>),
    /// The last way died at this moment.
    Dead { at: Moment },
    /// The limits came first.
    Undecided { at: Moment, why: Exhausted },
}

/// What happens at a moment, in the order in which it does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SweepEvent {
    /// A choice has to be made.
    Choose(ChoiceId),
    /// A task may take place from here on.
    Open(TaskId),
    /// It must take place by now.
    Due(TaskId),
    /// A zone begins.
    Begin(TaskId),
    /// A choice makes no difference from here on.
    Forget(ChoiceId),
}

/// A moment and what happens then, in one number that sorts like the two: there are many.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Step(u64);

impl Step {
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

/// A sweep in progress.
struct Sweep<'t> {
    tasks: &'t Tasks,
    steps: Vec<Step>,
    ways: Vec<Way>,
    /// Deletes that are open and never due.
    lasting: Vec<TaskId>,
    /// What was placed, each with what was placed before it on the same way.
    log: IdVec<LogId, (TaskId, Option<LogId>)>,
}

/// What a sweep begins with, where it goes on from an earlier one: one way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Start {
    /// Whether there is no item.
    pub(super) absent: bool,
    /// Tasks that are open.
    pub(super) open: Vec<TaskId>,
}

impl Start {
    /// The beginning of a history: there is no item, and nothing is open.
    pub(super) const EMPTY: Self = Self { absent: true, open: Vec::new() };
}

/// Places all tasks, from the beginning.
pub(super) fn sweep(tasks: &Tasks, limits: Limits) -> Swept {
    let mut sweep = Sweep::new(tasks, &[Start::EMPTY]);
    match sweep.run(None, limits) {
        Ok(()) => Swept::Order(sweep.placed(sweep.ways[0].last)),
        Err(ended) => ended,
    }
}

/// Whether all tasks can be placed, going on from one of several ways. Tasks that are open in some way do not
/// open again.
pub(super) fn go_on(tasks: &Tasks, from: &[Start], limits: Limits) -> Result<(), Swept> {
    Sweep::new(tasks, from).run(None, limits)
}

/// Places what opens before a moment, and says with what a sweep can go on from there. Nothing may be decided
/// at that moment that was open before: no zone spans it, and no choice.
pub(super) fn until(
    tasks: &Tasks,
    from: &[Start],
    moment: Moment,
    limits: Limits,
) -> Result<Vec<Start>, Swept> {
    let mut sweep = Sweep::new(tasks, from);
    sweep.run(Some(moment), limits)?;
    let start = |way: &Way| {
        let lasting = sweep.lasting[way.spent..].iter().copied();
        let due_first = way.inserts.iter().chain(&way.deletes).map(|&(_, task)| task);
        let open = way.writes.iter().chain(&way.absents).copied().chain(due_first).chain(lasting).collect();
        Start { absent: way.absent, open }
    };
    Ok(sweep.ways.iter().map(start).collect())
}

/// All that happens, in order; of tasks that are open from the start, only when they are due.
fn steps(tasks: &Tasks, from: &[Start]) -> Vec<Step> {
    let mut steps = Vec::with_capacity(tasks.all.len() * 2);
    let is_open = |at: TaskId| from.iter().any(|start| start.open.contains(&at));
    for (at, task) in tasks.all.pairs() {
        if let TaskKind::Zone { .. } = task.sort {
            steps.push(Step::new(task.open, SweepEvent::Begin(at)));
            continue;
        }
        if !is_open(at) {
            steps.push(Step::new(task.open, SweepEvent::Open(at)));
        }
        if !is_lasting(task) || is_open(at) {
            steps.push(Step::new(task.close, SweepEvent::Due(at)));
        }
    }
    for (at, &choice) in tasks.choices.pairs() {
        let (from, to) = tasks.span(choice);
        steps.push(Step::new(from, SweepEvent::Choose(at)));
        steps.push(Step::new(to, SweepEvent::Forget(at)));
    }
    steps.sort_unstable();
    steps
}

/// Whether a task is a delete that is open for every way alike, and never due.
fn is_lasting(task: &Task) -> bool {
    task.sort == TaskKind::Delete && task.close == END && task.choice.is_none()
}

/// Every way with every task that can be chosen.
fn branches(ways: &[Way], tasks: &Tasks, choice: ChoiceId) -> Vec<Way> {
    let among = tasks.choices[choice];
    let choose = |way: &Way, task: TaskId| {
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
            Way {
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

    /// Goes through all that happens, or what does before a moment.
    fn run(&mut self, until: Option<Moment>, limits: Limits) -> Result<(), Swept> {
        let mut spent = 0;
        let mut ways = std::mem::take(&mut self.ways);
        for at in 0..self.steps.len() {
            let (now, event) = self.steps[at].parts();
            if until.is_some_and(|until| until <= now) {
                break;
            }
            spent += ways.len() as u64;
            if spent > limits.steps {
                return Err(Swept::Undecided { at: now, why: Exhausted::Steps });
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
                return Err(Swept::Dead { at: now });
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

    /// Ends the zone that a way is in, if it has ended by now.
    fn leave_zone(&mut self, way: &mut Way, now: Moment) {
        if way.is_busy() && way.busy_until <= now {
            way.busy_until = Moment::START;
            self.begin_absence(way);
        }
    }

    /// What happens to a way at a step; false if it dies.
    fn happen(&mut self, way: &mut Way, event: SweepEvent, step: usize) -> bool {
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

    fn place(&mut self, way: &mut Way, task: TaskId) {
        way.last = Some(self.log.push((task, way.last)));
    }

    /// A task may take place from here on.
    fn open(&mut self, way: &mut Way, at: TaskId, task: &Task) {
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

    /// A task must have taken place by now; false if it cannot.
    fn due(&mut self, way: &mut Way, at: TaskId, task: &Task) -> bool {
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
            // It was called inside the zone, and must have happened there.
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

    /// A zone begins; false if it cannot.
    fn begin(&mut self, way: &mut Way, at: TaskId, task: &Task, step: usize) -> bool {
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

    /// Does at once what will be due after a step and before this moment; false if that is not possible.
    fn bring_forward(&mut self, way: &mut Way, step: usize, until: Moment) -> bool {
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

    /// There is no item from here on.
    fn begin_absence(&mut self, way: &mut Way) {
        way.absent = true;
        for task in std::mem::take(&mut way.absents) {
            self.place(way, task);
        }
    }

    /// There is an item from here on.
    fn begin_value(&mut self, way: &mut Way) {
        way.absent = false;
        for task in std::mem::take(&mut way.writes) {
            self.place(way, task);
        }
    }

    /// Uses the last moment before something that does not need absence.
    fn end_absence(&mut self, way: &mut Way) {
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

    /// Sees to it that there is no item; false if no delete is open.
    fn need_absence(&mut self, way: &mut Way) -> bool {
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

    /// What was placed on the way that ends here, in order.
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
