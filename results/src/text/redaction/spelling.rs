//! Finds a secret in text that may have escaped it.
//!
//! JSON, URLs, HTML and shells leave ASCII letters and digits alone, and no two encoders agree on the rest. So each other
//! character may have any of its spellings: `a&b c` is found in `a%26b+c` and in `a\u0026b\ c`.

use std::ops::Range;

use memchr::memmem;

use super::rarity::is_unlike_data;

/// The minimum length of a fragment that is recognized when an ellipsis cuts a secret. A secret has many fragments, so
/// shorter ones would match by chance.
const PART_CHARS_MIN: usize = 8;

/// The most backslashes that may precede an escaped character. JSON nested three deep puts seven before a quote.
const BACKSLASHES_MAX: usize = 7;

/// The length of the longest escape of one character: four percent-encoded bytes, or a surrogate pair in JSON.
const ESCAPE_CHARS_MAX: usize = 12;

/// A secret, prepared for searching text.
#[derive(Clone)]
pub(super) struct Pattern {
    pub(super) secret: String,
    /// Computed once, since every line of a history needs it.
    pub(super) is_unlike_data: bool,
    /// A run of letters and digits that every match of the secret's beginning contains. It rules out most texts quickly.
    anchor: String,
}

impl Pattern {
    pub(super) fn new(secret: &str) -> Self {
        let beginning: String = secret.chars().take(PART_CHARS_MIN).collect();
        let runs = beginning.split(|c: char| !c.is_ascii_alphanumeric());
        let anchor = runs.max_by_key(|run| run.len()).unwrap_or_default();
        Self { secret: secret.to_owned(), is_unlike_data: is_unlike_data(secret), anchor: anchor.to_owned() }
    }

    /// The byte ranges of the secret's occurrences, including fragments that an ellipsis cuts off. They may overlap.
    pub(super) fn find(&self, text: &str) -> Vec<Range<usize>> {
        let mut ranges = self.find_from_beginning(text);
        if self.secret.len() >= PART_CHARS_MIN {
            for start in starts_after_ellipses(text) {
                ranges.extend(self.find_tails(text, start));
            }
        }
        ranges
    }

    fn find_from_beginning(&self, text: &str) -> Vec<Range<usize>> {
        let starts: Vec<usize> = match self.secret.chars().next() {
            Some(first) if first.is_ascii_alphanumeric() => {
                let run = self.secret.bytes().take(PART_CHARS_MIN).take_while(u8::is_ascii_alphanumeric);
                occurrences(text, &self.secret[..run.count()])
            }
            _ if memmem::find(text.as_bytes(), self.anchor.as_bytes()).is_none() => Vec::new(),
            first => text.match_indices(|c| Some(c) == first || begins_escape(c)).map(|(at, _)| at).collect(),
        };
        starts.into_iter().filter_map(|start| Some(start..end_from(&self.secret, text, start)?)).collect()
    }

    /// The byte ranges of the matches, at offset `start`, of the secret's suffixes of [`PART_CHARS_MIN`] or more characters.
    fn find_tails(&self, text: &str, start: usize) -> impl Iterator<Item = Range<usize>> {
        let cuts = self.secret.char_indices().rev().skip(PART_CHARS_MIN - 1);
        let matching = cuts.filter(move |(_, first)| !spelling_lengths(*first, &text[start..]).is_empty());
        matching.filter_map(move |(cut, _)| Some(start..end_from(&self.secret[cut..], text, start)?))
    }
}

/// The offsets at which `text` has `run`, also where they overlap.
fn occurrences(text: &str, run: &str) -> Vec<usize> {
    let finder = memmem::Finder::new(run);
    let from = |start: usize| Some(start + finder.find(&text.as_bytes()[start..])?);
    std::iter::successors(from(0), |at| from(at + 1)).collect()
}

/// The offsets at which a secret may resume after an ellipsis replaced its beginning. The cut may be inside an escape, so there
/// are several after each ellipsis.
fn starts_after_ellipses(text: &str) -> Vec<usize> {
    let mut starts = Vec::new();
    for at in memmem::find_iter(text.as_bytes(), "…") {
        let following = text[at..].char_indices().skip(1).take(ESCAPE_CHARS_MAX + 1);
        starts.extend(following.map(|(offset, _)| at + offset));
    }
    starts
}

