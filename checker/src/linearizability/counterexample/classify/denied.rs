//! Which observation does a finding deny?
//!
//! A name speaks of one thing that cannot be: an answer, the outcome of a condition, an image, or that a write was
//! acknowledged. That one observation is set aside before the item is judged on, and nothing else: two operations may
//! contradict each other, and the one that is believed has more to say. It is the one that the sentence begins with.
//!
//! Where a value came back for good, the newer one is not believed, since all who looked later agree: mostly that is the
//! acknowledgement of a write. Where the value of a write was seen that had certainly failed, it is that it failed;
//! or the reads, if it [cannot have been applied](super::failed).
//!
//! Sometimes it is one sort of observation against another: a read that found nothing, and an image that has the value
//! of before. Nothing in this history says which is wrong; but other keys may, and then it is the sort that is wrong
//! there ([`crate::linearizability::register_check`]).

use super::{Case, Origin, Rivals, Shape, Stale, Undone, Unwritten};
use crate::linearizability::register::object::{Action, Entry};
use crate::verdict::Facet;

/// The observation that a finding denies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Denied {
    /// Whose it is: a place in [`Object::ops`](crate::linearizability::register::object::Object::ops).
    pub(crate) op: usize,
    pub(crate) facet: Facet,
}

/// The sort of observation by which an operation says most plainly what was in force; none if it does not.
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

impl Case<'_, '_> {
    /// The observation that is denied: what the shape is about, if that is one of the `cures`, which are the observations
    /// without which all could be ordered. Else it is the cure that ended last. Reads may show that a write is
    /// gone, or was applied although it had failed: then there is nothing wrong with what was read.
    pub(super) fn denied(&self, shape: &Shape, cures: &[(usize, Facet)]) -> Denied {
        let named = self.named(shape);
        let cures = || cures.iter().map(|&(at, facet)| (self.entry(at), facet));
        let is_cure = cures().any(|(entry, facet)| named == Denied { op: entry.op, facet });
        let is_of_a_write =
            named.facet == Facet::Acknowledgements && cures().all(|(_, facet)| facet == Facet::Reads);
        let last = cures().max_by_key(|(entry, _)| entry.ret).filter(|_| !is_cure && !is_of_a_write);
        last.map_or(named, |(entry, facet)| Denied { op: entry.op, facet })
    }

    /// The observation that the shape's sentence is about.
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
            Shape::Rivals(Rivals { ref heirs, .. }) => {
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
            Shape::Undone(Undone { failed: Some(op), .. }) => {
                Some(Denied { op, facet: Facet::Acknowledgements })
            }
            Shape::Undone(Undone { back, .. }) => {
                let newer = self.entry(back.newer);
                let is_acknowledged = newer.ret.is_some() && newer.action.wrote().is_some();
                if is_acknowledged { of(back.newer, Facet::Acknowledgements) } else { seen_by(back.newer) }
            }
            Shape::Other => None,
        };
        named.or_else(|| self.last_seen()).expect("where nobody saw anything, nothing is refuted")
    }

    /// What the member saw that ended last of those that saw anything.
    fn last_seen(&self) -> Option<Denied> {
        let seen = |&at: &usize| {
            let entry = self.entry(at);
            Some((entry.ret?, Denied { op: entry.op, facet: sight(entry)? }))
        };
        self.members.iter().filter_map(seen).max_by_key(|&(ret, _)| ret).map(|(_, denied)| denied)
    }
}
