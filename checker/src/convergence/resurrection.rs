//! Checks that deleted data stays deleted.
//!
//! A *dot* such as a:2 names one write by an *actor* (a writer in the store) and its counter. A *clock* is a version vector,
//! and *covers* each actor's dots up to its counter. A write's *context* is the clock that the client sent with it, to say
//! which versions it replaces. The *final* responses of a key are its last reads, after writes have stopped and faults are
//! healed.
//!
//! `resurrected` means that a version which an acknowledged delete *replaced* has reappeared. Each of these proves it:
//!
//! 1. A response whose clock covers the delete's dot shows a version that the delete certainly replaced
//!    ([`super::final_state::replaced::at_least`]). A replica that knows of the delete cannot still hold that version.
//! 2. Every final response ([`super::final_state::responses`]) shows such a version, whatever its clock. The delete was
//!    forgotten before all replicas had seen it, as when a tombstone is collected too early.
//! 3. Without dots: every final response shows a value that at most one write can have written, and an acknowledged delete
//!    replaced it. The delete returned it (`observed`), or the write completed before the delete was invoked. In addition,
//!    the delete must rank above it: by its timestamp under last-writer-wins, by its version number, by the session
//!    guarantees, because the value is the initial one, or because it [had settled](super::write_order::settled).
//!    Under [`Rules::ordered_writes`] real time suffices. Under other rules such a value is only counted,
//!    because a delete can see a value and still lose to it. A value with no writer, or only failed ones, counts as written
//!    when it was first observed.
//!
//! Example: a delete with context {a:1} gets the dot a:2. A read of version a:1 with clock {a:2} is a resurrection by (1).
//! With clock {a:1} it is only stale, unless (2) applies.
//!
//! **Soundness.** A read from a replica that has not yet seen the delete is stale, and final replicas that differ are
//! `diverged`. Neither is a resurrection. An indeterminate write that is applied after the delete has its own dot, so it is
//! never mistaken for the deleted version. Without dots, the value was observed by the delete or written before it, and a
//! write is applied only once. A version that the delete had not seen is not a resurrection. The stats classify each read
//! of a single non-null version against the last delete acknowledged before the read began:
//!
//! - `stale_reads`: the read's clock does not cover the delete.
//! - `reinserted`: the version's write replaced the delete.
//! - `concurrent`: neither had seen the other. `lww_losses` counts those in which the delete lost by timestamp.
//! - `indeterminate`: the version's write was indeterminate, or its response had no dot.

mod elements;

use std::collections::HashMap;

use elements::Sets;
use rustc_hash::FxHashMap;
use serde_json::Value;

use super::faults::{Fault, faults};
use super::final_state::contents::{all_agree, first_seen, shows, written_twice};
use super::final_state::replaced;
use super::final_state::responses::{End, QuietPeriods};
use super::proof::{Tally, final_reads, finding, op, state};
use super::replicas::SETTLE;
use super::sensitivity::{FaultKind, Scope, measure};
use super::session_view::observed_writes::ObservedWrites;
use super::write_order::chains::SessionOrder;
use super::write_order::settled::{Deployment, Superseded, deletes_settled_value, superseded};
use super::write_order::{is_unordered, report_unproved};
use crate::anomaly;
use crate::collections::counter_search;
use crate::collections::index_sort::IndexSort;
use crate::finding::Finding;
use crate::finding::facts::eventual::{Basis, EventualFacts};
use crate::history::version_index::{Action, ActorId, Dot, OpId, Order, Rules, VersionIndex, covers};
use crate::history::{History, Outcome};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};

/// The check that deleted items stay deleted. Its name in verdicts is `resurrection`.
#[derive(Debug, Clone, Copy)]
pub struct Resurrection {
    rules: Rules,
    settle: std::time::Duration,
    is_set: bool,
    has_sessions: bool,
    deployment: Deployment,
}

impl Resurrection {
    /// Creates the check. `rules` says whether the store uses last-writer-wins, and whether real time orders an item's writes.
    #[must_use]
    pub fn new(rules: Rules) -> Self {
        Self { rules, settle: SETTLE, is_set: false, has_sessions: false, deployment: Deployment::default() }
    }

