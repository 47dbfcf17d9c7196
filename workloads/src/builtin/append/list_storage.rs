//! How an item stores a list: whole, or only its length and its last elements.
//!
//! A whole list grows with every append, so it must soon retire. In the other form an append shifts the last elements by
//! one attribute and increments the length, in one blind update. The item stays small, so an epoch can use the same few items
//! throughout.

use serde::Serialize;
use serde_json::{Value, json};

use crate::dynamodb::{AttributeValue, Item, Number, Numbers};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Storage {
    Whole,
    End,
}

/// Elements at the end of a list that its item keeps.
pub(super) const LAST: usize = 8;

/// Their attributes, the last element first.
const TAIL_ATTRIBUTES: [&str; LAST] = ["e1", "e2", "e3", "e4", "e5", "e6", "e7", "e8"];

/// A value in an expression.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(untagged)]
pub(super) enum Operand<'a> {
    List(Numbers<'a>),
    Number(Number),
}

/// What a transaction does to a list.
pub(super) enum Action {
    Read,
    Append(i64),
    /// It must still have these elements.
    CheckElements(Vec<i64>),
    /// It must still have this length. A list never shrinks.
    CheckLength(i64),
}

impl Action {
    pub(super) fn of(step: &Value) -> Self {
        match &step[2] {
            Value::Array(seen) => Self::CheckElements(seen.iter().filter_map(Value::as_i64).collect()),
            Value::Object(seen) => {
                Self::CheckLength(seen.get("length").and_then(Value::as_i64).unwrap_or_default())
            }
            element => element.as_i64().map_or(Self::Read, Self::Append),
        }
    }

    /// The condition of a check.
    pub(super) fn condition(&self) -> &'static str {
        if matches!(self, Self::CheckLength(_)) { "n = :n" } else { "l = :e" }
    }

    /// The placeholder values of an append or a check.
    pub(super) fn values(&self, kept: Storage) -> Vec<(&'static str, Operand<'_>)> {
        let number = |number| Operand::Number(Number(number));
        match (self, kept) {
            (Self::Read, _) => Vec::new(),
            (Self::CheckElements(seen), _) => vec![(":e", Operand::List(Numbers(seen)))],
            (Self::CheckLength(length), _) => vec![(":n", number(*length))],
            (Self::Append(element), Storage::Whole) => vec![
                (":e", Operand::List(Numbers(std::slice::from_ref(element)))),
                (":none", Operand::List(Numbers(&[]))),
            ],
            (Self::Append(element), Storage::End) => {
                vec![(":e", number(*element)), (":none", number(0)), (":one", number(1))]
            }
        }
    }
}

impl Storage {
    /// The update that appends `:e`.
    pub(super) fn append(self) -> &'static str {
        match self {
            Self::Whole => "SET l = list_append(if_not_exists(l, :none), :e)",
            Self::End => {
                "SET e8 = if_not_exists(e7, :none), e7 = if_not_exists(e6, :none), e6 = if_not_exists(e5, :none), \
                 e5 = if_not_exists(e4, :none), e4 = if_not_exists(e3, :none), e3 = if_not_exists(e2, :none), \
                 e2 = if_not_exists(e1, :none), e1 = :e ADD n :one"
            }
        }
    }

    /// Whether the item contains the list.
    pub(super) fn is_in(self, item: &Item) -> bool {
        item.0.contains_key(if self == Self::Whole { "l" } else { "n" })
    }

    /// The list in an item. An absent item is an empty list.
    pub(super) fn shown(self, item: Option<&Item>) -> Value {
        let Some(item) = item else { return json!([]) };
        if self == Self::Whole {
            return item.0.get("l").map_or_else(|| json!([]), AttributeValue::recorded);
        }
        let length = item.recorded("n");
        match length.as_u64() {
            Some(count) => {
                let kept = TAIL_ATTRIBUTES.iter().take(usize::try_from(count).unwrap_or(LAST));
                let last: Vec<Value> = kept.rev().map(|attribute| item.recorded(attribute)).collect();
                json!({"length": length, "last": last})
            }
            // An element that nobody appended.
            None => json!([length]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_that_keeps_the_end_shows_the_last_elements_and_how_many_there_are() {
        let item = |value| serde_json::from_value::<Item>(value).unwrap();
        assert_eq!(Storage::End.shown(None), json!([]));
        let short = item(json!({"n": {"N": "2"}, "e1": {"N": "7"}, "e2": {"N": "4"}, "e3": {"N": "0"}}));
        assert_eq!(Storage::End.shown(Some(&short)), json!({"length": 2, "last": [4, 7]}));
        let mut long = json!({"n": {"N": "20"}});
        for (attribute, element) in TAIL_ATTRIBUTES.iter().zip(1..) {
            long[attribute] = json!({"N": element.to_string()});
        }
        let last = json!([8, 7, 6, 5, 4, 3, 2, 1]);
        assert_eq!(Storage::End.shown(Some(&item(long))), json!({"length": 20, "last": last}));
    }

    #[test]
    fn every_expression_names_each_of_its_values_and_no_other() {
        let named = |expression: &str, values: &[(&str, Operand<'_>)]| {
            let words = expression.split([' ', ',', '(', ')']).filter(|word| word.starts_with(':'));
            let words: std::collections::BTreeSet<_> = words.collect();
            assert_eq!(words, values.iter().map(|(name, _)| *name).collect());
        };
        for kept in [Storage::Whole, Storage::End] {
            named(kept.append(), &Action::Append(1).values(kept));
        }
        for check in [Action::CheckElements(vec![1]), Action::CheckLength(3)] {
            named(check.condition(), &check.values(Storage::End));
        }
    }
}
