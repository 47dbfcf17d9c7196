//! Names the anomaly that a certificate shows, in the linearizability check of a register.
//!
//! An *entry* is an operation that constrains the order. A *facet* is a kind of observation, such as a read's result or an old
//! image. A *shape* is the pattern that a certificate shows.
//!
//! A certificate (a minimal counterexample) proves a violation but not its cause. Its operations are its *members*. A
//! *cure* is an observation of a member, given as an entry and a facet, without which the members can be ordered. A
//! finding *denies* one observation: it calls that observation wrong, and excludes it from the rest of the check.
//! Operations are identified by their index in `Object::entries`. Fields named `op`, and values described as "operation
//! (not entry)", are indexes into `Object::ops` instead.
//!
//! The first rule that matches gives the name. Each rule can be verified in the history, and `tests/items/names.rs`
//! restates them independently:
//!
//! 1. A response contradicts itself: a rejected condition observed the value that it required
//!    (`condition-failed-though-it-held`), or an applied one replaced another value (`condition-held-though-it-failed`).
//! 2. A write replaced its own value, which no other operation wrote: `double-apply`.
//! 3. An impossible value, or one that depends on it, was observed ([`origin`]): `aborted-read` if a write of it had been
//!    invoked by then and definitely failed; else `condition-held-though-it-failed` if only a condition on it held; else
//!    `future-read` if it was written later; else `phantom-value`.
//! 4. The proof needs a rejection that has no old image: `condition-failed-though-it-held`.
//! 5. A value was replaced more often than it was stored ([`competing_writes`]), counting conditional writes outside the
//!    certificate whose values a member saw: `lost-update`. It is `double-apply` if the value's own write was indeterminate
//!    or retried, and the first replacement was observed in between. If only a read of a competing write can be denied, rule
//!    6 applies.
//! 6. An overwritten value reappeared ([`reappearance`]): `lost-update` if a conditional write was applied to it. Otherwise
//!    [`missed_write`] collects the evidence for [`crate::finding::cause`].
//! 7. Otherwise `nonlinearizable`.
//!
//! For example, the sequence write 1, cas 1→2, cas 1→3, all acknowledged, matches rule 5: `lost-update`.
//!
//! If the [`denied`] observation is an old image, `lost-update` by rule 5 and `stale-read` become `stale-image`: either the
//! image was not read atomically with the write, or a write was lost. If [stale
//! reads](crate::linearizability::register::stale_reads) explain the whole history, the name is `stale-read`.
//!
//! [`cause`] adds the other causes that fit, and all responses that the same fault explains.

mod absence;
mod cause;
mod competing_writes;
mod denied;
mod facts;
mod failed;
mod missed_write;
mod origin;
mod reappearance;
mod stale_witness;

use std::collections::HashSet;

pub(crate) use competing_writes::CompetingWrites;
pub(crate) use denied::Denied;
use missed_write::{Reversion, Stale};
pub(crate) use origin::{Origin, Unwritten};
pub(crate) use reappearance::{Reappearance, Supersession};

use super::cycle;
use super::minimise::Core;
use super::weaken::Weakening;
use crate::anomaly;
use crate::collections::groups::Buckets;
use crate::finding::Finding;
use crate::finding::cause::{Evidence, causes};
use crate::history::{Moment, Outcome};
use crate::linearizability::general::END;
use crate::linearizability::register::object::{Action, Entry, Object};
use crate::specification::register::{ABSENT, Symbol};
use crate::verdict::{Dropped, Facet};

/// The pattern that a certificate shows, with the roles of its operations (as entry indexes).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Shape {
    /// A rejected condition observed the value that it required.
    RefusedItsOwn {
        refused: usize,
    },
    /// An applied condition replaced a value other than the required one.
    AcceptedAnother {
        accepted: usize,
    },
    /// A write replaced its own value.
    MetItself {
        writer: usize,
    },
    /// An observed value cannot have been stored.
    Unwritten(Unwritten),
    /// A true condition was rejected, without an old image.
    RefusedOpaquely {
        refused: usize,
    },
    /// Operations replaced the same value.
    CompetingWrites(CompetingWrites),
    /// A condition held on a value that had been replaced; `also` are the other causes that fit.
    HeldOnOld {
        back: Reappearance,
        also: Vec<&'static str>,
    },
    /// An old value was observed, with no proof that the newer one was lost.
    Stale(Stale),
    /// An old value reappeared and persisted.
    Reversion(Reversion),
    Other,
}