    /// Sets whether the objects are sets. If so, the check also looks for removed elements that have reappeared.
    pub(crate) fn of_sets(self, is_set: bool) -> Self {
        Self { is_set, ..self }
    }

    /// Sets whether the store provides the session guarantees. If so, the check uses them to order writes that have no versions.
    pub(crate) fn with_sessions(self, has_sessions: bool) -> Self {
        Self { has_sessions, ..self }
    }

    /// Sets how the nodes are deployed, which decides whether and how soon a settled value must give way.
    pub(crate) fn with_deployment(self, deployment: Deployment) -> Self {
        Self { deployment, ..self }
    }

    /// Sets how long after a key's last write, and after the last fault was healed, an unmarked read counts as final. The default
    /// is 5 seconds.
    #[must_use]
    pub fn settling(self, settle: std::time::Duration) -> Self {
        Self { settle, ..self }
    }
}

impl Check for Resurrection {
    fn name(&self) -> &'static str {
        "resurrection"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, interim: &Interim<'_>) -> Report {
        let index = history.version_index(self.rules);
        let quiet = QuietPeriods::new(history.events(), self.settle);
        let shown = self.has_sessions.then(|| ObservedWrites::new(index));
        let order = shown.as_ref().map(|shown| SessionOrder::new(index, shown, self.rules));
        let mut audit = Audit {
            index,
            order: order.as_ref(),
            rules: self.rules,
            findings: Findings::new(),
            counts: Counts::default(),
            unproved: 0,
        };
        let is_skewed = faults(history.events()).iter().any(Fault::moves_clocks);
        let mut sets = Sets::new(index, order.as_ref(), self.rules, is_skewed);
        for key_ops in replaced::by_key(index).iter() {
            audit.count_ordered_keys(key_ops, &quiet, self.deployment);
            if self.is_set
                && key_ops.iter().any(|&op_id| index.operation(op_id).f() == "remove")
                && let Some(end) = quiet.ending(index, key_ops).seen()
            {
                sets.check(key_ops, &end, &mut audit.findings);
            }
            let deletes: Vec<OpId> =
                key_ops.iter().copied().filter(|&op_id| audit.is_delete(op_id)).collect();
            if deletes.is_empty() {
                continue;
            }
            audit.counts.deletes += deletes.len() as u64;
            let (end, mut back) = (quiet.ending(index, key_ops).seen(), Tally::default());
            audit.by_clocks(key_ops, &deletes, &mut back);
            audit.tell_apart(key_ops, &deletes);
            if let Some(end) = &end {
                let is_unordered = is_unordered(index, self.rules, end.last());
                let settled =
                    is_unordered.then(|| superseded(index, key_ops, end, &quiet, self.deployment)).flatten();
                match settled.filter(|settled| audit.is_delete(settled.by)) {
                    Some(settled) => audit.settled_value_is_back(settled, key_ops, end),
                    None => audit.in_the_end(key_ops, &deletes, end, &mut back),
                }
            }
            for (back, count) in back.into_proofs() {
                audit.version_is_back(back, count, &deletes, end.as_ref());
            }
        }
        let unproved = audit.unproved + sets.unproved();
        report_unproved(history, self.rules, "deletes that are undone", unproved, &mut audit.findings);
        sets.summarize(&mut audit.findings);
        super::stats::record(&audit.counts, &mut audit.findings);
        audit.findings.report_to(interim)
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(self, &[FaultKind::DeleteUndone], Scope::Key, self.rules, history, plan)
    }
}

/// The check's stats. Each field is recorded under its own name.
#[derive(Default, serde::Serialize)]
struct Counts {
    deletes: u64,
    /// The keys on which a delete or a remove could be shown to be undone.
    keys_ordered: u64,
    stale_reads: u64,
    reinserted: u64,
    concurrent: u64,
    lww_losses: u64,
    indeterminate: u64,
}

/// One actor's deletes, sorted by counter. Each has its counter, and a clock of all that it and the earlier ones
/// certainly replaced.
type Line = Vec<(u64, Vec<Dot>)>;

