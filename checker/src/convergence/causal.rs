//! Causal consistency: a client that observes an effect also observes its causes, across clients and keys.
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
//! exists before any clock that covers it.
//!
//! **Algorithm.** The causes of an operation precede its response in the history, or (1) applies. So one sweep over the
//! events computes each session's vector clock: how many operations of each other session are in its past. A write stores
//! its client's vector if another session reads its value. Each operation is checked, up to its vector, against the trails
//! (`session_view::logs`) of the sessions that logged a version of its key beyond what it includes. Usually there are none.
//! For n operations and s sessions this takes O(n s) time in the worst case, and in practice O(n) plus the vector joins.
//! Memory is O(n + s (s + r)) for r writes that other sessions read. If the vectors exceed the memory budget, the result is
//! *unknown*. Cycles with version order are found by pruning the operations that cannot be on one, in O(n).

mod cycle;
mod path;
mod report;
mod vectors;

use super::sensitivity::{FaultKind, Scope, measure};
use super::session_view::incarnations::Lives;
use super::session_view::logs::{Logs, Trails};
use super::session_view::observed_writes::ObservedWrites;
use super::session_view::segments::{PartId, Parts};
use super::stats::{self, Rate};
use crate::collections::ids::IdVec;
use crate::history::History;
use crate::history::version_index::{Act, Book, Dot, Order, Place, Rules, SessionId};
use crate::sensitivity::{Sensitivity, SensitivityPlan};
use crate::verdict::collector::Findings;
use crate::verdict::{Budget, Check, CheckResult, Report};
use path::Pasts;
use report::Lack;
use vectors::Vectors;

/// The check of causal consistency. Its name in verdicts is `causal`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Causal {
    rules: Rules,
}

impl Causal {
    /// The check for a store with these rules.
    #[must_use]
    pub fn new(rules: Rules) -> Self {
        Self { rules }
    }
}

impl Check for Causal {
    fn name(&self) -> &'static str {
        "causal"
    }

    fn judge(&self, history: &History<'_>, budget: &Budget) -> CheckResult {
        self.examine(history, budget).into_result(history)
    }

    fn examine(&self, history: &History<'_>, budget: &Budget) -> Report {
        let book = history.book(self.rules);
        let shown = ObservedWrites::new(book);
        let causes = causes(book, &shown);
        let mut findings = Findings::new();
        match Vectors::new(book, &causes, budget.bytes) {
            Ok(vectors) => {
                let mut audit = Audit::new(book, &shown, &causes, vectors);
                audit.sweep(history.events().len());
                let pasts = Pasts { book, causes: &causes, lines: audit.lines };
                report::unwritten(book, &audit.baseless, &mut findings);
                report::lacking(&pasts, &audit.lacking, &audit.rates, &mut findings);
                report::cycles(book, &cycle::find(book, &shown, &pasts), &mut findings);
            }
            Err(reason) => findings.undecided(reason),
        }
        stats::summarize(book, &mut findings);
        findings.report()
    }

    fn sensitivity(&self, history: &History<'_>, plan: &SensitivityPlan<'_>) -> Option<Sensitivity> {
        measure(self, &[FaultKind::StaleRead], Scope::History, history, plan)
    }
}

/// For each successful read, the write that it observed, if known.
type Causes = IdVec<Place, Option<Place>>;

fn causes<'h>(book: &Book<'h>, shown: &ObservedWrites<'h>) -> Causes {
    let answers = book.entries.pairs().map(|(place, entry)| (entry.act == Act::Read && entry.is_ok(), place));
    answers.map(|(is_read, place)| if is_read { shown.write_of(book, place) } else { None }).collect()
}

struct Audit<'b, 'h> {
    book: &'b Book<'h>,
    shown: &'b ObservedWrites<'h>,
    causes: &'b Causes,
    vectors: Vectors,
    /// One part, with one trail, for each session in each incarnation of a key.
    parts: Parts,
    trails: Trails<PartId>,
    lives: Lives,
    /// What all sessions wrote or observed in each incarnation of a key.
    logs: Logs<PartId>,
    /// For each trail, the last operation that was checked against it.
    asked: IdVec<PartId, Option<Place>>,
    /// The successful operations of each session so far.
    lines: IdVec<SessionId, Vec<Place>>,
    /// Reads of values that cannot have been written yet, each with its write if that was invoked too late.
    baseless: Vec<(Place, Option<Place>)>,
    /// Operations that lack something of their past.
    lacking: Vec<Lack>,
    rates: Vec<Rate>,
}

