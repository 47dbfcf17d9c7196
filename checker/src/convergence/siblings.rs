//! Checks that concurrent writes, and only those, are kept as siblings until a client reconciles them.
//!
//! A *dot* such as a:2 names one write by an *actor* (a writer in the store) and its counter. A *clock* is a version vector,
//! and *covers* each actor's dots up to its counter. A write's *context* is the clock that the client sent with it, to say
//! which versions it replaces. The *final* responses of a key are its last reads, after writes have stopped and faults are
//! healed.
//!
//! The check uses dots and clocks, and does not apply to last-writer-wins stores. It reports:
//!
//! - **`sibling-lost`**: a response's clock covers an acknowledged write's dot, but the response lacks that version, and
//!   neither its versions nor a delete invoked before it can have replaced it ([`super::final_state::replaced::at_most`]).
//!   Two acknowledged writes with the same dot are also reported, because the store can no longer distinguish them. If they
//!   carry the same token, they are one write sent twice.
//! - **`false-conflict`**: a response has two versions, and the write of one certainly replaced the other
//!   ([`super::final_state::replaced::at_least`]).
//! - **`unresolved-siblings`**: a final response ([`super::final_state::responses`]) has several versions, and an
//!   acknowledged write replaced one of them together with a sibling that a read had returned with it. The reconciliation
//!   did not reach every replica.
//!
//! Example: a:1 and b:1 are written with empty contexts. A read with clock {a:1, b:1} that returns only b:1 is
//! `sibling-lost`. If b:1 was written with context {a:1} instead, a read that returns both is a `false-conflict`.
//!
//! A **cart** is a list whose elements are added and removed one at a time, and whose siblings the reader merges. A
//! successful `read` whose clock covers the dot of an acknowledged `add` must have the element, unless it may have been
//! removed (`sibling-lost`). A removed element may reappear from a sibling, as in the Dynamo paper, and is counted as
//! `returned`. Without versions, an element that was added and never removed must be in the final state (`lost-element`).
//!
//! **Soundness.** A version from an indeterminate write may have replaced anything, so a response that has one proves no
//! loss. Neither does any response of the key after the invocation of an indeterminate delete with an unknown context.
//! Tombstones are never reported as lost, because they may be collected. A false conflict relies only on what a write
//! certainly replaced. An element counts as removed from the invocation of a `remove` that did not fail.

use std::collections::{HashMap, HashSet};

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::final_state::contents::{removed, shows};
use super::final_state::replaced::{self, Causes};
use super::final_state::responses::{End, QuietPeriods};
use super::proof::{Tally, finding, not_in_final_reads, op, state};
use super::replicas::SETTLE;
use super::sensitivity::{FaultKind, Scope, measure};
use crate::anomaly;
use crate::collections::counter_search;
use crate::finding::Finding;
use crate::finding::facts::eventual::EventualFacts;
use crate::history::version_index::{
    Action, ActorId, Dot, Moment, OpId, Rules, VersionIndex, counter, covers,
};
use crate::history::{History, Operation, Outcome};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::{Budget, Check, Report};

/// The check that concurrent writes, and only those, are kept as siblings. Its name in verdicts is `siblings`.
#[derive(Debug, Clone, Copy)]
pub struct Siblings {
    settle: std::time::Duration,
    is_cart: bool,
}

impl Default for Siblings {
    fn default() -> Self {
        Self { settle: SETTLE, is_cart: false }
    }
}

impl Siblings {
    /// The same check, but ordinary reads count as final only this long after the last write and the last heal.
    #[must_use]
    pub fn settling(self, settle: std::time::Duration) -> Self {
        Self { settle, ..self }
    }

    /// Sets whether the check also reports `lost-element` for carts without versions. `set-full` covers sets.
    pub(crate) fn of_carts(self, is_cart: bool) -> Self {
        Self { is_cart, ..self }
    }
}

