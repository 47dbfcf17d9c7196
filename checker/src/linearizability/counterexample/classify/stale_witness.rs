//! Blames the reads that made a later response look old, where these can have been stale themselves.

use rustc_hash::FxHashSet;

use super::missed_write::Stale;
use super::{Case, Reappearance, Supersession};
use crate::linearizability::general::END;
use crate::linearizability::register::object::Action;
use crate::specification::register::{ABSENT, Symbol};
use crate::verdict::Facet;

impl Case<'_, '_> {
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
}
