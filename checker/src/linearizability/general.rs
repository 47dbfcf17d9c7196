//! The general engine: just-in-time linearization over sets of configurations, for any [`Model`].
//!
//! The algorithm is Lowe's ("Testing for linearizability", 2017, the just-in-time graph search that Knossos
//! calls `linear`). It walks the history in real-time order and keeps every *configuration* that explains it so far: the
//! object's state, and which open operations have taken effect. When an operation returns, each configuration that lacks
//! it is extended by every sequence of open operations that ends with it. If no configuration remains, the history is not
//! linearizable. Only live configurations use memory, and when no operation is open they are just a set of states.
//!
//! Example: write 1 and write 2 are both open, and then both return. Two configurations remain, with states 1 and 2. A
//! later read of 1 keeps only the first; a later read of 3 keeps neither.
//!
//! Three reductions keep the set small for every model:
//!
//! 1. *Eager reads.* An open read that matches the state takes effect at once, since it disables nothing.
//! 2. *Dominance.* Of two configurations with the same state, the one that has applied more reads, or fewer optional
//!    operations, dominates. Equal indeterminate operations are counted rather than distinguished.
//! 3. *Symmetry.* Of equal open operations, the one that returns first takes effect first: in any other run they can be
//!    swapped.
//!
//! The others need knowledge of the object, given as a [`Guide`]:
//!
//! 4. *Dead ends.* A state that cannot come back must not be left before its last observer.
//! 5. *Free operations.* An operation that is better applied than open (such as an unobserved write) is applied as soon
//!    as that costs nothing.
//! 6. *Plenty.* If there are more equal optional operations than any run can use, they are no longer counted.
//!
//! The walk starts as a beam search (`beam`): it keeps only the most promising configurations, and backtracks with a
//! wider beam if they all die. Most linearizable histories are therefore accepted quickly.
//!
//! Without a guide the engine is exact for every model; with one it is exact if the guide's claims are true. The result
//! never depends on time or scheduling: work is counted in steps and bytes.

mod beam;
mod configuration;
mod configuration_set;
mod hash;
mod open_jobs;
mod paths;
mod search;
mod states;
mod timeline;

use beam::Beam;
use search::Search;
use timeline::Timeline;

use crate::collections::ids::numbered;
use crate::history::Moment;
use crate::specification::Model;
pub use crate::specification::{END, Job, JobId};

/// What an engine may spend on one object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Attempts to place an operation in a configuration.
    pub steps: u64,
    /// Bytes of live configurations.
    pub bytes: u64,
}

/// Why a search ended undecided.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exhausted {
    /// The step limit was reached.
    Steps,
    /// The memory limit was reached.
    Bytes,
}

/// The answer of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    /// There is an order that explains everything.
    Linearizable,
    /// There is no order: the last configuration died.
    Not {
        /// The moment.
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

/// The result of a search.
#[derive(Debug)]
pub struct Outcome<S> {
    /// The answer.
    pub answer: Answer,
    /// The steps that it took.
    pub steps: u64,
    /// If there is no order: the job that could not be placed, and some of the states in which it was last tried. These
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

    /// Whether having applied `job` is at least as good as having it open, other things equal. Reads need no such claim.
    fn is_free(&self, _job: JobId) -> bool {
        false
    }

    /// Whether `job` can take effect in every state and leaves one that does not depend on it.
    fn is_blind(&self, _job: JobId) -> bool {
        false
    }

    /// Whether `job` leaves the same state wherever it takes effect.
    fn is_constant(&self, _job: JobId) -> bool {
        false
    }

    /// Whether `job`, blind and free, has all its observers invoked by the moment `now`, and they are all
    /// plain reads: then it and they fit in just before any other blind job.
    fn is_closed(&self, _job: JobId, _now: Moment) -> bool {
        false
    }
}

/// The guide that claims nothing.
#[derive(Debug, Clone, Copy, Default)]
pub struct Unguided;

impl<M: Model> Guide<M> for Unguided {}

/// Whether the jobs can be ordered into a run of the model.
pub fn search<M: Model, G: Guide<M>>(
    model: &M,
    guide: &G,
    jobs: &[Job<M::Op>],
    limits: Limits,
) -> Outcome<M::State> {
    search_from(model, &[model.initial()], guide, jobs, limits)
}

/// Like `search`, for a run that begins in any of the `initial` states.
pub fn search_from<M: Model, G: Guide<M>>(
    model: &M,
    initial: &[M::State],
    guide: &G,
    jobs: &[Job<M::Op>],
    limits: Limits,
) -> Outcome<M::State> {
    // A mandatory job with an empty interval can never take effect.
    let late = numbered(jobs).filter(|(_, job)| job.must && job.ret < job.call);
    if let Some((at, job)) = late.min_by_key(|(_, job)| job.ret) {
        let (answer, stuck) = (Answer::Not { at: job.ret }, Some((at, initial.to_vec())));
        return Outcome { answer, steps: 0, stuck, order: None };
    }
    let timeline = Timeline::of(model, jobs);
    Search::new(model, initial, guide, jobs, &timeline, limits, Beam::new()).run()
}

#[cfg(test)]
mod tests;
