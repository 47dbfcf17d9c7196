//! The general engine of the linearizability check: searches for an order of the jobs, for any [`Model`].
//!
//! A *job* is an operation with the interval in which it may take effect. It is *open* between its call and its return,
//! and *mandatory* if it must take effect, otherwise *optional*. A *configuration* is a state of the model together
//! with the open jobs that have taken effect. A *step* is the unit of work: about one attempt to apply a job in a
//! state. Steps are *requests* if the model runs in another process.
//!
//! Finding an order and proving that there is none need different algorithms, so several searches take turns (`portfolio`):
//!
//! | search | keeps | can conclude |
//! |---|---|---|
//! | `witness`, with either of two rankings | the most promising partial orders | linearizable |
//! | `depth_first`, if steps are requests | the partial orders that it has tried | linearizable |
//! | `sweep` | every partial order | either |
//! | relaxed `sweep` | every partial order, as if indeterminate jobs could repeat | not linearizable |
//! | greedy `sweep` | one partial order, extended by the shortest chain of jobs | linearizable |
//!
//! All walk the history in real-time order, and apply a job only when it returns or another job needs it: Lowe's
//! just-in-time linearization ("Testing for linearizability", 2017).
//!
//! Without a [`Guide`] the engine is exact for every model; with one it is exact if the guide's claims are true. The
//! result never depends on time or scheduling: work is counted in steps and bytes.

mod configuration;
mod configuration_set;
mod hash;
mod open_jobs;
mod paths;
mod portfolio;
mod states;
mod sweep;
mod timeline;
mod witness;

use sweep::{Mode, Sweep};
use timeline::Timeline;

use crate::collections::ids::numbered;
use crate::history::Moment;
pub use crate::specification::{END, Job, JobId};
use crate::specification::{Model, NextSteps};

/// What an engine may spend on one object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Attempts to apply an operation in a configuration.
    pub steps: u64,
    /// Bytes of live configurations.
    pub bytes: u64,
}

impl Limits {
    /// The limit that this much work exceeds, if any.
    fn exceeded_by(self, steps: u64, bytes: u64) -> Option<Exhausted> {
        let by_bytes = (bytes > self.bytes).then_some(Exhausted::Bytes);
        (steps > self.steps).then_some(Exhausted::Steps).or(by_bytes)
    }
}

/// Why a search ended undecided.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exhausted {
    /// The step limit was reached.
    Steps,
    /// The memory limit was reached.
    Bytes,
}

/// The conclusion of a search: there is an order, there is none, or a limit was reached first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    /// There is an order that explains everything.
    Linearizable,
    /// There is no order: the last configuration died.
    Not {
        /// A moment by which there is none. An earlier one may do too.
        at: Moment,
    },
    /// A limit was reached.
    Unknown {
        /// The last moment before which everything was decided (nothing was open).
        from: Moment,
        /// The moment at which the search ended.
        to: Moment,
        /// Which limit.
        why: Exhausted,
    },
}

/// The conclusion of a search, its cost, and the order found or where it got stuck. `S` is the model's state.
#[derive(Debug)]
pub struct Outcome<S> {
    /// The answer.
    pub answer: Answer,
    /// The steps that it took.
    pub steps: u64,
    /// If there is no order: the job that could not be applied, and some of the states in which it was last tried. These
    /// are hints for a counterexample, not a proof.
    pub stuck: Option<(JobId, Vec<S>)>,
    /// An order, if one was found. Optional jobs that did not take effect are left out.
    pub order: Option<Vec<JobId>>,
}

/// What is known of an object beyond its model.
///
/// Each default method claims nothing. A false claim can make the verdict wrong.
pub trait Guide<M: Model> {
    /// Whether `by` may replace `state` at the moment `now`. `false` claims that a pending mandatory job can take effect
    /// only in `state`, and that the state never recurs.
    fn may_leave(&self, _state: &M::State, _by: JobId, _now: Moment) -> bool {
        true
    }

    /// Whether `job` is *free*: of two configurations that are otherwise equal, the one that has applied it can
    /// continue in every way that the other can. Reads are free without this claim.
    fn is_free(&self, _job: JobId) -> bool {
        false
    }