/// A read that shows a deleted version.
#[derive(Clone, Copy)]
struct DeletedRead {
    read: OpId,
    version: Dot,
    basis: Basis,
}

struct Audit<'b, 'h> {
    index: &'b VersionIndex<'h>,
    /// None if the store promises no session guarantees.
    order: Option<&'b SessionOrder<'b, 'h>>,
    rules: Rules,
    findings: Findings,
    counts: Counts,
    /// The number of deleted values that count as resurrected only if the store orders writes in real time.
    unproved: u64,
}

impl Audit<'_, '_> {
    fn is_delete(&self, op_id: OpId) -> bool {
        let entry = self.index.entry_at(op_id);
        entry.act == Action::Delete && entry.is_ok()
    }

    fn count_ordered_keys(&mut self, key_ops: &[OpId], quiet: &QuietPeriods<'_>, deployment: Deployment) {
        let index = self.index;
        let takes_away = |&op_id: &OpId| self.is_delete(op_id) || index.operation(op_id).f() == "remove";
        let is_ordered = || {
            self.order.is_some()
                || !is_unordered(index, self.rules, key_ops[0])
                || index.is_initial(key_ops[0])
                || deletes_settled_value(index, key_ops, quiet, deployment)
        };
        self.counts.keys_ordered += u64::from(key_ops.iter().any(takes_away) && is_ordered());
    }

    /// Whether this version in the response is known to be a value rather than a tombstone.
    fn is_value(&self, answer: OpId, dot: Dot) -> bool {
        let shown = self.index.operation(answer).result().unwrap_or(&Value::Null);
        let alone = self.index.dots(answer).is_some_and(|dots| dots.len() == 1);
        match self.index.writer(dot) {
            Some(writer) => self.index.entry_at(writer).act == Action::Write,
            None => alone && !shown.is_null(),
        }
    }

    /// Applies rule 1: finds responses whose clock covers one of the acknowledged `deletes`, but that show a value which it
    /// certainly replaced. Counts them in `back` by the resurrected version.
    fn by_clocks(&self, key_ops: &[OpId], deletes: &[OpId], back: &mut Tally<Dot, DeletedRead>) {
        let index = self.index;
        let mut lines: FxHashMap<ActorId, Line> = HashMap::default();
        for &delete in deletes {
            if let (Some(dot), Some(replaced)) = (index.own_dot(delete), replaced::at_least(index, delete)) {
                let mut replaced = replaced.to_vec();
                exclude(&mut replaced, dot);
                lines.entry(dot.actor).or_default().push((dot.counter, replaced));
            }
        }
        for line in lines.values_mut() {
            line.index_sort_by_key(|&(counter, _)| counter);
            for at in 1..line.len() {
                let (before, rest) = line.split_at_mut(at);
                replaced::join(&mut rest[0].1, &before[at - 1].1);
            }
        }
        for &answer in key_ops.iter().filter(|&&op_id| shows(index, op_id)) {
            let (Some(clock), Some(dots)) = (index.clock(answer), index.dots(answer)) else { continue };
            let known = clock.iter().filter_map(|seen| {
                let line = lines.get(&seen.actor)?;
                let upto = counter_search::upto(line, seen.counter, |&(counter, _)| counter);
                line.get(upto.checked_sub(1)?).map(|(_, replaced)| replaced)
            });
            let known: Vec<&Vec<Dot>> = known.collect();
            for &dot in dots {
                if known.iter().any(|replaced| covers(replaced, dot)) && self.is_value(answer, dot) {
                    back.add(dot, DeletedRead { read: answer, version: dot, basis: Basis::Context });
                }
            }
        }
    }

