//! Collects the observed values that no write explains, for the check `provenance`, and groups them by cause.
//!
//! A *phantom* is a value that no operation tried to write. The *culprit* is the operation that a finding blames.

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::semantics::{Facet, ObjectKind};
use super::versions::WrongVersion;
use crate::anomaly::{ABORTED_READ, CONDITION_ACCEPTED, FUTURE_READ, PHANTOM_VALUE, WRONG_VERSION};
use crate::collections::ids::Id;
use crate::finding::facts::provenance::{Observation, ProvenanceFacts, Role, Versioned};
use crate::finding::{Finding, Op};
use crate::history::{Event, Key, OpId, Operation, Outcome};
use crate::provenance::causes::{Cause, Causes, Exclusion};
use crate::verdict;
use crate::verdict::collector::Findings;
use crate::verdict::stats::Stat;

/// A value that a response observed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Shown<'h> {
    /// The position of the operation.
    pub(super) position: OpId,
    pub(super) facet: Facet,
    /// The part of the object, where it has parts.
    pub(super) part: Option<&'h Value>,
    pub(super) value: &'h Value,
}

/// Accumulates the check's report.
pub(super) struct Report<'o, 'h> {
    pub(super) operations: &'o [Operation<'h>],
    kind: ObjectKind,
    causes: Causes<'h>,
    /// The first operation that returned each phantom value.
    phantoms: FxHashMap<(Option<&'h Key>, Option<&'h Value>, &'h Value), usize>,
    findings: Findings,
    judged: u64,
}

