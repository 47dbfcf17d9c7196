//! Encodes messages, log entries and rows in postcard.

use serde::Serialize;

/// Enough for a small item. Growing a buffer from nothing costs more than encoding one.
const INITIAL_CAPACITY: usize = 1024;

/// Encodes a value after a prefix. The buffer has spare capacity, so copy what is kept for long.
pub(crate) fn encode_after<T: Serialize>(prefix: &[u8], value: &T) -> postcard::Result<Vec<u8>> {
    let mut buffer = Vec::with_capacity(INITIAL_CAPACITY);
    buffer.extend_from_slice(prefix);
    postcard::to_extend(value, buffer)
}
