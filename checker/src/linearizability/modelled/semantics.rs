//! The meaning of one operation in the linearizability check for any model, in full and weakened.
//!
//! To *weaken* an operation is to ignore its response and make its effect optional. That is done to all operations outside a
//! counterexample ([`super`]). A finding *denies* the operation that it blames, and excludes one *facet* (kind of observation)
//! of it.
//!
//! Values are interned as numbers ([`Names`]), so that states are cheap to compare.

use std::collections::HashMap;

use serde_json::Value;

use super::Vocabulary;
use crate::history::ValueKey;
use crate::specification::register::{Symbol, symbol};
use crate::verdict::Facet;

/// One operation of a history in a model's terms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Said<O> {
    /// The call with its result.
    pub op: O,
    /// Its weakened form.
    pub weak: Weak<O>,
}

/// The weakened form of an operation. It must be possible wherever the full operation is, and allow at least the same
/// continuations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Weak<O> {
    /// Nothing: the operation is read-only.
    Nothing,
    /// This call, at any moment of the run, or not at all; but within its own interval where other operations
    /// have the same effect ([`Vocabulary::repeated`]).
    Anytime(O),
    /// This call, within its own interval, or not at all.
    InTime(O),
}

impl<O: Clone> Said<O> {
    /// The translation of a write without a result. Weakened, it may happen at any moment, unless others have the same effect.
    pub fn change(op: O) -> Self {
        Self { weak: Weak::Anytime(op.clone()), op }
    }

    /// The translation of a write without a result, such as a delete, that keeps its interval when weakened.
    pub fn change_in_time(op: O) -> Self {
        Self { weak: Weak::InTime(op.clone()), op }
    }

    /// The translation of a read-only call, of which weakening leaves nothing.
    pub fn look(op: O) -> Self {
        Self { op, weak: Weak::Nothing }
    }
}

impl<O: Eq> Said<O> {
    /// Converts the operation for a model with more calls, by applying `wrap` to both its full and its weakened form.
    pub(crate) fn map<P>(self, wrap: fn(O) -> P) -> Said<P> {
        let weak = match self.weak {
            Weak::Nothing => Weak::Nothing,
            Weak::Anytime(op) => Weak::Anytime(wrap(op)),
            Weak::InTime(op) => Weak::InTime(wrap(op)),
        };
        Said { op: wrap(self.op), weak }
    }

    /// The facet that denying this operation excludes: its result if that can be dropped, or else its acknowledgement.
    pub(crate) fn facet(&self) -> Facet {
        match &self.weak {
            Weak::Anytime(op) | Weak::InTime(op) if *op == self.op => Facet::Acknowledgements,
            _ => Facet::Reads,
        }
    }
}

/// Confines an object's weakened operations to their intervals if others have the same effect.
pub(crate) fn hold_in_time<'w, V: Vocabulary>(vocabulary: &V, weak: impl Iterator<Item = &'w mut Weak<V::Op>>)
where
    V::Op: 'w,
{
    let mut changes: Vec<&mut Weak<V::Op>> = weak.filter(|weak| !matches!(weak, Weak::Nothing)).collect();
    let calls = changes.iter().filter_map(|weak| match weak {
        Weak::Anytime(call) | Weak::InTime(call) => Some(call),
        Weak::Nothing => None,
    });
    let repeated = vocabulary.repeated(&calls.collect::<Vec<_>>());
    for (weak, _) in changes.iter_mut().zip(repeated).filter(|(_, repeated)| *repeated) {
        if let Weak::Anytime(call) | Weak::InTime(call) = std::mem::replace(*weak, Weak::Nothing) {
            **weak = Weak::InTime(call);
        }
    }
}

static NULL: Value = Value::Null;

/// Numbers the values and the parts of one object in order of first appearance. JSON null is value 0.
#[derive(Debug)]
pub struct Names<'h> {
    values: HashMap<ValueKey<'h>, Symbol>,
    parts: HashMap<ValueKey<'h>, Symbol>,
    part_names: Vec<&'h Value>,
}

impl Default for Names<'_> {
    fn default() -> Self {
        Self { values: HashMap::from([((&NULL).into(), 0)]), parts: HashMap::new(), part_names: Vec::new() }
    }
}

impl<'h> Names<'h> {
    /// The names of the parts, in the order of their numbers.
    pub(crate) fn into_parts(self) -> Vec<&'h Value> {
        self.part_names
    }

    /// The number of `value`. A value not seen before gets the next number.
    pub fn value(&mut self, value: &'h Value) -> Symbol {
        number(&mut self.values, value)
    }

    /// The number, from 0, of the part (a register, an element) called `name`. A name not seen before gets the next number.
    pub fn part(&mut self, name: &'h Value) -> Symbol {
        let part = number(&mut self.parts, name);
        if self.parts.len() > self.part_names.len() {
            self.part_names.push(name);
        }
        part
    }
}

fn number<'h>(numbers: &mut HashMap<ValueKey<'h>, Symbol>, value: &'h Value) -> Symbol {
    let fresh = symbol(numbers.len());
    *numbers.entry(value.into()).or_insert(fresh)
}
