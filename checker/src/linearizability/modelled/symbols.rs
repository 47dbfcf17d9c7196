//! Interns values as numbers, so that states are cheap to compare.

use std::collections::HashMap;

use serde_json::Value;

use crate::history::ValueKey;
use crate::specification::register::{Symbol, symbol};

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

    /// The number of a value.
    pub fn value(&mut self, value: &'h Value) -> Symbol {
        number(&mut self.values, value)
    }

    /// The number of the part (a register, an element) with this name, from 0.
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