impl Check for Siblings {
    fn name(&self) -> &'static str {
        "siblings"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        let index = history.version_index(Rules::default());
        let quiet = QuietPeriods::new(history.events(), self.settle);
        let mut audit = Audit { index, findings: Findings::new(), counts: Counts::default() };
        let mut elements = 0;
        for key_ops in replaced::by_key(index).iter() {
            let (mut losses, mut conflicts) = (Tally::default(), Tally::default());
            audit.same_dots(key_ops, &mut losses);
            for &answer in key_ops.iter().filter(|&&op_id| shows(index, op_id)) {
                audit.answered(answer, &mut conflicts);
            }
            audit.lost(key_ops, &Versions::new(index, key_ops), &mut losses);
            audit.cart(key_ops, &mut losses);
            losses.into_proofs().into_iter().for_each(|(loss, count)| audit.sibling_lost(loss, count));
            for (conflict, count) in conflicts.into_proofs() {
                audit.false_conflict(conflict, count);
            }
            if let Some(end) = quiet.ending(index, key_ops).seen() {
                audit.in_the_end(key_ops, &end);
                if self.is_cart {
                    elements += check_unversioned(index, key_ops, &end, &mut audit.findings);
                }
            }
        }
        if elements > 0 {
            audit.findings.stat(Stat::UNVERSIONED_ELEMENTS.name(), elements);
        }
        super::stats::record(&audit.counts, &mut audit.findings);
        audit.findings.report()
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(self, &[FaultKind::SiblingDropped], Scope::Key, Rules::default(), history, plan)
    }
}

/// The check's stats. Each field is recorded under its own name.
#[derive(Default, serde::Serialize)]
struct Counts {
    answers: u64,
    with_siblings: u64,
    most_siblings: u64,
    ended_with_siblings: u64,
    returned: u64,
}

/// The acknowledged writes of one key that can be reported as lost, by actor and counter, and the deletes of that key.
struct Versions {
    by_actor: FxHashMap<ActorId, Vec<(u64, OpId)>>,
    /// The deletes that did not fail, in order of invocation. Each has its invocation, and all that it and the earlier
    /// ones can have replaced.
    deletes: Vec<(Moment, Causes)>,
}

impl Versions {
    fn new(index: &VersionIndex<'_>, key_ops: &[OpId]) -> Self {
        let mut by_actor: FxHashMap<ActorId, Vec<(u64, OpId)>> = HashMap::default();
        let (mut deletes, mut replaced) = (Vec::new(), Causes::nothing());
        for &op_id in key_ops {
            let entry = index.entry_at(op_id);
            if let Some(dot) = index.own_dot(op_id).filter(|_| entry.act == Action::Write) {
                by_actor.entry(dot.actor).or_default().push((dot.counter, op_id));
            }
            if entry.may_delete() {
                replaced.join(replaced::at_most(index, op_id));
                deletes.push((entry.call, replaced.clone()));
            }
        }
        by_actor.values_mut().for_each(|line| line.sort_unstable());
        Self { by_actor, deletes }
    }

    /// Whether a delete that was invoked before the moment `before` can have replaced the version with this dot.
    fn may_be_deleted(&self, dot: Dot, before: Moment) -> bool {
        let begun = self.deletes.partition_point(|&(call, _)| call < before);
        begun.checked_sub(1).is_some_and(|last| self.deletes[last].1.may_have(dot))
    }
}

#[derive(Clone, Copy)]
enum Loss {
    /// `write` was given the same dot as the earlier write `first`.
    VersionReused { first: OpId, write: OpId, dot: Dot },
    /// `read` lacks the version that `write` created.
    Version { write: OpId, read: OpId },
    /// `read`, of a cart, lacks the element that `write` added.
    Element { write: OpId, read: OpId },
}

/// A false conflict: `read` returned the version of `write` together with the version `replaced`, which `write` had replaced.
#[derive(Clone, Copy)]
struct Conflict {
    write: OpId,
    replaced: Dot,
    read: OpId,
}

struct Audit<'b, 'h> {
    index: &'b VersionIndex<'h>,
    findings: Findings,
    counts: Counts,
}

