//! Whether a response that missed a write was stale, or the write was undone. The operations that follow decide.
//!
//! A response was certainly stale if something newer was observed after it. Otherwise an undone write fits: `lost-write`,
//! `resurrected` for a delete, or `double-apply` if the old value's write may have been sent again. A stale read fits as well,
//! and is the name, if only reads missed the write, and it was observed meanwhile, was overwritten, or was missed only once.
//! A failed write of the old value that fits makes an undone write an `aborted-read`.
//!
//! For example, after write 1, write 2, the reads 1, 2 are a `stale-read`, and the reads 1, 1 a `lost-write`. Each query
//! takes a few passes over the key's entries.

use rustc_hash::{FxHashMap, FxHashSet};

use super::{Case, Reappearance, Shape, Supersession};
use crate::anomaly::{ABORTED_READ, DOUBLE_APPLY, LOST_WRITE, RESURRECTED};
use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::general::END;
use crate::linearizability::register::object::{Action, Entry};
use crate::specification::register::{ABSENT, Symbol};
use crate::verdict::Facet;

/// How many responses are examined individually after the first that a repeated write of their value may explain.
pub(super) const DOUBTFUL: usize = 8;

/// A response that is, or may be, only stale.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stale {
    pub(super) back: Reappearance,
    /// The operation (not entry) that observed something newer at that time or later.
    pub(super) later: Option<usize>,
    /// The entry that shows that the missed write was overwritten.
    pub(super) overwritten: Option<usize>,
    /// All reads that are stale in the same way.
    pub(super) reads: Vec<usize>,
    /// The other causes that fit.
    pub(super) also: Vec<&'static str>,
}

/// An old value that reappeared and persisted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reversion {
    pub(super) back: Reappearance,
    /// Another entry that missed the write.
    pub(super) again: usize,
    /// An entry that saw the old value before, if its write was indeterminate or retried.
    pub(super) before: Option<usize>,
    /// The entries that saw the old value again.
    pub(super) missed: Vec<usize>,
    /// The acknowledged writes that were undone: all deletes, or none.
    pub(super) writes: Vec<usize>,
    /// The reads that had seen these writes.
    pub(super) reads: Vec<usize>,
    /// A failed operation (not entry) that would have brought the old value back.
    pub(super) failed: Option<usize>,
}

impl Reversion {
    /// The causes that fit. The name comes first.
    pub(super) fn causes(&self) -> Vec<&'static str> {
        self.failed
            .map(|_| ABORTED_READ)
            .into_iter()
            .chain(losses(self.back.new, self.before.is_some()))
            .collect()
    }
}

/// The causes that would undo the write of `new`, the most specific first.
pub(super) fn losses(new: Symbol, may_be_repeated: bool) -> Vec<&'static str> {
    let causes = [(RESURRECTED, new == ABSENT), (DOUBLE_APPLY, may_be_repeated), (LOST_WRITE, new != ABSENT)];
    causes.into_iter().filter_map(|(name, fits)| fits.then_some(name)).collect()
}

