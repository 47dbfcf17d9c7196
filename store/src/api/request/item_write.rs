//! A write of one item, whatever request it came in: its expressions are read first, and with its table it becomes a
//! mutation.

use crate::expression::{Condition, Update};
use crate::item::{Item, TableSchema};
use crate::mutation::{Action, Mutation};
use crate::partiql::StatementError;

/// A write before its table is known.
#[derive(Clone, Debug)]
pub(crate) enum Draft {
    /// Puts an item.
    Put(Item, Option<Condition>),
    /// Changes the item with this key.
    Update(Item, Update, Option<Condition>),
    /// Deletes the item with this key.
    Delete(Item, Option<Condition>),
    /// Asks something of the item with this key.
    Check(Item, Condition),
}

impl Draft {
    /// The write as it is logged.
    ///
    /// # Errors
    /// The item or the key is none of this table, or the key would change. A statement fails in the same ways.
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
