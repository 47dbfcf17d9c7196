//! Finds the origin of a value that was observed although it cannot have been stored yet.
//!
//! A value is possible at a moment if a write of it was invoked earlier, did not definitely fail, and requires nothing or a
//! possible value. An impossible value has one of three origins:
//!
//! - [`Origin::Aborted`]: it becomes possible if failed writes invoked before that moment count too;
//! - [`Origin::Future`]: else, it becomes possible if writes invoked later count too;
//! - [`Origin::Nobody`]: else. It was never written, or only by a failed write that began too late.
//!
//! For example, write 1 fails, cas 1→2 is indeterminate, and then a read returns 2: the origin is the aborted write of 1.
//!
//! Each query takes one pass over the writes, and is made only for a member whose value no unconditional write explains.

use std::collections::HashMap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::Case;
use crate::linearizability::register::object::{Action, Entry};
use crate::specification::register::{ABSENT, Symbol};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// No operation wrote it.
    Nobody,
    /// This operation (not entry) tried to write it, and definitely failed.
    Aborted { failed: usize },
    /// This entry wrote it, later.
    Future { writer: usize },
}

/// An observation of an impossible value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Unwritten {
    /// The entry that observed it, or observed a value that depends on it.
    pub(crate) seer: usize,
    /// The impossible value.
    pub(crate) root: Symbol,
    pub(crate) origin: Origin,
}

/// Writes as a graph over values.
#[derive(Default)]
struct WriteGraph {
    /// The values of unconditional writes.
    free: Vec<Symbol>,
    /// The required and the new value of each conditional write.
    steps: Vec<(Symbol, Symbol)>,
}

type Values = FxHashSet<Symbol>;

impl WriteGraph {
    fn of<'e>(entries: impl Iterator<Item = &'e Entry>) -> Self {
        let mut ways = Self::default();
        for entry in entries {
            match entry.action {
                Action::Write { new, .. } => ways.free.push(new),
                Action::Cas { old, new, .. } => ways.steps.push((old, new)),
                Action::Read(_) | Action::Refused { .. } | Action::Met(_) => {}
            }
        }
        ways
    }

    /// The values that the register can have held.
    fn values(&self) -> Values {
        reach(self.free.iter().copied().chain([ABSENT]), self.steps.iter().copied())
    }

    /// The values from which conditional writes lead to this one, and itself.
    fn leading_to(&self, value: Symbol) -> Values {
        reach([value], self.steps.iter().map(|&(old, new)| (new, old)))
    }
}

/// The values reachable from `from` along `steps`.
fn reach(from: impl IntoIterator<Item = Symbol>, steps: impl Iterator<Item = (Symbol, Symbol)>) -> Values {
    let mut next: FxHashMap<Symbol, Vec<Symbol>> = HashMap::default();
    steps.for_each(|(from, to)| next.entry(from).or_default().push(to));
    let mut reached: Values = from.into_iter().collect();
    let mut open: Vec<Symbol> = reached.iter().copied().collect();
    while let Some(value) = open.pop() {
        open.extend(next.get(&value).into_iter().flatten().filter(|&&to| reached.insert(to)));
    }
    reached
}

impl Case<'_, '_> {
    /// The first member that observed an impossible value.
    pub(super) fn unwritten(&self) -> Option<Unwritten> {
        self.members.iter().find_map(|&seer| self.origin_of_what_was_seen_by(seer))
    }

    fn origin_of_what_was_seen_by(&self, seer: usize) -> Option<Unwritten> {
        let (saw, ret) = (self.entry(seer).saw()?, self.entry(seer).ret?);
        let in_time = |entry: &&Entry| entry.call < ret;
        let is_plain = |at: usize| matches!(self.entry(at).action, Action::Write { .. });
        if saw == ABSENT || self.writers(saw).any(|at| is_plain(at) && self.entry(at).call < ret) {
            return None;
        }
        let known = WriteGraph::of(self.object.entries.iter().take_while(in_time));
        let there = known.values();
        if there.contains(&saw) {
            return None;
        }
        let before = known.leading_to(saw);
        // Of several, take the last that was invoked before the response.
        let mut tried = self.object.failed.iter().rev().filter(|failed| failed.call < ret);
        let aborted = tried.find_map(|failed| {
            let root = failed.action.wrote().filter(|value| before.contains(value))?;
            Some(Unwritten { seer, root, origin: Origin::Aborted { failed: failed.op } })
        });
        if aborted.is_some() {
            return aborted;
        }
        let all = WriteGraph::of(self.object.entries.iter());
        if all.values().contains(&saw) {
            let before = all.leading_to(saw);
            let brings = |at: &usize| self.entry(*at).action.wrote().is_some_and(|new| before.contains(&new));
            let is_late = |at: &usize| self.entry(*at).call > ret;
            let all = || (0..self.object.entries.len()).filter(is_late);
            let writer = self.writers(saw).find(is_late).or_else(|| all().find(brings))?;
            let root = self.entry(writer).action.wrote()?;
            return Some(Unwritten { seer, root, origin: Origin::Future { writer } });
        }
        // A cycle of conditional writes has no root, and is a different anomaly.
        let is_root = |value: &Symbol| before.contains(value) && self.writers(*value).next().is_none();
        let root = self
            .chain(saw)
            .into_iter()
            .find(is_root)
            .or_else(|| before.iter().copied().filter(is_root).min())?;
        Some(Unwritten { seer, root, origin: Origin::Nobody })
    }
}
