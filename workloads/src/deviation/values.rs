//! Digests of a request's values. They recognize a call in the next run, wherever its test runs.

use std::collections::BTreeMap;

use serde_json::Value;

use super::expression::{Token, tokenize};
use super::names::{SEPARATORS, has_digits, is_plain_word, without_digits};
use super::request::{ApiRequest, members};
use super::shape::{EXPRESSIONS, LEGACY};

/// A value with so many digits in a row may be a date or a time, which changes after two runs agreed on it.
const YEAR_DIGITS: usize = 4;

/// The field for the words in a table's name.
pub(super) const TABLE_FIELD: &str = "TableName";

/// The fields of a shape whose values are the same in each run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Fields {
    /// Their names: those of attributes, and `TableName`.
    pub names: Vec<String>,
    /// Whether digits count. If tests run in any order, a counter gives them other numbers each time.
    pub digits: bool,
}

/// For each field, its digest without digits and with them.
#[derive(Debug, Clone, Default)]
pub struct Values(BTreeMap<String, [u32; 2]>);

impl Values {
    pub(super) fn of(request: &ApiRequest) -> Self {
        let mut values = Self::default();
        for action in request.actions() {
            let parameters = action.parameters;
            for word in action.table.split(SEPARATORS).filter(|word| is_plain_word(word)) {
                values.add(TABLE_FIELD, word);
            }

            let legacy = LEGACY.iter().flat_map(|name| members(&parameters[name]));
            for (name, value) in members(action.item).chain(legacy) {
                values.add_json(name, value);
            }
            for expression in EXPRESSIONS.iter().filter_map(|(_, name)| parameters[name].as_str()) {
                values.add_operands(expression, parameters);
            }
        }
        values
    }

    /// An operand belongs to the attribute before it.
    fn add_operands(&mut self, expression: &str, parameters: &Value) {
        let mut field = String::new();
        for (token, text) in tokenize(expression, &parameters["ExpressionAttributeNames"]) {
            match token {
                Token::Name(name) => field = name,
                Token::Operand => self.add_json(&field, &parameters["ExpressionAttributeValues"][text]),
                Token::Function(_) | Token::Symbol(_) => {}
            }
        }
    }

    fn add_json(&mut self, field: &str, value: &Value) {
        match value {
            Value::String(text) => self.add(field, text),
            Value::Array(elements) => elements.iter().for_each(|element| self.add_json(field, element)),
            Value::Object(members) => members.values().for_each(|member| self.add_json(field, member)),
            other => self.add(field, &other.to_string()),
        }
    }

    /// Adds a value to a field. The order does not count, since sets and batches have none.
    pub fn add(&mut self, field: &str, text: &str) {
        let masked = fnv(without_digits(text).bytes());
        let exact = if has_digits(text, YEAR_DIGITS) { masked } else { fnv(text.bytes()) };

        let sums = self.0.entry(field.to_owned()).or_default();
        *sums = [sums[0].wrapping_add(masked), sums[1].wrapping_add(exact)];
    }

    pub(super) fn fields(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    /// It is stored, and so is too short to give a secret away. A collision only makes two calls deviate together.
    pub(super) fn digest(&self, fields: &Fields) -> u16 {
        let sums = fields
            .names
            .iter()
            .map(|name| self.0.get(name).map_or(0, |sums| sums[usize::from(fields.digits)]));
        (fnv(sums.flat_map(u32::to_le_bytes)) >> 16) as u16
    }
}

/// 32-bit FNV-1a. Findings store it, so it must not change.
fn fnv(bytes: impl Iterator<Item = u8>) -> u32 {
    bytes.fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}
