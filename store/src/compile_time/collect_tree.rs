//! Builds a B-tree by insertion, because `collect` compiles a sort for nearly every call.
//!
//! The checker has the same trait, but the store imports no other crate of ours.

/// Adds [`collect_tree`](Self::collect_tree) to iterators.
pub(crate) trait CollectTree: Iterator + Sized {
    /// Like `collect`, for a `BTreeMap` or a `BTreeSet`. Of equal keys, it keeps the first, with the last value.
    fn collect_tree<Tree: Default + Extend<Self::Item> + FromIterator<Self::Item>>(self) -> Tree {
        let mut tree = Tree::default();
        tree.extend(self);
        tree
    }
}

impl<I: Iterator> CollectTree for I {}
