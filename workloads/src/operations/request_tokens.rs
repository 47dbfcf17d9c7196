//! The `ClientRequestToken` of transactions.
//!
//! A counter makes a token unique within a run. A hash of the table's name or key prefix, which has the run's id, makes it
//! unique across runs.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::tables::Table;

#[derive(Debug)]
pub(crate) struct RequestTokens {
    run: u32,
    made: AtomicU64,
}

impl RequestTokens {
    pub(crate) fn new(table: &Table) -> Self {
        Self { run: crc32fast::hash(table.of_run().as_bytes()), made: AtomicU64::new(0) }
    }

    /// A token that no other transaction has.
    pub(crate) fn next(&self) -> String {
        format!("growler-{:08x}-{}", self.run, self.made.fetch_add(1, Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tables::Tables;

    #[test]
    fn no_two_runs_share_a_token_whoever_made_their_table() {
        let lent = |prefix: &str| Tables { existing: Some("ours".to_owned()), ..Tables::own(prefix) };
        let runs =
            [Tables::own("growler-1-"), Tables::own("growler-2-"), lent("growler-1-"), lent("growler-2-")];
        let first = |tables: Tables| RequestTokens::new(&tables.table("bank", true, None)).next();
        let tokens: std::collections::BTreeSet<_> = runs.into_iter().map(first).collect();
        assert_eq!(tokens.len(), 4, "{tokens:?}");
    }
}
