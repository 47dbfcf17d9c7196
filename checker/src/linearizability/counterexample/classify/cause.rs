//! Finds the operation at fault in a finding, the responses that it explains, and the other causes that fit.
//!
//! This is part of naming a register's linearizability violation. A *shape* is the pattern that the minimal counterexample
//! shows, and the *denied* observation is the one that the finding blames. An *entry* is an operation that constrains the
//! order. "Operation (not entry)" means an index into `Object::ops` rather than `Object::entries`.

use super::missed_write::undone;
use super::{Classifier, CompetingWrites, Denied, Origin, Reappearance, Reversion, Shape, Unwritten};
use crate::anomaly::CONDITION_ACCEPTED;
use crate::finding::cause::{Cause, causes};
use crate::linearizability::register::object::{Action, Entry};
use crate::specification::register::ABSENT;
use crate::verdict::Facet;

impl Classifier<'_, '_> {
    /// The operation (not entry) at fault, by which findings about the same fault are grouped: the failed or future write whose
    /// value was seen, the lost one of competing writes, or the write that a response missed. `None` for a shape without such a
    /// write.
    pub(super) fn cause(&self, shape: &Shape, denied: Denied) -> Option<usize> {
        let write = |back: &Reappearance| {
            let newer = self.entry(back.newer);
            let in_time = |&at: &usize| Some(self.entry(at).call) < newer.ret;
            let writer = self.writers(back.new).take_while(in_time).last();
            writer.filter(|_| newer.action.wrote().is_none()).map_or(newer.op, |at| self.entry(at).op)
        };
        match shape {
            Shape::Unwritten(Unwritten { origin: Origin::Aborted { failed }, .. })
            | Shape::Reversion(Reversion { failed: Some(failed), .. }) => Some(*failed),
            Shape::Unwritten(Unwritten { origin: Origin::Future { writer }, .. }) => {
                Some(self.entry(*writer).op)
            }
            Shape::CompetingWrites(rivals) => self.abandoned(rivals, denied).map(|entry| entry.op),
            _ => shape.back().map(write),
        }
    }

