//! Finds the origin of a value that was observed although it cannot have been stored yet.
//!
//! This is part of naming a register's linearizability violation. A *member* is an operation in the minimal counterexample.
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

use super::Classifier;
use crate::history::Moment;
use crate::linearizability::register::object::{Action, Entry};
use crate::specification::register::{ABSENT, Symbol};

/// Where an impossible value came from.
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

    /// `value`, and the values from which conditional writes lead to it.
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

impl Classifier<'_, '_> {
    /// The observation of the first member that saw an impossible value, with that value's origin.
    pub(super) fn unwritten(&self) -> Option<Unwritten> {
        self.members.iter().find_map(|&seer| self.origin_of_what_was_seen_by(seer))
    }

    fn origin_of_what_was_seen_by(&self, seer: usize) -> Option<Unwritten> {
        let value = self.entry(seer).saw()?;
        let ret = self.entry(seer).ret?;
        // The usual case needs no graph.
        if value == ABSENT || self.has_unconditional_write(value, ret) {
            return None;
        }

        let earlier = WriteGraph::of(self.object.entries.iter().take_while(|entry| entry.call < ret));
        if earlier.values().contains(&value) {
            return None;
        }

        // Of several failed writes, take the last that was invoked before the response.
        let sources = earlier.leading_to(value);
        for failed in self.object.failed.iter().rev().filter(|failed| failed.call < ret) {
            if let Some(root) = failed.action.wrote().filter(|new| sources.contains(new)) {
                return Some(Unwritten { seer, root, origin: Origin::Aborted { failed: failed.op } });
            }
        }

        let all = WriteGraph::of(self.object.entries.iter());
        if all.values().contains(&value) {
            let writer = self.future_writer(value, ret, &all.leading_to(value))?;
            let root = self.entry(writer).action.wrote()?;
            return Some(Unwritten { seer, root, origin: Origin::Future { writer } });
        }

        let root = self.unwritten_source(value, sources)?;
        Some(Unwritten { seer, root, origin: Origin::Nobody })
    }

    fn has_unconditional_write(&self, value: Symbol, before: Moment) -> bool {
        let mut writes = self.writers(value).map(|at| self.entry(at));
        writes.any(|write| matches!(write.action, Action::Write { .. }) && write.call < before)
    }

    /// The index of the first write of `value` that was invoked after `ret`, or else of the first such write of one of
    /// `sources`, the values from which conditional writes lead to `value`.
    fn future_writer(&self, value: Symbol, ret: Moment, sources: &Values) -> Option<usize> {
        let indirect = self
            .positions()
            .filter(|&at| self.entry(at).action.wrote().is_some_and(|new| sources.contains(&new)));
        self.writers(value).chain(indirect).find(|&at| self.entry(at).call > ret)
    }

    /// A value that nothing wrote among `sources`, the values from which conditional writes lead to `value`; the nearest is
    /// preferred. `None` if all have writers, as in a cycle of conditional writes, which is a different anomaly.
    fn unwritten_source(&self, value: Symbol, mut sources: Values) -> Option<Symbol> {
        sources.retain(|&source| self.writers(source).next().is_none());
        let nearest = self.chain(value).into_iter().find(|source| sources.contains(source));
        nearest.or_else(|| sources.into_iter().min())
    }
}
