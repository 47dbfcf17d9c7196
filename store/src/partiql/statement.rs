//! The syntax tree of a statement, before its table is known.

use crate::compile_time::collect_tree::CollectTree;
use crate::expression::{Condition, Path, Update};
use crate::item::{AttributeValue, Item};

/// A statement with its parameters in place.
#[derive(Clone, Debug, PartialEq)]
pub enum Statement {
    Select(Select),
    /// `INSERT`, `UPDATE` or `DELETE`.
    Write(Write),
}

/// `SELECT columns FROM table.index WHERE … ORDER BY …`.
#[derive(Clone, Debug, PartialEq)]
pub struct Select {
    pub table: String,
    /// The index, if one is read.
    pub index: Option<String>,
    /// What to show; none for whole items.
    pub columns: Option<Vec<Column>>,
    /// The conjuncts of `WHERE`.
    pub conditions: Vec<Condition>,
    /// The attribute to order by, and whether downwards.
    pub order: Option<(String, bool)>,
}

/// One column: a path, under the last of its names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// The name that it has in responses.
    pub name: String,
    pub path: Path,
}

/// A change of one item.
#[derive(Clone, Debug, PartialEq)]
pub struct Write {
    pub table: String,
    pub change: Change,
    /// The conjuncts of `WHERE`. They include the item's key, except for an insertion.
    pub conditions: Vec<Condition>,
    /// The `RETURNING` clause.
    pub returning: Option<Image>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// `INSERT`.
    Insert(Item),
    /// `UPDATE`, of an item that must exist.
    Update(Update),
    /// `DELETE`.
    Delete,
    /// `EXISTS`, a condition check in a transaction.
    Check,
}

/// An item before or after a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Image {
    /// After the change, else before.
    pub is_new: bool,
    /// Only what was changed.
    pub is_partial: bool,
}

impl Select {
    /// What is shown of an item.
    #[must_use]
    pub fn shown(&self, item: Item) -> Item {
        let Some(columns) = &self.columns else { return item };
        let shown = |column: &Column| -> Option<(String, AttributeValue)> {
            Some((column.name.clone(), column.path.get(&item)?.clone()))
        };
        columns.iter().filter_map(shown).collect_tree()
    }
}
