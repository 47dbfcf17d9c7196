//! Causal consistency: who sees an effect sees its causes, through whatever clients and items.
//!
//! The past of an operation is what led to it: what its client did before (session order), the write whose
//! value it read (writes-into), and the past of all these. A history is refuted by
//!
//! 1. a read of a value that nobody wrote, or whose write had failed, or was only invoked after the read;
//! 2. an operation that lacks a write of its past to the same key, or what a read of its past showed of the key
//!    (`order` says what lacks means). That is a circle of session order and writes-into with one step back:
//!    from the operation to the write that it should have come after;
//! 3. a circle of session order, writes-into and version order: no order of all writes is that of every
//!    session and that of every key.
//!
//! This is causal convergence (Perrin et al. 2016; Bouajjani et al. 2017) for unique values and a known version
//! order, which makes it decidable in polynomial time; with the saturation of vector clocks (as in Plume, Liu
//! et al. 2024, and AWDIT, Møldrup & Pavlogiannis 2025) nearly in linear time. Version order is no cause: who
//! sees the later of two blind writes need not see what led to the earlier.
//!
//! **Soundness.** The past only grows by what is certain. A write of unknown outcome is in nobody's past unless
//! its value was read, which proves that it took effect; and it is no part of the past of what its client did
//! later, since it may have taken effect after that. A value with several writers leads to no cause, unless
//! the answer carries the dot of one. That something is lacking is said by `order` only for certain. Version
//! order makes a circle only where versions cannot have begun anew: for clocks, whose actors then have new
//! names, and for timestamps and numbers of keys that were never deleted. In a store that answers truly each
//! step of (3) goes forward: by the clock that covers a write, that write was there before.
//!
//! **How.** Causes of an answered operation lie before its answer in the history: (1) refutes the rest. So one
//! sweep over the events computes each session's vector clock: of each other session, how many of its
//! operations are in the past. A write keeps its client's vector if another session reads its value. Each
//! operation is held against the trails (`trails`) of those sessions that told something of its key since what
//! it includes, up to its vector; of most there are none. O(n s) time in the worst case for n operations and s
//! sessions, in practice O(n) but for the joining of vectors; memory O(n + s (s + r)) for r writes that others
//! read. Where the vectors need more than the budget's bytes the answer is *unknown*. Circles by version order
//! are found by peeling what cannot be on one, in O(n).

mod cycle;
mod path;
mod report;
mod vectors;

use super::sensitivity::{FaultKind, Scope, measure};
use super::session_view::incarnations::Lives;
use super::session_view::logs::{Logs, Trails};
use super::session_view::observed_writes::Shown;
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
    /// The check for a store of which this is known.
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
        let shown = Shown::new(book);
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

/// Of each answered read the write that it shows, if it is known.
type Causes = IdVec<Place, Option<Place>>;

fn causes<'h>(book: &Book<'h>, shown: &Shown<'h>) -> Causes {
    let answers = book.entries.pairs().map(|(place, entry)| (entry.act == Act::Read && entry.is_ok(), place));
    answers.map(|(is_read, place)| if is_read { shown.write_of(book, place) } else { None }).collect()
}

struct Audit<'b, 'h> {
    book: &'b Book<'h>,
    shown: &'b Shown<'h>,
    causes: &'b Causes,
    vectors: Vectors,
    /// What each session tells of each life: a trail for each part.
    parts: Parts,
    trails: Trails<PartId>,
    lives: Lives,
    /// What any session wrote or was shown of each life of a key.
    logs: Logs<PartId>,
    /// Of each trail, the last operation that was held against it.
    asked: IdVec<PartId, Option<Place>>,
    /// Of each session, its answered operations so far.
    lines: IdVec<SessionId, Vec<Place>>,
    /// Reads of values that nobody can have written by then, with the write that came too late.
    baseless: Vec<(Place, Option<Place>)>,
    /// Operations that lack something of their past.
    lacking: Vec<Lack>,
    rates: Vec<Rate>,
}

impl<'b, 'h> Audit<'b, 'h> {
    fn new(book: &'b Book<'h>, shown: &'b Shown<'h>, causes: &'b Causes, vectors: Vectors) -> Self {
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

    /// A read's cause and its past become part of its session's.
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
            // What the session itself did comes first, since that has the name of a session guarantee.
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

    /// From here on, what this operation wrote or showed is part of its session.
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
