//! Chooses the responses of an object that a certificate or a cause blames, in the linearizability check for any model.
//!
//! A *certificate* is a minimal counterexample, and its operations are its *members*. A *cause* is one fault that a scan of the
//! history identified, with the wrong responses that it explains. Its *exclusions* are what later searches ignore. An *entry*
//! is an operation that constrains the order, and is *mandatory* if it must have taken effect. To *weaken* an operation is to
//! ignore its response and make its effect optional.

use super::{Modelled, Object, Vocabulary, Weak};
use crate::finding::{Facts, Op};
use crate::history::Moment;
use crate::linearizability::budget::ObjectBudget;
use crate::linearizability::counterexample::minimise::{Core, Minimiser};
use crate::linearizability::general::Limits;
use crate::provenance::causes::{Cause, Exclusion};
use crate::specification::register::Symbol;
use crate::verdict::Facet;

impl<O: Clone + Eq> Object<'_, O> {
    /// The index of the entry in `certificate` to blame and weaken permanently. Among the mandatory members it prefers a
    /// read-only one, then one whose result can be dropped, then the one that returned last. Panics if none is mandatory.
    pub(super) fn denied(&self, certificate: &Core) -> usize {
        let rank = |&at: &usize| {
            let entry = &self.entries[at];
            (matches!(entry.said.weak, Weak::Nothing), entry.said.facet() == Facet::Reads, entry.ret)
        };
        let musts = certificate.members.iter().copied().filter(|&at| self.entries[at].must);
        musts.max_by_key(rank).expect("where nothing must have happened, nothing is refuted")
    }

    /// The index of the entry that returned nearest to `at`, among those that must have taken effect. Entries whose result can
    /// be dropped take priority at any distance.
    pub(super) fn nearest_response(&self, at: Moment) -> usize {
        let responses = self.entries.iter().enumerate().filter(|(_, entry)| entry.must);
        let nearest = responses.min_by_key(|(_, entry)| {
            (entry.said.facet() != Facet::Reads, entry.ret.since(at).max(at.since(entry.ret)))
        });
        nearest.expect("where nothing must have happened, nothing is refuted").0
    }

    /// A copy of `cause` without the responses that this check does not examine, their exclusions, and the responses of `add`
    /// and `remove`. Its facts cite the first remaining response. `None` if the cause excludes nothing, or no response remains.
    pub(super) fn strong_part<'h>(&self, cause: &Cause<'h>) -> Option<Cause<'h>> {
        let mut cause = (!cause.exclusions.is_empty()).then(|| cause.clone())?;
        cause
            .responses
            .retain(|&index| self.examines(index) && !matches!(self.ops[index].f(), "add" | "remove"));
        cause.exclusions.retain(|exclusion| match *exclusion {
            Exclusion::Whole(index) | Exclusion::Part(index, _) => self.examines(index),
            _ => true,
        });
        let first = Op::from(&self.ops[*cause.responses.first()?]);
        if let Facts::Provenance(facts) = &mut cause.facts {
            facts.replace_read(first);
        }
        Some(cause)
    }

    /// The position in the history before which the exclusions of a cause change nothing. `None` if they may affect any
    /// operation.
    pub(super) fn same_until(&self, cause: &Cause<'_>) -> Option<usize> {
        let until = |exclusion: &Exclusion<'_>| match *exclusion {
            Exclusion::Part(index, _) | Exclusion::Repetitions(index, _) => self.ops[index].ret,
            Exclusion::Once(index) | Exclusion::Failure(index) => {
                self.ops[index].ret.or(Some(self.ops[index].call))
            }
            Exclusion::Whole(index) => {
                let is_free = self
                    .entry_of(index)
                    .is_some_and(|at| matches!(self.entries[at].said.weak, Weak::Anytime(_)));
                self.ops[index].ret.filter(|_| !is_free)
            }
        };
        cause.exclusions.iter().map(until).min().flatten()
    }
}

impl<V: Vocabulary> Modelled<V> {
    /// The symbol of a part of the result of the entry `denied` that `certificate` needs, and that is therefore blamed. `None`
    /// if the result has no parts, the certificate is not irreducible, or the budget runs out.
    pub(super) fn wrong_part(
        &self,
        object: &Object<'_, V::Op>,
        certificate: &Core,
        denied: usize,
        budget: &mut ObjectBudget,
    ) -> Option<Symbol> {
        let calls: Vec<&V::Op> = object.entries.iter().map(|entry| &entry.said.op).collect();
        let parts = self.vocabulary.parts(calls[denied], &calls);
        if parts.is_empty() || !certificate.irreducible {
            return None;
        }
        let mut trial = object.clone();
        // Minimise over the parts: the parts of the result in `kept` stay, and the others are dropped.
        let prove = |kept: &[usize], limits: Limits| {
            let mut is_kept = vec![false; parts.len()];
            kept.iter().for_each(|&at| is_kept[at] = true);
            let ignored = (0..parts.len()).filter(|&at| !is_kept[at]).map(|at| parts[at]);
            let ignored: Vec<Symbol> = ignored.collect();
            trial.entries[denied].said.op = self.vocabulary.without(calls[denied], &ignored);
            self.prove(&trial.entries, &certificate.members, limits)
        };
        let mut search = Minimiser::new(budget.for_next_proof(), prove);
        let core = search.core(&(0..parts.len()).collect::<Vec<_>>());
        budget.shrank(search.steps());
        core.members.last().filter(|_| core.irreducible).map(|&at| parts[at])
    }
}
