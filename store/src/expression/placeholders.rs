//! `ExpressionAttributeNames` and `ExpressionAttributeValues`. Their use is tracked, since DynamoDB rejects an unused
//! placeholder.

use std::collections::BTreeMap;

use crate::compile_time::collect_tree::CollectTree;
use crate::item::AttributeValue;
use crate::item::json::{RawItem, ValueError, check_name};

/// The longest placeholder, in bytes, with its sign.
const MAX_KEY: usize = 255;

/// The placeholders of one request, shared by all its expressions.
#[derive(Clone, Debug, Default)]
pub struct Placeholders {
    names: BTreeMap<String, (String, bool)>,
    values: BTreeMap<String, (AttributeValue, bool)>,
}

/// Invalid placeholders. The messages are DynamoDB's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlaceholderError {
    #[error("{0} must not be empty")]
    Empty(&'static str),
    #[error("{parameter} contains invalid key: Syntax error; key: \"{key}\"")]
    Key { parameter: &'static str, key: String },
    #[error(
        "{parameter} contains invalid key: The expression attribute map contains a key that is too long; size of key: {size}"
    )]
    KeyTooLong { parameter: &'static str, size: usize },
    #[error("ExpressionAttributeNames contains invalid value: {error} for key {key}")]
    Name { key: String, error: ValueError },
    #[error("ExpressionAttributeValues contains invalid value: {error} for key {key}")]
    Value { key: String, error: ValueError },
    #[error("Value provided in {parameter} unused in expressions: keys: {{{}}}", .keys.join(", "))]
    Unused { parameter: &'static str, keys: Vec<String> },
}

const NAMES: &str = "ExpressionAttributeNames";
const VALUES: &str = "ExpressionAttributeValues";

impl Placeholders {
    /// Takes a request's two maps; `None` where it has none.
    pub fn new(
        names: Option<BTreeMap<String, String>>,
        values: Option<RawItem>,
    ) -> Result<Self, PlaceholderError> {
        for (key, name) in names.iter().flatten() {
            check_name(name).map_err(|error| PlaceholderError::Name { key: key.clone(), error })?;
        }
        let names = tracked(NAMES, '#', names)?;
        let values =
            tracked(VALUES, ':', values)?.into_iter().map(|(key, (value, used))| match value.check() {
                Ok(value) => Ok((key, (value, used))),
                Err(error) => Err(PlaceholderError::Value { key, error }),
            });
        Ok(Self { names, values: values.collect::<Result<_, _>>()? })
    }

    /// The name that `#name` stands for.
    pub(super) fn name(&mut self, placeholder: &str) -> Option<String> {
        let (name, used) = self.names.get_mut(placeholder)?;
        *used = true;
        Some(name.clone())
    }

    /// The value that `:value` stands for.
    pub(super) fn value(&mut self, placeholder: &str) -> Option<AttributeValue> {
        let (value, used) = self.values.get_mut(placeholder)?;
        *used = true;
        Some(value.clone())
    }

    /// Fails if a placeholder was never used. Call it after all expressions of the request are parsed.
    pub fn all_used(&self) -> Result<(), PlaceholderError> {
        unused(NAMES, &self.names)?;
        unused(VALUES, &self.values)
    }
}

fn tracked<T>(
    parameter: &'static str,
    sign: char,
    map: Option<BTreeMap<String, T>>,
) -> Result<BTreeMap<String, (T, bool)>, PlaceholderError> {
    let Some(map) = map else { return Ok(BTreeMap::new()) };
    if map.is_empty() {
        return Err(PlaceholderError::Empty(parameter));
    }
    for key in map.keys() {
        if key.len() > MAX_KEY {
            return Err(PlaceholderError::KeyTooLong { parameter, size: key.len() });
        }
        let name = key.strip_prefix(sign).unwrap_or_default();
        if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
            return Err(PlaceholderError::Key { parameter, key: key.clone() });
        }
    }
    Ok(map.into_iter().map(|(key, value)| (key, (value, false))).collect_tree())
}

fn unused<T>(parameter: &'static str, map: &BTreeMap<String, (T, bool)>) -> Result<(), PlaceholderError> {
    let keys: Vec<String> = map.iter().filter(|(_, (_, used))| !used).map(|(key, _)| key.clone()).collect();
    if keys.is_empty() { Ok(()) } else { Err(PlaceholderError::Unused { parameter, keys }) }
}
