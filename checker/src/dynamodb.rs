//! Checks in the terms of DynamoDB's API (`docs/reference/checks.md#responses`).
//!
//! The *general engines* are the checks that know nothing of DynamoDB, such as that of linearizability.
//!
//! [`call`] and [`item`] define what is recorded of a response, and [`projection`] how it maps onto the registers that the
//! general engines check. [`responses`] and [`pagination`] compare responses with their requests. [`indexes`], [`stream`] and
//! [`ttl`] compare them with the writes. [`diagnosis`] names what the general engines found after its cause.
//! [`global_table`] and [`restore`] check copies of a table: in other regions, and from backups.

pub mod call;
pub mod deadline;
mod description;
pub mod diagnosis;
pub mod error_class;
pub mod global_table;
pub mod indexes;
pub mod item;
pub(crate) mod pagination;
pub mod projection;
pub mod recording;
pub mod redaction;
mod responses;
pub mod restore;
mod rule;
pub mod stream;
pub(crate) mod ttl;

use crate::finding::Finding;
use crate::history::{History, INDEX_READ, Operation, POLL};
use crate::verdict::Check;
use crate::verdict::collector::Findings;
use indexes::Indexes;

/// The note for a run whose history records no API calls.
pub const NOT_APPLICABLE: &str = "not applicable: the checks of responses, pagination, indexes, streams and TTL, \
                                  because this history does not record API calls";

/// Adds to `checks` those of responses, pagination, TTL and indexes, each only if the history has operations for it. The check
/// of indexes is created with `strict_indexes`, and replaces one that is already in `checks`.
pub fn add_checks(checks: &mut Vec<Box<dyn Check>>, history: &History<'_>, strict_indexes: bool) {
    let any = |wanted: fn(&Operation<'_>) -> bool| history.operations().iter().any(wanted);
    if has_calls(history) {
        checks.push(Box::new(responses::Responses));
    }
    if any(pagination::is_paged) {
        checks.push(Box::<pagination::Pagination>::default());
    }
    if any(ttl::sets_expiry) {
        checks.push(Box::new(ttl::Ttl));
    }
    if any(|operation| operation.f() == INDEX_READ) {
        let indexes = Indexes::new(strict_indexes);
        checks.retain(|check| check.name() != indexes.name());
        checks.push(Box::new(indexes));
    }
}

/// Whether any operation of the history names its DynamoDB API call.
#[must_use]
pub fn has_calls(history: &History<'_>) -> bool {
    history.operations().iter().any(|operation| operation.api().is_some())
}

/// Runs the checks of streams and (strictly) of indexes, where the history has such reads. Returns one finding for each wrong
/// response, without merging those that have one cause.
#[must_use]
pub fn unmerged_findings(history: &History<'_>) -> Vec<Finding> {
    let has = |f: &str| history.operations().iter().any(|operation| operation.f() == f);
    let indexes = Indexes::new(true);
    let reports = [
        has(POLL).then(|| (stream::Stream.name(), stream::Stream::find(history, Findings::unmerged()))),
        has(INDEX_READ).then(|| (indexes.name(), indexes.find(history, Findings::unmerged()))),
    ];
    let named = reports.into_iter().flatten().flat_map(|(check, report)| {
        report.findings.into_iter().map(move |finding| Finding { check: check.to_owned(), ..finding })
    });
    named.collect()
}
