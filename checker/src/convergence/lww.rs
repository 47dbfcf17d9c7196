//! Checks that a store follows last-writer-wins, and counts the writes that the rule discards.
//!
//! A *dot* such as a:2 names one write by an *actor* (a writer in the store) and its counter. A *clock* is a version vector,
//! and *covers* each actor's dots up to its counter. A write's *context* is the clock that the client sent with it, to say
//! which versions it replaces. The *final* responses of a key are its last reads, after writes have stopped and faults are
//! healed.
//!
//! Of two concurrent writes, the one with the greater timestamp (nanoseconds, then node) is kept. The other is discarded
//! although it was acknowledged. That is intended, so it is only counted. `lost-against-lww` is the opposite outcome, and
//! has two proofs:
//!
//! 1. A response's clock covers an acknowledged write's dot, but its timestamp is less than the write's.
//! 2. All final responses ([`super::final_state::responses`]) have timestamps less than that of an acknowledged write.
//!
//! Example of (1): blind writes create a:1 with timestamp 20 and b:1 with timestamp 10. A read with clock {a:1, b:1}
//! returns timestamp 10. Its replica had seen both writes and kept the older one.
//!
//! **Soundness.** Timestamps come from responses, so an indeterminate write cannot mislead: a read that shows it also shows
//! its timestamp. Only a *delete* can hide: it may have won, its tombstone may have been collected, and an older timestamp
//! may have been written since. So neither proof counts if a delete with a timestamp not less than the write's (or any
//! indeterminate delete) was invoked before the response. The exception is when the observed write completed before that
//! delete was invoked, because the delete would then have won over it too. For the same reason, deletes are never reported
//! as lost. A version without a timestamp proves nothing. A write replaces what its context covers, even if its coordinator
//! never saw those versions or their timestamps. So a version may be gone if it is covered by the context of a write
//! invoked before the response, or lost to one that is (`final_state::superseded`).
//!
//! The stats count, of the acknowledged writes with clocks:
//!
//! - `lww_losses`: those that were never knowingly replaced. The check examines each actor's first write that covers the
//!   candidate. If that write had seen no concurrent write with a greater timestamp, it replaced a live version. The
//!   candidate was lost to the rule if every such write had seen one, or if there is no such write and the final state has
//!   a greater timestamp instead.
//! - `lww_losses_conditional`: the losses that were conditional writes (`cas`).
//! - `lww_losses_by_skew`: the losses that began after a write of the key with a greater timestamp had completed. With
//!   accurate clocks they would have had the greater timestamp.

mod losses;

use std::cell::LazyCell;
use std::collections::HashMap;

use losses::Losses;
use rustc_hash::FxHashMap;

use super::final_state::contents::shows;
use super::final_state::replaced::{self, Causes};
use super::final_state::responses::{End, QuietPeriods};
use super::final_state::superseded::{CoveredStamps, Newest};
use super::final_state::survivors::versions_of;
use super::proof::{Tally, finding, state};
use super::replicas::SETTLE;
use super::sensitivity::{FaultKind, Scope, measure};
use crate::anomaly;
use crate::collections::counter_search;
use crate::collections::index_sort::IndexSort;
use crate::finding::Finding;
use crate::finding::facts::eventual::{Basis, EventualFacts, Timestamp};
use crate::history::History;
use crate::history::version_index::{Action, ActorId, Dot, Moment, OpId, Rules, Stamp, VersionIndex};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};

/// The check that no acknowledged write loses to one with a lower timestamp, in a last-writer-wins store. It also counts the
/// writes that the rule discards. Its name in verdicts is `lww`.
#[derive(Debug, Clone, Copy)]
pub struct Lww {
    settle: std::time::Duration,
}

impl Default for Lww {
    fn default() -> Self {
        Self { settle: SETTLE }
    }
}

impl Lww {
    /// Sets how long after a key's last write, and after the last fault was healed, an unmarked read counts as final. The default
    /// is 5 seconds.
    #[must_use]
    pub fn settling(self, settle: std::time::Duration) -> Self {
        Self { settle }
    }
}