/// Matches `secret` at `start`, and returns the end of the longest match. A prefix of at least `PART_CHARS_MIN` characters also
/// matches if an ellipsis follows it.
fn end_from(secret: &str, text: &str, start: usize) -> Option<usize> {
    // `&amp;` may spell `&`, or be the secret's own five characters, so all readings are followed.
    let mut ends = vec![start];
    for (matched, c) in secret.chars().enumerate() {
        let mut next = Vec::new();
        for &end in &ends {
            next.extend(spelling_lengths(c, &text[end..]).into_iter().map(|length| end + length));
        }
        if next.is_empty() {
            return ends.into_iter().find(|&end| matched >= PART_CHARS_MIN && is_cut_off(&text[end..]));
        }

        next.sort_unstable();
        next.dedup();
        ends = next;
    }
    ends.pop()
}

/// Whether a text begins with an ellipsis, or with an escape that one cuts short.
fn is_cut_off(rest: &str) -> bool {
    let escape_chars = if rest.starts_with(begins_escape) { ESCAPE_CHARS_MAX } else { 0 };
    rest.chars().take(escape_chars + 1).take_while(|c| !c.is_whitespace()).any(|c| c == '…')
}

fn begins_escape(c: char) -> bool {
    matches!(c, '\\' | '%' | '&' | '+' | '\'')
}

/// The length in bytes of each spelling of `c`, literal or escaped, that `text` begins with.
fn spelling_lengths(c: char, text: &str) -> Vec<usize> {
    if c.is_ascii_alphanumeric() || !text.starts_with(begins_escape) {
        return Vec::from_iter(text.starts_with(c).then_some(c.len_utf8()));
    }

    let backslashes = text.bytes().take(BACKSLASHES_MAX).take_while(|byte| *byte == b'\\').count();
    let mut lengths = Vec::new();
    for spelling in spellings(c) {
        for skipped in 0..=backslashes {
            let length = skipped + spelling.len();
            if text.get(skipped..length).is_some_and(|found| found.eq_ignore_ascii_case(&spelling)) {
                lengths.push(length);
            }
        }
    }
    lengths
}

fn spellings(c: char) -> Vec<String> {
    let code = u32::from(c);
    let bytes: Vec<String> = c.to_string().bytes().map(|byte| format!("{byte:02x}")).collect();
    let units: Vec<String> =
        c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!(r"\u{unit:04x}")).collect();
    let named: &[&str] = match c {
        ' ' => &["+"],
        '&' => &["&amp;"],
        '<' => &["&lt;"],
        '>' => &["&gt;"],
        '"' => &["&quot;"],
        '\'' => &["&apos;", "''", r"'\''", r"'\\''", r#"'"'"'"#],
        '\u{8}' => &[r"\b"],
        '\u{c}' => &[r"\f"],
        _ => &[],
    };

    let mut all = vec![
        c.to_string(),
        c.escape_default().to_string(),
        format!("%{}", bytes.join("%")),
        format!(r"\x{}", bytes.join(r"\x")),
        c.escape_debug().to_string(),
        units.concat(),
        units.join(r"\"),
        format!("&#{code};"),
        format!("&#x{code:x};"),
    ];
    all.extend(named.iter().map(|name| (*name).to_owned()));
    all
}

/// Removes the shell's escapes from a word without its outer quotes, which gives the value that the program receives.
pub(super) fn shell_decoded(word: &str) -> String {
    let joined = word.replace(r"'\''", "'").replace(r#"'"'"'"#, "'");
    let pieces: Vec<String> = joined.split(r"\\").map(|piece| piece.replace('\\', "")).collect();
    pieces.join(r"\")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::redaction::supplied::replaced;

    #[test]
    fn a_secret_is_found_wherever_an_ellipsis_cuts_it() {
        let pattern = Pattern::new("0123456789&abcdefgh");
        for (text, redacted) in [
            ("got 012345678…", "got REDACTED…"),
            ("got …89&abcdefgh, b", "got …REDACTED, b"),
            ("got 0123456789%2…", "got REDACTED%2…"),
            ("got …%26abcdefgh", "got …REDACTED"),
            ("'01234567' not…", "'01234567' not…"),
            ("got …mp;abcdefgh", "got …mp;REDACTED"),
            ("got …6789%26abcd…", "got …REDACTED…"),
            ("got …bcdefgh", "got …bcdefgh"),
            ("got 89&abcdefgh", "got 89&abcdefgh"),
        ] {
            assert_eq!(replaced(text, pattern.find(text)), redacted);
        }
    }
}
