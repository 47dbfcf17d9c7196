//! Checks one object of any model completely: after each finding, it checks again without what that finding explains.
//!
//! Once an object is found invalid, provenance and the scans of [`mod@crate::provenance::causes`] identify what causes they can.
//! Each listed cause gets a certificate, and what it explains is excluded.
//!
//! The rest works as for registers ([`crate::linearizability::register_check`]), except that a model does not separate an
//! operation's observation from its effect. So one member of the certificate is weakened permanently, which suffices because
//! a certificate needs every member. The vocabulary may name that member ([`Fault`]). Otherwise it is a read-only one, else
//! one whose result can be dropped, else a write; among equals, the one that ended last, since what preceded it can be
//! explained.
//!
//! A result with several parts, such as a list, is denied for one part and trusted for the rest ([`Vocabulary::parts`]).
//! Only the budget ends the check early, and then the rest is undecided.

use std::collections::BTreeSet;

use super::super::general::{Answer, Limits};
use super::super::merge::ObjectReport;
use super::exclude::{Remainder, indeterminate};
use super::explain::is_same_lock_fault;
use super::listing::{Listing, Tally};
use super::{Fault, Modelled, Object, Vocabulary, Weak, certificate, rollbacks};
use crate::anomaly::PHANTOM_VALUE;
use crate::collections::index_sort::IndexSort;
use crate::finding::wording::named;
use crate::finding::{Facts, Op};
use crate::history::Moment;
use crate::linearizability::counterexample::minimise::{Core, Minimiser};
use crate::linearizability::precheck::Unexplained;
use crate::linearizability::register_check::{CheckProgress, undecided};
use crate::provenance::causes::{self, Cause, Exclusion};
use crate::provenance::{self, ObjectKind};
use crate::specification::register::Symbol;
use crate::verdict::{Dropped, Facet};

/// The budget for each cause's certificate after the first: steps per operation, and a minimum.
const PROOF_EACH: u64 = 200;
const PROOF_LEAST: u64 = 100_000;

/// The budget for all findings after an object's first, if steps are slow: steps per operation, and a minimum.
const SLOW_EACH: u64 = 20;
const SLOW_LEAST: u64 = 10_000;

/// After this many failed proofs of causes, no more are attempted.
const FAILED_ATTEMPTS: usize = 100;

struct ObjectCheck<'a, V> {
    check: &'a Modelled<V>,
    progress: CheckProgress,
    listing: Listing,
    attempts_left: usize,
    /// The operation indexes of the last proof that the search found.
    last_proof: Vec<usize>,
}

impl<V: Vocabulary> Modelled<V> {
    pub(super) fn judge(&self, object: &Object<'_, V::Op>, limits: Limits) -> (ObjectReport, Tally) {
        let mut progress = CheckProgress::new(limits, object.entries.len());
        if self.vocabulary.has_slow_steps() {
            progress.limit_later(SLOW_LEAST.max(SLOW_EACH * object.entries.len() as u64));
        }
        let mut check = ObjectCheck {
            check: self,
            progress,
            listing: Listing::default(),
            attempts_left: FAILED_ATTEMPTS,
            last_proof: Vec::new(),
        };
        let mut rest = check.solve(object);
        if matches!(rest, Answer::Not { .. }) {
            rest = check.explain(object, rest, limits);
        }
        let ObjectCheck { progress, listing: Listing { findings, tally, .. }, .. } = check;
        let CheckProgress { same_until, steps, certificate_steps, .. } = progress;
        (ObjectReport { rest, findings, same_until, apart: None, steps, certificate_steps }, tally)
    }

    /// Whether these members are refuted with everything else weakened, and what that cost.
    fn prove(&self, object: &Object<'_, V::Op>, members: &[usize], limits: Limits) -> (Answer, u64) {
        let (answer, steps) = self.solve(object, Some(members), limits);
        // Building the problem visits every entry, however short the search.
        (answer, steps + object.entries.len() as u64)
    }

