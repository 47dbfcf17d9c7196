//! The evidence of a finding of the check `api`, which compares responses with a model of DynamoDB: one request per line, and
//! then the expected and the actual result in the same notation.

use growler_checker::api::{Excerpts, result_summary};
use growler_checker::finding::Facts;
use growler_checker::finding::api_parts::request_summaries;
use growler_checker::finding::facts::api::{ApiFacts, headline};
use serde_json::Value;

use crate::text::narrative::api::subject;
use crate::text::redaction::known::masked;
use crate::text::words::{clip, counted};

/// Of a longer counterexample, only this many of the last requests are shown.
const REQUESTS_MAX: usize = 8;

/// The title of a finding of `api`: what is wrong, and with which features of the request. `None` for the findings of
/// other checks.
pub(super) fn title(facts: &Facts) -> Option<String> {
    let Facts::Api(ApiFacts::Mismatch { kind, features, .. }) = facts else { return None };
    let mut title = headline(*kind, *features);
    title.get_mut(..1)?.make_ascii_lowercase();
    Some(title)
}

pub(super) fn rows(facts: &ApiFacts) -> Vec<Vec<String>> {
    let ApiFacts::Mismatch { counterexample, .. } = facts;
    let mut requests = request_summaries(counterexample);
    let omitted = requests.len().saturating_sub(REQUESTS_MAX);
    if omitted > 0 {
        requests.splice(..omitted, [format!("… {} in the report", counted(omitted, "earlier request"))]);
    }

    let mut rows = Vec::new();
    for (at, request) in requests.into_iter().enumerate() {
        let label = if at == 0 { "sent" } else { "" };
        rows.push(vec![label.to_owned(), request]);
    }

    let difference = &counterexample.difference;
    let excerpts = Excerpts::of(difference, notation);
    rows.push(vec!["compared".to_owned(), subject(difference)]);
    rows.push(vec!["expected".to_owned(), excerpts.expected]);
    rows.push(vec!["received".to_owned(), excerpts.actual]);
    rows
}

/// The last request and its wrong result, in one line: `sent …; expected …; received …`.
pub(super) fn gist(facts: &ApiFacts) -> String {
    const PART_CHARS_MAX: usize = 60;

    let ApiFacts::Mismatch { counterexample, .. } = facts;
    let sent = request_summaries(counterexample).pop().unwrap_or_default();
    let excerpts = Excerpts::of(&counterexample.difference, notation);
    let [sent, expected, received] =
        [sent, excerpts.expected, excerpts.actual].map(|part| clip(&masked(&part), PART_CHARS_MAX));
    format!("sent {sent}; expected {expected}; received {received}")
}

/// Formats a result for comparison. Secrets are masked here, because they might not be recognized after the text is
/// shortened.
fn notation(value: &Value) -> String {
    masked(&result_summary(value)).into_owned()
}
