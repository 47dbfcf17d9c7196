//! The contents of read responses, and whether they agree. [`crate::convergence::replicas`] states the rules.
//!
//! This is part of the convergence check. The *final* responses of a key are its last reads, after writes have stopped and
//! faults are healed. A write is *open* if it may have been applied during them. A *dot* is the id of one version. `key_ops`
//! are one key's operations.

use std::collections::{BTreeMap, HashSet};

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::responses::{End, QuietPeriods};
use crate::history::version_index::{Action, Dot, Moment, OpId, VersionIndex};
use crate::history::{Operation, Outcome, elements};

/// Whether the operation is a successful read or replica read.
pub(in crate::convergence) fn shows(index: &VersionIndex<'_>, op_id: OpId) -> bool {
    let is_read = index.entry_at(op_id).act == Action::Read || index.operation(op_id).is_replica_read();
    is_read && index.entry_at(op_id).is_ok()
}

/// The value and versions in a response.
#[derive(Debug, Clone, Copy)]
pub(in crate::convergence) struct Contents<'b> {
    pub(in crate::convergence) value: &'b Value,
    pub(in crate::convergence) dots: Option<&'b [Dot]>,
    number: Option<i64>,
    /// Whether the key is a set, in which an element may be listed twice.
    is_set: bool,
}

/// Whether the final responses agree.
#[derive(Debug)]
pub(in crate::convergence) enum Agreement {
    /// All agree with this response, which is empty only if all are.
    Same(OpId),
    Differ(OpId, OpId),
    /// They differ, but an open write may have been applied between them.
    Undecided,
}

/// What is known about how the store resolves conflicting writes of a key.
#[derive(Debug, Clone, Copy)]
pub(in crate::convergence) struct Store {
    pub(in crate::convergence) lww: bool,
    /// Whether its lists are sets. Any other list may be a cart.
    pub(in crate::convergence) is_set: bool,
}

impl<'b> Contents<'b> {
    pub(in crate::convergence) fn of(index: &'b VersionIndex<'_>, op_id: OpId) -> Self {
        Self {
            value: index.operation(op_id).result().unwrap_or(&Value::Null),
            dots: index.dots(op_id),
            number: index.entry_at(op_id).number,
            is_set: index.is_set(index.entry_at(op_id).key),
        }
    }

    /// Whether the response has no item, and not even a tombstone.
    fn is_empty(&self) -> bool {
        self.value.is_null() && self.number.is_none() && self.dots.is_none_or(<[Dot]>::is_empty)
    }

    pub(in crate::convergence) fn agrees_with(&self, other: &Self) -> bool {
        if !self.has_value(other.value) {
            return false;
        }
        let forgotten = self.value.is_null() && (self.is_empty() || other.is_empty());
        let same_dots = self.dots.zip(other.dots).is_none_or(|(own, others)| own == others);
        let same_number = self.number.zip(other.number).is_none_or(|(own, others)| own == others);
        forgotten || (same_dots && same_number)
    }

    /// The elements of the list in `other` that this response's list lacks, each once, in the order of `other`.
    pub(in crate::convergence) fn lacks(&self, other: &Self) -> Vec<&'b Value> {
        let mut seen: FxHashSet<&Value> = elements(self.value).iter().collect();
        elements(other.value).iter().filter(|element| seen.insert(element)).collect()
    }

    /// Whether the response has this value. Lists are compared regardless of order, and sets regardless of duplicates.
    fn has_value(&self, other: &Value) -> bool {
        match (self.value, other) {
            (Value::Array(one), Value::Array(other)) if one != other => {
                let sorted = |values: &[Value]| {
                    let mut texts: Vec<String> = values.iter().map(Value::to_string).collect();
                    texts.sort_unstable();
                    if self.is_set {
                        texts.dedup();
                    }
                    texts
                };
                sorted(one) == sorted(other)
            }
            (one, other) => one == other,
        }
    }
}

