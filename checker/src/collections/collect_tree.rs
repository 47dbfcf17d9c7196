//! Builds a B-tree by insertion.
//!
//! `collect` sorts first, and that sort is compiled again for nearly every call, at about 7 KB of machine code each.
//! Insertion is slower for many keys, so hot loops keep `collect`.

/// Adds [`collect_tree`](Self::collect_tree) to iterators.
pub trait CollectTree: Iterator + Sized {
    /// Like `collect`, for a `BTreeMap` or a `BTreeSet`. Of equal keys, it keeps the first, with the last value.
    fn collect_tree<Tree: Default + Extend<Self::Item> + FromIterator<Self::Item>>(self) -> Tree {
        let mut tree = Tree::default();
        tree.extend(self);
        tree
    }
}

impl<I: Iterator> CollectTree for I {}
