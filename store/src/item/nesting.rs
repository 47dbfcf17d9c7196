//! How deep a tree may nest when it is decoded.
//!
//! Decoding a value, condition or update recurses once per level. Clients' input is limited by its parser, but bytes from a
//! peer or a disk are not, and a stack overflow would end the process instead of one request. So every recursive field is
//! decoded with [`nested`]:
//!
//! ```text
//! L(#[serde(deserialize_with = "nested")] Vec<AttributeValue>),
//! ```
//!
//! A thread-local counts the levels of the whole tree: serde's decoders neither suspend nor change threads.

use std::cell::Cell;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

/// The most levels of a tree. The deepest that is ever written is an expression of 300 functions, with a value of 32
/// levels in the innermost.
pub const MAX_LEVELS: usize = 340;

thread_local! {
    /// How many levels this thread is in.
    static LEVELS: Cell<usize> = const { Cell::new(0) };
}

/// One level, until it is dropped.
struct Level;

impl Level {
    fn enter() -> Option<Self> {
        let above = LEVELS.get();
        (above < MAX_LEVELS).then(|| {
            LEVELS.set(above + 1);
            Self
        })
    }
}

impl Drop for Level {
    fn drop(&mut self) {
        LEVELS.set(LEVELS.get() - 1);
    }
}

/// Decodes a recursive field one level down. Fails beyond [`MAX_LEVELS`].
pub(crate) fn nested<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<T, D::Error> {
    let Some(_level) = Level::enter() else {
        return Err(D::Error::custom(format_args!("more than {MAX_LEVELS} levels")));
    };
    T::deserialize(deserializer)
}
