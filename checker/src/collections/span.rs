//! A range in a shared list, for variable-length data such as clocks.

use crate::collections::ids::{Id, ids};

ids! {
    /// The start or end of a span.
    Bound;
}

/// A range in a list. Empty by default.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Span {
    from: Bound,
    to: Bound,
}

impl Span {
    /// The range of the items that were appended to `list` since it had this `length`.
    pub(crate) fn since<T>(length: usize, list: &[T]) -> Self {
        Self { from: Bound::new(length), to: Bound::new(list.len()) }
    }

    #[inline]
    pub(crate) fn of<T>(self, list: &[T]) -> &[T] {
        &list[self.from.index()..self.to.index()]
    }
}
