//! One step (micro-operation) of a transaction, as the isolation check parses it: its action, key and value.
//!
//! A step is either JSON or packed by the history parser (`history::fields::steps`), so that the lists of a million reads
//! never become JSON values.
//!
//! A read of a list may return only its tail, including the transaction's own appends:
//! `["r", key, {"length": 17, "last": [5, 9]}]`. A position that no read covers makes an otherwise valid result unknown.
//! A list in this form is called *abbreviated*.

use serde_json::Value;

use super::atom::{Atom, Atoms};
use crate::history::{LazyValue, Packed};

/// The field of an abbreviated list that holds its full length.
pub(crate) const LENGTH: &str = "length";
/// The field of an abbreviated list that holds its last elements.
pub(crate) const LAST: &str = "last";

/// The exclusive upper bound on the length of an abbreviated list.
const LONGEST: u64 = 1 << 30;

/// The kind of object that a history's transactions read and write, which determines the model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Objects {
    /// Lists to which elements are appended: a read shows the order of all appends before it.
    Lists,
    /// Registers that are overwritten: a read shows the last write only.
    Registers,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StepKind {
    Read,
    Write,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Step<'h> {
    pub(crate) act: StepKind,
    pub(crate) key: Operand<'h>,
    pub(crate) value: Operand<'h>,
}

/// A key or value in either of the history's representations.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Operand<'h> {
    Packed(Packed<'h>),
    Json(&'h Value),
}

impl Objects {
    /// The name of the model for these objects: `list-append` or `rw-register`.
    #[must_use]
    pub fn model(self) -> &'static str {
        match self {
            Self::Lists => "list-append",
            Self::Registers => "rw-register",
        }
    }

    /// The objects of the model with this name. None if it is not a transactional one.
    pub(crate) fn of_model(model: &str) -> Option<Self> {
        [Self::Lists, Self::Registers].into_iter().find(|objects| objects.model() == model)
    }

    /// The expected format of a transaction, for error messages.
    pub(crate) fn steps(self) -> &'static str {
        match self {
            Self::Lists => {
                "a list of [\"r\", key, list] and [\"append\", key, element]; a long list may be given as \
                 {\"length\": 17, \"last\": [5, 9]}, including the transaction's own appends"
            }
            Self::Registers => "a list of [\"r\", key, value] and [\"w\", key, value]",
        }
    }

    /// Calls `take` on each step of the transaction `steps`, in order. Stops and returns `None` if a step is malformed for
    /// these objects or `take` returns `None`.
    pub(crate) fn each<'h>(
        self,
        steps: &'h LazyValue,
        mut take: impl FnMut(Step<'h>) -> Option<()>,
    ) -> Option<()> {
        if let Some(mut steps) = steps.steps() {
            return steps.try_for_each(|step| {
                take(self.step(step.act, Operand::Packed(step.key), Operand::Packed(step.value))?)
            });
        }
        steps.as_array()?.iter().try_for_each(|step| {
            let (act, key, value) = match step.as_array()?.as_slice() {
                [act, key] => (act, key, &Value::Null),
                [act, key, value] => (act, key, value),
                _ => return None,
            };
            take(self.step(act.as_str()?, Operand::Json(key), Operand::Json(value))?)
        })
    }

    fn step<'h>(self, act: &str, key: Operand<'h>, value: Operand<'h>) -> Option<Step<'h>> {
        let act = match (act, self) {
            ("r" | "read", _) => StepKind::Read,
            ("append", Self::Lists) | ("w" | "write", Self::Registers) => StepKind::Write,
            _ => return None,
        };
        let is_right =
            act == StepKind::Write || self == Self::Registers || value.is_null() || value.is_list();
        is_right.then_some(Step { act, key, value })
    }
}

impl Operand<'_> {
    pub(crate) fn is_null(self) -> bool {
        match self {
            Self::Packed(packed) => packed.is_null(),
            Self::Json(value) => value.is_null(),
        }
    }

    /// Whether it is a list, full or abbreviated.
    fn is_list(self) -> bool {
        match self {
            Self::Packed(packed) => matches!(packed, Packed::List(_)),
            Self::Json(value) => value.is_array() || skipped(value).is_some(),
        }
    }

    pub(crate) fn atom(self, atoms: &mut Atoms) -> Atom {
        match self {
            Self::Packed(Packed::Scalar(scalar)) => atoms.of_scalar(scalar),
            Self::Packed(list) => atoms.of(&list.to_value()),
            Self::Json(value) => atoms.of(value),
        }
    }

    /// Replaces the contents of `list` with the interned elements that a read returned, and returns the number of omitted
    /// elements before them. Null is an empty list.
    pub(crate) fn list(self, atoms: &mut Atoms, list: &mut Vec<Atom>) -> u32 {
        list.clear();
        match self {
            Self::Packed(Packed::List(elements)) => {
                list.extend(elements.map(|element| atoms.of_scalar(element)));
                0
            }
            Self::Packed(Packed::Scalar(_)) => 0,
            Self::Json(value) => {
                list.extend(elements(value).iter().map(|element| atoms.of(element)));
                skipped(value).unwrap_or(0)
            }
        }
    }
}

/// The elements of a JSON list, or the last elements of an abbreviated one. Empty for null or any other value.
pub(crate) fn elements(value: &Value) -> &[Value] {
    value.get(LAST).unwrap_or(value).as_array().map_or(&[], Vec::as_slice)
}

/// The number of omitted elements. `None` if this is not an abbreviated list.
fn skipped(value: &Value) -> Option<u32> {
    let length = value.get(LENGTH)?.as_u64().filter(|length| *length < LONGEST)?;
    (length as usize).checked_sub(value.get(LAST)?.as_array()?.len()).map(|skipped| skipped as u32)
}