impl<'o, 'h> Report<'o, 'h> {
    pub(super) fn new(kind: ObjectKind, operations: &'o [Operation<'h>]) -> Self {
        let (causes, phantoms) = Default::default();
        Self { operations, kind, causes, phantoms, findings: Findings::new(), judged: 0 }
    }

    /// Counts one checked value or list.
    pub(super) fn count(&mut self) {
        self.judged += 1;
    }

    pub(super) fn add(&mut self, cause: Cause<'h>) {
        self.causes.add(cause);
    }

    pub(super) fn into_causes(self) -> Vec<Cause<'h>> {
        self.causes.into_vec()
    }

    pub(super) fn finish(mut self) -> verdict::Report {
        for cause in self.causes.into_vec() {
            let proof = vec![self.operations[cause.responses[0]].index];
            self.findings.add_with(cause.name, || cause.finding(self.operations, proof));
        }
        self.findings.stat(Stat::VALUES.name(), self.judged);
        self.findings.report()
    }

    fn cite(&self, position: usize) -> Op {
        Op::from(&self.operations[position])
    }

    /// Marks the check as undecided, because `operation`, a read that should return a list, returned `found`.
    pub(super) fn no_list(&mut self, operation: &Operation<'_>, found: &Value) {
        let index = operation.index;
        let f = operation.f();
        self.findings
            .undecided(format!("event {index}: a `{f}` here must return a list of elements, not {found}"));
    }

    /// Reports an observed value that no write explains: as an aborted read if `failed` is a failed write of it, else as a
    /// future read if `later` is a write of it invoked after the response, else as a phantom. A value that only a successful
    /// condition required is reported as `CONDITION_ACCEPTED`, unless a failed write may have made the condition true.
    pub(super) fn unwritten(&mut self, shown: Shown<'h>, failed: Option<OpId>, later: Option<OpId>) {
        let (position, operation) = (shown.position.index(), &self.operations[shown.position.index()]);
        let role = match (shown.facet, self.kind) {
            (Facet::Read, ObjectKind::Elements | ObjectKind::Queue) => Role::Element,
            (Facet::Read, _) => Role::Value,
            (Facet::Image, _) => Role::OldImage,
            (Facet::Condition, ObjectKind::Lock) => Role::Token,
            (Facet::Condition, _) => Role::Condition,
        };
        let observation = Observation {
            read: self.cite(position),
            role,
            register: shown.part.cloned(),
            observed: shown.value.clone(),
        };
        let write = failed.or(later).map(Id::index);
        let (name, facts) = match write.map(|write| self.cite(write)) {
            Some(write) if failed.is_some() => {
                (ABORTED_READ, ProvenanceFacts::FailedWrite { observation, write })
            }
            Some(write) => (FUTURE_READ, ProvenanceFacts::LaterWrite { observation, write }),
            None => (PHANTOM_VALUE, ProvenanceFacts::NoWrite { observation }),
        };
        // No response returned the value, which a condition only required. So the condition was false, unless a failed
        // write made it true.
        let was_false = role == Role::Condition && (failed.is_none() || operation.observed().is_some());
        let name = if was_false { CONDITION_ACCEPTED } else { name };
        let first = || *self.phantoms.entry((operation.key(), shown.part, shown.value)).or_insert(position);
        let mut cause = Cause::new(name, facts, write.unwrap_or_else(first), position);
        cause.proof.extend(write.filter(|_| failed.is_none()));
        // Registers have a check of their own, which needs no exclusions from here.
        if self.kind != ObjectKind::Register && shown.facet == Facet::Read {
            cause.exclusions.push(match failed {
                Some(failed) => Exclusion::Failure(failed.index()),
                None if operation.f() == "dequeue" => Exclusion::Whole(position),
                None => Exclusion::Part(position, shown.part.unwrap_or(shown.value)),
            });
        }
        self.add(cause);
    }

    /// Reports that the read at `position` returned a string that no puts and appends can produce. `first` is the position
    /// of the earliest read of the same phantom, whose string is a prefix of this one.
    pub(super) fn unwritten_string(&mut self, position: usize, first: usize) {
        let facts = ProvenanceFacts::NoWritesOfString { read: self.cite(position) };
        let cause = Cause::new(PHANTOM_VALUE, facts, first, position);
        self.add(Cause {
            exclusions: vec![Exclusion::Whole(position)],
            hides_rest: position != first,
            ..cause
        });
    }

    /// Reports that the read at `position` returned a string that needs the writes at the positions `writes`: an aborted
    /// read if they failed, a future read if they were invoked after the response. The last one is the culprit. Does nothing if
    /// there are none.
    pub(super) fn string_of(&mut self, position: usize, writes: Vec<usize>) {
        let Some(&last) = writes.last() else { return };
        let has_failed = self.operations[last].outcome() == Outcome::Fail;
        let (write, observed) = (self.cite(last), self.operations[last].argument().clone());
        let observation =
            Observation { read: self.cite(position), role: Role::Substring, register: None, observed };
        self.add(if has_failed {
            let facts = ProvenanceFacts::FailedWrite { observation, write };
            let cause = Cause::new(ABORTED_READ, facts, last, position);
            Cause { exclusions: writes.into_iter().map(Exclusion::Failure).collect(), ..cause }
        } else {
            let facts = ProvenanceFacts::LaterWrite { observation, write };
            let cause = Cause::new(FUTURE_READ, facts, last, position);
            Cause { proof: writes, exclusions: vec![Exclusion::Whole(position)], ..cause }
        });
    }

    /// Reports that the read `claim` returned its value with a version that belongs to no write of that value or, if `against`
    /// is set, with a version that contradicts that earlier response.
    pub(super) fn wrong_version(&mut self, WrongVersion { claim, against }: WrongVersion<'h>) {
        let versioned = |position: OpId| {
            let read = &self.operations[position.index()];
            let extra = read.completion.map(Event::extra);
            let version = extra.and_then(|extra| match &extra.version {
                Some(version) => serde_json::to_value(version).ok(),
                None => serde_json::to_value(&extra.timestamp).ok(),
            });
            let value = read.result().cloned().unwrap_or_default();
            Versioned { read: read.into(), value, version: version.unwrap_or_default() }
        };
        let observed = versioned(claim.position);
        let facts = match against.map(versioned) {
            Some(earlier) => ProvenanceFacts::ConflictingVersions { earlier, observed },
            None => ProvenanceFacts::ForeignVersion { observed },
        };
        let read = |position: OpId| &self.operations[position.index()];
        let proof =
            against.into_iter().chain([claim.position]).map(|position| read(position).index).collect();
        let key = read(claim.position).key();
        self.findings.add_with(WRONG_VERSION, || Finding::new(WRONG_VERSION, key, proof, facts));
    }
}
