//! Detects an old value that was observed after a newer one.
//!
//! This is part of naming a register's linearizability violation. An *entry* is an operation that constrains the order, and a
//! *member* is an entry in the minimal counterexample. A value is *impossible* if no write can have stored it yet.
//!
//! `newer` wrote or saw another value, and ended before `seer` began, which saw the old value. This is a violation only if
//! the old value was gone by then ([`Supersession`]), for one of these reasons:
//!
//! - Conditional writes, or the old images of members, lead from the old value to the newer one.
//! - A member that wrote or saw the old value ended before one began that wrote or saw the newer one, and the old value has
//!   only one writer.
//! - Nothing can have restored it: every write of it invoked before it was seen either ended before `newer` began, or
//!   required an impossible value. An indeterminate write counts as ended once a member has shown its effect ([`AppliedWrite`]).
//!
//! For example, in the sequence write 1, write 2, read 1, `newer` is write 2, `seer` is the read, and the second reason
//! holds.
//!
//! If no member can be `newer`, a write that a member saw may be. Of several pairs, the one whose `seer` ended last is
//! chosen: a certificate ends with the first wrong response, so earlier ones can be trusted. [`super::missed_write`] decides
//! whether the old value persisted.

use rustc_hash::FxHashSet;

use super::super::cycle::Blocks;
use super::{COMPARED, Classifier, CompetingWrites, Shape};
use crate::specification::register::{ABSENT, Symbol};

/// Why the old value was gone when the newer one was current.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Supersession {
    /// Conditional writes or old images lead from the old value to the newer one.
    Replaced,
    /// The entry `shown` wrote or saw the old value. It ended before `then` began, which wrote or saw the newer one.
    Shown { shown: usize, then: usize },
    /// The entry `last` had ended before the newer value was seen or written. It is the last write of the old value
    /// that can have been seen or, for an indeterminate write, the member that showed its effect.
    Written { last: usize },
    /// The old value is the initial absence, and no delete had been attempted.
    Initial,
    /// No write that may have taken effect in between leads back to the old value.
    NoWay,
}

/// An old value that was seen after a newer one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Reappearance {
    /// The entry that saw the old value.
    pub(crate) seer: usize,
    /// The entry that wrote or saw the newer value before that.
    pub(crate) newer: usize,
    pub(crate) old: Symbol,
    pub(crate) new: Symbol,
    pub(crate) past: Supersession,
}

/// An indeterminate write that is known to have been applied. The entry `shown` saw its value after the entry `after`
/// wrote or saw a different one, and no other write explains that.
pub(super) struct AppliedWrite {
    write: usize,
    pub(super) after: usize,
    pub(super) shown: usize,
}

impl Classifier<'_, '_> {
    pub(super) fn came_back(&self) -> Option<Shape> {
        self.return_of_the_old().map(|back| self.shape_of_return(back))
    }

    /// The reappearance in which the entry `seer` missed one of the competing writes `rivals`: of those that are members and
    /// ended before `seer` began, the one that ended last. `None` if there is none, or if `seer` saw its value.
    pub(super) fn return_after_rival(&self, rivals: &CompetingWrites, seer: usize) -> Option<Reappearance> {
        let old = self.entry(seer).saw()?;
        let is_newer = |&at: &usize| self.members.contains(&at) && self.entry(at).precedes(self.entry(seer));
        let newer = rivals.heirs.iter().copied().filter(is_newer).max_by_key(|&at| self.entry(at).ret)?;
        let new = self.entry(newer).action.wrote().filter(|&new| new != old)?;
        Some(Reappearance { seer, newer, old, new, past: Supersession::NoWay })
    }

    /// A reappearance among the members or, failing that, between a member and a write that a member saw.
    fn return_of_the_old(&self) -> Option<Reappearance> {
        self.return_after(self.members, self.members).or_else(|| {
            let written: Vec<usize> = self.members.iter().filter_map(|&seer| self.shown_by(seer)).collect();
            self.return_after(self.members, &written)
        })
    }

    /// The last acknowledged write of the value that the entry `seer` saw, of those invoked before `seer` ended. `None` if it
    /// saw absence or nothing.
    fn shown_by(&self, seer: usize) -> Option<usize> {
        let seer = self.entry(seer);
        let in_time = |&at: &usize| self.entry(at).ret.is_some() && Some(self.entry(at).call) < seer.ret;
        self.writers(seer.saw().filter(|&value| value != ABSENT)?).filter(in_time).last()
    }

