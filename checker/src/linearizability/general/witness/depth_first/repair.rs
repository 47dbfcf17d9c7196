//! What the depth-first search for a linearization tries when it is stuck, before it revises every later guess.
//!
//! A *job* is an operation with the interval in which it may take effect, and is *open* from its call to its return. A *node*
//! is a prefix of a linearization that waits at a *level*, the return of one job. Its *tasks* are the jobs still to try after
//! it. A *class* is a set of equal indeterminate jobs.
//!
//! *Backjumping.* The model is asked in which earlier state the rejected job was last accepted. The write that left that
//! state is the likely mistake. For example, if pushes of 1 and 2 overlap, and much later a pop of 1 is rejected, it was last
//! accepted between those pushes. So the search returns there and pushes 2 first.
//!
//! *Indeterminate jobs* are tried only after that, and only where they enable a rejected job.

use std::cmp::Reverse;

use super::super::super::JobId;
use super::super::super::states::Next;
use super::super::super::timeline::{is_endless, number};
use super::super::levels::OpenJob;
use super::{DepthFirst, Node, Task};
use crate::collections::ids::Id;
use crate::collections::index_sort::IndexSort;
use crate::specification::Model;

/// The longest backjump, in writes.
const FURTHEST: usize = 256;
/// How many earlier states are tested for a rejected job in one batch of requests to the model.
const PROBES: usize = 8;
/// The most classes of indeterminate jobs that are tried at a node. Those with the latest calls are chosen.
const CLASSES: usize = 12;

