//! Redacts output that arrives in pieces, such as a log, in time linear in its size and in bounded memory.

use std::ops::Range;

use super::known::{SecretSet, with_registered};
use super::occurrence::Source;
use super::supplied::MARK;

/// The most bytes that a byte of a secret can take when it is escaped: seven backslashes and `\u003d`, rounded up.
const SPELLING_BYTES_MAX: usize = 16;

/// The least length at which a line is redacted without waiting for its end.
const LONG_LINE_BYTES: usize = 64 << 10;

/// Redacts the registered secrets in a program's output. It holds back an unfinished line, in which a secret may be incomplete.
/// All other bytes pass unchanged, also those that are not UTF-8.
#[derive(Default)]
pub struct OutputRedactor {
    held: Vec<u8>,
}

impl OutputRedactor {
    /// Takes the next piece of the output, and returns what can be written now.
    pub fn push(&mut self, piece: &[u8]) -> Vec<u8> {
        with_registered(|secrets| self.push_with(secrets, piece))
    }

    /// Whether a part of the output has not been returned yet.
    #[must_use]
    pub fn is_holding(&self) -> bool {
        !self.held.is_empty()
    }

    /// Returns the rest of the output.
    pub fn finish(&mut self) -> Vec<u8> {
        with_registered(|secrets| self.finish_with(secrets))
    }

    fn push_with(&mut self, secrets: &SecretSet, piece: &[u8]) -> Vec<u8> {
        let lines_end = memchr::memrchr(b'\n', piece).map(|at| self.held.len() + at + 1);
        self.held.extend_from_slice(piece);
        if let Some(end) = lines_end {
            return self.release(ranges(secrets, &self.held[..end]), end);
        }

        // A secret that begins before the margin ends in what has arrived.
        let margin = secrets.values().map(str::len).max().unwrap_or(0) * SPELLING_BYTES_MAX;
        if self.held.len() < LONG_LINE_BYTES.max(2 * margin) {
            return Vec::new();
        }
        self.release(ranges(secrets, &self.held), self.held.len() - margin)
    }

    fn finish_with(&mut self, secrets: &SecretSet) -> Vec<u8> {
        // The output may end in the middle of a secret, whose beginning is recognized before an ellipsis.
        let cut_off = [&self.held, "…".as_bytes()].concat();
        self.release(ranges(secrets, &cut_off), self.held.len())
    }

    /// Removes the first `end` bytes that are held, and the rest of a secret that begins in them. Returns them redacted.
    fn release(&mut self, mut ranges: Vec<Range<usize>>, end: usize) -> Vec<u8> {
        ranges.sort_unstable_by_key(|range| range.start);
        let (mut kept, mut done) = (Vec::with_capacity(end), 0);
        for range in ranges {
            if range.start >= end.max(done) {
                break;
            }
            if range.start >= done {
                kept.extend_from_slice(&self.held[done..range.start]);
                kept.extend_from_slice(MARK.as_bytes());
            }
            done = done.max(range.end).min(self.held.len());
        }
        kept.extend_from_slice(&self.held[done..end.max(done)]);
        self.held.drain(..end.max(done));
        kept
    }
}

/// The byte ranges of the secrets in output that need not be UTF-8.
fn ranges(secrets: &SecretSet, bytes: &[u8]) -> Vec<Range<usize>> {
    let find = |text: &str| secrets.ranges(text, Source::Output);
    std::str::from_utf8(bytes).map_or_else(|_| find(&with_placeholders(bytes)), find)
}

/// The text with a placeholder for each byte that is not UTF-8, so that offsets stay the same.
fn with_placeholders(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|_| '\0'));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secrets() -> SecretSet {
        let mut secrets = SecretSet::default();
        ["Zé9&long-enough", "ok", "first-line1\nsecond-line2"].into_iter().for_each(|one| secrets.add(one));
        secrets
    }

    /// The redacted output, and the most bytes that were held.
    fn redacted(output: &[u8], piece_bytes: usize) -> (Vec<u8>, usize) {
        let (secrets, mut redactor) = (secrets(), OutputRedactor::default());
        let (mut kept, mut most) = (Vec::new(), 0);
        for piece in output.chunks(piece_bytes) {
            kept.extend(redactor.push_with(&secrets, piece));
            most = most.max(redactor.held.len());
        }
        kept.extend(redactor.finish_with(&secrets));
        (kept, most)
    }

    #[test]
    fn a_secret_is_found_however_the_output_is_divided() {
        let output = [b"\xff token ok\r\n", "Zé9%26long-enough\nsecond-line2 Zé9&long-e".as_bytes()].concat();
        for piece_bytes in 1..=output.len() {
            let (kept, _) = redacted(&output, piece_bytes);
            assert_eq!(kept, b"\xff token REDACTED\r\nREDACTED\nREDACTED REDACTED", "{piece_bytes}");
        }
    }

    #[test]
    fn an_endless_line_is_redacted_in_bounded_memory() {
        let (kept, most) = redacted("Zé9&long-enough; ".repeat(20_000).as_bytes(), 1_001);
        assert!(kept == "REDACTED; ".repeat(20_000).as_bytes());
        assert!(most <= LONG_LINE_BYTES, "{most}");
    }
}
