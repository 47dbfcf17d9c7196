//! Bounds what a finding quotes from its history, so that its size does not depend on the size of the values.
//!
//! An *excerpt* replaces a value that is long or deep. It is an object with the length of the value's JSON text, and parts of
//! that text: its beginning, and the places at which it first differs from the finding's other such values.
//!
//! ```json
//! {"excerpt": "\"aaaa…(899800 bytes)…aaaab\"", "bytes": 900002}
//! ```
//!
//! Checks, verifiers and diagnoses compare values, so a finding is abridged only after all of them.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::details::{ElementRow, Expected};
use super::facts::api::ApiFacts;
use super::op::{Cites, Visitor};
use super::wording::quoted;
use super::{Facts, Finding};
use crate::history::json_line::numbers::as_given;

/// The longest text of a value that is quoted whole.
const VALUE_BYTES_MAX: usize = 4 << 10;
/// The deepest value that is quoted whole. DynamoDB's deepest item has 65 levels, and JSON parsers stop at about 128, of which
/// a file needs some for itself.
const DEPTH_MAX: usize = 80;
/// The most values of a list that are quoted. An excerpt stands for the rest.
const LISTED_MAX: usize = 1_000;
const EXPLANATION_BYTES_MAX: usize = 16 << 10;

/// The bytes that an excerpt has on each side of a difference.
const MARGIN: usize = 40;
/// The most differences that one excerpt shows.
const DIFFERENCES_MAX: usize = 8;

impl Finding {
    /// Replaces its long and deep values with excerpts, and shortens its long texts. Sets `abridged` if anything changes. `redact`
    /// is applied to each text before that is cut, because a part of a secret would not be recognized.
    pub fn abridge(&mut self, redact: fn(String) -> String) {
        let text_of = |value: &Value| redact(as_given(&value.to_string()).into_owned());
        let mut is_cut = clip(&mut self.anomaly.explanation, EXPLANATION_BYTES_MAX, redact);
        let mut long = BTreeSet::new();
        self.walk_quoted(&mut |part| {
            if let Some(text) = part.downcast_mut::<String>() {
                is_cut |= clip(text, VALUE_BYTES_MAX, redact);
            } else if let Some(list) =
                part.downcast_mut::<Vec<Value>>().filter(|list| list.len() > LISTED_MAX)
            {
                let rest = excerpt(&text_of(&Value::from(list.split_off(LISTED_MAX - 1))), &BTreeSet::new());
                list.push(rest);
                is_cut = true;
            } else if let Some(value) = part.downcast_ref::<Value>().filter(|value| is_long(value)) {
                long.insert(text_of(value));
            }
        });
        if !long.is_empty() {
            self.walk_quoted(&mut |part| {
                if let Some(value) = part.downcast_mut::<Value>().filter(|value| is_long(value)) {
                    *value = excerpt(&text_of(value), &long);
                }
            });
        }
        // A reproduction needs the whole of a response, and the limit on responses bounds its length.
        if let Facts::Api(ApiFacts::Mismatch { counterexample, .. }) = &mut self.facts
            && is_deeper(&counterexample.difference.actual, DEPTH_MAX)
        {
            let actual = &mut counterexample.difference.actual;
            *actual = excerpt(&text_of(actual), &long);
            is_cut = true;
        }
        self.abridged |= is_cut || !long.is_empty();
    }

    /// A sentence that says where two values differ, if the explanation quotes only a beginning that they share.
    pub(super) fn hidden_difference(&mut self) -> Option<String> {
        self.anomaly.explanation.matches('…').nth(1)?;
        let explanation = self.anomaly.explanation.clone();
        let mut texts = BTreeSet::new();
        self.facts.each::<Value>(|value| {
            let quote = quoted(value);
            if quote.ends_with('…') && explanation.matches(&quote).nth(1).is_some() {
                texts.insert((quote, as_given(&value.to_string()).into_owned()));
            }
        });

        let ((_, one), (_, other)) =
            texts.iter().zip(texts.iter().skip(1)).find(|(one, other)| one.0 == other.0)?;
        let at = one.floor_char_boundary(shared_bytes(one, other));
        // A quote from the middle of a value could be a part of a secret, which would not be recognized.
        Some(format!(" Two of these values begin alike, and differ after {at} bytes."))
    }

    /// Visits every part that may come from the history.
    fn walk_quoted(&mut self, visit: Visitor<'_>) {
        self.facts.walk(visit);
        self.diagnosis.walk(visit);
        for edge in &mut self.anomaly.cycle {
            edge.before.walk(visit);
            edge.after.walk(visit);
        }
        for edge in &mut self.anomaly.dependencies {
            edge.key.walk(visit);
            edge.values.walk(visit);
        }
        self.anomaly.dropped.iter_mut().for_each(|dropped| dropped.about.walk(visit));
        if let Some(Expected::Elements(elements)) = &mut self.details.expected {
            elements.subject.value.walk(visit);
            for row in &mut elements.rows {
                if let ElementRow::Listed(element) = row {
                    element.value.walk(visit);
                }
            }
        }
    }
}

fn is_long(value: &Value) -> bool {
    is_deeper(value, DEPTH_MAX) || value.to_string().len() > VALUE_BYTES_MAX
}

