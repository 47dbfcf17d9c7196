//! A short sequence of requests with a stable identity. It depends on neither time nor other cases.

use growler_checker::api::{Call, Request};

#[derive(Debug, Clone)]
pub(super) struct ApiCase {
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

impl ApiCase {
    /// Whether it is known to crash some server.
    pub(super) fn is_hazard(&self) -> bool {
        is_hazard(&self.id)
    }

    /// Whether its items cost hundreds of capacity units.
    pub(super) fn is_large(&self) -> bool {
        self.id.starts_with("limits/large")
    }

    /// Whether it deletes an item that another call has written, as the clean-up does.
    pub(super) fn tests_deletion(&self) -> bool {
        self.id.starts_with("sequence/after-put/delete/")
    }

    /// Whether it is about which values the key of a table or an index accepts.
    pub(super) fn tests_key_values(&self) -> bool {
        ["invalid/index-key/", "limits/key/", "composite/write/"].iter().any(|area| self.id.starts_with(area))
    }

    pub(super) fn probes_stream(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.call, Call::ProbeStream(_)))
    }

    pub(super) fn polls(&self) -> bool {
        self.steps.iter().any(is_poll)
    }

    /// Whether it has one table, and reads its stream only in the last step, with the iterators as they are.
    pub(super) fn only_ends_with_poll(&self) -> bool {
        let Some((Request { call: Call::Poll(poll), .. }, earlier)) = self.steps.split_last() else {
            return false;
        };
        let has_one_table = earlier.iter().flat_map(Request::tables).all(|table| *table == poll.table);
        has_one_table && poll.iterator.is_none() && !earlier.iter().any(is_poll)
    }
}

/// Whether the case with this id is known to crash some server. For a pattern, whether all its cases are.
#[must_use]
pub fn is_hazard(id: &str) -> bool {
    id.starts_with("hazard/")
}

fn is_poll(request: &Request) -> bool {
    matches!(request.call, Call::Poll(_))
}

/// Whether a request may return the items of any partition.
pub(super) fn reads_across_partitions(request: &Request) -> bool {
    matches!(&request.call, Call::Search(search) if search.key.is_empty() || search.rounds > 0)
}
