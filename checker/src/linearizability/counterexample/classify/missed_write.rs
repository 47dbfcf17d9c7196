//! Collects the evidence about a register's response that missed a write: which other responses missed it, and what
//! came after.
//!
//! This is part of naming a register's linearizability violation. Operations are given as *entries* (indexes into
//! `Object::entries`); "operation (not entry)" means an index into `Object::ops`. An *excluded* response is one that an earlier
//! finding blamed and removed from the check.
//!
//! Most functions take a `Reappearance` named `back`: the entry `back.seer` saw the *old value*, although `back.newer`
//! had already written or seen the *newer value*.
//!
//! The old value was temporary if something newer was observed after it. It is permanent if a write acted on it, or if the
//! history ends with reads that miss the write. Each query takes a few passes over the key's entries.

use rustc_hash::{FxHashMap, FxHashSet};

use super::{Classifier, Reappearance, Shape, Supersession};
use crate::collections::index_sort::IndexSort;
use crate::finding::cause::{Cause, Causes, Evidence, MissedWrite, Persistence, Repetition, causes};
use crate::history::Moment;
use crate::linearizability::general::END;
use crate::linearizability::register::object::{Action, Entry};
use crate::linearizability::register::stale_reads::closing_reads;
use crate::specification::register::{ABSENT, Symbol};

/// The maximum number of responses tested one by one for whether a further write of the old value explains them.
pub(super) const DOUBTFUL: usize = 8;

/// A response that a stale read explains, without proof that a write was lost.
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
    /// Another operation (not entry) that missed the write.
    pub(super) again: usize,
    /// If the old value's write was indeterminate or retried: an entry that saw the old value before the newer one.
    pub(super) before: Option<usize>,
    /// The entries that saw the old value again.
    pub(super) missed: Vec<usize>,
    /// The acknowledged writes that were undone. Either all of them are deletes, or none is.
    pub(super) writes: Vec<usize>,
    /// The reads that had seen these writes.
    pub(super) reads: Vec<usize>,
    /// A failed operation (not entry) that would have brought the old value back.
    pub(super) failed: Option<usize>,
    pub(super) causes: Causes,
}

/// The evidence that the write of `new` was permanently undone. `is_resent`: the old value's write may have been sent again.
pub(super) fn undone(new: Symbol, is_resent: bool) -> Evidence {
    Evidence {
        is_old_state: false,
        persistence: Persistence::Permanent,
        missed: Some(if new == ABSENT { MissedWrite::Delete } else { MissedWrite::Update }),
        failed_write_fits: false,
        repetition: is_resent.then_some(Repetition::Likely),
    }
}

/// The responses that followed the reappearance of an old value.
pub(super) struct Aftermath<'c> {
    /// The responses that saw something newer, in order of invocation.
    pub(super) newer: Vec<&'c Entry>,
    /// The entries that saw the old value and ended before the last response in `newer` began.
    pub(super) temporary: Vec<usize>,
    /// The other entries that saw the old value.
    pub(super) lasting: Vec<usize>,
    /// An operation (not entry) that confirms the loss of the newer value.
    confirmation: Option<usize>,
    /// An entry that shows that the newer value was overwritten.
    overwritten: Option<usize>,
}