    /// Whether `job` is *blind*: it can take effect in every state, and always leaves the same state, as a plain write
    /// does.
    fn is_blind(&self, _job: JobId) -> bool {
        false
    }

    /// Whether `job` leaves the same state in whichever state it takes effect. Unlike a blind job, it may have a precondition.
    fn is_constant(&self, _job: JobId) -> bool {
        false
    }

    /// Whether `job` is *closed* at the moment `now`: it is blind and free, and the jobs that observe it are all plain
    /// reads that have been invoked. The job and those reads then fit in just before any other blind job.
    fn is_closed(&self, _job: JobId, _now: Moment) -> bool {
        false
    }
}

/// The guide that claims nothing.
#[derive(Debug, Clone, Copy, Default)]
pub struct Unguided;

impl<M: Model> Guide<M> for Unguided {}

/// A callback that is given the steps a search is about to take, so that a model in another process can compute them in one
/// batch.
pub(crate) type Prefetch<'a, M> = &'a dyn Fn(NextSteps<'_, <M as Model>::State, <M as Model>::Op>);

/// The problem that all searches share.
pub(crate) struct Input<'a, M: Model> {
    model: &'a M,
    initial: &'a [M::State],
    jobs: &'a [Job<M::Op>],
    timeline: Timeline,
    prefetch: Option<Prefetch<'a, M>>,
}

impl<'a, M: Model> Input<'a, M> {
    pub(crate) fn new(model: &'a M, initial: &'a [M::State], jobs: &'a [Job<M::Op>]) -> Self {
        Self { model, initial, jobs, timeline: Timeline::of(model, jobs), prefetch: None }
    }

    /// The same problem for a model whose steps are requests; searches pass their upcoming steps to `prefetch`.
    pub(crate) fn with_prefetch(self, prefetch: Prefetch<'a, M>) -> Self {
        Self { prefetch: Some(prefetch), ..self }
    }

    pub(crate) fn search(&self, guide: &dyn Guide<M>, limits: Limits) -> Outcome<M::State> {
        // A mandatory job with an empty interval can never take effect.
        let late = numbered(self.jobs).filter(|(_, job)| job.must && job.ret < job.call);
        if let Some((at, job)) = late.min_by_key(|(_, job)| job.ret) {
            let stuck = Some((at, self.initial.to_vec()));
            return Outcome { answer: Answer::Not { at: job.ret }, steps: 0, stuck, order: None };
        }
        portfolio::solve(self, guide, limits)
    }

    /// Returns the states that a sweep holds at the moment `cut`, and the steps used. The states are `None` if no sweep
    /// reaches `cut`, because of the limits or because there is no order.
    ///
    /// If the problem has an order, it has one that is in one of these states after all jobs that return before `cut`,
    /// and before all jobs that are called from then on. If the exact sweep fails, a relaxed one is tried, which can
    /// only add states.
    pub(crate) fn states_at(mut self, cut: Moment, limits: Limits) -> (Option<Vec<M::State>>, u64) {
        self.timeline.moments.retain(|&(moment, _)| moment < cut);

        let mut steps = 0;
        let relaxed = (!self.timeline.classes.is_empty()).then_some(Mode::Relaxed);
        let states = std::iter::once(Mode::Exact).chain(relaxed).find_map(|mode| {
            let mut sweep = Sweep::new(mode, &self, &Unguided);
            let outcome = sweep.run(Limits { steps: limits.steps / 2, ..limits });
            steps += outcome.steps;
            (outcome.answer == Answer::Linearizable).then(|| sweep.frontier_states())
        });
        (states, steps)
    }
}

/// Searches for an order of the jobs that respects real time and is a legal run of the model.
pub fn search<M: Model, G: Guide<M>>(
    model: &M,
    guide: &G,
    jobs: &[Job<M::Op>],
    limits: Limits,
) -> Outcome<M::State> {
    search_from(model, &[model.initial()], guide, jobs, limits)
}

/// Like `search`, for a run that begins in any of the `initial` states.
pub(crate) fn search_from<M: Model, G: Guide<M>>(
    model: &M,
    initial: &[M::State],
    guide: &G,
    jobs: &[Job<M::Op>],
    limits: Limits,
) -> Outcome<M::State> {
    Input::new(model, initial, jobs).search(guide, limits)
}

#[cfg(test)]
mod tests;