impl Shape {
    /// The anomaly's name, given the facet of the denied observation.
    fn name(&self, denied: Facet) -> &'static str {
        match self {
            Self::Unwritten(Unwritten { origin: Origin::Nobody | Origin::Future { .. }, .. })
                if denied == Facet::Conditions =>
            {
                anomaly::CONDITION_ACCEPTED
            }
            Self::CompetingWrites(CompetingWrites { between: None, .. }) | Self::Stale(_) | Self::Other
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
            Self::CompetingWrites(CompetingWrites { between: None, .. }) | Self::HeldOnOld { .. } => {
                anomaly::LOST_UPDATE
            }
            Self::MetItself { .. } | Self::CompetingWrites(_) => anomaly::DOUBLE_APPLY,
            Self::Stale(_) => anomaly::STALE_READ,
            Self::Reversion(undone) => undone.causes.main.name(),
            Self::Other => anomaly::NONLINEARIZABLE,
        }
    }

    /// The reappearance of an old value, if the shape has one.
    fn back(&self) -> Option<&Reappearance> {
        match self {
            Self::HeldOnOld { back, .. }
            | Self::Stale(Stale { back, .. })
            | Self::Reversion(Reversion { back, .. }) => Some(back),
            _ => None,
        }
    }

    /// The entries that the explanation cites, which may be outside the certificate. Empty for the shapes that cite no
    /// further entry, such as an aborted read.
    fn witnesses(&self) -> Vec<usize> {
        match self {
            Self::Stale(Stale { back, overwritten, .. }) => {
                [back.newer].into_iter().chain(*overwritten).collect()
            }
            Self::Reversion(Reversion { back, before, .. }) => {
                [back.newer].into_iter().chain(*before).collect()
            }
            Self::HeldOnOld { back, .. } => vec![back.newer],
            Self::CompetingWrites(CompetingWrites { heirs, spells, between, .. }) => {
                let spells = spells.iter().flatten();
                heirs.iter().chain(spells).chain(between).copied().collect()
            }
            _ => Vec::new(),
        }
    }
}

/// A finding, with what it excludes from the rest of the check.
pub(crate) struct Classified {
    pub(crate) finding: Finding,
    /// The observation that it denies.
    pub(crate) denied: Denied,
    /// `denied`, then the other observations that its cause explains.
    pub(crate) excluded: Vec<Denied>,
    /// If an old value reappeared and persisted, the last operation that saw it. All writes of one rollback share it.
    pub(crate) rollback: Option<usize>,
    /// If the undone writes had been read, when the last of those reads began.
    pub(crate) last_witness: Option<Moment>,
    /// Whether its exclusions can affect only proofs of which the excluded operations are members.
    pub(crate) is_local: bool,
}

