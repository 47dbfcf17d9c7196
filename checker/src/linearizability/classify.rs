//! From a certificate to a name: which anomaly do these operations show?
//!
//! A certificate is a proof, and says nothing of causes. The name is the first that fits. Each is a statement
//! about the history that anyone can look up in it, and `tests/names.rs` states each of them a second time:
//!
//! 1. An answer contradicts itself: a refused condition met the very value it asked for
//!    (`condition-failed-though-it-held`), or an applied one replaced another
//!    (`condition-held-though-it-failed`).
//! 2. A write replaced its own value, which nobody else wrote: `double-apply`.
//! 3. A value was seen, or what can only have been written over it, that cannot have been there ([`origin`]):
//!    `aborted-read` if a write of it had been invoked by then and certainly failed; else, if nobody saw it and a
//!    condition on it held, `condition-held-though-it-failed`; else `future-read` if it was written later; else
//!    `phantom-value`.
//! 4. A condition was refused without an image, and is needed for the proof:
//!    `condition-failed-though-it-held`.
//! 5. More operations replaced a value than there were times that it was there ([`rivals`]), be it that one of
//!    them is not in the certificate, but wrote on that condition what a member saw: `lost-update`; but
//!    `double-apply` if that value's own write never got an answer (or was sent again), and what first replaced
//!    it was seen in between. Where only a read of what another rival brought can be denied, it is 6 that names it.
//! 6. A value came back although it was over ([`returned`]). Then, in this order:
//!    - a conditional write was applied on it: `lost-update`, but `stale-read` if the newer value is an absence that
//!      one read saw, and that read is denied;
//!    - something as new as the newer value was seen at that time or later: `stale-read`;
//!    - only one look or image saw the old value: `stale-read` too, since one old answer shows no loss;
//!    - the newer value was absence: `resurrected`;
//!    - the write of the old value never got an answer (or was sent again), and the value was seen before the
//!      newer one: `double-apply`;
//!    - else `lost-write`: the newer value is gone for good.
//! 7. Otherwise `nonlinearizable`.
//!
//! Which observation is denied ([`denied`]) decides one name more: where that is an image, 5 and the first sort of
//! `stale-read` are a `stale-image`. Either it was looked at apart from the write, or a write was lost.

mod denied;
mod explain;
mod origin;
mod returned;
mod rivals;

use std::collections::HashSet;

pub(super) use denied::Denied;
use explain::Narrator;
pub(super) use origin::{Origin, Unwritten};
pub(super) use returned::{Past, Return};
pub(super) use rivals::{Rivals, Spell};

use super::buckets::Buckets;
use super::cycle;
use super::general::END;
use super::minimise::Core;
use super::object::{Action, Entry, Object};
use super::weaken::Weakening;
use crate::anomaly;
use crate::history::Outcome;
use crate::model::register::{ABSENT, Symbol};
use crate::verdict::{Anomaly, Dropped, Facet};

/// What a certificate shows, with the parts that the operations (by entry) play in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Shape {
    /// A refused condition met what it asked for.
    RefusedItsOwn { refused: usize },
    /// An applied condition replaced something else than it asked for.
    AcceptedAnother { accepted: usize },
    /// A write met its own value.
    MetItself { writer: usize },
    /// A value that cannot have been there.
    Unwritten(Unwritten),
    /// A condition was refused, without an image, though it held.
    RefusedOpaquely { refused: usize },
    /// Operations replaced the same value.
    Rivals(Rivals),
    /// A condition held on a value that had been replaced.
    HeldOnOld { back: Return },
    /// An old value, though a newer one was in force; who saw that later, if anybody did.
    Stale { back: Return, later: Option<usize> },
    /// A deleted item came back; `again` saw it too, here and below.
    Resurrected { back: Return, again: Option<usize> },
    /// A write came back, whose value had been seen `before`.
    Twice { back: Return, before: usize, again: Option<usize> },
    /// A write is gone.
    Lost { back: Return, again: Option<usize> },
    /// None of these.
    Other,
}

