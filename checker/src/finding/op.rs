//! How facts cite operations, and the macro that defines facts.
//!
//! A finding's *facts* are the broken rule, with the operations and values concerned. To *cite* an operation is to hold its index
//! as an `Op`.

use std::any::Any;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::history::{Key, Operation};

/// An operation that facts cite. In JSON it is its index, or `"initial"`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Op {
    /// The state that `--initial` gives, which no operation of the history wrote.
    Initial,
    /// An operation of the history, identified by the `index` of its invocation.
    #[serde(untagged)]
    Index(u64),
}

impl Op {
    /// The `index` of the operation's invocation. None for the initial state.
    #[must_use]
    pub fn index(self) -> Option<u64> {
        match self {
            Self::Initial => None,
            Self::Index(index) => Some(index),
        }
    }
}

impl From<&Operation<'_>> for Op {
    fn from(operation: &Operation<'_>) -> Self {
        Self::Index(operation.index)
    }
}

/// A callback for each part of some facts. It downcasts the part to the type that it looks for.
pub(crate) type Visitor<'v> = &'v mut dyn FnMut(&mut dyn Any);

/// A traversal of facts, or of a part of them. `--initial` uses it to rewrite the operations and values that facts
/// cite.
pub(crate) trait Cites: Any + Sized {
    /// The value to use when stored facts lack a field of this type. None if such a field is required.
    fn when_missing() -> Option<Self> {
        None
    }

    /// Calls [`Cites::walk`] on each field.
    fn walk_fields(&mut self, _visit: Visitor<'_>) {}

    /// Visits this and all its parts, each once.
    fn walk(&mut self, visit: Visitor<'_>) {
        visit(self);
        self.walk_fields(visit);
    }

    /// Calls `visit` with each part of type `T`, such as each [`Op`].
    fn each<T: Any>(&mut self, mut visit: impl FnMut(&mut T)) {
        self.walk(&mut |part| part.downcast_mut::<T>().into_iter().for_each(&mut visit));
    }
}

impl<T: Cites> Cites for Option<T> {
    fn when_missing() -> Option<Self> {
        Some(None)
    }

    fn walk_fields(&mut self, visit: Visitor<'_>) {
        self.iter_mut().for_each(|one| one.walk(visit));
    }
}

impl<T: Cites> Cites for Vec<T> {
    fn walk_fields(&mut self, visit: Visitor<'_>) {
        self.iter_mut().for_each(|one| one.walk(visit));
    }
}

impl Cites for Op {}
impl Cites for Value {}
impl Cites for Key {}
impl Cites for String {}
impl Cites for bool {}
impl Cites for u64 {}
impl Cites for i64 {}
impl Cites for usize {}
impl Cites for f64 {}

/// Defines facts with their JSON form and [`Cites`]. All items and fields are public, and need doc comments only where
/// their names do not suffice.
///
/// - `enum Name { Rule { field: Type }, … }`: one variant per rule. In JSON, `rule` names the variant.
/// - `struct Name { field: Type }`: a part of several rules.
/// - `choice Name { Variant, … }`: an enum without data.
///
/// JSON drops the difference between `None` and `Some(Value::Null)`, so avoid `Option<Value>` where null is a value.
macro_rules! facts {
    () => {};
    ($(#[$meta:meta])* enum $name:ident {
        $($(#[$variant_meta:meta])* $variant:ident { $($(#[$($field_meta:tt)*])* $field:ident: $type:ty),* $(,)? }),* $(,)?
    } $($rest:tt)*) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, serde::Serialize)]
        #[serde(tag = "rule", rename_all = "kebab-case")]
        pub enum $name {
            $($(#[$variant_meta])* $variant { $($(#[$($field_meta)*])* $field: $type),* }),*
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                use $crate::finding::rule_fields;

                #[derive(serde::Deserialize)]
                #[serde(variant_identifier, rename_all = "kebab-case")]
                enum RuleName {
                    $($variant),*
                }

                let rule = <serde_json::Value as serde::Deserialize>::deserialize(deserializer)?;
                Ok(match rule_fields::decode::<_, D::Error>(&rule["rule"])? {
                    $(RuleName::$variant => Self::$variant {
                        $($field: rule_fields::read_field!(rule, $field $(#[$($field_meta)*])*)?),*
                    }),*
                })
            }
        }

        impl $crate::finding::op::Cites for $name {
            #[allow(unused_variables, reason = "a rule may have no fields")]
            fn walk_fields(&mut self, visit: $crate::finding::op::Visitor<'_>) {
                match self {
                    $(Self::$variant { $($field),* } => { $($crate::finding::op::Cites::walk($field, visit);)* })*
                }
            }
        }

        facts! { $($rest)* }
    };
    ($(#[$meta:meta])* struct $name:ident { $($(#[$field_meta:meta])* $field:ident: $type:ty),* $(,)? } $($rest:tt)*) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
        pub struct $name {
            $($(#[$field_meta])* pub $field: $type),*
        }

        impl $crate::finding::op::Cites for $name {
            fn walk_fields(&mut self, visit: $crate::finding::op::Visitor<'_>) {
                $($crate::finding::op::Cites::walk(&mut self.$field, visit);)*
            }
        }

        facts! { $($rest)* }
    };
    ($(#[$meta:meta])* choice $name:ident { $($(#[$variant_meta:meta])* $variant:ident),* $(,)? } $($rest:tt)*) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum $name {
            $($(#[$variant_meta])* $variant),*
        }

        impl $crate::finding::op::Cites for $name {}

        facts! { $($rest)* }
    };
}

pub(crate) use facts;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_is_its_index_or_the_word_initial() {
        let ops = vec![Op::Index(7), Op::Initial];
        assert_eq!(serde_json::to_string(&ops).unwrap(), r#"[7,"initial"]"#);
        assert_eq!(serde_json::from_str::<Vec<Op>>(r#"[7,"initial"]"#).unwrap(), ops);
    }
}
