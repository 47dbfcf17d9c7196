//! Answered writes of one line of versions: how many are beyond a place, and which was answered first?
//!
//! Two trees of prefix sums (Fenwick 1994), turned round so that they sum what is beyond: one counts, the other
//! keeps the first that was put in. Writes come in the order of their answers.

use crate::collections::ids::{Id, IdVec, ids};
use crate::history::version_index::{Book, LifeId, Order, Place};

ids! {
    /// The number of a column: first one for each actor, then one for each key.
    pub(super) ColumnId;
    /// Which answered write of its column one is.
    Arrival;
}

/// One line of versions.
#[derive(Debug, Default)]
pub(super) struct Column {
    /// Where all its writes stand, sorted: those that are to come too.
    stands: Vec<u64>,
    counts: Vec<u32>,
    firsts: Vec<Option<Arrival>>,
    /// What has been put in, with where it stands.
    pushed: IdVec<Arrival, (u64, Place)>,
}

/// The column of a write, and where it stands in it; none where its answer does not say.
pub(super) fn of(book: &Book<'_>, write: Place) -> Option<(ColumnId, u64)> {
    if book.order(write) == Order::Clock {
        return book.own_dot(write).map(|dot| (ColumnId::new(dot.actor.index()), dot.counter));
    }
    let needs = book.needs(write);
    (needs > 0).then(|| (ColumnId::new(book.actors().len() + book.entry_at(write).key.index()), needs))
}

/// The columns of all answered writes, empty; `owns` is told the life of each.
pub(super) fn all(book: &Book<'_>, mut owns: impl FnMut(LifeId, ColumnId)) -> IdVec<ColumnId, Column> {
    let count = book.actors().len() + book.keys.len();
    let mut columns: IdVec<ColumnId, Column> = (0..count).map(|_| Column::default()).collect();
    for (place, entry) in book.entries.pairs() {
        if !entry.is_ok() || !entry.act.writes() {
            continue;
        }
        if let Some((column, stand)) = of(book, place) {
            if columns[column].stands.is_empty() {
                owns(super::life_written(book, place).unwrap_or_default(), column);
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
    /// A write was answered.
    pub(super) fn push(&mut self, stand: u64, write: Place) {
        let arrival = self.pushed.push((stand, write));
        let size = self.stands.len();
        let mut at = size - self.stands.partition_point(|&one| one < stand);
        while at <= size {
            self.counts[at] += 1;
            self.firsts[at].get_or_insert(arrival);
            at += at & at.wrapping_neg();
        }
    }

    /// How many answered writes stand beyond a place, and the one that was answered first.
    pub(super) fn beyond(&self, stand: u64) -> (u64, Option<Place>) {
        let mut at = self.stands.len() - self.stands.partition_point(|&one| one <= stand);
        let (mut count, mut first) = (0_u64, None);
        while at > 0 {
            count += u64::from(self.counts[at]);
            first = [first, self.firsts[at]].into_iter().flatten().min();
            at &= at - 1;
        }
        (count, first.map(|first| self.pushed[first].1))
    }

    /// Those that stand beyond a place, in the order of their answers.
    pub(super) fn all_beyond(&self, stand: u64) -> impl Iterator<Item = Place> {
        self.pushed.iter().filter(move |&&(one, _)| one > stand).map(|&(_, write)| write)
    }
}
