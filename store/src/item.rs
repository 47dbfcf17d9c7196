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
pub(crate) mod entry;
pub(crate) mod extras;
pub(crate) mod global;
pub(crate) mod index;
pub mod json;
pub mod key;
pub mod nesting;
pub(crate) mod number;
pub(crate) mod replicas;
pub(crate) mod schema;
pub(crate) mod schema_encoding;
pub mod size;
pub(crate) mod throughput;
pub(crate) mod value;

pub use entry::EntryChange;
pub use extras::{Extras, Stream, View};
pub use index::{Index, Projected};
pub use number::{Number, NumberError};
pub use schema::{Billing, SchemaMismatch, TableSchema};
pub use value::{AttributeValue, Item};
