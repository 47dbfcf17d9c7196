//! Typed indexes, compact lists, a sort and a parallel map. A map of vectors is too slow for a million operations.

pub mod collect_tree;
pub(crate) mod counter_search;
pub(crate) mod groups;
pub mod histogram;
pub(crate) mod ids;
pub mod index_sort;
pub(crate) mod parallel;
pub(crate) mod rows;
pub(crate) mod runs;
pub(crate) mod span;
