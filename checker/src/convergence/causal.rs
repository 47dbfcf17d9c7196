//! Causal consistency: a client that observes an effect also observes its causes, across clients and keys.
//!
//! A *session* is one client's sequence of operations. A *dot* such as a:2 names one write by an *actor* (a writer in the
//! store) and its counter. A *clock* is a version vector, and *covers* each actor's dots up to its counter. A *trail* lists
//! the versions of a key that one session wrote or read. An *incarnation* of a key, in code a `life`, is a period between
//! the times that the store forgot the key and restarted its versions.
//!
//! The causal past of an operation is the transitive closure of session order (its client's earlier operations) and
//! writes-into (the write whose value it read). A history is invalid if it has:
//!
//! 1. a read of a value that was never written, or whose write failed or was invoked after the read;
//! 2. an operation that lacks a write to the same key in its past, or a version of the key that a read in its past observed
//!    (`version_index` defines "lacks"). This is a cycle of session order and writes-into with one back edge, from the
//!    operation to the write that it should have followed;
//! 3. a cycle of session order, writes-into and version order: no total order of the writes agrees with every session and
//!    every key.
//!
//! Example of (2): A writes x=1 and then y=2. B reads y=2, and then reads the version of x from before x=1. The write of
//! x=1 is in the past of B's second read, which lacks it.
//!
//! This is causal convergence (Perrin et al. 2016; Bouajjani et al. 2017) with unique values and a known version order,
//! which makes it decidable in polynomial time. Vector clock saturation (as in Plume, Liu et al. 2024, and AWDIT, Møldrup &
//! Pavlogiannis 2025) makes it nearly linear. Version order is not causality: a client that observes the later of two blind
//! writes need not observe the causes of the earlier one.
//!
//! **Soundness.** Only certain dependencies enter a past. An indeterminate write enters one only if its value was read,
//! which proves that it was applied. It is not in the past of its client's later operations, because it may have been
//! applied after them. A value with several writers yields no cause, unless the response carries the dot of one.
//! `version_index` reports a missing write only when that is certain. Version order contributes edges only where versions
//! cannot have restarted: for clocks, whose actors get new names on a restart, and for timestamps and numbers of keys that
//! were never deleted. If the store reports its versions truthfully, each edge of (3) goes forward in time, because a write
//! exists before any clock that covers it. Without versions, `write_order` must confirm what real time suggests.
//!
//! **Algorithm.** The causes of an operation precede its response in the history, or (1) applies. So one sweep over the
//! events computes each session's vector clock: how many operations of each other session are in its past. A write stores
//! its client's vector if another session reads its value. Each operation is checked, up to its vector, against the trails
//! (`session_view::logs`) of the sessions that logged a version of its key beyond what it includes. Usually there are none.
//! For n operations and s sessions this takes O(n s) time and memory in the worst case, and in practice O(n log s), since the
//! vectors share their equal parts (`clock_tree`). If they exceed the memory budget, the result is *unknown*. Cycles with
//! version order are found by pruning the operations that cannot be on one, in O(n).

mod clock_tree;
mod cycle;
mod path;
mod report;
mod vectors;

use std::cell::Cell;

use super::sensitivity::{FaultKind, Scope, measure};
use super::session_view::incarnations::Incarnations;
use super::session_view::logs::{Logs, Trails};
use super::session_view::observed_writes::ObservedWrites;
use super::session_view::segments::{PartId, Parts};
use super::stats::{self, Rate};
use super::write_order::chains::SessionOrder;
use super::write_order::report_unproved;
use crate::collections::ids::IdVec;
use crate::history::History;
use crate::history::version_index::{Action, Dot, OpId, Order, Rules, SessionId, VersionIndex};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::{Budget, Check, Report};
use path::CausalOrder;
use report::MissedCause;
use vectors::Vectors;

/// The check of causal consistency. Its name in verdicts is `causal`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Causal {
    rules: Rules,
}

impl Causal {
    /// Creates the check. `rules` says whether the store uses last-writer-wins, and whether real time orders an item's writes.
    #[must_use]
    pub fn new(rules: Rules) -> Self {
        Self { rules }
    }
}

