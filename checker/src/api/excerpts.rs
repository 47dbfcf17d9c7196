//! The expected and the actual result of a wrong response in the check `api`, as text that is cut to the part in which they
//! differ.

use serde_json::Value;

use super::mismatch::{Aspect, Difference};

const CHARS_MAX: usize = 300;

/// The excerpt of a long result starts at least this many characters before the first difference, if there is room.
const CONTEXT_CHARS: usize = 60;

#[derive(Debug)]
pub struct Excerpts {
    /// Every allowed result, joined by "or".
    pub expected: String,
    pub actual: String,
}

impl Excerpts {
    /// Formats the expected and actual results of `difference` with `notation`, and cuts long ones to an excerpt around the
    /// first character that differs. An expected page size gets the prefix "at most".
    #[must_use]
    pub fn of(difference: &Difference, notation: fn(&Value) -> String) -> Self {
        let actual = notation(&difference.actual);
        let expected: Vec<_> = difference.expected.iter().map(notation).collect();
        let skipped = skipped_chars(&expected, &actual);

        let bound = if difference.aspect == Aspect::PageSize { "at most " } else { "" };
        let alternatives: Vec<_> = expected.iter().map(|result| excerpt(result, skipped)).collect();
        Self { expected: format!("{bound}{}", alternatives.join(" or ")), actual: excerpt(&actual, skipped) }
    }
}

/// The number of characters to drop from the common start of the results, so that clipping does not hide their
/// difference.
fn skipped_chars(expected: &[String], actual: &str) -> usize {
    let actual: Vec<char> = actual.chars().collect();
    let longest = expected.iter().map(|result| result.chars().count()).fold(actual.len(), usize::max);
    if longest <= CHARS_MAX {
        return 0;
    }

    let common = expected.iter().map(|result| common_length(result, &actual)).min().unwrap_or(0);
    let latest = common.saturating_sub(CONTEXT_CHARS);
    let earliest = latest.saturating_sub(CONTEXT_CHARS);
    (earliest..latest).rfind(|at| actual[*at] == ',').unwrap_or(earliest)
}

fn common_length(one: &str, other: &[char]) -> usize {
    one.chars().zip(other).take_while(|(a, b)| a == *b).count()
}

/// At most `CHARS_MAX` characters of `text`, starting after the first `skipped`. An ellipsis marks each end that was cut.
pub(crate) fn excerpt(text: &str, skipped: usize) -> String {
    let mut rest = text.chars().skip(skipped);
    let before = if skipped > 0 { "…" } else { "" };
    let shown: String = rest.by_ref().take(CHARS_MAX).collect();
    let after = if rest.next().is_some() { "…" } else { "" };
    format!("{before}{shown}{after}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::api::wire::result_summary;

    fn items(count: usize) -> Value {
        (1..=count).map(|key| json!({"é": {"N": key.to_string()}})).collect()
    }

    /// The expected and the actual result of a read that lacks the last of so many items.
    fn without_last(count: usize) -> [String; 2] {
        let difference = json!({"aspect": "items", "expected": [items(count)], "actual": items(count - 1)});
        let difference: Difference = serde_json::from_value(difference).unwrap();
        let excerpts = Excerpts::of(&difference, result_summary);
        [excerpts.expected, excerpts.actual]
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