impl<'b, 'h> Audit<'b, 'h> {
    fn new(book: &'b Book<'h>, shown: &'b ObservedWrites<'h>, causes: &'b Causes, vectors: Vectors) -> Self {
        let parts = Parts::new(book, |place| match book.order(place) {
            Order::Clock => shown_dot(book, causes, place).map(|dot| book.life_of(dot)),
            _ => book.life(place).filter(|_| book.needs(place) > 0),
        });
        Self {
            book,
            shown,
            causes,
            vectors,
            trails: Trails::new(parts.owners.len(), parts.iter().map(|(_, part)| part)),
            lives: Lives::new(book),
            logs: Logs::new(book.lives(), parts.lives()),
            asked: vec![None; parts.owners.len()].into(),
            parts,
            lines: vec![Vec::new(); book.sessions.len()].into(),
            baseless: Vec::new(),
            lacking: Vec::new(),
            rates: Vec::new(),
        }
    }

    fn sweep(&mut self, events: usize) {
        for (place, ends) in super::moments(self.book, events) {
            let entry = self.book.entry_at(place);
            if entry.act == Act::Other {
                continue;
            }
            if !ends {
                self.vectors.keep(entry.session, place);
            } else if entry.is_ok() {
                self.learn(place);
                self.judge(place);
                self.absorb(place);
            }
        }
    }

    /// Adds the write that a read observed, and that write's past, to the past of the reader's session.
    fn learn(&mut self, place: Place) {
        let entry = self.book.entry_at(place);
        if entry.act != Act::Read {
            return;
        }
        let Some(cause) = self.causes[place] else {
            let value = self.book.operation(place).result();
            let is_one = value.is_some_and(|value| !value.is_null() && !value.is_array());
            if is_one && !self.shown.is_written(self.book, place) {
                self.baseless.push((place, None));
            }
            return;
        };
        let write = self.book.entry_at(cause);
        if write.call > entry.end {
            self.baseless.push((place, Some(cause)));
        } else if write.session != entry.session {
            let answered = write.is_ok().then(|| write.before + 1);
            self.vectors.learn(entry.session, cause, write.session, answered);
        }
    }

    fn judge(&mut self, place: Place) {
        let entry = self.book.entry_at(place);
        if self.book.order(place) == Order::Nothing {
            return;
        }
        let missed = |trail: PartId| {
            let until = self.vectors.of(entry.session, self.parts.owners[trail].0);
            (until > 0).then(|| self.trails.missing(self.book, trail, until, place)).flatten()
        };
        let lack = self.lives.of(self.book, place).find_map(|life| {
            let recent = self.logs.recent(self.book, life, place);
            let any =
                recent.filter(|&trail| self.asked[trail].replace(place) != Some(place)).find_map(missed)?;
            // Prefer a missed operation of the same session, because that is reported as a session guarantee.
            let own = self.parts.find(entry.session, life).and_then(missed);
            Some(Lack { response: place, missed: own.unwrap_or(any).place })
        });
        let kind = usize::from(entry.kind);
        if self.rates.len() <= kind {
            self.rates.resize(kind + 1, Rate::default());
        }
        self.rates[kind].count(lack.is_some());
        self.lacking.extend(lack);
    }

    /// Adds what this operation wrote or observed to its session.
    fn absorb(&mut self, place: Place) {
        let entry = self.book.entry_at(place);
        self.lines[entry.session].push(place);
        self.vectors.advance(entry.session);
        let Some(trail) = self.parts.of[place] else { return };
        let (_, life) = self.parts.owners[trail];
        let compares = self.book.order(place) == Order::Clock;
        let dot = shown_dot(self.book, self.causes, place).filter(|_| compares);
        let needs = self.book.needs(place);
        self.trails.push(trail, entry.before, place, dot.as_slice(), needs);
        self.logs.push(life, trail, dot.as_slice(), needs);
        self.lives.seen(self.book, place, life);
    }
}

/// Whether an operation lacks what an earlier one to the same key wrote or showed.
fn lacks(book: &Book<'_>, causes: &Causes, later: Place, earlier: Place) -> bool {
    if book.order(later) != Order::Clock {
        return book.lacks(later, earlier);
    }
    shown_dot(book, causes, earlier).is_some_and(|dot| book.lacks_dot(later, dot))
}

/// The dot of the version that an operation made or showed, where it is known which.
fn shown_dot(book: &Book<'_>, causes: &Causes, place: Place) -> Option<Dot> {
    if book.entry_at(place).act != Act::Read {
        return book.own_dot(place);
    }
    match book.dots(place) {
        Some(&[dot]) => Some(dot),
        _ => book.own_dot(causes[place]?),
    }
}