    /// Reports a resurrected version that `count` responses show, citing the first of `deletes` that certainly replaced it
    /// and that the response should have reflected. Reports nothing if there is no such delete.
    fn version_is_back(&mut self, back: DeletedRead, count: u64, deletes: &[OpId], end: Option<&End>) {
        let index = self.index;
        if self.findings.only_counts(anomaly::RESURRECTED) {
            return;
        }
        let did_it = |&&delete: &&OpId| {
            let must_be_known = match back.basis {
                Basis::Context => index
                    .clock(back.read)
                    .zip(index.own_dot(delete))
                    .is_some_and(|(clock, own)| covers(clock, own)),
                Basis::FinalReads => end.is_some_and(|end| index.entry_at(delete).end < end.since),
            };
            must_be_known && replaced::replaced(index, delete, back.version)
        };
        if let Some(&delete) = deletes.iter().find(did_it) {
            let finding = self.finding(index.writer(back.version), None, delete, back.read, back.basis, end);
            self.findings.add(Finding { count, ..finding });
        }
    }

    fn settled_value_is_back(&mut self, proof: Superseded, key_ops: &[OpId], end: &End) {
        let Superseded { write, settled, by } = proof;
        let finding = self.finding(Some(write), Some(settled), by, end.last(), Basis::FinalReads, Some(end));
        self.findings.add(finding.with_context(proof.further_writes(self.index, key_ops)));
    }

    fn finding(
        &self,
        write: Option<OpId>,
        settled: Option<OpId>,
        delete: OpId,
        read: OpId,
        basis: Basis,
        end: Option<&End>,
    ) -> Finding {
        let index = self.index;
        let facts = EventualFacts::Resurrected {
            write: write.map(|write| op(index, write)),
            settled: settled.map(|read| op(index, read)),
            delete: op(index, delete),
            observed: state(index, read),
            basis,
            final_reads: end.map_or_else(Vec::new, |end| final_reads(index, end)),
        };
        let proof: Vec<OpId> = write.into_iter().chain(settled).chain([delete, read]).collect();
        let waited_ns = end.filter(|_| basis == Basis::FinalReads).and_then(|end| end.waited_ns(index));
        Finding { waited_ns, ..finding(index, anomaly::RESURRECTED, &proof, facts) }
    }

    /// Applies rule 2: adds to `back`, unless already there, each version that all final responses `end` show although one of
    /// `deletes` replaced it and completed before them. If a final response has no dots, it applies rule 3 instead, which reports
    /// its finding directly.
    fn in_the_end(
        &mut self,
        key_ops: &[OpId],
        deletes: &[OpId],
        end: &End,
        back: &mut Tally<Dot, DeletedRead>,
    ) {
        let index = self.index;
        let deletes: Vec<OpId> =
            deletes.iter().copied().filter(|&delete| index.entry_at(delete).end < end.since).collect();
        let answer = end.last();
        let all: Option<Vec<&[Dot]>> = end.answers.iter().map(|&read| index.dots(read)).collect();
        let Some(all) = all else { return self.by_value(key_ops, &deletes, end, back) };
        for &version in index.dots(answer).unwrap_or_default() {
            if all.iter().all(|dots| dots.contains(&version))
                && self.is_value(answer, version)
                && deletes.iter().any(|&delete| replaced::replaced(index, delete, version))
            {
                back.add_if_new(version, DeletedRead { read: answer, version, basis: Basis::FinalReads });
            }
        }
    }