impl Check for Causal {
    fn name(&self) -> &'static str {
        "causal"
    }

    fn check(&self, history: &History<'_>, budget: &Budget, interim: &Interim<'_>) -> Report {
        let index = history.version_index(self.rules);
        let shown = ObservedWrites::new(index);
        let causes = causes(index, &shown);
        let mut findings = Findings::new();
        let mut audit = Audit::new(index, &shown, self.rules, &causes);
        match audit.sweep(history.events().len(), budget.bytes) {
            Ok(()) => {
                let pasts = CausalOrder { index, causes: &causes, order: &audit.order, lines: audit.lines };
                report::unwritten(index, &audit.baseless, &mut findings);
                report::lacking(&pasts, &audit.lacking, &audit.rates, interim, &mut findings);
                report::cycles(index, &cycle::find(index, &shown, &pasts), &mut findings);
                report_unproved(
                    history,
                    self.rules,
                    "reads that miss a cause",
                    audit.unproved,
                    &mut findings,
                );
            }
            Err(reason) => findings.undecided(reason),
        }
        stats::summarize(index, self.rules, &mut findings);
        findings.report_to(interim)
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(self, &[FaultKind::StaleRead], Scope::History, self.rules, history, plan)
    }
}

/// For each successful read, the write that it observed, if known.
type Causes = IdVec<OpId, Option<OpId>>;

fn causes<'h>(index: &VersionIndex<'h>, shown: &ObservedWrites<'h>) -> Causes {
    let answers =
        index.entries.pairs().map(|(op_id, entry)| (entry.act == Action::Read && entry.is_ok(), op_id));
    answers.map(|(is_read, op_id)| if is_read { shown.write_of(index, op_id) } else { None }).collect()
}

struct Audit<'b, 'h> {
    index: &'b VersionIndex<'h>,
    shown: &'b ObservedWrites<'h>,
    causes: &'b Causes,
    vectors: Vectors,
    /// One part, with one trail, for each session in each incarnation of a key.
    parts: Parts,
    trails: Trails<PartId>,
    lives: Incarnations,
    /// What all sessions wrote or observed in each incarnation of a key.
    logs: Logs<PartId>,
    /// For each trail, the last operation that was checked against it.
    asked: IdVec<PartId, Option<OpId>>,
    /// The successful operations of each session so far.
    lines: IdVec<SessionId, Vec<OpId>>,
    /// Reads of values that cannot have been written yet, each with its write if that was invoked too late.
    baseless: Vec<(OpId, Option<OpId>)>,
    /// Operations that lack something of their past.
    lacking: Vec<MissedCause>,
    order: SessionOrder<'b, 'h>,
    /// The number of operations that lack part of their past only if the store orders writes in real time.
    unproved: u64,
    rates: Vec<Rate>,
}

impl<'b, 'h> Audit<'b, 'h> {
    fn new(
        index: &'b VersionIndex<'h>,
        shown: &'b ObservedWrites<'h>,
        rules: Rules,
        causes: &'b Causes,
    ) -> Self {
        let parts = Parts::new(index, |op_id| match index.order(op_id) {
            Order::Clock => shown_dot(index, causes, op_id).map(|dot| index.life_of(dot)),
            _ => index.life(op_id).filter(|_| index.needs(op_id) > 0),
        });
        Self {
            index,
            shown,
            causes,
            vectors: Vectors::new(index, causes),
            trails: Trails::new(parts.owners.len(), parts.iter().map(|(_, part)| part)),
            lives: Incarnations::new(index),
            logs: Logs::new(index.lives(), parts.lives()),
            asked: vec![None; parts.owners.len()].into(),
            parts,
            lines: vec![Vec::new(); index.sessions.len()].into(),
            baseless: Vec::new(),
            lacking: Vec::new(),
            order: SessionOrder::new(index, shown, rules),
            unproved: 0,
            rates: Vec::new(),
        }
    }

    /// Checks each operation in turn. Fails with a message for the user if the vector clocks need more than `bytes` of memory.
    fn sweep(&mut self, events: usize, bytes: u64) -> Result<(), String> {
        for (op_id, ends) in super::moments(self.index, events) {
            let entry = self.index.entry_at(op_id);
            if !ends {
                self.vectors.keep(entry.session, op_id);
            } else if entry.is_ok() && entry.act != Action::Other {
                self.learn(op_id);
                self.judge(op_id);
                self.absorb(op_id);
            }
            if self.vectors.bytes() > bytes {
                let sessions = self.index.sessions.len();
                return Err(format!(
                    "nothing was checked: the vector clocks of {sessions} sessions need more than the budget of {bytes} bytes"
                ));
            }
            // Only a successful operation needs the clocks after its invocation.
            if ends == entry.is_ok() {
                self.vectors.release(entry.session, self.causes[op_id]);
            }
        }
        Ok(())
    }

