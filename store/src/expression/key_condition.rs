//! Key conditions: which hash key, and which of its sort keys.
//!
//! A key condition is parsed as an ordinary condition, converted ([`KeyCondition::of`]), and then checked against the
//! table's schema: one equality on the hash key, and at most one condition on the sort key.

use super::ast::{Comparator, Condition, Operand, Path};
use super::error::ExpressionError;
use crate::item::composite::MAX_PARTS;
use crate::item::key::{KeyAttribute, KeyValue, SortCondition};
use crate::item::{AttributeValue, TableSchema};

/// The key conditions of a query, not yet checked against a table.
#[derive(Clone, Debug, PartialEq)]
pub struct KeyCondition(Vec<OneKey>);

#[derive(Clone, Debug, PartialEq)]
struct OneKey {
    name: String,
    test: Test,
}

#[derive(Clone, Debug, PartialEq)]
enum Test {
    Compare(Comparator, AttributeValue),
    Between(AttributeValue, AttributeValue),
    BeginsWith(AttributeValue),
    /// A legacy operator that keys do not support.
    Other,
}

/// Why a condition is not a key condition. The messages are DynamoDB's.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum KeyConditionError {
    #[error(transparent)]
    Expression(#[from] ExpressionError),
    #[error("Invalid operator used in KeyConditionExpression: {0}")]
    Operator(&'static str),
    /// A function or path within a function.
    #[error("KeyConditionExpressions cannot contain nested operations")]
    NestedOperation,
    #[error("KeyConditionExpressions cannot have conditions on nested attributes")]
    NestedAttribute,
    #[error("Invalid condition in KeyConditionExpression: Multiple attribute names used in one condition")]
    SeveralNames,
    #[error("Invalid condition in KeyConditionExpression: No key attribute specified")]
    NoName,
    #[error(
        "Invalid condition in KeyConditionExpression: {0} operator must have the key attribute as its first operand"
    )]
    NameNotFirst(&'static str),
    #[error("KeyConditionExpressions must only contain one condition per key")]
    SeveralPerKey,
    #[error("Conditions can be of length 1 or 2 only")]
    TooMany,
    /// Nothing about a key attribute, or something about another one.
    #[error("Query condition missed key schema element: {0}")]
    MissedKey(String),
    /// A legacy operator that keys do not support.
    #[error("Attempted conditional constraint is not an indexable operation")]
    NotIndexable,
    /// Not an equality on the hash key, or `<>` on the sort key.
    #[error("Query key condition not supported")]
    NotSupported,
    #[error("One or more parameter values were invalid: Condition parameter type does not match schema type")]
    TypeMismatch,
    #[error(
        "One or more parameter values are not valid. The AttributeValue for a key attribute cannot contain an empty {what} value. Key: {name}"
    )]
    EmptyKey {
        name: String,
        /// `string` or `binary`.
        what: &'static str,
    },
}

fn collect(condition: Condition, keys: &mut Vec<OneKey>) -> Result<(), KeyConditionError> {
    use KeyConditionError::{NameNotFirst, Operator};
    let key = match condition {
        Condition::And(all) => return all.into_iter().try_for_each(|condition| collect(condition, keys)),
        Condition::Or(_) => return Err(Operator("OR")),
        Condition::Not(_) => return Err(Operator("NOT")),
        Condition::In(..) => return Err(Operator("IN")),
        Condition::AttributeExists(_) => return Err(Operator("attribute_exists")),
        Condition::AttributeNotExists(_) => return Err(Operator("attribute_not_exists")),
        Condition::AttributeType(..) | Condition::Constant(_) => return Err(Operator("attribute_type")),
        Condition::Contains(..) => return Err(Operator("contains")),
        Condition::Compare(Comparator::NotEqual, ..) => return Err(Operator("<>")),
        Condition::Compare(comparator, left, right) => compared(comparator, left, right)?,
        Condition::Between(Operand::Path(path), low, high) => {
            OneKey { name: key_name(path)?, test: Test::Between(constant(low)?, constant(high)?) }
        }
        Condition::Between(..) => return Err(NameNotFirst("BETWEEN")),
        Condition::BeginsWith(Operand::Path(path), prefix) => {
            OneKey { name: key_name(path)?, test: Test::BeginsWith(constant(prefix)?) }
        }
        Condition::BeginsWith(..) => return Err(NameNotFirst("begins_with")),
    };
    keys.push(key);
    Ok(())
}

/// A comparison, either way round.
fn compared(comparator: Comparator, left: Operand, right: Operand) -> Result<OneKey, KeyConditionError> {
    match (left, right) {
        (Operand::Path(path), Operand::Path(_)) => key_name(path).and(Err(KeyConditionError::SeveralNames)),
        (Operand::Path(path), value) => {
            Ok(OneKey { name: key_name(path)?, test: Test::Compare(comparator, constant(value)?) })
        }
        (value, Operand::Path(path)) => {
            let turned = match comparator {
                Comparator::Less => Comparator::Greater,
                Comparator::LessOrEqual => Comparator::GreaterOrEqual,
                Comparator::Greater => Comparator::Less,
                Comparator::GreaterOrEqual => Comparator::LessOrEqual,
                same @ (Comparator::Equal | Comparator::NotEqual) => same,
            };
            Ok(OneKey { name: key_name(path)?, test: Test::Compare(turned, constant(value)?) })
        }
        (Operand::Size(_), _) | (_, Operand::Size(_)) => Err(KeyConditionError::NestedOperation),
        _ => Err(KeyConditionError::NoName),
    }
}

