//! How facts cite operations, and the macro that defines facts.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::history::{Key, Operation};

/// An operation that facts cite. In JSON it is its index, or `"initial"`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Op {
    /// The state that `--initial` gives, which no operation of the history wrote.
    Initial,
    /// The `index` of its invocation.
    #[serde(untagged)]
    Index(u64),
}

impl Op {
    /// The `index` of its invocation, if the history has it.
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

/// Data that may cite operations. `--initial` renumbers them through this.
pub(crate) trait Cites {
    /// Calls `visit` with each operation.
    fn each_op(&mut self, visit: &mut dyn FnMut(&mut Op)) {
        let _ = visit;
    }
}

impl Cites for Op {
    fn each_op(&mut self, visit: &mut dyn FnMut(&mut Op)) {
        visit(self);
    }
}

impl<T: Cites> Cites for Option<T> {
    fn each_op(&mut self, visit: &mut dyn FnMut(&mut Op)) {
        self.iter_mut().for_each(|one| one.each_op(visit));
    }
}

impl<T: Cites> Cites for Vec<T> {
    fn each_op(&mut self, visit: &mut dyn FnMut(&mut Op)) {
        self.iter_mut().for_each(|one| one.each_op(visit));
    }
}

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
/// - `enum Name { Rule { field: Type }, … }`: one variant a rule. In JSON, `rule` names the variant.
/// - `struct Name { field: Type }`: a part of several rules.
/// - `choice Name { Variant, … }`: an enum without data.
///
/// JSON drops the difference between `None` and `Some(Value::Null)`, so avoid `Option<Value>` where null is a value.
macro_rules! facts {
    () => {};
    ($(#[$meta:meta])* enum $name:ident {
        $($(#[$variant_meta:meta])* $variant:ident { $($(#[$field_meta:meta])* $field:ident: $type:ty),* $(,)? }),* $(,)?
    } $($rest:tt)*) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
        #[serde(tag = "rule", rename_all = "kebab-case")]
        #[allow(missing_docs, reason = "internal, and most names suffice")]
        pub enum $name {
            $($(#[$variant_meta])* $variant { $($(#[$field_meta])* $field: $type),* }),*
        }

        impl $crate::finding::op::Cites for $name {
            #[allow(unused_variables, reason = "a rule may have no fields")]
            fn each_op(&mut self, visit: &mut dyn FnMut(&mut $crate::finding::op::Op)) {
                match self {
                    $(Self::$variant { $($field),* } => { $($crate::finding::op::Cites::each_op($field, visit);)* })*
                }
            }
        }

        facts! { $($rest)* }
    };
    ($(#[$meta:meta])* struct $name:ident { $($(#[$field_meta:meta])* $field:ident: $type:ty),* $(,)? } $($rest:tt)*) => {
        $(#[$meta])*
        #[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
        #[allow(missing_docs, reason = "internal, and most names suffice")]
        pub struct $name {
            $($(#[$field_meta])* pub $field: $type),*
        }

        impl $crate::finding::op::Cites for $name {
            fn each_op(&mut self, visit: &mut dyn FnMut(&mut $crate::finding::op::Op)) {
                $($crate::finding::op::Cites::each_op(&mut self.$field, visit);)*
            }
        }

        facts! { $($rest)* }
    };
    ($(#[$meta:meta])* choice $name:ident { $($(#[$variant_meta:meta])* $variant:ident),* $(,)? } $($rest:tt)*) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
        #[serde(rename_all = "kebab-case")]
        #[allow(missing_docs, reason = "internal, and most names suffice")]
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
