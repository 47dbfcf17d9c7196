//! What a history keeps of an operation's calls.
//!
//! The API name is always recorded. Bodies are recorded only if they add to the operation's events: the pages of a table,
//! batch results, repeated tokens, expiry times, and any response that breaks a rule. So checking a stored history finds
//! the same as checking every response, and a plain read or write adds only a few bytes.
//!
//! Each completion names its API call in `api`, and has the bodies in `calls`. A request about several items of a table
//! has one operation per item, and the first holds the calls. Without `api`, the checks of responses are noted as not
//! applicable. Indexes and streams add these functions:
//!
//! - `index-read` names the index in `via`, and the partition keys in its value, or `[]` for all. It returns pages of
//!   `[key, value]`.
//! - `index-status` names the index to add in `via`. It returns its status, or `{"rejected": ERROR}` if the server cannot
//!   add it.
//! - `poll` returns records with `shard`, `sequence`, `id`, `event`, `key`, `old` and `new`, and for a new shard its
//!   lineage in `parents`. It does so also on `fail`.

use serde_json::value::to_raw_value;

use super::call::{Call, Calls, Schema};
use super::item::Layout;
use super::rule::Inspection;
use super::{description, pagination, responses};
use crate::history::Observation;

/// The most bytes of JSON to record for one operation's calls; the later half is dropped until the rest fit. It is well
/// below the longest line that readers of histories accept.
const CALLS_BYTES_MAX: usize = 2 << 20;

/// What the history should record of one operation's calls: the API name of the last, and their abbreviated bodies if these
/// break a rule, are truncated or add to the operation's events. `None` if there are no calls.
///
/// `truncated` says that some responses were discarded for their size. `note` is called for each harmless deviation
/// from DynamoDB, with the index of its call in `list` and its description.
pub fn observe(
    table: &Schema,
    mut list: Vec<Call>,
    truncated: bool,
    mut note: impl FnMut(usize, &'static str),
) -> Option<Observation> {
    let mut observation = Observation::new(&list.last()?.api, None)?;
    note_descriptions(&list, &mut note);
    list.iter_mut().for_each(|call| call.abbreviate(table.layout));
    let mut calls = Calls { table: table.clone(), list, truncated };
    let mut inspection = Inspection::new(&calls);
    responses::inspect(&mut inspection);
    pagination::inspect(&mut inspection);
    let Inspection { violations, oddities, .. } = inspection;
    oddities.into_iter().for_each(|(call, what)| note(call, what));
    if violations.is_empty() && !truncated && !say_more(&calls) {
        return Some(observation);
    }
    // A poll's value lists its records, and no rule compares one GetRecords with another.
    let is_needed = |(at, call): &(usize, Call)| {
        call.api != "GetRecords" || violations.iter().any(|violation| violation.call == *at)
    };
    calls.list = calls.list.into_iter().enumerate().filter(is_needed).map(|(_, call)| call).collect();
    loop {
        let text = to_raw_value(&calls).ok()?;
        if text.get().len() <= CALLS_BYTES_MAX {
            observation.calls = Some(text);
            return Some(observation);
        }
        calls.list.truncate(calls.list.len() / 2);
        calls.truncated = true;
    }
}

/// Calls `note` for each way in which a returned description of a table or stream differs from what `calls` requested. Its
/// arguments are the index of the call and a text that names the difference.
pub fn note_descriptions(calls: &[Call], mut note: impl FnMut(usize, &'static str)) {
    description::oddities(calls).into_iter().for_each(|(call, what)| note(call, what));
}

/// Whether the calls must be recorded even if they break no rule, because they hold information that the operation's
/// events lack.
fn say_more(calls: &Calls) -> bool {
    calls.list.iter().any(|call| match call.api.as_str() {
        // The value of an index read lists its pages, but not their cursors.
        "Query" | "Scan" => call.is_page() && (call.index().is_none() || call.short_cursor().is_some()),
        "BatchGetItem" | "BatchWriteItem" => call.error.is_none(),
        "TransactWriteItems" => calls.list.len() > 1,
        _ => calls.table.layout == Layout::Expiring,
    })
}
