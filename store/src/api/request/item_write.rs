//! A write of one item from any kind of request: parsed first, then turned into a mutation once its table is known.

use crate::expression::{Condition, Update};
use crate::item::{Item, TableSchema};
use crate::mutation::{Action, Mutation};
use crate::partiql::StatementError;

/// A write before its table is known.
#[derive(Clone, Debug)]
pub(crate) enum Draft {
    Put(Item, Option<Condition>),
    Update(Item, Update, Option<Condition>),
    Delete(Item, Option<Condition>),
    Check(Item, Condition),
}

impl Draft {
    /// Fails if the item or key does not fit the table, or if the key would change. A statement fails in the same ways.
    pub(crate) fn mutation(self, schema: &TableSchema) -> Result<Mutation, StatementError> {
        let (key, action, condition) = match self {
            Self::Put(item, condition) => (schema.key_of_item(&item)?, Action::Put(item), condition),
            Self::Update(key, update, condition) => {
                let key = schema.key_of_map(&key)?;
                if let Some(path) = update.targets().find(|path| schema.is_key(&path.root)) {
                    return Err(StatementError::KeyChanged(path.root.clone()));
                }
                (key, Action::Update(update), condition)
            }
            Self::Delete(key, condition) => (schema.key_of_map(&key)?, Action::Delete, condition),
            Self::Check(key, condition) => (schema.key_of_map(&key)?, Action::Check, Some(condition)),
        };
        let mutation = Mutation { table: schema.name.clone(), key, action, condition };
        mutation.check_index_keys(schema)?;
        Ok(mutation)
    }
}