    /// If `op_id` is a read of another session's write, adds that write's past to the past of the reader's session, and the write
    /// too if it was acknowledged. Records in `baseless` a read whose value was never written, or was written only later.
    fn learn(&mut self, op_id: OpId) {
        let entry = self.index.entry_at(op_id);
        if entry.act != Action::Read {
            return;
        }
        let Some(cause) = self.causes[op_id] else {
            let value = self.index.operation(op_id).result();
            let is_one = value.is_some_and(|value| !value.is_null() && !value.is_array());
            if is_one && !self.shown.is_written(self.index, op_id) {
                self.baseless.push((op_id, None));
            }
            return;
        };
        let write = self.index.entry_at(cause);
        if write.call > entry.end {
            self.baseless.push((op_id, Some(cause)));
        } else if write.session != entry.session {
            let answered = write.is_ok().then(|| write.before + 1);
            self.vectors.learn(entry.session, cause, write.session, answered);
        }
    }

    /// Checks that a successful operation includes all that its causal past wrote or read of the same key. Records one missed
    /// operation in `lacking`, or counts the miss in `unproved` if only real time suggests it. Also updates `rates`.
    fn judge(&mut self, op_id: OpId) {
        let entry = self.index.entry_at(op_id);
        let is_suspect = Cell::new(false);
        let missed = |trail: PartId| {
            let until = self.vectors.of(entry.session, self.parts.owners[trail].0);
            let missing = (until > 0).then(|| self.trails.missing(self.index, trail, until, op_id))??;
            is_suspect.set(true);
            self.order.confirms(op_id, missing.op_id).then_some(missing)
        };
        let lack = self.lives.of(self.index, op_id).find_map(|life| {
            let recent = self.logs.recent(self.index, life, op_id);
            let any =
                recent.filter(|&trail| self.asked[trail].replace(op_id) != Some(op_id)).find_map(missed)?;
            // Prefer a missed operation of the same session, because that is reported as a session guarantee.
            let own = self.parts.find(entry.session, life).and_then(missed);
            Some(MissedCause { response: op_id, missed: own.unwrap_or(any).op_id })
        });
        let kind = usize::from(entry.kind);
        if self.rates.len() <= kind {
            self.rates.resize(kind + 1, Rate::default());
        }
        self.rates[kind].count(lack.is_some());
        self.unproved += u64::from(is_suspect.get() && lack.is_none());
        self.lacking.extend(lack);
    }

    /// Appends a successful operation to its session's past, and logs the version that it wrote or observed, so that later
    /// operations are checked against it.
    fn absorb(&mut self, op_id: OpId) {
        let entry = self.index.entry_at(op_id);
        self.lines[entry.session].push(op_id);
        self.vectors.advance(entry.session);
        let Some(trail) = self.parts.of[op_id] else { return };
        let (_, life) = self.parts.owners[trail];
        let compares = self.index.order(op_id) == Order::Clock;
        let dot = shown_dot(self.index, self.causes, op_id).filter(|_| compares);
        let needs = self.index.needs(op_id);
        self.trails.push(trail, entry.before, op_id, dot.as_slice(), needs);
        self.logs.push(life, trail, dot.as_slice(), needs);
        self.lives.seen(self.index, op_id, life);
    }
}

/// Whether `later` certainly lacks the version that `earlier`, an operation on the same key, wrote or read. With clocks, false
/// if the dot of that version is unknown.
fn lacks(index: &VersionIndex<'_>, causes: &Causes, later: OpId, earlier: OpId) -> bool {
    if index.order(later) != Order::Clock {
        return index.lacks(later, earlier);
    }
    shown_dot(index, causes, earlier).is_some_and(|dot| index.lacks_dot(later, dot))
}

/// The dot of the version that an operation wrote or read. For a read, that is the only dot in its response, or else the dot of
/// the write that it observed. None if unknown.
fn shown_dot(index: &VersionIndex<'_>, causes: &Causes, op_id: OpId) -> Option<Dot> {
    if index.entry_at(op_id).act != Action::Read {
        return index.own_dot(op_id);
    }
    match index.dots(op_id) {
        Some(&[dot]) => Some(dot),
        _ => index.own_dot(causes[op_id]?),
    }
}
