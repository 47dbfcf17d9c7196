//! Finds secrets where they are supplied: after a name such as `password`, and in URLs.

use std::borrow::Cow;
use std::ops::Range;

use super::names::{holds_secret, may_name_secret};

pub(crate) const MARK: &str = "REDACTED";

/// The programs that take a password after a one-letter option, and whether a space may follow that option.
const SHORT_OPTIONS: [(&str, &str, bool); 8] = [
    ("mysql", "-p", false),
    ("mysqladmin", "-p", false),
    ("mariadb", "-p", false),
    ("redis-cli", "-a", true),
    ("valkey-cli", "-a", true),
    ("cqlsh", "-p", true),
    ("mongosh", "-p", true),
    ("sshpass", "-p", true),
];

/// The longest `USER:PASSWORD` that is sought before an address.
const LOGIN_BYTES_MAX: usize = 512;

/// How a quote is spelled inside a quoted command, such as that of `sh -c`.
const NESTED_QUOTES: [&str; 4] = [r#"\""#, r#"\\\""#, r"'\''", r#"'"'"'"#];

/// Whether an option or a variable may have `USER:PASSWORD` as its value.
fn names_user(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    name == "-u" || ["user", "username", "login"].iter().any(|ending| name.ends_with(ending))
}

/// The offset of the password in `USER:PASSWORD`. `None` for a URL, `HOST:PORT`, Docker's `UID:GID` and a reference.
fn password_start(value: &str) -> Option<usize> {
    let (user, password) = value.split_once(':')?;
    let is_number = |text: &str| text.parse::<u32>().is_ok();
    let is_address = is_number(password) && (is_number(user) || user == "localhost" || user.contains('.'));
    let is_other = password.is_empty() || password.starts_with("//") || password.starts_with('$');
    (!is_address && !is_other).then_some(user.len() + 1)
}

/// The offset at which the secret begins in the value of an option or a variable, if it has one.
fn secret_start(name: &str, value: &str) -> Option<usize> {
    match holds_secret(name, value) {
        true => Some(0),
        false => password_start(value).filter(|_| names_user(name)),
    }
}

/// The option of `SHORT_OPTIONS` that the program named by `word` takes, and whether a space may follow it.
fn short_option(word: &str) -> Option<(&'static str, bool)> {
    let program = word.rsplit('/').next()?;
    SHORT_OPTIONS
        .iter()
        .find(|(name, ..)| *name == program)
        .map(|(_, option, may_be_apart)| (*option, *may_be_apart))
}

fn is_name_character(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == '-'
}

fn is_quote(c: char) -> bool {
    c == '\'' || c == '"'
}

/// The byte ranges of the secrets in `NAME=VALUE`, `--NAME VALUE`, `"NAME": "VALUE"` and the header `'NAME: VALUE'`, in a line of
/// shell or of a log. [`holds_secret`] decides by NAME. They include the passwords in `--user USER:PASSWORD` and `mysql -pPASSWORD`.
/// A reference such as `$TOKEN` is not a secret.
pub(crate) fn named_values(text: &str) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let (mut at, mut awaited) = (0, None);
    while let Some(skipped) = text[at..].find(is_name_character) {
        let start = at + skipped;
        if text[at..start].contains([';', '|', '&', '\n']) {
            awaited = None;
        }
        let is_option = text[start..].starts_with('-');
        at = text.len()
            - text[start..].trim_start_matches(|c| is_name_character(c) || (is_option && c == '.')).len();
        let name = &text[start..at];

        let value = match awaited.take_if(|(option, _): &mut (&str, bool)| name.starts_with(*option)) {
            Some((option, may_be_apart)) => {
                let rest = &text[start + option.len()..];
                value_at(text, start, if may_be_apart { rest.trim_start_matches(' ') } else { rest })
            }
            None => value_after(text, start..at),
        };
        awaited = short_option(name).or(awaited);
        if let Some(value) = value {
            at = at.max(value.end);
            found.push(value);
        }
    }
    found.extend(dsn_passwords(text));
    found.sort_by_key(|range| range.start);
    found.dedup_by(|later, earlier| later.start < earlier.end);
    found
}

