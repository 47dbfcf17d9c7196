//! Detects competing writes: a value was replaced more often than it was stored.
//!
//! This is part of naming a register's linearizability violation. An *entry* is an operation that constrains the order, and a
//! *member* is an entry in the minimal counterexample.
//!
//! Each write begins one lifetime (*spell*) of its value, and the operation that replaces it (an *heir*) ends that lifetime.
//! Absence has an initial lifetime, and one for each delete that did not definitely fail, unless the delete reported that
//! the item was already absent. An operation can have ended a lifetime that began before the operation completed, unless a
//! third operation wrote or saw another value strictly between the lifetime's write and this operation.
//!
//! Heirs are assigned to lifetimes by bipartite matching. A failed matching yields n + 1 heirs with only n lifetimes, so two
//! replaced the same one. Heirs with a single candidate are then removed with it, which usually leaves two heirs and one
//! lifetime. For example, after a single write of 1, cas 1→2 and cas 1→3 both succeed: two heirs, one lifetime.

use std::collections::{BTreeMap, BTreeSet};

use super::{Classifier, Shape};
use crate::history::Moment;
use crate::linearizability::general::END;
use crate::linearizability::register::object::Action;
use crate::specification::register::{ABSENT, Symbol};

/// The most heirs of one value for which a matching is attempted.
const MOST: usize = 64;

/// One lifetime of a value, identified by the entry that wrote it; none for the initial absence.
pub(crate) type ValueLifetime = Option<usize>;

/// Operations that replaced a value more often than it was stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CompetingWrites {
    pub(crate) value: Symbol,
    /// The entries that replaced it, in order of invocation.
    pub(crate) heirs: Vec<usize>,
    /// The lifetimes that the heirs can have ended. There is one fewer than there are heirs.
    pub(crate) spells: Vec<ValueLifetime>,
    /// If the value's write was indeterminate or retried: an entry that saw the first heir's value before the second began.
    pub(crate) between: Option<usize>,
}

/// For each value, the entries that replaced it, each with a moment by which it had done so.
type Successors = BTreeMap<Symbol, BTreeMap<usize, Moment>>;

/// For each heir, the indexes of the lifetimes that it can have ended.
type Open = BTreeMap<usize, BTreeSet<usize>>;

impl Classifier<'_, '_> {
    pub(super) fn rivals(&self) -> Option<Shape> {
        self.heirs().into_iter().find_map(|(value, heirs)| {
            let rivals = match self.only_writer(value) {
                Some(writer) => self.of_one_spell(value, writer, &heirs),
                None => self.of_several_spells(value, &heirs),
            };
            rivals.map(Shape::CompetingWrites)
        })
    }

    /// The heirs of each value, each with a moment by which it had replaced that value: the members, and the conditional writes
    /// that their observations depend on.
    fn heirs(&self) -> Successors {
        let mut heirs = Successors::new();
        for &member in self.members {
            let (Some(value), Some(ret)) = (self.entry(member).saw(), self.entry(member).ret) else {
                continue;
            };
            if self.entry(member).action.wrote().is_some_and(|new| new != value) {
                let by = heirs.entry(value).or_default().entry(member).or_insert(ret);
                *by = ret.min(*by);
            }
            for seen in self.chain(value) {
                let Some(writer) = self.only_writer(seen) else { continue };
                if let Some(old) = self.below(writer).filter(|&old| old != seen) {
                    let own = self.entry(writer).ret.unwrap_or(END);
                    let by = heirs.entry(old).or_default().entry(writer).or_insert(own);
                    *by = ret.min(*by);
                }
            }
        }
        heirs
    }