impl<'c> Case<'c, '_> {
    pub(super) fn is_read(&self, at: usize) -> bool {
        matches!(self.entry(at).action, Action::Read(_))
    }

    pub(super) fn places(&self) -> std::ops::Range<usize> {
        0..self.object.entries.len()
    }

    /// Classifies the reappearance of an old value.
    pub(super) fn shape_of_return(&self, back: Reappearance) -> Shape {
        if let Some(stale) = self.deleted_before(&back) {
            let later = Some(self.entry(back.seer).op);
            return Shape::Stale(Stale {
                back: stale,
                later,
                overwritten: None,
                reads: vec![],
                also: vec![],
            });
        }
        let seer = self.entry(back.seer);
        let missed = self.missed_by(&back);
        let last = *missed.last().unwrap_or(&back.seer);
        // A write that acts on the old value is no stale read, so what is newer is not judged by what follows it.
        let reads = missed.iter().filter(|&&at| at >= back.seer).take_while(|&&at| self.is_read(at));
        let newer = self.newer_responses(&back, *reads.last().unwrap_or(&back.seer));
        let (begun, ended) =
            (newer.last().map(|entry| entry.call), newer.iter().filter_map(|entry| entry.ret).max());
        let is_refuted = |at: usize| self.entry(at).ret < begun;
        let before = self.seen_before(&back);
        let first = missed.iter().copied().filter(|&at| !is_refuted(at)).min_by_key(|&at| self.entry(at).ret);
        let failed = first.and_then(|first| self.failed_rewrite(&back, first));
        let causes = losses(back.new, before.is_some()).into_iter().chain(failed.map(|_| ABORTED_READ));
        let also = |fits: bool| if fits { causes.clone().collect() } else { Vec::new() };
        // A CAS that leaves the value unchanged counts as a read.
        if matches!(seer.action, Action::Cas { new, .. } if new != back.old) {
            return Shape::HeldOnOld { back, also: also(!is_refuted(back.seer)) };
        }
        let tail: Vec<usize> =
            missed.iter().copied().filter(|&at| Some(self.entry(at).call) > ended).collect();
        let mut others = tail.iter().copied().filter(|&at| at != back.seer);
        let (again, overwritten) = if self.is_read(back.seer) {
            let written =
                others.clone().find(|&at| !self.is_read(at)).or_else(|| self.acted_on_old(&back, ended));
            let twice = tail.len().checked_sub(2).map(|at| tail[at]);
            let twice = twice.filter(|&at| self.entry(back.newer).precedes(self.entry(at)));
            let overwritten = twice.and_then(|twice| self.overwritten(&back, twice));
            (written.or(others.next().filter(|_| twice.is_some() && overwritten.is_none())), overwritten)
        } else {
            (others.next().filter(|_| tail.contains(&back.seer)), None)
        };
        if let Some(again) = again.filter(|_| !is_refuted(back.seer)) {
            let (writes, reads) = self.undone(&back, last);
            let missed = missed.into_iter().filter(|&at| !is_refuted(at)).collect();
            return Shape::Reversion(Reversion { back, again, before, missed, writes, reads, failed });
        }
        let is_stale =
            |&at: &usize| self.is_read(back.seer) && self.is_read(at) && (again.is_none() || is_refuted(at));
        let reads: Vec<usize> = missed.into_iter().filter(is_stale).collect();
        let later = newer.iter().find(|entry| seer.precedes(entry));
        let later = later.or_else(|| newer.iter().find(|entry| !entry.precedes(seer))).map(|entry| entry.op);
        let also = also(!is_refuted(back.seer) && !reads.iter().any(|&at| is_refuted(at)));
        Shape::Stale(Stale { back, later, overwritten: overwritten.filter(|_| later.is_none()), reads, also })
    }

    /// An alternative explanation when only reads saw the newer value: they were stale, and the old value never went away.
    /// The newer value must also have been possible before the old one, as absence always is.
    pub(super) fn missed_write(&self, back: &Reappearance, also: Vec<&'static str>) -> Option<Stale> {
        let chain = self.unbroken(back);
        let is_of_chain = |value: Option<Symbol>| value.is_some_and(|value| chain.contains(&value));
        let shows = |&at: &usize| {
            is_of_chain(self.in_force_after(at)) && self.entry(at).precedes(self.entry(back.newer))
        };
        let (earliest, shown) = match self.only_writer(back.old) {
            Some(writer) => {
                let earliest = self.places().filter(shows).min_by_key(|&at| self.entry(at).ret)?;
                (earliest, Some(writer).filter(shows).unwrap_or(earliest))
            }
            None => self.writers(back.old).filter(shows).last().map(|at| (at, at))?,
        };
        let (first, last) = (self.entry(earliest), self.entry(*self.missed_by(back).last()?));
        let may_precede =
            |at: usize| !first.precedes(self.entry(at)) && !is_of_chain(self.entry(at).action.saw());
        let existed = back.new == ABSENT || self.writers(back.new).any(may_precede);
        let between =
            self.places().filter(|&at| first.precedes(self.entry(at)) && self.entry(at).precedes(last));
        let (mut reads, others): (Vec<usize>, Vec<usize>) = between.partition(|&at| self.is_read(at));
        let is_unbroken =
            others.into_iter().filter_map(|at| self.in_force_after(at)).all(|value| chain.contains(&value));
        reads.retain(|&at| self.entry(at).saw() == Some(back.new));
        let new = self.in_force_after(shown)?;
        let missed =
            Reappearance { seer: back.newer, newer: shown, old: back.new, new, past: Supersession::NoWay };
        let later = Some(self.entry(back.seer).op);
        (existed && is_unbroken).then_some(Stale { back: missed, later, overwritten: None, reads, also })
    }

    /// An alternative explanation when an indeterminate write seemed applied already: the reads that showed it were stale,
    /// and it was applied later. One of them must be among the `cures`.
    pub(super) fn stale_before_applied(
        &self,
        back: &Reappearance,
        cures: &[(usize, Facet)],
    ) -> Option<Stale> {
        let spent = self.spent(back.old, back.newer).pop()?;
        let (shown, newer) = (self.entry(spent.shown), self.entry(back.newer));
        let next_write =
            self.writers(back.old).map(|at| self.entry(at).call).find(|&call| Some(call) > shown.ret);
        let is_stale = |&at: &usize| {
            let entry = self.entry(at);
            entry.action == Action::Read(back.old)
                && self.entry(spent.after).precedes(entry)
                && !newer.precedes(entry)
                && entry.ret < Some(next_write.unwrap_or(END))
        };
        let new = self.in_force_after(spent.after)?;
        cures.contains(&(spent.shown, Facet::Reads)).then(|| Stale {
            back: Reappearance {
                seer: spent.shown,
                newer: spent.after,
                old: back.old,
                new,
                past: Supersession::NoWay,
            },
            later: None,
            overwritten: Some(back.newer),
            reads: self.places().filter(is_stale).collect(),
            also: Vec::new(),
        })
    }

    /// The old value, and those from which conditions and old images lead to it without passing the newer value.
    fn unbroken(&self, back: &Reappearance) -> FxHashSet<Symbol> {
        let mut chain: FxHashSet<Symbol> = [back.old].into_iter().collect();
        let mut at = back.old;
        while let Some(below) = self.only_writer(at).and_then(|writer| self.entry(writer).action.saw())
            && below != back.new
            && self.only_writer(below).is_some()
            && chain.insert(below)
        {
            at = below;
        }
        chain
    }

    /// `back.seer`, and the other entries that saw the old value after a newer one although it was not written again, until
    /// a write replaced it.
    fn missed_by(&self, back: &Reappearance) -> Vec<usize> {
        let seer = self.entry(back.seer);
        // A delete that wrongly found nothing may itself explain the absence that follows.
        let rewrites = seer.action.wrote() == Some(back.old);
        let overwritten = self.overwrites(back).filter_map(|at| self.entry(at).ret).min();
        let overwritten = overwritten.filter(|_| self.is_read(back.seer)).unwrap_or(END);
        let sees = |&at: &usize| {
            let entry = self.entry(at);
            let is_after =
                self.entry(back.newer).precedes(entry) || (self.is_read(at) && entry.call > overwritten);
            at != back.seer
                && entry.saw() == Some(back.old)
                && is_after
                && (!rewrites || entry.precedes(seer))
        };
        let mut missed: Vec<usize> = self.places().filter(sees).collect();
        if self.only_writer(back.old).is_none() {
            let is_past =
                |&at: &usize| self.not_brought_back((back.old, at), (back.new, back.newer)).is_some();
            // The later a read ends, the more writes may explain it. Others may be such a write themselves.
            missed.index_sort_by_key(|&at| self.entry(at).ret);
            let reads: Vec<usize> = missed.iter().copied().filter(|&at| self.is_read(at)).collect();
            let until = reads[..reads.partition_point(is_past)].last().and_then(|&at| self.entry(at).ret);
            let doubtful = missed.split_off(missed.partition_point(|&at| self.entry(at).ret <= until));
            missed.extend(doubtful.into_iter().take(DOUBTFUL).filter(is_past));
        }
        missed.push(back.seer);
        missed.sort_unstable();
        let replaces = |&&at: &&usize| at > back.seer && self.entry(at).action.wrote().is_some();
        let replaced = missed.iter().find(replaces).and_then(|&at| self.entry(at).ret).unwrap_or(END);
        missed.retain(|&at| self.entry(at).call < replaced);
        missed
    }

    /// The acknowledged writes that certainly came after the old value.
    fn overwrites(&self, back: &Reappearance) -> impl Iterator<Item = usize> {
        let (old, only) = (back.old, self.only_writer(back.old));
        let old_by = self.old_by(back).min(only.and_then(|at| self.entry(at).ret).unwrap_or(END));
        self.places().filter(move |&at| {
            let entry = self.entry(at);
            let is_after = entry.call > old_by || (only.is_some() && entry.saw() == Some(old));
            entry.ret.is_some() && entry.action.wrote().is_some_and(|new| new != old) && is_after
        })
    }

    /// A moment after which every operation that begins comes after the old value's write.
    fn old_by(&self, back: &Reappearance) -> Moment {
        let ended = |at: usize| self.entry(at).ret.unwrap_or(END);
        match back.past {
            Supersession::Replaced | Supersession::NoWay => ended(back.newer),
            Supersession::Shown { shown: at, .. } | Supersession::Written { last: at } => ended(at),
            Supersession::Initial => Moment::START,
        }
    }

    /// Values that are certainly newer than the old one, and were stored before `last` saw that again, or over
    /// such a value.
    fn newer_values(&self, back: &Reappearance, last: usize) -> FxHashSet<Symbol> {
        let (old_by, older) = (self.old_by(back), self.replaced_for(back.old, back.seer));
        let evident = |&at: &usize| self.entry(at).call > old_by && self.entry(at).precedes(self.entry(last));
        // A value that was observed before any write of it began proves nothing.
        let was_written = |at: usize, value| {
            self.writers(value)
                .next()
                .is_some_and(|writer| Some(self.entry(writer).call) < self.entry(at).ret)
        };
        let all = self.places().filter(evident);
        let values: FxHashSet<Symbol> =
            all.filter_map(|at| self.in_force_after(at).filter(|&value| was_written(at, value))).collect();
        let is_below = |value| older.contains(&value) && self.only_writer(value).is_some();
        let mut newer: FxHashSet<Symbol> = values
            .into_iter()
            .filter(|&value| value != back.old && !is_below(value))
            .chain([back.new])
            .collect();
        // Whatever replaced one of them is newer still.
        let once = |value: Option<Symbol>| {
            value.filter(|&value| value != back.old && self.writers.of(value).len() == 1 && value != ABSENT)
        };
        let steps =
            self.object.entries.iter().filter_map(|entry| once(entry.saw()).zip(once(entry.action.wrote())));
        let heirs: FxHashMap<Symbol, Symbol> = steps.collect();
        for mut value in newer.iter().copied().collect::<Vec<_>>() {
            while let Some(&heir) =
                heirs.get(&value).filter(|&&heir| !older.contains(&heir) && newer.insert(heir))
            {
                value = heir;
            }
        }
        newer
    }

    /// The responses that saw a newer value, in order of invocation, unless it may have been written again since `last`
    /// began. Excluded ones count too, so that no finding denies what another one quotes.
    fn newer_responses(&self, back: &Reappearance, last: usize) -> Vec<&'c Entry> {
        let (seer, start) = (self.entry(back.seer), self.entry(last).call);
        let rewritten_from = |value: Symbol| {
            let is_open = |&at: &usize| {
                self.entry(at).ret.is_none_or(|ret| ret > start) && self.below(at) != Some(value)
            };
            let writer = self.only_writer(value).is_none().then(|| self.writers(value).find(is_open));
            (value, writer.flatten().map_or(END, |at| self.entry(at).call))
        };
        let newer: FxHashMap<Symbol, Moment> =
            self.newer_values(back, last).into_iter().map(rewritten_from).collect();
        let counts = |entry: &&Entry| {
            let is_own = matches!(entry.action, Action::Write { new, replaced } if replaced == Some(new));
            let from = entry.saw().filter(|_| !is_own).and_then(|value| newer.get(&value));
            from.is_some_and(|&from| entry.precedes(seer) || entry.ret < Some(from))
        };
        self.recorded.entries.iter().filter(counts).collect()
    }

    /// A conditional write, begun after `since`, that acted on the old value without returning it: an indeterminate one whose
    /// value was seen, or one that was rejected although it required the newer value.
    fn acted_on_old(&self, back: &Reappearance, since: Option<Moment>) -> Option<usize> {
        let newer = self.entry(back.newer);
        let may_follow = |entry: &&Entry| {
            entry.action.wrote().is_some_and(|value| value != back.new) && !entry.precedes(newer)
        };
        let next_write = self.object.entries.iter().find(may_follow).map_or(END, |entry| entry.call);
        let seen: FxHashSet<Symbol> = self.object.entries.iter().filter_map(Entry::saw).collect();
        let is_once = self.only_writer(back.old).is_some();
        self.places().find(|&at| {
            let entry = self.entry(at);
            let acted = || match entry.action {
                Action::Refused { old, met: None, .. } => old == back.new && entry.ret < Some(next_write),
                Action::Cas { old, new, .. } if old == back.old && is_once && entry.ret.is_none() => {
                    seen.contains(&new) && self.only_writer(new) == Some(at)
                }
                _ => false,
            };
            newer.precedes(entry) && Some(entry.call) > since && acted()
        })
    }

    /// An acknowledged write that may have overwritten the newer value, or a response that saw an indeterminate one. It does
    /// not count if two reads missed it as well: `twice` is the last but one.
    fn overwritten(&self, back: &Reappearance, twice: usize) -> Option<usize> {
        let newer = self.entry(back.newer);
        let is_another = |entry: &Entry| match entry.action {
            Action::Cas { old, .. } if old == back.old => false,
            action => action
                .wrote()
                .is_some_and(|new| new != back.new || newer.precedes(entry) || entry.ret.is_none()),
        };
        let indeterminate =
            self.object.entries.iter().filter(|entry| entry.ret.is_none() && is_another(entry));
        let mut first_call: FxHashMap<Symbol, Moment> = FxHashMap::default();
        for entry in indeterminate {
            entry
                .action
                .wrote()
                .filter(|&new| new != back.old)
                .map(|new| first_call.entry(new).or_insert(entry.call));
        }
        self.places().find(|&at| {
            let entry = self.entry(at);
            let sees_one = || {
                entry
                    .saw()
                    .and_then(|value| first_call.get(&value))
                    .is_some_and(|&call| Some(call) < entry.ret)
            };
            entry.ret > Some(self.entry(twice).call) && (is_another(entry) || sees_one())
        })
    }

    /// An entry that saw the old value before the newer one, if the old value's write may have been applied twice.
    fn seen_before(&self, back: &Reappearance) -> Option<usize> {
        let ended = self.entry(back.newer).ret;
        let saw_it = |&at: &usize| self.entry(at).saw() == Some(back.old) && self.entry(at).ret <= ended;
        self.was_unanswered(back.old).then(|| self.places().find(saw_it)).flatten()
    }

    /// The acknowledged writes that `last` missed, and the reads of their values. Deletes and other writes are kept apart,
    /// since undoing them has different names.
    fn undone(&self, back: &Reappearance, last: usize) -> (Vec<usize>, Vec<usize>) {
        let (old_by, last, writer) = (self.old_by(back), self.entry(last), self.only_writer(back.new));
        let is_undone = |&at: &usize| {
            let is_alike = |new: Symbol| (new == ABSENT) == (back.new == ABSENT);
            self.entry(at).action.wrote().is_some_and(is_alike) && self.entry(at).precedes(last)
        };
        let mut writes: Vec<usize> =
            self.overwrites(back).chain([back.newer]).chain(writer).filter(is_undone).collect();
        writes.sort_unstable();
        writes.dedup();
        let values: FxHashSet<Symbol> =
            writes.iter().filter_map(|&at| self.entry(at).action.wrote()).chain([back.new]).collect();
        let saw_one = |&at: &usize| {
            let entry = self.entry(at);
            let Action::Read(value) = entry.action else { return false };
            let first = self.writers(value).next().map(|writer| self.entry(writer).call);
            let is_newer = entry.call > old_by || self.only_writer(value).is_some();
            values.contains(&value) && is_newer && first < entry.ret && entry.call < last.call
        };
        (writes, self.places().filter(saw_one).collect())
    }
}
