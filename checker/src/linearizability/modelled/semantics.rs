//! What one operation says, and what is left of it when it is weakened: the essay of [`super`] has the rule.

use super::Vocabulary;
use crate::verdict::Facet;

/// What one operation of a history says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Said<O> {
    /// The call with its answer.
    pub op: O,
    /// What is left of it when it is weakened.
    pub weak: Weak<O>,
}

/// What is left of an operation when it is weakened. The call that is left must be possible wherever the
/// whole one is, and allow as much afterwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Weak<O> {
    /// Nothing: it only looked.
    Nothing,
    /// This call, at any moment of the run, or not at all; but within its own interval where other operations
    /// have the same effect ([`Vocabulary::repeated`]).
    Anytime(O),
    /// This call, within its own interval, or not at all.
    InTime(O),
}

impl<O: Clone> Said<O> {
    /// A call that puts something in place and has no answer to forget.
    pub fn change(op: O) -> Self {
        Self { weak: Weak::Anytime(op.clone()), op }
    }

    /// A call like a delete, which has no answer to forget.
    pub fn change_in_time(op: O) -> Self {
        Self { weak: Weak::InTime(op.clone()), op }
    }

    /// A call that only looks.
    pub fn look(op: O) -> Self {
        Self { op, weak: Weak::Nothing }
    }
}

impl<O: Eq> Said<O> {
    /// The same in terms of a model that has more calls.
    pub(super) fn map<P>(self, wrap: fn(O) -> P) -> Said<P> {
        let weak = match self.weak {
            Weak::Nothing => Weak::Nothing,
            Weak::Anytime(op) => Weak::Anytime(wrap(op)),
            Weak::InTime(op) => Weak::InTime(wrap(op)),
        };
        Said { op: wrap(self.op), weak }
    }

    /// What is set aside where this is not believed: its answer, if it has one that can be forgotten.
    pub(crate) fn facet(&self) -> Facet {
        match &self.weak {
            Weak::Anytime(op) | Weak::InTime(op) if *op == self.op => Facet::Acknowledgements,
            _ => Facet::Reads,
        }
    }
}

/// Holds what is left of weakened operations of one object to their intervals where others have the same effect.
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
