//! The item algorithm: decides linearizability of one DynamoDB item in O(n log n), if every written value is unique.
//!
//! The general problem is NP-complete. With unique values, each response identifies the write that it observed, which
//! removes nearly all of the search. This module handles puts (with or without an old image), conditional puts, puts on
//! absence, blind and conditional deletes, strong reads, and failed conditions that report the value they observed. Any
//! number of operations may be indeterminate.
//!
//! A *job* is an operation with the interval in which it may take effect. A *mandatory* job must take effect, and an
//! *optional* one, such as an indeterminate write, may. A *blind* write or delete does not depend on the current value.
//!
//! 1. [`facts`]: which optional jobs took effect, and which job replaced each value (Lemmas 1 and 2).
//! 2. [`blocks`]: chains of conditional writes, which are contiguous in any order. Each is checked in isolation.
//! 3. [`zones`]: conflicts between blocks (Theorem 1, after Gibbons & Korach 1997 and Golab et al. 2011).
//! 4. [`tasks`] and [`absence`]: absence has many writers, so a sweep assigns deletes to the jobs that need it.
//! 5. [`opaque`]: failed conditions that do not report the value they observed (*opaque refusals*). They make the problem
//!    NP-complete again (by reduction from 3-PARTITION), but an order that ignores them usually satisfies them. Where it
//!    does not, [`repair`] reorders a few nearby jobs.
//!
//! Example, as (call, return): write 1 (1, 2), write 2 (3, 4), read 1 (5, 6). Value 1 must be current from 2 to 5, and
//! the write of 2 must take effect between 3 and 4, so step 3 reports a conflict.
//!
//! The result is an order that can be replayed, or a [`Conflict`]: a few jobs that are suspected to contradict each
//! other. [`super::counterexample::certificate`] turns a conflict into a certificate.
//!
//! This module must never search the whole history; a repair searches only short stretches, and may fail. When it cannot
//! decide (a value with two writers, a failed repair, exhausted limits), the [general](super::general) engine takes over.

mod absence;
mod blocks;
mod facts;
mod opaque;
mod repair;
mod sweep_state;
mod tasks;
mod zones;

use absence::SweepResult;
use facts::{Facts, ItemError};
use tasks::Tasks;

use super::general::Exhausted;
pub use super::general::{END, Job, JobId, Limits};
use crate::collections::groups::Groups;
use crate::collections::ids::Id;
use crate::history::Moment;
use crate::specification::register::{ABSENT, Need, RegisterOp, Symbol};

/// The result of the item algorithm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The jobs have an order that explains all responses.
    Linearizable {
        /// The order. Optional jobs that did not take effect are left out.
        order: Vec<JobId>,
    },
    /// The jobs have no such order.
    Not(Conflict),
    /// This algorithm cannot decide.
    Unknown(Doubt),
}

/// Jobs that are suspected to contradict each other, and when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    /// The jobs, sorted by id. Empty if only the moment is known.
    pub suspects: Vec<JobId>,
    /// The moment at which it became certain, or one close to it.
    pub at: Moment,
}

/// Why the algorithm cannot decide.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Doubt {
    /// A value has two writers.
    RepeatedValues,
    /// The order that was found violates an opaque refusal, and the repair failed.
    Opaque,
    /// A limit was reached.
    Exhausted {
        /// The moment that the sweep had reached.
        at: Moment,
        /// Which limit.
        why: Exhausted,
    },
}

impl Conflict {
    fn between(jobs: &[Job<RegisterOp>], suspects: &[JobId]) -> Self {
        let mut suspects = suspects.to_vec();
        suspects.sort_unstable();
        suspects.dedup();
        let end = |&at: &JobId| {
            let Job { call, ret, .. } = jobs[at.index()];
            if ret == END { call } else { ret }
        };
        let at = suspects.iter().map(end).max().unwrap_or_default();
        Self { suspects, at }
    }
}

/// Whether the jobs, in order of their calls, are linearizable as one item that is absent at first. All
/// values are below `values`.
///
/// Takes O(n log n) steps and O(n) memory, unless many indeterminate conditional deletes overlap; those count against the
/// limits.
///
/// ```
/// use growler_checker::linearizability::item::{Answer, Job, JobId, Limits, linearize};
/// use growler_checker::model::register::{Need, RegisterOp};
///
/// let limits = Limits { steps: 1_000_000, bytes: 1 << 20 };
/// let write = |value| RegisterOp { need: Need::Any, set: Some(value) };
/// let read = |value| RegisterOp { need: Need::Is(value), set: None };
/// let job = |op, call: u32, ret: u32| Job { op, call: call.into(), ret: ret.into(), must: true };
/// let indexes = |jobs: Vec<JobId>| jobs.into_iter().map(usize::from).collect::<Vec<_>>();
/// // 1 is written, then 2 is, then somebody reads 1.
/// let jobs = [job(write(1), 1, 2), job(write(2), 3, 4), job(read(1), 5, 6)];
/// let Answer::Linearizable { order } = linearize(&jobs[..2], 3, limits) else { panic!() };
/// assert_eq!(indexes(order), [0, 1]);
/// let Answer::Not(conflict) = linearize(&jobs, 3, limits) else { panic!() };
/// assert_eq!(indexes(conflict.suspects), [0, 1, 2]);
/// ```
#[must_use]
pub fn linearize(jobs: &[Job<RegisterOp>], values: usize, limits: Limits) -> Answer {
    match decide(jobs, values, limits) {
        Ok(answer) => answer,
        Err(ItemError::Conflict(conflict)) => Answer::Not(conflict),
        Err(ItemError::Unsuited) => Answer::Unknown(Doubt::RepeatedValues),
    }
}

fn decide(jobs: &[Job<RegisterOp>], values: usize, limits: Limits) -> Result<Answer, ItemError> {
    let facts = Facts::new(jobs, values)?;
    let blocks = blocks::find(&facts)?;
    let zones = zones::order(&facts, &blocks)?;
    let tasks = Tasks::new(&facts, &blocks, &zones)?;
    Ok(match absence::sweep(&tasks, limits) {
        SweepResult::Dead { at } => Answer::Not(Conflict { suspects: Vec::new(), at }),
        SweepResult::Undecided { at, why } => Answer::Unknown(Doubt::Exhausted { at, why }),
        SweepResult::Order(placed) => {
            let reads = reads(&facts);
            let mut order = Vec::with_capacity(jobs.len());
            for task in placed {
                tasks::jobs_of(&facts, &blocks, &tasks.all[task], &reads, &mut order);
            }
            match opaque::insert(&facts, order, limits)? {
                Some(order) => Answer::Linearizable { order },
                None => Answer::Unknown(Doubt::Opaque),
            }
        }
    })
}

/// The mandatory plain reads of each value other than absence, in order of their calls.
fn reads(facts: &Facts<'_>) -> Groups<Symbol, JobId> {
    let read = |at: JobId| match facts.job(at).op {
        RegisterOp { need: Need::Is(value), set: None } if value != ABSENT && facts.taken[at] => {
            Some((value, at))
        }
        _ => None,
    };
    Groups::of_pairs(facts.values.len(), (0..facts.jobs.len()).map(JobId::new).filter_map(read))
}