/// Builds the finding for a certificate, with the observations to exclude from the rest of the check. It denies one of
/// `all_cures` if there are any, preferably one whose facet is `sort`. `recorded` is the register's history before any exclusion,
/// and `history` the one in which the certificate was found. `lags` is true if stale reads explain the register's whole history.
pub(crate) fn finding(
    recorded: &Object<'_>,
    history: &Weakening<'_, '_>,
    certificate: &Core,
    all_cures: &[(usize, Facet)],
    sort: Facet,
    lags: bool,
) -> Classified {
    let (object, members) = (history.object, &certificate.members);
    let case = Classifier { recorded, object, writers: &history.writers, members };
    let of_sort: Vec<_> = all_cures.iter().copied().filter(|&(_, facet)| facet == sort).collect();
    let cures = if of_sort.is_empty() { all_cures } else { &of_sort };
    // Choose the shape and the observation to deny.
    let shape = case.shape_with(cures);
    let denied = case.denied(&shape, cures);
    let stale = lags.then(|| case.as_stale_read(&shape, denied, all_cures)).flatten();
    let (shape, denied, fitting) = stale.unwrap_or((shape, denied, Vec::new()));
    let context = case.helpful(&shape);
    let (others, count) = if denied == case.named(&shape) { case.explained(&shape) } else { (Vec::new(), 1) };
    // Name the anomaly, and list the other causes that fit.
    let (name, shape) = case.name(shape, denied);
    let ops = members.iter().map(|&entry| object.operation(entry).index).collect();
    let is_undiagnosed = !certificate.irreducible && shape == Shape::Other && !lags;
    let name = if lags && (!fitting.is_empty() || !certificate.irreducible) {
        causes(Evidence::PASSING_LAG).main.name()
    } else if is_undiagnosed {
        anomaly::NONLINEARIZABLE
    } else {
        name
    };
    let causes = [vec![name], case.also_fits(&shape, denied), fitting].concat();
    let mut finding = Finding::new(name, object.key, ops, case.facts(&shape, denied))
        .with_context(context)
        .named_after_mildest(&causes);
    finding.cause = case.cause(&shape, denied).map(|op| (&object.ops[op]).into());
    finding.absence = case.absence(&shape);
    finding.undiagnosed = is_undiagnosed;
    finding.count = count.max(1) as u64;
    finding.anomaly.irreducible = certificate.irreducible;
    if members.len() <= COMPARED {
        finding.anomaly.cycle = cycle::find(object, &history.writers, members);
    }
    // Record what the rest of the check must ignore.
    let excluded: Vec<Denied> =
        [denied].into_iter().chain(others.into_iter().filter(|&other| other != denied)).collect();
    let dropped = |one: &Denied| Dropped::whole(Some(object.ops[one.op].index), one.facet);
    finding.anomaly.dropped = excluded.iter().map(dropped).collect();
    let rollback = match &shape {
        Shape::Reversion(undone) if undone.failed.is_none() => {
            undone.missed.last().map(|&at| case.entry(at).op)
        }
        _ => None,
    };
    let last_witness = match &shape {
        Shape::Reversion(undone) => undone.reads.last().map(|&at| case.entry(at).call),
        _ => None,
    };
    let is_local = excluded.iter().all(|&one| case.is_local(one));
    Classified { finding, denied, excluded, rollback, last_witness, is_local }
}

/// The largest certificate whose members are compared pairwise. Larger ones take minutes and are unreadable anyway.
const COMPARED: usize = 24;

/// A certificate, with the history in which it is classified.
struct Classifier<'c, 'h> {
    /// The object with all its observations.
    recorded: &'c Object<'h>,
    /// The object without what earlier findings excluded.
    object: &'c Object<'h>,
    /// The entries that write each value.
    writers: &'c Buckets,
    /// The certificate's entries, in order of invocation.
    members: &'c [usize],
}

impl Classifier<'_, '_> {
    fn entry(&self, at: usize) -> &Entry {
        &self.object.entries[at]
    }

    /// Whether excluding this observation can affect only proofs of which its operation is a member. True for a read's result, an
    /// old image, and the acknowledgement of the only write of a non-null value.
    fn is_local(&self, denied: Denied) -> bool {
        let is_unique = |at: usize| {
            let new = self.entry(at).action.wrote();
            new.is_some_and(|new| new != ABSENT && self.writers.of(new).len() == 1)
        };
        match denied.facet {
            Facet::Reads | Facet::Images => true,
            Facet::Conditions => false,
            Facet::Acknowledgements => {
                self.object.entries.binary_search_by_key(&denied.op, |entry| entry.op).is_ok_and(is_unique)
            }
        }
    }

