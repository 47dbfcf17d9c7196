//! A value came back: somebody saw it after a newer one.
//!
//! Two members make the point: `newer` wrote or saw another value and had ended before `seer` began, which saw
//! the old one. That is impossible only if the old value was over by then ([`Past`]):
//!
//! - conditional writes (or what members say that they replaced) lead from the old value to the newer one; or
//! - a member that wrote or saw the old value had ended before one began that wrote or saw the newer one, and a
//!   value which one operation wrote is in force only once; or
//! - nothing can have brought it back: every write of it that had been invoked by the time it was seen had ended
//!   before `newer` began, or asked for what nothing can have brought either. An indeterminate write counts as
//!   ended once a member has shown its effect ([`Spent`]).
//!
//! Where no member is `newer`, the write that a member saw may be.
//!
//! Of several such pairs, it is the one whose seer ended last: a certificate is about the first answer that was
//! wrong, so all before that one may be believed.
//!
//! Whether it came back for good is another question: see [`super::missed_write`].

use rustc_hash::FxHashSet;

use super::super::cycle::Blocks;
use super::{COMPARED, Case, Rivals, Shape};
use crate::model::register::{ABSENT, Symbol};

/// Why the old value was over when the newer one was in force.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Past {
    /// It had been replaced on the way to the newer one.
    Replaced,
    /// `shown` wrote or saw it, and had ended before `then` began, which wrote or saw the newer one.
    Shown { shown: usize, then: usize },
    /// The last write of it that counts, or the member that showed an indeterminate one, had ended
    /// before the newer one was seen or written.
    Written { last: usize },
    /// It is the absence of the beginning, and nobody had tried to delete anything.
    Initial,
    /// No write that may have taken effect in between leads back to it.
    NoWay,
}

/// An old value that was seen after a newer one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Return {
    /// Who saw the old value.
    pub(crate) seer: usize,
    /// Who wrote or saw the newer one before that.
    pub(crate) newer: usize,
    pub(crate) old: Symbol,
    pub(crate) new: Symbol,
    pub(crate) past: Past,
}

/// An indeterminate write that had been applied: `shown` saw its value after `after` wrote or saw another, and no other write
/// explains that.
pub(super) struct Spent {
    write: usize,
    pub(super) after: usize,
    pub(super) shown: usize,
}

impl Case<'_, '_> {
    pub(super) fn came_back(&self) -> Option<Shape> {
        self.return_of_the_old().map(|back| self.shape_of_return(back))
    }

    /// A member that saw what another one can only have written if this rival, which had ended before, had not taken place.
    pub(super) fn return_after_rival(&self, rivals: &Rivals, seer: usize) -> Option<Return> {
        let old = self.entry(seer).saw()?;
        let is_newer = |&at: &usize| self.members.contains(&at) && self.entry(at).precedes(self.entry(seer));
        let newer = rivals.heirs.iter().copied().filter(is_newer).max_by_key(|&at| self.entry(at).ret)?;
        let new = self.entry(newer).action.wrote().filter(|&new| new != old)?;
        Some(Return { seer, newer, old, new, past: Past::NoWay })
    }

    /// A member that saw an old value, and one before it that wrote or saw a newer one; or, where there is none, the
    /// write of what a member saw.
    fn return_of_the_old(&self) -> Option<Return> {
        self.return_after(self.members, self.members).or_else(|| {
            let written: Vec<usize> = self.members.iter().filter_map(|&seer| self.shown_by(seer)).collect();
            self.return_after(self.members, &written)
        })
    }

    /// The last acknowledged write that a member can have seen.
    fn shown_by(&self, seer: usize) -> Option<usize> {
        let seer = self.entry(seer);
        let in_time = |&at: &usize| self.entry(at).ret.is_some() && Some(self.entry(at).call) < seer.ret;
        self.writers(seer.saw().filter(|&value| value != ABSENT)?).filter(in_time).last()
    }