impl Shape {
    /// The anomaly's name in the catalogue, where an observation of this sort is denied.
    fn name(&self, denied: Facet) -> &'static str {
        match self {
            Self::Unwritten(Unwritten { origin: Origin::Nobody | Origin::Future { .. }, .. })
                if denied == Facet::Conditions =>
            {
                anomaly::CONDITION_ACCEPTED
            }
            Self::Rivals(Rivals { between: None, .. }) | Self::Stale { .. } | Self::Other
                if denied == Facet::Images =>
            {
                anomaly::STALE_IMAGE
            }
            Self::RefusedItsOwn { .. } | Self::RefusedOpaquely { .. } => anomaly::CONDITION_REFUSED,
            Self::AcceptedAnother { .. } => anomaly::CONDITION_ACCEPTED,
            Self::Unwritten(Unwritten { origin, .. }) => match origin {
                Origin::Nobody => anomaly::PHANTOM_VALUE,
                Origin::Aborted { .. } => anomaly::ABORTED_READ,
                Origin::Future { .. } => anomaly::FUTURE_READ,
            },
            Self::Rivals(Rivals { between: None, .. }) | Self::HeldOnOld { .. } => anomaly::LOST_UPDATE,
            Self::MetItself { .. } | Self::Rivals(_) | Self::Twice { .. } => anomaly::DOUBLE_APPLY,
            Self::Stale { .. } => anomaly::STALE_READ,
            Self::Resurrected { .. } => anomaly::RESURRECTED,
            Self::Lost { .. } => anomaly::LOST_WRITE,
            Self::Other => anomaly::NONLINEARIZABLE,
        }
    }

    /// The operations that the sentence speaks of, as far as they need not be in the certificate.
    fn witnesses(&self) -> Vec<usize> {
        match self {
            Self::Stale { back, later } => [back.newer].into_iter().chain(*later).collect(),
            Self::Resurrected { again, .. } | Self::Lost { again, .. } => again.iter().copied().collect(),
            Self::Twice { before, again, .. } => [*before].into_iter().chain(*again).collect(),
            Self::Rivals(Rivals { heirs, spells, between, .. }) => {
                let spells = spells.iter().flatten();
                heirs.iter().chain(spells).chain(between).copied().collect()
            }
            _ => Vec::new(),
        }
    }
}

/// The anomaly that a certificate shows, named and explained, and the observation that it denies: one of the `cures`, by
/// entry, if there are any.
pub(super) fn anomaly(
    history: &Weakening<'_, '_>,
    certificate: &Core,
    cures: &[(usize, Facet)],
) -> (Anomaly, Denied) {
    let object = history.object;
    let case = Case { object, writers: &history.writers, members: &certificate.members };
    let shape = case.shape_with(cures);
    let denied = case.denied(&shape, cures);
    let index = |entry: usize| object.operation(entry).index;
    let ops: Vec<u64> = certificate.members.iter().map(|&entry| index(entry)).collect();
    let mut context = case.helpful(&shape);
    context.retain(|index| !ops.contains(index));
    let (kind, mut explanation) = case.told(&shape, denied);
    let irreducible = certificate.irreducible;
    if !irreducible {
        explanation.push_str(NOT_SHOWN_NECESSARY);
    }
    let cycle = match certificate.members.len() {
        ..=COMPARED => cycle::find(object, &history.writers, &certificate.members),
        _ => Vec::new(),
    };
    let (kind, key) = (kind.to_owned(), object.key.cloned());
    let dropped = vec![Dropped::whole(Some(object.ops[denied.op].index), denied.facet)];
    let dependencies = Vec::new();
    (Anomaly { kind, key, ops, context, explanation, cycle, irreducible, dropped, dependencies }, denied)
}

/// What is said of a certificate that is not known to be irreducible.
pub(super) const NOT_SHOWN_NECESSARY: &str =
    " The budget ran out before each of these operations was shown to be necessary.";

