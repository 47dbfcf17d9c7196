//! Interns the isolation check's keys and values as four-byte atoms, which are equal exactly if the values are. A *packed
//! step* is a transaction's micro-operation in the history parser's compact form.
//!
//! Most values in these histories are small integers, which represent themselves. Others are stored once and numbered.

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::history::Scalar;

/// An interned value. The top bit is set unless it is a small integer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Atom(u32);

const KEPT: u32 = 1 << 31;

/// The table of values other than small integers.
#[derive(Debug, Clone, Default)]
pub(crate) struct Atoms {
    kept: Vec<Value>,
    texts: FxHashMap<Box<str>, Atom>,
    others: FxHashMap<Value, Atom>,
}

impl Atom {
    pub(crate) const NULL: Self = Self(u32::MAX);

    /// The atom as an index into a table of small integers: the integer itself. Any other value gives at least 2³¹.
    pub(crate) fn index(self) -> usize {
        self.0 as usize
    }

    pub(crate) fn is_null(self) -> bool {
        self == Self::NULL
    }
}

impl Atoms {
    pub(crate) fn of(&mut self, value: &Value) -> Atom {
        match value {
            Value::Null => Atom::NULL,
            Value::Number(number) if number.as_u64().is_some_and(|number| number < KEPT.into()) => {
                Atom(number.as_u64().unwrap_or_default() as u32)
            }
            Value::String(text) => self.of_text(text),
            _ => match self.others.get(value) {
                Some(&known) => known,
                None => {
                    let atom = self.keep(value.clone());
                    self.others.insert(value.clone(), atom);
                    atom
                }
            },
        }
    }

    /// Interns a value of a packed step, and returns its atom.
    #[inline]
    pub(crate) fn of_scalar(&mut self, scalar: Scalar<'_>) -> Atom {
        match scalar {
            Scalar::Integer(number) if (0..KEPT.into()).contains(&number) => Atom(number as u32),
            Scalar::Integer(number) => self.of(&number.into()),
            Scalar::Null => Atom::NULL,
            Scalar::Text(text) => self.of_text(text),
        }
    }

    fn of_text(&mut self, text: &str) -> Atom {
        if let Some(&known) = self.texts.get(text) {
            return known;
        }
        let atom = self.keep(text.into());
        self.texts.insert(text.into(), atom);
        atom
    }

    fn keep(&mut self, value: Value) -> Atom {
        self.kept.push(value);
        Atom(KEPT + self.kept.len() as u32 - 1)
    }

    /// Whether the table is close to running out of numbers.
    pub(crate) fn is_full(&self) -> bool {
        self.kept.len() > KEPT as usize / 2
    }

    pub(crate) fn value(&self, atom: Atom) -> Value {
        match atom {
            Atom::NULL => Value::Null,
            Atom(number) if number < KEPT => number.into(),
            Atom(kept) => self.kept[(kept - KEPT) as usize].clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_come_back_and_are_equal_where_they_were() {
        let values = [
            json!(null),
            json!(0),
            json!(-1),
            json!((1_u64 << 31) - 1),
            json!(1_u64 << 31),
            json!(i64::MAX),
            json!(i64::MIN),
            json!(u64::MAX),
            json!(1),
            json!(1.0),
            json!("1"),
            json!("null"),
            json!(""),
            json!([]),
            json!([1]),
            json!({"a": 1}),
            json!(true),
        ];
        let mut atoms = Atoms::default();
        for (value, at) in values.iter().zip(0..) {
            let atom = atoms.of(value);
            assert_eq!(atoms.value(atom), *value);
            let equal = (0..values.len()).filter(|&other| atoms.of(&values[other]) == atom);
            assert_eq!(equal.collect::<Vec<_>>(), [at], "{value}");
        }
        let numbers = [0, -1, (1 << 31) - 1, 1 << 31, i64::MAX].map(Scalar::Integer);
        for scalar in [Scalar::Null, Scalar::Text("1"), Scalar::Text("")].into_iter().chain(numbers) {
            assert_eq!(atoms.of_scalar(scalar), atoms.of(&scalar.into()), "{scalar:?}");
        }
    }
}
