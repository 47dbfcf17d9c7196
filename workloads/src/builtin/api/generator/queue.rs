//! The tasks that wait for their tables, by priority.

use std::borrow::Cow;
use std::collections::BTreeMap;

use growler_checker::api::{Database, Purpose, Request};

use super::pool::{Demand, Pool};
use super::slot::Slot;
use crate::builtin::api::case::ApiCase;
use crate::builtin::api::placement::needs_empty_tables;
use crate::builtin::api::shrinker::Shrinker;

/// The most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    Recorded,
    Sweep,
    Violation,
    /// A case that the load left undecided, and that no baseline records.
    Retry,
    Shrinking,
    Warning,
    Random,
}

/// One attempt to make.
pub(super) struct Task {
    pub(super) case: Cow<'static, ApiCase>,
    pub(super) rank: Rank,
    /// Its sequence number within its rank. Unique.
    pub(super) sequence: u64,
    /// The earlier attempts in this phase of the run.
    pub(super) tries: u32,
    pub(super) is_alone: bool,
    pub(super) expects_loss: bool,
    /// Whether it may give up its table while it waits for stream records.
    pub(super) may_share_stream: bool,
    pub(super) shrinker: Option<Box<Shrinker>>,
}

impl Task {
    pub(super) fn purpose(&self) -> Purpose {
        self.shrinker.as_ref().map_or(Purpose::Test, |shrinker| shrinker.purpose())
    }
}

/// Tasks with the same demand wait in one line, so that finding the next one does not depend on their number.
#[derive(Default)]
pub(super) struct Queue {
    /// None is empty, and the one with the most urgent task comes first.
    lines: Vec<Line>,
}

/// A task's rank and sequence number.
type Priority = (Rank, u64);

struct Line {
    demand: Demand,
    tasks: BTreeMap<Priority, Task>,
    /// That of its first task.
    priority: Priority,
}

impl Queue {
    /// `tables` are the logical ones.
    pub(super) fn push(&mut self, task: Task, tables: &Database) {
        let named = task.case.steps.iter().flat_map(Request::tables);
        let demand = Demand {
            tables: named.filter(|name| tables.table(name).is_some()).cloned().collect(),
            needs_empty: needs_empty_tables(&task.case),
            needs_own_stream: task.case.polls() && !task.may_share_stream,
        };

        let priority = (task.rank, task.sequence);
        let mut line = match self.lines.iter().position(|line| line.demand == demand) {
            Some(at) => self.lines.remove(at),
            None => Line { demand, tasks: BTreeMap::new(), priority },
        };
        line.tasks.insert(priority, task);
        self.put_back(line);
    }

    fn put_back(&mut self, mut line: Line) {
        let Some((&priority, _)) = line.tasks.first_key_value() else { return };
        line.priority = priority;
        self.lines.insert(self.lines.partition_point(|other| other.priority < priority), line);
    }

    /// The most urgent task whose tables are free.
    pub(super) fn pop(
        &mut self,
        pool: &mut Pool,
        has_listeners: &dyn Fn(&str) -> bool,
    ) -> Option<(Task, Vec<Slot>)> {
        // Nothing may use up a cap before the recorded cases have started.
        let only_recorded = self.first_rank()? == Rank::Recorded;
        let due = self.lines.iter().take_while(|line| !only_recorded || line.priority.0 == Rank::Recorded);

        let mut reserved = Vec::new();
        let (at, slots) = due
            .enumerate()
            .find_map(|(at, line)| Some((at, pool.take(&line.demand, has_listeners, &mut reserved)?)))?;

        let mut line = self.lines.remove(at);
        let (_, task) = line.tasks.pop_first()?;
        self.put_back(line);
        Some((task, slots))
    }

    pub(super) fn first_rank(&self) -> Option<Rank> {
        self.lines.first().map(|line| line.priority.0)
    }

    pub(super) fn len(&self) -> usize {
        self.lines.iter().map(|line| line.tasks.len()).sum()
    }

    pub(super) fn remove(&mut self, rank: Rank) -> Vec<Task> {
        let mut removed = Vec::new();
        for mut line in std::mem::take(&mut self.lines) {
            let of_rank = line.tasks.extract_if((rank, 0)..=(rank, u64::MAX), |_, _| true);
            removed.extend(of_rank.map(|(_, task)| task));
            self.put_back(line);
        }
        removed
    }
}
