//! One object of any model, judged to the end: after each finding, again without what it denies.
//!
//! It is as with registers ([`super::super::judge`]), but that a model does not tell what an operation saw from what it
//! did. So one member of the certificate is weakened for good: a dequeue may have taken anything, an acquire may have
//! been one. That is enough, since without any of its members a certificate proves nothing. It is one that only looked,
//! if there is such; else one whose answer can be forgotten; else one that changed something. Of several, it is the one
//! that ended last: what came before it can be explained. Where a vocabulary knows what is wrong, it says which ([`Fault`]).
//!
//! An answer may say something of many things, as a list does of its elements. Then it is wrong about one of them, and
//! believed in the rest ([`Vocabulary::parts`]).

use super::super::general::{Answer, Job, Limits};
use super::super::judge::{Course, undecided};
use super::super::merge::ObjectReport;
use super::super::minimise::{Core, Minimiser};
use super::super::unexplained::Unexplained;
#[cfg(doc)]
use super::Fault;
use super::{Entry, Modelled, Object, Vocabulary, Weak, certificate};
use crate::finding::{Facts, Finding};
use crate::history::Moment;
use crate::model::register::Symbol;
use crate::provenance;
use crate::verdict::{Anomaly, Dropped, Facet};

impl<V: Vocabulary> Modelled<V> {
    /// Judges one object.
    pub(super) fn judge(&self, object: &Object<'_, V::Op>, limits: Limits) -> ObjectReport {
        let mut course = Course::new(limits, object.entries.len());
        let mut anomalies = Vec::new();
        let mut left = None;
        let rest = loop {
            let (answer, steps) = self.solve(left.as_ref().unwrap_or(object), None, course.to_order());
            course.ordered(steps);
            let Answer::Not { at } = answer else { break answer };
            let left = left.get_or_insert_with(|| object.clone());
            let Some((mut anomaly, certificate, denied)) = self.finding(left, at, &mut course) else {
                break undecided(at);
            };
            let facet = left.entries[denied].said.facet();
            let mut dropped = Dropped::whole(Some(left.operation(denied).index), facet);
            let is_free = matches!(left.entries[denied].said.weak, Weak::Anytime(_));
            let ret = left.operation(denied).ret;
            if let Some(part) = self.wrong_part(left, &certificate, denied, &mut course) {
                let said = &mut left.entries[denied].said;
                said.op = self.vocabulary.without(&said.op, &[part]);
                dropped.about.extend(left.parts.get(part as usize).map(|&name| name.clone()));
                course.same_until(ret);
            } else {
                // What may happen at any moment may have happened before it was called.
                course.same_until(ret.filter(|_| !is_free));
                left.set_aside(|at, _| at == denied);
            }
            if let Some(last) = anomalies.last_mut().and_then(|last| goes_on(last, &anomaly, &dropped)) {
                last.about.append(&mut dropped.about);
                continue;
            }
            anomaly.dropped.push(dropped);
            if course.denies(facet) {
                anomaly.dropped.push(Dropped::whole(None, facet));
                left.set_aside(|_, entry| entry.said.facet() == facet);
            }
            anomalies.push(anomaly);
        };
        ObjectReport {
            rest,
            findings: anomalies.into_iter().map(|anomaly| Finding::of(anomaly, Facts::Unstated)).collect(),
            same_until: course.same_until,
            apart: None,
            steps: course.steps,
            certificate_steps: course.certificate_steps,
        }
    }

