//! One line of a log, and how it is made fit to be shown.

use std::ops::Range;

use crate::narrative::clip;
use crate::text::secrets::redacted;
use crate::text::visible::visible;

/// Bytes that are kept of a line.
pub(super) const BYTES_MAX: usize = 4 << 10;
/// Characters that are shown of a line.
const CHARS_MAX: usize = 400;

/// What runtimes and loggers print when a process dies.
const FATAL: [&str; 12] = [
    "panic:",
    "panicked at",
    "\"panic\"",
    "PANIC",
    "fatal error",
    "\"fatal\"",
    "FATAL",
    "Exception in thread",
    "Traceback (most recent",
    "Assertion",
    "ASSERTION",
    "SIGSEGV",
];
/// Lines with these words, in lower case, are kept in preference to others.
const NOTABLE: [&str; 9] =
    ["leader", "elect", "master", "primary", "recover", "truncat", "corrupt", "panic", "fatal"];

#[derive(Debug)]
pub(crate) struct Line {
    /// Its byte range in the log, as far as it was read.
    pub(crate) bytes: Range<u64>,
    /// Without escape sequences, but not redacted.
    raw: String,
    is_cut: bool,
}

impl Line {
    pub(super) fn new(start: u64, bytes: &[u8]) -> Self {
        let kept = &bytes[..bytes.len().min(BYTES_MAX)];
        let text = String::from_utf8_lossy(kept);
        let raw = without_escape_sequences(text.trim_start_matches('\u{feff}').trim_end());
        Self { bytes: start..start + bytes.len() as u64, raw, is_cut: kept.len() == BYTES_MAX }
    }

    /// The line, redacted, shortened and escaped.
    pub(crate) fn text(&self) -> String {
        let text = match self.raw.split_once("://") {
            // The `@` that marks a password may be in the part that was cut off.
            Some((before, _)) if self.is_cut => format!("{}://…", redacted(before)),
            None if self.is_cut => format!("{}…", redacted(&self.raw)),
            _ => redacted(&self.raw),
        };
        visible(&clip(&text.replace('\t', "    "), CHARS_MAX)).into_owned()
    }

    pub(crate) fn is_blank(&self) -> bool {
        self.raw.is_empty()
    }

    pub(crate) fn is_fatal(&self) -> bool {
        FATAL.iter().any(|words| self.raw.contains(words))
    }

    pub(crate) fn is_notable(&self) -> bool {
        let text = self.raw.to_ascii_lowercase();
        NOTABLE.iter().any(|word| text.contains(word))
    }

    /// The line without times of day, so that repetitions are equal. Other numbers, such as terms, are kept.
    pub(crate) fn message(&self) -> String {
        let is_of_time = |c: char| c.is_ascii_digit() || matches!(c, ':' | '.' | ',');
        let mut message = String::with_capacity(self.raw.len());
        for piece in self.raw.split_inclusive(|c| !is_of_time(c)) {
            let rest = piece.trim_start_matches(is_of_time);
            let is_time = matches!(piece.as_bytes(), [_, _, b':', _, _, b':', b'0'..=b'9', ..])
                && piece.len() - rest.len() >= "00:00:00".len();
            message.push_str(if is_time { rest } else { piece });
        }
        message
    }
}

/// Removes colours and other control sequences (`ESC [ … letter`). Any other escape is made visible later.
fn without_escape_sequences(text: &str) -> String {
    let mut pieces = text.split("\u{1b}[");
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let rest = piece.trim_start_matches(|c| matches!(c, ' '..='?'));
        plain.push_str(rest.strip_prefix(|c| matches!(c, '@'..='~')).unwrap_or(piece));
    }
    plain
}
