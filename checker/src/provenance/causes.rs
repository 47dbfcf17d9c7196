//! Traces the wrong responses of an object to their causes, without a search.
//!
//! An *object* is what one key holds, such as a counter or a set. The *search* is that for a linearization. A cause's *culprit*
//! is the operation at fault, or else the first wrong response. A value has no *origin* if no write explains it.
//!
//! A search proves that some response is wrong. Whether a write was lost or only read late follows from all later
//! operations on the key, so each model has a scan that looks at them once. It groups the wrong responses by cause, and says
//! what to exclude so that the rest can be checked. The checks of linearizability and of provenance share these scans, so
//! one defect has one name in both.
//!
//! Operations are cited by their positions in the slice that was scanned.

pub(crate) mod counter;
mod missed_writes;
pub(crate) mod overwrites;
mod queue;
mod set;
pub(crate) mod strings;
pub(crate) mod sums;

use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::semantics::ObjectKind;
use crate::finding::absence::Absence;
use crate::finding::{Facts, Finding, Op, Origin};
use crate::history::key_groups::hash_of;
use crate::history::{Event, Moment, Operation, Outcome};
use crate::verdict::Dropped;

/// One defect of an object, such as a lost write: its anomaly name, the wrong responses that it explains, and what later checks
/// must ignore because of it.
#[derive(Debug, Clone)]
pub(crate) struct Cause<'h> {
    pub(crate) name: &'static str,
    pub(crate) also_fits: Vec<&'static str>,
    pub(crate) facts: Facts,
    /// What the responses show about the write that they miss, if lag may explain them.
    pub(crate) absence: Option<Absence>,
    /// The operation at fault, or the first wrong response if no write is at fault.
    pub(crate) culprit: usize,
    /// The wrong responses. The facts are about the first.
    pub(crate) responses: Vec<usize>,
    /// The operations that, together with the first response, prove that response wrong.
    pub(crate) proof: Vec<usize>,
    pub(crate) exclusions: Vec<Exclusion<'h>>,
    /// Whether the excluded responses might have shown another defect.
    pub(crate) hides_rest: bool,
}

/// What later checks must ignore once a cause is known.
#[derive(Debug, Clone)]
pub(crate) enum Exclusion<'h> {
    /// The operation's response. Its effect becomes optional.
    Whole(usize),
    /// What the response says about one element or register.
    Part(usize, &'h Value),
    /// The operation's failure. It becomes indeterminate.
    Failure(usize),
    /// The duplicate elements in a response, once each of them is excluded. The operation's completion is replaced by
    /// this event, which has no duplicates.
    Repetitions(usize, Box<Event>),
    /// The assumption that the operation was applied only once.
    Once(usize),
}

impl Cause<'_> {
    /// A cause with one `response`, which is wrong by itself, and no exclusions yet. `culprit` and `response` are positions of
    /// operations.
    pub(crate) fn new(name: &'static str, facts: impl Into<Facts>, culprit: usize, response: usize) -> Self {
        Self {
            name,
            also_fits: Vec::new(),
            facts: facts.into(),
            absence: None,
            culprit,
            responses: vec![response],
            proof: Vec::new(),
            exclusions: Vec::new(),
            hides_rest: false,
        }
    }

    /// The finding for this cause, whose count is the number of wrong responses. `operations` is the slice that was scanned.
    /// `proof` lists the operations of the counterexample by the event indices of their invocations, not by position.
    pub(crate) fn finding(&self, operations: &[Operation<'_>], proof: Vec<u64>) -> Finding {
        let (first, culprit) = (&operations[self.responses[0]], operations[self.culprit].index);
        let mut finding = Finding::new(self.name, first.key(), proof, self.facts.clone());
        finding.also_fits = self.also_fits.iter().map(|&name| name.to_owned()).collect();
        finding.absence = self.absence;
        finding.count = self.responses.len() as u64;
        let mut cited = Vec::new();
        finding.each_cited(&mut |op| cited.extend(op.index()));
        finding.with_context(cited).caused_by(culprit)
    }

    /// When it arose, for a cause that gets no finding. `dropped` is what it excluded.
    pub(crate) fn origin(&self, operations: &[Operation<'_>], dropped: &[Dropped]) -> Origin {
        let first = &operations[self.responses[0]];
        Origin::new(hash_of(first.key()), operations[self.culprit].index, first.index, dropped)
    }
}

/// Causes in the order of their first appearance. Causes with the same name and culprit are merged.
#[derive(Debug, Default)]
pub(crate) struct Causes<'h> {
    all: Vec<Cause<'h>>,
    indexes: FxHashMap<(&'static str, usize), usize>,
}

impl<'h> Causes<'h> {
    pub(crate) fn add(&mut self, cause: Cause<'h>) {
        match self.indexes.entry((cause.name, cause.culprit)) {
            Entry::Occupied(entry) => {
                let known = &mut self.all[*entry.get()];
                known.responses.extend(cause.responses);
                known.exclusions.extend(cause.exclusions);
                known.absence = Absence::merged(known.absence, cause.absence);
                known.hides_rest |= cause.hides_rest;
            }
            Entry::Vacant(entry) => {
                entry.insert(self.all.len());
                self.all.push(cause);
            }
        }
    }

    /// The causes, in order of first appearance. Each one's responses are deduplicated and sorted by position, except that its
    /// first response stays first.
    pub(crate) fn into_vec(mut self) -> Vec<Cause<'h>> {
        for cause in &mut self.all {
            let first = cause.responses[0];
            cause.responses.sort_unstable_by_key(|&position| (position != first, position));
            cause.responses.dedup();
        }
        self.all
    }
}

/// The causes of the wrong strongly consistent responses of one object, in the order in which they can be proved. Empty for a
/// single register, a lock or a bank, which have no scan. Except for counters, values without an origin are left to the check
/// of provenance.
pub(crate) fn scan<'h>(kind: ObjectKind, operations: &[Operation<'h>]) -> Vec<Cause<'h>> {
    match kind {
        ObjectKind::Counter => counter::lag::with_absences(operations, counter::scan(operations)),
        ObjectKind::Elements => set::scan(operations),
        ObjectKind::Queue => queue::scan(operations),
        ObjectKind::Text => overwrites::of_string(operations),
        ObjectKind::Registers => overwrites::of_registers(operations),
        ObjectKind::Register | ObjectKind::Lock | ObjectKind::Bank => Vec::new(),
    }
}

fn cite(operations: &[Operation<'_>], position: usize) -> Op {
    Op::from(&operations[position])
}

pub(crate) fn call(operation: &Operation<'_>) -> Moment {
    Moment::of(operation.call)
}

/// The last moment at which an operation may take effect: its response, or `Moment::END` if it is indeterminate.
pub(crate) fn end(operation: &Operation<'_>) -> Moment {
    Moment::or_end(operation.ret.filter(|_| operation.outcome() != Outcome::Info))
}

/// The result of a successful, strongly consistent call of `f`.
fn strong_result<'h>(operation: &Operation<'h>, f: &str) -> Option<&'h Value> {
    operation
        .result()
        .filter(|_| operation.f() == f && operation.outcome() == Outcome::Ok && !operation.is_eventual())
}

/// The position of the first operation invoked at or after `moment`. `operations` must be in order of invocation.
pub(crate) fn invoked_at(operations: &[Operation<'_>], moment: Moment) -> usize {
    operations.partition_point(|operation| call(operation) < moment)
}
