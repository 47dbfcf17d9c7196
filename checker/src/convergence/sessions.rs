//! The four session guarantees (Terry et al. 1994), for each client, in the store's own version order.
//!
//! A *trail* lists a session's operations on a key with the versions that they require. A *dot* such as a:2 names one write
//! by an *actor* (a writer in the store) and its counter. A *clock* is a version vector, and *covers* each actor's dots up to
//! its counter. An *incarnation* (`life`) of a key lasts until the store forgets the key by collecting its tombstone. A *part*
//! is one session's operations in one incarnation of a key.
//!
//! A session is the sequence of one client's operations. It continues under a new process number after an indeterminate
//! operation. A successful operation violates a guarantee as follows ([`version_index`](crate::history::version_index)
//! defines "lacks"):
//!
//! | guarantee | a read lacks … | a write lacks … |
//! |---|---|---|
//! | read your writes | an earlier acknowledged write of the session to the key | |
//! | monotonic reads | what the session's earlier read of the key observed | |
//! | monotonic writes | a write that precedes W | an earlier acknowledged write of the session to the key |
//! | writes follow reads | what a read that precedes W observed | what the session's earlier read of the key observed |
//!
//! W is a write of another session that the reader has *seen*, and "precedes" is the order of that session. A session has
//! seen a write if its current read or an earlier one includes it: the read's clock covers the write's dot, its version
//! number is at least the write's (if no delete can have restarted the numbers), or it returns the write's value.
//!
//! Example: A writes version 5 of x, then writes y. If A then reads version 4 of x, that violates read your writes. If B
//! reads A's y and then version 4 of x, that violates monotonic writes.
//!
//! **Soundness.** A reported violation exists in every execution that could have produced these responses:
//! - A response must include only what was acknowledged or observed, and therefore applied. An indeterminate write is never
//!   required by itself. It can act as W, because observing it proves that it was applied, and it follows its client's
//!   earlier operations.
//! - `version_index` reports a missing write only when that is certain: not if a collected tombstone, an indeterminate
//!   write under real-time order, or a missing version could explain it.
//! - An operation precedes another in its session only if it completed before the other was invoked. A client with
//!   concurrent operations is treated as several sessions.
//! - Without versions, real time alone proves nothing unless the store promises that order (`write_order`).
//! - With timestamps, seeing a newer version does not imply having seen an older one, so only clocks and values count.
//!
//! **Algorithm.** One sweep over the events. For each key, each session has a trail of its writes and one of its reads
//! (`session_view::logs`). It also records the last operation of every other session that it must include. Most reads
//! include the newest version of their key, and so lack nothing. The others are checked once against each session with a
//! trail on the key. This takes O(n (s + log n)) time for n operations and s sessions, and O(n) memory plus s² numbers if
//! all sessions see each other. The step budget bounds the cross-session work. Once it is exhausted, that part is
//! *unknown*.

mod dependencies;
mod report;

use super::sensitivity::{FaultKind, Scope, measure};
use super::session_view::incarnations::Incarnations;
use super::session_view::logs::{Logs, Missing, Trails};
use super::session_view::observed_writes::ObservedWrites;
use super::session_view::segments::{PartId, Parts};
use super::stats;
use super::write_order::chains::SessionOrder;
use super::write_order::report_unproved;
use crate::anomaly;
use crate::collections::ids::{Id, IdVec, ids};
use crate::history::History;
use crate::history::version_index::{Action, Dot, OpId, Order, Rules, VersionIndex};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};
use dependencies::{Dependencies, Sighting};
use report::Violations;

/// The check of the four session guarantees. Its name in verdicts is `sessions`.
#[derive(Debug, Clone, Copy, Default)]
pub struct SessionGuarantees {
    rules: Rules,
}

