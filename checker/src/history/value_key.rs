//! A JSON value as the key of a hash table.

use serde_json::Value;

/// Stores integers inline. Following a reference into a long history would miss the cache at each lookup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ValueKey<'h> {
    Integer(i64),
    Other(&'h Value),
}

impl<'h> From<&'h Value> for ValueKey<'h> {
    fn from(value: &'h Value) -> Self {
        value.as_i64().map_or(Self::Other(value), Self::Integer)
    }
}