impl Check for Lww {
    fn name(&self) -> &'static str {
        "lww"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        let index = history.version_index(Rules { lww: true, ..Rules::default() });
        let quiet = QuietPeriods::new(history.events(), self.settle);
        let mut audit = Audit { index, findings: Findings::new(), counts: Counts::default() };
        for key_ops in replaced::by_key(index).iter() {
            let key = KeyAudit::new(index, key_ops);
            audit.counts.writes += key.writes.len() as u64;
            let mut lost = Tally::default();
            audit.by_clocks(key_ops, &key, &mut lost);
            let end = quiet.ending(index, key_ops).seen();
            if let Some(end) = &end {
                audit.in_the_end(&key, end, &mut lost);
            }
            lost.into_proofs().into_iter().for_each(|(lost, count)| audit.lost(lost, count));
            audit.count_losses(key_ops, end.as_ref());
        }
        super::stats::record(&audit.counts, &mut audit.findings);
        audit.findings.report()
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(
            self,
            &[FaultKind::WriteLost],
            Scope::Key,
            Rules { lww: true, ..Rules::default() },
            history,
            plan,
        )
    }
}

/// The check's stats. Each field is recorded under its own name.
#[derive(Default, serde::Serialize)]
struct Counts {
    writes: u64,
    lww_losses: u64,
    lww_losses_conditional: u64,
    lww_losses_by_skew: u64,
}

/// An acknowledged write with a known dot and timestamp.
#[derive(Clone, Copy)]
struct Write<'h> {
    counter: u64,
    op_id: OpId,
    stamp: Stamp<'h>,
    /// The greatest timestamp of this actor's writes up to this one, and the write that has it.
    best: (Stamp<'h>, OpId),
}

/// A write that was sent with a context: its invocation, and what it and the key's earlier such writes may have replaced.
struct Sent<'h> {
    call: Moment,
    /// The join of the contexts of this write and all earlier ones.
    covered: Causes,
    /// The greatest timestamp of the versions that those contexts cover.
    newest: Option<Newest<'h>>,
}

