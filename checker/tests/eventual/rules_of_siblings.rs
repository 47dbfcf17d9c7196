//! The rules of the check of siblings, as those of [`crate::eventual::rules`].

use std::collections::{BTreeMap, BTreeSet};

use crate::eventual::reading::{Dot, Op, Out, covers};
use crate::eventual::rules::{End, writer};

pub(crate) type Counts = BTreeMap<&'static str, u64>;

/// What the check of siblings counts.
pub(crate) fn siblings(ops: &[Op], end: Option<&End<'_>>) -> Counts {
    let is_reused =
        |op: &Op| op.own_dot().is_some_and(|dot| writer(ops, &dot).expect("itself").call != op.call);
    let was_dropped = |op: &Op| op.is_write() && op.own_dot().is_some_and(|dot| is_dropped(ops, &dot));
    let mut lost = vanished(ops);
    lost.extend(ops.iter().filter(|op| is_reused(op) || was_dropped(op)).map(|op| op.call));
    let unresolved = end.map_or(0, |end| unresolved(ops, end));
    Counts::from([
        ("false-conflict", false_conflicts(ops) as u64),
        ("sibling-lost", lost.len() as u64),
        ("unresolved-siblings", unresolved as u64),
    ])
}

fn shown(op: &Op) -> &[Dot] {
    op.dots.as_deref().unwrap_or_default()
}

/// The writes that some answer shows beside a version that they had replaced.
fn false_conflicts(ops: &[Op]) -> usize {
    let conflicts = |write: &&Op| {
        let is_shown =
            |dots: &[Dot]| dots.iter().any(|dot| writer(ops, dot).is_some_and(|it| it.call == write.call));
        let mut answers = ops.iter().filter(|op| op.shows()).map(shown);
        answers.any(|dots| is_shown(dots) && dots.iter().any(|older| write.replaced(older)))
    };
    ops.iter().filter(conflicts).count()
}

/// Whether an answer knows of this version and has dropped it.
fn is_dropped(ops: &[Op], dot: &Dot) -> bool {
    ops.iter().filter(|op| op.shows()).any(|answer| {
        let (Some(clock), Some(dots)) = (&answer.clock, &answer.dots) else { return false };
        let may_have = |op: &Op| op.at_most().is_none_or(|clock| covers(&clock, dot));
        let by_version = dots.iter().any(|held| writer(ops, held).is_none_or(may_have));
        let by_delete = ops
            .iter()
            .any(|op| op.is_delete() && op.out != Out::Fail && op.call < answer.end && may_have(op));
        covers(clock, dot) && !dots.contains(dot) && !by_version && !by_delete
    })
}

/// Of each element that a read knows of and does not show, the first add that was missed.
fn vanished(ops: &[Op]) -> BTreeSet<usize> {
    let misses = |read: &Op, add: &Op| {
        let removed = ops.iter().any(|op| {
            op.f == "remove" && op.out != Out::Fail && op.argument == add.argument && op.call < read.end
        });
        let knows = add.own_dot().zip(read.clock.as_ref()).is_some_and(|(dot, clock)| covers(clock, &dot));
        knows && add.call < read.end && !removed && !read.elements().contains(&add.argument)
    };
    let mut first = BTreeMap::new();
    for read in ops.iter().filter(|op| op.is_read() && op.is_ok()) {
        for add in ops.iter().filter(|op| op.f == "add" && misses(read, op)) {
            first.entry(add.argument.to_string()).or_insert(add.call);
        }
    }
    first.into_values().collect()
}

/// The writes that were the first to reconcile a version that is among siblings in the end.
fn unresolved(ops: &[Op], end: &End<'_>) -> usize {
    let reconciled = |dot: &Dot, write: &Op| {
        write.replaced(dot)
            && ops.iter().any(|read| {
                let other = |other: &Dot| other != dot && write.replaced(other);
                read.shows()
                    && read.end < write.call
                    && shown(read).contains(dot)
                    && shown(read).iter().any(other)
            })
    };
    let writes: Vec<&Op> = ops
        .iter()
        .filter(|op| (op.is_write() || op.is_delete()) && op.is_ok() && op.end < end.since)
        .collect();
    let conflicts = end.answers.iter().filter(|answer| shown(answer).len() > 1);
    let dots: BTreeSet<&Dot> = conflicts.flat_map(|answer| shown(answer)).collect();
    let first = |dot| writes.iter().find(|write| reconciled(dot, write)).map(|write| write.call);
    dots.into_iter().filter_map(first).collect::<BTreeSet<_>>().len()
}