    /// One of the `seers` that saw an old value after one of `newer` had written or seen a newer one.
    pub(super) fn return_after(&self, seers: &[usize], newer: &[usize]) -> Option<Return> {
        let blocks = Blocks::new(self.object, self.writers, self.members);
        let mut found: Option<Return> = None;
        for &seer in seers {
            let Some(old) = self.entry(seer).saw() else { continue };
            for &newer in newer {
                let Some(new) = self.in_force_after(newer).filter(|&new| new != old) else { continue };
                let ends = |back: &Return| (self.entry(back.seer).ret, self.entry(back.newer).ret);
                let is_later = found
                    .as_ref()
                    .is_none_or(|found| ends(found) < (self.entry(seer).ret, self.entry(newer).ret));
                if is_later
                    && self.entry(newer).precedes(self.entry(seer))
                    && let Some(past) = self.past(&blocks, (old, seer), (new, newer))
                {
                    found = Some(Return { seer, newer, old, new, past });
                }
            }
        }
        found
    }

    /// Why one value was over when another was written or seen by `newer`, and can't have been back when it was
    /// seen by `seer`; nothing if that is not certain.
    fn past(
        &self,
        blocks: &Blocks<'_, '_>,
        (old, seer): (Symbol, usize),
        (new, newer): (Symbol, usize),
    ) -> Option<Past> {
        if let Some(own) = blocks.of_value(old) {
            if self.replaced_for(new, seer).contains(&old) {
                return Some(Past::Replaced);
            }
            let other = blocks.of_value(new);
            if other == Some(own) {
                return None;
            }
            let last = other.and_then(|other| blocks.last_begun(other));
            let shown = [Some(newer), last].into_iter().flatten().find_map(|then| {
                let is_before = |&shown: &usize| self.entry(shown).precedes(self.entry(then));
                let own = self.first_to_show(old).filter(is_before).or(blocks.first_ended(own));
                own.filter(is_before).map(|shown| Past::Shown { shown, then })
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

    /// The values from which conditional writes, and members that replaced something, lead to this one. The seer's own
    /// write does not count.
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

    /// Why a value that had been there before `newer` ended was not brought back between that and the
    /// operation that saw it; nothing if it may have been.
    pub(super) fn not_brought_back(
        &self,
        (old, seer): (Symbol, usize),
        (new, newer): (Symbol, usize),
    ) -> Option<Past> {
        let (ended, ret) = (self.entry(newer).ret?, self.entry(seer).ret?);
        let begun = self.entry(newer).call;
        // What the seer wrote came after what it saw.
        let others = |at: usize| at != seer && at != newer;
        let spent = self.spent(old, newer);
        let is_open = |at: usize| {
            let last = ended_with(&spent, at);
            last != newer && self.entry(last).ret.is_none_or(|ended| ended > begun)
        };
        let in_between = |at: usize| others(at) && self.entry(at).call < ret && is_open(at);
        let was_there = || self.writers(old).any(|at| self.entry(at).ret.is_some_and(|ret| ret < ended));
        if self.is_brought(old, new, in_between) || !(old == ABSENT || was_there()) {
            return None;
        }
        let writers = || self.writers(old).filter(|&at| others(at) && self.entry(at).call < ret);
        Some(match writers().map(|at| ended_with(&spent, at)).max_by_key(|&at| self.entry(at).ret) {
            _ if writers().any(is_open) => Past::NoWay,
            Some(last) if last == newer => Past::Replaced,
            Some(last) => Past::Written { last },
            None => Past::Initial,
        })
    }

    /// The indeterminate writes of a value that members had shown before `newer` took effect, in that order.
    pub(super) fn spent(&self, value: Symbol, newer: usize) -> Vec<Spent> {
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
                spent.push(Spent { write, after, shown });
            }
        }
        spent
    }

    /// Whether some of the writes can have brought a value where there was another one first.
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

    /// Where an item was seen and then, rightly, was not there: it is the first of the two that was stale, if a
    /// delete had ended before it began, and the item's only write before that.
    pub(super) fn deleted_before(&self, back: &Return) -> Option<Return> {
        let Return { newer, old, new, .. } = *back;
        let is_read = self.entry(newer).action.wrote().is_none();
        let writer = self.only_writer(new).filter(|_| old == ABSENT && is_read)?;
        let delete = self.writers(ABSENT).find(|&delete| {
            let entry = self.entry(delete);
            self.entry(writer).precedes(entry) && entry.precedes(self.entry(newer))
        })?;
        let past = Past::Shown { shown: writer, then: delete };
        Some(Return { seer: newer, newer: delete, old: new, new: ABSENT, past })
    }
}

/// The entry by whose end a write had been applied: the one that showed it, or else itself.
fn ended_with(spent: &[Spent], write: usize) -> usize {
    spent.iter().find(|spent| spent.write == write).map_or(write, |spent| spent.shown)
}