    /// The competing writes for a value that only `writer` stored: its first two `heirs`, in order of invocation. `None` if there
    /// are fewer than two.
    fn of_one_spell(
        &self,
        value: Symbol,
        writer: usize,
        heirs: &BTreeMap<usize, Moment>,
    ) -> Option<CompetingWrites> {
        let mut heirs = heirs.keys();
        let (&first, &second) = (heirs.next()?, heirs.next()?);
        let between = self.was_unanswered(value).then(|| self.seen_between(first, second)).flatten();
        Some(CompetingWrites { value, heirs: vec![first, second], spells: vec![Some(writer)], between })
    }

    /// An entry that saw what `first` wrote, before `second` began.
    fn seen_between(&self, first: usize, second: usize) -> Option<usize> {
        let wrote = self.entry(first).action.wrote()?;
        (0..self.object.entries.len()).find(|&at| {
            let entry = self.entry(at);
            entry.saw() == Some(wrote) && entry.precedes(self.entry(second)) && at != first
        })
    }

    /// Matches the heirs of a value that may have been stored several times with its lifetimes, and returns a set of heirs that
    /// has too few lifetimes. `None` if each heir can have a lifetime of its own, or if there are more than `MOST` heirs.
    fn of_several_spells(&self, value: Symbol, heirs: &BTreeMap<usize, Moment>) -> Option<CompetingWrites> {
        if heirs.len() < 2 {
            return None;
        }
        let initial = (value == ABSENT).then_some(None);
        let begins = |&at: &usize| self.below(at) != Some(value);
        let all: Vec<ValueLifetime> =
            initial.into_iter().chain(self.writers(value).filter(begins).map(Some)).collect();
        let others = self.others(value, heirs);
        let over_by = |&spell: &ValueLifetime| {
            let begun = spell.map_or(Moment::START, |writer| self.entry(writer).ret.unwrap_or(END));
            others.iter().filter(|&&(call, _)| call > begun).map(|&(_, ret)| ret).min().unwrap_or(END)
        };
        let over: Vec<Moment> = all.iter().map(over_by).collect();
        let open = self.open(value, heirs, &all, &over)?;
        let (heirs, spells) = crisp(left_over(&open)?, &open);
        let spells = spells.into_iter().map(|at| all[at]).collect();
        Some(CompetingWrites { value, heirs, spells, between: None })
    }

    /// Builds the graph for the matching: the lifetimes that each heir can have ended. `over` gives the moment by which
    /// each lifetime in `all` had ended. If the write that began a lifetime depends on a further heir, that heir is
    /// added too. `None` if there are more than `MOST` heirs.
    fn open(
        &self,
        value: Symbol,
        heirs: &BTreeMap<usize, Moment>,
        all: &[ValueLifetime],
        over: &[Moment],
    ) -> Option<Open> {
        let brought_by: Vec<Option<usize>> =
            all.iter().map(|&spell| self.heir_below(value, spell?)).collect();
        let can_end = |heir: usize, by: Moment, at: usize| {
            let begun = all[at].map_or(Moment::START, |writer| self.entry(writer).call);
            begun < by && self.entry(heir).call < over[at] && brought_by[at] != Some(heir)
        };
        let mut open = Open::new();
        let mut next: Vec<(usize, Option<usize>)> = heirs.keys().map(|&heir| (heir, None)).collect();
        while let Some((heir, spell)) = next.pop() {
            let by = heirs.get(&heir).copied().or(self.entry(heir).ret).unwrap_or(END);
            let mut spells: BTreeSet<usize> = (0..all.len()).filter(|&at| can_end(heir, by, at)).collect();
            // An heir without a candidate does not compete: it saw a stale or future value.
            if open.contains_key(&heir) || spells.is_empty() {
                continue;
            }
            next.extend(spells.iter().filter_map(|&at| Some((brought_by[at]?, Some(at)))));
            // An indeterminate heir may not have been applied. Then the lifetime that depends on it never began, so the
            // heir may be matched with that lifetime.
            let may_not_have = !heirs.contains_key(&heir) && self.entry(heir).ret.is_none();
            spells.extend(spell.filter(|_| may_not_have));
            if open.len() == MOST {
                return None;
            }
            open.insert(heir, spells);
        }
        Some(open)
    }