impl SessionGuarantees {
    /// Creates the check. `rules` says whether the store uses last-writer-wins, and whether real time orders an item's writes.
    #[must_use]
    pub fn new(rules: Rules) -> Self {
        Self { rules }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Guarantee {
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
}

impl Guarantee {
    const ALL: [Self; 4] =
        [Self::ReadYourWrites, Self::MonotonicReads, Self::MonotonicWrites, Self::WritesFollowReads];

    fn name(self) -> &'static str {
        match self {
            Self::ReadYourWrites => "read-your-writes",
            Self::MonotonicReads => "monotonic-reads",
            Self::MonotonicWrites => "monotonic-writes",
            Self::WritesFollowReads => "writes-follow-reads",
        }
    }

    fn anomaly(self) -> &'static str {
        match self {
            Self::ReadYourWrites => anomaly::READ_YOUR_WRITES_VIOLATED,
            Self::MonotonicReads => anomaly::MONOTONIC_READS_VIOLATED,
            Self::MonotonicWrites => anomaly::MONOTONIC_WRITES_VIOLATED,
            Self::WritesFollowReads => anomaly::WRITES_FOLLOW_READS_VIOLATED,
        }
    }
}

impl Check for SessionGuarantees {
    fn name(&self) -> &'static str {
        "sessions"
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let index = history.version_index(self.rules);
        let shown = ObservedWrites::new(index);
        let mut audit = Audit::new(index, &shown, self.rules, budget);
        audit.sweep(history.events().len());
        let unproved = audit.violations.unproved();
        let mut findings = audit.violations.into_findings();
        report_unproved(history, self.rules, "reads that break a session guarantee", unproved, &mut findings);
        if let Some(op_id) = audit.sights.exhausted {
            findings.undecided(format!(
                "monotonic writes and writes follow reads were not checked across sessions from event {} \
                 on: the step budget is exhausted",
                index.operation(op_id).index
            ));
        }
        stats::summarize(index, self.rules, &mut findings);
        findings.report_to(interim)
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(self, &[FaultKind::StaleRead], Scope::History, self.rules, history, plan)
    }
}

ids! {
    /// The number of a trail: each part has two.
    TrailId;
}

/// The ids of the two trails of a part: that of its writes, then that of its reads.
fn trails(part: PartId) -> [TrailId; 2] {
    [2 * part.index(), 2 * part.index() + 1].map(TrailId::new)
}

/// The trail of `part` for an operation with the action `act`: that of its reads for a read, and otherwise that of its writes.
fn trail(part: PartId, act: Action) -> TrailId {
    let [writes, reads] = trails(part);
    if act == Action::Read { reads } else { writes }
}

struct Audit<'b, 'h> {
    index: &'b VersionIndex<'h>,
    /// The operations of each session in each incarnation.
    parts: Parts,
    /// Two for each part: its writes and its reads.
    trails: Trails<TrailId>,
    lives: Incarnations,
    /// The responses of all sessions in each incarnation.
    logs: Logs<PartId>,
    /// For each part, the last read that was checked against it.
    asked: IdVec<PartId, Option<OpId>>,
    sights: Dependencies<'b, 'h>,
    violations: Violations<'b, 'h>,
}

impl<'b, 'h> Audit<'b, 'h> {
    fn new(
        index: &'b VersionIndex<'h>,
        shown: &'b ObservedWrites<'h>,
        rules: Rules,
        budget: &Budget,
    ) -> Self {
        let parts = Parts::new(index, |op_id| index.life(op_id));
        let pushes = parts.iter().map(|(op_id, part)| trail(part, index.entry_at(op_id).act));
        Self {
            index,
            trails: Trails::new(2 * parts.owners.len(), pushes),
            lives: Incarnations::new(index),
            logs: Logs::new(index.lives(), parts.lives()),
            asked: vec![None; parts.owners.len()].into(),
            parts,
            sights: Dependencies::new(index, shown, budget.steps),
            violations: Violations::new(index, SessionOrder::new(index, shown, rules)),
        }
    }

