//! Prepares text for output: each function escapes the text for one format. Unless it says otherwise, it first redacts the
//! registered secrets.
//!
//! Terminals need only [`visible()`], which also redacts. Histories, the fault journal and logs bypass this module: outside
//! text is redacted before it enters a history or a log.

use std::borrow::Cow;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use minijinja::{Output, State, Value};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use quick_junit::XmlString;
use serde::Serialize;

use super::redaction::known::{masked, masked_json};
use super::visible::{one_line, visible};

/// Redacts secrets and escapes invisible characters, but keeps line breaks.
fn lines(text: &str) -> String {
    masked(text).split('\n').map(one_line).collect::<Vec<_>>().join("\n")
}

/// Escapes text for Markdown, on one line.
pub(crate) fn escaped(text: &str) -> String {
    let words: Vec<_> = visible(text).split(' ').map(escaped_word).collect();
    words.join(" ")
}

/// Escapes one word for Markdown. A plain URL becomes a code span, which is not linked and stays readable in the source.
fn escaped_word(word: &str) -> String {
    let url = word.trim_end_matches([',', '.', ':', ';']);
    let is_plain = url.chars().all(|c| c.is_ascii_alphanumeric() || ":/.-_".contains(c));
    if is_plain && (url.starts_with("http://") || url.starts_with("https://")) {
        return format!("`{url}`{}", &word[url.len()..]);
    }

    let mut out = String::with_capacity(word.len());
    for c in word.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '|' => out.push_str("&#124;"),
            '@' => out.push_str("&#64;"),
            '\\' | '`' | '*' | '_' | '[' | ']' | '#' | '!' | '~' | '$' => {
                out.push('\\');
                out.push(c);
            }
            c => out.push(c),
        }
    }
    // Web addresses would become links.
    out.replace("://", "&#58;//").replace("www.", "www&#46;")
}

/// A Markdown code block of `text`, tagged with `language`. Its fence is longer than any run of backticks in the text.
/// Tabs and line breaks stay, and other invisible characters are escaped.
pub(crate) fn code_block(language: &str, text: &str) -> String {
    // A command must stay as it is, to be copied, and may be indented with tabs.
    let text = masked(text).split('\t').map(lines).collect::<Vec<_>>().join("\t");
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest.max(2) + 1);
    format!("{fence}{language}\n{text}\n{fence}\n")
}

/// Redacts text and escapes its invisible characters, including those that XML forbids. Line breaks stay. The XML writer
/// escapes the markup.
pub(crate) fn xml_text(text: &str) -> XmlString {
    lines(text).into()
}

/// The formatter for values in HTML templates, which redacts and escapes them. Values marked as safe are not redacted: they are
/// growler's own markup, whose parts have already passed through this function.
pub(crate) fn html(out: &mut Output, state: &mut State, value: &Value) -> Result<(), minijinja::Error> {
    match value.as_str().filter(|_| !value.is_safe()).map(masked) {
        Some(Cow::Owned(text)) => minijinja::escape_formatter(out, state, &Value::from(text)),
        _ => minijinja::escape_formatter(out, state, value),
    }
}

/// A relative path as a URL, not redacted. Colons are encoded too, so no name can pose as a scheme.
pub(crate) fn relative_url(path: &Path) -> String {
    const ENCODED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    percent_encode(path.as_os_str().as_bytes(), ENCODED).to_string()
}

/// Quotes a word for a POSIX shell, without redacting it.
///
/// Shlex would change quotes within a word, as in `-pa'^b'`, and redaction would then miss a secret there.
#[must_use]
pub fn single_quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// Serializes `value` as the contents of a JSON file: indented, redacted, and with a final newline.
///
/// # Errors
/// When the value cannot be written as JSON.
pub fn json_file(value: &impl Serialize) -> serde_json::Result<String> {
    Ok(masked_json(serde_json::to_string_pretty(value)?) + "\n")
}

/// Serializes `value` as one line of JSON, without a newline, that is redacted and safe to print on a terminal.
///
/// # Errors
/// When the value cannot be written as JSON.
pub fn json_line(value: &impl Serialize) -> serde_json::Result<String> {
    Ok(one_line(&masked_json(serde_json::to_string(value)?)).into_owned())
}
