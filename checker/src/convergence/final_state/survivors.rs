//! The final state of a key, and what can explain a write's absence from it. [`crate::convergence::replicas`] states the
//! rules.
//!
//! The convergence check uses this to decide whether a write is lost. The *final* responses of a key are its last reads,
//! after writes have stopped and faults are healed. A *dot* such as a:2 names one write by an *actor* (a writer in the store)
//! and its counter. A *clock* is a version vector, and *covers* each actor's dots up to its counter. A write's *context* is
//! the clock that the client sent with it, to say which versions it replaces.

use serde_json::Value;

use super::contents::{first_seen, removed};
use super::replaced::{self, Causes};
use super::responses::End;
use super::superseded::{CoveredStamps, Newest};
use crate::history::Outcome;
use crate::history::version_index::{Dot, Moment, OpId, VersionIndex};

/// What the final responses prove about the surviving writes of a key.
pub(in crate::convergence) enum Survivors<'h> {
    /// The final `versions`. A missing write is explained if `replaced` covers it, which is all that those versions and
    /// the deletes can have replaced. Under last-writer-wins, `newest` is the greatest timestamp that may have won.
    Versions { versions: Vec<Dot>, replaced: Causes, newest: Option<Newest<'h>> },
    /// An item with at most this version number. It was never deleted.
    Number(i64),
    /// A state written no later than this moment. If the item's writes are ordered in real time, any write invoked later
    /// must have replaced it.
    Before(Moment),
    /// The stated initial value, which every write replaces.
    Initial,
    /// No item, although it was never deleted. `emptied` is true for a set from which elements may have been removed.
    Absent { emptied: bool },
}

impl<'h> Survivors<'h> {
    /// Derives the surviving state from `end`, the final responses of the key with the operations `key_ops`. It uses their dots
    /// if all have them, and otherwise their values or version numbers. `lww` says whether the store uses last-writer-wins.
    /// `None` if the responses carry too little information.
    pub(in crate::convergence) fn new(
        index: &VersionIndex<'h>,
        key_ops: &[OpId],
        end: &End,
        lww: bool,
    ) -> Option<Self> {
        if let Some(versions) = versions_of(index, &end.answers) {
            let mut replaced = replaced::of_deletes(index, key_ops);
            for &answer in &end.answers {
                for &dot in index.dots(answer)? {
                    let known = index.writer(dot).map(|writer| replaced::at_most(index, writer));
                    replaced.join(known.unwrap_or_else(|| index.clock(answer)));
                }
            }
            let mut newest = None;
            if lww {
                let sent = sent(index, key_ops);
                newest = newest_of(index, key_ops, &end.answers).max(match &sent {
                    Causes::Covered(clock) if clock.is_empty() => None,
                    Causes::Covered(clock) => CoveredStamps::new(index, key_ops).newest(clock),
                    Causes::Anything => Some(Newest::Unknown),
                });
                replaced.join(sent.clock());
            }
            return Some(Self::Versions { versions, replaced, newest });
        }
        if !lww && let Some(latest) = shown_last(index, key_ops, end) {
            let is_initial = index.is_initial(key_ops[0]) && index.entry_at(key_ops[0]).end == latest;
            return Some(if is_initial { Self::Initial } else { Self::Before(latest) });
        }
        if key_ops.iter().any(|&op_id| index.entry_at(op_id).may_delete()) {
            return None;
        }
        let numbers = end.answers.iter().map(|&op_id| index.entry_at(op_id).number);
        if let Some(numbers) = numbers.collect::<Option<Vec<i64>>>() {
            return numbers.into_iter().max().map(Self::Number);
        }
        let is_absent = |&op_id: &OpId| index.operation(op_id).result().is_none_or(Value::is_null);
        let emptied = !removed(index, key_ops).is_empty();
        end.answers.iter().all(is_absent).then_some(Self::Absent { emptied })
    }