    /// Finds an entry in `seers` that saw an old value after an entry in `newer` had written or seen a newer one. Of
    /// several pairs, returns the one that ended last.
    pub(super) fn return_after(&self, seers: &[usize], newer: &[usize]) -> Option<Reappearance> {
        let blocks = Blocks::new(self.object, self.writers, self.members);
        let mut found: Option<Reappearance> = None;
        for &seer in seers {
            let Some(old) = self.entry(seer).saw() else { continue };
            for &newer in newer {
                let Some(new) = self.in_force_after(newer).filter(|&new| new != old) else { continue };
                let ends = |back: &Reappearance| (self.entry(back.seer).ret, self.entry(back.newer).ret);
                let is_later = found
                    .as_ref()
                    .is_none_or(|found| ends(found) < (self.entry(seer).ret, self.entry(newer).ret));
                if is_later
                    && self.entry(newer).precedes(self.entry(seer))
                    && let Some(past) = self.past(&blocks, (old, seer), (new, newer))
                {
                    found = Some(Reappearance { seer, newer, old, new, past });
                }
            }
        }
        found
    }

    /// Why `old` was gone when `newer` wrote or saw `new`, and cannot have been back for `seer`. None if that is uncertain.
    fn past(
        &self,
        blocks: &Blocks<'_, '_>,
        (old, seer): (Symbol, usize),
        (new, newer): (Symbol, usize),
    ) -> Option<Supersession> {
        if let Some(own) = blocks.of_value(old) {
            if self.replaced_for(new, seer).contains(&old) {
                return Some(Supersession::Replaced);
            }
            let other = blocks.of_value(new);
            if other == Some(own) {
                return None;
            }
            let last = other.and_then(|other| blocks.last_begun(other));
            let shown = [Some(newer), last].into_iter().flatten().find_map(|then| {
                let is_before = |&shown: &usize| self.entry(shown).precedes(self.entry(then));
                let own = self.first_to_show(old).filter(is_before).or(blocks.first_ended(own));
                own.filter(is_before).map(|shown| Supersession::Shown { shown, then })
            });
            if shown.is_some() {
                return shown;
            }
        }
        self.not_brought_back((old, seer), (new, newer))
    }

    /// Of the members that wrote or saw this value, the one that ended first.
    fn first_to_show(&self, value: Symbol) -> Option<usize> {
        let shows = |&at: &usize| {
            let wrote = self.entry(at).action.wrote();
            self.entry(at).ret.is_some() && (wrote == Some(value) || self.entry(at).saw() == Some(value))
        };
        self.members.iter().copied().filter(shows).min_by_key(|&at| self.entry(at).ret)
    }

    /// The values that were replaced on the way to `value`, as conditions and the members' old images show. The write
    /// of `seer` is ignored.
    pub(super) fn replaced_for(&self, value: Symbol, seer: usize) -> FxHashSet<Symbol> {
        let mut passed = FxHashSet::default();
        let mut at = value;
        while let Some(writer) = self.only_writer(at).filter(|&writer| writer != seer)
            && let Some(below) = self.below(writer).filter(|&below| passed.insert(below))
        {
            at = below;
        }
        passed
    }

    /// Why `old`, stored before `newer` ended, was not restored before `seer` saw it. None if it may have been.
    pub(super) fn not_brought_back(
        &self,
        (old, seer): (Symbol, usize),
        (new, newer): (Symbol, usize),
    ) -> Option<Supersession> {
        let newer_ended = self.entry(newer).ret?;
        self.entry(seer).ret?;

        let spent = self.spent(old, newer);
        if self.is_brought(old, new, |at| {
            self.is_other_source(at, seer, newer) && self.may_follow(at, newer, &spent)
        }) {
            return None;
        }

        let was_stored = old == ABSENT
            || self.writers(old).filter_map(|at| self.entry(at).ret).any(|ret| ret < newer_ended);
        if !was_stored {
            return None;
        }

        let mut last = None;
        for write in self.writers(old).filter(|&at| self.is_other_source(at, seer, newer)) {
            // The write may have come after `newer`, so only its condition rules it out.
            if self.may_follow(write, newer, &spent) {
                return Some(Supersession::NoWay);
            }
            let applied_by = ended_with(&spent, write);
            if last.is_none_or(|last| self.entry(last).ret <= self.entry(applied_by).ret) {
                last = Some(applied_by);
            }
        }

        Some(match last {
            Some(last) if last == newer => Supersession::Replaced,
            Some(last) => Supersession::Written { last },
            None => Supersession::Initial,
        })
    }

