//! Extracts keys from a statement, once its table is known.
//!
//! `WHERE` combines what the ordinary operations separate into a key condition and a filter. The conjuncts on keys are taken
//! out; a statement with none on the hash key scans the table.

use super::error::StatementError;
use super::statement::{Change, Select, Write};
use crate::expression::{Comparator, Condition, KeyCondition, Operand, Path};
use crate::item::key::PrimaryKey;
use crate::item::{Item, TableSchema};
use crate::mutation::{Action, Mutation};

const MAX_HASH_VALUES: usize = 50;

impl Select {
    /// Splits `WHERE` into a key condition, if there is one, and a filter. `hash` and `range` name the attributes of the keys
    /// of the table or index. Fails if `ORDER BY` does not fit them.
    pub(crate) fn by_key_parts(
        &self,
        hash: &[&str],
        range: &[&str],
    ) -> Result<(Option<KeyCondition>, Option<Condition>), StatementError> {
        self.conditions.iter().try_for_each(|condition| check_hash_values(condition, hash))?;
        let order = self.order.as_ref().map(|(name, _)| name.as_str());
        if let Some(name) = order.filter(|name| !hash.contains(name) && !range.contains(name)) {
            return Err(StatementError::OrderByOther(name.to_owned()));
        }
        let mut rest = self.conditions.clone();
        let keys: Option<Vec<_>> = hash.iter().map(|name| take(&mut rest, name, true)).collect();
        let Some(mut keys) = keys else {
            return match order {
                Some(_) => Err(StatementError::OrderWithoutKey),
                None => Ok((None, joined(self.conditions.clone()))),
            };
        };
        let mut range = range;
        while let [name, later @ ..] = range {
            range = later;
            let equality = if later.is_empty() { None } else { take(&mut rest, name, true) };
            let Some(equality) = equality else {
                keys.extend(take(&mut rest, name, false));
                break;
            };
            keys.push(equality);
        }
        // Entries are in the order of a later attribute only where all before it are fixed.
        if let Some(name) = order.filter(|name| range.contains(name)) {
            return Err(StatementError::Syntax(format!(
                "ORDER BY {name} needs an equality on every sort key attribute before it"
            )));
        }
        Ok((Some(KeyCondition::of_query(Condition::And(keys), self.index.is_some())?), joined(rest)))
    }

    /// The key of the one item that the statement selects, and the remaining condition.
    pub(crate) fn one_item(
        &self,
        schema: &TableSchema,
    ) -> Result<(PrimaryKey, Option<Condition>), StatementError> {
        let mut conditions = self.conditions.clone();
        let key = take_key(&mut conditions, schema)?;
        Ok((key, joined(conditions)))
    }

    /// Whether no more than one item can be meant.
    #[must_use]
    pub(crate) fn is_of_one_item(&self, schema: &TableSchema) -> bool {
        schema.key_attributes().all(|key| self.conditions.iter().any(|one| is_on_key(one, &key.name, true)))
    }
}

impl Write {
    /// The change as it is logged. Unlike UpdateItem, an update creates nothing; an insertion replaces nothing; and a
    /// deletion of what is not there succeeds.
    pub fn mutation(self, schema: &TableSchema) -> Result<Mutation, StatementError> {
        let (table, mut conditions) = (self.table, self.conditions);
        let exists = Path::attribute(&schema.hash.name);
        let (key, action) = match self.change {
            Change::Insert(item) => {
                conditions.push(Condition::AttributeNotExists(exists));
                (schema.key_of_item(&item)?, Action::Put(item))
            }
            Change::Update(update) => {
                if let Some(path) = update.targets().find(|path| schema.is_key(&path.root)) {
                    return Err(StatementError::KeyChanged(path.root.clone()));
                }
                let key = take_key(&mut conditions, schema)?;
                conditions.push(Condition::AttributeExists(exists));
                (key, Action::Update(update))
            }
            Change::Check => {
                let key = take_key(&mut conditions, schema)?;
                conditions.push(Condition::AttributeExists(exists));
                (key, Action::Check)
            }
            Change::Delete => {
                let key = take_key(&mut conditions, schema)?;
                let rest = joined(std::mem::take(&mut conditions));
                conditions.extend(
                    rest.map(|rest| Condition::Or(vec![Condition::AttributeNotExists(exists), rest])),
                );
                (key, Action::Delete)
            }
        };
        let mutation = Mutation { table, key, action, condition: joined(conditions) };
        mutation.check_index_keys(schema)?;
        Ok(mutation)
    }
}

/// Rejects an `IN` that selects too many partition keys.
fn check_hash_values(condition: &Condition, hash: &[&str]) -> Result<(), StatementError> {
    match condition {
        Condition::And(all) | Condition::Or(all) => {
            all.iter().try_for_each(|one| check_hash_values(one, hash))
        }
        Condition::In(Operand::Path(path), values)
            if values.len() > MAX_HASH_VALUES && hash.contains(&path.root.as_str()) =>
        {
            Err(StatementError::Syntax(format!(
                "IN takes at most {MAX_HASH_VALUES} values of a hash key, not {}",
                values.len()
            )))
        }
        _ => Ok(()),
    }
}

/// The key that the conditions fix, which are taken out.
fn take_key(conditions: &mut Vec<Condition>, schema: &TableSchema) -> Result<PrimaryKey, StatementError> {
    let mut key = Item::new();
    for attribute in schema.key_attributes() {
        match take(conditions, &attribute.name, true) {
            Some(
                Condition::Compare(_, Operand::Value(value), _)
                | Condition::Compare(_, _, Operand::Value(value)),
            ) => key.insert(attribute.name.clone(), value),
            _ => return Err(StatementError::NoKey),
        };
    }
    Ok(schema.key_of_map(&key)?)
}

/// Removes the first condition that can be a key condition on this attribute.
fn take(conditions: &mut Vec<Condition>, name: &str, must_equal: bool) -> Option<Condition> {
    let at = conditions.iter().position(|condition| is_on_key(condition, name, must_equal))?;
    Some(conditions.remove(at))
}

/// Whether a condition compares this attribute with constants, in a way that keys support.
fn is_on_key(condition: &Condition, name: &str, must_equal: bool) -> bool {
    let is_it = |operand: &Operand| matches!(operand, Operand::Path(path) if path.root == name && path.steps.is_empty());
    let is_value = |operand: &Operand| matches!(operand, Operand::Value(_));
    match condition {
        Condition::Compare(Comparator::NotEqual, ..) => false,
        Condition::Compare(comparator, left, right) => {
            let fits = (is_it(left) && is_value(right)) || (is_value(left) && is_it(right));
            fits && (!must_equal || *comparator == Comparator::Equal)
        }
        Condition::Between(it, low, high) => !must_equal && is_it(it) && is_value(low) && is_value(high),
        Condition::BeginsWith(it, prefix) => !must_equal && is_it(it) && is_value(prefix),
        _ => false,
    }
}

fn joined(mut conditions: Vec<Condition>) -> Option<Condition> {
    if conditions.len() < 2 { conditions.pop() } else { Some(Condition::And(conditions)) }
}
