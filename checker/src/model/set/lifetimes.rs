//! Looks for a linearization of a set in which each element is present for at most one period. It takes about linear time, and
//! proves nothing if it fails.
//!
//! A *job* is an operation with the interval in which it must or may take effect. All adds and removes of an element are reduced
//! to two *changes*: it *appears* in one interval, and may *vanish* in another. Its other writes then take effect while they
//! change nothing. A read or change is *open* if it is not placed in the order yet, and begins before any unplaced one ends.
//!
//! Two moves lose no order, and are made at once: a read that matches the set is placed, and an element vanishes once all its
//! readers are placed. Elements appear as late as possible: for a read, or because their interval ends. So the only choice is
//! which read comes next, and a depth-first search tries the one with the fewest new elements first.
//!
//! For example, while the adds of 1 and 2 and reads of {1} and {1, 2} are all open, it places add 1, {1}, add 2 and {1, 2}.

use std::collections::VecDeque;

use rustc_hash::FxHashSet;

use crate::collections::ids::IdVec;
use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::general::{END, Job};
use crate::specification::register::Symbol;
use crate::specification::set::{Elements, SetOp};

/// How many untried choices are kept. A wrong choice shows while the operations that overlap it return, so old ones are useless.
const CHOICES: usize = 4_096;

/// The search gives up after trying this many choices without getting further.
const PATIENCE: usize = 20_000;

/// How many open reads and changes are examined in one step of the budget.
const OPEN_PER_STEP: u64 = 4;

#[derive(Clone, Copy)]
enum Action<'j> {
    Appear(Symbol),
    Read { shown: &'j Elements, ignored: &'j Elements },
    Vanish(Symbol),
}

/// A read or a change, which must be placed between `call` and `ret`.
struct Task<'j> {
    action: Action<'j>,
    call: Moment,
    ret: Moment,
}

/// A partial linearization, reduced to what affects its continuation.
#[derive(Clone, Default)]
struct Position {
    /// How many tasks are placed or open.
    called: usize,
    /// The open tasks, the most urgent first.
    open: Vec<usize>,
    present: Elements,
}

/// Whether a linearization of `jobs` was found within `most` steps, and the steps used. No job may be `SetOp::Never`.
pub(super) fn find(jobs: &[Job<SetOp>], most: u64) -> (bool, u64) {
    let Some(tasks) = tasks(jobs) else { return (false, 0) };
    let mut search = Search { tasks, steps: 0 };
    (search.run(most), search.steps)
}

/// The reads and changes of `jobs`, in order of invocation. `None` if the writes of some element fit no single period.
fn tasks(jobs: &[Job<SetOp>]) -> Option<Vec<Task<'_>>> {
    let mut tasks = Vec::with_capacity(jobs.len());
    let mut writes = Vec::new();
    for job in jobs.iter().filter(|job| job.must || job.call <= job.ret) {
        match job.op {
            SetOp::Add(element) | SetOp::AddLike(element) => writes.push((element, true, job)),
            SetOp::Remove(element) => writes.push((element, false, job)),
            SetOp::Read { .. } | SetOp::Never => {}
        }
    }
    writes.index_sort_by_key(|&(element, is_add, job)| (element, is_add, job.call));
    let mut added = IdVec::<Symbol, Moment>::default();
    for &(element, _, add) in writes.iter().rev().filter(|&&(_, is_add, _)| is_add) {
        *added.reach(element) = add.call;
    }

    // For each element, the last invocation and the first response among the reads that show it.
    let mut readers = IdVec::<Symbol, Option<(Moment, Moment)>>::default();
    for job in jobs.iter().filter(|job| job.must) {
        let SetOp::Read { shown, open } = &job.op else { continue };
        // A read follows the adds of its elements. This keeps one that may lag from being open long before it can be placed.
        let call = shown.iter().map(|element| *added.reach(element)).fold(job.call, Moment::max);
        for element in shown.iter() {
            let (last, first) = readers.reach(element).get_or_insert((call, job.ret));
            (*last, *first) = (call.max(*last), job.ret.min(*first));
        }
        tasks.push(Task { action: Action::Read { shown, ignored: open }, call, ret: job.ret });
    }

    for own in writes.chunk_by(|one, other| one.0 == other.0) {
        let (removes, adds) = own.split_at(own.partition_point(|&(_, is_add, _)| !is_add));
        let element = own[0].0;
        changes(element, adds, removes, *readers.reach(element), &mut tasks);
    }
    tasks.index_sort_by_key(|task| task.call);
    tasks.iter().all(|task| task.call <= task.ret).then_some(tasks)
}

/// An element, whether it is added or removed, and the job that does so.
type Write<'j> = (Symbol, bool, &'j Job<SetOp>);

