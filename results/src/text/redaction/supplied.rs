//! Finds secrets where they are supplied: after a name such as `password`, and in URLs.

use std::borrow::Cow;
use std::ops::Range;

pub(crate) const MARK: &str = "REDACTED";

/// What the name of a secret option or variable contains, in lower case.
const NAMES: [&str; 8] = ["password", "passwd", "pwd", "secret", "token", "api_key", "api-key", "apikey"];

/// The words that mark an option as a numeric limit, such as `--max-tokens`, rather than a secret.
const LIMITS: [&str; 5] = ["max", "min", "count", "length", "ttl"];

/// How a quote is spelled inside a quoted command, such as that of `sh -c`.
const NESTED_QUOTES: [&str; 4] = [r#"\""#, r#"\\\""#, r"'\''", r#"'"'"'"#];

pub(crate) fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_path = ["pwd", "oldpwd"].contains(&name.as_str()) || name.ends_with("file");
    !is_path && NAMES.iter().any(|part| name.contains(part))
}

/// Whether an option only counts tokens or the like, as `--max-tokens 100` does.
fn is_limit(name: &str, value: &str) -> bool {
    name.split('-').any(|word| LIMITS.contains(&word)) && value.parse::<u32>().is_ok()
}

fn is_name_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == '-'
}

fn is_quote(c: char) -> bool {
    c == '\'' || c == '"'
}

/// The byte ranges of the secrets in `NAME=VALUE`, `--NAME VALUE` and `"NAME": "VALUE"`, in a line of shell or of a log. NAME
/// must contain a word such as `password`. A reference such as `$TOKEN` and a limit such as `--max-tokens 100` are not secrets.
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

/// If the given byte range of `text` is the name of a secret, returns the range of the value after it, without its outer quotes.
/// `None` also if the value is missing, a reference such as `$TOKEN`, or a numeric limit.
fn value_after(text: &str, name_range: Range<usize>) -> Option<Range<usize>> {
    let before = &text[..name_range.start];
    let rest = &text[name_range.end..];
    let name = &text[name_range];
    if !is_secret_name(name) {
        return None;
    }

    // Skip the separator: `=`, the space after an option, or the colon of a JSON field.
    let word = match rest.strip_prefix('=') {
        Some(word) => word,
        None if name.starts_with('-') && rest.starts_with(' ') => rest.trim_start(),
        None => json_string(rest)?,
    };
    // A value in escaped quotes ends at the matching escaped quote.
    if let Some(value) = in_nested_quotes(word) {
        let offset = text.len() - word.len();
        let is_reference = word.starts_with('\\') && word[value.clone()].starts_with('$');
        return (!is_reference).then_some(offset + value.start..offset + value.end);
    }

    // Neither a variable reference such as `$TOKEN` nor the next option is a secret.
    let own_quote = word.chars().next().filter(|c| is_quote(*c));
    let value = &word[usize::from(own_quote.is_some())..];
    let is_reference = own_quote != Some('\'') && value.starts_with('$');
    if is_reference || (own_quote.is_none() && value.starts_with("--")) {
        return None;
    }

    // The opening quote may come before the name, as in `'--password=a b'`.
    let outer_quote = before.chars().next_back().filter(|c| is_quote(*c));
    let length = word_length(value, own_quote.or(outer_quote), open_quote(before));
    let start = text.len() - value.len();
    (length > 0 && !is_limit(name, &value[..length])).then_some(start..start + length)
}

/// Given the text after a JSON field's name, returns it from the opening quote of the value. `None` if no string follows.
fn json_string(rest: &str) -> Option<&str> {
    let after_name = rest.trim_start_matches('\\').strip_prefix('"')?;
    let value = after_name.trim_start().strip_prefix(':')?.trim_start();
    value.trim_start_matches('\\').starts_with('"').then_some(value)
}

/// If a word begins with one of `NESTED_QUOTES`, returns the range between that quote and its closing one.
fn in_nested_quotes(word: &str) -> Option<Range<usize>> {
    let quote = NESTED_QUOTES.into_iter().find(|quote| word.starts_with(quote))?;

    let mut ends = word.match_indices(quote).skip(1).map(|(at, _)| at);
    let end = ends.find(|&at| {
        let rest = &word[at + quote.len()..];
        !word[..at].ends_with('\\') && is_after_word(rest.trim_start_matches(|c| is_quote(c) || c == '\\'))
    })?;
    Some(quote.len()..end)
}

/// The quote that is still open at the end of a text.
fn open_quote(text: &str) -> Option<char> {
    let mut open = None;
    for quote in text.chars().filter(|c| is_quote(*c)) {
        if open.is_none() {
            open = Some(quote);
        } else if open == Some(quote) {
            open = None;
        }
    }
    open
}

/// The length in bytes of the shell word at the start of `text`, without its closing quote. A word may have several quoted
/// parts, as `a'\''b` has.
///
/// `opening` is the quote that the word begins in. `enclosing` is the quote around the whole command, which may close directly
/// after the word.
fn word_length(text: &str, opening: Option<char>, enclosing: Option<char>) -> usize {
    let mut quote = opening;
    let mut characters = text.char_indices();
    while let Some((at, c)) = characters.next() {
        let rest = &text[at + c.len_utf8()..];
        let ends_command = enclosing.and_then(|outer| rest.strip_prefix(outer)).is_some_and(is_after_word);
        match c {
            '\\' if quote != Some('\'') => _ = characters.next(),
            _ if quote == Some(c) && (is_after_word(rest) || ends_command) => return at,
            _ if quote == Some(c) => quote = None,
            _ if quote.is_some() => {}
            // This quote closes a longer string, as in `"host=h password=x"`.
            _ if is_quote(c) && opening.is_none() && is_after_word(rest) => return at,
            _ if is_quote(c) && rest.contains(c) => quote = Some(c),
            ';' | '&' if is_after_word(rest) || assigned_name(rest).is_some() => return at,
            _ if c.is_whitespace() => return at,
            _ => {}
        }
    }
    text.len()
}

/// Whether `rest` is empty or begins with a character that ends a shell word.
fn is_after_word(rest: &str) -> bool {
    rest.chars().next().is_none_or(|c| c.is_whitespace() || ";&|,)]}`".contains(c))
}

/// The name, if a text begins with `NAME=`.
fn assigned_name(text: &str) -> Option<&str> {
    let rest = text.trim_start_matches(|c| is_name_character(c) || c == '.');
    rest.starts_with('=').then(|| &text[..text.len() - rest.len()])
}

/// The byte ranges of the passwords in URLs. A password may contain `@`, so each URL gives two ranges: up to its first `@`, and
/// up to its last.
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

/// The offset at which a secret begins in a program's argument, given the argument before it. The secret extends to the end of
/// the argument, because no shell splits it. `None` unless it follows an option such as `--password`, or is in `PASSWORD=VALUE`.
pub(super) fn start_in_argument(previous: &str, argument: &str) -> Option<usize> {
    let follows_option = previous.starts_with('-') && previous.chars().all(is_name_character);
    if follows_option && is_secret_name(previous) && !argument.starts_with("--") {
        return (!is_limit(previous, argument)).then_some(0);
    }

    let is_script = matches!(previous, "-c" | "-ec" | "-lc" | "-euc" | "-xc");
    let name = assigned_name(argument).filter(|name| is_secret_name(name) && !is_script)?;
    let start = name.len() + 1;
    (!is_limit(name, &argument[start..])).then_some(start)
}

/// A program's arguments, with the values of secret options and variables replaced by `REDACTED`.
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

/// Replaces each range of the text with `MARK`. Overlapping ranges become one mark.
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