/// Whether the value has more than this many levels of lists and objects.
#[must_use]
pub fn is_deeper(value: &Value, levels: usize) -> bool {
    match value {
        Value::Array(items) => levels == 0 || items.iter().any(|item| is_deeper(item, levels - 1)),
        Value::Object(members) => levels == 0 || members.values().any(|member| is_deeper(member, levels - 1)),
        _ => false,
    }
}

/// Redacts a text of more than `bytes`, and cuts it to that length, with a final `…`. Returns whether it did.
fn clip(text: &mut String, bytes: usize, redact: fn(String) -> String) -> bool {
    let is_long = text.len() > bytes;
    if is_long {
        *text = redact(std::mem::take(text));
        text.truncate(text.floor_char_boundary(bytes - '…'.len_utf8()));
        text.push('…');
    }
    is_long
}

fn shared_bytes(one: &str, other: &str) -> usize {
    one.bytes().zip(other.bytes()).take_while(|(one, other)| one == other).count()
}

/// The excerpt of the value with this `text`, which shows where it differs from the texts in `others`.
fn excerpt(text: &str, others: &BTreeSet<String>) -> Value {
    let differences: BTreeSet<usize> =
        others.iter().filter(|other| *other != text).map(|other| shared_bytes(text, other)).collect();
    // The last differences are those from the most similar values.
    let shown = differences.iter().skip(differences.len().saturating_sub(DIFFERENCES_MAX));

    let mut end = text.ceil_char_boundary(2 * MARGIN);
    let mut parts = text[..end].to_owned();
    for at in shown {
        let from = text.floor_char_boundary(at.saturating_sub(MARGIN)).max(end);
        if from > end {
            parts += &format!("…({} bytes)…", from - end);
        }
        end = text.ceil_char_boundary(at + MARGIN).max(from);
        parts += &text[from..end];
    }
    if end < text.len() {
        parts.push('…');
    }
    json!({ "excerpt": parts, "bytes": text.len() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::anomaly::STALE_READ;
    use crate::finding::facts::grant::GrantFacts;
    use crate::finding::{Narrator, Op};
    use crate::history::{History, HistoryBuilder};

    fn finding(first_token: Value, second_token: Value) -> Finding {
        let facts =
            GrantFacts::StaleToken { first: Op::Index(0), first_token, second: Op::Index(2), second_token };
        Finding::new(STALE_READ, None, vec![0, 2], facts)
    }

    fn abridged(first: Value, second: Value) -> (bool, [Value; 2]) {
        let mut finding = finding(first, second);
        finding.abridge(|text| text.replace("hunter2", "REDACTED"));
        let facts = json!(finding.facts);
        (finding.abridged, ["first_token", "second_token"].map(|name| facts[name].clone()))
    }

    fn nested(levels: usize, inner: u8) -> Value {
        (0..levels).fold(json!(inner), |value, _| json!([value]))
    }

    #[test]
    fn values_within_the_limits_stay_whole() {
        let values = [json!("a".repeat(VALUE_BYTES_MAX - 2)), nested(DEPTH_MAX, 1)];
        assert_eq!(abridged(values[0].clone(), values[1].clone()), (false, values));
    }

    #[test]
    fn excerpts_show_where_long_values_differ() {
        let long = |middle: &str| json!(format!("{0}{middle}{0}", "é".repeat(50_000)));
        let (is_abridged, [first, second]) = abridged(long("one"), long("two"));
        let expected = |middle: &str| {
            let parts =
                format!("\"{}…(99880 bytes)…{}{middle}{}…", "é".repeat(40), "é".repeat(20), "é".repeat(19));
            json!({ "excerpt": parts, "bytes": 200_005 })
        };
        assert_eq!((is_abridged, first, second), (true, expected("one"), expected("two")));

        let (_, [first, second]) = abridged(long("one"), long("one"));
        assert_eq!(first, second);
    }

    #[test]
    fn excerpts_show_where_deep_values_differ() {
        let (_, [first, second]) = abridged(nested(DEPTH_MAX + 1, 1), nested(DEPTH_MAX + 1, 2));
        assert!(first["excerpt"].as_str().unwrap().contains("[1]"), "{first}");
        assert!(second["excerpt"].as_str().unwrap().contains("[2]"), "{second}");
    }

    #[test]
    fn an_excerpt_has_no_part_of_a_secret() {
        let value = json!(format!("{}hunter2{}", "a".repeat(2 * MARGIN - 5), "a".repeat(VALUE_BYTES_MAX)));
        let (_, [first, _]) = abridged(value, json!(1));
        assert!(first["excerpt"].as_str().unwrap().ends_with("aREDA…"), "{first}");
    }

    #[test]
    fn an_explanation_says_where_values_differ_that_it_quotes_alike() {
        let events = HistoryBuilder::new().write(0, 1).write(1, 2).events();
        let history = History::new(&events).unwrap();
        let explanation = |prefix: usize| {
            let [first, second] = ["one", "two"].map(|end| json!("a".repeat(prefix) + end));
            let mut finding = finding(first, second);
            finding.explain(&Narrator::new(history.operations()));
            finding.anomaly.explanation
        };
        let sentence = " Two of these values begin alike, and differ after 101 bytes.";
        assert!(explanation(100).ends_with(sentence), "{}", explanation(100));
        assert!(!explanation(58).contains("begin alike"), "{}", explanation(58));
    }
}
