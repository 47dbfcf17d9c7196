//! Blames stale reads for making a later, correct response look old.
//!
//! This is part of naming a register's linearizability violation. An *entry* is an operation that constrains the order. In a
//! `Reappearance` named `back`, an *old value* was seen after the entry `back.newer` wrote or saw a *newer* one. A *cure* is an
//! observation without which the counterexample can be ordered.
//!
//! Example: in the sequence write 1, write 2, read 1, read 2, the last read seems to return an old value, because 1 was
//! seen after 2 was written. But it is the read of 1 that is stale.
//!
//! Here, the *chain* is the supposedly old value, with the values that were replaced on the way to it.

use rustc_hash::FxHashSet;

use super::missed_write::Stale;
use super::{Classifier, Reappearance, Supersession};
use crate::linearizability::general::END;
use crate::linearizability::register::object::Action;
use crate::specification::register::{ABSENT, Symbol};
use crate::verdict::Facet;

impl Classifier<'_, '_> {
    /// Explains `back` by stale reads of the newer value, the old value never having gone away. `None` unless only reads saw
    /// the newer value and it was possible before the old one, as absence always is. `also` names the other causes that fit.
    pub(super) fn missed_write(&self, back: &Reappearance, also: Vec<&'static str>) -> Option<Stale> {
        let chain = self.unbroken(back);
        let (earliest, shown) = self.witnesses_of_chain(back, &chain)?;
        let first = self.entry(earliest);
        let last = self.entry(*self.missed_by(back).last()?);

        // A stale read returns a value that existed before the chain.
        let mut earlier_writes =
            self.writers(back.new).map(|at| self.entry(at)).filter(|write| !first.precedes(write));
        let existed = back.new == ABSENT
            || earlier_writes.any(|write| write.action.saw().is_none_or(|value| !chain.contains(&value)));
        if !existed {
            return None;
        }

        // Only reads can be stale, so all else in between must stay on the chain.
        let mut reads = Vec::new();
        for at in
            self.positions().filter(|&at| first.precedes(self.entry(at)) && self.entry(at).precedes(last))
        {
            if self.is_read(at) {
                reads.push(at);
            } else if self.in_force_after(at).is_some_and(|value| !chain.contains(&value)) {
                return None;
            }
        }
        reads.retain(|&at| self.entry(at).saw() == Some(back.new));

        let new = self.in_force_after(shown)?;
        let missed =
            Reappearance { seer: back.newer, newer: shown, old: back.new, new, past: Supersession::NoWay };
        let later = Some(self.entry(back.seer).op);
        Some(Stale { back: missed, later, overwritten: None, reads, also })
    }

    /// Finds entries that wrote or saw a value of the chain before `back.newer` began. Returns the entry from which on
    /// the chain is known to be current, and the entry to cite as the missed write.
    fn witnesses_of_chain(&self, back: &Reappearance, chain: &FxHashSet<Symbol>) -> Option<(usize, usize)> {
        let Some(writer) = self.only_writer(back.old) else {
            let last =
                self.writers(back.old).filter(|&at| self.shows_before(at, chain, back.newer)).last()?;
            return Some((last, last));
        };

        let witnesses = self.positions().filter(|&at| self.shows_before(at, chain, back.newer));
        let earliest = witnesses.min_by_key(|&at| self.entry(at).ret)?;
        let cited = if self.shows_before(writer, chain, back.newer) { writer } else { earliest };
        Some((earliest, cited))
    }

    /// Whether the entry `at` ended before the entry `later` began and left one of `values` current, by writing or seeing it.
    fn shows_before(&self, at: usize, values: &FxHashSet<Symbol>, later: usize) -> bool {
        self.in_force_after(at).is_some_and(|value| values.contains(&value))
            && self.entry(at).precedes(self.entry(later))
    }

    /// Explains `back` by stale reads, if an indeterminate write of the old value seemed to be applied before `back.newer`: the
    /// reads that showed it were stale, and it was applied later. `None` unless the read that showed it is among `cures`, each
    /// an entry and a part of its response.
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
            reads: self.positions().filter(is_stale).collect(),
            also: Vec::new(),
        })
    }

    /// The chain: the old value, and the values from which conditions and old images lead to it without passing the
    /// newer value.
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
