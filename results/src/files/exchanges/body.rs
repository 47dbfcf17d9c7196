//! Shortens the bodies of requests and responses, and lays them out for reading.
//!
//! A *page* is a response with a list of `Items` or `Records`. *Padding* is a long repetition of one character, which is
//! abbreviated as `⟨1000×-⟩`.

use serde_json::Value;

use super::items::items_in;
use crate::text::visible::visible;
use crate::text::words::clip;

/// The longest repetition of one character that is kept as it is. A longer one counts as padding.
const RUN_MAX: usize = 80;
/// The largest page of results that is kept whole. A larger one keeps only its ends and the entries around the finding's key.
const PAGE_BYTES_MAX: usize = 16 << 10;
const BODY_CHARS_MAX: usize = 64 << 10;
/// The largest count that is accepted in an abbreviation of padding. It is DynamoDB's size limit for an item.
const PADDING_MAX: usize = 400 << 10;

/// Decodes a body as UTF-8, and abbreviates each repetition of a letter, a digit or one of `-_.*#=` that is longer than
/// `RUN_MAX`. Invalid bytes are replaced.
pub(super) fn abbreviate(body: &[u8]) -> String {
    let mut short = Vec::new();
    for run in body.chunk_by(u8::eq) {
        match run.len() > RUN_MAX && (run[0].is_ascii_alphanumeric() || b"-_.*#=".contains(&run[0])) {
            true => short.extend(format!("⟨{}×{}⟩", run.len(), char::from(run[0])).bytes()),
            false => short.extend_from_slice(run),
        }
    }
    String::from_utf8_lossy(&short).into_owned()
}

/// Splits at the first abbreviation: the text before it, the character, its count, and the text after it. `None` if there is
/// none, or the first is malformed or counts more than `PADDING_MAX`.
pub(crate) fn split_padding(text: &str) -> Option<(&str, &str, usize, &str)> {
    let (before, rest) = text.split_once('⟨')?;
    let (padding, after) = rest.split_once('⟩')?;
    let (count, character) = padding.split_once('×').filter(|(_, character)| character.len() == 1)?;
    Some((before, character, count.parse().ok().filter(|count| *count <= PADDING_MAX)?, after))
}

/// Shortens a body of more than `PAGE_BYTES_MAX` in place. If the item `key` is given, a page keeps only its ends and the entries
/// around that item. Any body is then cut to `BODY_CHARS_MAX` characters. Returns whether the body changed.
pub(super) fn shorten(body: &mut String, key: Option<&str>) -> bool {
    if body.len() <= PAGE_BYTES_MAX {
        return false;
    }
    let short = clip(key.and_then(|key| thinned(body, key)).as_ref().unwrap_or(body), BODY_CHARS_MAX);
    std::mem::replace(body, short) != *body
}

/// The page `body` with only its first and last entry, those about the item `key`, and their neighbours. A marker counts each
/// omitted stretch. `None` if the body is not a page.
fn thinned(body: &str, key: &str) -> Option<String> {
    let mut page: Value = serde_json::from_str(body).ok()?;
    let field = if page["Items"].is_array() { "Items" } else { "Records" };
    let entries = page.get_mut(field)?.as_array_mut()?;
    let about: Vec<bool> =
        entries.iter().map(|entry| items_in(entry).iter().any(|(item, _)| item.is(key))).collect();
    let mut omitted = 0;
    for (at, entry) in std::mem::take(entries).into_iter().enumerate() {
        if at == 0 || at + 1 == about.len() || about[at - 1..=at + 1].contains(&true) {
            entries.extend((omitted > 0).then(|| format!("⟨{omitted} omitted⟩").into()));
            entries.push(entry);
            omitted = 0;
        } else {
            omitted += 1;
        }
    }
    Some(page.to_string())
}

/// Formats a body for reading: a line for each top-level field and each entry of a top-level list, and invisible characters
/// escaped. It works on the text, so the order of fields and any malformed JSON stay as they were.
pub(crate) fn layout(body: &str) -> String {
    let body = visible(body.trim());
    if !body.starts_with('{') {
        return body.into_owned();
    }
    let (mut text, mut open, mut quoted, mut escaped) = (String::new(), String::new(), false, false);
    for c in body.chars() {
        if c == ' ' && !quoted && text.ends_with(' ') {
            continue;
        }
        text.push(c);
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => quoted = !quoted,
            _ if quoted => {}
            '{' | '[' => open.push(c),
            '}' | ']' => drop(open.pop()),
            _ => {}
        }
        match (c, open.as_str()) {
            (',', "{") if !quoted => text.push_str("\n "),
            (',' | '[', "{[" | "{{[") if !quoted => text.push_str("\n  "),
            (',', _) if !quoted => text.push(' '),
            _ => {}
        }
    }
    text
}
