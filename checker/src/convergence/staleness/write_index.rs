//! Indexes the acknowledged writes of one sequence of versions, to count those beyond a position and find the earliest.
//!
//! Two Fenwick trees (Fenwick 1994) are reversed to aggregate suffixes. One counts writes, and the other keeps the first
//! inserted. Writes are inserted in order of completion. Example: after inserting positions 1, 3 and 2, `beyond(1)` returns
//! a count of 2 and the write at position 3.
//!
//! The staleness check uses this to count how many versions a read is behind. A *position* is a number that grows with a
//! write's version, such as its actor's counter. An *actor* is a writer in a version vector (*clock*). An *incarnation*
//! (`life`) of a key lasts until the store forgets the key by collecting its tombstone.

use crate::collections::ids::{Id, IdVec, ids};
use crate::history::version_index::{LifeId, OpId, Order, VersionIndex};

ids! {
    /// The index of a `Column`, the writes of one sequence of versions. There is one for each actor, then one for each key.
    pub(super) ColumnId;
    /// The index of a write in its column's order of completion.
    Arrival;
}

/// The writes of one sequence of versions: an actor's if the key has clocks, and otherwise the key's.
#[derive(Debug, Default)]
pub(super) struct Column {
    /// The sorted positions of all its writes, including those not yet inserted.
    stands: Vec<u64>,
    counts: Vec<u32>,
    firsts: Vec<Option<Arrival>>,
    /// The inserted writes, with their positions.
    pushed: IdVec<Arrival, (u64, OpId)>,
}

/// A write's column (its actor's or its key's sequence of versions) and its position in it. `None` if it has no version.
pub(super) fn of(index: &VersionIndex<'_>, write: OpId) -> Option<(ColumnId, u64)> {
    if index.order(write) == Order::Clock {
        return index.own_dot(write).map(|dot| (ColumnId::new(dot.actor.index()), dot.counter));
    }
    let needs = index.needs(write);
    (needs > 0).then(|| (ColumnId::new(index.actors().len() + index.entry_at(write).key.index()), needs))
}

/// Creates a column for each actor and each key, sized for its acknowledged writes but with none inserted. Calls `owns` once
/// for each column that has such writes, with the incarnation of the first.
pub(super) fn all(
    index: &VersionIndex<'_>,
    mut owns: impl FnMut(LifeId, ColumnId),
) -> IdVec<ColumnId, Column> {
    let count = index.actors().len() + index.keys.len();
    let mut columns: IdVec<ColumnId, Column> = (0..count).map(|_| Column::default()).collect();
    for (op_id, entry) in index.entries.pairs() {
        if !entry.is_ok() || !entry.act.writes() {
            continue;
        }
        if let Some((column, stand)) = of(index, op_id) {
            if columns[column].stands.is_empty() {
                owns(super::life_written(index, op_id).unwrap_or_default(), column);
            }
            columns[column].stands.push(stand);
        }
    }
    for column in columns.iter_mut() {
        column.stands.sort_unstable();
        column.counts = vec![0; column.stands.len() + 1];
        column.firsts = vec![None; column.stands.len() + 1];
    }
    columns
}

impl Column {
    /// Inserts an acknowledged write. `stand` is its position in the sequence of versions, as `of` returns it.
    pub(super) fn push(&mut self, stand: u64, write: OpId) {
        let arrival = self.pushed.push((stand, write));
        let size = self.stands.len();
        let mut at = size - self.stands.partition_point(|&one| one < stand);
        while at <= size {
            self.counts[at] += 1;
            self.firsts[at].get_or_insert(arrival);
            at += at & at.wrapping_neg();
        }
    }

    /// The number of inserted writes with version positions greater than `stand`, and the first of them to complete.
    pub(super) fn beyond(&self, stand: u64) -> (u64, Option<OpId>) {
        let mut at = self.stands.len() - self.stands.partition_point(|&one| one <= stand);
        let (mut count, mut first) = (0_u64, None);
        while at > 0 {
            count += u64::from(self.counts[at]);
            first = [first, self.firsts[at]].into_iter().flatten().min();
            at &= at - 1;
        }
        (count, first.map(|first| self.pushed[first].1))
    }

    /// The inserted writes beyond a position, in order of completion.
    pub(super) fn all_beyond(&self, stand: u64) -> impl Iterator<Item = OpId> {
        self.pushed.iter().filter(move |&&(one, _)| one > stand).map(|&(_, write)| write)
    }
}