    /// The part of the denied member's result that is wrong: one that the certificate needs. None if it has no parts, or the
    /// budget runs out.
    fn wrong_part(
        &self,
        object: &Object<'_, V::Op>,
        certificate: &Core,
        denied: usize,
        progress: &mut CheckProgress,
    ) -> Option<Symbol> {
        let calls: Vec<&V::Op> = object.entries.iter().map(|entry| &entry.said.op).collect();
        let parts = self.vocabulary.parts(calls[denied], &calls);
        if parts.is_empty() {
            return None;
        }
        let mut trial = object.clone();
        let prove = |told: &[usize], limits: Limits| {
            let mut is_told = vec![false; parts.len()];
            told.iter().for_each(|&at| is_told[at] = true);
            let untold = (0..parts.len()).filter(|&at| !is_told[at]).map(|at| parts[at]);
            let untold: Vec<Symbol> = untold.collect();
            trial.entries[denied].said.op = self.vocabulary.without(calls[denied], &untold);
            self.prove(&trial, &certificate.members, limits)
        };
        let mut search = Minimiser::new(progress.to_prove(), prove);
        let core = search.core(&(0..parts.len()).collect::<Vec<_>>());
        progress.proved(search.steps());
        core.members.last().filter(|_| core.irreducible).map(|&at| parts[at])
    }
}

