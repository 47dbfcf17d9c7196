//! Searches a node's log for texts, in bounded memory however long its lines are.
//!
//! The search reads pieces that overlap by the longest text, so it misses no occurrence.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use memchr::memmem::Finder;
use memchr::{memchr2, memrchr2};

use crate::text::redaction::known::masked_output;

const PIECE_BYTES: u64 = 64 << 10;

/// The most characters of a line that are quoted.
const QUOTED_MAX: usize = 300;

/// A log, and the texts to find in it.
#[derive(Debug)]
pub struct LogSearch<'t> {
    file: File,
    finders: Vec<Finder<'t>>,
    /// The log's length when the search began. What is logged later is not searched.
    length: u64,
    /// What is taken to follow the log.
    end: &'static [u8],
}

impl<'t> LogSearch<'t> {
    /// Opens the log at `path`.
    ///
    /// # Errors
    /// If it cannot be opened.
    pub fn open(path: &Path, texts: impl IntoIterator<Item = &'t str>) -> io::Result<Self> {
        let file = File::open(path)?;
        let finders = texts.into_iter().map(Finder::new).collect();
        Ok(Self { length: file.metadata()?.len(), file, finders, end: b"" })
    }

    /// Treats the last line as complete, since a dying node may not finish it.
    #[must_use]
    pub fn with_last_line(self) -> Self {
        Self { end: b"\n", ..self }
    }

    /// The offset of the first occurrence of any text from `offset` on, and that text's position among the texts.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn find(&self, offset: u64) -> io::Result<Option<(u64, usize)>> {
        let step = PIECE_BYTES.max(self.longest());
        for start in (offset..self.length).step_by(step as usize) {
            let mut piece = self.read(start, (step + self.longest()).min(self.length - start))?;
            if start + piece.len() as u64 == self.length {
                piece.extend(self.end);
            }
            let found =
                self.finders.iter().zip(0..).filter_map(|(finder, text)| Some((finder.find(&piece)?, text)));
            // An occurrence in the overlap belongs to the next piece, in which a longer text may begin before it.
            if let Some((at, text)) = found.min().filter(|(at, _)| (*at as u64) < step) {
                return Ok(Some((start + at as u64, text)));
            }
        }
        Ok(None)
    }

    /// The offset from which a later search finds every occurrence that was incomplete during this one.
    #[must_use]
    pub fn resumption(&self) -> u64 {
        self.length.saturating_sub(self.longest().saturating_sub(1))
    }

    /// The offset and the redacted beginning of the line that has an occurrence at `offset`. If the occurrence is far into its
    /// line, both begin there. A carriage return ends a line too.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn quote(&self, offset: u64) -> io::Result<(u64, String)> {
        let earliest = offset.saturating_sub(QUOTED_MAX as u64);
        let line_start = memrchr2(b'\n', b'\r', &self.read(earliest, offset - earliest)?);
        let start = line_start.map_or(if earliest == 0 { 0 } else { offset }, |at| earliest + at as u64 + 1);

        // Far more than the quote is redacted, because a part of a secret would not be recognized.
        let text = self.read(start, PIECE_BYTES)?;
        let text = text.trim_ascii_start();
        let line = String::from_utf8_lossy(&text[..memchr2(b'\n', b'\r', text).unwrap_or(text.len())]);
        Ok((start, masked_output(line.trim()).chars().take(QUOTED_MAX).collect()))
    }

    fn longest(&self) -> u64 {
        self.finders.iter().map(|finder| finder.needle().len() as u64).max().unwrap_or(0)
    }

    fn read(&self, offset: u64, length: u64) -> io::Result<Vec<u8>> {
        let (mut file, mut bytes) = (&self.file, Vec::with_capacity(length as usize));
        file.seek(SeekFrom::Start(offset))?;
        file.take(length).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXTS: [&str; 2] = ["panicked at", "nick"];

    fn search(log: &str) -> LogSearch<'static> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), log).unwrap();
        LogSearch::open(file.path(), TEXTS).unwrap()
    }

    #[test]
    fn a_text_is_found_wherever_the_pieces_of_its_line_end() {
        for offset in 2 * PIECE_BYTES - 15..2 * PIECE_BYTES + 15 {
            let search = search(&("x".repeat(offset as usize) + "panicked at main.rs\rnext"));
            assert_eq!(search.find(0).unwrap(), Some((offset, 0)));
            assert_eq!(search.quote(offset).unwrap(), (offset, "panicked at main.rs".to_owned()));
            assert_eq!(search.find(offset + 1).unwrap(), Some((offset + 2, 1)));
            assert_eq!(search.find(offset + 3).unwrap(), None);
        }
    }

    #[test]
    fn a_quote_begins_with_its_line() {
        for (log, start) in
            [("a panicked at b", 0), ("42 %\ra panicked at b\r\n", 5), ("up\na panicked at b\nc", 3)]
        {
            let search = search(log);
            let (offset, _) = search.find(0).unwrap().unwrap();
            assert_eq!(search.quote(offset).unwrap(), (start, "a panicked at b".to_owned()));
        }
    }

    #[test]
    fn a_text_with_a_line_end_matches_an_unfinished_line_only_on_request() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "FATAL?\nFATAL").unwrap();
        let search = LogSearch::open(file.path(), ["FATAL\n"]).unwrap();
        assert_eq!(search.find(0).unwrap(), None);
        assert_eq!(search.with_last_line().find(0).unwrap(), Some((7, 0)));
    }

    #[test]
    fn a_later_search_finds_a_text_that_was_incomplete() {
        let resumption = search("started\npanicked a").resumption();
        assert_eq!(search("started\npanicked at").find(resumption).unwrap(), Some((8, 0)));
    }
}
