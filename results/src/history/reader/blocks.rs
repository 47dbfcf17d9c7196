//! Splits a file into blocks of whole lines.
//!
//! Every block but the last ends with a newline, so blocks can be parsed independently. A block has about [`SIZE`] bytes, or
//! more if one line is longer, so memory does not grow with the file. A line may not exceed the size limit of an event. A
//! truncated compressed file ends before its incomplete line.

use std::io::{self, Read};

use memchr::memrchr;

use crate::history::{EVENT_BYTES_MAX, TOO_LONG};

/// Bytes read at once. Large enough that passing a block to a thread is cheap, and small enough that it is still in the
/// cache when it is parsed.
pub(super) const SIZE: u64 = 1 << 18;

#[derive(Debug)]
pub(super) enum End {
    /// At the end of the file.
    Complete,
    /// A compressed file is truncated.
    Truncated,
    /// A read failed.
    Failed(io::Error),
}

#[derive(Debug)]
pub(super) struct Blocks<R> {
    input: R,
    size: u64,
    /// The beginning of a line whose end has not been read.
    rest: Vec<u8>,
    end: Option<End>,
}

impl<R: Read> Blocks<R> {
    pub(super) fn new(input: R, size: u64) -> Self {
        Self { input, size, rest: Vec::new(), end: None }
    }

    /// Replaces the contents of `block` with the next lines. Returns false after the last block.
    pub(super) fn fill(&mut self, block: &mut Vec<u8>) -> bool {
        block.clear();
        block.append(&mut self.rest);
        while self.end.is_none() {
            let old = block.len();
            match (&mut self.input).take(self.size).read_to_end(block) {
                Ok(0) => self.end = Some(End::Complete),
                Ok(_) => {}
                Err(e) if e.kind() == io::ErrorKind::UnexpectedEof => self.end = Some(End::Truncated),
                Err(e) => self.end = Some(End::Failed(e)),
            }
            if let Some(at) = memrchr(b'\n', &block[old..]) {
                let whole = old + at + 1;
                self.rest.extend_from_slice(&block[whole..]);
                block.truncate(whole);
                return true;
            }
            if block.len() > EVENT_BYTES_MAX {
                self.end = Some(End::Failed(io::Error::other(TOO_LONG)));
            }
        }
        if !matches!(self.end, Some(End::Complete)) {
            // An incomplete line is not parsed, but `nothing_left` must see it.
            self.rest.append(block);
        }
        !block.is_empty()
    }

    /// How the input ended, once [`Self::fill`] found the end.
    pub(super) fn end(&mut self) -> End {
        self.end.take().unwrap_or(End::Complete)
    }

    /// Whether everything in the file but whitespace has been returned.
    pub(super) fn nothing_left(&self) -> bool {
        !matches!(self.end, Some(End::Failed(_))) && self.rest.trim_ascii().is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn blocks(input: impl Read) -> (Vec<Vec<u8>>, End, bool) {
        let mut blocks = Blocks::new(input, SIZE);
        let (mut block, mut all) = (Vec::new(), Vec::new());
        while blocks.fill(&mut block) {
            all.push(block.clone());
        }
        let clean = blocks.nothing_left();
        (all, blocks.end(), clean)
    }

    /// An input that fails after its last byte.
    struct Fails<'a>(&'a [u8], io::ErrorKind);

    impl Read for Fails<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            match self.0.read(buffer) {
                Ok(0) => Err(self.1.into()),
                other => other,
            }
        }
    }

    #[test]
    fn blocks_end_with_lines_and_together_are_the_file() {
        let mut text = Vec::new();
        for n in 0..9 {
            text.extend(vec![b'a' + n; 100_000]);
            text.push(b'\n');
        }
        // A line longer than a block, and one without an end.
        text.extend(vec![b'x'; 3 << 18]);
        text.extend(b"\nlast");
        let (all, end, clean) = blocks(&text[..]);
        assert!(all.len() > 4 && matches!(end, End::Complete) && clean);
        assert_eq!(all.concat(), text);
        let (last, whole) = all.split_last().unwrap();
        assert!(whole.iter().all(|block| block.ends_with(b"\n")) && last == b"last");
    }

    #[test]
    fn an_empty_file_has_no_block() {
        assert!(matches!(blocks(&b""[..]), (all, End::Complete, true) if all.is_empty()));
    }

    #[test]
    fn what_breaks_off_ends_before_the_half_line() {
        let (all, end, clean) = blocks(Fails(b"one\ntw", io::ErrorKind::UnexpectedEof));
        assert_eq!(all, [b"one\n"]);
        assert!(matches!(end, End::Truncated) && !clean);
        let (all, end, clean) = blocks(Fails(b"one\n", io::ErrorKind::UnexpectedEof));
        assert!(all.len() == 1 && matches!(end, End::Truncated) && clean);
        let (_, end, clean) = blocks(Fails(b"one\n", io::ErrorKind::PermissionDenied));
        assert!(matches!(end, End::Failed(_)) && !clean);
    }

    #[test]
    fn a_line_without_end_is_not_read_to_its_end() {
        let (all, end, clean) = blocks(b"one\n".chain(io::repeat(b'a')));
        assert!(all == [b"one\n"] && matches!(end, End::Failed(_)) && !clean);
    }
}