    fn sweep(&mut self, events: usize) {
        for (op_id, ends) in super::moments(self.index, events) {
            let entry = self.index.entry_at(op_id);
            if ends && entry.is_ok() && entry.act != Action::Other {
                self.judge(op_id);
                self.absorb(op_id);
            }
        }
    }

    /// Checks a successful operation against its own session's past and, for a read, against that of other sessions.
    /// Records the results in `violations`. For a read, it also records which writes of other sessions its session has now seen.
    fn judge(&mut self, op_id: OpId) {
        let entry = self.index.entry_at(op_id);
        let reads = entry.act == Action::Read;
        let guarantees = if reads {
            [Guarantee::ReadYourWrites, Guarantee::MonotonicReads]
        } else {
            [Guarantee::MonotonicWrites, Guarantee::WritesFollowReads]
        };
        // For the session's writes and for its reads: whether there are any, and which one is missing.
        let mut found = [(false, None); 2];
        for life in self.lives.of(self.index, op_id) {
            let part = match self.parts.of[op_id] {
                own if self.index.life(op_id) == Some(life) => own,
                _ => self.parts.find(entry.session, life),
            };
            let Some(part) = part else { continue };
            for ((any, missing), trail) in found.iter_mut().zip(trails(part)) {
                *any |= !self.trails.is_empty(trail);
                *missing = missing.or_else(|| self.trails.missing(self.index, trail, u32::MAX, op_id));
            }
        }
        let kind = self.violations.kind(op_id);
        for (guarantee, (any, missing)) in guarantees.into_iter().zip(found) {
            if any {
                self.violations.judged(guarantee, kind, op_id, missing.map(|missing| (missing, None)));
            }
        }
        if reads {
            self.sights.look(op_id, self.parts.of[op_id]);
            let [writes, looks] = self.others(op_id);
            self.violations.judged(Guarantee::MonotonicWrites, kind, op_id, writes);
            self.violations.judged(Guarantee::WritesFollowReads, kind, op_id, looks);
        }
    }

    /// Checks a read against the other sessions whose writes its session has seen. Returns a write and a read of theirs
    /// that it lacks, if any, each with the `Sighting` that requires it: the seen write W and the read that saw it. The first
    /// violates monotonic writes, and the second writes follow reads. Stops early if the step budget runs out.
    fn others(&mut self, op_id: OpId) -> [Option<(Missing, Option<Sighting>)>; 2] {
        let mut found = [None; 2];
        let session = self.index.entry_at(op_id).session;
        for life in self.lives.of(self.index, op_id) {
            for part in self.logs.recent(self.index, life, op_id) {
                let (other, _) = self.parts.owners[part];
                if session == other || self.asked[part].replace(op_id) == Some(op_id) {
                    continue;
                }
                if !self.sights.spend(1, op_id) {
                    return found;
                }
                let Some(sighting) = self.sights.of(session, other) else { continue };
                for (found, trail) in found.iter_mut().zip(trails(part)) {
                    if found.is_none() {
                        let missing = self.trails.missing(self.index, trail, sighting.number, op_id);
                        *found = missing.map(|missing| (missing, Some(sighting)));
                    }
                }
            }
        }
        found
    }

    /// Logs the version that a successful operation wrote or observed, so that later operations are checked against it.
    fn absorb(&mut self, op_id: OpId) {
        let entry = self.index.entry_at(op_id);
        let (Some(life), Some(own)) = (self.index.life(op_id), self.parts.of[op_id]) else { return };
        let own_dot = self.index.own_dot(op_id);
        let dots: &[Dot] = match entry.act {
            _ if self.index.order(op_id) != Order::Clock => &[],
            Action::Read => self.index.clock(op_id).unwrap_or_default(),
            Action::Write | Action::Delete | Action::Other => own_dot.as_slice(),
        };
        let needs = self.index.needs(op_id);
        self.trails.push(trail(own, entry.act), entry.before, op_id, dots, needs);
        self.logs.push(life, own, dots, needs);
        self.lives.seen(self.index, op_id, life);
    }
}
