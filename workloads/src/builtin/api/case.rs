//! A short sequence of requests with a stable identity. It depends on neither time nor other cases.

use growler_checker::internal::api::Request;

#[derive(Debug, Clone)]
pub(super) struct Case {
    /// Its area and its further dimensions, joined by `/`.
    pub(super) id: String,
    pub(super) scope: Scope,
    /// They name the [logical tables](super::tables), and include the set-up and the reads that show the result.
    pub(super) steps: Vec<Request>,
}

/// What a case needs for itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Its partitions, whose keys are strings and may be given a prefix.
    Items,
    /// Empty tables, because it reads across partitions or needs its exact keys.
    Table,
}
