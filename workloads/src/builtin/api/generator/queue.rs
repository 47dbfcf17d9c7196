//! The tasks that wait for their tables, by priority.

use std::borrow::Cow;
use std::collections::BTreeMap;

use growler_checker::internal::CollectTree;
use growler_checker::internal::api::{Database, Purpose, Request};

use super::pool::{Demand, Pool};
use super::slot::Slot;
use crate::builtin::api::case::Case;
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
    pub(super) case: Cow<'static, Case>,
    pub(super) rank: Rank,
    /// Its place within its rank. Unique.
    pub(super) place: u64,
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
    lines: BTreeMap<Demand, BTreeMap<(Rank, u64), Task>>,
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
        self.lines.entry(demand).or_default().insert((task.rank, task.place), task);
    }

    /// The most urgent task whose tables are free.
    pub(super) fn pop(
        &mut self,
        pool: &mut Pool,
        has_listeners: &dyn Fn(&str) -> bool,
    ) -> Option<(Task, Vec<Slot>)> {
        // Nothing may use up a cap before the recorded cases have started.
        let only_recorded = self.first_rank()? == Rank::Recorded;
        let heads =
            self.lines.iter_mut().filter_map(|(demand, line)| Some((*line.keys().next()?, (demand, line))));
        let heads: BTreeMap<_, _> =
            heads.filter(|((rank, _), _)| !only_recorded || *rank == Rank::Recorded).collect_tree();

        let mut reserved = Vec::new();
        heads.into_values().find_map(|(demand, line)| {
            let slots = pool.take(demand, has_listeners, &mut reserved)?;
            Some((line.pop_first()?.1, slots))
        })
    }

    pub(super) fn first_rank(&self) -> Option<Rank> {
        self.lines.values().filter_map(|line| line.keys().next()).map(|(rank, _)| *rank).min()
    }

    pub(super) fn len(&self) -> usize {
        self.lines.values().map(BTreeMap::len).sum()
    }

    pub(super) fn remove(&mut self, rank: Rank) -> Vec<Task> {
        let lines = self.lines.values_mut();
        lines
            .flat_map(|line| line.extract_if((rank, 0)..=(rank, u64::MAX), |_, _| true))
            .map(|(_, task)| task)
            .collect()
    }
}
