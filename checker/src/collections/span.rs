//! A stretch of a long list that many share: clocks, for one, of which each is as long as it is.

use crate::collections::ids::{Id, ids};

ids! {
    /// Where a stretch begins or ends.
    Bound;
}

/// A stretch of a long list; of nothing by default.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Span {
    from: Bound,
    to: Bound,
}

impl Span {
    /// All that was added to a list since it had so many items.
    pub(crate) fn since<T>(length: usize, list: &[T]) -> Self {
        Self { from: Bound::new(length), to: Bound::new(list.len()) }
    }

    /// Its items.
    #[inline]
    pub(crate) fn of<T>(self, list: &[T]) -> &[T] {
        &list[self.from.index()..self.to.index()]
    }
}
