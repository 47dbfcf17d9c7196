//! Reports the states of a sweep's configurations, and announces the steps that it will try from them, so that a model
//! in another process can compute those steps in one batch.
//!
//! The *sweep* is the search for a linearization that keeps every *configuration*: a state with the *open* (called, not
//! returned) operations that have taken effect. Each is stored as a *row*. A *job* is an operation to be ordered, and a *step*
//! applies one in a state. `seen` holds the rows that are being extended at the current return.

use std::collections::BTreeSet;

use super::super::{JobId, configuration};
use super::{Mode, Sweep};
use crate::collections::ids::Id;
use crate::specification::Model;

/// The most rows whose steps are announced in one batch. It bounds the waste if the sweep is never resumed.
const ROWS: usize = 64;

/// The target for the total size, in bytes, of the states that one batch of announced steps leads to.
const BYTES: usize = 1 << 20;

impl<M: Model> Sweep<'_, M> {
    /// The distinct states of the configurations.
    pub(in super::super) fn frontier_states(&self) -> Vec<M::State> {
        let rows = self.frontier.chunks_exact(self.open_jobs.layout.stride());
        let states: BTreeSet<u32> = rows.map(configuration::state).collect();
        states.into_iter().map(|state| self.states.get(state).clone()).collect()
    }

    /// Announces the step of applying `job` in the state of each current configuration.
    pub(super) fn prefetch_call(&self, job: JobId) {
        let rows = self.frontier.chunks_exact(self.open_jobs.layout.stride());
        self.states.prefetch(self.input, rows.map(|row| (configuration::state(row), job)));
    }

    /// Announces the open writes in a batch of rows of `seen` that starts at `first`, and then the open reads after
    /// each write. Returns the index at which the next batch starts, or `usize::MAX` if this sweep announces nothing.
    pub(super) fn prefetch_rows(&mut self, first: usize) -> usize {
        // A greedy sweep skips most of its rows.
        if self.input.prefetch.is_none() || self.mode == Mode::Greedy {
            return usize::MAX;
        }

        let state = self.states.get(configuration::state(self.seen.row(first)));
        let bytes_each = self.input.model.bytes(state) * self.open_jobs.writes.len();
        let end = self.seen.len().min(first + (BYTES / bytes_each.max(1)).clamp(1, ROWS));

        let mut writes = Vec::new();
        for row in (first..end).filter(|&at| self.seen.is_alive(at)).map(|at| self.seen.row(at)) {
            let open = self.open_jobs.writes.iter().filter(|write| !configuration::has(row, write.slot));
            writes.extend(open.map(|write| (row, write)));
        }
        self.states
            .prefetch(self.input, writes.iter().map(|(row, write)| (configuration::state(row), write.job)));

        let free: Vec<_> = self.open_jobs.free().collect();
        let mut reads = Vec::new();
        for (row, write) in writes {
            let next =
                self.states.next(configuration::state(row), &self.jobs[write.job.index()].op, write.op);
            for state in (0..u32::MAX).map_while(|at| self.states.choice(next, at)) {
                let open = free.iter().filter(|&&(slot, _)| !configuration::has(row, slot));
                reads.extend(open.map(|&(_, job)| (state, job)));
            }
        }
        self.states.prefetch(self.input, reads.into_iter());
        end
    }
}