/// The writes and deletes of one key, indexed for the check.
struct KeyAudit<'h> {
    /// The acknowledged writes with known timestamps, excluding deletes, in order of invocation.
    writes: Vec<(OpId, Stamp<'h>)>,
    /// The `writes` with known dots, by actor and sorted by counter.
    lines: FxHashMap<ActorId, Vec<Write<'h>>>,
    /// The deletes that did not fail, in order of invocation, each with the greatest timestamp up to it.
    deletes: Vec<(Moment, Newest<'h>)>,
    /// The writes that were sent with a context, in order of invocation.
    sent: Vec<Sent<'h>>,
}

impl<'h> KeyAudit<'h> {
    fn new(index: &VersionIndex<'h>, key_ops: &[OpId]) -> Self {
        let outdone = LazyCell::new(|| CoveredStamps::new(index, key_ops));
        let mut key =
            Self { writes: Vec::new(), lines: HashMap::default(), deletes: Vec::new(), sent: Vec::new() };
        for &op_id in key_ops {
            let entry = index.entry_at(op_id);
            if entry.may_delete() {
                let stamp = Newest::of(entry.stamp);
                let before = key.deletes.last().map_or(stamp, |&(_, newest)| newest);
                key.deletes.push((entry.call, stamp.max(before)));
            }
            if replaced::is_sent_with_context(index, op_id) {
                let mut covered = key.sent.last().map_or_else(Causes::nothing, |sent| sent.covered.clone());
                covered.join(index.sent(op_id));
                let newest = covered.clock().map_or(Some(Newest::Unknown), |clock| outdone.newest(clock));
                key.sent.push(Sent { call: entry.call, covered, newest });
            }
            let Some(stamp) = entry.stamp.filter(|_| entry.act == Action::Write && entry.is_ok()) else {
                continue;
            };
            key.writes.push((op_id, stamp));
            if let Some(dot) = index.own_dot(op_id) {
                let write = Write { counter: dot.counter, op_id, stamp, best: (stamp, op_id) };
                key.lines.entry(dot.actor).or_default().push(write);
            }
        }
        for line in key.lines.values_mut() {
            line.index_sort_by_key(|write| write.counter);
            for at in 1..line.len() {
                line[at].best = line[at].best.max(line[at - 1].best);
            }
        }
        key
    }

    /// The write with the greatest timestamp among those that `seen` covers, if that timestamp exceeds `shown`. `seen`
    /// is one entry of a response's clock, `shown` is the response's timestamp, and `came` is when it arrived.
    ///
    /// Ignores writes that a context sent before `came` may have replaced. Takes logarithmic time, unless the best
    /// write is one of those. Then it scans the actor's writes back to the first whose timestamp exceeds `shown`.
    fn newest(
        &self,
        index: &VersionIndex<'_>,
        seen: Dot,
        shown: Option<Stamp<'_>>,
        came: Moment,
    ) -> Option<(Stamp<'h>, OpId)> {
        let line = self.lines.get(&seen.actor)?;
        let upto = counter_search::upto(line, seen.counter, |write| write.counter);
        let best = line.get(upto.checked_sub(1)?)?.best;
        if Some(best.0) <= shown || !self.may_be_replaced(index.own_dot(best.1), best.0, came) {
            return Some(best).filter(|_| Some(best.0) > shown);
        }
        if self.may_be_outdone(best.0, came) {
            return None;
        }
        let greater = line[..upto].iter().rev().take_while(|write| Some(write.best.0) > shown);
        let unreplaced =
            greater.filter(|write| !self.may_be_replaced(index.own_dot(write.op_id), write.stamp, came));
        unreplaced.map(|write| (write.stamp, write.op_id)).max()
    }

    /// Whether a delete, whose tombstone may have been collected, may have won over a write with this timestamp. The
    /// response arrived at `came`, and shows a write that completed at `shown_end`.
    fn may_be_deleted(&self, stamp: Stamp<'_>, came: Moment, shown_end: Moment) -> bool {
        let begun = self.deletes.partition_point(|&(call, _)| call < came.min(shown_end));
        begun.checked_sub(1).is_some_and(|last| self.deletes[last].1.may_beat(Some(stamp)))
    }

    /// Whether a write sent with a context before `came` may have replaced this version, or one that had won over it.
    fn may_be_replaced(&self, dot: Option<Dot>, stamp: Stamp<'_>, came: Moment) -> bool {
        let by_name = |sent: &Sent<'_>| dot.is_none_or(|dot| sent.covered.may_have(dot));
        self.may_be_outdone(stamp, came) || self.sent_before(came).is_some_and(by_name)
    }

    /// Whether a write sent with a context before `came` may have replaced a version that had won over this timestamp.
    fn may_be_outdone(&self, stamp: Stamp<'_>, came: Moment) -> bool {
        let newest = self.sent_before(came).and_then(|sent| sent.newest);
        newest.is_some_and(|newest| newest.may_beat(Some(stamp)))
    }

    /// The last write with a context that was invoked before `came`.
    fn sent_before(&self, came: Moment) -> Option<&Sent<'h>> {
        let begun = self.sent.partition_point(|sent| sent.call < came);
        begun.checked_sub(1).map(|last| &self.sent[last])
    }
}

/// Evidence of `lost-against-lww`: a write with its timestamp, a read that shows a lower one, and which proof applies.
#[derive(Clone, Copy)]
struct Lost<'h> {
    write: OpId,
    stamp: Stamp<'h>,
    read: OpId,
    basis: Basis,
}

struct Audit<'b, 'h> {
    index: &'b VersionIndex<'h>,
    findings: Findings,
    counts: Counts,
}

