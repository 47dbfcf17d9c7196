//! The evidence of a finding of `api`: one request per line, and then the expected and the actual result in the same notation.

use growler_checker::finding::Facts;
use growler_checker::internal::api::{Aspect, Difference, request_summaries, result_summary};
use growler_checker::internal::facts::api::{ApiFacts, headline};
use serde_json::Value;

use crate::narrative::api::subject;
use crate::text::redaction::known::masked;
use crate::text::words::{clip, counted};

/// A longer counterexample is shown by its last requests.
const REQUESTS_MAX: usize = 8;
const RESULT_CHARS_MAX: usize = 300;

/// Long results begin about so far before their first difference.
const CONTEXT_CHARS: usize = 60;

/// What is wrong with which features. None for the findings of other checks.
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
        let label = if at == 0 { "requests" } else { "" };
        rows.push(vec![label.to_owned(), request]);
    }

    let difference = &counterexample.difference;
    let skipped = skipped_chars(difference);
    rows.push(vec!["compared".to_owned(), subject(difference)]);
    rows.push(vec!["expected".to_owned(), expected(difference, skipped)]);
    rows.push(vec!["actual".to_owned(), excerpt(&difference.actual, skipped)]);
    rows
}

fn expected(difference: &Difference, skipped: usize) -> String {
    let bound = if difference.aspect == Aspect::PageSize { "at most " } else { "" };
    let alternatives: Vec<_> = difference.expected.iter().map(|value| excerpt(value, skipped)).collect();
    format!("{bound}{}", alternatives.join(" or "))
}

/// Secrets are masked before any cut, after which they might not be recognized.
fn notation(value: &Value) -> Vec<char> {
    masked(&result_summary(value)).chars().collect()
}

/// How much of their common beginning the results lose, so that clipping does not hide their difference.
fn skipped_chars(difference: &Difference) -> usize {
    let actual = notation(&difference.actual);
    let expected: Vec<_> = difference.expected.iter().map(notation).collect();
    if expected.iter().chain([&actual]).all(|result| result.len() <= RESULT_CHARS_MAX) {
        return 0;
    }

    let common = expected.iter().map(|result| common_length(result, &actual)).min().unwrap_or(0);
    let latest = common.saturating_sub(CONTEXT_CHARS);
    let earliest = latest.saturating_sub(CONTEXT_CHARS);
    (earliest..latest).rfind(|at| actual[*at] == ',').unwrap_or(earliest)
}

fn common_length(one: &[char], other: &[char]) -> usize {
    one.iter().zip(other).take_while(|(a, b)| a == b).count()
}

fn excerpt(value: &Value, skipped: usize) -> String {
    let ellipsis = if skipped > 0 { "…" } else { "" };
    let rest: String = notation(value).into_iter().skip(skipped).collect();
    format!("{ellipsis}{}", clip(&rest, RESULT_CHARS_MAX))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn items(count: usize) -> Value {
        (1..=count).map(|key| json!({"é": {"N": key.to_string()}})).collect()
    }

    /// The expected and the actual result of a read that lacks the last of so many items.
    fn without_last(count: usize) -> [String; 2] {
        let difference = json!({"aspect": "items", "expected": [items(count)], "actual": items(count - 1)});
        let difference: Difference = serde_json::from_value(difference).unwrap();
        let skipped = skipped_chars(&difference);
        [expected(&difference, skipped), excerpt(&difference.actual, skipped)]
    }

    #[test]
    fn long_results_are_shown_where_they_differ() {
        let [expected, actual] = without_last(90);
        assert!(expected.starts_with("…, {") && expected.ends_with(" 90}]"), "{expected}");
        assert!(actual.starts_with("…, {") && actual.ends_with(" 89}]"), "{actual}");
    }

    #[test]
    fn short_results_stay_whole() {
        assert_eq!(without_last(20), [20, 19].map(|count| result_summary(&items(count))));
    }
}