impl Audit<'_, '_> {
    /// Counts the response `answer` and its siblings in the stats, and adds its false conflicts to `conflicts`.
    fn answered(&mut self, answer: OpId, conflicts: &mut Tally<OpId, Conflict>) {
        self.counts.answers += 1;
        let said = self.index.operation(answer).completion.and_then(|event| event.extra().siblings);
        let dots = self.index.dots(answer).unwrap_or_default();
        let siblings = said.unwrap_or(1).max(dots.len() as u64);
        self.counts.with_siblings += u64::from(siblings > 1);
        self.counts.most_siblings = self.counts.most_siblings.max(siblings);
        if dots.len() < 2 {
            return;
        }
        for &newer in dots {
            let Some(writer) = self.index.writer(newer) else { continue };
            if let Some(&replaced) = dots.iter().find(|&&older| replaced::replaced(self.index, writer, older))
            {
                conflicts.add(writer, Conflict { write: writer, replaced, read: answer });
            }
        }
    }

    fn false_conflict(&mut self, Conflict { write, replaced, read }: Conflict, count: u64) {
        let index = self.index;
        self.findings.add_with(anomaly::FALSE_CONFLICT, || {
            let (wrote, observed) = (state(index, write), state(index, read));
            let facts =
                EventualFacts::FalseConflict { write: wrote, replaced: index.show(replaced), observed };
            let context = index.writer(replaced).map(|older| index.operation(older).index);
            let finding =
                finding(index, anomaly::FALSE_CONFLICT, &[write, read], facts).with_context(context);
            Finding { count, ..finding.caused_by(index.operation(write).index) }
        });
    }

    /// Adds to `losses` each write among one key's operations that has the dot of another, unless both carry the same token.
    fn same_dots(&self, key_ops: &[OpId], losses: &mut Tally<OpId, Loss>) {
        let index = self.index;
        for &op_id in key_ops {
            let Some(dot) = index.own_dot(op_id) else { continue };
            let Some(first) = index.writer(dot).filter(|&first| first != op_id) else { continue };
            let (one, other) = (index.operation(first), index.operation(op_id));
            let token = |operation: &Operation<'_>| operation.invocation.extra().token.clone();
            if token(one).is_some() && token(one) == token(other) {
                continue;
            }
            losses.add(op_id, Loss::VersionReused { first, write: op_id, dot });
        }
    }

    /// Adds to `losses` each write that a response of the key lacks, although its clock covers the write and nothing can have
    /// replaced it.
    fn lost(&self, key_ops: &[OpId], versions: &Versions, losses: &mut Tally<OpId, Loss>) {
        let index = self.index;
        for &answer in key_ops.iter().filter(|&&op_id| shows(index, op_id)) {
            let (Some(clock), Some(dots)) = (index.clock(answer), index.dots(answer)) else { continue };
            let Causes::Covered(replaced) = replaced::of_versions(index, dots) else { continue };
            for &seen in clock {
                let Some(line) = versions.by_actor.get(&seen.actor) else { continue };
                let from = counter_search::upto(line, counter(&replaced, seen.actor), |&(own, _)| own);
                for &(own, write) in line[from..].iter().take_while(|&&(own, _)| own <= seen.counter) {
                    let dot = Dot { actor: seen.actor, counter: own };
                    let excused =
                        dots.contains(&dot) || versions.may_be_deleted(dot, index.entry_at(answer).end);
                    if !excused {
                        losses.add(write, Loss::Version { write, read: answer });
                    }
                }
            }
        }
    }

    fn sibling_lost(&mut self, loss: Loss, count: u64) {
        let index = self.index;
        self.findings.add_with(anomaly::SIBLING_LOST, || {
            let (write, other, facts, shown) = match loss {
                Loss::VersionReused { first, write, dot } => {
                    let (one, second, version) = (op(index, first), op(index, write), index.show(dot));
                    (write, first, EventualFacts::VersionReused { first: one, second, version }, None)
                }
                Loss::Version { write, read } => {
                    let facts = EventualFacts::SiblingLost {
                        write: state(index, write),
                        observed: state(index, read),
                    };
                    (write, read, facts, index.dots(read))
                }
                Loss::Element { write, read } => {
                    let (element, add) = (index.operation(write).argument().clone(), op(index, write));
                    (write, read, EventualFacts::ElementDropped { element, add, read: op(index, read) }, None)
                }
            };
            let event_index = |op_id: OpId| index.operation(op_id).index;
            let survivors = shown.unwrap_or_default().iter().filter_map(|&dot| index.writer(dot));
            let finding = finding(index, anomaly::SIBLING_LOST, &[write, other], facts);
            Finding {
                count,
                ..finding.with_context(survivors.map(event_index)).caused_by(event_index(write))
            }
        });
    }

