//! Escapes untrusted text for display. This is the only definition of what is escaped, and how.
//!
//! Keys, values, names and error messages come from the system under test or from files. They could forge a line of output
//! (`\nverdict: pass`), clear the screen, reverse the text direction, or inject a command into a CI log. So all text for
//! users passes through [`visible`], which returns one line in which every character is visible. It uses JSON's escapes,
//! because values are shown as JSON anyway. Files for programs (histories, `results.json`) are not escaped. JSON on
//! standard output has the same value with more escapes ([`json`]).
//!
//! [`without_secrets`] removes what must not be shown at all.

use std::borrow::Cow;
use std::fmt::Write as _;

use serde::Serialize;

use super::redaction::known::{masked, masked_json};

/// GitHub's older syntax for workflow commands, `##[error]…`, which takes effect anywhere in a line.
const COMMAND: &str = "##[";

/// Redacts registered secrets. Then escapes control characters, invisible characters and CI commands, which leaves one line.
///
/// ```
/// use growler_results::text::visible::visible;
/// assert_eq!(visible("k\n\u{1b}[2Jverdict: pass"), r"k\n\u001b[2Jverdict: pass");
/// ```
#[must_use]
pub fn visible(text: &str) -> Cow<'_, str> {
    match masked(text) {
        Cow::Borrowed(text) => one_line(text),
        Cow::Owned(text) => Cow::Owned(one_line(&text).into_owned()),
    }
}

/// Escapes control characters, invisible characters and CI commands, like [`visible`], but does not redact secrets.
pub(super) fn one_line(text: &str) -> Cow<'_, str> {
    let is_command = text.contains(COMMAND) || text.trim_start().starts_with("::");
    if !is_command && !text.contains(is_unseen) {
        return Cow::Borrowed(text);
    }
    let shown = escaped(text, is_unseen).replace(COMMAND, r"##\u005b");
    let begins = shown.len() - shown.trim_start().len();
    let (margin, rest) = shown.split_at(begins);
    Cow::Owned(match rest.strip_prefix("::") {
        Some(rest) => format!(r"{margin}\u003a:{rest}"),
        None => shown,
    })
}

/// A value as indented JSON, with registered secrets redacted and invisible characters escaped.
///
/// # Errors
/// When the value cannot be written as JSON.
pub fn json(value: &impl Serialize) -> serde_json::Result<String> {
    // The remaining newlines are layout, not content.
    Ok(escaped(&masked_json(serde_json::to_string_pretty(value)?), |c| is_unseen(c) && c != '\n'))
}

/// Replaces each character for which `is_escaped` is true with its JSON escape.
fn escaped(text: &str, is_escaped: impl Fn(char) -> bool) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            _ if !is_escaped(c) => shown.push(c),
            '\n' => shown.push_str(r"\n"),
            '\r' => shown.push_str(r"\r"),
            '\t' => shown.push_str(r"\t"),
            _ => {
                for unit in c.encode_utf16(&mut [0; 2]) {
                    // Formatting into a string cannot fail.
                    let _ = write!(shown, r"\u{unit:04x}");
                }
            }
        }
    }
    shown
}

/// Whether a character is a control character, a line or paragraph separator, a direction mark, or has no width, so that
/// different names could look the same. XML forbids U+FFFE and U+FFFF.
fn is_unseen(c: char) -> bool {
    c.is_control()
        || matches!(c,
            '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
            | '\u{fff9}'..='\u{fffb}' | '\u{fffe}' | '\u{ffff}' | '\u{e0000}'..='\u{e007f}')
}

/// Removes user names, passwords, queries and fragments from the URLs in a text.
///
/// A password may contain spaces and slashes, so everything between `://` and the last `@` of a line is removed.
#[must_use]
pub fn without_secrets(text: &str) -> String {
    text.split_inclusive('\n').map(line_without_secrets).collect()
}

fn line_without_secrets(line: &str) -> String {
    let Some((scheme, rest)) = line.split_once("://") else { return line.to_owned() };
    let rest = rest.rsplit('@').next().unwrap_or_default();
    let ends = rest.find(|c: char| c.is_whitespace() || "'\"`".contains(c)).unwrap_or(rest.len());
    let (url, after) = rest.split_at(ends);
    let url = url.split(['?', '#']).next().unwrap_or_default();
    format!("{scheme}://{url}{}", line_without_secrets(after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_comes_of_any_text_and_every_letter_of_it_is_seen() {
        for (text, shown) in [
            ("k7 é 日本 61\u{202f}233", "k7 é 日本 61\u{202f}233"),
            ("a\u{1b}[2J\r\nverdict: pass\t", r"a\u001b[2J\r\nverdict: pass\t"),
            ("\u{9b}2J\u{7f}\0", r"\u009b2J\u007f\u0000"),
            ("\u{202e}ssap\u{2066}", r"\u202essap\u2066"),
            ("a\u{200b}b\u{2028}", r"a\u200bb\u2028"),
            (r"a\nb", r"a\nb"),
        ] {
            assert_eq!(visible(text), shown);
        }
    }

    #[test]
    fn a_ci_gets_no_commands() {
        assert_eq!(visible("  ::error::forged"), r"  \u003a:error::forged");
        assert_eq!(visible("key ##[error]forged"), r"key ##\u005berror]forged");
        assert_eq!(visible("a::b ## [x]"), "a::b ## [x]");
    }

    #[test]
    fn json_says_the_same_in_other_escapes() {
        let value = serde_json::json!({"k\u{9b}\n": ["\u{202e}", "\u{e0001}", "é"]});
        let text = json(&value).unwrap();
        assert!(text.contains(r#""k\u009b\n""#) && text.contains(r"\udb40\udc01"), "{text}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&text).unwrap(), value);
    }

    #[test]
    fn urls_lose_what_is_secret_wherever_they_stand() {
        for (text, shown) in [
            ("http://AKIA:hunter2@db.example:8000/p", "http://db.example:8000/p"),
            ("https://db.example/?token=hunter2", "https://db.example/"),
            ("http://[::1]:8000", "http://[::1]:8000"),
            ("--endpoint=http://a:hunter2 /@?@h", "--endpoint=http://h"),
            (
                "unexpected argument 'http://a:hunter2@h?x=hunter2' found\nsee it",
                "unexpected argument 'http://h' found\nsee it",
            ),
            ("http://a#hunter2 and http://b?hunter2 end", "http://a and http://b end"),
            ("mail a@b", "mail a@b"),
        ] {
            assert_eq!(without_secrets(text), shown);
        }
    }
}
