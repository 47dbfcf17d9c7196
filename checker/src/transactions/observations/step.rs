//! One step of a transaction: what it does, to which object, with which value.
//!
//! A step comes from JSON, or packed by the reader (see `history::steps`): what a million
//! reads of lists show never becomes a JSON value.

use serde_json::Value;

use super::atom::{Atom, Atoms};
use crate::history::{LazyValue, Packed};

/// What a read says of a list that is too long to be shown: its length.
pub(crate) const LENGTH: &str = "length";
/// See [`LENGTH`]: the elements at its end.
pub(crate) const LAST: &str = "last";

/// A list may not be longer.
const LONGEST: u64 = 1 << 30;

/// What the transactions work on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Objects {
    /// Lists to which elements are appended: a read shows the order of all appends before it.
    Lists,
    /// Registers that are overwritten: a read shows the last write only.
    Registers,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Act {
    Read,
    Write,
}

/// One step.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Step<'h> {
    pub(crate) act: Act,
    pub(crate) key: Told<'h>,
    pub(crate) value: Told<'h>,
}

/// A value, as a history tells it.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Told<'h> {
    Packed(Packed<'h>),
    Json(&'h Value),
}

impl Objects {
    /// The model that such histories are of.
    #[must_use]
    pub fn model(self) -> &'static str {
        match self {
            Self::Lists => "list-append",
            Self::Registers => "rw-register",
        }
    }

    /// What a transaction looks like, for people.
    pub(crate) fn steps(self) -> &'static str {
        match self {
            Self::Lists => {
                "a list of [\"r\", key, list] and [\"append\", key, element]; a long list may be given as \
                 {\"length\": 17, \"last\": [5, 9]}, including the transaction's own appends"
            }
            Self::Registers => "a list of [\"r\", key, value] and [\"w\", key, value]",
        }
    }

    /// Hands out the steps of a transaction. None if one of them is none, or is not taken.
    pub(crate) fn each<'h>(
        self,
        steps: &'h LazyValue,
        mut take: impl FnMut(Step<'h>) -> Option<()>,
    ) -> Option<()> {
        if let Some(mut steps) = steps.steps() {
            return steps.try_for_each(|step| {
                take(self.step(step.act, Told::Packed(step.key), Told::Packed(step.value))?)
            });
        }
        steps.as_array()?.iter().try_for_each(|step| {
            let (act, key, value) = match step.as_array()?.as_slice() {
                [act, key] => (act, key, &Value::Null),
                [act, key, value] => (act, key, value),
                _ => return None,
            };
            take(self.step(act.as_str()?, Told::Json(key), Told::Json(value))?)
        })
    }

    fn step<'h>(self, act: &str, key: Told<'h>, value: Told<'h>) -> Option<Step<'h>> {
        let act = match (act, self) {
            ("r" | "read", _) => Act::Read,
            ("append", Self::Lists) | ("w" | "write", Self::Registers) => Act::Write,
            _ => return None,
        };
        let is_right = act == Act::Write || self == Self::Registers || value.is_null() || value.is_list();
        is_right.then_some(Step { act, key, value })
    }
}

impl Told<'_> {
    pub(crate) fn is_null(self) -> bool {
        match self {
            Self::Packed(packed) => packed.is_null(),
            Self::Json(value) => value.is_null(),
        }
    }

    /// Whether it is a list, or the end of one.
    fn is_list(self) -> bool {
        match self {
            Self::Packed(packed) => matches!(packed, Packed::List(_)),
            Self::Json(value) => value.is_array() || skipped(value).is_some(),
        }
    }

    /// The value, as a number.
    pub(crate) fn atom(self, atoms: &mut Atoms) -> Atom {
        match self {
            Self::Packed(Packed::Scalar(scalar)) => atoms.of_scalar(scalar),
            Self::Packed(list) => atoms.of(&list.to_value()),
            Self::Json(value) => atoms.of(value),
        }
    }

    /// Reads the elements of a list, as far as they are shown. How many stand before these.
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

/// What is shown of a list; null is an empty one.
pub(crate) fn elements(value: &Value) -> &[Value] {
    value.get(LAST).unwrap_or(value).as_array().map_or(&[], Vec::as_slice)
}

/// How many elements stand before those that are shown; none if this is no part of a list.
fn skipped(value: &Value) -> Option<u32> {
    let length = value.get(LENGTH)?.as_u64().filter(|length| *length < LONGEST)?;
    (length as usize).checked_sub(value.get(LAST)?.as_array()?.len()).map(|skipped| skipped as u32)
}
