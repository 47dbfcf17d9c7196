//! A table's schema: its name and keys, which are fixed, and its billing and extras.
//!
//! A schema extracts the key from an item or a request, with DynamoDB's messages for mismatches.

use serde::{Deserialize, Serialize};

use super::extras::Extras;
use super::key::{KeyAttribute, KeyType, KeyValue, MAX_HASH_KEY, MAX_SORT_KEY, PrimaryKey};
use super::value::Item;

/// How a table is paid for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Billing {
    /// On demand.
    PayPerRequest,
    /// Provisioned, with capacity units per second. Enforced with `capacity=table`.
    Provisioned {
        /// Read capacity units.
        read: u64,
        /// Write capacity units.
        write: u64,
    },
}

/// A table's schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableSchema {
    /// The table's name.
    pub name: String,
    /// The hash (partition) key.
    pub hash: KeyAttribute,
    /// The range (sort) key, for tables that have one.
    pub range: Option<KeyAttribute>,
    /// The billing mode that was asked for.
    pub billing: Billing,
    /// Its indexes, streams, TTL attribute and tags.
    pub extras: Extras,
}

/// Why a map of attributes does not give a key of this table. The messages are DynamoDB's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SchemaMismatch {
    /// An item without a key attribute.
    #[error("One or more parameter values were invalid: Missing the key {0} in the item")]
    MissingKey(String),
    /// An item whose key attribute has another type than the table's.
    #[error(
        "One or more parameter values were invalid: Type mismatch for key {name} expected: {expected} actual: {actual}"
    )]
    WrongType {
        /// The attribute.
        name: String,
        /// The table's type for it.
        expected: &'static str,
        /// The actual type.
        actual: &'static str,
    },
    /// A key map with too few, too many or other attributes, or other types.
    #[error("The provided key element does not match the schema")]
    NotTheKey,
    /// A key of zero length.
    #[error(
        "One or more parameter values are not valid. The AttributeValue for a key attribute cannot contain an empty {what} value. Key: {name}"
    )]
    Empty {
        /// The attribute.
        name: String,
        /// `string` or `binary`.
        what: &'static str,
    },
    /// An item whose attribute has another type than an index's key.
    #[error(
        "One or more parameter values were invalid: Type mismatch for Index Key {name} Expected: {expected} Actual: {actual} IndexName: {index}"
    )]
    WrongIndexType {
        /// The attribute.
        name: String,
        /// The index.
        index: String,
        /// The index's type for it.
        expected: &'static str,
        /// The actual type.
        actual: &'static str,
    },
    /// An attribute of zero length that is the key of an index.
    #[error(
        "One or more parameter values are not valid. A value specified for a secondary index key is not supported. The AttributeValue for a key attribute cannot contain an empty {what} value. IndexName: {index}, IndexKey: {name}"
    )]
    EmptyIndexKey {
        /// The attribute.
        name: String,
        /// The index.
        index: String,
        /// `string` or `binary`.
        what: &'static str,
    },
    /// A hash key above 2048 bytes.
    #[error(
        "One or more parameter values were invalid: Size of hashkey has exceeded the maximum size limit of2048 bytes"
    )]
    HashTooLong,
    /// A sort key above 1024 bytes.
    #[error(
        "One or more parameter values were invalid: Aggregated size of all range keys has exceeded the size limit of 1024 bytes"
    )]
    RangeTooLong,
}

impl TableSchema {
    /// Whether an attribute belongs to the key.
    #[must_use]
    pub(crate) fn is_key(&self, name: &str) -> bool {
        self.hash.name == name || self.range.as_ref().is_some_and(|range| range.name == name)
    }

    /// The key attributes, hash first.
    pub(crate) fn key_attributes(&self) -> impl Iterator<Item = &KeyAttribute> {
        std::iter::once(&self.hash).chain(self.range.as_ref())
    }

    /// The key of a whole item.
    ///
    /// # Errors
    /// When a key attribute is missing, has the wrong type, is empty or too long.
    pub fn key_of_item(&self, item: &Item) -> Result<PrimaryKey, SchemaMismatch> {
        let take = |attribute: &KeyAttribute| {
            let value = item
                .get(&attribute.name)
                .ok_or_else(|| SchemaMismatch::MissingKey(attribute.name.clone()))?;
            KeyValue::from_attribute(value).filter(|key| key.kind() == attribute.kind).ok_or_else(|| {
                SchemaMismatch::WrongType {
                    name: attribute.name.clone(),
                    expected: attribute.kind.name(),
                    actual: value.type_name(),
                }
            })
        };
        let hash = take(&self.hash)?;
        let range = self.range.as_ref().map(take).transpose()?;
        self.checked(PrimaryKey { hash, range })
    }

    /// The key given as a request's `Key` or `ExclusiveStartKey` map: the key attributes and
    /// nothing else.
    ///
    /// # Errors
    /// When the map is not exactly a key of this table, or a value is empty or too long.
    pub fn key_of_map(&self, map: &Item) -> Result<PrimaryKey, SchemaMismatch> {
        if map.len() != self.key_attributes().count() {
            return Err(SchemaMismatch::NotTheKey);
        }
        let take = |attribute: &KeyAttribute| {
            map.get(&attribute.name)
                .and_then(KeyValue::from_attribute)
                .filter(|key| key.kind() == attribute.kind)
                .ok_or(SchemaMismatch::NotTheKey)
        };
        let hash = take(&self.hash)?;
        let range = self.range.as_ref().map(take).transpose()?;
        self.checked(PrimaryKey { hash, range })
    }

    /// The key as a map of attributes, as in `LastEvaluatedKey`.
    #[must_use]
    pub(crate) fn key_map(&self, key: &PrimaryKey) -> Item {
        let mut map = Item::from([(self.hash.name.clone(), key.hash.to_attribute())]);
        if let (Some(attribute), Some(value)) = (&self.range, &key.range) {
            map.insert(attribute.name.clone(), value.to_attribute());
        }
        map
    }

    /// The same key, unless one of its values is empty or too long.
    fn checked(&self, key: PrimaryKey) -> Result<PrimaryKey, SchemaMismatch> {
        for (attribute, value) in self.key_attributes().zip(key.values()) {
            if value.is_empty() {
                let what = if attribute.kind == KeyType::S { "string" } else { "binary" };
                return Err(SchemaMismatch::Empty { name: attribute.name.clone(), what });
            }
        }
        if key.hash.len() > MAX_HASH_KEY {
            return Err(SchemaMismatch::HashTooLong);
        }
        if key.range.as_ref().is_some_and(|range| range.len() > MAX_SORT_KEY) {
            return Err(SchemaMismatch::RangeTooLong);
        }
        Ok(key)
    }
}
