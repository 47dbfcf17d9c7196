//! The open jobs of the linearizability sweep: their slots, their roles in dominance, and the order in which equal jobs take
//! effect.
//!
//! A *job* is an operation with the interval in which it may take effect, and is *open* from its call to its return. Each
//! search state is a *row* of words with a given `Layout`: a job's *slot* is the index of its bit there. A *class* is a set of
//! equal indeterminate jobs. Its *lane* is the index of its count of uses. A *free* job is never worse applied than open, which
//! decides whether one row *dominates* (can replace) another.

use super::configuration::{Layout, Roles};
use super::{JobId, Moment};

/// A job that is open, and not a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct OpenWrite {
    pub(super) job: JobId,
    /// The number of its operation.
    pub(super) op: u32,
    pub(super) slot: u32,
    pub(super) ret: Moment,
    pub(super) must: bool,
}

/// The jobs that are open at one moment of the sweep, with their slots and lanes.
#[derive(Debug, Default)]
pub(super) struct OpenJobs {
    pub(super) layout: Layout,
    pub(super) roles: Roles,
    /// The job of each slot that is in use.
    pub(super) job_of: Vec<Option<JobId>>,
    vacant: Vec<u32>,
    /// Open jobs other than reads, in the order of their ends; those that must take effect first at ties.
    pub(super) writes: Vec<OpenWrite>,
    /// The classes seen so far: their number, and how many members have been invoked. A class's index here is its *lane*.
    pub(super) lanes: Vec<(usize, u32)>,
    /// The number of open jobs that will return, including reads. The history can be cut where it is zero.
    pub(super) bounded: usize,
}

impl OpenJobs {
    /// Assigns a free slot to a job. This may widen `layout`, and the caller must then widen its rows.
    pub(super) fn take_slot(&mut self, job: JobId) -> u32 {
        if self.vacant.is_empty() {
            let first = u32::try_from(self.job_of.len()).unwrap_or(u32::MAX - 64);
            self.vacant.extend((first..first + 64).rev());
            self.job_of.resize(self.job_of.len() + 64, None);
            self.layout.mask += 1;
            self.roles.widen(self.layout.mask);
        }
        // `vacant` is not empty: it was refilled above if necessary.
        let slot = self.vacant.pop().unwrap_or_default();
        self.job_of[slot as usize] = Some(job);
        slot
    }

    /// Frees the slot of a job that has returned.
    pub(super) fn leave_slot(&mut self, slot: u32) {
        self.roles.remove(slot);
        self.writes.retain(|write| write.slot != slot);
        self.vacant.push(slot);
    }

    /// The reads and the other free jobs, each with its slot.
    pub(super) fn free(&self) -> impl Iterator<Item = (u32, JobId)> {
        let jobs = (0..).zip(&self.job_of).filter_map(|(slot, &job)| Some((slot, job?)));
        jobs.filter(|&(slot, _)| self.roles.free[slot as usize / 64] >> (slot % 64) & 1 == 1)
    }

    pub(super) fn add_write(&mut self, write: OpenWrite) {
        let order = |write: &OpenWrite| (write.ret, !write.must);
        let at = self.writes.partition_point(|other| order(other) <= order(&write));
        self.writes.insert(at, write);
    }

    /// Counts one more invoked member of `class`, and returns its lane. A new class widens the layout if `counted`, that is, if
    /// rows hold counts of uses.
    pub(super) fn supply(&mut self, class: usize, counted: bool) -> usize {
        // Classes are numbered in call order, so the lanes are sorted.
        let found = self.lanes.binary_search_by_key(&class, |&(other, _)| other).ok();
        let lane = found.unwrap_or_else(|| {
            self.lanes.push((class, 0));
            self.layout.counts = if counted { self.lanes.len().div_ceil(2) } else { 0 };
            self.lanes.len() - 1
        });
        self.lanes[lane].1 += 1;
        lane
    }
}
