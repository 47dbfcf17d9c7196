//! A request and how it ended, as the check `api` receives it.
//!
//! A *poll* is a request that reads the new records of all shards of a stream. The *members* of a batch are its single reads or
//! writes.

use std::sync::Arc;

use crate::api::request::Request;
use crate::api::response::{Outcome, Reason, Responses};
use crate::api::role::Role;
use crate::api::support::Support;
use crate::api::value::{Item, Text};

#[derive(Debug, Clone, Copy)]
pub struct Exchange<'a> {
    /// The index of its operation.
    pub op: u64,
    pub request: &'a Arc<Request>,
    pub role: &'a Role,
    pub outcome: &'a Outcome,
    /// The history's name for its error, if it got no response.
    pub error: Option<&'a str>,
    /// Whether the request came before the first fault, or after the last.
    pub is_calm: bool,
}

impl Exchange<'_> {
    /// Whether the request got a server error or lost its connection. The request itself may have caused those, unlike
    /// throttling or a timeout.
    #[must_use]
    pub fn has_server_error(&self) -> bool {
        self.error.is_some_and(Support::is_server_error) || self.has_lost_connection()
    }

    /// Whether the server responded, but left the request untested: it cancelled a transaction for a transient reason such as a
    /// conflict, failed a PartiQL statement without saying why, or returned every member of a batch as unprocessed.
    #[must_use]
    pub fn is_declined(&self) -> bool {
        let Outcome::Response(response) = self.outcome else { return false };
        let members = self.request.writes().len() + self.request.gets().len();

        response.cancellation_reasons.iter().any(Reason::is_transient)
            || self.has_undecided_statement()
            || self.unprocessed() >= members.max(1)
    }

    /// Whether the request's effect is unknown: its outcome is indeterminate, or a statement of a PartiQL batch failed without
    /// saying why.
    #[must_use]
    pub fn is_indeterminate(&self) -> bool {
        matches!(self.outcome, Outcome::Indeterminate) || self.has_undecided_statement()
    }

    fn has_undecided_statement(&self) -> bool {
        let Outcome::Response(response) = self.outcome else { return false };
        let Some(Responses::ByMember(members)) = &response.responses else { return false };
        members.iter().filter_map(|member| member.error.as_ref()).any(Reason::is_unexplained)
    }

    /// The number of a batch's members that the server returned as unprocessed.
    #[must_use]
    pub fn unprocessed(&self) -> usize {
        let Outcome::Response(response) = self.outcome else { return 0 };
        let reads = response.unprocessed_keys.values().map(|table| table.keys.len());
        response.unprocessed_items.values().map(Vec::len).chain(reads).sum()
    }

    /// The items on all pages of the response's first Scan or Query, as the server returned them. `None` if there is no such
    /// read, or it stopped before its last page.
    #[must_use]
    pub fn scanned_items(&self) -> Option<Vec<Item>> {
        let Outcome::Response(response) = self.outcome else { return None };
        let read = response.reads.first().filter(|read| !read.unfinished)?;
        Some(read.pages.iter().flat_map(|page| &page.items).cloned().collect())
    }

    /// The shard and the sequence number of each record that a poll returned.
    pub fn record_positions(&self) -> impl Iterator<Item = (&Text, &Text)> {
        let records = match self.outcome {
            Outcome::Response(response) => response.records.as_slice(),
            _ => &[],
        };
        records.iter().map(|record| (&record.shard, &record.sequence_number))
    }

    pub(super) fn has_repeated_page(&self) -> bool {
        matches!(self.outcome, Outcome::Response(response) if response.reads.iter().any(|read| read.repeats))
    }

    pub(super) fn has_lost_connection(&self) -> bool {
        matches!(self.error, Some("connection-lost" | "truncated-answer"))
    }

    #[must_use]
    pub fn is_answered(&self) -> bool {
        matches!(self.outcome, Outcome::Response(_))
    }

    /// Whether the request got a response. A poll must have got one from every shard.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        matches!(self.outcome, Outcome::Response(response) if !response.unfinished)
    }
}
