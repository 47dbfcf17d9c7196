//! The meaning of one operation, in full and weakened. [`super`] defines weakening.

use super::Vocabulary;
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
    /// A write without a result, which may happen at any moment when weakened, unless others have the same effect.
    pub fn change(op: O) -> Self {
        Self { weak: Weak::Anytime(op.clone()), op }
    }

    /// A write without a result, such as a delete, which keeps its interval when weakened.
    pub fn change_in_time(op: O) -> Self {
        Self { weak: Weak::InTime(op.clone()), op }
    }

    /// A read-only call.
    pub fn look(op: O) -> Self {
        Self { op, weak: Weak::Nothing }
    }
}

impl<O: Eq> Said<O> {
    /// The same in terms of a model that has more calls.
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