    /// The proof that there is no order, which was found out `at` this moment, and the member that is not believed.
    fn finding(
        &self,
        object: &Object<'_, V::Op>,
        at: Moment,
        course: &mut Course,
    ) -> Option<(Anomaly, Core, usize)> {
        let prove = |members: &[usize], limits: Limits| {
            let (answer, steps) = self.solve(object, Some(members), limits);
            // Whatever the search takes, every entry was looked at.
            (answer, steps + object.entries.len() as u64)
        };
        let spans: Vec<(Moment, Moment)> =
            object.entries.iter().map(|entry| (entry.call, entry.ret)).collect();
        let unexplained = self.vocabulary.unexplained(&object.jobs());
        let suspects = unexplained.as_ref().map(Unexplained::suspects).unwrap_or_default();
        let (certificate, steps) = certificate::find(&spans, at, &suspects, course.to_prove(), prove);
        course.proved(steps);
        if !course.is_worth_telling(&certificate) {
            return None;
        }
        let fault = unexplained.as_ref().and_then(|found| found.fault);
        let fault = fault.filter(|fault| certificate.members.contains(&fault.denied));
        let mut anomaly = object.anomaly(&certificate, fault);
        if let Some(fault) = fault {
            return Some((anomaly, certificate, fault.denied));
        }
        // Where this came from is a question that is answered, and put into words, in one place.
        let named = unexplained.map(|found| object.operation(found.job).index);
        let named = named.filter(|index| anomaly.ops.contains(index));
        let told = named.and_then(|index| provenance::told(self.vocabulary.name(), &object.ops, index));
        if let Some(told) = told {
            (anomaly.kind, anomaly.explanation, anomaly.context) =
                (told.kind, told.explanation, told.context);
            anomaly.context.retain(|index| !anomaly.ops.contains(index));
        }
        let denied = object.denied(&certificate);
        Some((anomaly, certificate, denied))
    }

    /// What the answer of a member is wrong about, if it says something of several things: with what it says of the others
    /// alone, the certificate would prove nothing.
    fn wrong_part(
        &self,
        object: &Object<'_, V::Op>,
        certificate: &Core,
        denied: usize,
        course: &mut Course,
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
            let (answer, steps) = self.solve(&trial, Some(&certificate.members), limits);
            (answer, steps + trial.entries.len() as u64)
        };
        let mut search = Minimiser::new(course.to_prove(), prove);
        let core = search.core(&(0..parts.len()).collect::<Vec<_>>());
        course.proved(search.steps());
        core.members.last().filter(|_| core.irreducible).map(|&at| parts[at])
    }
}

/// What the finding before set aside, if this is the same one: the same answer is wrong in the same way about one thing
/// more.
fn goes_on<'a>(before: &'a mut Anomaly, found: &Anomaly, dropped: &Dropped) -> Option<&'a mut Dropped> {
    let [last] = before.dropped.as_mut_slice() else { return None };
    let is_same = before.kind == found.kind && last.op == dropped.op && last.facet == dropped.facet;
    (is_same && !last.about.is_empty() && !dropped.about.is_empty()).then_some(last)
}

impl<O: Clone + Eq> Object<'_, O> {
    /// The member of a certificate that is not believed.
    fn denied(&self, certificate: &Core) -> usize {
        let rank = |&at: &usize| {
            let entry = &self.entries[at];
            (matches!(entry.said.weak, Weak::Nothing), entry.said.facet() == Facet::Reads, entry.ret)
        };
        let musts = certificate.members.iter().copied().filter(|&at| self.entries[at].must);
        musts.max_by_key(rank).expect("where nothing must have happened, nothing is refuted")
    }

    /// Weakens entries for good.
    fn set_aside(&mut self, is_aside: impl Fn(usize, &Entry<O>) -> bool) {
        let entries = std::mem::take(&mut self.entries).into_iter().enumerate();
        let left = |(at, entry): (usize, Entry<O>)| {
            if is_aside(at, &entry) { entry.weakened() } else { Some(entry) }
        };
        self.entries = entries.filter_map(left).collect();
    }
}

impl<O: Clone + Eq> Entry<O> {
    /// The same operation, weakened.
    fn weakened(mut self) -> Option<Self> {
        let Job { op, call, ret, must } = self.weak_job()?;
        self.said.op = op;
        (self.call, self.ret, self.must) = (call, ret, must);
        Some(self)
    }
}