    /// Whether the acknowledged write `op_id` is lost: it is absent from the state, although nothing can have replaced it. False
    /// if that cannot be decided, as for a write whose version is unknown.
    pub(in crate::convergence) fn lack(&self, index: &VersionIndex<'h>, op_id: OpId) -> bool {
        let entry = index.entry_at(op_id);
        match self {
            Self::Versions { versions, replaced, newest } => index.own_dot(op_id).is_some_and(|dot| {
                let is_there = versions.binary_search(&dot).is_ok();
                let lost_out = newest.is_some_and(|newest| newest.may_beat(entry.stamp));
                !is_there && !replaced.may_have(dot) && !lost_out
            }),
            Self::Number(last) => entry.number.is_some_and(|number| number > *last),
            Self::Before(latest) => entry.call > *latest,
            Self::Initial => !index.is_initial(op_id),
            // A set that has been emptied may be no item at all.
            Self::Absent { emptied } => match index.operation(op_id).f() {
                "write" | "cas" => true,
                "add" => !emptied,
                _ => false,
            },
        }
    }
}

/// The latest completion of the writes that the final responses show: a value's only writer, or any delete for an absent
/// item. `None` if the responses carry versions, if the writer is not identifiable, or if the item is absent without a
/// delete.
fn shown_last<'h>(index: &VersionIndex<'h>, key_ops: &[OpId], end: &End) -> Option<Moment> {
    let ends = |value: &'h Value, is_failed: bool| {
        let writers = key_ops.iter().filter(move |&&op_id| index.operation(op_id).written() == Some(value));
        let entries = writers.map(move |&op_id| index.entry_at(op_id));
        entries.filter(move |entry| (entry.outcome == Outcome::Fail) == is_failed).map(|entry| entry.end)
    };
    let mut latest = Moment::START;
    for &answer in &end.answers {
        let entry = index.entry_at(answer);
        let value = index.operation(answer).result().unwrap_or(&Value::Null);
        let mut writers = ends(value, false);
        // Neither an applied failed write nor a value without a writer can replace a later write.
        let unwritten = || {
            (!value.is_null())
                .then(|| ends(value, true).max().or_else(|| first_seen(index, key_ops, value)))?
        };
        let (first, others) = (writers.next().or_else(unwritten)?, writers.max());
        if entry.number.is_some() || index.dots(answer).is_some() || (others.is_some() && !value.is_null()) {
            return None;
        }
        latest = latest.max(first).max(others.unwrap_or_default());
    }
    Some(latest)
}

/// The distinct dots of the responses `answers`, sorted. `None` if one of them does not report dots.
pub(in crate::convergence) fn versions_of(index: &VersionIndex<'_>, answers: &[OpId]) -> Option<Vec<Dot>> {
    let mut versions = Vec::new();
    for &answer in answers {
        versions.extend_from_slice(index.dots(answer)?);
    }
    versions.sort_unstable();
    versions.dedup();
    Some(versions)
}

/// The greatest timestamp among the responses `answers` that hold a version and the deletes in `key_ops` that did not fail.
/// `Unknown` if one of these has no timestamp, and `None` if there are none.
fn newest_of<'h>(index: &VersionIndex<'h>, key_ops: &[OpId], answers: &[OpId]) -> Option<Newest<'h>> {
    let held = answers.iter().filter(|&&answer| index.dots(answer).is_some_and(|dots| !dots.is_empty()));
    let deletes = key_ops.iter().filter(|&&op_id| index.entry_at(op_id).may_delete());
    held.chain(deletes).map(|&op_id| Newest::of(index.entry_at(op_id).stamp)).max()
}

/// The join of the contexts of the writes in `key_ops` that did not fail; `Anything` if one was sent with a context that is
/// unknown. Under last-writer-wins, such a write may have replaced one with a greater timestamp than its own, and then lost
/// to a third.
fn sent(index: &VersionIndex<'_>, key_ops: &[OpId]) -> Causes {
    let mut sent = Causes::nothing();
    for &op_id in key_ops.iter().filter(|&&op_id| replaced::is_sent_with_context(index, op_id)) {
        sent.join(index.sent(op_id));
    }
    sent
}
