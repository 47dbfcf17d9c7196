//! The one way a table changes: a mutation of one item, as it is logged and applied on every replica.
//!
//! [`apply`] is the transition function, from the old item to the new one and the response. It is pure, so replicas that
//! apply the same log hold the same items and give the same responses. A rejection is an ordinary result that leaves the
//! item unchanged. Nothing here may read a clock, randomness or another item.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::compile_time::collect_tree::CollectTree;
use crate::expression::{Condition, Path, SetOperand, SetValue, Update};
use crate::item::key::PrimaryKey;
use crate::item::size::{MAX_ITEM, item_size};
use crate::item::value::MAX_DEPTH;
use crate::item::{Item, SchemaMismatch, TableSchema};

/// The rules under which a log entry is applied. One that was migrated may have been acknowledged, or applied on another
/// replica, so it must keep the effect that it had then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Semantics {
    Current,
    Format1,
}

/// A conditional change of one item.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Mutation {
    /// The table.
    pub table: String,
    /// The item's key. For [`Action::Put`] the item carries the same key.
    pub key: PrimaryKey,
    /// What to do.
    pub action: Action,
    /// What must hold of the item as it was; `None` holds always.
    pub condition: Option<Condition>,
}

impl Mutation {
    /// Checks the index keys that the request itself contains, so that it can be rejected before any part of it is logged.
    /// [`apply`] checks the resulting item.
    pub(crate) fn check_index_keys(&self, schema: &TableSchema) -> Result<(), SchemaMismatch> {
        let constant = |(path, value): &(Path, SetValue)| match value {
            SetValue::Operand(SetOperand::Value(value))
                if path.steps.is_empty() && schema.extras.indexes().any(|index| index.is_key(&path.root)) =>
            {
                Some((path.root.clone(), value.clone()))
            }
            _ => None,
        };
        match &self.action {
            Action::Put(item) => schema.check_indexed(item),
            Action::Update(update) => {
                schema.check_indexed(&update.set.iter().filter_map(constant).collect_tree())
            }
            Action::Delete | Action::Check => Ok(()),
        }
    }
}

/// What a mutation does to its item.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Action {
    /// Replaces the whole item.
    Put(Item),
    /// Removes the item; removing what is not there succeeds.
    Delete,
    /// Changes attributes; creates the item when it is not there, unless it only removes.
    Update(Update),
    /// Leaves the item alone: only the condition is asked, for a transaction.
    Check,
}

/// What [`apply`] decided.
#[derive(Clone, Debug, PartialEq)]
pub struct Applied {
    /// What the replica has to do to the stored item.
    pub change: Change,
    /// The result for the client.
    pub reply: Result<MutationReply, MutationRefused>,
}

/// The effect on the stored item.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Change {
    /// It stays as it is, present or absent.
    Keep,
    /// It becomes this.
    Put(Item),
    /// It is deleted.
    Delete,
}

/// The result of a mutation that was applied.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MutationReply {
    /// The item just before; `None` when there was none.
    pub old: Option<Item>,
    /// The item just after, if there is one, for [`Action::Update`] only: after the other two it is known.
    pub new: Option<Item>,
}

/// Why a mutation was rejected. The item is unchanged.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, thiserror::Error)]
pub enum MutationRefused {
    /// The condition does not hold of the item.
    #[error("The conditional request failed")]
    ConditionalCheckFailed {
        /// The item on which the condition failed; `None` if there was none.
        item: Option<Item>,
    },
    /// The update does not fit the item as it is: a wrong type, a missing path, a number too large.
    #[error("{0}")]
    Validation(String),
    /// The item would be above 400 KB.
    #[error("{}", match after_update { true => "Item size to update has exceeded the maximum allowed size", false => "Item size has exceeded the maximum allowed size" })]
    ItemTooLarge {
        /// Whether an update made it too large, rather than a put.
        after_update: bool,
    },
    /// A transaction has locked the item.
    #[error("Transaction is ongoing for the item")]
    Conflict,
    /// There is no capacity for it.
    #[error(transparent)]
    Throttled(#[from] Throttled),
}

/// A table or index that has no capacity left for the moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error(
    "The level of configured provisioned throughput for {} was exceeded. Consider increasing your provisioning level with the UpdateTable API.",
    match index { Some(_) => "one or more global secondary indexes of the table", None => "the table" }
)]
pub struct Throttled {
    /// The table.
    pub table: String,
    /// Its index, if it is that.
    pub index: Option<String>,
    /// Whether it is the capacity to read, and not that to write.
    pub reads: bool,
}

/// Applies a mutation to the item as it is.
#[must_use]
pub fn apply(mutation: &Mutation, schema: &TableSchema, old: Option<&Item>) -> Applied {
    apply_as(Semantics::Current, mutation, schema, old.map(Cow::Borrowed))
}

pub(crate) fn apply_as(
    semantics: Semantics,
    mutation: &Mutation,
    schema: &TableSchema,
    old: Option<Cow<'_, Item>>,
) -> Applied {
    match decide(semantics, mutation, schema, old.as_deref()) {
        Ok((change, new)) => {
            Applied { change, reply: Ok(MutationReply { old: old.map(Cow::into_owned), new }) }
        }
        Err(refused) => Applied { change: Change::Keep, reply: Err(refused) },
    }
}

fn decide(
    semantics: Semantics,
    mutation: &Mutation,
    schema: &TableSchema,
    old: Option<&Item>,
) -> Result<(Change, Option<Item>), MutationRefused> {
    if let Action::Put(item) = &mutation.action {
        check_indexed(schema, item)?;
    }
    if let Some(condition) = &mutation.condition {
        let empty = Item::new();
        if !condition.holds(old.unwrap_or(&empty)) {
            return Err(MutationRefused::ConditionalCheckFailed { item: old.cloned() });
        }
    }
    // In format 1 every update created its item, and values could nest one level deeper.
    let is_format_1 = semantics == Semantics::Format1;
    match &mutation.action {
        Action::Put(item) if item_size(item) > MAX_ITEM => {
            Err(MutationRefused::ItemTooLarge { after_update: false })
        }
        Action::Put(item) => Ok((Change::Put(item.clone()), None)),
        Action::Delete if old.is_some() => Ok((Change::Delete, None)),
        Action::Delete | Action::Check => Ok((Change::Keep, None)),
        // Without an item, no path can be invalid.
        Action::Update(update) if old.is_none() && update.only_removes() && !is_format_1 => {
            Ok((Change::Keep, None))
        }
        Action::Update(update) => {
            let start = old.cloned().unwrap_or_else(|| schema.key_map(&mutation.key));
            let new = update.apply_within(&start, MAX_DEPTH + usize::from(is_format_1));
            let new = new.map_err(|error| MutationRefused::Validation(error.to_string()))?;
            if item_size(&new) > MAX_ITEM {
                return Err(MutationRefused::ItemTooLarge { after_update: true });
            }
            check_indexed(schema, &new)?;
            Ok((Change::Put(new.clone()), Some(new)))
        }
    }
}

/// An item that an index of its table could not hold is rejected.
fn check_indexed(schema: &TableSchema, item: &Item) -> Result<(), MutationRefused> {
    schema.check_indexed(item).map_err(|error| MutationRefused::Validation(error.to_string()))
}