    /// Whether `seer` can have seen `write` instead of `newer`. It cannot have seen its own write, which follows its
    /// observation.
    fn is_other_source(&self, write: usize, seer: usize, newer: usize) -> bool {
        write != seer && write != newer && Some(self.entry(write).call) < self.entry(seer).ret
    }

    /// Whether the entry `write` may have taken effect after `newer`. A write in `spent` counts as ended with the member that
    /// showed its effect.
    fn may_follow(&self, write: usize, newer: usize, spent: &[AppliedWrite]) -> bool {
        let applied_by = ended_with(spent, write);
        applied_by != newer && self.entry(applied_by).ret.is_none_or(|ret| ret > self.entry(newer).call)
    }

    /// The indeterminate writes of `value` whose effect a member saw before `newer` took effect. These are *spent*: a
    /// write applies only once, so they cannot restore the value later.
    pub(super) fn spent(&self, value: Symbol, newer: usize) -> Vec<AppliedWrite> {
        let mut spent = Vec::new();
        if self.members.len() > COMPARED || self.only_writer(value).is_some() {
            return spent;
        }
        let before = |other: usize| {
            self.members.iter().copied().filter(move |&at| self.entry(at).precedes(self.entry(other)))
        };
        for shown in before(newer).chain([newer]).filter(|&at| self.entry(at).saw() == Some(value)) {
            let is_other = |&at: &usize| self.in_force_after(at).is_some_and(|other| other != value);
            let Some(after) = before(shown).rfind(is_other) else { continue };
            let in_time =
                self.writers(value).take_while(|&at| Some(self.entry(at).call) < self.entry(shown).ret);
            let open = in_time.filter(|&at| !self.entry(ended_with(&spent, at)).precedes(self.entry(after)));
            if let [write] = open.take(2).collect::<Vec<_>>()[..]
                && self.entry(ended_with(&spent, write)).ret.is_none()
            {
                spent.push(AppliedWrite { write, after, shown });
            }
        }
        spent
    }

    /// Whether the writes whose entries satisfy `counts` can turn the value `first` into `value`, by a chain of conditional
    /// writes that starts at `first` or at an unconditional write.
    fn is_brought(&self, value: Symbol, first: Symbol, counts: impl Fn(usize) -> bool) -> bool {
        let mut needed: FxHashSet<Symbol> = [value].into_iter().collect();
        let mut next = vec![value];
        while let Some(value) = next.pop() {
            if value == first {
                return true;
            }
            for at in self.writers(value).filter(|&at| counts(at)) {
                match self.below(at) {
                    Some(below) => next.extend(needed.insert(below).then_some(below)),
                    None => return true,
                }
            }
        }
        false
    }

    /// If `back` is the sequence write, delete, read of the item, read of absence (the first three in real-time order), returns
    /// the reappearance that blames the read of the item: the absence looks like an old value but is correct. Otherwise `None`.
    pub(super) fn deleted_before(&self, back: &Reappearance) -> Option<Reappearance> {
        let Reappearance { newer, old, new, .. } = *back;
        let is_read = self.entry(newer).action.wrote().is_none();
        let writer = self.only_writer(new).filter(|_| old == ABSENT && is_read)?;
        let delete = self.writers(ABSENT).find(|&delete| {
            let entry = self.entry(delete);
            self.entry(writer).precedes(entry) && entry.precedes(self.entry(newer))
        })?;
        let past = Supersession::Shown { shown: writer, then: delete };
        Some(Reappearance { seer: newer, newer: delete, old: new, new: ABSENT, past })
    }
}

/// The entry by whose end a write had been applied: the one that showed it, or else itself.
fn ended_with(spent: &[AppliedWrite], write: usize) -> usize {
    spent.iter().find(|spent| spent.write == write).map_or(write, |spent| spent.shown)
}
