//! Chooses the observation that a finding denies.
//!
//! This is part of naming a register's linearizability violation. An *entry* is an operation that constrains the order. A
//! *certificate* is a minimal counterexample, and its operations are its *members*. A *shape* is the pattern that a certificate
//! shows. A *facet* is a kind of observation, such as a read's result.
//!
//! A finding blames one observation: a read's result, a condition's outcome, an old image, or a write's acknowledgement.
//! That observation is excluded before the check continues. Of two contradictory operations the other one is kept, since it
//! may reveal more anomalies. The explanation begins with the denied observation.
//!
//! If an old value reappeared and persisted, all later observers agree, so the newer value is denied: usually its write's
//! acknowledgement. If the value of a failed write was observed, the failure is denied; or the reads, if the write [cannot
//! have been applied](super::failed).
//!
//! Two facets may conflict, such as a read that found nothing and an old image that has the earlier value. One key cannot
//! settle which is wrong, so the facet that is wrong on other keys is denied ([`crate::linearizability::register_check`]).

use super::{Classifier, CompetingWrites, Origin, Reversion, Shape, Stale, Unwritten};
use crate::linearizability::register::object::{Action, Entry};
use crate::verdict::Facet;

/// The observation that a finding denies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Denied {
    /// An index into [`Object::ops`](crate::linearizability::register::object::Object::ops).
    pub(crate) op: usize,
    pub(crate) facet: Facet,
}

/// The facet through which an operation observed the register most directly: a read's result, else an old image, else a
/// condition's outcome. `None` for an indeterminate operation, and for a plain write without an old image.
fn sight(entry: &Entry) -> Option<Facet> {
    entry.ret?;
    match entry.action {
        Action::Read(_) => Some(Facet::Reads),
        Action::Write { replaced: None, .. } => None,
        Action::Cas { replaced: None, .. } | Action::Refused { met: None, .. } => Some(Facet::Conditions),
        Action::Write { .. } | Action::Cas { .. } | Action::Refused { .. } | Action::Met(_) => {
            Some(Facet::Images)
        }
    }
}

impl Classifier<'_, '_> {
    /// Chooses the observation to deny. `cures` are the observations whose removal makes the certificate linearizable.
    ///
    /// The observation that the shape blames is chosen if it is a cure, and otherwise the cure that ended last.
    /// Exception: if the shape blames a write's acknowledgement or failure and all cures are reads, the reads only
    /// revealed the fault, so the shape's choice stands.
    pub(super) fn denied(&self, shape: &Shape, cures: &[(usize, Facet)]) -> Denied {
        let named = self.named(shape);
        let cures = || cures.iter().map(|&(at, facet)| (self.entry(at), facet));
        let is_cure = cures().any(|(entry, facet)| named == Denied { op: entry.op, facet });
        let is_of_a_write =
            named.facet == Facet::Acknowledgements && cures().all(|(_, facet)| facet == Facet::Reads);
        let last = cures().max_by_key(|(entry, _)| entry.ret).filter(|_| !is_cure && !is_of_a_write);
        last.map_or(named, |(entry, facet)| Denied { op: entry.op, facet })
    }

    /// The observation that the shape blames or, if it blames none, that of the member which ended last among those that observed
    /// anything. Panics if no member observed anything.
    pub(super) fn named(&self, shape: &Shape) -> Denied {
        let of = |at: usize, facet| Some(Denied { op: self.entry(at).op, facet });
        let seen_by = |at: usize| of(at, sight(self.entry(at))?);
        let named = match *shape {
            Shape::RefusedItsOwn { refused: at }
            | Shape::RefusedOpaquely { refused: at }
            | Shape::AcceptedAnother { accepted: at } => of(at, Facet::Conditions),
            Shape::MetItself { writer } => of(writer, Facet::Images),
            Shape::Unwritten(Unwritten { origin: Origin::Aborted { failed }, root, .. })
                if self.may_be_applied(failed, root) =>
            {
                Some(Denied { op: failed, facet: Facet::Acknowledgements })
            }
            Shape::Unwritten(Unwritten { seer, .. }) => seen_by(seer),
            Shape::CompetingWrites(CompetingWrites { ref heirs, .. }) => {
                let is_conditional = |&heir: &usize| matches!(self.entry(heir).action, Action::Cas { .. });
                let heir = { heirs.iter().copied() }
                    .filter(|heir| self.members.contains(heir))
                    .max_by_key(is_conditional);
                heir.and_then(|heir| {
                    of(heir, if is_conditional(&heir) { Facet::Conditions } else { Facet::Images })
                })
            }
            Shape::HeldOnOld { back, .. } => of(back.seer, Facet::Conditions),
            Shape::Stale(Stale { back, .. }) => seen_by(back.seer),
            Shape::Reversion(Reversion { failed: Some(op), .. }) => {
                Some(Denied { op, facet: Facet::Acknowledgements })
            }
            Shape::Reversion(Reversion { back, .. }) => {
                let newer = self.entry(back.newer);
                let is_acknowledged = newer.ret.is_some() && newer.action.wrote().is_some();
                if is_acknowledged { of(back.newer, Facet::Acknowledgements) } else { seen_by(back.newer) }
            }
            Shape::Other => None,
        };
        named.or_else(|| self.last_seen()).expect("where nobody saw anything, nothing is refuted")
    }

    /// The observation of the member that ended last among those that observed anything.
    fn last_seen(&self) -> Option<Denied> {
        let seen = |&at: &usize| {
            let entry = self.entry(at);
            Some((entry.ret?, Denied { op: entry.op, facet: sight(entry)? }))
        };
        self.members.iter().filter_map(seen).max_by_key(|&(ret, _)| ret).map(|(_, denied)| denied)
    }
}
