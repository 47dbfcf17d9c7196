//! What exists only to shorten the build.

pub(crate) mod collect_tree;
pub(crate) mod erased;