    /// The anomaly names of the causes that fit this shape. May include the name that the finding itself gets.
    pub(super) fn also_fits(&self, shape: &Shape, denied: Denied) -> Vec<&'static str> {
        // Without an old image, nothing shows that the condition was evaluated on the value that it required.
        let is_blind = |at: usize| matches!(self.entry(at).action, Action::Cas { replaced: None, .. });
        let (mut causes, is_blind) = match shape {
            Shape::Stale(stale) => (stale.also.clone(), false),
            Shape::Reversion(reversion) => (reversion.causes.all().map(Cause::name).collect(), false),
            Shape::HeldOnOld { back, also } => (also.clone(), is_blind(back.seer)),
            Shape::CompetingWrites(rivals) => {
                let wrote = self.abandoned(rivals, denied).and_then(|entry| entry.action.wrote());
                let evidence = undone(wrote.unwrap_or(ABSENT), self.was_unanswered(rivals.value));
                let causes = causes(evidence).all().map(Cause::name).collect();
                (causes, rivals.heirs.iter().any(|&at| is_blind(at)))
            }
            _ => (Vec::new(), false),
        };
        causes.extend(is_blind.then_some(CONDITION_ACCEPTED));
        causes
    }

    /// Chooses which of the competing writes, which all replaced the same value, was lost: the first whose value later writes
    /// never replaced, or else the first that is not the denied one. If the latter is a delete, it is always chosen.
    fn abandoned(&self, rivals: &CompetingWrites, denied: Denied) -> Option<&Entry> {
        let mut heirs = rivals.heirs.iter().map(|&at| self.entry(at));
        let believed = heirs.clone().find(|heir| heir.op != denied.op);

        // There is no way to know whether the absence that a delete left was replaced.
        if believed.is_some_and(|heir| heir.action.wrote() == Some(ABSENT)) {
            return believed;
        }
        heirs.find(|heir| self.is_dead_end(heir)).or(believed)
    }

    /// Whether no write replaced this write's value, although a later write shows which value it replaced.
    fn is_dead_end(&self, write: &Entry) -> bool {
        let mut writes = self.object.entries.iter().filter(|entry| entry.action.wrote().is_some());
        let was_replaced = writes.clone().any(|other| other.saw() == write.action.wrote());

        // If no later write shows what it replaced, this write may simply be the key's last.
        !was_replaced && writes.any(|other| other.saw().is_some() && write.precedes(other))
    }

    /// The rejections without an old image that required the old value while an undone write may have been in force: no response saw
    /// the old value between the two. Like the reads of those writes, they were right, and would look wrong once the writes no longer count.
    fn rejections_by(&self, Reversion { back, writes, .. }: &Reversion) -> Vec<usize> {
        let mut newer =
            Vec::from_iter(writes.iter().copied().chain([back.newer]).chain(self.only_writer(back.new)));
        newer.sort_unstable();
        let saw_old =
            Vec::from_iter(self.object.entries.iter().filter(|entry| entry.saw() == Some(back.old)));
        let next_after = |ret| saw_old.get(saw_old.partition_point(|seer| Some(seer.call) < ret));

        let is_explained = |rejection: &Entry| {
            let begun = newer.partition_point(|&at| Some(self.entry(at).call) < rejection.ret);
            let Some(&write) = newer[..begun].last() else { return false };
            let in_force_by = self.entry(write).ret.or(self.entry(back.newer).ret);
            let was_undone = next_after(in_force_by).is_some_and(|seer| seer.precedes(rejection));
            let was_pending = next_after(rejection.ret).is_some_and(|seer| Some(seer.call) < in_force_by);
            !was_undone && !was_pending
        };
        let is_of_old =
            |entry: &Entry| matches!(entry.action, Action::Refused { old, met: None, .. } if old == back.old);
        self.positions().filter(|&at| is_of_old(self.entry(at)) && is_explained(self.entry(at))).collect()
    }

    /// Returns the observations to exclude together with the denied one, because the same cause explains them, and the
    /// number of wrong responses.
    pub(super) fn explained(&self, shape: &Shape) -> (Vec<Denied>, usize) {
        let each = |entries: &[usize], facet| -> Vec<Denied> {
            entries.iter().map(|&at| Denied { op: self.entry(at).op, facet }).collect()
        };
        let seers =
            |value| (0..self.object.entries.len()).filter(move |&at| self.entry(at).saw() == Some(value));
        match *shape {
            Shape::Stale(ref stale) => (each(&stale.reads, Facet::Reads), stale.reads.len()),
            Shape::Reversion(Reversion { failed: Some(_), ref missed, .. }) => (Vec::new(), missed.len()),
            Shape::Reversion(ref undone) => {
                let all = [
                    each(&undone.writes, Facet::Acknowledgements),
                    each(&undone.reads, Facet::Reads),
                    each(&self.rejections_by(undone), Facet::Conditions),
                ];
                (all.concat(), undone.missed.len())
            }
            Shape::Unwritten(Unwritten { seer, root, origin }) if self.writers(root).next().is_none() => {
                let has_failed = self.object.failed.iter().any(|failed| failed.action.wrote() == Some(root));
                match origin {
                    Origin::Aborted { failed } if self.may_be_applied(failed, root) => {
                        (Vec::new(), seers(root).count())
                    }
                    Origin::Aborted { .. } | Origin::Nobody
                        if (origin != Origin::Nobody || !has_failed) && self.is_read(seer) =>
                    {
                        let reads: Vec<usize> = seers(root).filter(|&at| self.is_read(at)).collect();
                        (each(&reads, Facet::Reads), reads.len())
                    }
                    _ => (Vec::new(), 1),
                }
            }
            _ => (Vec::new(), 1),
        }
    }
}