/// The byte ranges of the passwords in `USER:PASSWORD@tcp(HOST)`, by which Go's MySQL clients name a server.
fn dsn_passwords(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices("@tcp(").chain(text.match_indices("@unix(")).filter_map(|(end, _)| {
        let near = &text[text.ceil_char_boundary(end.saturating_sub(LOGIN_BYTES_MAX))..end];
        let word = near.rsplit(|c: char| c.is_whitespace() || is_quote(c)).next()?;
        let login = word.split_once("://").map_or(word, |(_, login)| login);
        let (_, password) = login.split_once(':')?;
        (!password.is_empty() && !password.starts_with('$')).then_some(end - password.len()..end)
    })
}

/// If the given byte range of `text` is a name that a secret follows, returns the range of that secret.
fn value_after(text: &str, name_range: Range<usize>) -> Option<Range<usize>> {
    let rest = &text[name_range.end..];
    let name = &text[name_range.clone()];
    let is_quoted = text[..name_range.start].ends_with(is_quote);

    // Skip the separator: `=`, the space after an option, or the colon of a header or a JSON field.
    let word = match rest.strip_prefix('=') {
        Some(word) => word,
        None if name.starts_with('-') && rest.starts_with(' ') => {
            rest.trim_start().trim_start_matches("\\\n").trim_start()
        }
        None if is_quoted && is_header(name) && rest.starts_with(": ") => rest[1..].trim_start(),
        None => json_string(rest)?,
    };
    // In a log, `user=db:admin` is more likely a qualified name.
    let may_have_password = names_user(name) && (name.starts_with('-') || !name.contains(char::is_lowercase));
    if !may_have_password && !may_name_secret(name) {
        return None;
    }
    let value = value_at(text, name_range.start, word)?;
    let is_reference = is_header(name) && text[value.clone()].contains(" $");
    let start = secret_start(name, &text[value.clone()]).filter(|_| !is_reference)?;
    Some(value.start + start..value.end)
}

fn is_header(name: &str) -> bool {
    name.eq_ignore_ascii_case("authorization") || name.starts_with("X-") || name.starts_with("x-")
}

/// The byte range of the value that `word`, a suffix of `text`, begins with, without its outer quotes. Its name begins at
/// `name_start`. `None` if the value is missing, or a reference such as `$TOKEN`.
fn value_at(text: &str, name_start: usize, word: &str) -> Option<Range<usize>> {
    let before = &text[..name_start];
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
    (length > 0).then_some(start..start + length)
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

/// The offset at which a secret begins in a program's argument, given the arguments before it. The secret extends to the end of
/// the argument, because no shell splits it. `None` unless it follows an option such as `--password`, or is in `PASSWORD=VALUE`.
pub(super) fn start_in_argument(earlier: &[String], argument: &str) -> Option<usize> {
    let previous = earlier.last().map_or("", String::as_str);
    match earlier.iter().rev().find_map(|word| short_option(word)) {
        Some((option, true)) if previous == option => return Some(0),
        Some((option, _)) if argument.starts_with(option) => return Some(option.len()),
        _ => {}
    }

    let follows_option =
        previous.starts_with('-') && previous.chars().all(|c| is_name_character(c) || c == '.');
    if follows_option
        && !argument.starts_with("--")
        && let Some(start) = secret_start(previous, argument)
    {
        return Some(start);
    }

    let is_script = matches!(previous, "-c" | "-ec" | "-lc" | "-euc" | "-xc");
    let name = assigned_name(argument).filter(|_| !is_script)?;
    let start = name.len() + 1;
    Some(start + secret_start(name, &argument[start..])?)
}

/// A program's arguments, with the values of secret options and variables replaced by `REDACTED`.
#[must_use]
pub fn redacted_arguments(arguments: &[String]) -> Vec<String> {
    let mut kept = Vec::new();
    for (index, argument) in arguments.iter().enumerate() {
        kept.push(match start_in_argument(&arguments[..index], argument) {
            Some(start) if start < argument.len() => format!("{}{MARK}", &argument[..start]),
            _ => argument.clone(),
        });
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