impl<V: Vocabulary> ObjectCheck<'_, V> {
    fn solve(&mut self, object: &Object<'_, V::Op>) -> Answer {
        let (answer, steps) = self.check.solve(object, None, self.progress.to_order());
        self.progress.ordered(steps);
        answer
    }

    /// Finds all anomalies of an invalid object, and returns the result for what remains.
    fn explain(&mut self, object: &Object<'_, V::Op>, mut answer: Answer, limits: Limits) -> Answer {
        use ObjectKind::{Bank, Counter, Elements, Lock, Queue, Register, Registers, Text};
        let origins = V::OBJECT_KIND.map_or_else(Vec::new, |kind| provenance::causes(kind, &object.ops));
        let mut causes: Vec<Cause<'_>> =
            origins.iter().filter_map(|cause| object.strong_part(cause)).collect();
        // Once a failure is excluded, its operation could explain an earlier phantom.
        causes.index_sort_by_key(|cause| (cause.name != PHANTOM_VALUE, cause.name));
        match V::OBJECT_KIND {
            Some(Elements) => rollbacks::exclude_elements(&object.ops, &mut causes),
            Some(Text) => rollbacks::exclude_strings(&object.ops, &mut causes, |operations| {
                let trial = self.check.object(None, operations);
                trial.is_ok_and(|trial| matches!(self.solve(&trial), Answer::Linearizable))
            }),
            Some(Register | Queue | Registers | Lock | Counter | Bank) | None => {}
        }
        causes.extend(V::OBJECT_KIND.into_iter().flat_map(|kind| causes::scan(kind, &object.ops)));
        let completions = indeterminate(&object.ops, &causes);
        let mut rest = Remainder::new(object.clone(), &completions);
        let unproved: Vec<&Cause<'_>> =
            causes.iter().filter(|cause| !self.take(cause, object, &mut rest, limits)).collect();
        let left = rest.object(self.check);
        if unproved.len() < causes.len() {
            answer = self.solve(left);
        }
        while let Answer::Not { at } = answer {
            let has_budget = self.listing.findings.is_empty() || self.progress.to_order().steps > 0;
            answer =
                if has_budget && self.find(left, at, &origins) { self.solve(left) } else { undecided(at) };
        }
        if let Some(cause) = unproved.iter().find(|cause| !self.listing.tally.has(cause.name)) {
            self.listing.tally.unchecked.push(format!(
                "{}: the response to event {} looks like a {}, but has no proof apart from the other findings",
                named(object.key),
                object.ops[cause.responses[0]].index,
                cause.name
            ));
        }
        answer
    }

    /// Lists or counts a cause, and excludes what it explains. Returns false if it lacks the proof that this needs.
    fn take<'c>(
        &mut self,
        cause: &'c Cause<'c>,
        object: &Object<'_, V::Op>,
        rest: &mut Remainder<'c, V::Op>,
        limits: Limits,
    ) -> bool {
        let is_listed = !self.listing.is_full(cause.name) && self.attempts_left > 0;
        let proof = is_listed.then(|| self.certify(rest.object(self.check), cause, limits)).flatten();
        self.attempts_left -= usize::from(is_listed && proof.is_none());
        if proof.is_none() && !self.listing.ends_with(cause.name) {
            return false;
        }
        let dropped = rest.exclude(cause, object);
        self.progress.same_until(object.same_until(cause));
        match proof {
            Some((indexes, irreducible)) => {
                let mut finding = cause.finding(&object.ops, indexes);
                (finding.anomaly.irreducible, finding.anomaly.dropped) = (irreducible, dropped);
                self.listing.list(finding);
                self.progress.has_finding = true;
            }
            None if is_listed => {
                self.listing.count(cause.name, Vec::new());
                dropped.into_iter().for_each(|dropped| self.listing.absorb(dropped));
            }
            None => self.listing.count(cause.name, dropped),
        }
        if cause.hides_rest {
            self.listing.tally.unchecked.push(format!(
                "{}: the responses after the {} at event {} cannot be checked, because no operation explains its value",
                named(object.key),
                cause.name,
                object.ops[cause.responses[0]].index
            ));
        }
        true
    }

    /// The indexes of a certificate for a cause, and whether it is irreducible.
    fn certify(
        &mut self,
        object: &Object<'_, V::Op>,
        cause: &Cause<'_>,
        mut limits: Limits,
    ) -> Option<(Vec<u64>, bool)> {
        let mut suspects = vec![object.entry_of(cause.responses[0])?];
        let mut known = BTreeSet::from([suspects[0]]);
        suspects.extend(
            cause.proof.iter().filter_map(|&place| object.entry_of(place)).filter(|&at| known.insert(at)),
        );
        if !self.listing.findings.is_empty() {
            limits.steps = limits.steps.min(PROOF_LEAST.max(PROOF_EACH * object.entries.len() as u64));
        }
        let prove = |members: &[usize], limits: Limits| self.check.prove(object, members, limits);
        let mut search = Minimiser::new(limits, prove);
        let certificate = certificate::among(&suspects, object.entries.len(), &mut search);
        self.progress.certificate_steps += search.steps();
        certificate.map(|certificate| (object.indexes(&certificate), certificate.irreducible))
    }

    /// Proves the violation that was detected `at` this moment, and weakens the denied member. Returns false if the budget
    /// does not suffice.
    fn find(&mut self, object: &mut Object<'_, V::Op>, at: Moment, origins: &[Cause<'_>]) -> bool {
        let (check, vocabulary) = (self.check, &self.check.vocabulary);
        let unexplained = vocabulary.unexplained(&object.jobs());
        let fault = unexplained.as_ref().and_then(|found| found.fault);
        if let Some(Fault { kind, denied, .. }) = fault
            && self.listing.is_full(kind)
            && self.is_whole(object, denied)
        {
            self.count_all(object, kind, denied);
            return true;
        }
        let suspects = unexplained.as_ref().map(Unexplained::suspects).unwrap_or_default();
        let spans: Vec<(Moment, Moment)> =
            object.entries.iter().map(|entry| (entry.call, entry.ret)).collect();
        let prove = |members: &[usize], limits: Limits| check.prove(object, members, limits);
        let (certificate, steps) = certificate::find(&spans, at, &suspects, self.progress.to_prove(), prove);
        self.progress.proved(steps);
        if !certificate.irreducible && !self.listing.findings.is_empty() {
            return false;
        }
        let fault = fault.filter(|fault| certificate.members.contains(&fault.denied));
        let denied = fault.map_or_else(|| object.denied(&certificate), |fault| fault.denied);
        let part = check.wrong_part(object, &certificate, denied, &mut self.progress);
        let about = part.and_then(|part| object.parts.get(part as usize)).map(|&name| name.clone());
        let response =
            unexplained.filter(|found| found.fault.is_none() && certificate.members.contains(&found.job));
        let response = response.map(|found| object.entries[found.job].op);
        let origin = |place| Some((place, origins.iter().find(|cause| cause.responses.contains(&place))?));
        let mut finding = match response.and_then(origin) {
            Some((place, cause)) if cause.responses[0] == place => {
                cause.finding(&object.ops, object.indexes(&certificate))
            }
            // Provenance has counted it under the first response with the same cause.
            Some((_, cause)) if self.listing.ends_with(cause.name) => {
                let dropped = self.deny(object, denied, part);
                self.listing.absorb(dropped);
                return true;
            }
            Some((_, cause)) => cause.finding(&object.ops, object.indexes(&certificate)),
            None => object.finding(V::OBJECT_KIND, &certificate, fault, about.into_iter().collect()),
        };
        let proof: Vec<usize> = certificate.members.iter().map(|&at| object.entries[at].op).collect();
        let dropped = self.deny(object, denied, part);
        if self.listing.extends(finding.name(), &dropped) {
            return true;
        }
        let is_of_lock =
            V::OBJECT_KIND == Some(ObjectKind::Lock) && matches!(finding.facts, Facts::Object(_));
        if is_of_lock && is_same_lock_fault(&object.ops, &self.last_proof, &proof) {
            self.listing.recurs(dropped);
            return true;
        }
        self.last_proof = if is_of_lock { proof } else { Vec::new() };
        if self.listing.is_full(finding.name()) {
            self.listing.count(finding.name(), vec![dropped]);
        } else {
            (finding.anomaly.irreducible, finding.anomaly.dropped) = (certificate.irreducible, vec![dropped]);
            self.listing.list(finding);
        }
        true
    }

    /// Whether an entry is required, and can only be denied as a whole.
    fn is_whole(&self, object: &Object<'_, V::Op>, at: usize) -> bool {
        object.entries[at].must && self.check.vocabulary.parts(&object.entries[at].said.op, &[]).is_empty()
    }

    /// Counts and weakens the entries at fault in violations of a kind of which enough are listed. `first` is one of them.
    fn count_all(&mut self, object: &mut Object<'_, V::Op>, kind: &str, first: usize) {
        let mut denied = BTreeSet::from_iter(self.check.vocabulary.at_fault(&object.jobs(), kind));
        denied.retain(|&at| self.is_whole(object, at));
        if !denied.contains(&first) {
            denied = BTreeSet::from([first]);
        }
        for &at in &denied {
            let dropped = self.record_denial(object, at);
            self.listing.count(kind, vec![dropped]);
        }
        object.set_aside(|at, _| denied.contains(&at));
    }

    /// Weakens an entry, or drops its result for one part.
    fn deny(&mut self, object: &mut Object<'_, V::Op>, denied: usize, part: Option<Symbol>) -> Dropped {
        let Some(part) = part else {
            let dropped = self.record_denial(object, denied);
            object.set_aside(|at, _| at == denied);
            return dropped;
        };
        let (said, operation) = (&object.entries[denied].said, *object.operation(denied));
        let mut dropped = Dropped::whole(Some(operation.index), said.facet());
        self.progress.denies(dropped.facet);
        object.entries[denied].said.op = self.check.vocabulary.without(&said.op, &[part]);
        dropped.about.extend(object.parts.get(part as usize).map(|&name| name.clone()));
        self.progress.same_until(operation.ret);
        dropped
    }

    /// Records that a whole entry is about to be weakened.
    fn record_denial(&mut self, object: &Object<'_, V::Op>, denied: usize) -> Dropped {
        let (said, operation) = (&object.entries[denied].said, object.operation(denied));
        self.progress.denies(said.facet());
        // An operation weakened to any moment may take effect before its invocation.
        self.progress.same_until(operation.ret.filter(|_| !matches!(said.weak, Weak::Anytime(_))));
        Dropped::whole(Some(operation.index), said.facet())
    }
}