impl<'h> Audit<'_, 'h> {
    /// The timestamp of a response. `None` if it has data but no timestamp. An empty response without one gives
    /// `Some(None)`, which is less than any timestamp.
    fn shown(&self, answer: OpId) -> Option<Option<Stamp<'h>>> {
        let stamp = self.index.entry_at(answer).stamp;
        let is_empty = self.index.dots(answer).is_none_or(<[Dot]>::is_empty)
            && self.index.operation(answer).result().is_none_or(serde_json::Value::is_null);
        if stamp.is_some() || is_empty { Some(stamp) } else { None }
    }

    /// The completion of the write that a response shows. `Moment::END` unless the response has one dot with a known writer.
    fn shown_end(&self, answer: OpId) -> Moment {
        match self.index.dots(answer) {
            Some(&[dot]) => {
                self.index.writer(dot).map_or(Moment::END, |writer| self.index.entry_at(writer).end)
            }
            _ => Moment::END,
        }
    }

    /// Applies proof 1: finds responses whose clock covers a write with a greater timestamp than theirs, and counts each in
    /// `lost` under the greatest such write. Skips writes whose absence a delete or a context can explain.
    fn by_clocks(&self, key_ops: &[OpId], key: &KeyAudit<'h>, lost: &mut Tally<OpId, Lost<'h>>) {
        let index = self.index;
        for &answer in key_ops.iter().filter(|&&op_id| shows(index, op_id)) {
            let (Some(clock), Some(shown)) = (index.clock(answer), self.shown(answer)) else { continue };
            let end = index.entry_at(answer).end;
            let known = clock.iter().filter_map(|&seen| key.newest(index, seen, shown, end));
            let Some((stamp, write)) = known.max() else { continue };
            if shown < Some(stamp) && !key.may_be_deleted(stamp, end, self.shown_end(answer)) {
                lost.add(write, Lost { write, stamp, read: answer, basis: Basis::Context });
            }
        }
    }

    /// Applies proof 2: adds to `lost`, unless already there, each write that was acknowledged before the final responses `end`
    /// and has a greater timestamp than all of them. Skips writes whose absence a delete or a context can explain. Does nothing
    /// if a final response has data but no timestamp.
    fn in_the_end(&self, key: &KeyAudit<'h>, end: &End, lost: &mut Tally<OpId, Lost<'h>>) {
        let shown =
            end.answers.iter().map(|&answer| Some((self.shown(answer)?, answer))).collect::<Option<Vec<_>>>();
        let Some((shown, answer)) = shown.and_then(|shown| shown.into_iter().max()) else { return };
        let came =
            end.answers.iter().map(|&answer| self.index.entry_at(answer).end).max().unwrap_or(Moment::END);
        let shown_end = self.shown_end(answer);
        for &(write, stamp) in &key.writes {
            let ended = self.index.entry_at(write).end < end.since;
            let is_less = ended && shown < Some(stamp);
            let replaced = || key.may_be_replaced(self.index.own_dot(write), stamp, came);
            if is_less && !replaced() && !key.may_be_deleted(stamp, came, shown_end) {
                lost.add_if_new(write, Lost { write, stamp, read: answer, basis: Basis::FinalReads });
            }
        }
    }

    fn lost(&mut self, Lost { write, stamp, read, basis }: Lost<'_>, count: u64) {
        let index = self.index;
        self.findings.add_with(anomaly::LOST_AGAINST_LWW, || {
            let timestamp = |stamp: Stamp<'_>| Timestamp { ns: stamp.ns, node: stamp.node.to_owned() };
            let facts = EventualFacts::LowerTimestampWon {
                write: state(index, write),
                expected_timestamp: timestamp(stamp),
                observed: state(index, read),
                observed_timestamp: index.entry_at(read).stamp.map(timestamp),
                basis,
            };
            let finding = finding(index, anomaly::LOST_AGAINST_LWW, &[write, read], facts);
            Finding { count, ..finding.caused_by(index.operation(write).index) }
        });
    }

    /// Adds the writes of one key that last-writer-wins discarded to the three `lww_losses` stats. `end` has the key's final
    /// responses, if any, which decide for a write that no other write covers.
    fn count_losses(&mut self, key_ops: &[OpId], end: Option<&End>) {
        let index = self.index;
        let versions = end.and_then(|end| versions_of(index, &end.answers)).unwrap_or_default();
        let last =
            end.and_then(|end| end.answers.iter().filter_map(|&answer| index.entry_at(answer).stamp).max());
        let losses = Losses::new(index, key_ops);
        for (spot, op_id, dot, stamp) in losses.writes() {
            let is_lost = losses
                .of(spot)
                .unwrap_or_else(|| versions.binary_search(&dot).is_err() && last > Some(stamp));
            if is_lost {
                self.counts.lww_losses += 1;
                self.counts.lww_losses_conditional += u64::from(index.operation(op_id).f() == "cas");
                self.counts.lww_losses_by_skew += u64::from(losses.came_late(spot));
            }
        }
    }
}
