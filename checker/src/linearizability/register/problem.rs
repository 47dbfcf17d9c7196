//! Turns a register's history into a list of jobs, the input of the search for a linearization.
//!
//! An *entry* is an operation that constrains the order. Its *job* is its precondition and effect, with the interval in which
//! it may take effect. A *facet* is a kind of observation: a read's result, a condition's outcome, an old image or a write's
//! acknowledgement.
//!
//! [`crate::linearizability::counterexample::weaken`] builds the problems in which only some operations count in full.

use super::exclusion::without;
use super::object::{Action, Entry, Object};
use crate::collections::ids::{IdVec, numbered};
use crate::linearizability::general::{END, Job, JobId};
use crate::specification::register::{ABSENT, Need, RegisterOp, Symbol};
use crate::verdict::Facet;

/// The input of a search for an order.
#[derive(Debug)]
pub(crate) struct Problem {
    pub(crate) jobs: Vec<Job<RegisterOp>>,
    /// All values are below this.
    pub(crate) values: usize,
    pub(crate) initial: Vec<Symbol>,
    /// The cost of building it, in steps.
    pub(crate) work: u64,
}

impl Problem {
    /// The problem of ordering `jobs`, given in call order, on an item that is absent at first. All values are below `values`.
    pub(crate) fn new(jobs: Vec<Job<RegisterOp>>, values: usize) -> Self {
        Self { work: jobs.len() as u64, jobs, values, initial: vec![ABSENT] }
    }

    pub(crate) fn whole(object: &Object<'_>) -> Self {
        Self::new(object.entries.iter().map(as_recorded).collect(), object.values.len())
    }

    /// The problem for `object` without the `ignored` kinds of observation, and for each of its jobs the index in
    /// `object.entries`.
    pub(crate) fn without(object: &Object<'_>, ignored: &[Facet]) -> (Self, IdVec<JobId, JobId>) {
        let left = |&entry: &Entry| ignored.iter().try_fold(entry, |entry, &facet| without(entry, facet));
        let entries = numbered::<JobId, _>(&object.entries);
        let left = entries.filter_map(|(index, entry)| Some((as_recorded(&left(entry)?), index)));
        let (jobs, origins): (_, Vec<JobId>) = left.unzip();
        (Self::new(jobs, object.values.len()), origins.into())
    }
}

/// The job of `entry` with all its observations. It is optional if the entry is indeterminate, and needs `Need::Never` if the
/// response contradicts itself.
pub(crate) fn as_recorded(entry: &Entry) -> Job<RegisterOp> {
    let (need, set) = match entry.action {
        Action::Read(value) | Action::Met(value) => (Need::Is(value), None),
        Action::Write { new, replaced } => (replaced.map_or(Need::Any, Need::Is), Some(new)),
        Action::Cas { old, new, replaced } => {
            let holds = replaced.is_none_or(|replaced| replaced == old);
            (if holds { Need::Is(old) } else { Need::Never }, Some(new))
        }
        Action::Refused { old, met: None, .. } => (Need::Not(old), None),
        Action::Refused { old, met: Some(met), .. } if met != old => (Need::Is(met), None),
        Action::Refused { .. } => (Need::Never, None),
    };
    let (call, ret) = (entry.call, entry.ret.unwrap_or(END));
    Job { op: RegisterOp { need, set }, call, ret, must: entry.ret.is_some() }
}

/// The precondition and effect of a write whose response is ignored. `None` if `entry` writes nothing.
pub(crate) fn bare(entry: &Entry) -> Option<RegisterOp> {
    let need = match entry.action {
        Action::Read(_) | Action::Refused { .. } | Action::Met(_) => return None,
        Action::Write { .. } => Need::Any,
        Action::Cas { old, .. } => Need::Is(old),
    };
    Some(RegisterOp { need, set: entry.action.wrote() })
}