impl<O: Clone + Eq> Object<'_, O> {
    /// The member of a certificate to deny.
    fn denied(&self, certificate: &Core) -> usize {
        let rank = |&at: &usize| {
            let entry = &self.entries[at];
            (matches!(entry.said.weak, Weak::Nothing), entry.said.facet() == Facet::Reads, entry.ret)
        };
        let musts = certificate.members.iter().copied().filter(|&at| self.entries[at].must);
        musts.max_by_key(rank).expect("where nothing must have happened, nothing is refuted")
    }

    /// A cause that provenance found, if it says what to exclude, without the responses that this check ignores.
    fn strong_part<'h>(&self, cause: &Cause<'h>) -> Option<Cause<'h>> {
        let mut cause = (!cause.exclusions.is_empty()).then(|| cause.clone())?;
        cause
            .responses
            .retain(|&place| self.examines(place) && !matches!(self.ops[place].f(), "add" | "remove"));
        cause.exclusions.retain(|exclusion| match *exclusion {
            Exclusion::Whole(place) | Exclusion::Part(place, _) => self.examines(place),
            _ => true,
        });
        let first = Op::from(&self.ops[*cause.responses.first()?]);
        if let Facts::Provenance(facts) = &mut cause.facts {
            facts.replace_read(first);
        }
        Some(cause)
    }

    /// The position before which excluding a cause changes nothing.
    fn same_until(&self, cause: &Cause<'_>) -> Option<usize> {
        let until = |exclusion: &Exclusion<'_>| match *exclusion {
            Exclusion::Part(place, _) | Exclusion::Repetitions(place, _) => self.ops[place].ret,
            Exclusion::Once(place) | Exclusion::Failure(place) => {
                self.ops[place].ret.or(Some(self.ops[place].call))
            }
            Exclusion::Whole(place) => {
                let is_free = self
                    .entry_of(place)
                    .is_some_and(|at| matches!(self.entries[at].said.weak, Weak::Anytime(_)));
                self.ops[place].ret.filter(|_| !is_free)
            }
        };
        cause.exclusions.iter().map(until).min().flatten()
    }
}