/// Whether the final responses in `end` agree. If they do not, `key_ops`, which are all operations of the key, are
/// searched for open writes that could explain the difference.
pub(in crate::convergence) fn agreement(
    index: &VersionIndex<'_>,
    key_ops: &[OpId],
    end: &End,
    quiet: &QuietPeriods<'_>,
    store: Store,
) -> Agreement {
    let whole = match differing(index, &end.answers) {
        Ok(same) => return Agreement::Same(same),
        Err((one, other)) => Agreement::Differ(one, other),
    };
    // The responses differ. That proves a divergence only if no write that was still open can explain it.
    let unsure = OpenWrites::new(index, key_ops, end, quiet, store);
    if unsure.open.is_empty() {
        return whole;
    }
    if let Some((one, other)) = unsure.torn() {
        return Agreement::Differ(one, other);
    }
    let proven = if unsure.are_bare_lists() {
        unsure.differing_lists()
    } else {
        let settled: Vec<OpId> =
            end.answers.iter().copied().filter(|&op_id| unsure.is_settled(op_id)).collect();
        differing(index, &settled).err()
    };
    proven.map_or(Agreement::Undecided, |(one, other)| Agreement::Differ(one, other))
}

/// Whether the final responses in `end` all agree, in their values and in the versions that they carry. Open writes excuse
/// no difference.
pub(in crate::convergence) fn all_agree(index: &VersionIndex<'_>, end: &End) -> bool {
    differing(index, &end.answers).is_ok()
}

/// Compares responses. `Ok` holds one that all agree with (a meaningless id if `answers` is empty), and `Err` two that
/// disagree. A response without versions can agree with two others that differ, so the reference is one with dots or a
/// version number, if there is any.
fn differing(index: &VersionIndex<'_>, answers: &[OpId]) -> Result<OpId, (OpId, OpId)> {
    let holding = |op_id: OpId| Contents::of(index, op_id);
    let holds = |op_id: OpId| !holding(op_id).is_empty();
    let first = |is: &dyn Fn(OpId) -> bool| answers.iter().copied().find(|&op_id| is(op_id));
    let with_dots = first(&|op_id| holds(op_id) && holding(op_id).dots.is_some());
    let with_number = first(&|op_id| holds(op_id) && holding(op_id).number.is_some());
    let all = [with_dots, with_number].into_iter().flatten();
    let Some(reference) = all.clone().next().or(first(&holds)).or(first(&|_| true)) else {
        return Ok(OpId::default());
    };
    for one in std::iter::once(reference).chain(all.skip(1)) {
        if let Some(other) = first(&|other| !holding(other).agrees_with(&holding(one))) {
            return Err((one, other));
        }
    }
    Ok(reference)
}

/// Whether a read returned the value of a write, or the element of an `add`.
fn has_effect_of(read: &Operation<'_>, write: &Operation<'_>) -> bool {
    let Some(result) = read.result() else { return false };
    match write.f() {
        "write" => result == write.argument() && !result.is_null(),
        "add" => elements(result).contains(write.argument()),
        _ => false,
    }
}

/// The writes that may have been applied during the final reads, and what is certain despite them.
struct OpenWrites<'b, 'h> {
    index: &'b VersionIndex<'h>,
    end: &'b End,
    open: Vec<OpId>,
    seen: Seen<'b>,
    /// Whether no element is ever removed from the key's lists, and no list overwrites another.
    only_grow: bool,
    /// Whether a write changes no element but its own.
    are_elements_apart: bool,
    /// The elements that may have been removed.
    removed: FxHashSet<&'b Value>,
    /// The values and elements that more than one write may have written.
    repeated: FxHashSet<&'b Value>,
}

/// The dots, values and list elements that were observed by reads that completed before the final reads began.
#[derive(Default)]
struct Seen<'b> {
    dots: FxHashSet<Dot>,
    values: FxHashSet<&'b Value>,
    elements: FxHashSet<&'b Value>,
}

impl<'b> Seen<'b> {
    fn new(index: &'b VersionIndex<'_>, key_ops: &[OpId], end: &End) -> Self {
        let mut seen = Self::default();
        for &op_id in key_ops {
            if shows(index, op_id) && index.entry_at(op_id).end < end.since {
                let holding = Contents::of(index, op_id);
                seen.dots.extend(holding.dots.unwrap_or_default());
                seen.values.insert(holding.value);
                seen.elements.extend(elements(holding.value));
            }
        }
        seen
    }
}