impl<M: Model> DepthFirst<'_, M> {
    /// Backjumps from the node `stuck`: finds the write that left the last state in which the rejected job was accepted, and
    /// reschedules an earlier node to apply that write sooner or, if it is indeterminate, retracts it. Returns false if it
    /// finds no such write, or has made this revision before.
    pub(super) fn backjump(&mut self, stuck: usize) -> bool {
        // Find the latest ancestor whose state accepts the rejected job. The culprit is the job that left that state.
        let path: Vec<usize> = self.ancestors(stuck).take(FURTHEST).collect();
        let Some(accepting @ 1..) = self.first_accepting(&path, self.nodes[stuck].target.job) else {
            return false;
        };
        let Some((_, culprit)) = self.nodes[path[accepting - 1]].origin else { return false };
        let state = self.state(path[accepting]);

        if is_endless(&self.input.jobs[culprit.index()]) {
            return self.retract(path[accepting - 1], state);
        }

        // The enabler is the earliest job that led to the accepting state and that real time allows to follow the
        // culprit. Go back to the node before the enabler, and try the culprit first.
        let call = self.input.jobs[culprit.index()].call;
        let visits = path[accepting..].iter().filter(|&&node| self.state(node) == state);
        let mut origins = visits.filter_map(|&node| self.nodes[node].origin);
        let Some((node, enabler)) = origins.rfind(|(_, job)| self.input.jobs[job.index()].ret >= call) else {
            return false;
        };

        let predecessors = self.predecessors.entry(enabler).or_default();
        if predecessors.contains(&culprit) {
            return false;
        }
        predecessors.push(culprit);
        self.schedule(node);
        true
    }

    /// Drops the tasks of `node`, which an indeterminate job reached from `state`, and of all later nodes.
    /// Indeterminate jobs may not leave `state` from then on. Returns false, and does nothing, if they were already
    /// barred from it.
    fn retract(&mut self, node: usize, state: u32) -> bool {
        let is_new = self.needed_states.insert(state);
        if is_new {
            self.tasks.retain(|task| task.node < node);
            self.front = None;
        }
        is_new
    }

    /// The index in `nodes` of the first node whose state accepts `job`.
    fn first_accepting(&mut self, nodes: &[usize], job: JobId) -> Option<usize> {
        (0..nodes.len()).find(|&at| {
            if at % PROBES == 0 {
                let next = nodes[at..].iter().take(PROBES);
                self.states.prefetch(self.input, next.map(|&node| (self.state(node), job)));
            }
            self.step(self.state(nodes[at]), job) != Next::Nowhere
        })
    }

    /// Tries runs of `length` equal indeterminate jobs at the node `stuck`, and at those of its ancestors at which the
    /// job that it waits for was already open.
    pub(super) fn try_indeterminate_jobs(&mut self, stuck: usize, length: usize) {
        let call = self.nodes[stuck].target.call;
        let recent = self.ancestors(stuck).take_while(|&node| self.nodes[node].target.ret >= call);
        for node in recent.take(FURTHEST).collect::<Vec<_>>() {
            let runs = self.runs(node, length);
            if runs.is_empty() {
                continue;
            }

            let Node { level, candidate, .. } = &self.nodes[node];
            let level = self.levels.get(*level);
            let open = level.writes.iter().chain(&level.reads).filter(|open| !candidate.has(open.slot));
            let mut rejected: Vec<OpenJob> = open.copied().collect();
            rejected.retain(|open| self.step(self.state(node), open.job) == Next::Nowhere);
            if !rejected.is_empty() {
                self.enable(node, &runs, &rejected);
            }
        }
    }

    /// Returns runs of `length` equal indeterminate jobs that `node` has not used and that were called in time. There is
    /// one run for each of up to `CLASSES` classes, the most recently called first.
    fn runs(&self, node: usize, length: usize) -> Vec<Vec<JobId>> {
        let Node { target, candidate, .. } = &self.nodes[node];
        let call = |job: &JobId| self.input.jobs[job.index()].call;
        let counts = candidate.spent.counts();

        let classes = self.input.timeline.classes.iter().enumerate();
        let unused = classes.filter_map(|(class, members)| {
            let used = counts.get(class).map_or(0, |&used| used as usize);
            members.get(used..members.partition_point(|job| call(job) <= target.ret))
        });
        let mut unused: Vec<&[JobId]> = unused.filter(|members| members.len() >= length).collect();
        unused.index_sort_by_key(|members| Reverse(members.last().map(call)));
        unused.iter().take(CLASSES).map(|members| members[..length].to_vec()).collect()
    }

    /// Applies each of `runs` (sequences of indeterminate jobs) to `node`, and schedules those of the `rejected` jobs that the
    /// resulting state accepts.
    fn enable(&mut self, node: usize, runs: &[Vec<JobId>], rejected: &[OpenJob]) {
        self.states.prefetch(self.input, runs.iter().map(|run| (self.state(node), run[0])));
        let ends =
            runs.iter().filter_map(|run| run.iter().try_fold(node, |node, &job| self.spend(node, job)));
        let mut tasks: Vec<Task> =
            ends.flat_map(|node| rejected.iter().map(move |&open| Task { node, open })).collect();

        self.prefetch(&tasks);
        tasks.retain(|task| self.step(self.state(task.node), task.open.job) != Next::Nowhere);
        self.tasks.extend(tasks);
    }

    /// Applies an indeterminate job to `node` and returns the new node, with the first successor state that differs
    /// from the current one. `None` if there is no such state, or a backjump has barred leaving the current one.
    fn spend(&mut self, node: usize, job: JobId) -> Option<usize> {
        let from = self.state(node);
        if self.needed_states.contains(&from) {
            return None;
        }

        let next = self.step(from, job);
        let state = (0..2).filter_map(|at| self.states.choice(next, at)).find(|&state| state != from)?;
        let class = self.input.timeline.class_of(job, self.input.jobs)?;
        let mut candidate = self.extended(node, job, state);
        let counts = candidate.spent.counts();
        self.bytes += size_of_val(&counts[..]);
        candidate.spent = candidate.spent.and(&counts, number(class));
        Some(self.store(Node { candidate, origin: Some((node, job)), ..self.nodes[node] }))
    }

    /// A node, its parent, and so on.
    fn ancestors(&self, node: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(node), |&node| self.nodes[node].origin.map(|(parent, _)| parent))
    }
}
