//! Integers that 64 bits cannot hold.
//!
//! The JSON parser would round them to doubles, making distinct integers equal. So they are quoted before parsing, with
//! Clojure's suffix: 18446744073709551617 becomes `"18446744073709551617N"`, which differs from the string of the same
//! digits. Most checks only need to compare values.
//!
//! The trailing `N` is called the *mark*. A string that already looks like a marked integer gets one more `N`, so no
//! string equals an integer. [`as_given`] undoes both changes.
//!
//! Most lines have no such integer. The scan for long digit runs samples one byte in 19.

use std::borrow::Cow;

/// The fewest digits of an integer that may not fit in 64 bits.
const DIGITS: usize = 19;

/// A copy of a JSON line with its big integers quoted and marked, and one more mark on each string that looks like such an
/// integer. None if the line needs no change.
pub(super) fn exact(line: &[u8]) -> Option<Vec<u8>> {
    if !has_long_digits(line) && !line.contains(&b'\\') {
        return None;
    }
    let mut out: Vec<u8> = Vec::new();
    let mut copied = 0;
    let mut at = 0;
    while at < line.len() {
        match line[at] {
            b'"' => {
                let end = end_of_text(line, at);
                if is_marked_literal(&line[at..end]) {
                    out.extend_from_slice(&line[copied..end - 1]);
                    out.extend_from_slice(b"N\"");
                    copied = end;
                }
                at = end;
            }
            b'-' | b'0'..=b'9' => {
                let end = end_of_number(line, at);
                if is_great(&line[at..end]) {
                    out.extend_from_slice(&line[copied..at]);
                    out.push(b'"');
                    out.extend_from_slice(&line[at..end]);
                    out.extend_from_slice(b"N\"");
                    copied = end;
                }
                at = end;
            }
            _ => at += 1,
        }
    }
    (copied > 0).then(|| {
        out.extend_from_slice(&line[copied..]);
        out
    })
}

/// Restores big integers and marked strings in JSON text to their form in the history file.
#[must_use]
pub fn as_given(json: &str) -> Cow<'_, str> {
    if !json.contains("N\"") {
        return Cow::Borrowed(json);
    }
    let (mut out, mut rest) = (String::new(), json);
    while let Some(start) = rest.find('"') {
        let (before, after) = rest.split_at(end_of_text(rest.as_bytes(), start));
        match before[start + 1..].strip_suffix('"').and_then(unmarked) {
            Some(text) if text.ends_with('N') || after.starts_with(':') => {
                out.extend([&before[..=start], text, "\""]);
            }
            Some(integer) => out.extend([&before[..start], integer]),
            None => out.push_str(before),
        }
        rest = after;
    }
    Cow::Owned(out + rest)
}

/// Removes the mark from a string, leaving a big integer's digits or a string that ends in `N`. None if it is unmarked.
#[must_use]
pub fn unmarked(text: &str) -> Option<&str> {
    text.strip_suffix('N').filter(|_| is_marked(text.as_bytes()))
}

/// Whether the text is a big integer followed by one or more `N`.
#[inline]
pub(super) fn is_marked(text: &[u8]) -> bool {
    text.last() == Some(&b'N')
        && text.iter().rposition(|&byte| byte != b'N').is_some_and(|end| is_great(&text[..=end]))
}

/// `is_marked` for a JSON string literal, with its quotes and escapes.
fn is_marked_literal(literal: &[u8]) -> bool {
    if literal.contains(&b'\\') {
        return serde_json::from_slice::<String>(literal).is_ok_and(|text| is_marked(text.as_bytes()));
    }
    matches!(literal, [b'"', text @ .., b'"'] if is_marked(text))
}

/// Whether the line has `DIGITS` consecutive digits. It samples every `DIGITS`-th byte, since such a run must cover
/// one.
fn has_long_digits(line: &[u8]) -> bool {
    let digit = |at: &usize| line.get(*at).is_some_and(u8::is_ascii_digit);
    (DIGITS - 1..line.len()).step_by(DIGITS).filter(digit).any(|at| {
        let before = (0..at).rev().take_while(digit).take(DIGITS).count();
        let after = (at..line.len()).take_while(digit).take(DIGITS).count();
        before + after >= DIGITS
    })
}

/// The offset just after the string literal that begins at `start`.
fn end_of_text(line: &[u8], start: usize) -> usize {
    let mut at = start + 1;
    while at < line.len() {
        match line[at] {
            b'"' => return at + 1,
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
    line.len()
}

fn end_of_number(line: &[u8], start: usize) -> usize {
    let of_number = |byte: &&u8| byte.is_ascii_digit() || b"+-.eE".contains(byte);
    start + line[start..].iter().take_while(of_number).count()
}

/// Whether this is a JSON integer that needs more than 64 bits.
fn is_great(number: &[u8]) -> bool {
    let digits = number.strip_prefix(b"-").unwrap_or(number);
    let whole = digits.len() >= DIGITS && digits[0] != b'0' && digits.iter().all(u8::is_ascii_digit);
    let text = str::from_utf8(number).unwrap_or_default();
    whole && text.parse::<i64>().is_err() && text.parse::<u64>().is_err()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exactly(line: &str) -> String {
        exact(line.as_bytes()).map_or_else(|| line.to_owned(), |line| String::from_utf8(line).unwrap())
    }

    #[test]
    fn integers_beyond_64_bits_are_quoted_wherever_they_stand() {
        let great = "18446744073709551616";
        for (line, expected) in [
            (great.to_owned(), format!("\"{great}N\"")),
            (format!("-{great}"), format!("\"-{great}N\"")),
            (format!("{{\"a\":[1,{great}, {great}]}}"), format!("{{\"a\":[1,\"{great}N\", \"{great}N\"]}}")),
            ("-9223372036854775809".to_owned(), "\"-9223372036854775809N\"".to_owned()),
            ("9".repeat(400), format!("\"{}N\"", "9".repeat(400))),
        ] {
            assert_eq!(exactly(&line), expected);
        }
    }

    #[test]
    fn everything_else_stays_as_it_is() {
        for line in [
            "18446744073709551615",
            "-9223372036854775808",
            "9223372036854775808",
            "18446744073709551616.0",
            "1844674407370955161600e2",
            "0.18446744073709551616",
            "018446744073709551616",
            "\"18446744073709551616\"",
            "\"a\\\"18446744073709551616\"",
            "{\"18446744073709551616\":1}",
            "",
            "\"18446744073709551616",
        ] {
            assert_eq!(exactly(line), line);
        }
    }

    #[test]
    fn a_row_of_digits_is_found_at_every_offset() {
        for before in 0..60 {
            let line =
                |digits: usize| format!("{}{}{}", " ".repeat(before), "1".repeat(digits), " ".repeat(7));
            assert!(has_long_digits(line(DIGITS).as_bytes()), "{before}");
            assert!(!has_long_digits(line(DIGITS - 1).as_bytes()), "{before}");
        }
    }
}