impl<'b, 'h> OpenWrites<'b, 'h> {
    fn new(
        index: &'b VersionIndex<'h>,
        key_ops: &[OpId],
        end: &'b End,
        quiet: &QuietPeriods<'_>,
        store: Store,
    ) -> Self {
        let first = index.operation(end.answers[0]);
        let writes = key_ops.iter().copied().filter(|&op_id| index.entry_at(op_id).may_write());
        let is_alone = end.answers[1..].iter().all(|&other| first.ret < Some(index.operation(other).call));
        let is_open = |&op_id: &OpId| {
            let write = index.operation(op_id);
            quiet.is_open(write, first, is_alone && has_effect_of(first, write))
        };
        let open: Vec<OpId> = writes.filter(is_open).collect();
        let seen = if open.is_empty() { Seen::default() } else { Seen::new(index, key_ops, end) };
        let removes = |&op_id: &OpId| index.operation(op_id).f() == "remove";
        let has_removes = key_ops.iter().any(removes);
        let only_grow = !store.lww && !has_removes;
        // Under last-writer-wins, an item that is written back can undo a remove. If it drops an add, that is a loss.
        let may_be_written_back = has_versioned_write(index, key_ops) || (store.lww && has_removes);
        let are_elements_apart = store.is_set && !may_be_written_back;
        let repeated = if open.is_empty() { HashSet::default() } else { written_twice(index, key_ops) };
        Self {
            index,
            end,
            open,
            seen,
            only_grow,
            are_elements_apart,
            removed: removed(index, key_ops),
            repeated,
        }
    }

    fn holding(&self, op_id: OpId) -> Contents<'b> {
        Contents::of(self.index, op_id)
    }

    /// Two final responses with the same dots but different values, if there are any.
    fn torn(&self) -> Option<(OpId, OpId)> {
        let mut known: BTreeMap<&[Dot], (OpId, &Value)> = BTreeMap::new();
        for &op_id in &self.end.answers {
            let Contents { value, dots: Some(dots), .. } = self.holding(op_id) else { continue };
            let &mut (other, held) = known.entry(dots).or_insert((op_id, value));
            if !self.holding(op_id).has_value(held) {
                return Some((other, op_id));
            }
        }
        None
    }

    /// Whether the final responses are lists without any versions. Some may be null, but not all.
    fn are_bare_lists(&self) -> bool {
        self.end.answers.iter().all(|&op_id| {
            let holding = self.holding(op_id);
            holding.dots.is_none()
                && holding.number.is_none()
                && matches!(holding.value, Value::Array(_) | Value::Null)
        }) && self.end.answers.iter().any(|&op_id| self.holding(op_id).value.is_array())
    }

    /// Two final responses whose lists differ in an element that no open write can have changed. `None` if there are no such two,
    /// or if an open write may have changed any element.
    fn differing_lists(&self) -> Option<(OpId, OpId)> {
        let is_sure = self.is_sure_element()?;
        let sure = |op_id: OpId| -> FxHashSet<&Value> {
            elements(self.holding(op_id).value).iter().filter(|element| is_sure(element)).collect()
        };
        let (&first, others) = self.end.answers.split_first()?;
        let reference = sure(first);
        others.iter().find(|&&other| sure(other) != reference).map(|&other| (first, other))
    }

    /// A predicate for the elements that no open write can have changed during the final reads. `None` if an open write
    /// may have rewritten a whole list, and so may have dropped or restored any element.
    fn is_sure_element(&self) -> Option<impl Fn(&Value) -> bool> {
        let open = self.open.iter().map(|&op_id| self.index.operation(op_id));
        let pending: Vec<_> = open.filter(|write| !self.has_come(write)).collect();

        let is_confined = |write: &&Operation<'_>| match write.f() {
            "add" => self.are_elements_apart || self.only_grow,
            "remove" => self.are_elements_apart,
            _ => false,
        };
        let unsure: FxHashSet<&Value> = pending.iter().map(|write| write.argument()).collect();
        pending.iter().all(is_confined).then_some(move |element: &Value| !unsure.contains(element))
    }

    /// Whether an open write is an `add` that can change nothing more, because its element was observed earlier.
    fn has_come(&self, write: &Operation<'_>) -> bool {
        let element = write.argument();
        let stays = self.only_grow || (self.are_elements_apart && !self.removed.contains(element));
        write.f() == "add"
            && self.seen.elements.contains(element)
            && (stays || !self.repeated.contains(element))
    }

    /// Whether a final response shows nothing that an open write may have produced during the final reads.
    fn is_settled(&self, op_id: OpId) -> bool {
        let holding = self.holding(op_id);
        let deletes = || self.open.iter().any(|&op_id| self.index.entry_at(op_id).act == Action::Delete);
        let removes = || self.open.iter().any(|&op_id| self.index.operation(op_id).f() == "remove");
        match holding.dots {
            Some([]) => !deletes() && !removes(),
            Some(dots) => dots.iter().all(|&dot| self.is_settled_dot(dot)),
            None if holding.number.is_some() => false,
            None if holding.value.is_null() => !deletes() && !removes(),
            None if holding.value.is_array() => {
                self.is_sure_element().is_some_and(|is_sure| elements(holding.value).iter().all(is_sure))
            }
            None => {
                let writes = |&op_id: &OpId| self.index.operation(op_id).written() == Some(holding.value);
                let has_come =
                    || self.seen.values.contains(holding.value) && !self.repeated.contains(holding.value);
                !self.open.iter().any(writes) || has_come()
            }
        }
    }

    fn is_settled_dot(&self, dot: Dot) -> bool {
        let ended = |writer| self.index.entry_at(writer).end < self.end.since;
        self.index.writer(dot).is_some_and(ended) || self.seen.dots.contains(&dot)
    }
}

