//! Interns values as integers, so that the verifier of counterexamples can compare them quickly.

use std::collections::HashMap;

use rustc_hash::{FxBuildHasher, FxHashMap};
use serde_json::Value;

pub(crate) use crate::specification::register::{ABSENT, Symbol};

/// A table that gives each distinct value an integer, its symbol. JSON null is [`ABSENT`].
#[derive(Debug)]
pub(super) struct Symbols<'h> {
    /// An integer is its own key, which saves a cache miss at each lookup.
    named: FxHashMap<Result<i64, &'h Value>, Symbol>,
}

impl<'h> Symbols<'h> {
    /// A table with capacity for this many values.
    pub(super) fn with_room(values: usize) -> Self {
        let mut named = HashMap::with_capacity_and_hasher(values, FxBuildHasher);
        named.insert(Err(&Value::Null), ABSENT);
        Self { named }
    }

    pub(super) fn of(&mut self, value: &'h Value) -> Symbol {
        let fresh = Symbol::try_from(self.named.len()).unwrap_or(Symbol::MAX);
        *self.named.entry(value.as_i64().ok_or(value)).or_insert(fresh)
    }

    /// The number of distinct values, including null.
    pub(super) fn count(&self) -> usize {
        self.named.len()
    }
}
