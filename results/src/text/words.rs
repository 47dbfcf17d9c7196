//! Formats numbers, lists and values for reasons, summaries and reports.

use std::collections::BTreeSet;

use serde_json::Value;

use super::redaction::known::masked;
use super::visible::visible;

/// Formats a time or duration in seconds, truncated to the millisecond: `12.031 s`.
pub(crate) fn seconds(ns: u64) -> String {
    let ms = ns / 1_000_000;
    format!("{}.{:03} s", ms / 1000, ms % 1000)
}

/// A duration that may be weeks: like [`duration`] below a minute, and then `2 min 57 s`, `3 h 0 min`, `12 d 4 h`.
pub(crate) fn long_duration(ns: u64) -> String {
    const UNITS: [(u64, &str); 4] = [(86_400, "d"), (3_600, "h"), (60, "min"), (1, "s")];

    let seconds = ns / 1_000_000_000;
    if let Some(&[(large, one), (small, other)]) = UNITS.windows(2).find(|pair| seconds >= pair[0].0) {
        return format!("{} {one} {} {other}", seconds / large, seconds % large / small);
    }
    duration(ns)
}

/// A duration to three digits, in a suitable unit: `340 µs`, `3.41 ms`, `12.0 s`.
pub(crate) fn duration(ns: u64) -> String {
    let (value, unit) = match ns {
        0..1_000_000 => (ns as f64 / 1e3, "µs"),
        1_000_000..1_000_000_000 => (ns as f64 / 1e6, "ms"),
        _ => (ns as f64 / 1e9, "s"),
    };
    let digits = if value >= 99.95 {
        0
    } else if value >= 9.995 {
        1
    } else {
        2
    };
    if ns == 0 { "0 s".to_owned() } else { format!("{value:.digits$} {unit}") }
}

/// Formats an RFC 3339 time as `2026-11-21 03:04:05 UTC`. Other text is unchanged.
pub(crate) fn moment(started: &str) -> String {
    let parsed = started.parse::<jiff::Timestamp>();
    parsed.map_or_else(|_| started.to_owned(), |t| t.strftime("%Y-%m-%d %H:%M:%S UTC").to_string())
}

/// A count with a thin space between thousands: `61 233`.
pub(crate) fn count(n: u64) -> String {
    let digits = n.to_string();
    let mut out = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            out.push('\u{202f}');
        }
        out.push(digit);
    }
    out
}

/// A fraction as a percentage, rounded down: `99.97 %`. A dash if `whole` is 0.
pub(crate) fn share(part: u64, whole: u64) -> String {
    if whole == 0 {
        return "–".to_owned();
    }
    if part == whole {
        return "100 %".to_owned();
    }
    let hundredths = (u128::from(part) * 10_000 / u128::from(whole)) as u64;
    format!("{}.{:02} %", hundredths / 100, hundredths % 100)
}

/// A sort key that orders names by length and then alphabetically, so that `n2` comes before `n10`.
pub(crate) fn counted_up(name: &str) -> (usize, &str) {
    (name.len(), name)
}

/// Joins words into a list with the conjunction `and`: `a`, `a and b`, `a, b and c`.
pub(crate) fn join_and<S: AsRef<str>>(words: &[S], and: &str) -> String {
    match words {
        [] => String::new(),
        [one] => one.as_ref().to_owned(),
        [first @ .., last] => {
            let first: Vec<&str> = first.iter().map(AsRef::as_ref).collect();
            format!("{} {and} {}", first.join(", "), last.as_ref())
        }
    }
}

/// The most characters of a value or a name that a label shows.
pub(crate) const LABEL_CHARS_MAX: usize = 48;

/// Redacts registered secrets, and then cuts longer text to `chars_max` characters and an ellipsis.
pub(crate) fn clip(text: &str, chars_max: usize) -> String {
    // Redact first, because a truncated secret might not be recognized later.
    let text = masked(text);
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.into_owned(),
    }
}

/// Redacts registered secrets, and then capitalizes the first letter if it is ASCII.
pub(crate) fn sentence_case(text: &str) -> String {
    // Redact first, because a capitalized secret would not be recognized later.
    let mut text = masked(text).into_owned();
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}

/// Redacts registered secrets, and then cuts longer text to `LABEL_CHARS_MAX` characters and an ellipsis.
pub(crate) fn clipped(text: &str) -> String {
    clip(text, LABEL_CHARS_MAX)
}

/// The most names in a list of targets, tests or rows.
const NAMES_MAX: usize = 5;

/// Lists names as `a, b and c`. A long list has the first `NAMES_MAX` names and a count of the rest.
pub(crate) fn abridged(names: &[String]) -> String {
    let mut listed: Vec<String> = names.iter().take(NAMES_MAX).cloned().collect();
    listed.extend((names.len() > NAMES_MAX).then(|| format!("{} more", names.len() - NAMES_MAX)));
    join_and(&listed, "and")
}

/// Redacts untrusted text, cuts it to `chars_max` characters, and then escapes it, which can make it longer again.
pub(crate) fn displayed(text: &str, chars_max: usize) -> String {
    visible(&clip(text, chars_max)).into_owned()
}

/// Redacts and escapes untrusted text, like [`displayed`], and cuts the escaped text to `chars_max` characters and an ellipsis.
pub(crate) fn fitted(text: &str, chars_max: usize) -> String {
    clip(&displayed(text, chars_max), chars_max)
}

/// A string without its quotes, and any other value as JSON.
pub(crate) fn unquoted(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Groups values by key, in order of each key's first appearance.
pub(crate) fn grouped<K: PartialEq, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match groups.iter_mut().find(|(other, _)| *other == key) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}

/// The distinct values, in order of first appearance.
pub(crate) fn distinct<'a, T: Clone + Ord + 'a>(values: impl Iterator<Item = &'a T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    values.filter(|value| seen.insert(*value)).cloned().collect()
}

/// A number and its noun, singular or plural: `1 page`, `2 pages`.
pub(crate) fn counted(number: impl TryInto<u64>, noun: &str) -> String {
    let number = number.try_into().unwrap_or(u64::MAX);
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_read_well() {
        assert_eq!(seconds(12_031_999_999), "12.031 s");
        let lengths = [0, 340_000, 3_412_000, 99_960_000, 12_000_000_000].map(duration);
        assert_eq!(lengths, ["0 s", "340 µs", "3.41 ms", "100 ms", "12.0 s"]);
        let long = [59, 177, 10_800, 1_051_300].map(|seconds| long_duration(seconds * 1_000_000_000));
        assert_eq!(long, ["59.0 s", "2 min 57 s", "3 h 0 min", "12 d 4 h"]);
        assert_eq!(count(1_061_233), "1\u{202f}061\u{202f}233");
        assert_eq!([share(2, 2), share(99_999, 100_000), share(0, 0)], ["100 %", "99.99 %", "–"]);
        assert_eq!(join_and(&["a", "b", "c"], "and"), "a, b and c");
    }

    #[test]
    fn groups_keep_the_order_of_first_appearance() {
        assert_eq!(grouped([("b", 1), ("a", 2), ("b", 3)]), [("b", vec![1, 3]), ("a", vec![2])]);
    }
}