fn key_name(path: Path) -> Result<String, KeyConditionError> {
    if path.steps.is_empty() { Ok(path.root) } else { Err(KeyConditionError::NestedAttribute) }
}

fn constant(operand: Operand) -> Result<AttributeValue, KeyConditionError> {
    match operand {
        Operand::Value(value) => Ok(value),
        Operand::Path(_) => Err(KeyConditionError::SeveralNames),
        Operand::Size(_) => Err(KeyConditionError::NestedOperation),
    }
}

impl KeyCondition {
    /// Converts a condition into a key condition.
    pub fn of(condition: Condition) -> Result<Self, KeyConditionError> {
        Self::of_query(condition, false)
    }

    /// The same for a query that may read an index, whose keys can have more attributes than a table's.
    pub(crate) fn of_query(condition: Condition, reads_index: bool) -> Result<Self, KeyConditionError> {
        let mut keys: Vec<OneKey> = Vec::new();
        collect(condition, &mut keys)?;
        for (index, key) in keys.iter().enumerate() {
            if keys[..index].iter().any(|other| other.name == key.name) {
                return Err(KeyConditionError::SeveralPerKey);
            }
        }
        Self::checked(keys, reads_index)
    }

    /// Reads the legacy `KeyConditions`, one per attribute. An operator that keys lack is reported only once the table is known.
    pub(crate) fn of_legacy_query(
        conditions: impl IntoIterator<Item = (String, Condition)>,
        reads_index: bool,
    ) -> Result<Self, KeyConditionError> {
        let mut keys = Vec::new();
        for (name, condition) in conditions {
            if collect(condition, &mut keys).is_err() {
                keys.push(OneKey { name, test: Test::Other });
            }
        }
        Self::checked(keys, reads_index)
    }

    fn checked(keys: Vec<OneKey>, reads_index: bool) -> Result<Self, KeyConditionError> {
        let most = if reads_index { 2 * MAX_PARTS } else { 2 };
        if (1..=most).contains(&keys.len()) { Ok(Self(keys)) } else { Err(KeyConditionError::TooMany) }
    }

    /// The hash key and the part of the sort keys that the condition means in a table.
    ///
    /// # Errors
    /// When it does not fix the hash key, names other attributes or has values of other types.
    pub fn for_schema(&self, schema: &TableSchema) -> Result<(KeyValue, SortCondition), KeyConditionError> {
        if self.0.len() > 2 {
            return Err(KeyConditionError::TooMany);
        }
        if schema.range.is_none() && self.0.len() > 1 {
            return Err(KeyConditionError::NotSupported);
        }
        let missed = || KeyConditionError::MissedKey(schema.hash.name.clone());
        let hash = self.0.iter().find(|key| key.name == schema.hash.name).ok_or_else(missed)?;
        let (Test::Compare(_, value) | Test::Between(value, _) | Test::BeginsWith(value)) = &hash.test else {
            return Err(KeyConditionError::NotIndexable);
        };
        let hash_value = key_value(&schema.hash, value)?;
        if !matches!(hash.test, Test::Compare(Comparator::Equal, _)) {
            return Err(KeyConditionError::NotSupported);
        }
        let Some(other) = self.0.iter().find(|key| key.name != schema.hash.name) else {
            return Ok((hash_value, SortCondition::Any));
        };
        let Some(range) = &schema.range else { return Err(KeyConditionError::NotSupported) };
        if other.name != range.name {
            return Err(KeyConditionError::MissedKey(range.name.clone()));
        }
        Ok((hash_value, self.on(range)?))
    }

    /// The attributes that have a condition.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|key| key.name.as_str())
    }

    /// The condition on one key attribute.
    pub(crate) fn on(&self, attribute: &KeyAttribute) -> Result<SortCondition, KeyConditionError> {
        let Some(key) = self.0.iter().find(|key| key.name == attribute.name) else {
            return Ok(SortCondition::Any);
        };
        let value = |value| key_value(attribute, value);
        Ok(match &key.test {
            Test::Other => return Err(KeyConditionError::NotIndexable),
            Test::Between(low, high) => SortCondition::Between(value(low)?, value(high)?),
            Test::BeginsWith(prefix) => match value(prefix)? {
                KeyValue::N(_) => return Err(KeyConditionError::NotSupported),
                prefix => SortCondition::BeginsWith(prefix),
            },
            Test::Compare(comparator, bound) => {
                let bound = value(bound)?;
                match comparator {
                    Comparator::Equal => SortCondition::Equal(bound),
                    Comparator::Less => SortCondition::Less(bound),
                    Comparator::LessOrEqual => SortCondition::LessOrEqual(bound),
                    Comparator::Greater => SortCondition::Greater(bound),
                    Comparator::GreaterOrEqual => SortCondition::GreaterOrEqual(bound),
                    Comparator::NotEqual => return Err(KeyConditionError::NotSupported),
                }
            }
        })
    }
}

fn key_value(attribute: &KeyAttribute, value: &AttributeValue) -> Result<KeyValue, KeyConditionError> {
    let value = KeyValue::from_attribute(value)
        .filter(|value| value.kind() == attribute.kind)
        .ok_or(KeyConditionError::TypeMismatch)?;
    if value.is_empty() {
        let what = if matches!(value, KeyValue::S(_)) { "string" } else { "binary" };
        return Err(KeyConditionError::EmptyKey { name: attribute.name.clone(), what });
    }
    Ok(value)
}