    /// Reports `unresolved-siblings`: a final response still has a sibling that an acknowledged write had reconciled.
    /// Reports once per such write, and counts the key if it ended with siblings. `end` holds the final responses.
    fn in_the_end(&mut self, key_ops: &[OpId], end: &End) {
        let index = self.index;
        let conflicts = end
            .answers
            .iter()
            .copied()
            .filter(|&answer| index.dots(answer).is_some_and(|dots| dots.len() > 1));
        let conflicts: Vec<OpId> = conflicts.collect();
        self.counts.ended_with_siblings += u64::from(!conflicts.is_empty());
        if conflicts.is_empty() {
            return;
        }
        let is_write = |&&op_id: &&OpId| {
            let entry = index.entry_at(op_id);
            entry.act.writes() && entry.is_ok() && entry.end < end.since
        };
        let writes: Vec<OpId> = key_ops.iter().filter(is_write).copied().collect();
        let mut replaced = Vec::new();
        for &write in &writes {
            replaced::join(&mut replaced, replaced::at_least(index, write).unwrap_or_default());
        }
        let mut reported: Vec<Dot> = Vec::new();
        let mut reconcilers: FxHashSet<OpId> = HashSet::default();
        for &answer in &conflicts {
            for &dot in index.dots(answer).unwrap_or_default() {
                if reported.contains(&dot) || !covers(&replaced, dot) {
                    continue;
                }
                if let Some((write, read)) = self.reconciled(key_ops, &writes, dot) {
                    reported.push(dot);
                    if reconcilers.insert(write) {
                        self.unresolved(answer, write, read, dot);
                    }
                }
            }
        }
    }

    /// Returns `(write, read)`: the first of `writes` that replaced both the version `dot` and another one, and a read that had
    /// returned both versions before that write was invoked.
    fn reconciled(&self, key_ops: &[OpId], writes: &[OpId], dot: Dot) -> Option<(OpId, OpId)> {
        let index = self.index;
        let write = |&&write: &&OpId| replaced::replaced(index, write, dot);
        writes.iter().filter(write).find_map(|&write| {
            let saw = |&&read: &&OpId| {
                let came_before = index.entry_at(read).end < index.entry_at(write).call;
                let dots = index.dots(read).unwrap_or_default();
                let with_another =
                    || dots.iter().any(|&other| other != dot && replaced::replaced(index, write, other));
                shows(index, read) && came_before && dots.contains(&dot) && with_another()
            };
            key_ops.iter().find(saw).map(|&read| (write, read))
        })
    }

    fn unresolved(&mut self, answer: OpId, write: OpId, read: OpId, dot: Dot) {
        let index = self.index;
        self.findings.add_with(anomaly::UNRESOLVED_SIBLINGS, || {
            let facts = EventualFacts::UnresolvedSiblings {
                conflict: state(index, read),
                write: state(index, write),
                replaced: index.show(dot),
                observed: state(index, answer),
            };
            finding(index, anomaly::UNRESOLVED_SIBLINGS, &[read, write, answer], facts)
        });
    }