    /// The shape of the certificate, revised if the cure to deny is a read. The first rule that matches may blame a
    /// write or later reads. If that one read being stale explains the certificate too, the result describes the stale
    /// read.
    fn shape_with(&self, cures: &[(usize, Facet)]) -> Shape {
        let shape = self.shape();
        let denied = self.denied(&shape, cures);
        let read = cures.iter().find(|&&(at, facet)| facet == Facet::Reads && self.entry(at).op == denied.op);
        let Some(&(read, _)) = read else { return shape };
        let of_the_read = match &shape {
            Shape::CompetingWrites(rivals) => {
                self.return_after_rival(rivals, read).map(|back| self.shape_of_return(back))
            }
            // The newer value was seen again, so the response in between is the stale one.
            Shape::Stale(Stale { later: Some(_), back, .. }) if back.seer == read => None,
            _ => shape
                .back()
                .filter(|back| cures.contains(&(back.newer, Facet::Reads)))
                .and_then(|back| self.missed_write(back, self.also_fits(&shape, denied)))
                // Of two explanations by stale reads, prefer the one that needs fewer.
                .filter(|other| !matches!(&shape, Shape::Stale(own) if own.reads.len().max(1) < other.reads.len()))
                .map(Shape::Stale),
        };
        // The condition may be right, and the read the one that saw an old value.
        let instead = || {
            let back = matches!(shape, Shape::HeldOnOld { .. })
                .then(|| self.return_after(&[read], self.members))??;
            // A value whose write began only after the other had completed is not the older one.
            let is_in_time = |at| Some(self.entry(at).call) < self.entry(back.newer).ret;
            let may_be_older = back.old == ABSENT || self.writers(back.old).any(is_in_time);
            Some(self.shape_of_return(back)).filter(|shape| may_be_older && matches!(shape, Shape::Stale(_)))
        };
        of_the_read.or_else(instead).unwrap_or(shape)
    }

    /// The shape that the first matching rule in the module's header gives.
    fn shape(&self) -> Shape {
        self.contradiction()
            .or_else(|| self.met_itself())
            .or_else(|| self.unwritten().map(Shape::Unwritten))
            .or_else(|| self.refused_opaquely())
            .or_else(|| self.rivals())
            .or_else(|| if self.members.len() <= COMPARED { self.came_back() } else { None })
            .unwrap_or(Shape::Other)
    }

    /// The anomaly's name, and the shape to report. If `shape` blames another operation than the denied one, the result is the
    /// generic name for the denied observation, with `Shape::Other`. A denied read that only reveals a write's fault keeps the
    /// shape.
    fn name(&self, shape: Shape, denied: Denied) -> (&'static str, Shape) {
        let was_refused = self.object.ops[denied.op].outcome() == Outcome::Fail;
        let is_about_it = match &shape {
            // A rejection may be wrong whatever value it observed.
            Shape::Unwritten(_) if denied.facet == Facet::Conditions && was_refused => false,
            Shape::Unwritten(Unwritten { seer, .. }) if self.entry(*seer).op == denied.op => true,
            _ => {
                let named = self.named(&shape);
                // A read may reveal the fault of a write, and be the only observation that can be excluded.
                let is_of_a_write = [Facet::Conditions, Facet::Acknowledgements].contains(&named.facet);
                let shows_it = is_of_a_write && denied.facet == Facet::Reads;
                shows_it || named.op == denied.op
            }
        };
        if is_about_it {
            return (shape.name(denied.facet), shape);
        }
        (self.plain_name(denied), Shape::Other)
    }

