//! What a table holds: attribute values, items, keys. [`crate::mutation`] is the one way to change them.
//!
//! Everything here is pure: no I/O, clock or randomness, so a log entry gives the same bytes on every replica. Values are
//! encoded in postcard for the store's log and peers, and in DynamoDB's JSON for clients ([`json`]). Numbers are exact
//! decimals ([`number`]), the byte order of keys is DynamoDB's sort order ([`key`]), and sizes are counted as DynamoDB bills
//! them ([`size`]). [`entry`] derives an item's index entries.

pub(crate) mod archiving;
pub(crate) mod composite;
pub(crate) mod cursor;
pub(crate) mod definition;
pub mod entry;
pub mod extras;
pub(crate) mod global;
pub mod index;
pub mod json;
pub mod key;
pub mod nesting;
pub mod number;
pub(crate) mod replicas;
pub mod schema;
pub(crate) mod schema_encoding;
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
