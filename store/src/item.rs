//! What a table holds: attribute values, items, keys. [`crate::mutation`] is the one way to change them.
//!
//! Everything here is plain data and pure functions: no I/O, no clock, no randomness, so that a log
//! entry applied on two replicas gives the same bytes on both. Values have two encodings. For the
//! store's own log and wire they derive serde and travel in postcard; for clients they travel as
//! DynamoDB's JSON through [`json`]. Numbers are exact decimals ([`number`]), keys have an encoding
//! whose byte order is DynamoDB's sort order ([`key`]), and sizes are counted as DynamoDB bills them
//! ([`size`]). Which entries an item has in the indexes of its table, [`entry`] says.

pub(crate) mod archiving;
pub(crate) mod composite;
pub(crate) mod cursor;
pub(crate) mod definition;
#[doc(hidden)]
pub mod entry;
pub mod extras;
pub(crate) mod global;
pub mod index;
pub mod json;
pub mod key;
#[doc(hidden)]
pub mod nesting;
pub mod number;
pub(crate) mod replicas;
pub mod schema;
#[doc(hidden)]
pub mod size;
pub(crate) mod throughput;
pub mod value;

pub use entry::EntryChange;
pub use extras::{Extras, Stream, View};
pub use index::{Index, Projected};
pub use key::{KeyAttribute, KeyType, KeyValue, PrimaryKey, SortCondition};
pub use number::{Number, NumberError};
pub use schema::{Billing, SchemaMismatch, TableSchema};
pub use value::{AttributeValue, Item};

#[allow(deprecated)]
pub use crate::compat::deprecated::mutation::{
    self, Action, Applied, Change, Mutation, MutationRefused, MutationReply, apply,
};
