//! The states of the sweep in step 4 of the item algorithm (linearizability of a register with unique values), and dominance
//! between them.
//!
//! The *sweep* walks the timeline and places *tasks*: deletes, reads of absence, and chains of writes with their reads. A task
//! is *open* until it is placed, and *due* at the end of its interval. An *insert* is a task that needs absence. A *choice* is
//! a set of tasks of which exactly one takes effect. A *zone* is an interval that one chain occupies alone.
//!
//! A [`SweepState`] records whether the item exists, which tasks are open, and which choices were made. Of two states
//! that agree on the choices that still matter, a dominated one is dropped: see [`SweepState::dominates`].
//! Incomparable states are both kept.
//!
//! Most long-open deletes are indeterminate and have no deadline. They are interchangeable, so a state only counts how
//! many of them it has used.

use std::collections::BTreeSet;
use std::iter::repeat_n;

use super::tasks::{ChoiceId, Task, TaskId};
use crate::collections::ids::ids;
use crate::history::Moment;
use crate::linearizability::general::END;

ids! {
    /// The index of an entry in the sweep's log.
    pub(super) LogId;
}

#[derive(Debug, Clone)]
pub(super) struct SweepState {
    pub(super) absent: bool,
    /// The end of the zone that the state is in, or [`Moment::START`].
    pub(super) busy_until: Moment,
    pub(super) writes: Vec<TaskId>,
    pub(super) absents: Vec<TaskId>,
    /// Ordered by deadline.
    pub(super) inserts: BTreeSet<(Moment, TaskId)>,
    pub(super) deletes: BTreeSet<(Moment, TaskId)>,
    /// How many of the deletes without a deadline were used.
    pub(super) spent: usize,
    /// Choices that still matter, and the task that was chosen.
    pub(super) chosen: Vec<(ChoiceId, TaskId)>,
    /// The last entry of the sweep's log, if there is one.
    pub(super) last: Option<LogId>,
}

pub(super) fn prune(states: &mut Vec<SweepState>) {
    let mut kept: Vec<SweepState> = Vec::with_capacity(states.len());
    for state in states.drain(..) {
        if !kept.iter().any(|other| other.dominates(&state)) {
            kept.retain(|other| !state.dominates(other));
            kept.push(state);
        }
    }
    *states = kept;
}

impl SweepState {
    /// Whether this state dominates `other`: every continuation of `other` is also possible from it.
    fn dominates(&self, other: &Self) -> bool {
        let better = self.absent && !other.absent && !other.is_busy();
        (self.absent == other.absent || better)
            && self.busy_until == other.busy_until
            && self.chosen == other.chosen
            && (better || is_part_of(&self.writes, &other.writes))
            && is_part_of(&self.absents, &other.absents)
            && no_more_urgent(&self.inserts, &other.inserts)
            && self.has_as_many_deletes(other)
    }

    /// Whether each unused delete of `other` can be matched with a different unused delete of this state that is due no
    /// sooner.
    fn has_as_many_deletes(&self, other: &Self) -> bool {
        // Deletes without a deadline cancel out, except for the difference in how many were used.
        let (more, fewer) = (other.spent.saturating_sub(self.spent), self.spent.saturating_sub(other.spent));
        let last_first = |state: &Self, extra: usize| {
            let due: Vec<Moment> = state.deletes.iter().rev().map(|&(due, _)| due).collect();
            repeat_n(END, extra).chain(due)
        };
        let mut mine = last_first(self, more);
        last_first(other, fewer).all(|theirs| mine.next().is_some_and(|due| due >= theirs))
    }

    /// Whether this state is inside a zone, where no other task can be placed.
    pub(super) fn is_busy(&self) -> bool {
        self.busy_until != Moment::START
    }

    /// Whether `task`, whose id is `at`, applies to this state: it is not part of a choice, or it was chosen.
    pub(super) fn concerns(&self, at: TaskId, task: &Task) -> bool {
        task.choice.is_none_or(|choice| self.chosen.contains(&(choice, at)))
    }
}

/// Whether `part` is a subsequence of `whole`.
fn is_part_of(part: &[TaskId], whole: &[TaskId]) -> bool {
    let mut whole = whole.iter();
    part.iter().all(|task| whole.any(|other| other == task))
}

/// Whether the k-th most urgent of `inserts` is due no sooner than the k-th most urgent of `others`, for every k. False
/// if `others` has fewer.
fn no_more_urgent(inserts: &BTreeSet<(Moment, TaskId)>, others: &BTreeSet<(Moment, TaskId)>) -> bool {
    inserts.len() <= others.len() && inserts.iter().zip(others).all(|(mine, theirs)| mine.0 >= theirs.0)
}