    /// Applies rule 3, for final responses without dots: reports a finding, or counts the value in `unproved` if only real time
    /// suggests it. `back` has the versions that clocks have already shown to be resurrected, which are not reported again.
    fn by_value(&mut self, key_ops: &[OpId], deletes: &[OpId], end: &End, back: &Tally<Dot, DeletedRead>) {
        let (index, answer) = (self.index, end.last());
        let Some(shown) = index.operation(answer).result().filter(|value| !value.is_null()) else { return };
        if !all_agree(index, end) || written_twice(index, key_ops).contains(shown) {
            return;
        }
        let is_writer = |&op_id: &OpId| {
            index.entry_at(op_id).outcome != Outcome::Fail && index.operation(op_id).written() == Some(shown)
        };
        let writer = key_ops.iter().copied().find(is_writer);
        if writer.and_then(|writer| index.own_dot(writer)).is_some_and(|version| back.has(&version)) {
            return;
        }
        // The moment by which the value was certainly stored, and its timestamp.
        let (stored, stamp) = match writer.map(|writer| index.entry_at(writer)) {
            Some(wrote) => (wrote.is_ok().then_some(wrote.end), wrote.stamp),
            None => (first_seen(index, key_ops, shown), None),
        };
        if writer.is_none() && stored.is_none() {
            return;
        }
        // Look for a delete that replaced the value: in any store, or only in one that orders writes in real time.
        let is_after = |delete: OpId| stored.is_some_and(|stored| stored < index.entry_at(delete).call);
        let has_seen = |delete: OpId| index.operation(delete).observed() == Some(shown);
        let ranks_above = |delete: OpId| {
            let deleted = index.entry_at(delete);
            match index.order(answer) {
                _ if writer.is_some_and(|writer| index.is_initial(writer)) => true,
                Order::Timestamp => stamp.zip(deleted.stamp).is_some_and(|(wrote, deleted)| wrote < deleted),
                Order::Integer => {
                    index.entry_at(answer).number.is_some_and(|held| Some(held) < deleted.number)
                }
                Order::RealTime => self.order.is_some_and(|order| order.supersedes(delete, answer)),
                Order::Clock | Order::Nothing => false,
            }
        };
        let is_above_by_version =
            |&delete: &OpId| (is_after(delete) || has_seen(delete)) && ranks_above(delete);
        let is_above_in_real_time = |&delete: &OpId| {
            has_seen(delete)
                || (is_after(delete) && matches!(index.order(answer), Order::RealTime | Order::Integer))
        };

        let by_version = deletes.iter().copied().find(is_above_by_version);
        let in_real_time = deletes.iter().copied().find(is_above_in_real_time);
        match in_real_time.filter(|_| self.rules.ordered_writes).or(by_version) {
            Some(delete) => {
                self.findings.add(self.finding(writer, None, delete, answer, Basis::FinalReads, Some(end)));
            }
            None => self.unproved += u64::from(in_real_time.is_some()),
        }
    }

    /// Counts each read of a single non-null version after one of `deletes` in the stats, as `stale_reads`, `reinserted`,
    /// `concurrent` (and perhaps `lww_losses`) or `indeterminate`. Skips reads without a clock, and deletes without a dot.
    fn tell_apart(&mut self, key_ops: &[OpId], deletes: &[OpId]) {
        let index = self.index;
        let mut ended: Vec<OpId> = deletes.to_vec();
        ended.sort_unstable_by_key(|&delete| index.entry_at(delete).end);
        for &answer in key_ops.iter().filter(|&&op_id| shows(index, op_id)) {
            let before =
                ended.partition_point(|&delete| index.entry_at(delete).end < index.entry_at(answer).call);
            let Some(&delete) = before.checked_sub(1).and_then(|at| ended.get(at)) else { continue };
            let (Some(clock), Some(&[dot]), Some(tombstone)) =
                (index.clock(answer), index.dots(answer), index.own_dot(delete))
            else {
                continue;
            };
            if index.operation(answer).result().is_none_or(Value::is_null) {
                continue;
            }
            let count = match index.writer(dot) {
                _ if !covers(clock, tombstone) => &mut self.counts.stale_reads,
                Some(writer) if index.clock(writer).is_some_and(|clock| covers(clock, tombstone)) => {
                    &mut self.counts.reinserted
                }
                Some(writer) => {
                    let (wrote, deleted) = (index.entry_at(writer).stamp, index.entry_at(delete).stamp);
                    let lost = wrote.zip(deleted).is_some_and(|(wrote, deleted)| wrote > deleted);
                    self.counts.lww_losses += u64::from(self.rules.lww && lost);
                    &mut self.counts.concurrent
                }
                None => &mut self.counts.indeterminate,
            };
            *count += 1;
        }
    }
}

/// Lowers `clock` so that it does not cover a write's `own` dot. The same actor's earlier dots stay covered.
fn exclude(clock: &mut [Dot], own: Dot) {
    if let Some(dot) = clock.iter_mut().find(|dot| dot.actor == own.actor) {
        dot.counter = dot.counter.min(own.counter.saturating_sub(1));
    }
}