/// Members that are compared with each other. Of more, nobody would read what two of them show, and it takes minutes.
const COMPARED: usize = 24;

/// How far down a chain of conditional writes a name is looked for.
const LONGEST_CHAIN: usize = 10_000;

struct Case<'c, 'h> {
    object: &'c Object<'h>,
    /// The entries that write each value.
    writers: &'c Buckets,
    /// The certificate's entries, in order of invocation.
    members: &'c [usize],
}

impl Case<'_, '_> {
    fn entry(&self, at: usize) -> &Entry {
        &self.object.entries[at]
    }

    /// The shape of the certificate, which is linearizable without any one of the `cures`. If the shape blames a conditional
    /// or rival write but a read is denied, the result describes that read where it can.
    fn shape_with(&self, cures: &[(usize, Facet)]) -> Shape {
        let shape = self.shape();
        let denied = self.denied(&shape, cures);
        if denied.facet != Facet::Reads || denied == self.named(&shape) {
            return shape;
        }
        let read = cures.iter().map(|&(at, _)| at).find(|&at| self.entry(at).op == denied.op);
        let of_the_read = read.and_then(|read| match &shape {
            Shape::Rivals(rivals) => Some(self.shape_of_return(self.return_after_rival(rivals, read)?)),
            Shape::HeldOnOld { back } => self.missed_write(back, read),
            _ => None,
        });
        of_the_read.unwrap_or(shape)
    }

    fn shape(&self) -> Shape {
        self.contradiction()
            .or_else(|| self.met_itself())
            .or_else(|| self.unwritten().map(Shape::Unwritten))
            .or_else(|| self.refused_opaquely())
            .or_else(|| self.rivals())
            .or_else(|| if self.members.len() <= COMPARED { self.came_back() } else { None })
            .unwrap_or(Shape::Other)
    }

    /// The name and the sentence. Where the shape is about another operation than the one that is denied, these are about
    /// the latter.
    fn told(&self, shape: &Shape, denied: Denied) -> (&'static str, String) {
        let narrator = Narrator { object: self.object };
        let was_refused = self.object.ops[denied.op].outcome() == Outcome::Fail;
        let is_about_it = match shape {
            // A refusal may be wrong by itself, whatever it met.
            Shape::Unwritten(_) if denied.facet == Facet::Conditions && was_refused => false,
            Shape::Unwritten(Unwritten { seer, .. }) if self.entry(*seer).op == denied.op => true,
            _ => {
                let named = self.named(shape);
                // Who read it shows what is wrong with a write, and only that can be set aside.
                let is_of_a_write = [Facet::Conditions, Facet::Acknowledgements].contains(&named.facet);
                let shows_it = is_of_a_write && denied.facet == Facet::Reads;
                shows_it || named.op == denied.op
            }
        };
        if is_about_it {
            return (shape.name(denied.facet), narrator.explain(shape, self.members, denied.facet));
        }
        let name = match denied.facet {
            Facet::Reads => anomaly::STALE_READ,
            Facet::Images => anomaly::STALE_IMAGE,
            Facet::Conditions if was_refused => anomaly::CONDITION_REFUSED,
            Facet::Conditions => anomaly::CONDITION_ACCEPTED,
            Facet::Acknowledgements => anomaly::LOST_WRITE,
        };
        (name, narrator.deny(denied, self.members))
    }

    fn contradiction(&self) -> Option<Shape> {
        self.members.iter().find_map(|&at| match self.entry(at).action {
            Action::Refused { old, met: Some(met), .. } if old == met => {
                Some(Shape::RefusedItsOwn { refused: at })
            }
            Action::Cas { old, replaced: Some(replaced), .. } if old != replaced => {
                Some(Shape::AcceptedAnother { accepted: at })
            }
            _ => None,
        })
    }

