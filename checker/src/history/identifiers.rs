//! What the checks know operations and keys by: their numbers.

use crate::collections::ids::ids;

ids! {
    /// The place of an operation among those of its history.
    pub(crate) Place;
    /// The number of a key, in the order of their first operations.
    pub(crate) KeyId;
}