    /// Adds to `losses`, once each, the elements that a read of a cart lacks although its clock covers their `add` and they
    /// cannot have been removed. Also counts the removed elements that reappeared.
    fn cart(&mut self, key_ops: &[OpId], losses: &mut Tally<OpId, Loss>) {
        let index = self.index;
        let cart = Cart::new(index, key_ops);
        if cart.adds.is_empty() {
            return;
        }
        let mut reported: FxHashSet<&Value> = HashSet::default();
        let mut returned: FxHashSet<&Value> = HashSet::default();
        // Elements that were added before the reads so far had ended, and not removed before they began.
        let (mut there, mut next, mut latest) = (Vec::new(), cart.adds.iter().peekable(), Moment::START);
        for &read in
            key_ops.iter().filter(|&&op_id| index.entry_at(op_id).act == Action::Read && shows(index, op_id))
        {
            let entry = index.entry_at(read);
            latest = latest.max(entry.end);
            while let Some(add) = next.next_if(|add| index.entry_at(add.op_id).call < latest) {
                there.push(*add);
            }
            there.retain(|add| add.removed > entry.call);
            let (Some(clock), Some(values)) = (index.clock(read), index.operation(read).result()) else {
                continue;
            };
            let values = values.as_array().map(Vec::as_slice).unwrap_or_default();
            let shown: FxHashSet<&Value> = values.iter().collect();
            for add in &there {
                let must_be = covers(clock, add.dot)
                    && add.removed > entry.end
                    && index.entry_at(add.op_id).call < entry.end;
                if must_be && !shown.contains(add.element) && reported.insert(add.element) {
                    losses.add_if_new(add.op_id, Loss::Element { write: add.op_id, read });
                }
            }
            let is_back = |value: &&&Value| cart.removes.get(*value).is_some_and(|&dot| covers(clock, dot));
            returned.extend(shown.iter().filter(is_back).copied());
        }
        self.counts.returned += returned.len() as u64;
    }
}

/// An acknowledged `add`.
#[derive(Clone, Copy)]
struct Add<'h> {
    dot: Dot,
    op_id: OpId,
    element: &'h Value,
    /// When the first `remove` of the element that did not fail was invoked, or `Moment::END` if there is none.
    removed: Moment,
}

/// The acknowledged adds and removes of one cart.
struct Cart<'h> {
    /// In order of invocation.
    adds: Vec<Add<'h>>,
    /// The acknowledged removes' dots.
    removes: FxHashMap<&'h Value, Dot>,
}

impl<'h> Cart<'h> {
    fn new(index: &VersionIndex<'h>, key_ops: &[OpId]) -> Self {
        let (mut removed, mut removes) = (FxHashMap::<&Value, Moment>::default(), HashMap::default());
        let may_be = |&&op_id: &&OpId| {
            index.operation(op_id).f() == "remove" && index.entry_at(op_id).outcome != Outcome::Fail
        };
        for &op_id in key_ops.iter().filter(may_be) {
            let element = index.operation(op_id).argument();
            removed.entry(element).or_insert(index.entry_at(op_id).call);
            if let Some(dot) = index.own_dot(op_id) {
                removes.insert(element, dot);
            }
        }
        let add = |&op_id: &OpId| {
            let operation = index.operation(op_id);
            let element = operation.argument();
            let removed = removed.get(element).copied().unwrap_or(Moment::END);
            let dot = index.own_dot(op_id).filter(|_| operation.f() == "add")?;
            Some(Add { dot, op_id, element, removed })
        };
        Self { adds: key_ops.iter().filter_map(add).collect(), removes }
    }
}

/// Reports `lost-element` for each element of a cart that was acknowledged before the final responses `end`, was never
/// removed, and is in none of them. Returns the number of elements checked: 0 if any operation has a dot or a timestamp.
fn check_unversioned(index: &VersionIndex<'_>, key_ops: &[OpId], end: &End, findings: &mut Findings) -> u64 {
    // With timestamps, last-writer-wins may drop an element.
    if key_ops.iter().any(|&op_id| index.dots(op_id).is_some() || index.entry_at(op_id).stamp.is_some()) {
        return 0;
    }
    let finals = end.answers.iter().filter_map(|&read| index.operation(read).result()?.as_array());
    let kept: FxHashSet<&Value> = finals.flatten().collect();
    let mut settled = removed(index, key_ops);
    let mut count = 0;
    for &op_id in key_ops
        .iter()
        .filter(|&&op_id| index.entry_at(op_id).is_ok() && index.entry_at(op_id).end < end.since)
    {
        let add = index.operation(op_id);
        if add.f() != "add" || !settled.insert(add.argument()) {
            continue;
        }
        count += 1;
        if !kept.contains(add.argument()) {
            findings.add_with(anomaly::LOST_ELEMENT, || not_in_final_reads(index, end, add));
        }
    }
    count
}