    /// The conditional write that replaced `value` and from which, through a chain of conditional writes, comes the value that
    /// `writer` replaced. `None` if there is no such chain.
    fn heir_below(&self, value: Symbol, writer: usize) -> Option<usize> {
        let found = self.below(writer)?;
        self.chain(found).into_iter().filter_map(|found| self.only_writer(found)).find(|&at| {
            matches!(self.entry(at).action, Action::Cas { old, new, .. } if old == value && new != value)
        })
    }

    /// The intervals of the members that wrote or saw a value other than `value`. A lifetime that began before such a
    /// member is over when the member ends. The heirs, and values written on top of theirs, do not count, since they
    /// are what is being checked.
    fn others(&self, value: Symbol, heirs: &BTreeMap<usize, Moment>) -> Vec<(Moment, Moment)> {
        let is_heirs = |other: Symbol| {
            let mut writers = self.chain(other).into_iter().filter_map(|other| self.only_writer(other));
            writers.any(|writer| heirs.contains_key(&writer))
        };
        let others = self.members.iter().filter(|&&at| {
            let other = self.in_force_after(at).filter(|&other| other != value && !is_heirs(other));
            other.is_some() && !heirs.contains_key(&at)
        });
        others.filter_map(|&at| Some((self.entry(at).call, self.entry(at).ret?))).collect()
    }
}

/// Matches each heir in `open` with one of the lifetimes that it can have ended. If that fails, returns n + 1 heirs and the
/// indexes of the only n lifetimes that they can have ended. `None` if every heir can be matched.
fn left_over(open: &Open) -> Option<(BTreeSet<usize>, BTreeSet<usize>)> {
    let mut taken: BTreeMap<usize, usize> = BTreeMap::new();
    for &heir in open.keys() {
        let mut seen = BTreeSet::new();
        if !place(heir, open, &mut taken, &mut seen) {
            let heirs = seen.iter().filter_map(|spell| taken.get(spell).copied()).chain([heir]).collect();
            return Some((heirs, seen));
        }
    }
    None
}

/// Matches an heir along an augmenting path, and returns false if there is none. `taken` maps each lifetime to its
/// heir, and `seen` collects the lifetimes that the search visited.
fn place(heir: usize, open: &Open, taken: &mut BTreeMap<usize, usize>, seen: &mut BTreeSet<usize>) -> bool {
    for &spell in &open[&heir] {
        if !seen.insert(spell) {
            continue;
        }
        let holder = taken.get(&spell).copied();
        if holder.is_none_or(|holder| place(holder, open, taken, seen)) {
            taken.insert(spell, heir);
            return true;
        }
    }
    false
}

/// Shrinks the heirs and lifetimes that `left_over` returned, by removing each heir that has only one lifetime left,
/// together with that lifetime. Returns the remaining heirs and lifetimes.
fn crisp(
    (mut heirs, mut spells): (BTreeSet<usize>, BTreeSet<usize>),
    open: &Open,
) -> (Vec<usize>, Vec<usize>) {
    while heirs.len() > 2 {
        let only = |heir: &usize| {
            let mut left = open[heir].intersection(&spells);
            left.next().filter(|_| left.next().is_none()).map(|&spell| (*heir, spell))
        };
        let Some((heir, spell)) = heirs.iter().find_map(only) else { break };
        // Two heirs with the same single lifetime are a contradiction by themselves.
        let has_the_same = |other: &&usize| **other != heir && only(other) == Some((**other, spell));
        let rival = heirs.iter().find(has_the_same).copied();
        if let Some(rival) = rival {
            return (vec![heir.min(rival), heir.max(rival)], vec![spell]);
        }
        heirs.remove(&heir);
        spells.remove(&spell);
    }
    (heirs.into_iter().collect(), spells.into_iter().collect())
}
