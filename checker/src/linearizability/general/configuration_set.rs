//! Sets of configurations without dominated ones, for the linearizability sweep.
//!
//! A *configuration* is a state of the model with the pending operations that have taken effect, stored as a *row* of words.
//! Its first word holds the state and its *path*, the operations applied so far. One row *dominates* another if it can continue
//! in every way that the other can.

use super::configuration::{self, Layout, Roles};
use super::hash::{Index, mix};

const NONE: u32 = u32::MAX;

/// A set of rows in order of insertion. A row that a later one dominates stays stored, but is marked dead.
#[derive(Debug, Default)]
pub(super) struct ConfigurationSet {
    layout: Layout,
    rows: Vec<u64>,
    /// For each row: the next row in the chain of those with the same state and contested jobs, and whether the row is
    /// still undominated.
    entries: Vec<(u32, bool)>,
    /// The first row of each such chain.
    heads: Index,
    /// The number of row comparisons. The sweep resets it when it charges them to the budget.
    pub(super) compared: u64,
}

impl ConfigurationSet {
    pub(super) fn reset(&mut self, layout: Layout) {
        self.layout = layout;
        self.rows.clear();
        self.entries.clear();
        self.heads.clear();
    }

    /// Adds a row, marks the rows that it dominates as dead, and returns its index. Returns `None` instead if an existing
    /// row dominates it.
    pub(super) fn insert(&mut self, row: &[u64], roles: &Roles) -> Option<usize> {
        let (layout, rows) = (self.layout, &self.rows);
        let row_at = |at: u32| &rows[at as usize * layout.stride()..][..layout.stride()];
        self.heads.reserve(|at| hash_of_key(layout, row_at(at), roles));
        let (slot, head) =
            self.heads.find(hash_of_key(layout, row, roles), |at| same_key(layout, row_at(at), row, roles));
        let mut at = head.unwrap_or(NONE);
        while at != NONE {
            let (next, alive) = self.entries[at as usize];
            self.compared += 1;
            if alive {
                if roles.dominates(layout, row_at(at), row) {
                    return None;
                }
                if roles.dominates(layout, row, row_at(at)) {
                    self.entries[at as usize].1 = false;
                }
            }
            at = next;
        }
        let new = self.entries.len();
        self.heads.set(slot, u32::try_from(new).unwrap_or(NONE));
        self.entries.push((head.unwrap_or(NONE), true));
        self.rows.extend_from_slice(row);
        Some(new)
    }

    pub(super) fn row(&self, at: usize) -> &[u64] {
        &self.rows[at * self.layout.stride()..][..self.layout.stride()]
    }

    /// Sets the first word of a row, to change its path.
    pub(super) fn set_head(&mut self, at: usize, head: u64) {
        self.rows[at * self.layout.stride()] = head;
    }

    /// Whether the row at index `at` is still undominated.
    pub(super) fn is_alive(&self, at: usize) -> bool {
        self.entries[at].1
    }

    /// How many rows are held, dominated ones included.
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// All undominated rows, in order of arrival.
    pub(super) fn iter(&self) -> impl Iterator<Item = &[u64]> {
        let rows = self.rows.chunks_exact(self.layout.stride());
        rows.zip(&self.entries).filter_map(|(row, &(_, alive))| alive.then_some(row))
    }

    pub(super) fn bytes(&self) -> u64 {
        let each = self.layout.stride() * size_of::<u64>() + size_of::<(u32, bool)>() + 2 * size_of::<u64>();
        (self.entries.len() * each) as u64
    }
}

/// The hash of what must be equal for one row to dominate another: the state, and the bits in `roles.contested`.
fn hash_of_key(layout: Layout, row: &[u64], roles: &Roles) -> u64 {
    let bits = layout.mask(row).iter().zip(&roles.contested).map(|(mask, contested)| mask & contested);
    bits.fold(mix(0, u64::from(configuration::state(row))), mix)
}

fn same_key(layout: Layout, one: &[u64], other: &[u64], roles: &Roles) -> bool {
    let differs = |i: usize| (layout.mask(one)[i] ^ layout.mask(other)[i]) & roles.contested[i] != 0;
    configuration::state(one) == configuration::state(other) && !(0..layout.mask).any(differs)
}