    /// The generic anomaly name for a wrong observation of this facet, such as `stale-read` for a read's result.
    fn plain_name(&self, denied: Denied) -> &'static str {
        let was_refused = self.object.ops[denied.op].outcome() == Outcome::Fail;
        match denied.facet {
            Facet::Reads => anomaly::STALE_READ,
            Facet::Images => anomaly::STALE_IMAGE,
            Facet::Conditions if was_refused => anomaly::CONDITION_REFUSED,
            Facet::Conditions => anomaly::CONDITION_ACCEPTED,
            Facet::Acknowledgements => anomaly::LOST_WRITE,
        }
    }

    /// Reclassifies the certificate when stale reads explain the whole object. Returns the shape that blames a read,
    /// that read, and the names of all causes that fit. `None` if the name is not yet `stale-read` and no read is a
    /// cure.
    fn as_stale_read(
        &self,
        shape: &Shape,
        denied: Denied,
        cures: &[(usize, Facet)],
    ) -> Option<(Shape, Denied, Vec<&'static str>)> {
        let of = |&(at, facet): &(usize, Facet)| Denied { op: self.entry(at).op, facet };
        let (name, _) = self.name(shape.clone(), denied);
        let all = cures.iter().map(|cure| self.plain_name(of(cure)));
        let fitting =
            [name].into_iter().chain(all).filter(|&name| name != anomaly::NONLINEARIZABLE).collect();
        if name == anomaly::STALE_READ {
            return Some((shape.clone(), denied, fitting));
        }
        if let Shape::Reversion(undone) = shape
            && let Some(stale) = self.stale_before_applied(&undone.back, cures)
        {
            let read = of(&(stale.back.seer, Facet::Reads));
            return Some((Shape::Stale(stale), read, fitting));
        }
        let reads = cures.iter().filter(|&&(_, facet)| facet == Facet::Reads).map(|cure| {
            let shape = self.return_after(&[cure.0], self.members).map(|back| self.shape_of_return(back));
            (
                shape.filter(|shape| matches!(shape, Shape::Stale(stale) if stale.back.seer == cure.0)),
                of(cure),
            )
        });
        let (shape, read) = reads.max_by_key(|(shape, read)| (shape.is_some(), *read == denied))?;
        Some((shape.unwrap_or(Shape::Other), read, fitting))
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

    /// The entries that wrote or may have written a value, in order of invocation.
    fn writers(&self, value: Symbol) -> impl Iterator<Item = usize> {
        self.writers.of(value).iter().copied()
    }

    /// The only writer of a value; none if there are several, or for absence. A CAS from the value to itself does not count.
    fn only_writer(&self, value: Symbol) -> Option<usize> {
        let brings = |&at: &usize| !matches!(self.entry(at).action, Action::Cas { old, .. } if old == value);
        let mut writers = self.writers(value).filter(brings);
        writers.next().filter(|_| value != ABSENT && writers.next().is_none())
    }

    /// The values that this one depends on: itself, then the value that its only writer required if that is a CAS, and so on.
    /// Stops at a repeated value, or after `cycle::LONGEST_CHAIN` values.
    fn chain(&self, value: Symbol) -> Vec<Symbol> {
        let mut chain = vec![value];
        let mut passed = HashSet::from([value]);
        while let Some(writer) = chain.last().and_then(|&last| self.only_writer(last)) {
            match self.entry(writer).action {
                Action::Cas { old, .. } if chain.len() < cycle::LONGEST_CHAIN && passed.insert(old) => {
                    chain.push(old);
                }
                _ => break,
            }
        }
        chain
    }

    /// The value that a write definitely replaced: the one that its condition required, or its old image if the write
    /// is a member.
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

    /// Whether the value's only write may have been applied twice, because it was indeterminate or retried.
    fn was_unanswered(&self, value: Symbol) -> bool {
        self.only_writer(value).is_some_and(|writer| self.object.operation(writer).may_have_been_resent())
    }

    /// The value that the register definitely held right after the entry `at`: what it wrote if it was acknowledged, or else what
    /// it saw. `None` if neither is known.
    fn in_force_after(&self, at: usize) -> Option<Symbol> {
        self.entry(at).ret.and_then(|_| self.entry(at).action.wrote()).or(self.entry(at).saw())
    }

    /// The history indexes of the operations that a finding shows beside its certificate: the writers of the values that the
    /// members saw, failed writes of those values, and the operations that the explanation cites.
    fn helpful(&self, shape: &Shape) -> Vec<u64> {
        let mut helpful = shape.witnesses();
        if let Some(Reappearance { past: Supersession::Written { last }, .. }) = shape.back() {
            helpful.push(*last);
        }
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
        if let Shape::Unwritten(Unwritten { origin: Origin::Aborted { failed }, .. })
        | Shape::Reversion(Reversion { failed: Some(failed), .. }) = shape
        {
            context.push(self.object.ops[*failed].index);
        }
        if let Shape::Stale(Stale { later: Some(later), .. })
        | Shape::Reversion(Reversion { again: later, .. }) = shape
        {
            context.push(self.object.ops[*later].index);
        }
        context
    }
}
