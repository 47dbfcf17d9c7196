//! Reports what became of the global index that a run adds under load.
//!
//! The operation `index-status` asks the server to add the index, or returns its status. The *backfill* is the period in which
//! the server fills it from the existing items.

use serde_json::Value;

use crate::finding::wording::shown;
use crate::finding::{Note, NoteKind};
use crate::history::{History, INDEX_STATUS, Operation, Outcome};
use crate::verdict::features::{Attempts, FeatureSupport, TRIES};

/// The name under which reports list the server's support for this feature.
pub const ADDED_INDEX: &str = "a global index that is added under load";

/// The field that holds the error, in the status of an index that the server will not add.
pub const REJECTED: &str = "rejected";

/// The status of an index that the node did not show, and then agreed to add.
pub const REQUESTED: &str = "requested";

/// A map with one entry, `ADDED_INDEX`, that says whether the server supports adding a global index under load. It is empty
/// if the run ended too early to show that.
pub(super) fn support(history: &History<'_>) -> FeatureSupport {
    let requests = requests(history);
    let attempts = attempts(&requests);
    let mut support = FeatureSupport::new();
    if attempts.served > 0 || !ended_early(&requests) {
        support.insert(ADDED_INDEX.to_owned(), attempts.status());
    }
    support
}

/// A "not tested" note that says why the requested index did not become active. `None` if it did, or none was requested.
pub(super) fn note(history: &History<'_>) -> Option<Note> {
    let requests = requests(history);
    let last = requests.last()?;
    let latest_status = requests.iter().rev().find_map(|request| status(request));
    let obstacle = match latest_status {
        Some(Value::String(status)) if status.eq_ignore_ascii_case("ACTIVE") => return None,
        Some(Value::String(status)) => status.clone(),
        Some(status) => format!("rejected: {}", status[REJECTED].as_str().unwrap_or_default()),
        None => format!("its requests failed: {}", shown(last.error())),
    };
    Some(Note::new(NoteKind::NotTested, format!("{ADDED_INDEX} ({obstacle})")))
}

fn requests<'a, 'h>(history: &'a History<'h>) -> Vec<&'a Operation<'h>> {
    history.operations().iter().filter(|operation| operation.f() == INDEX_STATUS).collect()
}

/// Whether the run ended too early to judge support: there were fewer than `TRIES` `index-status` requests, and all succeeded.
fn ended_early(requests: &[&Operation<'_>]) -> bool {
    requests.len() < TRIES && requests.iter().all(|request| request.outcome() == Outcome::Ok)
}

fn status<'h>(request: &Operation<'h>) -> Option<&'h Value> {
    request.result().filter(|_| request.outcome() == Outcome::Ok)
}

/// Counts the `index-status` requests as served, rejected or failed. A request is served if the server shows the index, even
/// during its backfill. A rejection counts only if no earlier request may have added the index. All others count as failed.
fn attempts(requests: &[&Operation<'_>]) -> Attempts {
    let mut attempts = Attempts::default();
    // Set once a request may have added the index. After that, a rejection may only mean that the index exists.
    let mut may_be_added = false;
    for request in requests {
        match status(request) {
            Some(Value::String(status)) if status != REQUESTED => attempts.served += 1,
            Some(Value::Object(_)) if !may_be_added => attempts.rejected += 1,
            _ => {
                attempts.failed += 1;
                may_be_added |= request.outcome() != Outcome::Fail;
            }
        }
    }
    attempts
}