    fn met_itself(&self) -> Option<Shape> {
        self.members.iter().find_map(|&at| {
            let Action::Write { new, replaced } = self.entry(at).action else { return None };
            let own = replaced == Some(new) && self.only_writer(new) == Some(at);
            own.then_some(Shape::MetItself { writer: at })
        })
    }

    /// Who wrote a value, or may have: places of entries in order of invocation.
    fn writers(&self, value: Symbol) -> impl Iterator<Item = usize> {
        self.writers.of(value).iter().copied()
    }

    /// The only operation that brings a value; none where there are several, or the value is absence. Who wrote it
    /// on the condition that it was there brought nothing.
    fn only_writer(&self, value: Symbol) -> Option<usize> {
        let brings = |&at: &usize| !matches!(self.entry(at).action, Action::Cas { old, .. } if old == value);
        let mut writers = self.writers(value).filter(brings);
        writers.next().filter(|_| value != ABSENT && writers.next().is_none())
    }

    /// The values that must have been in force for this one to be: itself, then what its only writer asked
    /// for, and so on.
    fn chain(&self, value: Symbol) -> Vec<Symbol> {
        let mut chain = vec![value];
        let mut passed = HashSet::from([value]);
        while let Some(writer) = chain.last().and_then(|&last| self.only_writer(last)) {
            match self.entry(writer).action {
                Action::Cas { old, .. } if chain.len() < LONGEST_CHAIN && passed.insert(old) => {
                    chain.push(old);
                }
                _ => break,
            }
        }
        chain
    }

    /// What a write was certainly written over: what it asked for, or what it says, if the certificate has it.
    fn below(&self, writer: usize) -> Option<Symbol> {
        match self.entry(writer).action {
            Action::Cas { old, .. } => Some(old),
            Action::Write { replaced, .. } if self.members.contains(&writer) => replaced,
            _ => None,
        }
    }

    fn refused_opaquely(&self) -> Option<Shape> {
        let opaque = |&&at: &&usize| matches!(self.entry(at).action, Action::Refused { met: None, .. });
        self.members.iter().find(opaque).map(|&refused| Shape::RefusedOpaquely { refused })
    }

    /// Whether the only write of this value may well have been carried out twice: it never got an answer, or
    /// it was not its first sending.
    fn was_unanswered(&self, value: Symbol) -> bool {
        self.only_writer(value).is_some_and(|writer| {
            let operation = self.object.operation(writer);
            let events = [Some(operation.invocation), operation.completion];
            let resent =
                events.into_iter().flatten().any(|event| event.extra().attempt.is_some_and(|n| n > 1));
            resent || operation.outcome() == Outcome::Info
        })
    }

    /// The value that an operation certainly left in force.
    fn in_force_after(&self, at: usize) -> Option<Symbol> {
        self.entry(at).ret.and_then(|_| self.entry(at).action.wrote()).or(self.entry(at).saw())
    }

    /// The operations outside the certificate that help to see it: the writers of the values that its
    /// members saw, failed writes of them, and the witnesses of the sentence.
    fn helpful(&self, shape: &Shape) -> Vec<u64> {
        let mut helpful = shape.witnesses();
        for &member in self.members {
            let seen = self.entry(member).saw().filter(|&value| value != ABSENT);
            for value in seen.map(|value| self.chain(value)).into_iter().flatten().take(4) {
                // Of several writers, the last that was invoked before the member returned.
                let ret = self.entry(member).ret.unwrap_or(END);
                let writers: Vec<usize> = self.writers(value).filter(|_| value != ABSENT).collect();
                let in_time = writers.iter().rev().find(|&&at| self.entry(at).call < ret);
                helpful.extend(in_time.or(writers.first()));
            }
        }
        let mut context: Vec<u64> = helpful.iter().map(|&at| self.object.operation(at).index).collect();
        if let Shape::Unwritten(Unwritten { origin: Origin::Aborted { failed }, .. }) = shape {
            context.push(self.object.ops[*failed].index);
        }
        context.sort_unstable();
        context.dedup();
        context
    }
}
