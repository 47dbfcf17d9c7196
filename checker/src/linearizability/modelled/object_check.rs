//! Checks one object of any model completely: after each finding, it checks again without what that finding explains.
//!
//! An *entry* is an operation that constrains the order. A *proof* is a set of entries that is not linearizable even with all
//! others *weakened* (optional, without responses). A *certificate* is a minimised proof. To *deny* an entry is to blame it.
//!
//! Once an object is found invalid, provenance and the scans of [`mod@crate::provenance::causes`] identify what causes they can.
//! Each listed cause gets a certificate, and what it explains is excluded. If reads that only [lag](super::lag) explain
//! the object, or what is left of it, its further findings are stale reads.
//!
//! The rest works as for registers ([`crate::linearizability::register_check`]), except that a model does not separate an
//! operation's observation from its effect. So one member of the certificate is weakened permanently, which suffices because
//! a certificate needs every member. The vocabulary may name that member ([`Fault`]). Otherwise it is a read-only one, else
//! one whose result can be dropped, else a write; among equals, the one that ended last, since what preceded it can be
//! explained.
//!
//! A result with several parts, such as a list, is denied for one part and trusted for the rest ([`Vocabulary::parts`]).
//! Only the budget or the bound on naming ends the check early, and then the rest is undecided.

use std::collections::{BTreeMap, BTreeSet};

use super::super::general::{Answer, Limits};
use super::super::merge::{ObjectReport, Unaffected, are_stale_reads, plain_finding, unproved};
use super::exclude::{Remainder, indeterminate};
use super::explain::is_same_lock_fault;
use super::lag::LagTrial;
use super::listing::{Listing, Tally};
use super::{Fault, Modelled, Object, Vocabulary, Weak, certificate, rollbacks};
use crate::anomaly::{NONLINEARIZABLE, PHANTOM_VALUE, STALE_READ};
use crate::collections::index_sort::IndexSort;
use crate::finding::wording::named;
use crate::finding::{Facts, Finding, Origin};
use crate::history::Moment;
use crate::history::key_groups::hash_of;
use crate::linearizability::budget::{ObjectBudget, StepCost};
use crate::linearizability::counterexample::minimise::{Core, Minimiser};
use crate::linearizability::precheck::Unexplained;
use crate::provenance::causes::counter::lag::absence_of_last_increment;
use crate::provenance::causes::{self, Cause, Exclusion};
use crate::provenance::{self, ObjectKind};
use crate::specification::register::Symbol;
use crate::verdict::Dropped;
use crate::verdict::interim::Interim;

/// After this many failed proofs of causes, no more are attempted.
const FAILED_ATTEMPTS: usize = 100;

/// The most operations in an unminimised proof that is reported as it is, without trying `find_ending`.
const SHORT_PROOF: usize = 32;

struct ObjectCheck<'a, V> {
    check: &'a Modelled<V>,
    interim: &'a Interim<'a>,
    budget: ObjectBudget,
    same_until: Unaffected,
    /// Whether what is left of the object has an order if reads lag for a while. None until that is tried.
    lag: Option<Answer>,
    has_more_than_lag: bool,
    listing: Listing,
    /// How many more proofs of causes may fail before no more are attempted.
    attempts_left: usize,
    /// The operations of the last proof of a lock violation, to recognise later violations that only follow from it.
    last_proof: Vec<usize>,
}

impl<V: Vocabulary> Modelled<V> {
    pub(super) fn judge(
        &self,
        object: &Object<'_, V::Op>,
        limits: Limits,
        interim: &Interim<'_>,
    ) -> (ObjectReport, Tally) {
        let cost = if self.vocabulary.has_slow_steps() { StepCost::Request } else { StepCost::Computation };
        let mut check = ObjectCheck {
            check: self,
            interim,
            budget: ObjectBudget::new(limits, object.entries.len(), cost),
            same_until: Unaffected::ALL,
            lag: None,
            has_more_than_lag: false,
            listing: Listing::default(),
            attempts_left: FAILED_ATTEMPTS,
            last_proof: Vec::new(),
        };

        let mut rest = check.solve(object);
        if let Answer::Not { at } = rest {
            interim.refuted(|| plain_finding(object, at));
            rest = check.explain(object, rest);
        }

        let report = ObjectReport {
            rest,
            findings: check.listing.findings,
            has_more_than_lag: check.has_more_than_lag,
            naming: check.budget.naming,
            same_until: check.same_until,
            apart: None,
            steps: check.budget.steps,
            certificate_steps: check.budget.certificate_steps,
        };
        (report, check.listing.tally)
    }
}

