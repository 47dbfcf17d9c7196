//! Finds secrets where they are supplied: after a name such as `password`, and in URLs.

use std::borrow::Cow;
use std::ops::Range;

pub(crate) const MARK: &str = "REDACTED";

/// What the name of a secret option or variable contains, in lower case.
const NAMES: [&str; 8] = ["password", "passwd", "pwd", "secret", "token", "api_key", "api-key", "apikey"];

pub(crate) fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_place = ["pwd", "oldpwd"].contains(&name.as_str()) || name.ends_with("file");
    !is_place && NAMES.iter().any(|part| name.contains(part))
}

fn is_name_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == '-'
}

fn is_quote(c: char) -> bool {
    c == '\'' || c == '"'
}

/// The secrets in `NAME=VALUE` and `--NAME VALUE`, in a line of shell or of a log.
pub(crate) fn named_values(text: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let mut at = 0;
    while let Some(skipped) = text[at..].find(is_name_character) {
        let start = at + skipped;
        at = text.len() - text[start..].trim_start_matches(is_name_character).len();

        if let Some(value) = value_after(text, start..at) {
            at = value.end;
            found.push(value);
        }
    }
    found
}

/// The value that follows a name, without its outer quotes, if it is a secret.
fn value_after(text: &str, place: Range<usize>) -> Option<Range<usize>> {
    let before = &text[..place.start];
    let rest = &text[place.end..];
    let name = &text[place];
    if !is_secret_name(name) {
        return None;
    }

    let word = match rest.strip_prefix('=') {
        Some(word) => word,
        None if name.starts_with('-') && rest.starts_with(' ') => rest.trim_start(),
        None => return None,
    };
    let own_quote = word.chars().next().filter(|c| is_quote(*c));
    let value = &word[usize::from(own_quote.is_some())..];
    let is_reference = own_quote != Some('\'') && value.starts_with('$');
    if is_reference || (own_quote.is_none() && value.starts_with("--")) {
        return None;
    }

    // As in `'--password=a b'`.
    let outer_quote = before.chars().next_back().filter(|c| is_quote(*c));
    let length = word_length(value, own_quote.or(outer_quote));
    let start = text.len() - value.len();
    (length > 0).then_some(start..start + length)
}

/// The length of a shell word that begins inside `opening`, without its last quote. It may have several parts: `a'\''b`.
fn word_length(text: &str, opening: Option<char>) -> usize {
    let mut quote = opening;
    let mut characters = text.char_indices();
    while let Some((at, c)) = characters.next() {
        let rest = &text[at + c.len_utf8()..];
        match c {
            '\\' if quote != Some('\'') => _ = characters.next(),
            _ if quote == Some(c) && is_after_word(rest) => return at,
            _ if quote == Some(c) => quote = None,
            _ if quote.is_some() => {}
            // It closes a longer text, as in `"host=h password=x"`.
            _ if is_quote(c) && opening.is_none() && is_after_word(rest) => return at,
            _ if is_quote(c) && rest.contains(c) => quote = Some(c),
            ';' | '&' if is_after_word(rest) || assigned_name(rest).is_some() => return at,
            _ if c.is_whitespace() => return at,
            _ => {}
        }
    }
    text.len()
}

fn is_after_word(rest: &str) -> bool {
    rest.chars().next().is_none_or(|c| c.is_whitespace() || ";&|,)]}`".contains(c))
}

/// The name, if a text begins with `NAME=`.
fn assigned_name(text: &str) -> Option<&str> {
    let rest = text.trim_start_matches(|c| is_name_character(c) || c == '.');
    rest.starts_with('=').then(|| &text[..text.len() - rest.len()])
}

/// The passwords of URLs. One may hold an `@`, so it is taken to end both at the first and at the last.
pub(super) fn url_passwords(text: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    for (at, separator) in text.match_indices("://") {
        let start = at + separator.len();
        let url = text[start..].split("://").next().unwrap_or_default();
        let Some(colon) = url.find(':') else { continue };

        let ends = [url.find('@'), url.rfind('@')].into_iter().flatten();
        found.extend(ends.filter(|end| *end > colon).map(|end| start + colon + 1..start + end));
    }
    found
}

/// Where a secret begins in a program's argument, which follows `previous`. No shell splits an argument, so the secret is all
/// the rest of it.
pub(super) fn start_in_argument(previous: &str, argument: &str) -> Option<usize> {
    let follows_option = previous.starts_with('-') && previous.chars().all(is_name_character);
    if follows_option && is_secret_name(previous) && !argument.starts_with("--") {
        return Some(0);
    }

    let is_script = matches!(previous, "-c" | "-ec" | "-lc" | "-euc" | "-xc");
    let name = assigned_name(argument).filter(|name| is_secret_name(name) && !is_script)?;
    Some(name.len() + 1)
}

/// A program's arguments without the values of secret options and variables.
#[must_use]
pub fn redacted_arguments(arguments: &[String]) -> Vec<String> {
    let mut kept = Vec::new();
    let mut previous = "";
    for argument in arguments {
        kept.push(match start_in_argument(previous, argument) {
            Some(start) if start < argument.len() => format!("{}{MARK}", &argument[..start]),
            _ => argument.clone(),
        });
        previous = argument;
    }
    kept
}

/// The text with a mark in place of each range. Ranges that overlap share one.
pub(crate) fn replaced(text: &str, mut ranges: Vec<Range<usize>>) -> Cow<'_, str> {
    if ranges.is_empty() {
        return Cow::Borrowed(text);
    }
    ranges.sort_unstable_by_key(|range| range.start);

    let mut kept = String::with_capacity(text.len());
    let mut end = 0;
    for range in ranges {
        if range.start >= end {
            kept.extend([&text[end..range.start], MARK]);
        }
        end = end.max(range.end);
    }
    Cow::Owned(kept + &text[end..])
}
