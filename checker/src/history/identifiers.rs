//! Typed indexes of operations and keys.

use crate::collections::ids::ids;

ids! {
    /// The index of an operation in its history.
    pub(crate) OpId;
    /// The index of a key, in order of first use.
    pub(crate) KeyId;
}