impl<V: Vocabulary> ObjectCheck<'_, V> {
    fn solve(&mut self, object: &Object<'_, V::Op>) -> Answer {
        let (answer, steps) = self.check.solve_jobs(object.jobs(), self.budget.for_search());
        self.budget.searched(steps);
        answer
    }

    fn list(&mut self, finding: Finding) {
        self.interim.found(&finding);
        self.budget.found(&finding, self.interim);
        self.listing.list(finding);
    }

    /// Returns those `origins` (causes from the provenance check) that blame responses which this check examines, phantoms
    /// first. Where a failed write was rolled back, its readers are excluded instead of its failure.
    fn unwritten<'h>(&mut self, object: &Object<'h, V::Op>, origins: &[Cause<'h>]) -> Vec<Cause<'h>> {
        let Some(kind) = V::OBJECT_KIND else { return Vec::new() };
        let mut causes: Vec<Cause<'h>> =
            origins.iter().filter_map(|cause| object.strong_part(cause)).collect();
        // Phantoms go first: once a failed write counts as indeterminate, it could explain one.
        causes.index_sort_by_key(|cause| (cause.name != PHANTOM_VALUE, cause.name));

        rollbacks::exclude(kind, &object.ops, &mut causes, |operations| {
            let trial = self.check.object(None, operations);
            trial.is_ok_and(|trial| self.solve(&trial) == Answer::Linearizable)
        });
        causes
    }

    /// Whether all `causes` are stale reads, and a search finds an order of `object` if just their responses lag.
    fn is_explained_by(&mut self, object: &Object<'_, V::Op>, causes: &[Cause<'_>]) -> bool {
        if causes.iter().any(|cause| cause.name != STALE_READ) {
            return false;
        }
        let reads = causes.iter().flat_map(|cause| &cause.responses).copied().collect();
        LagTrial::new(self.check, object).is_some_and(|trial| trial.is_explained_by(&reads, &mut self.budget))
    }

    fn try_lag(&mut self, object: &Object<'_, V::Op>, answer: Answer) {
        self.lag =
            LagTrial::new(self.check, object).map(|trial| trial.with_passing_lag(answer, &mut self.budget));
    }

    fn lags(&self) -> bool {
        self.lag == Some(Answer::Linearizable)
    }

    /// Proves and excludes one violation of `left` after another, given its search result `answer` and the provenance causes.
    /// Returns the result for the rest: `Unknown` if the budget runs out, but `Linearizable` if only stale reads can remain.
    fn search_rest(
        &mut self,
        left: &mut Object<'_, V::Op>,
        mut answer: Answer,
        origins: &[Cause<'_>],
    ) -> Answer {
        while let Answer::Not { at } = answer {
            let has_budget = self.listing.findings.is_empty() || self.budget.for_search().steps > 0;
            let has_enough = self.lags() && self.listing.is_full(STALE_READ);
            answer = if has_budget
                && !has_enough
                && self.budget.admits_another()
                && self.find(left, at, origins)
            {
                self.solve(left)
            } else {
                unproved(at)
            };
        }

        // Whatever is left can only be more stale reads.
        if answer != Answer::Linearizable && self.lags() && self.listing.tally.has(STALE_READ) {
            self.same_until.limit(None);
            return Answer::Linearizable;
        }
        answer
    }

    /// Records the findings of the invalid `object`, given its search result `answer`. Returns the result for what remains.
    fn explain(&mut self, object: &Object<'_, V::Op>, mut answer: Answer) -> Answer {
        let origins = V::OBJECT_KIND.map_or_else(Vec::new, |kind| provenance::causes(kind, &object.ops));
        let unwritten = self.unwritten(object, &origins);

        // A failed write that was applied can be missed like any other.
        let applied = indeterminate(&object.ops, &unwritten);
        let mut operations = object.ops.clone();
        for (&index, completion) in &applied {
            operations[index].completion = Some(completion);
        }
        let mut causes = unwritten;
        causes.extend(V::OBJECT_KIND.into_iter().flat_map(|kind| causes::scan(kind, &operations)));

        // A scan looks at one write at a time, so only a search can decide whether lagging reads explain everything.
        let is_scan_complete = self.is_explained_by(object, &causes);
        if is_scan_complete {
            self.lag = Some(Answer::Linearizable);
        } else {
            self.try_lag(object, answer);
        }
        let only_lags = self.lags();
        if only_lags {
            causes.retain(|cause| cause.name == STALE_READ);
        }
        // With removes, the scan does not find every element that a stale read is wrong about.
        if only_lags && object.ops.iter().any(|operation| operation.f() == "remove") {
            for cause in &mut causes {
                cause.exclusions = cause.responses.iter().copied().map(Exclusion::Whole).collect();
            }
        }

        // Prove and exclude each cause.
        let completions = indeterminate(&object.ops, &causes);
        let mut rest = Remainder::new(object.clone(), &completions);
        let unproved: Vec<&Cause<'_>> =
            causes.iter().filter(|cause| !self.take(cause, object, &mut rest)).collect();
        let mut exclusions = causes.iter().flat_map(|cause| &cause.exclusions);
        if is_scan_complete
            && unproved.is_empty()
            && exclusions.all(|exclusion| matches!(exclusion, Exclusion::Whole(_)))
        {
            return Answer::Linearizable;
        }

        // Search what remains for violations that no scan found.
        let left = rest.object(self.check);
        if unproved.len() < causes.len() && !self.budget.naming.is_cut_short() {
            answer = self.solve(left);
            if !only_lags && matches!(answer, Answer::Not { .. }) && self.budget.admits_another() {
                self.try_lag(left, answer);
            }
        }
        answer = self.search_rest(left, answer, &origins);

        if !only_lags
            && !self.budget.naming.is_cut_short()
            && are_stale_reads(&self.listing.findings)
            && let Some(trial) = LagTrial::new(self.check, object)
        {
            self.has_more_than_lag = matches!(trial.with_any_lag(&mut self.budget), Answer::Not { .. });
        }
        if !only_lags && V::OBJECT_KIND == Some(ObjectKind::Counter) {
            self.doubt_unnamed_sums(object);
        }
        if let Some(cause) = unproved.iter().find(|cause| !self.listing.tally.has(cause.name)) {
            self.listing.tally.unchecked.push(format!(
                "{}: the response to event {} looks like a {}, but has no counterexample apart from the other findings",
                named(object.key),
                object.ops[cause.responses[0]].index,
                cause.name
            ));
        }
        answer
    }

    /// Records on each `nonlinearizable` finding of a counter which increment the last reads miss, if lag explains the
    /// object. The scan overlooks a sum that lags until the end if the shortfall matches no lost increment.
    fn doubt_unnamed_sums(&mut self, object: &Object<'_, V::Op>) {
        let mut unnamed =
            self.listing.findings.iter_mut().filter(|finding| finding.name() == NONLINEARIZABLE).peekable();
        if unnamed.peek().is_some()
            && let Some(trial) = LagTrial::new(self.check, object)
            && trial.with_any_lag(&mut self.budget) == Answer::Linearizable
        {
            let absence = absence_of_last_increment(&object.ops);
            unnamed.for_each(|finding| finding.absence = absence);
        }
    }

    /// Lists `cause` as a finding with a proof, or only counts it, and excludes what it explains from `rest`, the remainder of
    /// `object`. Returns false, and excludes nothing, if it has no proof and cannot be counted under the last listed finding.
    fn take<'c>(
        &mut self,
        cause: &'c Cause<'c>,
        object: &Object<'_, V::Op>,
        rest: &mut Remainder<'c, V::Op>,
    ) -> bool {
        // The first cause of each name is proved in any case, since the scan has done most of the work.
        let is_listed = !self.listing.is_full(cause.name)
            && self.attempts_left > 0
            && (!self.listing.ends_with(cause.name) || self.budget.admits_another());
        let proof = is_listed.then(|| self.certify(rest.object(self.check), cause)).flatten();
        self.attempts_left -= usize::from(is_listed && proof.is_none());
        if proof.is_none() && !self.listing.ends_with(cause.name) {
            return false;
        }
        let dropped = rest.exclude(cause, object);
        self.same_until.limit(object.same_until(cause));
        match proof {
            Some((indexes, irreducible)) => {
                let mut finding = cause.finding(&object.ops, indexes);
                (finding.anomaly.irreducible, finding.anomaly.dropped) = (irreducible, dropped);
                self.list(finding);
            }
            None if is_listed => {
                self.listing.count(cause.name, Some(cause.origin(&object.ops, &dropped)), Vec::new());
                dropped.into_iter().for_each(|dropped| self.listing.absorb(dropped));
            }
            None => self.listing.count(cause.name, Some(cause.origin(&object.ops, &dropped)), dropped),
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

    /// Minimises the proof of a cause. Returns the history indexes of the certificate's operations, and whether it is
    /// irreducible. `None` if the cause's operations cannot be shown to be a proof.
    fn certify(&mut self, object: &Object<'_, V::Op>, cause: &Cause<'_>) -> Option<(Vec<u64>, bool)> {
        let mut suspects = vec![object.entry_of(cause.responses[0])?];
        let mut known = BTreeSet::from([suspects[0]]);
        suspects.extend(
            cause.proof.iter().filter_map(|&index| object.entry_of(index)).filter(|&at| known.insert(at)),
        );

        let prove = |members: &[usize], limits: Limits| self.check.prove(&object.entries, members, limits);
        let mut search = Minimiser::new(self.budget.for_one_proof(), prove);
        let certificate = certificate::among(&suspects, object.entries.len(), &mut search);
        self.budget.shrank_one(search.steps());
        certificate.map(|certificate| (object.indexes(&certificate), certificate.irreducible))
    }

    /// Proves the violation detected at the moment `at`, lists, counts or merges its finding, and weakens the denied member (or
    /// one part of it). The provenance causes `origins` may name the finding. Returns false if the budget does not suffice.
    fn find(&mut self, object: &mut Object<'_, V::Op>, at: Moment, origins: &[Cause<'_>]) -> bool {
        let (check, vocabulary) = (self.check, &self.check.vocabulary);
        let unexplained = vocabulary.unexplained(&object.jobs());
        let fault = unexplained.as_ref().and_then(|found| found.fault);
        if let Some(Unexplained { job, fault: Some(Fault { kind, denied, .. }), .. }) = unexplained
            && self.listing.is_full(kind)
            && self.is_whole(object, denied)
        {
            self.count_all(object, kind, (denied, job));
            return true;
        }
        let suspects = unexplained.as_ref().map(Unexplained::suspects).unwrap_or_default();
        let (certificate, steps) = check.shrink(&object.entries, at, &suspects, self.budget.for_next_proof());
        self.budget.shrank(steps);
        if const { V::OBJECT_KIND.is_none() } && self.find_ending(object, at, &certificate) {
            return true;
        }
        if !certificate.irreducible && !self.listing.findings.is_empty() {
            return false;
        }

        // If nothing could be removed, the certificate says nothing about where the violation is.
        let is_plain = !certificate.irreducible && certificate.members.len() == object.entries.len();
        let fault = fault.filter(|fault| certificate.members.contains(&fault.denied));
        let denied = match fault {
            Some(fault) => fault.denied,
            None if is_plain => object.nearest_response(at),
            None => object.denied(&certificate),
        };
        if self.lags() && object.entries[denied].said.weak == Weak::Nothing {
            let mut finding = object.lag_finding(&certificate, denied);
            finding.anomaly.irreducible = certificate.irreducible;
            finding.anomaly.dropped = vec![self.deny(object, denied, None)];
            self.list(finding);
            return true;
        }

        let part = check.wrong_part(object, &certificate, denied, &mut self.budget);
        let about = part.and_then(|part| object.parts.get(part as usize)).map(|&name| name.clone());
        let response =
            unexplained.filter(|found| found.fault.is_none() && certificate.members.contains(&found.job));
        let response = response.map(|found| object.entries[found.job].op);
        let origin = |index| Some((index, origins.iter().find(|cause| cause.responses.contains(&index))?));
        let mut finding = match response.and_then(origin) {
            Some((index, cause)) if cause.responses[0] == index => {
                cause.finding(&object.ops, object.indexes(&certificate))
            }
            // Provenance has counted it under the first response with the same cause.
            Some((_, cause)) if self.listing.ends_with(cause.name) => {
                let dropped = self.deny(object, denied, part);
                self.listing.absorb(dropped);
                return true;
            }
            Some((_, cause)) => cause.finding(&object.ops, object.indexes(&certificate)),
            None if is_plain && fault.is_none() => plain_finding(object, at),
            None => object.finding(V::OBJECT_KIND, &certificate, fault, about.into_iter().collect()),
        };
        let is_cut_short = is_plain || matches!(self.lag, Some(Answer::Unknown { .. }));
        finding.undiagnosed = is_cut_short && V::OBJECT_KIND.is_some() && finding.name() == NONLINEARIZABLE;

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
            self.listing.count(finding.name(), finding.origin(), vec![dropped]);
        } else {
            (finding.anomaly.irreducible, finding.anomaly.dropped) = (certificate.irreducible, vec![dropped]);
            self.list(finding);
        }
        true
    }

    /// If this is the first finding, the model runs in another process and `certificate` stayed long, lists a finding whose
    /// proof keeps all earlier operations and is minimised only at its end, and weakens the denied member. Returns true if so.
    fn find_ending(&mut self, object: &mut Object<'_, V::Op>, at: Moment, certificate: &Core) -> bool {
        let is_readable = certificate.irreducible || certificate.members.len() <= SHORT_PROOF;
        // Each such proof costs a sweep of the past, and lists it.
        let is_first = self.listing.findings.is_empty();
        if is_readable || !is_first || !self.check.vocabulary.has_slow_steps() {
            return false;
        }
        let (ending, steps) = self.check.shrink_ending(&object.entries, at, self.budget.for_next_proof());
        self.budget.shrank(steps);
        let Some(ending) = ending.filter(|ending| ending.past < certificate.members.len()) else {
            return false;
        };

        let mut finding = object.ending_finding(&ending);
        let denied = object.denied(&ending.core);
        finding.anomaly.dropped = vec![self.deny(object, denied, None)];
        self.list(finding);
        true
    }

    /// Whether the entry `at` must have taken effect and its result has no parts, so that it can only be denied whole.
    fn is_whole(&self, object: &Object<'_, V::Op>, at: usize) -> bool {
        object.entries[at].must && self.check.vocabulary.parts(&object.entries[at].said.op, &[]).is_empty()
    }

    /// Counts and weakens, without proofs, the entries at fault in violations of this `kind`. Call it once enough
    /// findings of the kind are listed. `first` is an entry that is known to be at fault, and the one that shows it.
    fn count_all(&mut self, object: &mut Object<'_, V::Op>, kind: &str, first: (usize, usize)) {
        let at_fault = self.check.vocabulary.at_fault(&object.jobs(), kind);
        let mut denied = BTreeMap::from_iter(at_fault.into_iter().map(|[at, shown]| (at, shown)));
        denied.retain(|&at, _| self.is_whole(object, at));
        if !denied.contains_key(&first.0) {
            denied = BTreeMap::from([first]);
        }
        for (&at, &shown) in &denied {
            let [cause, shown] = [at, shown].map(|at| object.operation(at).index);
            let dropped = self.record_denial(object, at);
            self.listing.count(
                kind,
                Some(Origin::new(hash_of(object.key), cause, shown, &[])),
                vec![dropped],
            );
        }
        object.set_aside(|at, _| denied.contains_key(&at));
    }

    /// Weakens the entry `denied` permanently or, given a `part`, drops only that part of its result. Returns the
    /// exclusion, for a finding's `dropped`.
    fn deny(&mut self, object: &mut Object<'_, V::Op>, denied: usize, part: Option<Symbol>) -> Dropped {
        let Some(part) = part else {
            let dropped = self.record_denial(object, denied);
            object.set_aside(|at, _| at == denied);
            return dropped;
        };
        let (said, operation) = (&object.entries[denied].said, *object.operation(denied));
        let mut dropped = Dropped::whole(Some(operation.index), said.facet());
        object.entries[denied].said.op = self.check.vocabulary.without(&said.op, &[part]);
        dropped.about.extend(object.parts.get(part as usize).map(|&name| name.clone()));
        self.same_until.limit(operation.ret);
        dropped
    }

    /// Returns the exclusion of the whole entry `denied`, and limits `same_until` accordingly. The caller must weaken it.
    fn record_denial(&mut self, object: &Object<'_, V::Op>, denied: usize) -> Dropped {
        let (said, operation) = (&object.entries[denied].said, object.operation(denied));
        // An operation weakened to any moment may take effect before its invocation.
        self.same_until.limit(operation.ret.filter(|_| !matches!(said.weak, Weak::Anytime(_))));
        Dropped::whole(Some(operation.index), said.facet())
    }
}