/// Appends to `tasks` the changes of `element`, unless no read can notice them. Its writes are in order of invocation. `read` is
/// the last invocation and the first response among the reads that show it.
fn changes(
    element: Symbol,
    adds: &[Write<'_>],
    removes: &[Write<'_>],
    read: Option<(Moment, Moment)>,
    tasks: &mut Vec<Task<'_>>,
) {
    // The element must be present during some moment of each of these intervals.
    let acknowledged = adds.iter().filter(|(.., add)| add.must).map(|(.., add)| (add.call, add.ret));
    let needs = acknowledged.chain(read).reduce(|one, other| (one.0.max(other.0), one.1.min(other.1)));
    let (Some((needed_until, needed_by)), Some((.., add))) = (needs, adds.first()) else { return };
    let needed_until = needed_until.max(add.call);
    let mut appear = Task { action: Action::Appear(element), call: add.call, ret: add.ret.min(needed_by) };

    let mut vanish = None;
    for (.., remove) in removes {
        if remove.ret >= needed_until {
            // The first of these removes takes the element out, and the others follow it.
            let (action, call) = (Action::Vanish(element), remove.call.max(needed_until));
            let vanish = vanish.get_or_insert(Task { action, call, ret: remove.ret });
            vanish.ret = vanish.ret.min(if remove.must { remove.ret } else { END });
        } else if remove.must {
            appear.call = appear.call.max(remove.call);
        }
    }
    appear.ret = appear.ret.min(vanish.as_ref().map_or(END, |vanish| vanish.ret));

    let is_instant = vanish.as_ref().is_some_and(|vanish| vanish.call <= appear.ret);
    if read.is_some() || !is_instant {
        tasks.push(appear);
        tasks.extend(vanish);
    }
}

struct Search<'j> {
    /// In order of invocation.
    tasks: Vec<Task<'j>>,
    steps: u64,
}

impl Search<'_> {
    fn run(&mut self, most: u64) -> bool {
        let mut here = Position::default();
        let mut untried = VecDeque::new();
        let mut tried = FxHashSet::default();
        let (mut furthest, mut stuck_for) = (0, 0);
        while self.steps <= most && stuck_for <= PATIENCE {
            self.settle(&mut here);
            if here.open.is_empty() {
                return true;
            }
            if here.called > furthest {
                (furthest, stuck_for) = (here.called, 0);
            }

            let mut choices = self.choices(&here);
            if choices.len() > 1 && !tried.insert((here.called, here.open.clone())) {
                choices.clear();
            }
            let best = choices.pop();
            untried.extend(choices.into_iter().map(|choice| (here.clone(), choice)));
            untried.drain(..untried.len().saturating_sub(CHOICES));
            if tried.len() > CHOICES + PATIENCE {
                tried.clear();
            }

            if let Some(choice) = best {
                self.make_appear(&mut here, choice);
            } else {
                let Some((earlier, choice)) = untried.pop_back() else { break };
                (here, stuck_for) = (earlier, stuck_for + 1);
                self.make_appear(&mut here, choice);
            }
        }
        false
    }

    /// Opens the tasks that are due, and makes the moves that lose no order, until there are none.
    fn settle(&mut self, here: &mut Position) {
        loop {
            self.open_due(here);
            let before = here.open.len();
            self.steps += 1 + before as u64 / OPEN_PER_STEP;

            let mut awaited = Elements::default();
            here.open.retain(|&task| {
                let Action::Read { shown, ignored } = self.tasks[task].action else { return true };
                let is_matched = here.present.is_but_for(&[ignored], shown);
                if !is_matched {
                    awaited.insert_all(shown);
                }
                !is_matched
            });
            // An element's readers are all invoked before it can vanish, so those that are not placed are open.
            here.open.retain(|&task| {
                let Action::Vanish(element) = self.tasks[task].action else { return true };
                let vanishes = here.present.has(element) && !awaited.has(element);
                if vanishes {
                    here.present.remove(element);
                }
                !vanishes
            });
            if here.open.len() == before {
                return;
            }
        }
    }

    fn open_due(&self, here: &mut Position) {
        // Of tasks that end together, an element appears before it is read, and is read before it vanishes.
        let urgency = |task: usize| {
            let Task { action, ret, .. } = self.tasks[task];
            (ret, !matches!(action, Action::Appear(_)), matches!(action, Action::Vanish(_)))
        };
        while let Some(next) = self.tasks.get(here.called)
            && here.open.first().is_none_or(|&first| next.call <= self.tasks[first].ret)
        {
            let at = here.open.partition_point(|&other| urgency(other) <= urgency(here.called));
            here.open.insert(at, here.called);
            here.called += 1;
        }
    }

    /// The open tasks that can come next, the most promising last: the reads that only need some open elements to appear, and the
    /// most urgent task if it is an appearance.
    fn choices(&self, here: &Position) -> Vec<usize> {
        let appearing = |task: usize| match self.tasks[task].action {
            Action::Appear(element) => Some(element),
            Action::Read { .. } | Action::Vanish(_) => None,
        };
        let available: Elements = here.open.iter().filter_map(|&task| appearing(task)).collect();
        let urgent = appearing(here.open[0]);

        let mut choices = Vec::from_iter(urgent.map(|_| (usize::MAX, here.open[0])));
        for &task in here.open.iter().rev() {
            // A read that shows the urgent element can wait until that has appeared.
            if let Action::Read { shown, ignored } = self.tasks[task].action
                && !urgent.is_some_and(|element| shown.has(element))
                && here.present.without([shown, ignored]).next().is_none()
                && shown.without([&here.present, &available]).next().is_none()
            {
                choices.push((shown.without([&here.present]).count(), task));
            }
        }
        choices.index_sort_by_key(|&(new, _)| std::cmp::Reverse(new));
        choices.into_iter().map(|(_, task)| task).collect()
    }

    /// Places the appearance `choice`, or the appearances that the read `choice` needs.
    fn make_appear(&self, here: &mut Position, choice: usize) {
        here.open.retain(|&task| {
            let Action::Appear(element) = self.tasks[task].action else { return true };
            let is_needed = task == choice
                || matches!(self.tasks[choice].action, Action::Read { shown, .. } if shown.has(element));
            if is_needed {
                here.present.insert(element);
            }
            !is_needed
        });
    }
}