/// Whether a write of the key that did not fail carries a version: dots, a timestamp or a version number. A set is then stored
/// as one item, and a write of any element writes all others back.
pub(in crate::convergence) fn has_versioned_write(index: &VersionIndex<'_>, key_ops: &[OpId]) -> bool {
    key_ops.iter().any(|&op_id| {
        let entry = index.entry_at(op_id);
        entry.may_write() && (index.dots(op_id).is_some() || entry.stamp.is_some() || entry.number.is_some())
    })
}

/// The elements that may have been removed: the arguments of the `remove` operations in `key_ops` that did not fail.
pub(in crate::convergence) fn removed<'h>(
    index: &VersionIndex<'h>,
    key_ops: &[OpId],
) -> FxHashSet<&'h Value> {
    let removes = key_ops.iter().map(|&op_id| index.operation(op_id)).filter(|op| op.f() == "remove");
    removes.filter(|op| op.outcome() != Outcome::Fail).map(Operation::argument).collect()
}

/// The earliest completion of a response that shows this value of a register, as a result or an old image. The value
/// was stored by then, even if no write accounts for it. `None` if no response shows it, or the key is a set.
pub(in crate::convergence) fn first_seen(
    index: &VersionIndex<'_>,
    key_ops: &[OpId],
    value: &Value,
) -> Option<Moment> {
    let is_whole =
        |&op_id: &OpId| !index.entry_at(op_id).act.writes() || index.operation(op_id).written().is_some();
    let has_it = |&&op_id: &&OpId| {
        let operation = index.operation(op_id);
        (shows(index, op_id) && operation.result() == Some(value)) || operation.observed() == Some(value)
    };
    // Different adds and removes can lead to the same set.
    key_ops.iter().all(is_whole).then_some(())?;
    key_ops.iter().filter(has_it).map(|&op_id| index.entry_at(op_id).end).min()
}

/// The values and list elements that more than one of these writes may have written, ignoring failed writes. They do not
/// identify their writer.
pub(in crate::convergence) fn written_twice<'h>(
    index: &VersionIndex<'h>,
    key_ops: &[OpId],
) -> FxHashSet<&'h Value> {
    let mut once: FxHashSet<&Value> = HashSet::default();
    let may_be = key_ops.iter().filter(|&&op_id| index.entry_at(op_id).outcome != Outcome::Fail);
    let brought = |operation: &Operation<'h>| match operation.f() {
        "add" => Some(operation.argument()),
        _ => operation.written(),
    };
    may_be.filter_map(|&op_id| brought(index.operation(op_id))).filter(|&value| !once.insert(value)).collect()
}