impl<'c> Classifier<'c, '_> {
    pub(super) fn is_read(&self, at: usize) -> bool {
        matches!(self.entry(at).action, Action::Read(_))
    }

    pub(super) fn positions(&self) -> std::ops::Range<usize> {
        0..self.object.entries.len()
    }

    /// Classifies the reappearance of an old value as a stale read, a CAS applied to the old value, or a permanent reversion.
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

        let aftermath = self.aftermath(&back);
        let before = self.seen_before(&back);
        let first_lasting = aftermath.lasting.iter().copied().min_by_key(|&at| self.entry(at).ret);
        let failed = first_lasting.and_then(|first| self.failed_rewrite(&back, first));

        // A CAS that leaves the value unchanged counts as a read.
        let is_applied = matches!(self.entry(back.seer).action, Action::Cas { new, .. } if new != back.old);
        let causes = causes(Evidence {
            is_old_state: !is_applied,
            persistence: self.persistence(&back, &aftermath),
            failed_write_fits: failed.is_some(),
            ..undone(back.new, before.is_some())
        });

        if is_applied {
            let also = causes.all().filter(|&cause| cause != Cause::Unexplained).map(Cause::name).collect();
            return Shape::HeldOnOld { back, also };
        }
        let Some(again) = aftermath.confirmation.filter(|_| causes.main != Cause::Lag) else {
            return Shape::Stale(self.stale(back, aftermath, &causes));
        };
        let missed = aftermath.lasting;
        let (writes, reads) = self.undone(&back, *missed.last().unwrap_or(&back.seer));
        Shape::Reversion(Reversion { back, again, before, missed, writes, reads, failed, causes })
    }

    fn persistence(&self, back: &Reappearance, aftermath: &Aftermath<'_>) -> Persistence {
        if aftermath.temporary.contains(&back.seer) {
            return Persistence::Temporary;
        }
        if aftermath.confirmation.is_some() {
            return Persistence::Permanent;
        }

        // These reads become one finding. If one of them was certainly stale, a lost write cannot explain them all.
        let has_stale_read =
            self.is_read(back.seer) && aftermath.temporary.iter().any(|&at| self.is_read(at));
        if has_stale_read { Persistence::Temporary } else { Persistence::Unknown }
    }

    fn stale(&self, back: Reappearance, aftermath: Aftermath<'_>, causes: &Causes) -> Stale {
        let Aftermath { newer, temporary: mut reads, lasting, confirmation, overwritten } = aftermath;
        // Reads that miss the write again until the history ends are left for a finding of their own.
        let is_lasting = |read: &&Entry| lasting.iter().any(|&at| self.entry(at).op == read.op);
        let returns_for_good = reads.contains(&back.seer)
            && closing_reads(self.recorded.entries.iter())
                .is_some_and(|closing| closing.iter().all(is_lasting));
        if confirmation.is_none() && !returns_for_good {
            reads.extend(lasting);
        }
        reads.retain(|&at| self.is_read(back.seer) && self.is_read(at));
        reads.sort_unstable();

        let seer = self.entry(back.seer);
        let afterwards = newer.iter().find(|entry| seer.precedes(entry));
        let meanwhile = newer.iter().find(|entry| !entry.precedes(seer));
        let later = afterwards.or(meanwhile).map(|entry| entry.op);
        Stale {
            back,
            later,
            overwritten: overwritten.filter(|_| later.is_none()),
            reads,
            also: causes.other_names(),
        }
    }

    /// Splits the responses that saw the old value into temporary and lasting ones, and looks for a confirmation that
    /// the newer value was lost.
    pub(super) fn aftermath(&self, back: &Reappearance) -> Aftermath<'c> {
        let missed = self.missed_by(back);
        // A write that acts on the old value cannot be a stale read, so only the reads before it determine which values
        // count as newer.
        let reads = missed.iter().filter(|&&at| at >= back.seer).take_while(|&&at| self.is_read(at));
        let newer = self.newer_responses(back, *reads.last().unwrap_or(&back.seer));
        let newer_began = newer.last().map(|entry| entry.call);
        let newer_ended = newer.iter().filter_map(|entry| entry.ret).max();

        let (temporary, lasting): (Vec<usize>, Vec<usize>) =
            missed.iter().partition(|&&at| self.entry(at).ret < newer_began);
        let tail: Vec<usize> =
            missed.into_iter().filter(|&at| Some(self.entry(at).call) > newer_ended).collect();
        let mut others = tail.iter().copied().filter(|&at| at != back.seer);
        let mut aftermath = Aftermath { newer, temporary, lasting, confirmation: None, overwritten: None };

        // If the old value showed in an old image or a condition, any other response that sees it confirms the loss.
        if !self.is_read(back.seer) {
            aftermath.confirmation =
                others.next().filter(|_| tail.contains(&back.seer)).map(|at| self.entry(at).op);
            return aftermath;
        }

        // A single read may come from a lagging replica. It is confirmed by a write that acted on the old value, or by
        // further reads.
        let write_on_old =
            others.clone().find(|&at| !self.is_read(at)).or_else(|| self.acted_on_old(back, newer_ended));
        let last_misses =
            &tail[tail.partition_point(|&at| !self.entry(back.newer).precedes(self.entry(at)))..];
        let deciding = last_misses.iter().nth_back(Persistence::RESPONSES - 1);
        aftermath.overwritten = deciding.and_then(|&deciding| self.overwritten(back, deciding));
        let persistence = Persistence::without_recovery(last_misses.len(), aftermath.overwritten.is_some());
        let same_read = others.next().filter(|_| persistence == Persistence::Permanent);

        let confirmation = write_on_old.or(same_read).map(|at| self.entry(at).op);
        aftermath.confirmation = confirmation.or_else(|| self.closing_miss(back, newer_ended));
        aftermath
    }

    /// Confirms a loss by the reads that end the history. If all of them miss the newer value and began after `since`,
    /// returns one (operation, not entry) other than `back.seer`. They may return different old values, and an earlier
    /// finding may have excluded them.
    fn closing_miss(&self, back: &Reappearance, since: Option<Moment>) -> Option<usize> {
        let closing = closing_reads(
            self.recorded
                .entries
                .iter()
                .filter(|entry| entry.saw().is_none_or(|value| self.was_stored(value))),
        )?;
        let newer = self.entry(back.newer);
        let overwrites =
            self.overwrites(back).filter(|&at| closing.iter().all(|read| self.entry(at).precedes(read)));
        let own = self.only_writer(back.new).unwrap_or(back.newer);
        let is_indeterminate = self.entry(own).ret.is_none();
        let write = self.entry(overwrites.filter(|_| is_indeterminate).fold(own, usize::max));

        // If a write that began after `back.seer` was observed, the closing reads show a later rollback, not this one.
        let seer = self.entry(back.seer);
        let mut read_writes = self.object.entries.iter().filter_map(|entry| self.only_writer(entry.saw()?));
        if read_writes.any(|writer| seer.precedes(self.entry(writer))) {
            return None;
        }

        let all_miss = closing.iter().all(|read| {
            let is_later = newer.precedes(read) && Some(read.call) > since;
            is_later
                && read.saw().is_some_and(|value| value != back.new && self.was_replaced_by(value, write))
        });
        closing.iter().map(|read| read.op).find(|&read| all_miss && read != self.entry(back.seer).op)
    }

    fn was_stored(&self, value: Symbol) -> bool {
        value == ABSENT || self.writers(value).next().is_some()
    }

    /// Whether `value` was stored only before `write` began: all its writes had ended, or it has one writer and had been seen.
    fn was_replaced_by(&self, value: Symbol, write: &Entry) -> bool {
        let was_seen =
            self.object.entries.iter().any(|entry| entry.saw() == Some(value) && entry.precedes(write));
        let are_writes_over = self.writers(value).all(|writer| self.entry(writer).precedes(write));
        are_writes_over || (was_seen && self.only_writer(value).is_some())
    }

    /// The entries that missed the newer value, in order of invocation: `back.seer`, and the others that saw the old
    /// value after a newer one although it was not written again. The list ends where a write acts on the old value.
    pub(super) fn missed_by(&self, back: &Reappearance) -> Vec<usize> {
        let mut missed = self.other_observers(back);
        if self.only_writer(back.old).is_none() {
            self.retain_unexplained(back, &mut missed);
        }
        missed.push(back.seer);
        missed.sort_unstable();

        let next_write = missed.iter().find(|&&at| at > back.seer && self.entry(at).action.wrote().is_some());
        let replaced = next_write.and_then(|&at| self.entry(at).ret).unwrap_or(END);
        missed.retain(|&at| self.entry(at).call < replaced);
        missed
    }

    /// The entries besides `back.seer` that saw the old value after a newer one.
    fn other_observers(&self, back: &Reappearance) -> Vec<usize> {
        let seer = self.entry(back.seer);
        // A delete that wrongly found nothing may itself explain the absence that follows.
        let rewrites = seer.action.wrote() == Some(back.old);
        let overwritten = self.overwrites(back).filter_map(|at| self.entry(at).ret).min();
        let overwritten = overwritten.filter(|_| self.is_read(back.seer)).unwrap_or(END);

        let mut observers = Vec::new();
        for at in self.positions().filter(|&at| at != back.seer && self.entry(at).saw() == Some(back.old)) {
            let entry = self.entry(at);
            let is_after =
                self.entry(back.newer).precedes(entry) || (self.is_read(at) && entry.call > overwritten);
            if is_after && (!rewrites || entry.precedes(seer)) {
                observers.push(at);
            }
        }
        observers
    }

    /// Keeps the observers of the old value that no further write of it explains.
    fn retain_unexplained(&self, back: &Reappearance, observers: &mut Vec<usize>) {
        // The later a read ends, the more writes may explain it. So bisection finds the last read that no write
        // explains.
        observers.index_sort_by_key(|&at| self.entry(at).ret);
        let reads: Vec<usize> = observers.iter().copied().filter(|&at| self.is_read(at)).collect();
        let unexplained = reads.partition_point(|&at| self.lacks_rewrite(back, at));
        let until = reads[..unexplained].last().and_then(|&at| self.entry(at).ret);

        // An observer that ends later may itself write the old value, so these are tested one by one.
        let certain = observers.partition_point(|&at| self.entry(at).ret <= until);
        let doubtful = observers.split_off(certain);
        observers.extend(doubtful.into_iter().take(DOUBTFUL).filter(|&at| self.lacks_rewrite(back, at)));
    }

    fn lacks_rewrite(&self, back: &Reappearance, observer: usize) -> bool {
        self.not_brought_back((back.old, observer), (back.new, back.newer)).is_some()
    }

    /// The entries of the acknowledged writes of other values that certainly came after the old value.
    pub(super) fn overwrites(&self, back: &Reappearance) -> impl Iterator<Item = usize> {
        let (old, only) = (back.old, self.only_writer(back.old));
        let old_by = self.old_by(back).min(only.and_then(|at| self.entry(at).ret).unwrap_or(END));
        self.positions().filter(move |&at| {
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

    /// The values that are certainly newer than the old one: those written or seen after it and before the entry `last` saw it
    /// again, and those written on top of them.
    fn newer_values(&self, back: &Reappearance, last: usize) -> FxHashSet<Symbol> {
        let old_by = self.old_by(back);
        let older = self.replaced_for(back.old, back.seer);

        let between = self
            .positions()
            .filter(|&at| self.entry(at).call > old_by && self.entry(at).precedes(self.entry(last)));
        let mut newer: FxHashSet<Symbol> = between.filter_map(|at| self.credible_value(at)).collect();
        newer.remove(&back.old);
        newer.retain(|&value| !older.contains(&value) || self.only_writer(value).is_none());
        newer.insert(back.new);

        // Whatever replaced one of them is newer still.
        let successors = self.successors_without(back.old);
        for mut value in newer.iter().copied().collect::<Vec<_>>() {
            while let Some(&next) = successors.get(&value)
                && !older.contains(&next)
                && newer.insert(next)
            {
                value = next;
            }
        }
        newer
    }

    /// The value that an entry wrote or saw. `None` if no write of it had begun by the entry's end, since such an
    /// observation proves nothing.
    fn credible_value(&self, at: usize) -> Option<Symbol> {
        let value = self.in_force_after(at)?;
        let first_write = self.entry(self.writers(value).next()?);
        (Some(first_write.call) < self.entry(at).ret).then_some(value)
    }

    /// Maps each value to the value that replaced it. Only values that were written once, other than `old`, are
    /// included.
    fn successors_without(&self, old: Symbol) -> FxHashMap<Symbol, Symbol> {
        let steps = self.object.entries.iter().filter_map(|entry| entry.saw().zip(entry.action.wrote()));
        steps
            .filter(|&(from, to)| from != old && to != old)
            .filter(|&(from, to)| self.is_written_once(from) && self.is_written_once(to))
            .collect()
    }

    fn is_written_once(&self, value: Symbol) -> bool {
        value != ABSENT && self.writers.of(value).len() == 1
    }

    /// The responses that saw a newer value, in order of invocation. A response does not count if its value may have
    /// been written again since `last` began. Excluded responses do count, so that no finding denies what another one
    /// cites.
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

    /// The first conditional write, begun after `back.newer` ended and after `since`, that acted on the old value without
    /// returning it: an indeterminate one whose value was seen, or one that was rejected although it required the newer value.
    pub(super) fn acted_on_old(&self, back: &Reappearance, since: Option<Moment>) -> Option<usize> {
        let newer = self.entry(back.newer);
        let may_follow = |entry: &&Entry| {
            entry.action.wrote().is_some_and(|value| value != back.new) && !entry.precedes(newer)
        };
        let next_write = self.object.entries.iter().find(may_follow).map_or(END, |entry| entry.call);
        let seen: FxHashSet<Symbol> = self.object.entries.iter().filter_map(Entry::saw).collect();
        let is_once = self.only_writer(back.old).is_some();
        self.positions().find(|&at| {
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

    /// Finds a sign that the newer value may have been overwritten, in which case its absence proves no loss: an
    /// acknowledged write, or a response that saw an indeterminate write. `twice` is the second to last read that
    /// missed the newer value. A write that ended before it began does not count, since two reads missed that write as
    /// well.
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
        self.positions().find(|&at| {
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

    /// The first entry that saw the old value by the end of `back.newer`. `None` unless that value's write may have applied
    /// twice.
    fn seen_before(&self, back: &Reappearance) -> Option<usize> {
        let ended = self.entry(back.newer).ret;
        let saw_it = |&at: &usize| self.entry(at).saw() == Some(back.old) && self.entry(at).ret <= ended;
        self.was_unanswered(back.old).then(|| self.positions().find(saw_it)).flatten()
    }

    /// Returns the acknowledged writes that the entry `last` missed, and the reads of their values. The writes are
    /// deletes if the newer value is absence, and otherwise none is, since an undone delete is a different anomaly.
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
        (writes, self.positions().filter(saw_one).collect())
    }
}
